//! Identifiers that nobody else has.

use anyhow::{Context, Result};
use galera::uuid::Uuid;

/// A random UUID, drawn by the kernel.
pub fn random_uuid() -> Result<Uuid> {
    let text = std::fs::read_to_string("/proc/sys/kernel/random/uuid").context("draw a UUID")?;
    text.trim().parse().context("draw a UUID")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn random_uuids_differ() {
        assert_ne!(random_uuid().unwrap(), random_uuid().unwrap());
    }
}
