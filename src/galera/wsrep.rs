//! Galera's `wsrep_*` status and settings, parsed from `SHOW GLOBAL STATUS` and `SHOW GLOBAL VARIABLES`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::position::Position;
use crate::uuid::Uuid;

/// The value of `wsrep_cluster_status`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum WsrepClusterStatus {
    Primary,
    NonPrimary,
    /// The member is not in any component, for example after an inconsistency or after losing against a second primary
    /// component.
    Disconnected,
}

/// The value of `wsrep_local_state`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum WsrepLocalState {
    /// State 0: not part of a primary component.
    Initialized,
    /// State 1: waiting for or receiving a state transfer.
    Joining,
    /// State 2: donating a state transfer, or desynced manually.
    Donor,
    /// State 3: has complete data and is catching up with the cluster.
    Joined,
    /// State 4: caught up with the cluster.
    Synced,
    /// The member was voted out of the cluster because its data differs from the other members'.
    Inconsistent,
}

impl WsrepLocalState {
    /// Returns whether the member has complete data, which is the case in the Joined, Donor and Synced states.
    pub fn has_complete_state(self) -> bool {
        matches!(self, WsrepLocalState::Joined | WsrepLocalState::Donor | WsrepLocalState::Synced)
    }
}

/// The wsrep status of a `mariadbd` that answers SQL queries. Most fields mirror the `wsrep_*` variable of the same
/// name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WsrepStatus {
    pub cluster_status: WsrepClusterStatus,
    pub cluster_state_uuid: Option<Uuid>,
    pub cluster_size: u32,
    /// The component's view number; `None` while non-primary, when Galera reports -1 as 2^64-1.
    pub cluster_conf_id: Option<u64>,
    pub local_state: WsrepLocalState,
    pub local_state_comment: String,
    pub local_state_uuid: Option<Uuid>,
    /// The member's index in the view; `None` while non-primary.
    pub local_index: Option<u64>,
    pub ready: bool,
    pub connected: bool,
    pub last_committed: Option<u64>,
    pub gcomm_uuid: Option<Uuid>,
    /// Comma-separated client addresses of the component's members. An arbitrator has an empty entry.
    pub incoming_addresses: String,
    /// Number of active desync requests. At least 1 on a donor.
    pub desync_count: u32,
    /// The server's `read_only` variable.
    pub read_only: bool,
    pub provider_version: String,
    /// The number in the server's `version` variable, such as `10.11.19`; empty if unknown.
    pub server_version: String,
    /// The `wsrep_on` variable. If false, the server accepts writes without replicating them.
    pub wsrep_on: bool,
    /// The `wsrep_desync` variable, set by a manual desync. A donor is desynced without setting it.
    pub desync: bool,
    /// Whether `wsrep_reject_queries` has been set to anything other than `NONE`.
    pub reject_queries: bool,
    /// Whether flow control is currently pausing replication.
    pub flow_control_active: bool,
    /// Total time that flow control has paused replication since the server started, in nanoseconds.
    pub flow_control_paused_ns: Option<u64>,
    /// Whether this member is requesting flow control.
    pub flow_control_requested: bool,
    /// Number of write-sets waiting to be applied on this member.
    pub local_recv_queue: u64,
    /// The oldest seqno in the gcache, and thus the oldest available for IST; `None` if the gcache is empty.
    pub local_cached_downto: Option<u64>,
    /// Comma-separated list of delayed members, each as `uuid:address:count`.
    pub evs_delayed: String,
    /// Comma-separated UUIDs of evicted members.
    pub evs_evict_list: String,
    /// Sum of the quorum weights of the component's members; `None` if the group layer has closed.
    pub cluster_weight: Option<u64>,
    /// The provider options among `pc.ignore_sb` and `pc.ignore_quorum` that are enabled.
    pub quorum_override_options: Vec<String>,
    /// Whether the server has cut its Galera connections because it was blocked. See [`Self::with_self_isolation`].
    pub is_self_isolated: bool,
}

impl WsrepStatus {
    /// Builds the status from the `wsrep%` rows of `SHOW GLOBAL STATUS` and `SHOW GLOBAL VARIABLES`. Returns `None` if
    /// `wsrep_cluster_status` is missing, which means that the server does not run Galera.
    pub fn from_rows(rows: &BTreeMap<String, String>, read_only: bool) -> Option<WsrepStatus> {
        let text = |name: &str| rows.get(name).map(String::as_str).unwrap_or_default();
        let number = |name: &str| text(name).parse::<u64>().ok().filter(|n| *n != u64::MAX);
        let uuid = |name: &str| text(name).parse::<Uuid>().ok().filter(|u| !u.is_nil());
        let comment = text("wsrep_local_state_comment");
        // The server learns of a new view from the queue of write sets. While that is blocked, for example by a vote
        // that can no longer finish, SQL reports Primary, Synced and the old size. The weight comes from the group
        // layer, and is 0 as soon as quorum is lost. Once that layer has closed, Galera omits the weight from its
        // status (`gcs_get_status` in `gcs/src/gcs.cpp`).
        let has_no_weight = match rows.get("wsrep_cluster_weight") {
            Some(weight) => weight == "0",
            None => rows.contains_key("wsrep_local_state"),
        };
        let has_stale_view = text("wsrep_cluster_status").eq_ignore_ascii_case("primary") && has_no_weight;
        Some(WsrepStatus {
            cluster_status: match rows.get("wsrep_cluster_status")?.to_ascii_lowercase().as_str() {
                "primary" if !has_stale_view => WsrepClusterStatus::Primary,
                "primary" if comment == "Inconsistent" => WsrepClusterStatus::Disconnected,
                "primary" | "non-primary" => WsrepClusterStatus::NonPrimary,
                _ => WsrepClusterStatus::Disconnected,
            },
            cluster_state_uuid: uuid("wsrep_cluster_state_uuid"),
            cluster_size: match number("wsrep_cluster_size") {
                _ if has_stale_view => 1,
                size => size.and_then(|n| u32::try_from(n).ok()).unwrap_or_default(),
            },
            cluster_conf_id: number("wsrep_cluster_conf_id"),
            local_state: match (number("wsrep_local_state"), comment) {
                (_, "Inconsistent") => WsrepLocalState::Inconsistent,
                (Some(1), _) => WsrepLocalState::Joining,
                (Some(2), _) => WsrepLocalState::Donor,
                (Some(3), _) => WsrepLocalState::Joined,
                (Some(4), _) => WsrepLocalState::Synced,
                _ => WsrepLocalState::Initialized,
            },
            local_state_comment: comment.to_owned(),
            local_state_uuid: uuid("wsrep_local_state_uuid"),
            local_index: number("wsrep_local_index"),
            ready: text("wsrep_ready") == "ON",
            connected: text("wsrep_connected") == "ON",
            last_committed: number("wsrep_last_committed"),
            gcomm_uuid: uuid("wsrep_gcomm_uuid"),
            incoming_addresses: if has_stale_view {
                String::new()
            } else {
                text("wsrep_incoming_addresses").to_owned()
            },
            desync_count: number("wsrep_desync_count").and_then(|n| u32::try_from(n).ok()).unwrap_or_default(),
            read_only,
            provider_version: text("wsrep_provider_version").to_owned(),
            server_version: text("version").split('-').next().unwrap_or_default().to_owned(),
            wsrep_on: !text("wsrep_on").eq_ignore_ascii_case("off"),
            desync: is_on(text("wsrep_desync")),
            reject_queries: !matches!(text("wsrep_reject_queries"), "" | "NONE"),
            flow_control_active: is_on(text("wsrep_flow_control_active")),
            flow_control_paused_ns: number("wsrep_flow_control_paused_ns"),
            flow_control_requested: is_on(text("wsrep_flow_control_requested")),
            local_recv_queue: number("wsrep_local_recv_queue").unwrap_or_default(),
            local_cached_downto: number("wsrep_local_cached_downto").filter(|n| *n > 0),
            evs_delayed: text("wsrep_evs_delayed").to_owned(),
            evs_evict_list: text("wsrep_evs_evict_list").to_owned(),
            is_self_isolated: false,
            cluster_weight: number("wsrep_cluster_weight"),
            quorum_override_options: enabled_provider_options(
                text("wsrep_provider_options"),
                &["pc.ignore_sb", "pc.ignore_quorum"],
            ),
        })
    }

    /// Records whether `gmcast.isolate` is set, which Galera does not report.
    pub fn with_self_isolation(self, is_self_isolated: bool) -> WsrepStatus {
        WsrepStatus { is_self_isolated, ..self }
    }

    /// Returns whether the server has lost quorum, but has not reached that view in its queue of write sets. Its position
    /// is not final, and it still answers queries.
    pub fn is_behind_loss_of_quorum(&self) -> bool {
        let is_applying = self.ready && self.local_index.is_some();
        self.cluster_status == WsrepClusterStatus::NonPrimary && is_applying && !self.is_self_isolated
    }

    /// Returns whether the server is [behind a loss of quorum](Self::is_behind_loss_of_quorum) that is final: Galera has
    /// closed its group layer, for example after it failed to form a view, or after an eviction.
    pub fn is_behind_closed_group(&self) -> bool {
        self.is_behind_loss_of_quorum() && self.cluster_weight.is_none()
    }

    /// Returns whether a member of this primary component has more than one vote (`pc.weight`).
    pub fn has_custom_weights(&self) -> bool {
        self.is_primary() && self.cluster_weight.is_some_and(|weight| weight > u64::from(self.cluster_size))
    }

    /// Returns the number of arbitrators in the component. Galera lists an empty client address for each `garbd`.
    pub fn arbitrator_count(&self) -> u32 {
        let known = self.incoming_addresses.split(',').any(|a| !a.trim().is_empty());
        let empty = self.incoming_addresses.split(',').filter(|a| a.trim().is_empty()).count();
        if known { u32::try_from(empty).unwrap_or_default() } else { 0 }
    }

    /// Returns whether `incoming_addresses` has as many entries as `cluster_size`. A member that was receiving an SST
    /// during a view change keeps the old address list until the next view change.
    pub fn is_address_list_current(&self) -> bool {
        let listed = self.incoming_addresses.bytes().filter(|byte| *byte == b',').count() + 1;
        u32::try_from(listed) == Ok(self.cluster_size)
    }

    /// Returns whether two members report the same view.
    ///
    /// Returns `None` if view number, size and state UUID match but an address list is outdated. Those values alone are
    /// not conclusive, because both halves of a partitioned cluster can report the same ones.
    pub fn is_same_view(&self, other: &WsrepStatus) -> Option<bool> {
        let numbers = |w: &WsrepStatus| (w.cluster_conf_id, w.cluster_size, w.cluster_state_uuid);
        if numbers(self) != numbers(other) {
            return Some(false);
        }
        // Callers compare every pair of members, so avoid sorting in the usual case.
        if self.incoming_addresses == other.incoming_addresses {
            return self.is_address_list_current().then_some(true);
        }
        (self.is_address_list_current() && other.is_address_list_current())
            .then(|| self.sorted_addresses() == other.sorted_addresses())
    }

    /// Returns whether `incoming_addresses` lists a member with this IP address or DNS name.
    pub fn lists_host(&self, address: &str) -> bool {
        let mut hosts = self.incoming_addresses.split(',').filter_map(|entry| Some(entry.trim().rsplit_once(':')?.0));
        hosts.any(|host| host.trim_matches(['[', ']']) == address)
    }

    fn sorted_addresses(&self) -> Vec<&str> {
        let mut addresses: Vec<&str> = self.incoming_addresses.split(',').map(str::trim).collect();
        addresses.sort_unstable();
        addresses
    }

    /// Returns the number of members in the component, excluding arbitrators.
    pub fn data_member_count(&self) -> u32 {
        self.cluster_size.saturating_sub(self.arbitrator_count())
    }

    /// Returns the numeric value of `wsrep_local_state`, with 0 for an inconsistent member.
    pub fn local_state_number(&self) -> u8 {
        match self.local_state {
            WsrepLocalState::Initialized | WsrepLocalState::Inconsistent => 0,
            WsrepLocalState::Joining => 1,
            WsrepLocalState::Donor => 2,
            WsrepLocalState::Joined => 3,
            WsrepLocalState::Synced => 4,
        }
    }

    pub fn is_primary(&self) -> bool {
        self.cluster_status == WsrepClusterStatus::Primary
    }

    /// Returns whether the member is Primary, Synced and ready for queries.
    pub fn is_synced(&self) -> bool {
        self.is_primary() && self.local_state == WsrepLocalState::Synced && self.ready
    }

    /// Returns whether the member is Primary, ready for queries, and either Synced or a donor.
    pub fn can_serve_clients(&self) -> bool {
        self.is_primary() && matches!(self.local_state, WsrepLocalState::Synced | WsrepLocalState::Donor) && self.ready
    }

    /// Returns the position of the member's last commit. `wsrep_last_committed` is valid even while non-primary.
    pub fn position(&self) -> Option<Position> {
        Position::new(self.local_state_uuid?, self.last_committed?)
    }
}

/// Parses a boolean setting. Galera writes `true`, whereas the server writes `ON`.
fn is_on(value: &str) -> bool {
    ["on", "true", "1", "yes"].iter().any(|yes| value.eq_ignore_ascii_case(yes))
}

/// Returns the options in `names` that are enabled in a `wsrep_provider_options` string.
fn enabled_provider_options(options: &str, names: &[&str]) -> Vec<String> {
    let pairs = options.split(';').filter_map(|option| option.split_once('='));
    pairs
        .map(|(name, value)| (name.trim(), value.trim()))
        .filter(|(name, value)| names.contains(name) && is_on(value))
        .map(|(name, _)| name.to_owned())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::synced_wsrep_status;
    use crate::table_test::check_all_rows;

    // Covers: S22
    #[test]
    fn synced_status_is_parsed() {
        let wsrep = synced_wsrep_status("746e46f3-8f76-11e7-9c1c-a220eabab4ba", 42);
        assert!(wsrep.is_synced() && wsrep.connected);
        assert_eq!(wsrep.position().unwrap().seqno(), 42);
    }

    #[test]
    fn non_primary_member_keeps_its_position() {
        let mut rows: BTreeMap<String, String> = BTreeMap::new();
        for (k, v) in [
            ("wsrep_cluster_status", "non-Primary"),
            ("wsrep_cluster_conf_id", "18446744073709551615"),
            ("wsrep_local_state", "0"),
            ("wsrep_local_state_comment", "Initialized"),
            ("wsrep_local_state_uuid", "746e46f3-8f76-11e7-9c1c-a220eabab4ba"),
            ("wsrep_last_committed", "7"),
            ("wsrep_ready", "OFF"),
            ("wsrep_local_index", "18446744073709551615"),
        ] {
            rows.insert(k.into(), v.into());
        }
        let wsrep = WsrepStatus::from_rows(&rows, false).unwrap();
        assert!(!wsrep.is_primary() && !wsrep.is_synced());
        assert_eq!((wsrep.cluster_conf_id, wsrep.local_index), (None, None));
        assert_eq!(wsrep.position().unwrap().seqno(), 7);
    }

    // Covers: K3
    #[test]
    fn stale_primary_status_of_isolated_member_is_non_primary() {
        let rows = |weight: &str, index: &str| {
            let pairs = [
                ("wsrep_cluster_status", "Primary"),
                ("wsrep_cluster_size", "3"),
                ("wsrep_local_state", "4"),
                ("wsrep_ready", "ON"),
                ("wsrep_incoming_addresses", "10.0.0.1:3306,10.0.0.2:3306,10.0.0.3:3306"),
                ("wsrep_cluster_weight", weight),
                ("wsrep_local_index", index),
            ];
            pairs.into_iter().map(|(k, v)| (k.to_owned(), v.to_owned())).collect::<BTreeMap<String, String>>()
        };
        for index in ["0", "18446744073709551615"] {
            let isolated = WsrepStatus::from_rows(&rows("0", index), false).unwrap();
            assert!(!isolated.is_primary() && !isolated.is_synced() && isolated.incoming_addresses.is_empty());
            assert_eq!((isolated.cluster_size, isolated.is_behind_loss_of_quorum()), (1, index == "0"));
        }
        for (weight, index) in [("3", "0"), ("3", "18446744073709551615")] {
            assert!(WsrepStatus::from_rows(&rows(weight, index), false).unwrap().is_synced(), "{weight} {index}");
        }
    }

    #[test]
    fn primary_status_is_stale_once_the_group_layer_has_closed() {
        let applying = [("wsrep_local_state", "4"), ("wsrep_ready", "ON"), ("wsrep_local_index", "0")];
        let rows = [
            (None, (WsrepClusterStatus::NonPrimary, true)),
            (Some(("wsrep_cluster_weight", "0")), (WsrepClusterStatus::NonPrimary, false)),
            (Some(("wsrep_cluster_weight", "3")), (WsrepClusterStatus::Primary, false)),
            (Some(("wsrep_local_state_comment", "Inconsistent")), (WsrepClusterStatus::Disconnected, false)),
        ];
        for (row, expected) in rows {
            let wsrep = parse_status("Primary", &[&applying, row.as_slice()].concat());
            assert_eq!((wsrep.cluster_status, wsrep.is_behind_closed_group()), expected, "{row:?}");
        }
        assert!(parse_status("Primary", &[]).is_primary(), "without any of Galera's rows, the weight shows nothing");
    }

    #[test]
    fn server_without_galera_has_no_status() {
        assert_eq!(WsrepStatus::from_rows(&BTreeMap::new(), false), None);
    }

    #[test]
    fn flow_control_and_unsafe_settings_are_parsed() {
        let rows = [
            ("wsrep_cluster_status", "Primary"),
            ("wsrep_on", "OFF"),
            ("wsrep_desync", "ON"),
            ("wsrep_reject_queries", "ALL"),
            ("wsrep_flow_control_requested", "true"),
            ("wsrep_flow_control_active", "false"),
            ("wsrep_local_recv_queue", "17"),
            ("wsrep_provider_options", "pc.ignore_quorum = false; pc.ignore_sb = true; pc.weight = 1"),
        ];
        let rows = rows.into_iter().map(|(k, v)| (k.to_owned(), v.to_owned())).collect();
        let wsrep = WsrepStatus::from_rows(&rows, false).unwrap();
        assert!(!wsrep.wsrep_on && wsrep.desync && wsrep.reject_queries);
        assert!(wsrep.flow_control_requested && !wsrep.flow_control_active);
        assert_eq!((wsrep.local_recv_queue, wsrep.quorum_override_options), (17, vec!["pc.ignore_sb".to_owned()]));
    }

    #[test]
    fn missing_field_is_an_error() {
        let complete = serde_json::to_value(synced_wsrep_status("746e46f3-8f76-11e7-9c1c-a220eabab4ba", 42)).unwrap();
        for field in ["wsrep_on", "desync", "reject_queries", "quorum_override_options"] {
            let mut json = complete.clone();
            json.as_object_mut().unwrap().remove(field);
            assert!(serde_json::from_value::<WsrepStatus>(json).is_err(), "{field}");
        }
        assert!(serde_json::from_value::<WsrepStatus>(complete).is_ok());
    }

    fn parse_status(status: &str, more: &[(&str, &str)]) -> WsrepStatus {
        let rows = [&[("wsrep_cluster_status", status)], more].concat();
        WsrepStatus::from_rows(&rows.into_iter().map(|(k, v)| (k.to_owned(), v.to_owned())).collect(), false).unwrap()
    }

    #[test]
    fn local_state_number_round_trips() {
        use super::WsrepClusterStatus::*;
        use super::WsrepLocalState::*;
        let rows = [
            ("non-Primary", "0", "Initialized", (NonPrimary, Initialized, 0)),
            ("Primary", "1", "Joining: receiving State Transfer", (Primary, Joining, 1)),
            ("Primary", "2", "Donor/Desynced", (Primary, Donor, 2)),
            ("Primary", "3", "Joined", (Primary, Joined, 3)),
            ("Primary", "4", "Synced", (Primary, Synced, 4)),
            ("Disconnected", "5", "Inconsistent", (Disconnected, Inconsistent, 0)),
        ];
        check_all_rows(rows, |(status, number, comment, expected)| {
            let rows =
                [("wsrep_local_state", number), ("wsrep_local_state_comment", comment), ("wsrep_cluster_weight", "3")];
            let found = parse_status(status, &rows);
            assert_eq!((found.cluster_status, found.local_state, found.local_state_number()), expected);
        });
    }

    #[test]
    fn empty_gcache_has_no_oldest_seqno() {
        let oldest = |value| parse_status("Primary", &[("wsrep_local_cached_downto", value)]).local_cached_downto;
        assert_eq!(["0", "18446744073709551615", "1"].map(oldest), [None, None, Some(1)]);
    }

    #[test]
    fn views_are_compared_by_current_address_lists() {
        let status = synced_wsrep_status("746e46f3-8f76-11e7-9c1c-a220eabab4ba", 9);
        let view = |(cluster_size, list): (u32, &str)| WsrepStatus {
            cluster_size,
            incoming_addresses: list.into(),
            ..status.clone()
        };
        let rows = [
            ((2, "a:1,b:1"), (2, "a:1,b:1"), Some(true)),
            ((2, "a:1,b:1"), (2, "b:1,a:1"), Some(true)),
            ((3, "a:1,,b:1"), (3, "a:1,,b:1"), Some(true)),
            ((2, "a:1,b:1"), (2, "c:1,d:1"), Some(false)),
            ((2, "a:1,b:1"), (3, "a:1,b:1"), Some(false)),
            ((3, "a:1,b:1"), (3, "a:1,b:1"), None),
            ((3, "a:1,b:1"), (3, "a:1,b:1,c:1"), None),
        ];
        check_all_rows(rows, |(own, other, expected)| assert_eq!(view(own).is_same_view(&view(other)), expected));
    }

    #[test]
    fn empty_incoming_address_counts_as_arbitrator() {
        let status = synced_wsrep_status("746e46f3-8f76-11e7-9c1c-a220eabab4ba", 9);
        let count_arbitrators =
            |addresses: &str| WsrepStatus { incoming_addresses: addresses.into(), ..status.clone() }.arbitrator_count();
        assert_eq!(["a:1,b:1", "a:1,,b:1", ""].map(count_arbitrators), [0, 1, 0]);
    }

    #[test]
    fn weights_are_custom_if_they_exceed_the_number_of_nodes() {
        let synced = synced_wsrep_status("746e46f3-8f76-11e7-9c1c-a220eabab4ba", 9);
        let is_custom = |weight| WsrepStatus { cluster_weight: Some(weight), ..synced.clone() }.has_custom_weights();
        assert_eq!([3, 4].map(is_custom), [false, true]);
    }
}
