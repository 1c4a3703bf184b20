//! What a line of a log says beside the name of its event, where that is always the same.

use std::fmt;

/// Why it happened, or what follows.
#[derive(Debug, Clone, Copy)]
pub enum LogReason {
    /// Of `stop.taken_back`.
    JointPeersFound,
    /// Of `promotion.refused`.
    PromotionRetried,
    /// Of `promotion.given_up`.
    PromotionAborted,
    /// Of `data.changed`.
    GrastateChanged,
    /// Of `request.withdrawn`.
    RequestExpired,
    /// Of `leave.alone`.
    OnlyJoinersRemain,
    /// Of `hold.ended`.
    FenceExpired,
    /// Of `lineage.given_up`.
    ForeignEpochHistory,
    /// Of `maintenance.expired`.
    MaintenanceStillOn,
    /// Of `tc_log.set_aside`.
    TcLogTornAndUnused,
    /// Of `upgrade.ended_one_left_behind`.
    QueryLogsMayBeOff,
    /// Of `proxy.apart`.
    ProxyPeerDown,
    /// Of `proxy.full`.
    MaxConnectionsReached,
    /// Of `proxy.cut`.
    WriterChanged,
}

impl fmt::Display for LogReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            LogReason::JointPeersFound => "it has found those with which it was to begin",
            LogReason::PromotionRetried => "asked again until it is primary",
            LogReason::PromotionAborted => "nobody asks for it any more",
            LogReason::GrastateChanged => "grastate.dat is not what it was when the position was found",
            LogReason::RequestExpired => "it waited for too long, and whoever asked was told so",
            LogReason::OnlyJoinersRemain => {
                "no other member of its component has the data yet, and they would go on without it"
            }
            LogReason::FenceExpired => "its time is over and nobody released it",
            LogReason::ForeignEpochHistory => "this member was started by hand, among members of another past",
            LogReason::MaintenanceStillOn => "it is still on, until all is well or a person ends it",
            LogReason::TcLogTornAndUnused => "it is torn, and no transaction waited for it",
            LogReason::QueryLogsMayBeOff => "general_log and slow_query_log may be off since",
            LogReason::ProxyPeerDown => {
                "it does not run, is not reached, or comes from an address that is not its own (peers_from)"
            }
            LogReason::MaxConnectionsReached => "all connections that max_connections allows are taken",
            LogReason::WriterChanged => "another member is the writer",
        })
    }
}
