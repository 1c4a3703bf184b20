//! Path checks for code that runs as root. Root reads and writes only paths that no other user can modify.
//!
//! Most directories on the VM belong to the database user, and compromising that user must not lead to root.

use std::ffi::OsString;
use std::fs;
use std::os::fd::OwnedFd;
use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use nix::errno::Errno;
use nix::fcntl::{AtFlags, OFlag, open, openat, readlinkat};
use nix::sys::stat::{Mode, fstat, fstatat, mkdirat};
use nix::unistd::Uid;

/// The sticky bit: the mode bit of a directory in which users can only remove or rename their own entries.
const STICKY_BIT: u32 = 0o1000;
const GROUP_OTHER_WRITE_BITS: u32 = 0o022;
const FILE_TYPE_MASK: u32 = 0o170_000;
const TYPE_REGULAR: u32 = 0o100_000;
const TYPE_SYMLINK: u32 = 0o120_000;
/// Maximum number of symlinks in one path, the same as the kernel's limit.
const MAX_SYMLINKS: u32 = 40;

/// Returns the canonical form of `path`. Fails if any user other than root or the current user can modify or replace
/// the file.
pub fn resolve_trusted_path(path: &Path) -> Result<PathBuf> {
    let real = fs::canonicalize(path).context("could not resolve the path")?;
    for ancestor in real.ancestors() {
        let (meta, shown) = (
            fs::symlink_metadata(ancestor).context("could not inspect the path or a parent directory")?,
            ancestor.display(),
        );
        let trusted_owner = meta.uid() == 0 || meta.uid() == Uid::effective().as_raw();
        ensure!(trusted_owner, "{shown} is owned by another user, not root");
        let writable_by_others =
            meta.mode() & GROUP_OTHER_WRITE_BITS != 0 && !(meta.is_dir() && meta.mode() & STICKY_BIT != 0);
        ensure!(!writable_by_others, "users other than the owner can write to {shown}");
    }
    Ok(real)
}

/// Result of opening a directory through path components that only root can modify.
#[derive(Debug)]
pub enum SafeDirLookup {
    /// The directory was opened, and only root can change the path to it.
    Opened(OwnedFd),
    /// The path passes through a directory that another user can write to, so root must leave its contents alone.
    UntrustedAncestor,
}

/// Opens a directory without following anything that another user could have planted in its path. With `create`,
/// missing directories are created.
pub fn open_dir_safely(path: &Path, create: bool) -> Result<SafeDirLookup> {
    walk_path(path, create)
        .with_context(|| format!("could not {} {}", if create { "create" } else { "open" }, path.display()))
}

fn walk_path(path: &Path, create: bool) -> Result<SafeDirLookup> {
    ensure!(path.is_absolute(), "expected an absolute path");
    let flags = OFlag::O_RDONLY | OFlag::O_DIRECTORY | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
    let root = || open("/", flags, Mode::empty()).context("could not open /");
    let (mut dir, mut remaining, mut links) = (root()?, reversed_components(path), 0);
    while let Some(name) = remaining.pop() {
        if !is_root_only_or_sticky_root_dir(&dir)? {
            return Ok(SafeDirLookup::UntrustedAncestor);
        }
        match fstatat(&dir, name.as_os_str(), AtFlags::AT_SYMLINK_NOFOLLOW) {
            // Follow symlinks owned by root: `/var/vcap/sys` is one on a stemcell.
            Ok(stat) if stat.st_mode & FILE_TYPE_MASK == TYPE_SYMLINK => {
                links += 1;
                ensure!(
                    stat.st_uid == 0 && links <= MAX_SYMLINKS,
                    "{} is a symlink owned by another user",
                    name.display()
                );
                let target = PathBuf::from(readlinkat(&dir, name.as_os_str())?);
                if target.is_absolute() {
                    dir = root()?;
                }
                remaining.extend(reversed_components(&target));
                continue;
            }
            Err(Errno::ENOENT) if create => match mkdirat(&dir, name.as_os_str(), Mode::from_bits_truncate(0o755)) {
                Err(Errno::EEXIST) => {}
                made => made?,
            },
            other => drop(other?),
        }
        dir = openat(&dir, name.as_os_str(), flags, Mode::empty()).with_context(|| name.display().to_string())?;
    }
    Ok(SafeDirLookup::Opened(dir))
}

fn reversed_components(path: &Path) -> Vec<OsString> {
    let name = |part: Component<'_>| match part {
        Component::Normal(name) => Some(name.to_owned()),
        Component::ParentDir => Some("..".into()),
        Component::RootDir | Component::CurDir | Component::Prefix(_) => None,
    };
    path.components().rev().filter_map(name).collect()
}

/// Returns whether only root can replace root's entries in this directory.
pub fn is_root_only_or_sticky_root_dir(folder: &OwnedFd) -> Result<bool> {
    let stat = fstat(folder)?;
    Ok(stat.st_uid == 0 && (stat.st_mode & GROUP_OTHER_WRITE_BITS == 0 || stat.st_mode & STICKY_BIT != 0))
}

/// Opens a regular file in a directory that other users may control. Rejects symlinks and hard links, which could lead
/// to a file elsewhere.
pub fn open_file_no_follow(folder: &OwnedFd, name: &Path, flags: OFlag, mode: u32) -> Result<OwnedFd> {
    let flags = flags | OFlag::O_NOFOLLOW | OFlag::O_NONBLOCK | OFlag::O_CLOEXEC;
    let file = match openat(folder, name, flags, Mode::from_bits_truncate(mode)) {
        Err(Errno::ELOOP) => bail!("{} is a symlink", name.display()),
        opened => opened?,
    };
    let stat = fstat(&file)?;
    ensure!(stat.st_mode & FILE_TYPE_MASK == TYPE_REGULAR, "{} is not a regular file", name.display());
    // Check the name again, because a hard link could have been removed after it was opened.
    let named = fstatat(folder, name, AtFlags::AT_SYMLINK_NOFOLLOW)?;
    let same = (named.st_dev, named.st_ino) == (stat.st_dev, stat.st_ino);
    ensure!(same && named.st_nlink == 1, "{} was replaced, or has other hard links", name.display());
    Ok(file)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt, chown, symlink};

    use super::*;

    fn set_mode(path: &Path, mode: u32) {
        fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
    }

    // Covers: C1
    #[test]
    fn path_is_followed_only_through_root_controlled_directories() {
        if !Uid::effective().is_root() {
            return;
        }
        let dir = tempfile::tempdir().unwrap();
        let path_of = |name: &str| dir.path().join(name);
        let is_opened = |path: &Path, create| matches!(open_dir_safely(path, create), Ok(SafeDirLookup::Opened(_)));
        assert!(is_opened(&path_of("a/b"), true) && path_of("a/b").is_dir(), "missing directories are created");
        assert!(open_dir_safely(&path_of("none"), false).is_err());
        symlink("a/../a/b", path_of("own")).unwrap();
        assert!(is_opened(&path_of("own"), false), "a symlink owned by root is followed");
        fs::create_dir(path_of("theirs")).unwrap();
        chown(path_of("theirs"), Some(65_534), None).unwrap();
        symlink("/etc", path_of("theirs/x")).unwrap();
        assert!(
            is_opened(&path_of("theirs"), false),
            "another user's directory can be opened if root controls its parent"
        );
        for path in ["theirs/x", "theirs/new"] {
            assert!(matches!(open_dir_safely(&path_of(path), true), Ok(SafeDirLookup::UntrustedAncestor)), "{path}");
        }
        assert!(!path_of("theirs/new").exists());
        for (bits, expected) in [(0o770, false), (0o1777, true), (0o750, true)] {
            set_mode(&path_of("a"), bits);
            assert_eq!(is_opened(&path_of("a/b"), false), expected, "{bits:o}");
        }
        std::os::unix::fs::lchown(path_of("own"), Some(65_534), None).unwrap();
        set_mode(dir.path(), 0o1777);
        assert!(
            format!("{:#}", open_dir_safely(&path_of("own"), false).unwrap_err())
                .contains("is a symlink owned by another user")
        );
    }

    // Covers: C1
    #[test]
    fn file_is_trusted_only_if_no_other_user_can_write_or_replace_it() {
        let dir = tempfile::tempdir().unwrap();
        let path_of = |name: &str| dir.path().join(name);
        fs::create_dir(path_of("a")).unwrap();
        fs::write(path_of("a/x"), "").unwrap();
        symlink("a", path_of("link")).unwrap();
        assert_eq!(resolve_trusted_path(&path_of("link/x")).unwrap(), fs::canonicalize(path_of("a/x")).unwrap());
        for (path, bits, expected) in
            [("a/x", 0o660, "can write"), ("a", 0o777, "can write"), ("a", 0o775, "can write")]
        {
            let before = fs::metadata(path_of(path)).unwrap().permissions();
            set_mode(&path_of(path), bits);
            assert!(
                resolve_trusted_path(&path_of("a/x")).unwrap_err().to_string().contains(expected),
                "{path} {bits:o}"
            );
            fs::set_permissions(path_of(path), before).unwrap();
        }
        if Uid::effective().is_root() {
            for path in ["a/x", "a"] {
                chown(path_of(path), Some(65_534), None).unwrap();
                assert!(
                    resolve_trusted_path(&path_of("a/x")).unwrap_err().to_string().contains("another user"),
                    "{path}"
                );
                chown(path_of(path), Some(0), None).unwrap();
            }
        }
    }

    // Covers: C1
    #[test]
    fn open_rejects_symlinks_hard_links_and_fifos() {
        let dir = tempfile::tempdir().unwrap();
        let folder = open(dir.path(), OFlag::O_DIRECTORY, Mode::empty()).unwrap();
        let append = OFlag::O_WRONLY | OFlag::O_CREAT | OFlag::O_APPEND;
        let opened = |name: &str| open_file_no_follow(&folder, Path::new(name), append, 0o640);
        assert!(opened("log").is_ok());
        fs::write(dir.path().join("secret"), "").unwrap();
        symlink("secret", dir.path().join("link")).unwrap();
        fs::hard_link(dir.path().join("secret"), dir.path().join("second")).unwrap();
        nix::unistd::mkfifo(&dir.path().join("pipe"), Mode::S_IRWXU).unwrap();
        for name in ["link", "second", "pipe"] {
            assert!(opened(name).is_err(), "{name}");
        }
    }
}
