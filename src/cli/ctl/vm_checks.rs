//! Checks that `galera-ctl` runs on the right VM and as the right user, and explains what to do if it does not.

use std::io::ErrorKind;
use std::path::Path;

use host::config::ConfigError;
use nix::unistd::{Uid, User};

/// Fails unless this VM is a cluster member.
pub fn ensure_member_vm() -> Result<(), ConfigError> {
    if !is_job_missing("mariadb") {
        return Ok(());
    }
    Err(ConfigError::new(
        "this machine is not a cluster member: it has no mariadb job. Log in to a member, for example with \
         `bosh ssh mysql/1`, and run the command there",
    ))
}

/// Fails unless the caller is root or `vcap`.
pub fn ensure_privileged() -> Result<(), ConfigError> {
    let caller = Uid::effective();
    let is_vcap = || User::from_uid(caller).ok().flatten().is_some_and(|user| user.name == "vcap");
    if caller.is_root() || is_vcap() {
        return Ok(());
    }
    Err(ConfigError::new("this command needs root. Run it with sudo, or run `sudo -i` first"))
}

pub fn is_arbitrator_vm() -> bool {
    is_job_missing("mariadb") && !is_job_missing("arbitrator")
}

/// Returns whether this VM certainly lacks the BOSH job. An unprivileged user may not be allowed to check.
pub fn is_job_missing(job: &str) -> bool {
    Path::new("/var/vcap/jobs").join(job).symlink_metadata().is_err_and(|error| error.kind() == ErrorKind::NotFound)
}
