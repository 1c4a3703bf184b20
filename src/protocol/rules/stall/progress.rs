//! Decides from two readings of a server whether it has made progress, and what it waits for if that is evident.

use galera::wsrep::WsrepStatus;

use crate::types::observation::PeerStatus;
use crate::types::stall::StallCause;

/// Bytes written between two readings from which the server counts as working. Monitoring and logging write less.
const WORK_BYTES: u64 = 1 << 20;

#[derive(Debug, Clone, Default)]
pub struct ServerReading {
    /// `None` if the server does not answer.
    pub wsrep: Option<WsrepStatus>,
    pub disk_fault: Option<StallCause>,
    /// See [`highest_peer_seqno`].
    pub peer_seqno: Option<u64>,
    /// Bytes that the process has written to disk since it started.
    pub written_bytes: u64,
    pub is_removed: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Progress {
    pub has_committed: bool,
    pub has_disk_writes: bool,
    pub obstacle: EvidentObstacle,
}

/// What the next commit waits for, as far as a reading shows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EvidentObstacle {
    Nothing,
    Found(StallCause),
    /// Only the process list shows it. See [`super::obstacle`].
    InProcessList,
}

/// The counters of the last reading.
#[derive(Debug, Default)]
pub struct ProgressMeter {
    own_seqno: Option<u64>,
    peer_seqno: Option<u64>,
    written_bytes: u64,
}

impl ProgressMeter {
    pub fn on_reading(&mut self, reading: &ServerReading) -> Progress {
        let ServerReading { wsrep, disk_fault, peer_seqno, written_bytes, is_removed } = reading;
        let have_peers_committed = std::mem::replace(&mut self.peer_seqno, *peer_seqno) != *peer_seqno;
        let has_disk_writes =
            written_bytes.abs_diff(std::mem::replace(&mut self.written_bytes, *written_bytes)) >= WORK_BYTES;
        let has_committed = match wsrep {
            Some(wsrep) => std::mem::replace(&mut self.own_seqno, wsrep.last_committed) != wsrep.last_committed,
            // A server that is too busy to answer may still commit.
            None => have_peers_committed && disk_fault.is_none() && !is_removed,
        };
        let obstacle = match (disk_fault, wsrep) {
            (Some(fault), _) => EvidentObstacle::Found(fault.clone()),
            (_, None) if has_disk_writes => {
                EvidentObstacle::Found(StallCause::LongStatement("a statement is still running".into()))
            }
            (_, None) => EvidentObstacle::Found(StallCause::Unresponsive),
            _ if has_committed => EvidentObstacle::Nothing,
            // A joiner blocks no one. Reading the process list writes a temporary table, which the supervisor would take
            // for progress of the state transfer.
            (_, Some(wsrep)) if !wsrep.ready && !wsrep.is_self_isolated => EvidentObstacle::Nothing,
            _ => EvidentObstacle::InProcessList,
        };
        Progress { has_committed, has_disk_writes, obstacle }
    }
}

fn statuses(peers: &[PeerStatus]) -> impl Iterator<Item = &WsrepStatus> {
    peers.iter().filter_map(PeerStatus::observation).filter_map(|peer| peer.wsrep.as_ref())
}

pub fn highest_peer_seqno(peers: &[PeerStatus]) -> Option<u64> {
    statuses(peers).filter(|wsrep| wsrep.is_primary()).filter_map(|wsrep| wsrep.last_committed).max()
}

/// Returns whether the server has write sets to apply. The writer's own commits do not pass through its receive queue, so
/// only its peers show that they are stuck.
pub fn is_behind(own: &WsrepStatus, peers: &[PeerStatus]) -> bool {
    let is_ahead =
        |peer: &WsrepStatus| peer.is_same_view(own) == Some(true) && peer.last_committed > own.last_committed;
    own.local_recv_queue > 0 || (own.is_primary() && statuses(peers).any(is_ahead))
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::EvidentObstacle::{Found, InProcessList, Nothing};
    use super::*;
    use crate::fixtures::{non_primary_member, primary_member, reachable, unreachable_peer};

    #[test]
    fn progress_is_measured_against_the_last_reading() {
        let at =
            |seqno| ServerReading { wsrep: primary_member(0, seqno, &[0, 1, 2]).wsrep, ..ServerReading::default() };
        let unready = |is_self_isolated| ServerReading {
            wsrep: at(8).wsrep.map(|wsrep| WsrepStatus { ready: false, is_self_isolated, ..wsrep }),
            ..at(8)
        };
        let silent = ServerReading::default;
        let busy = || ServerReading { peer_seqno: Some(9), ..silent() };
        let (hung, full) = (|| Found(StallCause::Unresponsive), Some(StallCause::DiskFull));
        let working = Found(StallCause::LongStatement("a statement is still running".into()));
        let rows = [
            (at(9), true, Nothing, "a commit"),
            (at(8), false, InProcessList, "idle or blocked"),
            (ServerReading { disk_fault: full, ..at(9) }, true, Found(StallCause::DiskFull), "uses its reserve"),
            (unready(false), false, Nothing, "a joiner"),
            (unready(true), false, InProcessList, "removed"),
            (silent(), false, hung(), "hung"),
            (busy(), true, hung(), "too busy to answer"),
            (ServerReading { is_removed: true, ..busy() }, false, hung(), "the peers commit without it"),
            (ServerReading { written_bytes: WORK_BYTES, ..silent() }, false, working, "silent, but writing"),
        ];
        check_all_rows(rows, |(reading, has_committed, obstacle, case)| {
            let mut meter = ProgressMeter::default();
            meter.on_reading(&at(8));
            let progress = meter.on_reading(&reading);
            assert_eq!((progress.has_committed, progress.obstacle), (has_committed, obstacle), "{case}");
        });
    }

    #[test]
    fn server_is_behind_if_it_has_a_queue_or_a_peer_in_its_view_is_ahead() {
        let at = |index, seqno| primary_member(index, seqno, &[0, 1, 2]);
        let rows = [
            (at(0, 9), at(1, 9), false, "idle"),
            (at(0, 9).with_wsrep(|w| w.local_recv_queue = 1), at(1, 9), true, "a standby has a queue"),
            (at(0, 9), at(1, 10), true, "the writer's commit is stuck"),
            (at(0, 9), at(1, 8), false, "the peer lags"),
            (at(0, 9), primary_member(1, 10, &[1, 2]), false, "the peer is in another view"),
            (non_primary_member(0, 9, 1), at(1, 10), false, "the server has lost quorum"),
        ];
        check_all_rows(rows, |(own, peer, expected, case)| {
            assert_eq!(is_behind(&own.wsrep.unwrap(), &[reachable(peer)]), expected, "{case}");
        });
    }

    #[test]
    fn only_primary_peers_show_the_progress_of_the_cluster() {
        let peers =
            [reachable(primary_member(1, 9, &[0, 1])), reachable(non_primary_member(2, 12, 1)), unreachable_peer(3)];
        assert_eq!(highest_peer_seqno(&peers), Some(9));
    }
}
