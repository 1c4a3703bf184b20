//! MariaDB's data directory: what lies in it, and the few files of Galera that we change.

use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::Read;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use galera::grastate::{self, Grastate};
use galera::gvwstate::{self, SavedView};
use galera::mariabackup_log;
use galera::position::Position;
use galera::release_series::{ReleaseSeries, SERIES_MARKER_FILE, UPGRADE_INFO_FILES};
use galera::uuid::Uuid;
use galera::wsrep_recover::{GCACHE_FILE_NAME, parse_gcache_state_uuid};
use protocol::state::{DatadirFingerprint, DatadirIdentity};
use protocol::types::datadir::{ABANDONED_PREFIX, DatadirState, FileState, QUARANTINE_PREFIX};

use crate::files::{read_if_exists, remove_durably, rename_durably, write_atomically};

/// What ends the name of the folder beside it in which a backup is restored.
pub const RESTORE_DIR_SUFFIX: &str = "restoring";
/// Databases that an initialised server has by itself.
const SYSTEM_DATABASES: [&str; 4] = ["mysql", "performance_schema", "sys", "test"];

/// Files at the top of a data directory that hold no data: ours, Galera's, and those of state transfers.
const NON_DATA_FILE_PATTERNS: [&str; 15] = [
    SERIES_MARKER_FILE,
    "grastate.dat",
    "gvwstate.dat",
    "galera.cache",
    "gcache.page",
    ".pid",
    ".conf",
    ".sst",
    "sst_in_progress",
    "rsync_sst",
    "xtrabackup_",
    "mariadb_backup_",
    "donor_galera_info",
    // The logs of the last SST. Without `sst-log-archive = 0` its script moves them away whenever it runs.
    "mariabackup.",
    "GRA_",
];

/// MariaDB's log of two-phase commits, the four bytes that it begins with, and what its length is a multiple of.
const TC_LOG_FILE_NAME: &str = "tc.log";
const TC_LOG_MAGIC: [u8; 4] = [254, 0x23, 0x05, 0x74];
const TC_LOG_PAGE_BYTES: u64 = 4096;

/// Where the scripts of state transfers keep the numbers of their processes.
const SST_PID_FILES: [&str; 3] = ["wsrep_sst.pid", "rsync_sst.pid", "stunnel.pid"];

/// Whether this file defines a table that InnoDB keeps in a file of its own: not a view, not a table of partitions.
fn is_innodb_frm(frm_path: &Path) -> std::io::Result<bool> {
    /// `DB_TYPE_INNODB`, after the two bytes by which such a file begins and its version.
    const DB_TYPE_INNODB: u8 = 12;
    let mut head = [0; 4];
    fs::File::open(frm_path)?.read_exact(&mut head)?;
    Ok(matches!(head, [0xfe, 0x01, _, DB_TYPE_INNODB]))
}

/// A data directory.
#[derive(Debug, Clone)]
pub struct DataDir {
    path: PathBuf,
}

impl DataDir {
    /// The data directory at this path.
    pub fn new(path: impl Into<PathBuf>) -> DataDir {
        DataDir { path: path.into() }
    }

    /// Looks at everything in it that tells something about the position.
    pub fn inspect(&self) -> DatadirState {
        let mut read_error = None;
        let mut record_error = |label: &str, e: std::io::Error| {
            read_error.get_or_insert(format!("{label} in {}: {e}", self.path.display()));
        };
        let mut text = |name: &str| {
            read_if_exists(&self.path.join(name)).unwrap_or_else(|e| {
                record_error(name, e);
                None
            })
        };
        let grastate = parse_file_state(text(grastate::FILE_NAME), |t| Grastate::parse(t).map_err(|g| g.0));
        let mut view = |name| parse_file_state(text(name), |t| SavedView::parse(t).map_err(|g| g.0));
        let saved_view = match view(gvwstate::FILE_NAME) {
            // Nobody was in it; but for one that has its members under new names.
            FileState::Present(synthetic) if synthetic.is_synthetic() => {
                match view(gvwstate::ORIGINAL_VIEW_FILE_NAME) {
                    FileState::Present(original) if original.with_new_member_uuids().is_same_view(&synthetic) => {
                        FileState::Present(original)
                    }
                    _ => FileState::Absent,
                }
            }
            other => other,
        };
        let (initialized, has_user_databases) = match self.list_databases() {
            Ok(found) => {
                (found.iter().any(|d| d == "mysql"), found.iter().any(|d| !SYSTEM_DATABASES.contains(&d.as_str())))
            }
            Err(e) => {
                record_error("databases", e);
                (false, false)
            }
        };
        DatadirState {
            initialized,
            has_user_databases,
            grastate,
            saved_view,
            gcache_state_uuid: self.read_gcache_preamble().and_then(|p| parse_gcache_state_uuid(&p)),
            read_error,
        }
    }

    pub(crate) fn list_databases(&self) -> std::io::Result<Vec<String>> {
        let entries = match fs::read_dir(&self.path) {
            Err(e) if e.kind() == std::io::ErrorKind::NotFound => return Ok(Vec::new()),
            other => other?,
        };
        let mut names = Vec::new();
        for entry in entries {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            // `lost+found` and dot directories are not databases; nor is what InnoDB marks with `#`.
            if entry.file_type()?.is_dir() && !name.starts_with(['.', '#']) && name != "lost+found" {
                names.push(name);
            }
        }
        Ok(names)
    }

    fn read_gcache_preamble(&self) -> Option<Vec<u8>> {
        let mut preamble = Vec::new();
        let cache = fs::File::open(self.path.join(GCACHE_FILE_NAME)).ok()?;
        cache.take(1024).read_to_end(&mut preamble).ok()?;
        Some(preamble)
    }

    /// The data as it is: a number that changes when any file of it does. Galera's own files and those by which the
    /// scripts of state transfers know each other are not data.
    pub fn fingerprint(&self) -> std::io::Result<DatadirFingerprint> {
        self.fingerprint_matching(|_| true)
    }

    /// The same of the definitions of tables alone.
    pub fn schema_fingerprint(&self) -> std::io::Result<DatadirFingerprint> {
        self.fingerprint_matching(|path| path.extension().is_some_and(|extension| extension == "frm"))
    }

    fn fingerprint_matching(&self, include: fn(&Path) -> bool) -> std::io::Result<DatadirFingerprint> {
        let mut files: Vec<(PathBuf, u64, i64, i64)> = Vec::new();
        self.collect_file_metadata(&self.path, &mut files)?;
        files.retain(|(path, ..)| include(path));
        files.sort();
        let mut hasher = DefaultHasher::new();
        files.hash(&mut hasher);
        Ok(DatadirFingerprint(hasher.finish()))
    }

    fn collect_file_metadata(&self, dir: &Path, files: &mut Vec<(PathBuf, u64, i64, i64)>) -> std::io::Result<()> {
        use std::os::unix::fs::MetadataExt;
        for entry in fs::read_dir(dir)? {
            let entry = entry?;
            let (path, meta) = (entry.path(), entry.metadata()?);
            let name = entry.file_name().to_string_lossy().into_owned();
            // A database may have any name without a dot.
            let database = meta.is_dir() && !name.contains('.');
            if dir == self.path && !database && NON_DATA_FILE_PATTERNS.iter().any(|pattern| name.contains(pattern)) {
                continue;
            }
            if meta.is_dir() {
                self.collect_file_metadata(&path, files)?;
            } else {
                files.push((path, meta.len(), meta.ctime(), meta.ctime_nsec()));
            }
        }
        Ok(())
    }

    /// Where the data lies, `memory` being the folder of what this member remembers. Where the file system does not
    /// tell when a file was made, its number counts alone, which may be given again.
    pub fn identity(&self, state_dir: &Path) -> Option<DatadirIdentity> {
        use std::os::unix::fs::MetadataExt;
        let inode_hash = |path: &Path| {
            let meta = fs::metadata(path).ok()?;
            let mut hasher = DefaultHasher::new();
            (meta.ino(), meta.created().ok()).hash(&mut hasher);
            Some(hasher.finish())
        };
        Some(DatadirIdentity {
            data_file_id: inode_hash(&self.path.join("ibdata1"))?,
            state_dir_id: inode_hash(state_dir)?,
        })
    }

    /// The latest series that is known to have opened the data.
    pub fn latest_release_series(&self) -> Result<Option<ReleaseSeries>> {
        let read_series =
            |name: &&str| ReleaseSeries::find_in_version_text(&fs::read_to_string(self.path.join(name)).ok()?);
        Ok(UPGRADE_INFO_FILES.iter().filter_map(read_series).max().max(self.read_series_marker()?))
    }

    fn read_series_marker(&self) -> Result<Option<ReleaseSeries>> {
        let path = self.path.join(SERIES_MARKER_FILE);
        let read = || ReleaseSeries::try_from(fs::read_to_string(&path)?).map_err(anyhow::Error::msg);
        path.exists().then(read).transpose().with_context(|| format!("read {}", path.display()))
    }

    /// Notes that a server of this series is about to open the data. The earliest one needs no note.
    pub fn write_series_marker(&self, series: ReleaseSeries) -> Result<()> {
        if series <= self.read_series_marker()?.unwrap_or(ReleaseSeries::V10_11) {
            return Ok(());
        }
        write_atomically(&self.path.join(SERIES_MARKER_FILE), format!("{series}\n").as_bytes(), 0o640)
    }

    /// Whether mariabackup was about to write a full copy here: it makes this folder before it removes anything.
    pub fn has_partial_sst(&self) -> bool {
        self.path.join(".sst").exists()
    }

    /// Whether this table, `schema/table`, is defined here and its file is gone.
    pub fn is_tablespace_missing(&self, table: &str) -> bool {
        let Some((schema, name)) = table.split_once('/').filter(|(schema, name)| {
            [schema, name].iter().all(|part| !part.is_empty() && !part.contains('/') && !part.starts_with('.'))
        }) else {
            return false;
        };
        let exists = |name: &str, kind: &str| self.path.join(schema).join(format!("{name}.{kind}")).exists();
        // A partition has a file of its own, and shares its table's definition.
        let defined = name.split_once("#P#").or_else(|| name.split_once("#p#")).map_or(name, |(table, _)| table);
        exists(defined, "frm") && !exists(name, "ibd") && !exists(name, "isl")
    }

    /// The first few tables that an SST has not brought, in a way that [`crate::galera::mbstream`] does not know. Where
    /// their definitions are gone too, the server never misses them.
    pub fn tables_missing_from_sst(&self) -> Vec<String> {
        let text = fs::read(self.path.join("mariabackup.prepare.log")).unwrap_or_default();
        let still_missing = |table: &&str| {
            let file = self.path.join(format!("{table}.ibd"));
            !file.exists() && file.parent().is_some_and(Path::exists)
        };
        mariabackup_log::missing_tablespaces(&String::from_utf8_lossy(&text))
            .filter(still_missing)
            .take(20)
            .map(str::to_owned)
            .collect()
    }

    /// The tables of InnoDB without a file of their own, as `schema/table`; the first few of them.
    pub fn tables_missing_tablespace(&self) -> std::io::Result<Vec<String>> {
        const MAX_TABLES: usize = 20;
        let mut found = self.tables_missing_from_sst();
        for schema in self.list_databases()? {
            for entry in fs::read_dir(self.path.join(&schema))? {
                let path = entry?.path();
                let Some(name) = path.file_stem().and_then(|n| n.to_str()).filter(|n| !n.starts_with('#')) else {
                    continue;
                };
                let table = format!("{schema}/{name}");
                let definition = path.extension().is_some_and(|e| e == "frm");
                if definition && self.is_tablespace_missing(&table) && is_innodb_frm(&path).unwrap_or(false) {
                    found.push(table);
                }
            }
        }
        found.sort();
        found.truncate(MAX_TABLES);
        Ok(found)
    }

    /// Whether the log of two-phase commits is there and MariaDB cannot read it: empty, cut off, or without its mark.
    /// After a clean end there is none.
    pub fn is_tc_log_corrupt(&self) -> std::io::Result<bool> {
        let mut file = match fs::File::open(self.path.join(TC_LOG_FILE_NAME)) {
            Err(e) if e.kind() == std::io::ErrorKind::NotFound => return Ok(false),
            other => other?,
        };
        let (length, mut magic) = (file.metadata()?.len(), [0; TC_LOG_MAGIC.len()]);
        Ok(length == 0
            || length % TC_LOG_PAGE_BYTES != 0
            || file.read_exact(&mut magic).is_err()
            || magic != TC_LOG_MAGIC)
    }

    /// Moves a torn log of two-phase commits out of MariaDB's sight, which then makes a new one, and keeps it.
    pub fn quarantine_tc_log(&self) -> Result<()> {
        rename_durably(&self.path.join(TC_LOG_FILE_NAME), &self.path.join("tc.log.damaged"))
    }

    /// Removes the process numbers that scripts of state transfers left here, while none of them runs: a later process
    /// with such a number would be taken for them, and waited for.
    pub fn remove_sst_pid_files(&self) -> Result<()> {
        SST_PID_FILES.iter().try_for_each(|name| remove_durably(&self.path.join(name)))
    }

    /// What was kept aside of this member's data, and lies beside it.
    pub fn list_quarantined_dirs(&self) -> Vec<PathBuf> {
        let (Some(parent), Some(name)) = (self.path.parent(), self.path.file_name()) else { return Vec::new() };
        let prefix = format!("{}.", name.to_string_lossy());
        let is_quarantined = |path: &PathBuf| {
            let name = path.file_name().map(|n| n.to_string_lossy().into_owned()).unwrap_or_default();
            name.strip_prefix(&prefix)
                .is_some_and(|rest| rest.starts_with(QUARANTINE_PREFIX) || rest.starts_with(ABANDONED_PREFIX))
        };
        let entries = fs::read_dir(parent).into_iter().flatten().flatten().map(|entry| entry.path());
        let mut found: Vec<PathBuf> = entries.filter(is_quarantined).collect();
        found.sort();
        found
    }

    /// Moves the saved view out of Galera's sight, and keeps it: a start without one waits for a
    /// primary component with Galera's own time-out in place of none.
    pub fn move_gvwstate_aside(&self, backup_dir: &Path) -> Result<()> {
        let from = self.path.join(gvwstate::FILE_NAME);
        if !from.try_exists().with_context(|| format!("look for {}", from.display()))? {
            return Ok(());
        }
        rename_durably(&from, &self.path.join("gvwstate.dat.aside"))?;
        let content = fs::read(self.path.join("gvwstate.dat.aside")).context("read gvwstate.dat.aside")?;
        write_atomically(&backup_dir.join("gvwstate.dat.aside"), &content, 0o640)
    }

    /// The text of the saved view, to be put back after a stop that removes it.
    pub fn read_gvwstate_text(&self) -> Result<Option<String>> {
        let text = read_if_exists(&self.path.join(gvwstate::FILE_NAME)).context("read gvwstate.dat")?;
        Ok(text.filter(|_| !self.has_unused_synthetic_view()))
    }

    /// Whether Galera was offered a view and nobody was in it: it writes down the one that comes of it before anything
    /// else.
    pub fn has_unused_synthetic_view(&self) -> bool {
        self.read_raw_saved_view().is_some_and(|view| view.is_synthetic())
            && self.inspect().saved_view == FileState::Absent
    }

    fn read_raw_saved_view(&self) -> Option<SavedView> {
        let text = read_if_exists(&self.path.join(gvwstate::FILE_NAME)).ok().flatten()?;
        SavedView::parse(&text).ok()
    }

    /// Has Galera find this saved view; `renamed`: with its members under new names.
    pub fn write_pc_recovery_view(&self, view: &SavedView, with_new_uuids: bool) -> Result<()> {
        let wanted = if with_new_uuids { view.with_new_member_uuids() } else { view.clone() };
        // At each start Galera counts up this member's name in its file, and takes one that it had for another
        // member's.
        if self.read_raw_saved_view().is_some_and(|found| found.is_same_view(&wanted)) {
            return Ok(());
        }
        if with_new_uuids {
            write_atomically(&self.path.join(gvwstate::ORIGINAL_VIEW_FILE_NAME), view.render().as_bytes(), 0o640)?;
        }
        self.write_gvwstate_text(&wanted.render())
    }

    /// Has Galera find this text of a saved view.
    pub fn write_gvwstate_text(&self, text: &str) -> Result<()> {
        write_atomically(&self.path.join(gvwstate::FILE_NAME), text.as_bytes(), 0o640)
    }

    /// Where `grastate.dat` knows no history and a person decided to go on from here all the same: keeps the
    /// file aside, and writes one that says the history, so that Galera takes the start position for it.
    pub fn write_grastate_uuid(&self, position: Position, backup_dir: &Path) -> Result<()> {
        // Galera takes a seqno in its file for true, whatever it is told at its start.
        if let FileState::Present(state) = self.inspect().grastate
            && state.uuid == position.state_uuid()
            && state.clean_shutdown_position().is_none_or(|recorded| recorded == position)
        {
            return Ok(());
        }
        self.write_grastate_without_seqno(position.state_uuid(), backup_dir)
    }

    /// Where it is not known what the disk has, `grastate.dat` claims no position either: Galera would have an
    /// incremental transfer go on from there. What it said is kept aside.
    pub fn clear_grastate_seqno(&self, backup_dir: &Path) -> Result<()> {
        match self.inspect().grastate {
            FileState::Present(state) if state.clean_shutdown_position().is_some() => {
                self.write_grastate_without_seqno(state.uuid, backup_dir)
            }
            _ => Ok(()),
        }
    }

    fn write_grastate_without_seqno(&self, state_uuid: Uuid, backup_dir: &Path) -> Result<()> {
        let path = self.path.join(grastate::FILE_NAME);
        let before = match fs::read(&path) {
            Err(e) if e.kind() == std::io::ErrorKind::NotFound => Vec::new(),
            other => other.with_context(|| format!("read {}", path.display()))?,
        };
        write_atomically(&backup_dir.join("grastate.dat.aside"), &before, 0o640)?;
        let confirmed = Grastate { version: "2.1".into(), uuid: state_uuid, seqno: -1, safe_to_bootstrap: false };
        write_atomically(&path, confirmed.render().as_bytes(), 0o640)
    }

    /// Keeps what Galera knows of a history aside, so that it begins a new one: a person said so.
    pub fn reset_state_uuid(&self, backup_dir: &Path) -> Result<()> {
        let path = self.path.join(grastate::FILE_NAME);
        if let Some(before) = read_if_exists(&path).with_context(|| format!("read {}", path.display()))? {
            write_atomically(&backup_dir.join("grastate.dat.aside"), before.as_bytes(), 0o640)?;
            remove_durably(&path)?;
        }
        remove_durably(&self.path.join(GCACHE_FILE_NAME))
    }

    /// How many bytes the data takes.
    pub fn size_bytes(&self) -> Result<u64> {
        self.size_excluding(&[])
    }

    /// How many bytes a full copy has: without the logs and caches that each member has of its own.
    pub fn sst_size_bytes(&self) -> Result<u64> {
        self.size_excluding(&["galera.cache", "gcache.page.", "mysql-bin.", "ib_logfile", "ibtmp"])
    }

    /// All files but those whose names begin so.
    fn size_excluding(&self, excluded_prefixes: &[&str]) -> Result<u64> {
        fn dir_size(path: &Path, excluded_prefixes: &[&str]) -> std::io::Result<u64> {
            let mut bytes = 0;
            for entry in fs::read_dir(path)? {
                let entry = entry?;
                let meta = match entry.metadata() {
                    // A server that runs removes files of its own.
                    Err(e) if e.kind() == std::io::ErrorKind::NotFound => continue,
                    meta => meta?,
                };
                let name = entry.file_name();
                if meta.is_dir() {
                    bytes += dir_size(&entry.path(), excluded_prefixes)?;
                } else if !excluded_prefixes.iter().any(|prefix| name.to_string_lossy().starts_with(prefix)) {
                    bytes += meta.len();
                }
            }
            Ok(bytes)
        }
        dir_size(&self.path, excluded_prefixes).with_context(|| format!("measure {}", self.path.display()))
    }

    /// The folder beside this one whose name ends so.
    pub fn sibling_path(&self, suffix: &str) -> PathBuf {
        self.path.with_extension(suffix)
    }

    /// Moves the data beside, under this name, in one step: what a crash leaves behind is then no data directory any
    /// more. Returns where it is.
    pub fn quarantine(&self, suffix: &str) -> Result<PathBuf> {
        let target = self.sibling_path(suffix);
        rename_durably(&self.path, &target)?;
        Ok(target)
    }

    /// Marks the node as safe to bootstrap, without which Galera refuses `--wsrep-new-cluster`. Only a
    /// well-formed `grastate.dat` of a known history is changed.
    pub fn set_safe_to_bootstrap(&self) -> Result<()> {
        match self.inspect().grastate {
            FileState::Present(state) if state.uuid.is_nil() => {
                bail!("grastate.dat knows no history; Galera would begin a new one")
            }
            FileState::Present(state) if state.safe_to_bootstrap => Ok(()),
            FileState::Present(state) => {
                let allowed = Grastate { safe_to_bootstrap: true, ..state };
                write_atomically(&self.path.join(grastate::FILE_NAME), allowed.render().as_bytes(), 0o640)
            }
            FileState::Absent => bail!("grastate.dat is missing; Galera would begin a new history"),
            FileState::Corrupt(reason) => {
                bail!("grastate.dat is garbled ({reason}); Galera would begin a new history")
            }
        }
    }
}

fn parse_file_state<T>(text: Option<String>, parse: impl FnOnce(&str) -> Result<T, String>) -> FileState<T> {
    match text {
        None => FileState::Absent,
        Some(text) => parse(&text).map_or_else(FileState::Corrupt, FileState::Present),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn temp_datadir() -> (tempfile::TempDir, DataDir) {
        let temp = tempfile::tempdir().unwrap();
        let dir = DataDir::new(temp.path());
        (temp, dir)
    }

    #[test]
    fn latest_series_is_recorded_without_changing_fingerprint() {
        let dir = tempfile::tempdir().unwrap();
        let data = DataDir::new(dir.path());
        fs::write(dir.path().join("mysql_upgrade_info"), "10.11.19-MariaDB").unwrap();
        let (old, new, fingerprint) = (ReleaseSeries::V10_11, ReleaseSeries::V11_8, data.fingerprint().unwrap());
        for (server, expected) in [(old, old), (new, new), (old, new)] {
            data.write_series_marker(server).unwrap();
            assert_eq!(
                (data.latest_release_series().unwrap(), data.fingerprint().unwrap()),
                (Some(expected), fingerprint)
            );
        }
        fs::write(dir.path().join(SERIES_MARKER_FILE), "").unwrap();
        assert!(data.latest_release_series().is_err());
    }

    #[test]
    fn empty_or_missing_datadir_has_no_data() {
        let (temp, dir) = temp_datadir();
        assert!(!dir.inspect().has_data() && !dir.inspect().initialized);
        assert!(!DataDir::new(temp.path().join("nowhere")).inspect().has_data());
    }

    #[test]
    fn user_database_counts_as_data() {
        let (temp, dir) = temp_datadir();
        fs::create_dir(temp.path().join("mysql")).unwrap();
        assert!(dir.inspect().initialized && !dir.inspect().has_data());
        fs::create_dir(temp.path().join("shop")).unwrap();
        assert!(dir.inspect().has_data());
    }

    // Covers: T14
    #[test]
    fn missing_tablespace_is_detected_from_frm_file() {
        let dir = tempfile::tempdir().unwrap();
        let schema = dir.path().join("ledger");
        fs::create_dir(&schema).unwrap();
        let (innodb, aria) = ([0xfe, 0x01, 0x0a, 12, 0], [0xfe, 0x01, 0x0a, 42, 0]);
        for (name, bytes) in [
            ("entries.frm", &innodb[..]),
            ("whole.frm", &innodb),
            ("whole.ibd", b"x"),
            ("elsewhere.frm", &innodb),
            ("elsewhere.isl", b"x"),
            ("other.frm", &aria),
            ("view.frm", b"TYPE=VIEW"),
            ("#sql-1.frm", &innodb),
        ] {
            fs::write(schema.join(name), bytes).unwrap();
        }
        let data = DataDir::new(dir.path());
        assert_eq!(data.tables_missing_tablespace().unwrap(), ["ledger/entries"]);
        for (table, is_missing) in [
            ("ledger/entries", true),
            ("ledger/entries#P#p0", true),
            ("ledger/whole", false),
            ("ledger/dropped", false),
            ("../etc", false),
            ("entries", false),
        ] {
            assert_eq!(data.is_tablespace_missing(table), is_missing, "{table}");
        }
    }

    // Covers: T2
    #[test]
    fn pc_recovery_view_with_new_uuids_reports_original_view() {
        let (_temp, dir) = temp_datadir();
        let name = |n: u128| Uuid::from_u128(n << 96 | 7);
        let members = vec![name(1), name(5)];
        let view = SavedView { my_uuid: name(1), seq: 9, representative: name(1), members, bootstrap: false };
        dir.write_gvwstate_text(&view.render()).unwrap();
        dir.write_pc_recovery_view(&view, true).unwrap();
        let found = |dir: &DataDir| {
            (dir.inspect().saved_view, dir.has_unused_synthetic_view(), dir.read_raw_saved_view().unwrap())
        };
        assert_eq!(found(&dir), (FileState::Present(view.clone()), false, view.with_new_member_uuids()));
        // Galera counts up the member's name when it is started.
        let incremented = SavedView { my_uuid: Uuid::from_u128(2 << 96 | 1 << 48 | 7), ..view.with_new_member_uuids() };
        dir.write_gvwstate_text(&incremented.render()).unwrap();
        dir.write_pc_recovery_view(&view, true).unwrap();
        assert_eq!(found(&dir), (FileState::Present(view.clone()), false, incremented));
        dir.write_pc_recovery_view(&view, false).unwrap();
        assert_eq!(found(&dir), (FileState::Present(view.clone()), false, view));
        // Another one, in which nobody was yet.
        dir.write_gvwstate_text(&SavedView::new_synthetic(name(3), vec![name(3), name(4)]).render()).unwrap();
        assert_eq!((dir.inspect().saved_view, dir.has_unused_synthetic_view()), (FileState::Absent, true));
    }

    // Covers: K17
    #[test]
    fn gvwstate_is_moved_aside_and_backed_up() {
        let (temp, dir) = temp_datadir();
        let backup_dir = tempfile::tempdir().unwrap();
        dir.move_gvwstate_aside(backup_dir.path()).unwrap();
        fs::write(temp.path().join("gvwstate.dat"), "view").unwrap();
        assert_eq!(dir.read_gvwstate_text().unwrap().unwrap(), "view");
        dir.move_gvwstate_aside(backup_dir.path()).unwrap();
        assert_eq!(dir.inspect().saved_view, FileState::Absent);
        assert_eq!(fs::read(backup_dir.path().join("gvwstate.dat.aside")).unwrap(), b"view");
    }

    // Covers: G14
    #[test]
    fn quarantined_datadir_is_preserved_and_listed() {
        let (temp, _) = temp_datadir();
        let dir = DataDir::new(temp.path().join("data"));
        fs::create_dir_all(temp.path().join("data/shop")).unwrap();
        fs::write(temp.path().join("data/shop/t.ibd"), "12345").unwrap();
        fs::create_dir(temp.path().join("data.initialising")).unwrap();
        assert_eq!(dir.size_bytes().unwrap(), 5);
        let quarantined = dir.quarantine("kept-1").unwrap();
        assert!(!temp.path().join("data").exists());
        assert_eq!(fs::read(quarantined.join("shop/t.ibd")).unwrap(), b"12345");
        assert_eq!(dir.list_quarantined_dirs(), [quarantined]);
    }

    #[test]
    // A1: what tells whether a join has touched the data.
    // Covers: A1
    fn fingerprint_changes_only_with_data_files() {
        let (temp, dir) = temp_datadir();
        fs::create_dir(temp.path().join("shop")).unwrap();
        for file in ["ibdata1", "shop/t.ibd", "grastate.dat"] {
            fs::write(temp.path().join(file), "x").unwrap();
        }
        let fingerprint = dir.fingerprint().unwrap();
        let logs = ["mariabackup.move.log", "donor_galera_info"];
        for file in
            ["grastate.dat", "gvwstate.dat", "wsrep_sst.pid", "rsync_sst_complete", "galera.cache"].iter().chain(&logs)
        {
            fs::write(temp.path().join(file), "something else").unwrap();
        }
        fs::create_dir(temp.path().join(".sst")).unwrap();
        assert_eq!(dir.fingerprint().unwrap(), fingerprint, "none of these is data");
        assert!(dir.has_partial_sst());
        let assert_changes_fingerprint = |change: &dyn Fn()| {
            let before = dir.fingerprint().unwrap();
            change();
            assert_ne!(dir.fingerprint().unwrap(), before);
        };
        assert_changes_fingerprint(&|| fs::write(temp.path().join("shop/t.ibd"), "xy").unwrap());
        assert_changes_fingerprint(&|| fs::write(temp.path().join("shop/new.ibd"), "").unwrap());
        assert_changes_fingerprint(&|| fs::remove_file(temp.path().join("ibdata1")).unwrap());
    }

    // Covers: T11
    #[test]
    fn unreadable_tc_log_is_corrupt() {
        let (temp, dir) = temp_datadir();
        let path = temp.path().join("tc.log");
        assert!(!dir.is_tc_log_corrupt().unwrap(), "there is none after a clean end");
        let with_magic = |length: usize| [&TC_LOG_MAGIC[..], &vec![0; length - 4]].concat();
        for (content, is_corrupt) in [
            (Vec::new(), true),
            (vec![254, 0x23], true),
            (with_magic(4100), true),
            (vec![0; 24_576], true),
            (with_magic(24_576), false),
        ] {
            fs::write(&path, &content).unwrap();
            assert_eq!(dir.is_tc_log_corrupt().unwrap(), is_corrupt, "{} bytes", content.len());
        }
        dir.quarantine_tc_log().unwrap();
        assert!(!path.exists() && temp.path().join("tc.log.damaged").exists());
    }

    // Covers: T3
    #[test]
    fn only_sst_pid_files_are_removed() {
        let (temp, dir) = temp_datadir();
        for name in ["wsrep_sst.pid", "rsync_sst.pid", "stunnel.pid", "mariadbd.pid"] {
            fs::write(temp.path().join(name), "1").unwrap();
        }
        dir.remove_sst_pid_files().unwrap();
        dir.remove_sst_pid_files().unwrap();
        assert_eq!(fs::read_dir(temp.path()).unwrap().count(), 1);
    }

    #[test]
    fn grastate_uuid_is_written_and_old_file_backed_up() {
        let (temp, dir) = temp_datadir();
        let backup_dir = tempfile::tempdir().unwrap();
        let path = temp.path().join("grastate.dat");
        let position: Position = "746e46f3-8f76-11e7-9c1c-a220eabab4ba:9".parse().unwrap();
        for before in [
            "",
            "garbage",
            &Grastate { version: "2.1".into(), uuid: Uuid::NIL, seqno: -1, safe_to_bootstrap: true }.render(),
        ] {
            fs::write(&path, before).unwrap();
            dir.write_grastate_uuid(position, backup_dir.path()).unwrap();
            assert_eq!(fs::read_to_string(backup_dir.path().join("grastate.dat.aside")).unwrap(), before);
            let state = dir.inspect().grastate.content().cloned().unwrap();
            assert_eq!((state.uuid, state.seqno, state.safe_to_bootstrap), (position.state_uuid(), -1, false));
        }
        fs::remove_file(&path).unwrap();
        dir.write_grastate_uuid(position, backup_dir.path()).unwrap();
        dir.set_safe_to_bootstrap().unwrap();
    }

    #[test]
    // Galera would go on from the seqno of its file by an incremental transfer.
    fn grastate_seqno_is_cleared_and_old_file_backed_up() {
        let (temp, dir) = temp_datadir();
        let backup_dir = tempfile::tempdir().unwrap();
        let path = temp.path().join("grastate.dat");
        let state =
            |seqno| Grastate { version: "2.1".into(), uuid: Uuid::from_u128(7), seqno, safe_to_bootstrap: false };
        for (recorded, backed_up) in [(13, true), (-1, false)] {
            fs::write(&path, state(recorded).render()).unwrap();
            dir.clear_grastate_seqno(backup_dir.path()).unwrap();
            assert_eq!(dir.inspect().grastate, FileState::Present(state(-1)), "{recorded}");
            let backup_path = backup_dir.path().join("grastate.dat.aside");
            assert_eq!(
                fs::read_to_string(&backup_path).is_ok_and(|text| text == state(recorded).render()),
                backed_up,
                "{recorded}"
            );
            let _ = fs::remove_file(backup_path);
        }
        fs::remove_file(&path).unwrap();
        dir.clear_grastate_seqno(backup_dir.path()).unwrap();
        assert!(!path.exists());
    }

    #[test]
    fn safe_to_bootstrap_requires_known_state_uuid() {
        let (temp, dir) = temp_datadir();
        let path = temp.path().join("grastate.dat");
        assert!(dir.set_safe_to_bootstrap().is_err());
        fs::write(&path, "").unwrap();
        assert!(dir.set_safe_to_bootstrap().is_err());
        let state = |uuid: u128| Grastate {
            version: "2.1".into(),
            uuid: Uuid::from_u128(uuid),
            seqno: -1,
            safe_to_bootstrap: false,
        };
        fs::write(&path, state(0).render()).unwrap();
        assert!(dir.set_safe_to_bootstrap().is_err());
        fs::write(&path, state(7).render()).unwrap();
        dir.set_safe_to_bootstrap().unwrap();
        assert_eq!(dir.inspect().grastate, FileState::Present(Grastate { safe_to_bootstrap: true, ..state(7) }));
    }

    #[test]
    fn unreadable_datadir_counts_as_data() {
        let (temp, _) = temp_datadir();
        let file = temp.path().join("file");
        fs::write(&file, "").unwrap();
        let disk = DataDir::new(&file).inspect();
        assert!(disk.read_error.is_some() && disk.has_data());
    }
}
