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
pub const CHUNK_MAGIC: &[u8; 8] = b"XBSTCK01";
/// Bytes that no path has: `FN_REFLEN`.
pub const PATH_LENGTH_LIMIT: u64 = 512;

/// What a chunk does to the file that it names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MbstreamChunkKind {
    /// Writes to it. Length (8 bytes), offset (8), checksum (4) and the bytes follow.
    Payload,
    /// Moves in it. An offset (8 bytes) follows.
    Seek,
    /// Closes it.
    EndOfFile,
    /// Renames it. A length (4 bytes) and the new path follow.
    Rename,
    /// Removes it; a folder with all that is in it.
    Remove,
}

impl MbstreamChunkKind {
    /// `mbstream` reads a kind that it does not know as a payload.
    pub fn from_byte(byte: u8) -> MbstreamChunkKind {
        match byte {
            b'S' => MbstreamChunkKind::Seek,
            b'E' => MbstreamChunkKind::EndOfFile,
            b'R' => MbstreamChunkKind::Rename,
            b'D' => MbstreamChunkKind::Remove,
            _ => MbstreamChunkKind::Payload,
        }
    }
}

/// Whether what is written to this file is the new name of a table, as `schema/table`.
pub fn is_table_rename_file(path: &str) -> bool {
    path.ends_with(".ren")
}

/// What a stream has said of its databases so far.
#[derive(Debug, Default)]
pub struct DroppedDatabaseTracker {
    copied_databases: BTreeSet<String>,
    defined_databases: BTreeSet<String>,
    /// Those that lost tables or were dropped, with old and new names of the tables that were renamed.
    drop_candidates: BTreeMap<String, Vec<(String, String)>>,
}

impl DroppedDatabaseTracker {
    /// Takes note of a chunk, and says whether it is to be passed on. `written` counts where it [`is_table_rename_file`].
    pub fn should_forward_chunk(&mut self, kind: MbstreamChunkKind, path: &str, payload: &str) -> bool {
        let Some((database, file)) = path.split_once('/') else {
            // `DROP DATABASE IF EXISTS ibdata1` would remove that file.
            if kind == MbstreamChunkKind::Remove && self.copied_databases.contains(path) {
                self.drop_candidates.entry(path.into()).or_default();
            }
            return kind != MbstreamChunkKind::Remove;
        };
        self.copied_databases.insert(database.into());
        match (kind, file.rsplit_once('.').map_or("", |(_, extension)| extension)) {
            // A table of this name was dropped. Where the file is there, it is the definition of a later one.
            (MbstreamChunkKind::Remove, "frm") => return false,
            (MbstreamChunkKind::EndOfFile, "frm" | "opt") => drop(self.defined_databases.insert(database.into())),
            (MbstreamChunkKind::EndOfFile, "del") => drop(self.drop_candidates.entry(database.into()).or_default()),
            (MbstreamChunkKind::Payload, "ren") => {
                let table = path.trim_end_matches(".ren");
                self.drop_candidates.entry(database.into()).or_default().push((table.into(), payload.into()));
            }
            _ => {}
        }
        true
    }

    /// The chunks with which the stream is to end: they remove the databases that have no definition. Tables that were
    /// moved out of these are put in their places first, as `.new`, which a preparation takes after `.del` and `.ren`.
    pub fn into_trailing_chunks(self) -> Vec<u8> {
        let mut chunks = Vec::new();
        for (database, renamed) in
            self.drop_candidates.iter().filter(|(database, _)| !self.defined_databases.contains(*database))
        {
            for (from, to) in renamed {
                chunks.extend(encode_path_chunk(b'R', &[&format!("{from}.ibd"), &format!("{to}.new")]));
            }
            chunks.extend(encode_path_chunk(b'D', &[database]));
        }
        chunks
    }
}

/// One that consists of paths.
pub fn encode_path_chunk(kind: u8, paths: &[&str]) -> Vec<u8> {
    let mut bytes = [&CHUNK_MAGIC[..], &[0, kind]].concat();
    for path in paths {
        bytes.extend(u32::try_from(path.len()).unwrap_or(u32::MAX).to_le_bytes());
        bytes.extend(path.as_bytes());
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::table_test::check_all_rows;

    /// What is held back, and the end. `E:a/t.ibd` is a chunk of that kind; `=` and what is written may follow.
    fn filter_chunks(chunks: &str) -> (Vec<&str>, String) {
        let mut tracker = DroppedDatabaseTracker::default();
        let mut forwards = |word: &str| {
            let (path, payload) = word[2..].split_once('=').unwrap_or((&word[2..], ""));
            tracker.should_forward_chunk(
                MbstreamChunkKind::from_byte(word.as_bytes()[0]),
                path,
                if is_table_rename_file(path) { payload } else { "" },
            )
        };
        let withheld = chunks.split_whitespace().filter(|word| !forwards(word)).collect();
        (withheld, tracker.into_trailing_chunks().escape_ascii().to_string())
    }

    #[test]
    fn only_databases_without_definitions_are_removed() {
        let drop_chunk = r"XBSTCK01\x00D\x01\x00\x00\x00a";
        let moved = [r"XBSTCK01\x00R\x07\x00\x00\x00a/t.ibd\x07\x00\x00\x00b/u.new", drop_chunk].concat();
        let rows = [
            ("E:ibdata1 E:a/t.ibd E:a/t.frm E:a/db.opt", "", "", "no DDL"),
            ("E:a/t.ibd E:a/t.del D:a", "D:a", drop_chunk, "dropped"),
            ("E:a/t.MYD D:a/t.MYD D:a", "D:a", drop_chunk, "dropped, without InnoDB"),
            ("E:a/t.ibd E:a/t.frm E:a/db.opt E:a/t.new D:a", "D:a", "", "dropped and made again"),
            ("E:a/t.ibd E:a/db.opt E:a/t.del D:a", "D:a", "", "made again, and empty"),
            ("E:a/t.ibd E:a/t.del", "", drop_chunk, "dropped after mariadb-backup has stopped looking"),
            ("E:a/t.ibd E:a/u.frm E:a/t.del", "", "", "a table dropped, in a database without db.opt"),
            ("E:a/t.ibd E:b/u.frm P:a/t.ren=b/u D:a", "D:a", &moved, "moved out, then dropped"),
            ("E:a/t.ibd E:a/db.opt E:b/u.frm P:a/t.ren=b/u D:a", "D:a", "", "moved out, dropped and made again"),
            ("E:a/t.frm D:a/t.MYD D:a/t.frm", "D:a/t.frm", "", "a table of another engine takes the name"),
            ("E:undo/undo001 E:undo", "", "", "no database"),
            ("E:ibdata1 D:ibdata1", "D:ibdata1", "", "no database of this name was there to drop"),
        ];
        check_all_rows(rows, |(chunks, withheld, end, case)| {
            assert_eq!(filter_chunks(chunks), (withheld.split_whitespace().collect(), end.into()), "{case}");
        });
    }

    #[test]
    fn chunk_kind_is_parsed_from_type_byte() {
        use super::MbstreamChunkKind::*;
        assert_eq!(b"PSERDx".map(MbstreamChunkKind::from_byte), [Payload, Seek, EndOfFile, Rename, Remove, Payload]);
        assert_eq!(["a/t.ren", "a/t.ibd"].map(is_table_rename_file), [true, false]);
    }
}
