//! What a line of a log says beside the name of its event, where that is always the same.

use std::fmt;

/// Why it happened, or what follows.
#[derive(Debug, Clone, Copy)]
pub enum Gloss {
    /// Of `stop.taken_back`.
    FoundThem,
    /// Of `promotion.refused`.
    AskedAgain,
    /// Of `promotion.given_up`.
    NotAskedAgain,
    /// Of `data.changed`.
    GrastateChanged,
    /// Of `request.withdrawn`.
    WaitedTooLong,
    /// Of `leave.alone`.
    JoinersOnly,
    /// Of `hold.ended`.
    NotReleased,
    /// Of `lineage.given_up`.
    OtherPast,
    /// Of `maintenance.expired`.
    StillOn,
    /// Of `tc_log.set_aside`.
    TornAndEmpty,
    /// Of `upgrade.ended_one_left_behind`.
    LogsMayBeOff,
    /// Of `proxy.apart`.
    NoPeer,
    /// Of `proxy.full`.
    AllTaken,
    /// Of `proxy.cut`.
    OtherWriter,
}

impl fmt::Display for Gloss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Gloss::FoundThem => "it has found those with which it was to begin",
            Gloss::AskedAgain => "asked again until it is primary",
            Gloss::NotAskedAgain => "nobody asks for it any more",
            Gloss::GrastateChanged => "grastate.dat is not what it was when the position was found",
            Gloss::WaitedTooLong => "it waited for too long, and whoever asked was told so",
            Gloss::JoinersOnly => "no other member of its component has the data yet, and they would go on without it",
            Gloss::NotReleased => "its time is over and nobody released it",
            Gloss::OtherPast => "this member was started by hand, among members of another past",
            Gloss::StillOn => "it is still on, until all is well or a person ends it",
            Gloss::TornAndEmpty => "it is torn, and no transaction waited for it",
            Gloss::LogsMayBeOff => "general_log and slow_query_log may be off since",
            Gloss::NoPeer => {
                "it does not run, is not reached, or comes from an address that is not its own (peers_from)"
            }
            Gloss::AllTaken => "all connections that max_connections allows are taken",
            Gloss::OtherWriter => "another member is the writer",
        })
    }
}
