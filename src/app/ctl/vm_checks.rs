//! Checks that `galera-ctl` runs on the right VM and as the right user, and explains what to do if it does not.

use std::io::ErrorKind;
use std::path::Path;

use host::config::ConfigError;
use nix::unistd::{Uid, User};

/// Fails unless this VM is a cluster member and the caller is root or `vcap`.
pub fn ensure_root_on_member_vm() -> Result<(), ConfigError> {
    let caller = Uid::effective();
    let is_privileged =
        caller.is_root() || User::from_uid(caller).ok().flatten().is_some_and(|user| user.name == "vcap");
    find_vm_error(is_job_missing("mariadb"), is_privileged).map_or(Ok(()), |error| Err(ConfigError::new(error)))
}

/// Returns whether this VM certainly lacks the BOSH job. An unprivileged user may not be allowed to check.
pub fn is_job_missing(job: &str) -> bool {
    Path::new("/var/vcap/jobs").join(job).symlink_metadata().is_err_and(|error| error.kind() == ErrorKind::NotFound)
}

fn find_vm_error(is_mariadb_job_missing: bool, is_privileged: bool) -> Option<&'static str> {
    match (is_mariadb_job_missing, is_privileged) {
        (true, _) => Some(
            "this machine is not a cluster member: it has no mariadb job. Log in to a member, for example with \
             `bosh ssh mysql/1`, and run the command there",
        ),
        (false, false) => Some("this command needs root. Run it with sudo, or run `sudo -i` first"),
        (false, true) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrong_vm_is_reported_before_missing_root() {
        assert!(find_vm_error(true, false).unwrap().contains("bosh ssh"));
        assert!(find_vm_error(false, false).unwrap().contains("sudo"));
        assert_eq!(find_vm_error(false, true), None);
    }
}
