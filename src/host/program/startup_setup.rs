//! Creates directories, sets ownership, drops root privileges and initializes an empty data directory.
//!
//! Every step is idempotent and can run at any start, because after a reboot BOSH does not run pre-start and
//! `/var/vcap/sys/run` is empty.

use std::fs;
use std::io::{Read, Seek};
use std::os::fd::OwnedFd;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::{Context, Result, bail, ensure};
use galera::server_errors::error_messages;
use nix::fcntl::OFlag;
use nix::sys::stat::{Mode, fchmod, fstat};
use nix::unistd::{Gid, Uid, User, fchown};

use crate::config::MemberConfig;
use crate::files::safe_path::{self, SafeDirLookup};
use crate::files::{rename_durably, sync_filesystem};
use crate::log;
use crate::mariadbd::{CancellableJobProgress, wait_with_stall_timeout};
use crate::observe::free_disk_bytes;
use crate::processes::child_command::mariadb_command;

pub fn lookup_user(name: &str) -> Result<User> {
    User::from_name(name)
        .with_context(|| format!("could not look up user {name}"))?
        .with_context(|| format!("there is no user {name} on this VM"))
}

/// Directories and files whose ownership and permissions must be set before a program starts.
#[derive(Debug, Default)]
pub struct PathsToPrepare<'a> {
    /// Directories to create, owned by the program's user.
    pub directories: Vec<&'a Path>,
    /// Files with secrets, to be made unreadable to other users.
    pub private_files: &'a [PathBuf],
    /// The private files that control what root does. They stay owned by root and are read-only for the program's user.
    pub root_owned_config_files: Vec<&'a Path>,
}

impl PathsToPrepare<'_> {
    /// Performs the steps that need root. Skips any path in which another user could have planted a link.
    fn prepare_as_root(&self, owner: &User) -> Result<()> {
        for directory in &self.directories {
            // Below a directory that others can write to, leave the work to the owner, who gains nothing from a link.
            if let SafeDirLookup::Opened(dir) = safe_path::open_dir_safely(directory, true)? {
                set_owner_and_mode(&dir, owner.uid, owner.gid, 0o750).with_context(|| {
                    format!("could not change the owner of {} to {}", directory.display(), owner.name)
                })?;
            }
        }
        for file in self.private_files.iter().filter(|f| f.exists()) {
            let (parent, name) = file
                .parent()
                .zip(file.file_name())
                .with_context(|| format!("{} has no parent directory", file.display()))?;
            if let SafeDirLookup::Opened(dir) = safe_path::open_dir_safely(parent, false)?
                && safe_path::is_root_only_or_sticky_root_dir(&dir)?
            {
                let (user, mode) =
                    if self.is_root_owned_config(file) { (Uid::from_raw(0), 0o640) } else { (owner.uid, 0o600) };
                safe_path::open_file_no_follow(&dir, Path::new(name), OFlag::O_RDONLY, 0)
                    .and_then(|fd| set_owner_and_mode(&fd, user, owner.gid, mode))
                    .with_context(|| format!("could not restrict the permissions of {}", file.display()))?;
            }
        }
        Ok(())
    }

    /// Returns whether `file` must stay owned by root. Every `.yml` file qualifies, because another program or another
    /// run may use it as its configuration.
    fn is_root_owned_config(&self, file: &Path) -> bool {
        self.root_owned_config_files.contains(&file) || file.extension().is_some_and(|kind| kind == "yml")
    }

    /// Creates the remaining directories and restricts the remaining files, as the current user.
    fn prepare_as_owner(&self) -> Result<()> {
        for directory in &self.directories {
            let mut builder = fs::DirBuilder::new();
            let created = builder.recursive(true).mode(0o750).create(directory);
            created.with_context(|| format!("could not create directory {}", directory.display()))?;
        }
        for file in self.private_files.iter().filter(|f| !self.is_root_owned_config(f)) {
            if fs::metadata(file).is_ok_and(|meta| meta.uid() == Uid::effective().as_raw()) {
                fs::set_permissions(file, fs::Permissions::from_mode(0o600))
                    .with_context(|| format!("could not restrict the permissions of {}", file.display()))?;
            }
        }
        Ok(())
    }
}

/// Sets the owner, group and mode of an open file or directory. Fails if it belongs to neither root nor `owner`.
fn set_owner_and_mode(fd: &OwnedFd, owner: Uid, group: Gid, mode: u32) -> Result<()> {
    let stat = fstat(fd)?;
    let current_owner = Uid::from_raw(stat.st_uid);
    ensure!(current_owner.is_root() || current_owner == owner, "already owned by user {current_owner}");
    // Avoid needless writes, so that a read-only disk can still be inspected.
    if current_owner == owner && stat.st_gid == group.as_raw() && stat.st_mode & 0o7777 == mode {
        return Ok(());
    }
    fchown(fd, Some(owner), Some(group))?;
    Ok(fchmod(fd, Mode::from_bits_truncate(mode))?)
}

/// Creates `dir` owned by the user `name`, if running as root. A failure is only logged: on a network file system root
/// often lacks permission while the user has it.
pub fn create_dir_for_user(name: &str, dir: &Path) {
    if Uid::effective().is_root()
        && let Ok(owner) = lookup_user(name)
        && let Err(e) = (PathsToPrepare { directories: vec![dir], ..PathsToPrepare::default() }).prepare_as_root(&owner)
    {
        log::info("chown.failed", &[("folder", &dir.display()), ("reason", &format!("{e:#}"))]);
    }
}

/// Prepares the required paths and permanently switches to the user `name`. Only the steps that need root run as root.
pub fn prepare_and_drop_privileges(name: &str, required_paths: &[PathsToPrepare]) -> Result<()> {
    prepare_and_switch_user(name, required_paths, || drop_privileges(name))
}

/// Prepares the required paths like [`prepare_and_drop_privileges`], but calls `switch_user` to become the user `name`.
pub fn prepare_and_switch_user(
    name: &str,
    required_paths: &[PathsToPrepare],
    switch_user: impl FnOnce() -> Result<()>,
) -> Result<()> {
    if Uid::effective().is_root() {
        let owner = lookup_user(name)?;
        required_paths.iter().try_for_each(|required_paths| required_paths.prepare_as_root(&owner))?;
    }
    switch_user()?;
    required_paths.iter().try_for_each(PathsToPrepare::prepare_as_owner)
}

/// Permanently switches from root to the user `name`. Does nothing if already running as that user.
pub fn drop_privileges(name: &str) -> Result<()> {
    let wanted = lookup_user(name)?;
    if Uid::effective() == wanted.uid {
        return Ok(());
    }
    if !Uid::effective().is_root() {
        bail!("this program must be run as {name} or as root; use sudo");
    }
    let name = std::ffi::CString::new(wanted.name.as_str()).context("the user name contains a NUL byte")?;
    nix::unistd::initgroups(&name, wanted.gid)
        .and_then(|()| nix::unistd::setgid(wanted.gid))
        .and_then(|()| nix::unistd::setuid(wanted.uid))
        .with_context(|| format!("could not switch to user {}", wanted.name))?;
    if Uid::effective() != wanted.uid || Gid::effective() != wanted.gid {
        bail!("could not switch to user {}", wanted.name);
    }
    Ok(())
}

/// Returns the paths that a member needs. `configuration` lists the configuration files passed to its programs. Fails
/// if the persistent disk is not mounted.
pub fn member_paths_to_prepare<'a>(config: &'a MemberConfig, configuration: &[&'a Path]) -> Result<PathsToPrepare<'a>> {
    let parent = config.mariadb.data_dir.parent().context("mariadb.data_dir has no parent directory")?;
    let paths = &config.paths;
    if let Some(disk) = &paths.persistent_disk {
        ensure_disk_mounted(disk)?;
    }
    Ok(PathsToPrepare {
        directories: vec![parent, &paths.state_dir, &paths.run_dir, &paths.log_dir, &paths.tmp_dir],
        private_files: &paths.private_files,
        root_owned_config_files: configuration.iter().copied().chain([&*paths.seed_file]).collect(),
    })
}

/// Fails unless a disk is mounted at `disk`. Otherwise a database or backup would be written to the VM's root disk, and
/// be lost with the VM.
pub fn ensure_disk_mounted(disk: &Path) -> Result<()> {
    // Comparing device numbers would miss a bind mount, as used in containers.
    let mounts = fs::read_to_string("/proc/self/mountinfo").context("could not read the mount table")?;
    let disk = fs::canonicalize(disk).unwrap_or_else(|_| disk.to_owned());
    if mounts.lines().any(|line| line.split(' ').nth(4).is_some_and(|at| Path::new(at) == disk)) {
        return Ok(());
    }
    bail!("no disk is mounted at {}; refusing to write to the VM's root disk instead", disk.display());
}

/// Fails if the disk is too small for a new data directory's redo log and gcache. An existing data directory is not
/// checked: the server starts, and reports any lack of space itself.
pub fn ensure_space_for_new_datadir(config: &MemberConfig) -> Result<()> {
    let (data_dir, needed) = (&config.mariadb.data_dir, config.mariadb.sizing.log_bytes()?);
    let parent = data_dir.parent().context("mariadb.data_dir has no parent directory")?;
    let free = free_disk_bytes(parent).unwrap_or(u64::MAX);
    if !data_dir.exists() && free < needed {
        bail!(
            "{} has {} MiB free, but the redo log and gcache alone need {} MiB: use a larger disk, \
             or reduce their size",
            parent.display(),
            free >> 20,
            needed >> 20
        );
    }
    Ok(())
}

/// Initializes the data directory if it is missing or empty, and returns whether it did.
///
/// The directory is built under another name and then renamed, so a crash never leaves a partial one. Fails early if
/// `progress` is canceled.
pub fn initialize_datadir_if_empty(config: &MemberConfig, progress: &CancellableJobProgress) -> Result<bool> {
    let data_dir = &config.mariadb.data_dir;
    let occupied = match fs::read_dir(data_dir) {
        Ok(mut entries) => entries.next().is_some(),
        Err(e) if e.kind() == std::io::ErrorKind::NotFound => false,
        Err(e) => {
            return Err(e).with_context(|| format!("could not read data directory {}", data_dir.display()));
        }
    };
    if occupied {
        return Ok(false);
    }
    let staging_dir = data_dir.with_extension("initializing");
    if staging_dir.exists() {
        fs::remove_dir_all(&staging_dir).with_context(|| {
            format!("could not remove {}, left by an interrupted initialization", staging_dir.display())
        })?;
    }
    fs::create_dir(&staging_dir)
        .and_then(|()| fs::set_permissions(&staging_dir, fs::Permissions::from_mode(0o750)))
        .with_context(|| format!("could not create {}", staging_dir.display()))?;
    let mut output = tempfile::tempfile_in(&staging_dir).context("could not create a temporary file")?;
    let captured = || output.try_clone().map(Stdio::from).context("could not duplicate a temporary file's descriptor");
    let mut child = mariadb_command(&config.mariadb.install_program)
        .arg(format!("--defaults-file={}", config.mariadb.defaults_file.display()))
        .arg(format!("--datadir={}", staging_dir.display()))
        .args(["--auth-root-authentication-method=socket", "--skip-test-db", "--skip-name-resolve"])
        .arg(format!("--auth-root-socket-user={}", config.mariadb.admin_user))
        .args(crate::mariadbd::SCRIPT_SESSION_OPTIONS)
        .current_dir(&staging_dir)
        .stdin(Stdio::null())
        .stdout(captured()?)
        .stderr(captured()?)
        .spawn()
        .with_context(|| format!("could not run {}", config.mariadb.install_program.display()))?;
    let description = "data directory initialization";
    let status = wait_with_stall_timeout(&mut child, description, config.timeouts.wsrep_recover_stall, progress)?;
    if !status.success() {
        let mut captured = Vec::new();
        output
            .rewind()
            .and_then(|()| output.read_to_end(&mut captured))
            .context("could not read the output of mariadb-install-db")?;
        let captured = String::from_utf8_lossy(&captured);
        let lines = || captured.lines().map(str::trim).filter(|l| !l.is_empty());
        let script_error = lines().find(|l| l.contains("ERROR")).or(lines().next_back()).unwrap_or("no output");
        let reason = error_messages(&captured).next().unwrap_or_else(|| script_error.to_owned());
        bail!("{} ended with {}: {reason}", config.mariadb.install_program.display(), status);
    }
    // `mariadb-install-db` does not fsync the `.frm` files.
    sync_filesystem(&staging_dir)?;
    rename_durably(&staging_dir, data_dir)?;
    Ok(true)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{chown, symlink};

    use super::*;

    /// A temporary directory tree in which root prepares paths for the user `nobody`.
    struct TempRootFs(tempfile::TempDir);

    impl TempRootFs {
        fn new() -> Option<TempRootFs> {
            Uid::effective().is_root().then(|| TempRootFs(tempfile::tempdir().unwrap()))
        }

        fn path(&self, name: &str) -> PathBuf {
            self.0.path().join(name)
        }

        /// Creates a directory owned by `nobody`.
        fn create_user_dir(&self, name: &str) {
            fs::create_dir_all(self.path(name)).unwrap();
            chown(self.path(name), Some(nobody_user().uid.as_raw()), None).unwrap();
        }

        fn prepare(&self, directories: &[&str], private: &[&str], configuration: &[&str]) -> Result<()> {
            let [directories, private_files, configuration] = [directories, private, configuration]
                .map(|names| names.iter().map(|n| self.path(n)).collect::<Vec<_>>());
            let required_paths = PathsToPrepare {
                directories: directories.iter().map(|d| &**d).collect(),
                private_files: &private_files,
                root_owned_config_files: configuration.iter().map(|c| &**c).collect(),
            };
            required_paths.prepare_as_root(&nobody_user())
        }

        fn stat(&self, name: &str) -> (u32, u32) {
            let meta = fs::metadata(self.path(name)).unwrap();
            (meta.uid(), meta.mode() & 0o777)
        }
    }

    fn nobody_user() -> User {
        lookup_user("nobody").unwrap()
    }

    // Covers: C1
    #[test]
    fn root_never_chowns_a_link_target() {
        let Some(vm) = TempRootFs::new() else { return };
        vm.create_user_dir("store/mariadb");
        fs::create_dir(vm.path("etc")).unwrap();
        fs::write(vm.path("shadow"), "root").unwrap();
        let before = (vm.stat("etc"), vm.stat("shadow"));
        // Links that `vcap` could plant in a directory that it owns.
        symlink(vm.path("etc"), vm.path("store/mariadb/galera")).unwrap();
        symlink(vm.path("shadow"), vm.path("store/mariadb/key")).unwrap();
        fs::hard_link(vm.path("shadow"), vm.path("store/mariadb/second")).unwrap();
        let directories = ["store/mariadb", "store/mariadb/galera", "store/mariadb/galera/below"];
        vm.prepare(&directories, &["store/mariadb/key", "store/mariadb/second"], &[]).unwrap();
        assert_eq!((vm.stat("etc"), vm.stat("shadow")), before);
        assert!(fs::read_dir(vm.path("etc")).unwrap().next().is_none());
        // A symlink owned by the database user is not followed either.
        symlink(vm.path("etc"), vm.path("run")).unwrap();
        std::os::unix::fs::lchown(vm.path("run"), Some(nobody_user().uid.as_raw()), None).unwrap();
        assert!(vm.prepare(&["run"], &[], &[]).is_err());
        assert_eq!(vm.stat("etc"), before.0);
    }

    // Covers: C1
    #[test]
    fn root_creates_only_directories_the_user_cannot() {
        let Some(vm) = TempRootFs::new() else { return };
        vm.prepare(&["store/mariadb", "store/mariadb/galera"], &[], &[]).unwrap();
        let nobody = nobody_user().uid.as_raw();
        assert_eq!((vm.stat("store").0, vm.stat("store/mariadb")), (0, (nobody, 0o750)));
        assert!(!vm.path("store/mariadb/galera").exists(), "left for the owner to create");
        // BOSH creates a job's log directory group-writable.
        fs::create_dir(vm.path("log")).unwrap();
        fs::set_permissions(vm.path("log"), fs::Permissions::from_mode(0o770)).unwrap();
        vm.prepare(&["log"], &[], &[]).unwrap();
        assert_eq!(vm.stat("log"), (nobody, 0o750));
    }

    // Covers: C1
    #[test]
    fn config_stays_root_owned_and_key_is_private_to_user() {
        let Some(vm) = TempRootFs::new() else { return };
        for name in ["member.yml", "key", "galera-agent.yml"] {
            fs::write(vm.path(name), "").unwrap();
        }
        vm.prepare(&[], &["member.yml", "key", "none", "galera-agent.yml"], &["member.yml", "seed.yml"]).unwrap();
        assert_eq!(vm.stat("galera-agent.yml"), (0, 0o640), "another program's configuration stays owned by root");
        assert_eq!(vm.stat("member.yml"), (0, 0o640));
        assert_eq!(fs::metadata(vm.path("member.yml")).unwrap().gid(), nobody_user().gid.as_raw());
        assert_eq!(vm.stat("key"), (nobody_user().uid.as_raw(), 0o600));
    }
}
