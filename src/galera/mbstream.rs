//! The stream of `mariadb-backup`, and what is wrong with its end.
//!
//! It copies while DDL goes on, blocks DDL, and sends what brings the copy up to date: each definition (`db.opt`,
//! `.frm`), and for tables of InnoDB `.new`, `.del` and `.ren`. All that is right. Last it goes through the DDL of that
//! time once more, and removes the folder of each database that was dropped (`process_database` in ddl_log.cc). That
//! takes the tables of a database that was made again, and those that were moved out of it before. At a database that
//! was made and dropped it stops, and removes no later one. It says "completed OK!" all the same (measured with
//! 10.11.19 and 11.8.9). So what was dropped is concluded here, from the definitions.

use std::collections::{BTreeMap, BTreeSet};

/// What each chunk begins with. Flags, its kind, and the length of its path follow, then the path (xbstream.h).
pub const MAGIC: &[u8; 8] = b"XBSTCK01";
/// Bytes that no path has: `FN_REFLEN`.
pub const PATH_BELOW: u64 = 512;

/// What a chunk does to the file that it names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Writes to it. Length (8 bytes), offset (8), checksum (4) and the bytes follow.
    Payload,
    /// Moves in it. An offset (8 bytes) follows.
    Seek,
    /// Closes it.
    End,
    /// Renames it. A length (4 bytes) and the new path follow.
    Rename,
    /// Removes it; a folder with all that is in it.
    Remove,
}

impl Kind {
    /// `mbstream` reads a kind that it does not know as a payload.
    pub fn of(byte: u8) -> Kind {
        match byte {
            b'S' => Kind::Seek,
            b'E' => Kind::End,
            b'R' => Kind::Rename,
            b'D' => Kind::Remove,
            _ => Kind::Payload,
        }
    }
}

/// Whether what is written to this file is the new name of a table, as `schema/table`.
pub fn names_a_table(path: &str) -> bool {
    path.ends_with(".ren")
}

/// What a stream has said of its databases so far.
#[derive(Debug, Default)]
pub struct Databases {
    copied: BTreeSet<String>,
    defined: BTreeSet<String>,
    /// Those that lost tables or were dropped, with old and new names of the tables that were renamed.
    emptied: BTreeMap<String, Vec<(String, String)>>,
}

impl Databases {
    /// Takes note of a chunk, and says whether it is to be passed on. `written` counts where it [`names_a_table`].
    pub fn passes(&mut self, kind: Kind, path: &str, written: &str) -> bool {
        let Some((database, file)) = path.split_once('/') else {
            // `DROP DATABASE IF EXISTS ibdata1` would remove that file.
            if kind == Kind::Remove && self.copied.contains(path) {
                self.emptied.entry(path.into()).or_default();
            }
            return kind != Kind::Remove;
        };
        self.copied.insert(database.into());
        match (kind, file.rsplit_once('.').map_or("", |(_, ending)| ending)) {
            // A table of this name was dropped. Where the file is there, it is the definition of a later one.
            (Kind::Remove, "frm") => return false,
            (Kind::End, "frm" | "opt") => drop(self.defined.insert(database.into())),
            (Kind::End, "del") => drop(self.emptied.entry(database.into()).or_default()),
            (Kind::Payload, "ren") => {
                let table = path.trim_end_matches(".ren");
                self.emptied.entry(database.into()).or_default().push((table.into(), written.into()));
            }
            _ => {}
        }
        true
    }

    /// The chunks with which the stream is to end: they remove the databases that have no definition. Tables that were
    /// moved out of these are put in their places first, as `.new`, which a preparation takes after `.del` and `.ren`.
    pub fn end(self) -> Vec<u8> {
        let mut chunks = Vec::new();
        for (database, renamed) in self.emptied.iter().filter(|(database, _)| !self.defined.contains(*database)) {
            for (from, to) in renamed {
                chunks.extend(chunk(b'R', &[&format!("{from}.ibd"), &format!("{to}.new")]));
            }
            chunks.extend(chunk(b'D', &[database]));
        }
        chunks
    }
}

/// One that consists of paths.
pub(crate) fn chunk(kind: u8, paths: &[&str]) -> Vec<u8> {
    let mut bytes = [&MAGIC[..], &[0, kind]].concat();
    for path in paths {
        bytes.extend(u32::try_from(path.len()).unwrap_or(u32::MAX).to_le_bytes());
        bytes.extend(path.as_bytes());
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rows::every;

    /// What is held back, and the end. `E:a/t.ibd` is a chunk of that kind; `=` and what is written may follow.
    fn mended(chunks: &str) -> (Vec<&str>, String) {
        let mut databases = Databases::default();
        let mut passes = |word: &str| {
            let (path, written) = word[2..].split_once('=').unwrap_or((&word[2..], ""));
            databases.passes(Kind::of(word.as_bytes()[0]), path, if names_a_table(path) { written } else { "" })
        };
        let held = chunks.split_whitespace().filter(|word| !passes(word)).collect();
        (held, databases.end().escape_ascii().to_string())
    }

    #[test]
    fn a_copy_has_the_databases_and_tables_that_are_defined_at_its_end() {
        let gone = r"XBSTCK01\x00D\x01\x00\x00\x00a";
        let moved = [r"XBSTCK01\x00R\x07\x00\x00\x00a/t.ibd\x07\x00\x00\x00b/u.new", gone].concat();
        let rows = [
            ("E:ibdata1 E:a/t.ibd E:a/t.frm E:a/db.opt", "", "", "no DDL"),
            ("E:a/t.ibd E:a/t.del D:a", "D:a", gone, "dropped"),
            ("E:a/t.MYD D:a/t.MYD D:a", "D:a", gone, "dropped, without InnoDB"),
            ("E:a/t.ibd E:a/t.frm E:a/db.opt E:a/t.new D:a", "D:a", "", "dropped and made again"),
            ("E:a/t.ibd E:a/db.opt E:a/t.del D:a", "D:a", "", "made again, and empty"),
            ("E:a/t.ibd E:a/t.del", "", gone, "dropped after mariadb-backup has stopped looking"),
            ("E:a/t.ibd E:a/u.frm E:a/t.del", "", "", "a table dropped, in a database without db.opt"),
            ("E:a/t.ibd E:b/u.frm P:a/t.ren=b/u D:a", "D:a", &moved, "moved out, then dropped"),
            ("E:a/t.ibd E:a/db.opt E:b/u.frm P:a/t.ren=b/u D:a", "D:a", "", "moved out, dropped and made again"),
            ("E:a/t.frm D:a/t.MYD D:a/t.frm", "D:a/t.frm", "", "a table of another engine takes the name"),
            ("E:undo/undo001 E:undo", "", "", "no database"),
            ("E:ibdata1 D:ibdata1", "D:ibdata1", "", "no database of this name was there to drop"),
        ];
        every(rows, |(chunks, held, end, why)| {
            assert_eq!(mended(chunks), (held.split_whitespace().collect(), end.into()), "{why}");
        });
    }

    #[test]
    fn a_chunk_is_read_by_its_kind() {
        use Kind::*;
        assert_eq!(b"PSERDx".map(Kind::of), [Payload, Seek, End, Rename, Remove, Payload]);
        assert_eq!(["a/t.ren", "a/t.ibd"].map(names_a_table), [true, false]);
    }
}
