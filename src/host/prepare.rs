//! Directories, ownership and the empty data directory. Idempotent: it may run at any moment and again,
//! because after a reboot BOSH runs no pre-start and `/var/vcap/sys/run` is empty.

use std::fs;
use std::io::{Read, Seek};
use std::os::fd::OwnedFd;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail, ensure};
use nix::fcntl::OFlag;
use nix::sys::stat::{Mode, fchmod, fstat};
use nix::unistd::{Gid, Uid, User, fchown};

use crate::config::MemberConfig;
use crate::files::{rename_durably, sync_filesystem};
use crate::log;
use crate::mariadbd::{ProgressCounter, search_path, wait_with_stall_timeout};
use crate::observe::free_disk_bytes;
use crate::safe_path::{self, SafeDirLookup};

/// The user to run as.
pub fn lookup_user(name: &str) -> Result<User> {
    User::from_name(name)
        .with_context(|| format!("look up user {name}"))?
        .with_context(|| format!("there is no user {name} on this VM"))
}

/// What a program needs on its VM before it does anything.
#[derive(Debug, Default)]
pub struct RequiredPaths<'a> {
    /// Directories that belong to its user.
    pub directories: Vec<&'a Path>,
    /// Files that nobody else may read.
    pub private_files: &'a [PathBuf],
    /// Those of them that say what root does. They stay root's: its user reads them, and cannot write them.
    pub root_owned_config_files: Vec<&'a Path>,
}

impl RequiredPaths<'_> {
    /// What only root can do, and nothing where another user could have put a link in the way.
    fn prepare_as_root(&self, owner: &User) -> Result<()> {
        for directory in &self.directories {
            // Where others can write it is left to the owner, who gets no more by a link than is his already.
            if let SafeDirLookup::Opened(dir) = safe_path::open_dir_safely(directory, true)? {
                set_owner_and_mode(&dir, owner.uid, owner.gid, 0o750)
                    .with_context(|| format!("give {} to {}", directory.display(), owner.name))?;
            }
        }
        for file in self.private_files.iter().filter(|f| f.exists()) {
            let (parent, name) = file.parent().zip(file.file_name()).context("a private file has no folder")?;
            if let SafeDirLookup::Opened(dir) = safe_path::open_dir_safely(parent, false)?
                && safe_path::is_writable_only_by_root(&dir)?
            {
                let (user, mode) =
                    if self.is_root_owned_config(file) { (Uid::from_raw(0), 0o640) } else { (owner.uid, 0o600) };
                safe_path::open_file_no_follow(&dir, Path::new(name), OFlag::O_RDONLY, 0)
                    .and_then(|fd| set_owner_and_mode(&fd, user, owner.gid, mode))
                    .with_context(|| format!("close {}", file.display()))?;
            }
        }
        Ok(())
    }

    /// Also one that another program was given, or this one at another time: each of ours is such a file.
    fn is_root_owned_config(&self, file: &Path) -> bool {
        self.root_owned_config_files.contains(&file) || file.extension().is_some_and(|kind| kind == "yml")
    }

    /// The rest, as the user that we are now.
    fn prepare_as_owner(&self) -> Result<()> {
        for directory in &self.directories {
            let mut builder = fs::DirBuilder::new();
            let created = builder.recursive(true).mode(0o750).create(directory);
            created.with_context(|| format!("make directory {}", directory.display()))?;
        }
        for file in self.private_files.iter().filter(|f| !self.is_root_owned_config(f)) {
            if fs::metadata(file).is_ok_and(|meta| meta.uid() == Uid::effective().as_raw()) {
                fs::set_permissions(file, fs::Permissions::from_mode(0o600))
                    .with_context(|| format!("close {}", file.display()))?;
            }
        }
        Ok(())
    }
}

/// Gives an open file or folder away; one that belongs to somebody else already is left to him.
fn set_owner_and_mode(fd: &OwnedFd, owner: Uid, group: Gid, mode: u32) -> Result<()> {
    let stat = fstat(fd)?;
    let current_owner = Uid::from_raw(stat.st_uid);
    ensure!(current_owner.is_root() || current_owner == owner, "it belongs to user {current_owner}");
    // A disk that takes no write is no reason not to look at what is on it.
    if current_owner == owner && stat.st_gid == group.as_raw() && stat.st_mode & 0o7777 == mode {
        return Ok(());
    }
    fchown(fd, Some(owner), Some(group))?;
    Ok(fchmod(fd, Mode::from_bits_truncate(mode))?)
}

/// Makes this folder and gives it to this user, where root may: on a network file system it often may not, and that
/// user can.
pub fn create_dir_for_user(name: &str, dir: &Path) {
    if Uid::effective().is_root()
        && let Ok(owner) = lookup_user(name)
        && let Err(e) = (RequiredPaths { directories: vec![dir], ..RequiredPaths::default() }).prepare_as_root(&owner)
    {
        log::info("folder.not_given", &[("folder", &dir.display()), ("why", &format!("{e:#}"))]);
    }
}

/// Makes what is needed and gives root up for good: as root only what root must do, the rest as this user.
pub fn prepare_and_drop_privileges(name: &str, required_paths: &[RequiredPaths]) -> Result<()> {
    if Uid::effective().is_root() {
        let owner = lookup_user(name)?;
        required_paths.iter().try_for_each(|required_paths| required_paths.prepare_as_root(&owner))?;
    }
    drop_privileges(name)?;
    required_paths.iter().try_for_each(RequiredPaths::prepare_as_owner)
}

/// Gives up root for good. What needs root must have been done before.
pub fn drop_privileges(name: &str) -> Result<()> {
    let wanted = lookup_user(name)?;
    if Uid::effective() == wanted.uid {
        return Ok(());
    }
    if !Uid::effective().is_root() {
        bail!("this must run as {name} or as root, which it gives up");
    }
    let name = std::ffi::CString::new(wanted.name.as_str()).context("user name")?;
    nix::unistd::initgroups(&name, wanted.gid)
        .and_then(|()| nix::unistd::setgid(wanted.gid))
        .and_then(|()| nix::unistd::setuid(wanted.uid))
        .with_context(|| format!("become {}", wanted.name))?;
    if Uid::effective() != wanted.uid || Gid::effective() != wanted.gid {
        bail!("could not become {}", wanted.name);
    }
    Ok(())
}

/// What a member needs, where its disk is there. `configuration` says which files its programs were given.
pub fn member_required_paths<'a>(config: &'a MemberConfig, configuration: &[&'a Path]) -> Result<RequiredPaths<'a>> {
    let parent = config.mariadb.data_dir.parent().context("mariadb.data_dir has no parent directory")?;
    let paths = &config.paths;
    if let Some(disk) = &paths.persistent_disk {
        ensure_disk_mounted(disk)?;
    }
    Ok(RequiredPaths {
        directories: vec![parent, &paths.state_dir, &paths.run_dir, &paths.log_dir, &paths.tmp_dir],
        private_files: &paths.private_files,
        root_owned_config_files: configuration.iter().copied().chain([&*paths.seed_file]).collect(),
    })
}

/// Whether this disk is there. Without it a database would be begun on the VM's own disk, or a backup written there,
/// and be gone with the VM.
pub fn ensure_disk_mounted(disk: &Path) -> Result<()> {
    // A bind mount, as containers have it, is on the same device as what is above it.
    let mounts = fs::read_to_string("/proc/self/mountinfo").context("read the mounts")?;
    let disk = fs::canonicalize(disk).unwrap_or_else(|_| disk.to_owned());
    if mounts.lines().any(|line| line.split(' ').nth(4).is_some_and(|at| Path::new(at) == disk)) {
        return Ok(());
    }
    bail!("no disk is mounted at {}; nothing is written to the VM's own disk in its place", disk.display());
}

/// Whether what full copies need is on this VM.
pub fn ensure_sst_programs_installed(config: &MemberConfig) -> Result<()> {
    let path = search_path(config);
    let is_installed = |program: &String| path.split(':').any(|dir| Path::new(dir).join(program).is_file());
    match config.sst_programs.iter().find(|program| !is_installed(program)) {
        None => Ok(()),
        Some(program) => bail!(
            "there is no {program} on this VM: with TLS between members, `sst_method: rsync` would copy all data in clear text. Install it, or use `sst_method: mariabackup`"
        ),
    }
}

/// Whether there is room for what an empty data directory grows to at once. One that has data is started
/// whatever its disk has left: the server says what it lacks.
pub fn ensure_space_for_new_datadir(config: &MemberConfig) -> Result<()> {
    let (data_dir, needed) = (&config.mariadb.data_dir, config.mariadb.initial_bytes);
    let parent = data_dir.parent().context("mariadb.data_dir has no parent directory")?;
    let free = free_disk_bytes(parent).unwrap_or(u64::MAX);
    if !data_dir.exists() && free < needed {
        bail!(
            "{} has {} MiB free, and redo log and gcache alone take {} MiB: give it a larger disk, or make them smaller",
            parent.display(),
            free >> 20,
            needed >> 20
        );
    }
    Ok(())
}

/// Initialises the data directory if it is absent or empty: beside it first, then renamed, so that a
/// crash in between never leaves half of one. Ends early once `work` is given up. Returns whether anything was done.
pub fn initialize_datadir_if_empty(config: &MemberConfig, progress: &ProgressCounter) -> Result<bool> {
    let data_dir = &config.mariadb.data_dir;
    let occupied = match fs::read_dir(data_dir) {
        Ok(mut entries) => entries.next().is_some(),
        Err(e) if e.kind() == std::io::ErrorKind::NotFound => false,
        Err(e) => {
            return Err(e).with_context(|| format!("read data directory {}", data_dir.display()));
        }
    };
    if occupied {
        return Ok(false);
    }
    let staging_dir = data_dir.with_extension("initialising");
    if staging_dir.exists() {
        fs::remove_dir_all(&staging_dir)
            .with_context(|| format!("remove what an interrupted initialisation left in {}", staging_dir.display()))?;
    }
    fs::create_dir(&staging_dir)
        .and_then(|()| fs::set_permissions(&staging_dir, fs::Permissions::from_mode(0o750)))
        .with_context(|| format!("make {}", staging_dir.display()))?;
    let mut output = tempfile::tempfile_in(&staging_dir).context("make a temporary file")?;
    let captured = || output.try_clone().map(Stdio::from).context("share a temporary file");
    let mut child = Command::new(&config.mariadb.install_program)
        .arg(format!("--defaults-file={}", config.mariadb.defaults_file.display()))
        .arg(format!("--datadir={}", staging_dir.display()))
        .args(["--auth-root-authentication-method=socket", "--skip-test-db", "--skip-name-resolve"])
        .arg(format!("--auth-root-socket-user={}", config.mariadb.admin_user))
        .current_dir(&staging_dir)
        .stdin(Stdio::null())
        .stdout(captured()?)
        .stderr(captured()?)
        .spawn()
        .with_context(|| format!("run {}", config.mariadb.install_program.display()))?;
    let description = "making an empty data directory";
    let status = wait_with_stall_timeout(&mut child, description, config.timeouts.wsrep_recover_stall, progress)?;
    if !status.success() {
        let mut captured = Vec::new();
        output.rewind().and_then(|()| output.read_to_end(&mut captured)).context("read what it said")?;
        let captured = String::from_utf8_lossy(&captured);
        let lines = || captured.lines().map(str::trim).filter(|l| !l.is_empty());
        let reason = lines().find(|l| l.contains("ERROR")).or(lines().next_back()).unwrap_or("it said nothing");
        bail!("{} ended with {}: {reason}", config.mariadb.install_program.display(), status);
    }
    // Its tables' definitions are files that nobody else syncs.
    sync_filesystem(&staging_dir)?;
    rename_durably(&staging_dir, data_dir)?;
    Ok(true)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{chown, symlink};

    use super::*;

    /// What root gives to `nobody`, in a folder with this layout.
    struct TempRootFs(tempfile::TempDir);

    impl TempRootFs {
        fn new() -> Option<TempRootFs> {
            Uid::effective().is_root().then(|| TempRootFs(tempfile::tempdir().unwrap()))
        }

        fn path(&self, name: &str) -> PathBuf {
            self.0.path().join(name)
        }

        /// A folder that is not root's.
        fn create_user_dir(&self, name: &str) {
            fs::create_dir_all(self.path(name)).unwrap();
            chown(self.path(name), Some(nobody_user().uid.as_raw()), None).unwrap();
        }

        fn prepare(&self, directories: &[&str], private: &[&str], configuration: &[&str]) -> Result<()> {
            let [directories, private_files, configuration] = [directories, private, configuration]
                .map(|names| names.iter().map(|n| self.path(n)).collect::<Vec<_>>());
            let required_paths = RequiredPaths {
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
        // What `vcap` may do in a folder that it owns.
        symlink(vm.path("etc"), vm.path("store/mariadb/galera")).unwrap();
        symlink(vm.path("shadow"), vm.path("store/mariadb/key")).unwrap();
        fs::hard_link(vm.path("shadow"), vm.path("store/mariadb/second")).unwrap();
        let directories = ["store/mariadb", "store/mariadb/galera", "store/mariadb/galera/below"];
        vm.prepare(&directories, &["store/mariadb/key", "store/mariadb/second"], &[]).unwrap();
        assert_eq!((vm.stat("etc"), vm.stat("shadow")), before);
        assert!(fs::read_dir(vm.path("etc")).unwrap().next().is_none());
        // Nor where the database's user got at what leads there.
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
        assert!(!vm.path("store/mariadb/galera").exists(), "its owner makes that");
        // As BOSH leaves it for a job: open for the group.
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
        assert_eq!(vm.stat("galera-agent.yml"), (0, 0o640), "another program was given that");
        assert_eq!(vm.stat("member.yml"), (0, 0o640));
        assert_eq!(fs::metadata(vm.path("member.yml")).unwrap().gid(), nobody_user().gid.as_raw());
        assert_eq!(vm.stat("key"), (nobody_user().uid.as_raw(), 0o600));
    }
}
