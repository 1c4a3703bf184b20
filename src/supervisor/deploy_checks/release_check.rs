//! Refuses to start a member beside peers whose release is too old to understand it.
//!
//! Once this member had started, their drain scripts would refuse to stop them, and its state files would keep it from
//! going back. Before the start, any release can still be deployed instead.

use anyhow::{Result, bail};
use protocol::compatibility::{RELEASE, release_numbers};
use protocol::types::observation::PeerStatus;

/// The oldest release that reads everything that this one writes.
pub const OLDEST_COMPATIBLE_RELEASE: &str = "0.9.0";

/// Fails if a peer runs a release before `oldest`.
pub fn ensure_peers_compatible(oldest: &str, peers: &[PeerStatus]) -> Result<()> {
    for peer in peers {
        if let Some(release) = peer.release().filter(|release| release_numbers(release) < release_numbers(oldest)) {
            bail!(
                "{} runs release {release}, which would not understand release {RELEASE}. Nothing was changed. Deploy \
                 release {oldest} first",
                peer.member.name
            );
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use protocol::fixtures::*;

    use super::*;

    #[test]
    fn start_is_refused_only_beside_a_release_that_is_too_old() {
        for (release, is_allowed) in [("0.9.9", false), ("0.10.0", true), ("0.10.1-dev", true), ("1.0.0", true)] {
            let peer = reachable(primary_of_three(1).with(|o| o.member.version = release.into()));
            assert_eq!(
                ensure_peers_compatible("0.10.0", &[unreachable_peer(2), peer]).is_ok(),
                is_allowed,
                "{release}"
            );
        }
        let peer = reachable(primary_of_three(1).with(|o| o.member.version = RELEASE.into()));
        ensure_peers_compatible(OLDEST_COMPATIBLE_RELEASE, &[peer]).unwrap();
    }
}
