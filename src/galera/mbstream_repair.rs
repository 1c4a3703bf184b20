//! Corrects how the `mariadb-backup` stream (xbstream format) handles DDL that runs during a backup.
//!
//! `mariadb-backup` copies files while DDL is allowed, then blocks DDL and sends the changes: every definition
//! (`db.opt`, `.frm`) and, for InnoDB tables, `.new`, `.del` and `.ren` files. That part is correct. Finally it replays
//! its DDL log and removes the directory of each dropped database (`process_database` in `ddl_log.cc`). That last step
//! has two bugs:
//!
//! - It deletes the tables of a database that was recreated, and tables that were moved out before the drop.
//! - It stops at a database that was both created and dropped, and removes no later one.
//!
//! The run still ends with "completed OK!" (measured on 10.11.19 and 11.8.9). This module therefore filters out those
//! removals and infers the dropped databases from the definitions in the stream. For files that are sent twice, see
//! [`repair_flags`].

use std::collections::{BTreeMap, BTreeSet};

/// Magic bytes at the start of each xbstream chunk, followed by flags, type, path length and path (`xbstream.h`).
pub const CHUNK_MAGIC: &[u8; 8] = b"XBSTCK01";
/// Exclusive upper bound on the length of a path in an xbstream chunk, in bytes (`FN_REFLEN`).
pub const PATH_LENGTH_LIMIT: u64 = 512;
/// Chunk flag that lets `mbstream` replace an existing file (`XB_STREAM_FLAG_REWRITE`).
pub const REWRITE_FLAG: u8 = 0x02;

/// The operation that an xbstream chunk performs on its file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MbstreamChunkKind {
    /// A chunk that writes data to its file. Followed by length (8 bytes), offset (8), checksum (4) and the data.
    Payload,
    /// A chunk that seeks in its file. Followed by an offset (8 bytes).
    Seek,
    EndOfFile,
    /// A chunk that renames its file. Followed by a length (4 bytes) and the new path.
    Rename,
    /// A chunk that removes its file, or a directory recursively.
    Remove,
}

impl MbstreamChunkKind {
    /// Decodes a chunk's type byte. Like `mbstream`, treats an unknown type as a payload.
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

/// Returns whether `path` is a `.ren` file, which contains the new name of a table as `schema/table`.
pub fn is_table_rename_file(path: &str) -> bool {
    path.ends_with(".ren")
}

/// Returns the flags for a chunk, so that the last copy of a database's file replaces any earlier one.
///
/// If a statistics table such as `mysql.index_stats` is altered during a backup, as `mariadb-upgrade` does,
/// `mariadb-backup` sends it once for the DDL and again at the end. The second copy lacks [`REWRITE_FLAG`], so `mbstream`
/// stops with "File exists" (measured on 10.11.19). An empty file has only an end-of-file chunk, which never has the flag.
pub fn repair_flags(flags: u8, kind: MbstreamChunkKind, path: &str) -> u8 {
    let can_create_file = matches!(kind, MbstreamChunkKind::Payload | MbstreamChunkKind::EndOfFile);
    if can_create_file && path.contains('/') { flags | REWRITE_FLAG } else { flags }
}

/// Follows the chunks of a backup stream to determine which databases were dropped during the backup.
#[derive(Debug, Default)]
pub struct DroppedDatabaseTracker {
    copied_databases: BTreeSet<String>,
    defined_databases: BTreeSet<String>,
    /// Databases that lost tables or were dropped, each with the old and new names of its renamed tables.
    drop_candidates: BTreeMap<String, Vec<(String, String)>>,
}

impl DroppedDatabaseTracker {
    /// Records a chunk and returns whether to keep it in the stream. `payload` is used only if `path` satisfies
    /// [`is_table_rename_file`].
    pub fn should_forward_chunk(&mut self, kind: MbstreamChunkKind, path: &str, payload: &str) -> bool {
        let Some((database, file)) = path.split_once('/') else {
            // Never forward a top-level removal: `DROP DATABASE IF EXISTS ibdata1` would delete the system tablespace.
            if kind == MbstreamChunkKind::Remove && self.copied_databases.contains(path) {
                self.drop_candidates.entry(path.into()).or_default();
            }
            return kind != MbstreamChunkKind::Remove;
        };
        self.copied_databases.insert(database.into());
        match (kind, file.rsplit_once('.').map_or("", |(_, extension)| extension)) {
            // A table with this name was dropped. If the .frm file exists, it belongs to a newer table.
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

    /// Returns the chunks to append to the stream, which remove the dropped databases: those without any definition.
    ///
    /// Tables that were moved out of such a database are first renamed to `.new` files at their destination, which
    /// `--prepare` processes after `.del` and `.ren` files.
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

/// Encodes an xbstream chunk whose body consists only of paths, such as a rename or a removal.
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

    /// Returns the withheld chunks and the escaped trailing chunks. Each input word is `type:path` or
    /// `type:path=payload`.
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
            ("E:a/t.ibd E:a/t.frm E:a/db.opt E:a/t.new D:a", "D:a", "", "dropped and recreated"),
            ("E:a/t.ibd E:a/db.opt E:a/t.del D:a", "D:a", "", "recreated, and empty"),
            ("E:a/t.ibd E:a/t.del", "", drop_chunk, "dropped after mariadb-backup stopped replaying its DDL log"),
            ("E:a/t.ibd E:a/u.frm E:a/t.del", "", "", "a table dropped, in a database without db.opt"),
            ("E:a/t.ibd E:b/u.frm P:a/t.ren=b/u D:a", "D:a", &moved, "moved out, then dropped"),
            ("E:a/t.ibd E:a/db.opt E:b/u.frm P:a/t.ren=b/u D:a", "D:a", "", "moved out, dropped and recreated"),
            ("E:a/t.frm D:a/t.MYD D:a/t.frm", "D:a/t.frm", "", "a table of another engine takes the name"),
            ("E:undo/undo001 E:undo", "", "", "not a database directory"),
            ("E:ibdata1 D:ibdata1", "D:ibdata1", "", "removal of a file that is not a database"),
        ];
        check_all_rows(rows, |(chunks, withheld, end, case)| {
            assert_eq!(filter_chunks(chunks), (withheld.split_whitespace().collect(), end.into()), "{case}");
        });
    }

    #[test]
    fn only_files_of_a_database_may_be_replaced() {
        use super::MbstreamChunkKind::*;
        let rows = [
            (0, Payload, "mysql/index_stats.MAI", REWRITE_FLAG, "data"),
            (0, EndOfFile, "mysql/index_stats.MAD", REWRITE_FLAG, "an empty file"),
            (REWRITE_FLAG, Payload, "a/t.frm", REWRITE_FLAG, "already flagged"),
            (1, Payload, "a/t.frm", 1 | REWRITE_FLAG, "other flags are kept"),
            (0, Payload, "ibdata1", 0, "outside a database"),
            (0, Remove, "a/t.MYD", 0, "creates no file"),
        ];
        check_all_rows(rows, |(flags, kind, path, expected, case)| {
            assert_eq!(repair_flags(flags, kind, path), expected, "{case}");
        });
    }

    #[test]
    fn chunk_kind_is_parsed_from_type_byte() {
        use super::MbstreamChunkKind::*;
        assert_eq!(b"PSERDx".map(MbstreamChunkKind::from_byte), [Payload, Seek, EndOfFile, Rename, Remove, Payload]);
        assert_eq!(["a/t.ren", "a/t.ibd"].map(is_table_rename_file), [true, false]);
    }
}
