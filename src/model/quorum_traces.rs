//! Checks the model's [quorum rule](crate::quorum) against the state exchanges in MariaDB's error logs.
//!
//! If no node comes from a primary component, Galera logs every node's state message, which is the rule's whole input.
//! Otherwise the log shows only the local node's state, and so only the configuration number can be predicted.

use std::path::Path;

use crate::quorum::{StateMessage, select_representative};

/// `GCS_STATE_FBOOTSTRAP` in `gcs/src/gcs_state_msg.hpp`.
const BOOTSTRAP_FLAG: u8 = 0x04;
const EXCHANGE_START: &str = "STATE EXCHANGE: sent state msg";

/// The result of a state exchange, as logged or as predicted.
#[derive(Debug, PartialEq, Eq)]
enum QuorumResult {
    Failed,
    /// The component continues from this seqno.
    Primary(u64),
}

/// The numbers of state exchanges that a log allowed to check.
#[derive(Debug, Default, PartialEq, Eq)]
struct CheckedExchanges {
    inherited: usize,
    without_primary: usize,
    /// Those among `without_primary` in which a node was ahead of the result.
    reversed: usize,
}

/// Returns the value of the first line in `text` that has the form `name: value` or `name = value,`.
fn field<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    let value = |line: &'a str| line.trim().strip_prefix(name)?.trim_start().strip_prefix([':', '=']);
    text.lines().find_map(value).map(|value| value.trim().trim_end_matches(','))
}

fn is_joined(state: &str) -> bool {
    ["JOINED", "SYNCED", "DONOR"].iter().any(|joined| state.starts_with(joined))
}

fn parse_state_message(text: &str) -> Option<StateMessage> {
    let flags = field(text, "Flags")?.trim_start_matches("0x");
    Some(StateMessage {
        is_joined: is_joined(field(text, "State")?),
        was_joined: is_joined(field(text, "Prim state")?),
        has_bootstrap_flag: u8::from_str_radix(flags, 16).ok()? & BOOTSTRAP_FLAG != 0,
        conf_id: field(text, "Prim  seqno")?.parse().ok(),
        // A node without data reports -1.
        seqno: field(text, "Last  seqno")?.parse().unwrap_or(0),
    })
}

/// Returns `None` if the exchange was interrupted.
fn logged_result(exchange: &str) -> Option<QuorumResult> {
    if exchange.contains("Failed to establish quorum") {
        return Some(QuorumResult::Failed);
    }
    let reversed_to = exchange.split_once("Reversing history: ").and_then(|(_, rest)| rest.split([' ', ',']).nth(2));
    reversed_to.or(field(exchange, "act_id"))?.parse().ok().map(QuorumResult::Primary)
}

/// Panics if Galera's result differs from the rule's for any state exchange in `log`.
fn check_log(log: &str, name: &str, checked: &mut CheckedExchanges) {
    // The configuration number of the last primary component, if this node is still in it.
    let mut own_conf_id: Option<u32> = None;
    for exchange in log.split(EXCHANGE_START).skip(1) {
        let has_left = ["New COMPONENT: primary = no", "Starting MariaDB"].iter().any(|line| exchange.contains(line));
        let Some(logged) = logged_result(exchange) else {
            own_conf_id = own_conf_id.filter(|_| !has_left);
            continue;
        };
        let logged_conf_id: Option<Option<u32>> = field(exchange, "conf_id").map(|number| number.parse().ok());
        let states: Vec<StateMessage> = exchange.split("\tVersion ").skip(1).filter_map(parse_state_message).collect();
        let representative = select_representative(&states).map(|index| states[index]);
        if !states.is_empty() {
            let predicted = representative.map_or(QuorumResult::Failed, |state| QuorumResult::Primary(state.seqno));
            assert_eq!(logged, predicted, "{name}: {states:?}");
            if let Some((state, logged_conf_id)) = representative.zip(logged_conf_id) {
                assert_eq!(logged_conf_id, state.conf_id, "{name}: {states:?}");
            }
            checked.without_primary += 1;
            checked.reversed += usize::from(exchange.contains("Reversing history"));
        } else if let Some((own, logged_conf_id)) = own_conf_id.zip(logged_conf_id) {
            assert_eq!(logged_conf_id, Some(own), "{name}: {}", exchange.lines().next().unwrap_or_default());
            checked.inherited += 1;
        }
        let is_primary = logged != QuorumResult::Failed && !has_left;
        // Galera logs the number that it continues from, and adds one for the new view.
        own_conf_id = logged_conf_id.filter(|_| is_primary).map(|previous| previous.map_or(0, |number| number + 1));
    }
}

// In this log, a member recovers while a third one is partitioned, and later merges with it.
#[test]
fn quorum_rule_matches_a_recorded_rollback() {
    let mut checked = CheckedExchanges::default();
    check_log(include_str!("fixtures/rollback.txt"), "rollback.txt", &mut checked);
    assert_eq!(checked, CheckedExchanges { inherited: 6, without_primary: 3, reversed: 1 });
}

#[test]
#[ignore = "run by ci/test chaos, on the logs that ci/chaos keeps"]
fn recorded_chaos_logs_match_the_quorum_rule() {
    let mut checked = CheckedExchanges::default();
    for entry in Path::new(env!("CARGO_MANIFEST_DIR")).join("../../target/chaos/server-logs").read_dir().unwrap() {
        let path = entry.unwrap().path();
        check_log(&String::from_utf8_lossy(&std::fs::read(&path).unwrap()), &path.to_string_lossy(), &mut checked);
    }
    println!("{checked:?}");
    assert!(checked.inherited > 0 && checked.without_primary > 0, "run more chaos seeds first");
}
