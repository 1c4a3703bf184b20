//! Extracts Galera's current state from the MariaDB error log, for the periods in which SQL is unavailable.
//!
//! Callers must first mask client-controlled text with [`crate::untrusted_log_text`].

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::position::Position;
use crate::untrusted_log_text::FAILED_QUERY_MARKER;

/// Start of the log message for a component change. Followed by `yes` or `no`.
const COMPONENT_MARKER: &str = "New COMPONENT: primary = ";

fn parse_member_count(line: &str) -> Option<u32> {
    line.split_once("memb_num = ")?.1.trim().parse().ok()
}

/// Returns whether the last logged component is primary and has established quorum; `None` if none is logged.
pub fn is_in_primary_component(log: &str) -> Option<bool> {
    let (_, view) = log.rsplit_once(COMPONENT_MARKER)?;
    Some(view.starts_with("yes") && find_quorum_failure(log).is_none())
}

/// Returns whether this member is the only one with complete data in a primary component that has other members.
///
/// That is the case if the others were joiners when the view formed and none has finished joining since. Galera counts
/// arbitrators as joined although they hold no data, so the caller passes their number. Returns `None` if the log does
/// not reach back to the view, or has no quorum results for it yet.
pub fn is_only_member_with_state(log: &str, arbitrators: u32) -> Option<bool> {
    let (_, view) = log.rsplit_once(COMPONENT_MARKER)?;
    if !view.starts_with("yes") {
        return Some(false);
    }
    let mut lines = view.lines().map(strip_client_query);
    let number = |line: &str, name: &str| -> Option<u32> {
        let (_, value) = line.split_once(name)?;
        value.trim_start_matches([' ', '=']).split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
    };
    let own = lines.next().and_then(|line| number(line, "my_idx"));
    let counted = lines.find(|line| line.contains("(joined/total)"))?;
    let (joined, total) = (number(counted, "members")?, number(counted, "/")?);
    // An IST ends with the "complete" line. A member that needed no transfer logs only the "synced" line.
    let newly_synced_member = |line: &str| {
        if line.contains("State transfer from ") && line.ends_with(" complete.") {
            return Some(number(line, "WSREP:"));
        }
        let synced = line.ends_with(" synced with group.").then(|| number(line, "Member"));
        synced.filter(|member| *member != own)
    };
    let synced_since =
        u32::try_from(lines.filter_map(newly_synced_member).collect::<BTreeSet<_>>().len()).unwrap_or(u32::MAX);
    let no_more_than = |own: u32| joined > 0 && total > own && joined.saturating_add(synced_since) <= own;
    // The arbitrators may have left since they were counted.
    Some(no_more_than(1) || no_more_than(arbitrators.saturating_add(1)))
}

/// Returns whether the last logged state shift was to JOINED, SYNCED or DONOR.
///
/// A joiner and its donor log the same view, so this distinguishes them when SQL is unavailable. Returns `None` if
/// `log` contains no shift, as for a member that has been Synced for a long time.
pub fn last_shift_has_complete_state(log: &str) -> Option<bool> {
    // The last marker is garbd's format.
    const SHIFT_MARKERS: [&str; 3] = ["WSREP: Shifting ", "WSREP: Restored state ", "  INFO: Shifting "];
    let is_shift = |line: &&str| SHIFT_MARKERS.iter().any(|marker| line.contains(marker));
    let last = log.lines().map(strip_client_query).rfind(is_shift).and_then(|line| line.split_once(" -> "));
    last.map(|(_, to)| ["JOINED", "SYNCED", "DONOR"].iter().any(|state| to.starts_with(state)))
}

/// Returns whether Galera has logged Synced but the server has not logged "ready for connections".
pub fn is_synced_but_not_accepting_clients(log: &str) -> bool {
    let contains = |marker| log.lines().map(strip_client_query).any(|line| line.contains(marker));
    contains("WSREP: Synchronized with group") && !contains(": ready for connections.")
}

/// Returns Galera's last "node restart required" error line. After that error the process keeps running but never
/// becomes Synced. Observed when two members receive an IST at the same time.
pub fn find_restart_required_error(log: &str) -> Option<&str> {
    log.lines().rev().find(|line| line.contains("[ERROR]") && line.contains("node restart required"))
}

/// Returns the "Failed to establish quorum" line of the current primary component, logged if no member has complete
/// state.
///
/// Galera does not recover from this, even if the member with the state returns: gcomm considers the component primary,
/// gcs does not, and only a bootstrap resolves that (`gcs/src/gcs_state_msg.cpp`).
pub fn find_quorum_failure(log: &str) -> Option<&str> {
    let (_, view) = log.rsplit_once(COMPONENT_MARKER).filter(|(_, view)| view.starts_with("yes"))?;
    view.lines().find(|line| line.contains("[ERROR]") && line.contains("Failed to establish quorum"))
}

/// Returns the error line that Galera logs when it leaves the group permanently because no view could be agreed in time
/// (`max_install_timeouts` in `gcomm/src/evs_proto.cpp`).
pub fn find_fatal_gcomm_error(log: &str) -> Option<&str> {
    log.lines().rev().find(|line| line.contains("[ERROR]") && line.contains("backend must be restarted"))
}

/// Returns whether Galera has logged that this member is behind its component and needs a state transfer.
pub fn is_state_transfer_required(log: &str) -> bool {
    log.contains("State transfer required:")
}

/// Returns whether Galera has selected a donor for this joiner. Until then no data can arrive, however long the
/// transfers to other joiners take.
pub fn is_donor_selected(log: &str) -> bool {
    log.contains("Requesting state transfer: success")
}

/// Returns whether the last state transfer request failed because all donors are busy. Galera retries every second.
pub fn is_waiting_for_donor(log: &str) -> bool {
    let last_request = log.lines().rev().find(|line| line.contains("Requesting state transfer"));
    last_request.is_some_and(|line| !line.contains("success") && line.contains("Will keep retrying"))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StateTransferKind {
    /// State snapshot transfer: replaces the whole data directory.
    Sst,
    /// Incremental state transfer: applies only the missed write-sets. The SST script runs for an IST too.
    Ist,
}

/// Returns the kind of the incoming state transfer, or `None` if it is not known yet.
///
/// The last relevant log line decides. Without one, `written_bytes` above 1 MiB indicates an SST, because the SST
/// script writes only a few bytes for an IST.
pub fn detect_transfer_kind(log: &str, written_bytes: u64) -> Option<StateTransferKind> {
    const SST_THRESHOLD_BYTES: u64 = 1024 * 1024;
    let kind_in_line = |line: &str| {
        let contains = |marker: &[&str]| marker.iter().any(|w| line.contains(w));
        if sst_script_reports_ist(line) || contains(&["Receiving IST:"]) {
            return Some(StateTransferKind::Ist);
        }
        contains(&["Proceeding with SST", "SST completed on joiner", "Waiting for SST streaming"])
            .then_some(StateTransferKind::Sst)
    };
    log.lines().rev().find_map(kind_in_line).or((written_bytes > SST_THRESHOLD_BYTES).then_some(StateTransferKind::Sst))
}

/// Returns whether the log shows an incoming SST, even if an IST followed it.
pub fn has_received_sst(log: &str) -> bool {
    ["Proceeding with SST", "SST completed on joiner"].iter().any(|marker| log.contains(marker))
}

/// Returns whether the SST script logged that the transfer is an IST. If so, the script has exited without touching the
/// data directory.
pub fn sst_script_reports_ist(log: &str) -> bool {
    ["received from donor: Running IST", "IST completed on joiner"].iter().any(|marker| log.contains(marker))
}

/// Returns an opaque value that changes whenever Galera logs the progress of an IST or of its gcache scan. Scanning the
/// unused part of a large gcache takes many seconds without any disk I/O.
pub fn logged_progress_counter(log: &str) -> u64 {
    let last =
        log.lines().rev().find_map(|line| line.split_once("Receiving IST").or(line.split_once("GCache::RingBuffer")));
    let digits = last.map(|(_, rest)| rest).unwrap_or_default();
    digits.bytes().filter(u8::is_ascii_digit).fold(0, |n, d| n.wrapping_mul(10).wrapping_add(u64::from(d - b'0')))
}

/// Returns the position of the last bootstrap in the log, whether by `pc.bootstrap` or by `--wsrep-new-cluster`.
///
/// The position comes from Galera's quorum results, so it does not depend on when the log is read. Beyond it, the same
/// seqnos on members outside the bootstrapped component are different transactions.
pub fn last_bootstrap_position(log: &str) -> Option<Position> {
    let promoted = log.rfind("New COMPONENT: primary = yes, bootstrap = yes");
    let new_cluster =
        log.rfind("start_prim is enabled").and_then(|at| Some(at + log.get(at..)?.find(COMPONENT_MARKER)?));
    let mut lines = log.get(promoted.max(new_cluster)?..)?.lines();
    lines.next();
    let mut results =
        lines.take_while(|line| !line.contains(COMPONENT_MARKER)).skip_while(|line| !line.contains("Quorum results:"));
    let mut value = |name: &str| {
        results.find_map(|line| {
            let (key, value) = line.split_once('=')?;
            (key.trim() == name).then(|| value.trim().trim_end_matches(',').to_owned())
        })
    };
    let seqno = value("act_id")?;
    let state_uuid = value("group UUID")?;
    format!("{state_uuid}:{seqno}").parse().ok()
}

/// A kind of error log line that is used as evidence about the server's state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LogMarkerKind {
    ServerStarted,
    /// Galera loaded `gvwstate.dat`, and waits for exactly the members of that view.
    GvwstateLoaded,
    /// No member of the component comes from a primary view, so quorum is impossible.
    NoNodesFromPrimaryView,
    /// A peer's saved view differs from this member's.
    SavedViewMismatch,
    NonPrimaryComponent,
    PrimaryComponent,
    /// Galera notified the server of the loss of quorum.
    ReceivedNonPrimary,
    /// The server logged a view with non-primary status.
    NonPrimaryView,
    /// Galera timed out waiting for a primary component.
    JoinTimedOut,
    /// This member is ahead of the cluster, so Galera aborts.
    ReversingHistory,
    /// The other members evicted the local member from the Galera group.
    Evicted,
    /// This member lost an inconsistency vote, or detected an inconsistency itself.
    Inconsistent,
    /// A peer has a different `wsrep_cluster_name`.
    ClusterNameMismatch,
    TlsFailed,
    /// A handshake with a peer failed for a reason other than TLS or the cluster name.
    HandshakeFailed,
    /// A state transfer failed, and the server must be restarted.
    StateTransferFailed,
    /// The view stored in the server's wsrep tables is ahead of the start position, so Galera aborts.
    StoredViewAheadOfPosition,
    /// The SST script reported that the transfer is an IST, and left the data directory untouched.
    SstBypassedForIst,
    StateTransferComplete,
    /// The server was started with `--wsrep-new-cluster` or an equivalent, by the supervisor or manually.
    StartedAsNewCluster,
    DiskFull,
    /// InnoDB could not find a table's `.ibd` file.
    TablespaceMissing,
    /// A replicated DDL failed on this member and Galera ignored the error, so the schema differs from its peers'.
    DdlErrorIgnored,
    /// A member started a vote because a DDL statement failed on it, or this one left instead for lack of a resource.
    DdlVote,
    /// A replicated row change could not be applied, which starts an inconsistency vote.
    ApplyFailed,
    /// Two replicated operations requested conflicting metadata locks, and neither can be aborted.
    ApplierLockConflict,
    /// The server's crash handler logged a fatal signal.
    Crashed,
    /// InnoDB shut down cleanly, so all commits are on disk.
    InnodbShutdownComplete,
    /// A marker kind reported by a newer agent that this version does not know.
    #[serde(other)]
    Unknown,
}

/// Summary of the error log lines of one kind since the last server start.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogMarker {
    pub kind: LogMarkerKind,
    /// The last matching log line, truncated to 240 characters.
    pub last_line: String,
    pub count: u32,
}

/// Returns up to 20 tables, as `schema/table`, whose files InnoDB reported missing since the last server start.
pub fn tables_with_missing_tablespace(log: &str) -> Vec<String> {
    const MAX_TABLES: usize = 20;
    let mut tables: Vec<String> = Vec::new();
    for line in log.lines() {
        match classify_line(line) {
            Some(LogMarkerKind::ServerStarted) => tables.clear(),
            Some(LogMarkerKind::TablespaceMissing) => {
                let named = MISSING_TABLESPACE_MARKERS
                    .iter()
                    .find_map(|marker| line.split_once(marker)?.1.split_whitespace().next());
                let name = named.unwrap_or_default().trim_matches(['`', '\'', '"', '.', ',']).replace("`.`", "/");
                if name.contains('/') && !tables.contains(&name) && tables.len() < MAX_TABLES {
                    tables.push(name);
                }
            }
            _ => {}
        }
    }
    tables
}

/// Returns up to 20 tables, as `schema/table`, in whose files InnoDB has met a corrupt page since the last server start.
pub fn tables_with_corrupt_pages(log: &str) -> Vec<String> {
    const MAX_TABLES: usize = 20;
    let mut tables: Vec<String> = Vec::new();
    for line in log.lines() {
        if classify_line(line) == Some(LogMarkerKind::ServerStarted) {
            tables.clear();
        } else if let Some(name) = parse_corrupt_page(line)
            && !tables.iter().any(|known| known == name)
            && tables.len() < MAX_TABLES
        {
            tables.push(name.to_owned());
        }
    }
    tables
}

/// Parses the message of `buf_page_t::read_complete`. The log's prefix has no bracket, so a quoted statement on the same
/// line cannot imitate it.
fn parse_corrupt_page(line: &str) -> Option<&str> {
    let message = line.split_once('[')?.1.strip_prefix("ERROR] InnoDB: Failed to read page ")?;
    Some(message.split_once(" from file './")?.1.split_once(".ibd': ")?.0)
}

/// Log phrases that precede the name of a table with a missing tablespace file.
const MISSING_TABLESPACE_MARKERS: [&str; 2] =
    ["Could not find a valid tablespace file for ", "gnoring tablespace for "];

/// Returns the PID from the startup line of the last server run.
pub fn last_started_pid(markers: &[LogMarker]) -> Option<i32> {
    parse_startup_pid(&markers.iter().find(|e| e.kind == LogMarkerKind::ServerStarted)?.last_line)
}

/// Returns the position of the view in the server's wsrep tables, if the server aborted because that view was ahead of
/// its start position.
pub fn stored_view_ahead_of_position(markers: &[LogMarker]) -> Option<Position> {
    let line = &markers.iter().find(|e| e.kind == LogMarkerKind::StoredViewAheadOfPosition)?.last_line;
    line.rsplit_once("Preceding view GTID: ")?.1.parse().ok()
}

/// Returns the PID in a server startup line; `None` for any other line.
pub fn parse_startup_pid(line: &str) -> Option<i32> {
    let (_, number) =
        line.rsplit_once("as process ").filter(|_| classify_line(line) == Some(LogMarkerKind::ServerStarted))?;
    number.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
}

/// Returns whether a line is evidence that a server logs only before it opens its storage engines.
pub(crate) fn is_startup_evidence(line: &str) -> bool {
    ["as process", "start_prim is enabled", "Waiting for SST streaming"].iter().any(|marker| line.contains(marker))
        || has_received_sst(line)
        || sst_script_reports_ist(line)
        || is_state_transfer_required(line)
}

/// Returns one marker per kind of line logged since the last server start, ordered by last occurrence.
pub fn log_markers_of_last_run(log: &str) -> Vec<LogMarker> {
    let mut markers: Vec<LogMarker> = Vec::new();
    for line in log.lines() {
        let line = strip_client_query(line);
        let Some(kind) = classify_line(line) else { continue };
        if kind == LogMarkerKind::ServerStarted {
            markers.clear();
        }
        // Nothing follows the end of a real shutdown, but Galera's last view would follow a client's copy of that line.
        markers.retain(|marker| marker.kind != LogMarkerKind::InnodbShutdownComplete);
        let earlier = markers.iter().position(|e| e.kind == kind).map(|at| markers.remove(at));
        let count = earlier.as_ref().map_or(0, |e| e.count).saturating_add(1);
        // The rest of the message can contain the row's values.
        let line = if kind == LogMarkerKind::ApplyFailed { line.split(';').next().unwrap_or(line) } else { line };
        let text = || line.trim().chars().take(MAX_LINE_CHARS).collect();
        let last_line = earlier.filter(LogMarker::is_voted_out_for_successful_write).map_or_else(text, |e| e.last_line);
        markers.push(LogMarker { kind, last_line, count });
    }
    markers
}

impl LogMarker {
    /// Returns whether this member was voted out for applying a write-set that failed on the others, for example
    /// because their disks were full (`galera/src/replicator_smm.cpp`).
    pub fn is_voted_out_for_successful_write(&self) -> bool {
        self.kind == LogMarkerKind::Inconsistent && self.last_line.contains("Vote 0 (success) on ")
    }
}

/// Returns the table, as `schema.table`, to which the last server run failed to apply a replicated row change.
pub fn table_of_failed_apply(markers: &[LogMarker]) -> Option<String> {
    parse_failed_apply(&markers.iter().find(|marker| marker.kind == LogMarkerKind::ApplyFailed)?.last_line)
}

/// Returns the error number of the DDL statement that made the last server run inconsistent. The statement failed
/// either here or on the other members.
pub fn ddl_error_of_lost_vote(markers: &[LogMarker]) -> Option<u16> {
    let line_of = |kind| markers.iter().find(|marker| marker.kind == kind).map(|marker| marker.last_line.as_str());
    let (seqno, error) = parse_ddl_vote(line_of(LogMarkerKind::DdlVote)?)?;
    let is_same_vote = |verdict: &str| verdict.split(' ').any(|word| word.ends_with(&format!(":{seqno}")));
    line_of(LogMarkerKind::Inconsistent).is_some_and(is_same_vote).then_some(error)
}

/// Returns the error number that a member reported for the DDL statement at `seqno`, if that was the last such vote.
pub fn ddl_error_voted_at(markers: &[LogMarker], seqno: u64) -> Option<u16> {
    let vote = markers.iter().find(|marker| marker.kind == LogMarkerKind::DdlVote)?;
    parse_ddl_vote(&vote.last_line).filter(|(voted, _)| *voted == seqno).map(|(_, error)| error)
}

/// Returns the seqno and error number in the line that starts a vote on DDL, or that the patched server logs instead. A
/// vote on rows has a message too.
fn parse_ddl_vote(line: &str) -> Option<(u64, u16)> {
    let (seqno, text) = match line.split_once("WSREP: Local fault at seqno ") {
        Some((_, rest)) => rest.split_once(':')?,
        None => {
            let (position, rest) = line.split_once(") initiates vote on ")?.1.split_once(',')?;
            (position.rsplit_once(':')?.1, rest.split_once(':')?.1)
        }
    };
    let error = text.trim().strip_prefix("Error_code: ")?.split(';').next()?;
    Some((seqno.parse().ok()?, error.parse().ok()?))
}

/// Returns the table that an applier's error line names; `None` for any other line.
fn parse_failed_apply(line: &str) -> Option<String> {
    // Masking has replaced the spaces in this message.
    let message = line.split_once("[ERROR] Slave SQL: ")?.1.replace('\u{a0}', " ");
    let table = match message.strip_prefix("Error executing row event: 'Table '") {
        Some(rest) => rest.split_once("' doesn't exist")?.0,
        None => message.strip_prefix("Could not execute ")?.split_once(" event on table ")?.1.split(';').next()?,
    };
    Some(table.to_owned())
}

/// Removes a client's SQL statement from the end of a log line. The statement is untrusted and may contain a password.
pub fn strip_client_query(line: &str) -> &str {
    line.split_once(FAILED_QUERY_MARKER).map_or(line, |(before, _)| before)
}

const MAX_LINE_CHARS: usize = 240;

fn classify_line(line: &str) -> Option<LogMarkerKind> {
    let has = |marker: &str| line.contains(marker);
    let any = |candidates: &[&str]| candidates.iter().any(|marker| has(marker));
    Some(match () {
        // Checked first, because the rest of this line is client-controlled.
        () if has("WSREP: Ignoring error") => LogMarkerKind::DdlErrorIgnored,
        () if any(&["tarting MariaDB", ") starting as process"]) && has("as process") => LogMarkerKind::ServerStarted,
        () if has("[ERROR] WSREP: MDL BF-BF conflict") => LogMarkerKind::ApplierLockConflict,
        () if has("restore pc from disk successfully") => LogMarkerKind::GvwstateLoaded,
        () if has("no nodes coming from prim view") => LogMarkerKind::NoNodesFromPrimaryView,
        () if has("is inconsistent to restored view") => LogMarkerKind::SavedViewMismatch,
        () if has("start_prim is enabled") => LogMarkerKind::StartedAsNewCluster,
        () if has("New COMPONENT: primary = no") => LogMarkerKind::NonPrimaryComponent,
        () if has("New COMPONENT: primary = yes") => LogMarkerKind::PrimaryComponent,
        () if has("Received NON-PRIMARY") => LogMarkerKind::ReceivedNonPrimary,
        () if any(&["view# -1: non-Primary", "status: non-primary"]) => LogMarkerKind::NonPrimaryView,
        () if any(&["failed to reach primary view", "gcomm backend connection: 110"]) => LogMarkerKind::JoinTimedOut,
        () if any(&["Reversing history:", "is greater than group seqno"]) => LogMarkerKind::ReversingHistory,
        () if any(&["evicted out of the cluster", "evicted permanently from cluster"]) => LogMarkerKind::Evicted,
        () if any(&["inconsistent with group. Leaving", "Inconsistent by consensus", "Inconsistency detected"]) => {
            LogMarkerKind::Inconsistent
        }
        () if has("SST script passed bogus GTID") => LogMarkerKind::StoredViewAheadOfPosition,
        () if sst_script_reports_ist(line) => LogMarkerKind::SstBypassedForIst,
        () if any(&["Shifting JOINER -> JOINED", "Shifting JOINED -> SYNCED"]) => LogMarkerKind::StateTransferComplete,
        () if has("handshake failed, my group") => LogMarkerKind::ClusterNameMismatch,
        () if is_tls_failure(line) => LogMarkerKind::TlsFailed,
        () if any(&["handshake failed", "Handshake failed"]) => LogMarkerKind::HandshakeFailed,
        () if any(&[
            "Will never receive state",
            "SST failed",
            "node restart required",
            "cannot be completed, need to",
        ]) =>
        {
            LogMarkerKind::StateTransferFailed
        }
        () if any(&["No space left on device", "errno: 28", "Errcode: 28", "free some space"]) => {
            LogMarkerKind::DiskFull
        }
        () if any(&MISSING_TABLESPACE_MARKERS) => LogMarkerKind::TablespaceMissing,
        () if has("[ERROR]") && has(" got signal ") => LogMarkerKind::Crashed,
        () if has("Shutdown completed; log sequence number") => LogMarkerKind::InnodbShutdownComplete,
        () if parse_ddl_vote(line).is_some() => LogMarkerKind::DdlVote,
        () if parse_failed_apply(line).is_some() => LogMarkerKind::ApplyFailed,
        () => return None,
    })
}

fn is_tls_failure(line: &str) -> bool {
    let tls = ["SSL", "TLS", "tlsv1", "certificate"].iter().any(|word| line.contains(word));
    let failed = ["fail", "error", "alert", "wrong version", "expired"].iter().any(|word| line.contains(word));
    tls && failed && line.contains("WSREP")
}

/// Returns whether the last logged component is primary, and its member count if the line has one.
pub fn last_component_status(markers: &[LogMarker]) -> Option<(bool, Option<u32>)> {
    let last = markers
        .iter()
        .rev()
        .find(|e| matches!(e.kind, LogMarkerKind::NonPrimaryComponent | LogMarkerKind::PrimaryComponent))?;
    Some((last.kind == LogMarkerKind::PrimaryComponent, parse_member_count(&last.last_line)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::table_test::{self, check_all_rows};

    #[test]
    fn failed_apply_names_the_table_without_row_values() {
        let rows = [
            (
                "Could not execute Write_rows_v1 event on table x.t; Duplicate entry 'secret' for key 'PRIMARY'",
                Some("x.t"),
            ),
            ("Error executing row event: 'Table 'x.t' doesn't exist', Internal MariaDB error code: 1146", Some("x.t")),
            ("Error 'Could not execute a event on table x.t;' on query", None),
        ];
        for (message, table) in rows {
            let line = format!("2026-12-21  2:22:02 7 [ERROR] Slave SQL: {message}\n");
            let markers = log_markers_of_last_run(&crate::untrusted_log_text::copy_with_client_text_masked(&line));
            assert_eq!(table_of_failed_apply(&markers).as_deref(), table, "{message}");
            assert!(markers.iter().all(|marker| !marker.last_line.contains("secret")), "{markers:?}");
        }
    }

    #[test]
    fn ddl_error_belongs_to_the_lost_vote() {
        let vote =
            |seqno, error| format!("[Note] WSREP: Member 0(a) initiates vote on 28-9e:{seqno},b05e72fa: {error};\n");
        let failed = "[ERROR] WSREP: Inconsistency detected: Inconsistent by consensus on 28-9e:45\n";
        let succeeded = "[ERROR] WSREP: Vote 0 (success) on 28-9e:45 is inconsistent with group. Leaving cluster.\n";
        let rows = [
            (vote(45, " Error_code: 1969") + failed, Some(1969)),
            (vote(45, " Error_code: 1114") + succeeded, Some(1114)),
            (vote(4, " Error_code: 1050") + &vote(45, " Duplicate entry '1', Error_code: 1062") + failed, None),
            (vote(45, " Error_code: 1969"), None),
            (format!("[Warning] WSREP: Local fault at seqno 45: Error_code: 1114;\n{failed}"), Some(1114)),
        ];
        check_all_rows(rows, |(log, error)| assert_eq!(ddl_error_of_lost_vote(&log_markers_of_last_run(&log)), error));
    }

    // Galera also logs an IST after every SST.
    #[test]
    fn sst_is_distinguished_from_ist() {
        let ist = "WSREP: Receiving IST: 3 writesets, seqnos 9-11";
        for (log, is_sst) in [
            (format!("WSREP_SST: [INFO] mariabackup SST completed on joiner (20261130 18:20:19.1)\n{ist}"), true),
            (format!("WSREP_SST: [INFO] Proceeding with SST....\n{ist}"), true),
            (format!("WSREP_SST: [INFO] mariabackup IST completed on joiner (20261130 18:20:19.1)\n{ist}"), false),
            (
                "WSREP_SST: [INFO] Galera co-ords from recovery; 'xtrabackup_ist' received from donor: Running IST"
                    .into(),
                false,
            ),
            (String::new(), false),
        ] {
            assert_eq!(has_received_sst(&log), is_sst, "{log}");
        }
    }

    #[test]
    fn stored_view_ahead_of_position_is_parsed() {
        let [at, view] = [1533, 1534].map(|seqno| format!("21fb2d34-00a5-11f2-ab73-cf00f0410b7f:{seqno}"));
        let line = format!(
            "2026-12-25 20:56:13 3 [ERROR] WSREP: sst_received failed: SST script passed bogus GTID: {at}. \
             Preceding view GTID: {view}"
        );
        assert_eq!(stored_view_ahead_of_position(&log_markers_of_last_run(&line)), Some(view.parse().unwrap()));
    }

    // Covers: K8
    #[test]
    fn last_component_determines_primary_status() {
        let no =
            "2017-10-21 21:57:52 1 [Note] WSREP: New COMPONENT: primary = no, bootstrap = no, my_idx = 0, memb_num = 3";
        let yes = no.replace("= no, b", "= yes, b");
        assert_eq!(is_in_primary_component(&format!("{yes}\nx\n{no}\n")), Some(false));
        assert_eq!(is_in_primary_component(&format!("{no}\n{yes}\nx")), Some(true));
        assert_eq!(is_in_primary_component("nothing"), None);
    }

    // Covers: H13, T2
    #[test]
    fn manual_bootstrap_position_is_parsed() {
        let promotion = |seqno: &str| {
            format!(
                "2026-11-21  9:50:04 0 [Note] WSREP: New COMPONENT: primary = yes, bootstrap = yes, my_idx = 0, memb_num = 1\n\
                 2026-11-21  9:50:04 0 [Note] WSREP: Quorum: No node with complete state:\n\n\tLast  seqno  : 375\n\
                 2026-11-21  9:50:04 0 [Note] WSREP: Quorum results:\n\tversion    = 6,\n\tcomponent  = PRIMARY,\n\
                 \tconf_id    = 3,\n\tmembers    = 1/1 (joined/total),\n\tact_id     = {seqno},\n\tlast_appl. = 369,\n\
                 \tvote policy= 0,\n\tgroup UUID = 2088869b-e590-11f1-a003-dfbcc1687dda\n"
            )
        };
        let later = "[Note] WSREP: New COMPONENT: primary = yes, bootstrap = no, my_idx = 0, memb_num = 2\n\
                     [Note] WSREP: Quorum results:\n\tact_id     = 400,\n\tgroup UUID = 2088869b-e590-11f1-a003-dfbcc1687dda\n";
        for (log, expected) in [
            (promotion("375"), Some("2088869b-e590-11f1-a003-dfbcc1687dda:375")),
            (
                format!("[Note] WSREP: start_prim is enabled, turn off pc_recovery\n{}", promotion("375"))
                    .replace("bootstrap = yes", "bootstrap = no"),
                Some("2088869b-e590-11f1-a003-dfbcc1687dda:375"),
            ),
            (promotion("17") + &promotion("375") + later, Some("2088869b-e590-11f1-a003-dfbcc1687dda:375")),
            (
                promotion("375").replace("Last  seqno  : 375", "act_id = 3,"),
                Some("2088869b-e590-11f1-a003-dfbcc1687dda:375"),
            ),
            (later.to_owned(), None),
            (promotion("-1"), None),
            (promotion("375").replace("act_id", "other") + later, None),
        ] {
            assert_eq!(last_bootstrap_position(&log).map(|p| p.to_string()).as_deref(), expected, "{log}");
        }
    }

    // Covers: T2
    #[test]
    fn only_member_with_state_is_detected_from_view_and_later_transfers() {
        let view = |primary: &str, joined: &str| {
            format!(
                "2026-12-18 21:25:47 0 [Note] WSREP: New COMPONENT: primary = {primary}, bootstrap = no, my_idx = 1, memb_num = 2\n\
                 2026-12-18 21:25:47 0 [Note] WSREP: Quorum results:\n\tversion    = 6,\n\tmembers    = {joined} (joined/total),\n\tact_id     = 14,\n"
            )
        };
        let transferred =
            "2026-12-18 21:25:50 0 [Note] WSREP: 0.0 (mysql/0): State transfer from 1.0 (mysql/1) complete.\n";
        let synced = |member: &str| format!("2026-12-18 21:25:50 0 [Note] WSREP: Member {member} synced with group.\n");
        let alone = view("yes", "1/2");
        for (log, expected) in [
            (alone.clone(), true),
            (alone.clone() + &synced("1.0 (mysql/1)"), true),
            (alone.clone() + &transferred.replace("complete.", "failed: -32 (Broken pipe)"), true),
            (alone.clone() + transferred, false),
            (alone.clone() + &synced("0.0 (mysql/0)"), false),
            (alone.clone() + transferred + &view("yes", "1/3"), true),
            (alone.clone() + &view("no", "1/2"), false),
            (alone.clone() + &view("yes", "2/2"), false),
            (view("yes", "1/1"), false),
            (view("yes", "0/2"), false),
            (view("yes", "1/12"), true),
            (view("yes", "12/13"), false),
        ] {
            assert_eq!(is_only_member_with_state(&log, 0), Some(expected), "{log}");
        }
        let garbd = transferred.replace("0.0 (mysql/0)", "2.0 (arbitrator/0)") + &synced("2.0 (arbitrator/0)");
        let with_arbitrator = [
            (view("yes", "2/3"), true),
            (view("yes", "2/3") + transferred, false),
            (view("yes", "1/3") + &garbd, true),
            (view("yes", "1/3") + &garbd + &synced("0.0 (mysql/0)"), false),
            (view("yes", "2/3") + &garbd, false),
            (view("yes", "1/2"), true),
            (view("yes", "3/3"), false),
            (view("yes", "2/2"), false),
        ];
        check_all_rows(with_arbitrator, |(log, expected)| {
            assert_eq!(is_only_member_with_state(&log, 1), Some(expected), "{log}")
        });
        assert_eq!(is_only_member_with_state("its first lines were rotated away", 0), None);
        assert_eq!(is_only_member_with_state(alone.lines().next().unwrap(), 0), None);
    }

    // Covers: T2
    #[test]
    fn last_state_shift_distinguishes_donor_from_joiner() {
        let rows = [
            (&["Shifting SYNCED -> DONOR/DESYNCED (TO: 5)"][..], Some(true)),
            (&["Shifting JOINED -> SYNCED (TO: 4)", "Member 1.0 requested state transfer"], Some(true)),
            (&["Shifting CLOSED -> OPEN (TO: 0)", "Restored state OPEN -> JOINED (12)"], Some(true)),
            (&["Shifting JOINED -> SYNCED (TO: 4)", "Shifting PRIMARY -> JOINER (TO: 9)"], Some(false)),
            (&["Shifting SYNCED -> OPEN (TO: 4)"], Some(false)),
            (&[], None),
        ];
        table_test::check_all_rows(rows, |(lines, expected)| {
            let log: String = lines.iter().map(|line| format!("[Note] WSREP: {line}\n")).collect();
            assert_eq!(last_shift_has_complete_state(&log), expected, "{log}");
        });
    }

    // Covers: T2
    #[test]
    fn quorum_failure_is_detected_in_current_component() {
        let view = |primary: &str, members: usize| {
            format!(
                "[Note] WSREP: New COMPONENT: primary = {primary}, bootstrap = no, my_idx = 0, memb_num = {members}\n"
            )
        };
        let failed =
            "[ERROR] WSREP: ./gcs/src/gcs_state_msg.cpp:gcs_state_msg_get_quorum():948: Failed to establish quorum.";
        let stateless_view =
            |members| format!("{}[Note] WSREP: Quorum: No node with complete state:\n{failed}\n", view("yes", members));
        let rows = [
            (view("yes", 2) + &stateless_view(1), true, "the only member with complete state was lost"),
            (view("yes", 3) + &stateless_view(2) + &stateless_view(1), true, "another member left afterwards"),
            (view("yes", 2) + &stateless_view(1) + &view("yes", 2), false, "new view without quorum results yet"),
            (view("yes", 2) + &view("no", 1), false, "non-primary component"),
            (view("yes", 2) + "[ERROR] Disk full", false, "another error"),
            (String::new(), false, "empty log"),
        ];
        check_all_rows(rows, |(log, expected, case)| {
            assert_eq!(find_quorum_failure(&log), expected.then_some(failed), "{case}");
        });
    }

    #[test]
    fn fatal_transfer_and_gcomm_errors_are_detected() {
        let failed = "2026-11-21  0:39:29 2 [ERROR] WSREP: Receiving IST failed, node restart required: IST receiver reported failure: 'IST didn't contain all write sets, expected last: 12 last received: 11' (71)";
        assert_eq!(find_restart_required_error(&format!("x\n{failed}\ny")), Some(failed));
        assert_eq!(find_restart_required_error("2026-11-21  0:39:29 2 [Note] WSREP: IST received: 746e46f3:12"), None);
        assert_eq!(find_restart_required_error("[ERROR] Disk full"), None, "other errors need no restart");
        let left = "2026-11-30 22:32:32 0 [ERROR] WSREP: exception from gcomm, backend must be restarted: evs::proto(b85ead87-a9e1, GATHER, view_id(REG,b816152c-af72,10)) failed to form singleton view after exceeding max_install_timeouts 3, giving up (FATAL)";
        assert_eq!(
            [find_fatal_gcomm_error(&format!("{failed}\n{left}\ny")), find_fatal_gcomm_error(failed)],
            [Some(left), None]
        );
    }

    #[test]
    fn lost_vote_after_success_is_distinguished_from_local_failure() {
        let succeeded = "2026-12-01  0:20:40 7 [ERROR] WSREP: Vote 0 (success) on ec24659b-ed1c-11f1-bc31-13f7f34fed64:2692 is inconsistent with group. Leaving cluster.";
        let failed = "2026-12-01  0:20:40 7 [ERROR] WSREP: Vote fe9060369ebaa011 on ec24659b-ed1c-11f1-bc31-13f7f34fed64:2692 is inconsistent with group. Leaving cluster.";
        let after = "2026-12-01  0:20:41 7 [ERROR] WSREP: Inconsistent by consensus on ec24659b-ed1c-11f1-bc31-13f7f34fed64:2692";
        let lost_vote =
            |log: &str| log_markers_of_last_run(log).iter().any(LogMarker::is_voted_out_for_successful_write);
        assert_eq!(
            [lost_vote(&format!("{succeeded}\n{after}")), lost_vote(&format!("{failed}\n{after}"))],
            [true, false]
        );
    }

    #[test]
    fn donor_is_selected_only_after_successful_request() {
        let asked = "2026-11-21 12:06:05 0 [Note] WSREP: Member 2.0 (mysql/1) requested state transfer from '*any*', but it is impossible to select State Transfer donor: Resource temporarily unavailable";
        let found = "2026-11-21 12:06:05 2 [Note] WSREP: Requesting state transfer: success, donor: 1";
        assert_eq!([is_donor_selected(asked), is_donor_selected(&format!("{asked}\n{found}\nx"))], [false, true]);
    }

    #[test]
    fn corrupt_table_is_reported_once_and_until_a_restart() {
        let line = "2027-01-03 09:01:02 7 [ERROR] InnoDB: Failed to read page 100 from file './shop/docs.ibd': Page read from tablespace is corrupted.\n";
        let start = "2027-01-03 09:02:00 0 [Note] Starting MariaDB 10.11.19-MariaDB source revision x as process 7\n";
        let quoted = format!("2027-01-03 09:01:02 7 [ERROR] Slave SQL: Query: 'DROP TABLE t -- {line}");
        assert_eq!(tables_with_corrupt_pages(&line.repeat(2)), ["shop/docs"]);
        assert!(tables_with_corrupt_pages(&[line, start].concat()).is_empty());
        assert!(tables_with_corrupt_pages(&quoted).is_empty());
        let many: String = (0..30).map(|n| line.replace("docs", &format!("docs{n}"))).collect();
        assert_eq!(tables_with_corrupt_pages(&many).len(), 20);
    }

    // Covers: T14
    #[test]
    fn missing_tablespace_is_reported_once() {
        let log = "2026-11-29 13:29:01 0 [ERROR] InnoDB: Cannot open datafile for read-only: './ledger/entries.ibd' OS error: 71\n\
                   2026-11-29 13:29:01 0 [ERROR] InnoDB: Could not find a valid tablespace file for ledger/entries. Please refer to https://mariadb.com/docs/x for how to resolve the issue.\n\
                   2026-11-29 13:29:01 0 [Warning] InnoDB: Ignoring tablespace for ledger/entries because it could not be opened.\n";
        assert_eq!(tables_with_missing_tablespace(log), ["ledger/entries"]);
        let restarted = format!(
            "{log}2026-11-29 13:30:00 0 [Note] Starting MariaDB 10.11.19-MariaDB source revision x as process 7\n"
        );
        assert!(tables_with_missing_tablespace(&restarted).is_empty(), "a restart resets the list");
        let many: String = (0..30).map(|n| log.replace("entries", &format!("t{n}"))).collect();
        assert_eq!(tables_with_missing_tablespace(&many).len(), 20, "capped to keep observations small");
        assert!(tables_with_missing_tablespace("").is_empty());
    }

    // Covers: K8, Q10
    #[test]
    fn marker_lines_are_classified() {
        use super::LogMarkerKind::*;
        for (line, kind) in [
            (
                "2026-11-21  0:39:29 0 [Note] Starting MariaDB 10.11.19-MariaDB source revision x server_uid y as process 7",
                ServerStarted,
            ),
            (
                "2017-10-21 21:57:32 1 [Note] /var/vcap/bin/mysqld (mysqld 10.1.24-MariaDB) starting as process 1890 ...",
                ServerStarted,
            ),
            ("[Note] WSREP: restore pc from disk successfully", GvwstateLoaded),
            ("[Warning] WSREP: no nodes coming from prim view, prim not possible", NoNodesFromPrimaryView),
            (
                "[Warning] WSREP: node uuid: 11247975 last_prim(type: 2, uuid: 11247975) is inconsistent to restored view(type: V_NON_PRIM, uuid: 069ddd4c",
                SavedViewMismatch,
            ),
            (
                "[Note] WSREP: New COMPONENT: primary = no, bootstrap = no, my_idx = 0, memb_num = 3",
                NonPrimaryComponent,
            ),
            ("[Note] WSREP: New COMPONENT: primary = yes, bootstrap = no, my_idx = 0, memb_num = 3", PrimaryComponent),
            ("[Note] WSREP: Received NON-PRIMARY.", ReceivedNonPrimary),
            (
                "[Note] WSREP: New cluster view: global state: 7:2, view# -1: non-Primary, number of nodes: 3, my index: 0",
                NonPrimaryView,
            ),
            ("  status: non-primary", NonPrimaryView),
            ("[ERROR] WSREP: failed to open gcomm backend connection: 110: failed to reach primary view", JoinTimedOut),
            (
                "[ERROR] WSREP: Reversing history: 37 -> 34, this member has applied 3 more events than the primary",
                ReversingHistory,
            ),
            (
                "[ERROR] WSREP: Local state seqno (37) is greater than group seqno (34): states diverged.",
                ReversingHistory,
            ),
            (
                "[Warning] WSREP: this node has been evicted out of the cluster, gcomm backend restart is required",
                Evicted,
            ),
            ("[ERROR] WSREP: Member 2(x) is inconsistent with group. Leaving cluster.", Inconsistent),
            ("[ERROR] WSREP: Inconsistent by consensus on 746e46f3:13", Inconsistent),
            ("[ERROR] WSREP: handshake failed, my group: 'galera', peer group: 'other'", ClusterNameMismatch),
            ("[Warning] WSREP: Handshake failed: certificate verify failed", TlsFailed),
            ("[ERROR] WSREP: Client handshake failed", HandshakeFailed),
            (
                "[ERROR] WSREP: 1.0 (x): State transfer to 0.0 (y) failed: -255. Will never receive state. Need to abort.",
                StateTransferFailed,
            ),
            (
                "[ERROR] mariadbd: Disk full (/tmp); waiting for someone to free some space... (errno: 28 \"No space left on device\")",
                DiskFull,
            ),
            ("[Note] WSREP: Shifting JOINER -> JOINED (TO: 12)", StateTransferComplete),
            ("WSREP_SST: [INFO] mariabackup IST completed on joiner", SstBypassedForIst),
            (
                "[ERROR] WSREP: sst_received failed: SST script passed bogus GTID: a:7. Preceding view GTID: a:8",
                StoredViewAheadOfPosition,
            ),
            ("[Note] InnoDB: Shutdown completed; log sequence number 47139; transaction id 14", InnodbShutdownComplete),
            ("261121  0:39:29 [ERROR] mysqld got signal 11 ;", Crashed),
        ] {
            assert_eq!(classify_line(line), Some(kind), "{line}");
        }
        for line in [
            "[Note] WSREP: SSL handshake successful, remote endpoint ssl://10.0.0.1",
            "[Note] WSREP: protonet",
            "a script runs as process 7",
            "",
        ] {
            assert_eq!(classify_line(line), None, "{line}");
        }
    }

    // Covers: K13
    #[test]
    fn only_last_server_run_is_scanned() {
        let log = "a Starting MariaDB 1 as process 7\nReversing history: 3 -> 2\nb Starting MariaDB 1 as process 8\n\
            New COMPONENT: primary = no, bootstrap = no, my_idx = 0, memb_num = 1\nReceived NON-PRIMARY.\n\
            New COMPONENT: primary = no, bootstrap = no, my_idx = 0, memb_num = 3\n";
        let found = log_markers_of_last_run(log);
        let kinds: Vec<(LogMarkerKind, u32)> = found.iter().map(|e| (e.kind, e.count)).collect();
        assert_eq!(
            kinds,
            [
                (LogMarkerKind::ServerStarted, 1),
                (LogMarkerKind::ReceivedNonPrimary, 1),
                (LogMarkerKind::NonPrimaryComponent, 2)
            ]
        );
        assert_eq!(last_component_status(&found), Some((false, Some(3))));
        assert_eq!(log_markers_of_last_run(&"x".repeat(9)), []);
    }

    // Covers: C4
    #[test]
    fn client_query_is_neither_classified_nor_stored() {
        let error_line = |error: &str, statement: &str| {
            format!(
                "2026-12-01 12:56:21 9 [Warning] WSREP: Ignoring error '{error}' on query. Default database: ''. Query: '{statement}', Error_code: 1396"
            )
        };
        for log in [
            error_line("Operation CREATE USER failed", "create user app identified by 'secret1' require ssl"),
            error_line(
                "Operation CREATE USER failed",
                "create user app identified by 'secret1' /* Inconsistent by consensus */",
            ),
            error_line(
                "Operation CREATE USER failed",
                "/* Starting MariaDB as process 7 */ create user app identified by 'secret1'",
            ),
        ] {
            let found = log_markers_of_last_run(&log);
            assert_eq!(found.iter().map(|e| e.kind).collect::<Vec<_>>(), [LogMarkerKind::DdlErrorIgnored], "{log}");
            assert!(!found[0].last_line.contains("secret1"), "{found:?}");
        }
    }

    #[test]
    fn unknown_marker_kind_deserializes_as_unknown() {
        let newer: LogMarker = serde_json::from_str(r#"{"kind": "brand_new", "last_line": "x", "count": 1}"#).unwrap();
        assert_eq!(newer.kind, LogMarkerKind::Unknown);
    }

    #[test]
    fn joiner_waits_for_donor_only_while_galera_retries() {
        let required_line = "WSREP: State transfer required:\n";
        let busy = "WSREP: Requesting state transfer failed: -11. Will keep retrying every 1 second(s)\n";
        let rows = [
            (String::new(), false, false, "no transfer needed"),
            (required_line.to_owned(), true, false, "transfer not requested yet"),
            (format!("{required_line}{busy}"), true, true, "all donors are busy"),
            (
                format!("{required_line}{busy}Requesting state transfer: success after 3 tries"),
                true,
                false,
                "donor selected after retries",
            ),
            (
                format!("{required_line}{busy}Requesting state transfer failed: -113"),
                true,
                false,
                "Galera stopped retrying",
            ),
        ];
        check_all_rows(rows, |(log, is_required, is_waiting, case)| {
            assert_eq!(
                (is_state_transfer_required(&log), is_waiting_for_donor(&log)),
                (is_required, is_waiting),
                "{case}"
            );
        });
    }

    #[test]
    fn transfer_kind_comes_from_last_marker_or_bytes_written() {
        use super::StateTransferKind::Ist;
        use super::StateTransferKind::Sst;
        let rows = [
            ("", 1 << 20, None, "the script writes a little for either kind"),
            ("", (1 << 20) + 1, Some(Sst), "more than 1 MiB means an SST"),
            ("Proceeding with SST", 0, Some(Sst), "the script logs an SST"),
            ("mariabackup IST completed on joiner", 1 << 30, Some(Ist), "the log takes precedence over the size"),
            ("Proceeding with SST\nReceiving IST: 3 writesets", 1 << 30, Some(Ist), "IST after an SST"),
        ];
        check_all_rows(rows, |(log, written_bytes, kind, case)| {
            assert_eq!(detect_transfer_kind(log, written_bytes), kind, "{case}")
        });
    }

    #[test]
    fn ist_progress_changes_only_with_event_counts() {
        let line = |clock, done| format!("{clock} WSREP: Receiving IST... {done}.0% ({done}/100 events) complete.\n");
        let before = line("9:00:00", 40);
        let progressed =
            |next: String| logged_progress_counter(&format!("{before}{next}")) != logged_progress_counter(&before);
        assert!(progressed("WSREP: GCache::RingBuffer initial scan... 25.0% (50/200 bytes) complete.\n".into()));
        assert!(progressed(line("9:00:10", 41)));
        assert!(!progressed(line("9:00:10", 40)), "a new timestamp is not progress");
    }

    #[test]
    fn synced_server_is_stuck_until_it_accepts_clients() {
        let (synced, ready) = (
            "[Note] WSREP: Synchronized with group, ready for connections\n",
            "[Note] mariadbd: ready for connections.\n",
        );
        check_all_rows(
            [(String::new(), false), (synced.to_owned(), true), (format!("{synced}{ready}"), false)],
            |(log, expected)| {
                assert_eq!(is_synced_but_not_accepting_clients(&log), expected, "{log}");
            },
        );
    }

    #[test]
    fn lines_about_a_state_transfer_are_startup_evidence() {
        let rows = [
            ("WSREP_SST: [INFO] Proceeding with SST", true),
            ("WSREP_SST: [INFO] 'xtrabackup_ist' received from donor: Running IST", true),
            ("[Note] WSREP: State transfer required:", true),
            ("[Note] WSREP: Shifting JOINED -> SYNCED", false),
        ];
        check_all_rows(rows, |(line, expected)| assert_eq!(is_startup_evidence(line), expected, "{line}"));
    }
}
