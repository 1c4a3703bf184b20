//! May clients be moved away from a member, and have the proxies done it?

use std::fmt;

use serde::{Deserialize, Serialize};

use super::health::{HealthPolicy, HealthState, evaluate_health, is_healthy_and_unimpaired};
use super::primary_component::{PrimaryComponents, find_primary_components};
use crate::types::member::Member;
use crate::types::observation::{Observation, PeerStatus};

/// What is planned can wait for a member that is Synced and takes writes.
pub const STRICT_HEALTH_POLICY: HealthPolicy =
    HealthPolicy { available_when_donor: false, available_when_read_only: false };

/// What a proxy said when it last checked a member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProxyStatus {
    /// Its name.
    pub name: String,
    /// The index of its writer; none before its first client.
    pub writer_index: Option<u32>,
    /// Whether it was told to send no new clients to this member.
    pub is_draining_member: bool,
}

impl ProxyStatus {
    /// From `NAME,IN_ITS_TABLE,IN_ITS_FILE`. HAProxy counts members from 1.
    pub fn parse(text: &str, is_draining: bool) -> Option<ProxyStatus> {
        let (name, numbers) = text.split_once(',').filter(|_| text.len() <= 200)?;
        let writer_index = numbers.split(',').find_map(|number| number.parse::<u32>().ok()?.checked_sub(1));
        Some(ProxyStatus { name: name.to_owned(), writer_index, is_draining_member: is_draining })
    }
}

/// Why clients stay where they are.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SwitchoverRefused {
    /// No other member than this one would take them.
    LastWriter(String),
    /// There are two primary components.
    SplitBrain,
    /// No member has this name.
    UnknownMember(String),
    /// This member is not reachable.
    Unreachable(String),
    /// This member is not fit for them.
    Unhealthy(String, HealthState),
    /// No proxy checks the members.
    NoProxy,
    /// The proxies have had no client yet.
    NoWriter,
    /// The proxies name different writers.
    ProxiesDisagree,
}

impl fmt::Display for SwitchoverRefused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SwitchoverRefused::LastWriter(name) => write!(f, "no other member can take the clients of {name}"),
            SwitchoverRefused::SplitBrain => f.write_str("there are two primary components"),
            SwitchoverRefused::UnknownMember(name) => write!(f, "{name} is no member of this cluster"),
            SwitchoverRefused::Unreachable(name) => write!(f, "{name} is not reachable"),
            SwitchoverRefused::Unhealthy(name, reason) => write!(f, "{name} is not fit for clients: {reason}"),
            SwitchoverRefused::NoProxy => f.write_str("no proxy of this release checks this member"),
            SwitchoverRefused::NoWriter => f.write_str("the proxies have no writer yet. Name one with --to"),
            SwitchoverRefused::ProxiesDisagree => {
                f.write_str("the proxies name different writers. Try again in some seconds")
            }
        }
    }
}

/// The index of the writer that all proxies name.
pub fn agreed_writer_index(proxies: &[ProxyStatus]) -> Result<Option<u32>, SwitchoverRefused> {
    let mut writers = proxies.iter().filter_map(|proxy| proxy.writer_index);
    match writers.next() {
        None if proxies.is_empty() => Err(SwitchoverRefused::NoProxy),
        Some(first) if writers.any(|other| other != first) => Err(SwitchoverRefused::ProxiesDisagree),
        first => Ok(first),
    }
}

/// Whether no proxy sends new clients to this member, or would come back to it.
pub fn all_proxies_drained(member: &Member, proxies: &[ProxyStatus]) -> bool {
    proxies.iter().all(|proxy| proxy.is_draining_member && proxy.writer_index != Some(member.index))
}

/// Whether a proxy was told to send no new clients to the member that heard this.
pub fn any_proxy_draining(proxies: &[ProxyStatus]) -> bool {
    proxies.iter().any(|proxy| proxy.is_draining_member)
}

/// Whether another will take the clients of a member that stops. One that keeps clients away does, if it must.
pub fn has_failover_target(others: &[PeerStatus]) -> bool {
    let can_take_clients = |observation: &Observation| {
        is_healthy_and_unimpaired(
            &Observation { out_of_rotation: false, stall_damping_active: false, ..observation.clone() },
            STRICT_HEALTH_POLICY,
        )
    };
    check_no_split_brain(others).is_ok() && others.iter().filter_map(PeerStatus::observation).any(can_take_clients)
}

/// The first other member that can take the clients of this one.
pub fn choose_switchover_target<'a>(
    current_writer: &str,
    peers: &'a [PeerStatus],
) -> Result<&'a Member, SwitchoverRefused> {
    check_no_split_brain(peers)?;
    let can_take_clients = |peer: &&PeerStatus| {
        peer.member.name != current_writer
            && peer.observation().is_some_and(|o| is_healthy_and_unimpaired(o, STRICT_HEALTH_POLICY))
    };
    peers
        .iter()
        .find(can_take_clients)
        .map(|peer| &peer.member)
        .ok_or_else(|| SwitchoverRefused::LastWriter(current_writer.to_owned()))
}

/// The member of this name, if it can take clients.
pub fn check_switchover_target<'a>(name: &str, peers: &'a [PeerStatus]) -> Result<&'a Member, SwitchoverRefused> {
    check_no_split_brain(peers)?;
    let peer = peers
        .iter()
        .find(|peer| peer.member.name == name)
        .ok_or_else(|| SwitchoverRefused::UnknownMember(name.to_owned()))?;
    let target_health = evaluate_health(
        peer.observation().ok_or_else(|| SwitchoverRefused::Unreachable(name.to_owned()))?,
        STRICT_HEALTH_POLICY,
    );
    if target_health.healthy {
        Ok(&peer.member)
    } else {
        Err(SwitchoverRefused::Unhealthy(name.to_owned(), target_health.state))
    }
}

fn check_no_split_brain(peers: &[PeerStatus]) -> Result<(), SwitchoverRefused> {
    match find_primary_components(peers.iter().filter_map(PeerStatus::observation)) {
        PrimaryComponents::Split(_) => Err(SwitchoverRefused::SplitBrain),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::fixtures::{down_member, member, primary_member, reachable, unreachable_peer};

    fn healthy_peer(n: u32) -> PeerStatus {
        reachable(primary_member(n, 9, &[0, 1, 2]))
    }

    fn out_of_rotation(n: u32) -> Observation {
        Observation { out_of_rotation: true, ..primary_member(n, 9, &[0, 1, 2]) }
    }

    #[test]
    fn one_draining_proxy_is_enough() {
        let status =
            |is_draining| ProxyStatus { name: "proxy/0".into(), writer_index: None, is_draining_member: is_draining };
        assert_eq!([[false, false], [false, true]].map(|all| any_proxy_draining(&all.map(status))), [false, true]);
    }

    #[test]
    fn switchover_is_refused_for_the_last_writer() {
        let last = || Err(SwitchoverRefused::LastWriter("mysql/0".into()));
        let rows = [
            (vec![healthy_peer(0), healthy_peer(1), healthy_peer(2)], Ok(1)),
            (vec![healthy_peer(0), reachable(out_of_rotation(1)), healthy_peer(2)], Ok(2)),
            (vec![healthy_peer(0), reachable(out_of_rotation(1)), unreachable_peer(2)], last()),
            (vec![healthy_peer(0), reachable(down_member(1, 9))], last()),
            (
                vec![reachable(primary_member(0, 9, &[0])), reachable(primary_member(1, 9, &[1]))],
                Err(SwitchoverRefused::SplitBrain),
            ),
        ];
        check_all_rows(rows, |(peers, expected)| {
            assert_eq!(choose_switchover_target("mysql/0", &peers).map(|m| m.index), expected)
        });
    }

    #[test]
    fn out_of_rotation_member_is_a_failover_target() {
        let rows = [
            ([healthy_peer(1), unreachable_peer(2)], true),
            ([reachable(out_of_rotation(1)), unreachable_peer(2)], true),
            ([reachable(Observation { stall_damping_active: true, ..out_of_rotation(1) }), unreachable_peer(2)], true),
            ([reachable(Observation { out_of_rotation: true, ..down_member(1, 9) }), unreachable_peer(2)], false),
            ([reachable(primary_member(1, 9, &[1])), reachable(primary_member(2, 9, &[2]))], false),
        ];
        check_all_rows(rows, |(others, expected)| assert_eq!(has_failover_target(&others), expected));
    }

    #[test]
    fn switchover_target_must_be_healthy() {
        let peers = [healthy_peer(0), reachable(out_of_rotation(1)), unreachable_peer(2)];
        let rows = [
            ("mysql/0", Ok(0)),
            ("mysql/1", Err(SwitchoverRefused::Unhealthy("mysql/1".into(), HealthState::OutOfRotation))),
            ("mysql/2", Err(SwitchoverRefused::Unreachable("mysql/2".into()))),
            ("mysql/3", Err(SwitchoverRefused::UnknownMember("mysql/3".into()))),
        ];
        check_all_rows(rows, |(name, expected)| {
            assert_eq!(check_switchover_target(name, &peers).map(|m| m.index), expected)
        });
    }

    #[test]
    fn out_of_rotation_member_serves_when_no_peer_does() {
        assert_eq!(
            [true, false].map(|another| evaluate_health(&out_of_rotation(0), STRICT_HEALTH_POLICY)
                .with_last_member_fallback(another)
                .healthy),
            [false, true]
        );
        assert!(
            !evaluate_health(&Observation { out_of_rotation: true, ..down_member(0, 9) }, STRICT_HEALTH_POLICY)
                .with_last_member_fallback(false)
                .healthy
        );
    }

    #[test]
    fn proxy_statuses_determine_writer_and_drain_state() {
        let rows = [
            (vec!["rubbish"], true, Err(SwitchoverRefused::NoProxy), true),
            (vec!["a,,0"], true, Ok(None), true),
            (vec!["a,0,1"], true, Ok(Some(0)), false),
            (vec!["a,2,1", "b,2,2"], true, Ok(Some(1)), true),
            (vec!["a,2,1"], false, Ok(Some(1)), false),
            (vec!["a,2,1", "b,1,1"], true, Err(SwitchoverRefused::ProxiesDisagree), false),
        ];
        check_all_rows(rows, |(texts, is_draining, expected, drained)| {
            let statuses: Vec<ProxyStatus> =
                texts.iter().filter_map(|text| ProxyStatus::parse(text, is_draining)).collect();
            assert_eq!(
                (agreed_writer_index(&statuses), all_proxies_drained(&member(0), &statuses)),
                (expected, drained),
                "{texts:?}"
            );
        });
    }
}
