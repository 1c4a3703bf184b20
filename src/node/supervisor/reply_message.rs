//! What `galera-start` answers to a request.

use std::fmt;
use std::path::Path;

/// What came of a request, where no rule says it.
#[derive(Debug, Clone, Copy)]
pub enum SupervisorReplyMessage<'a> {
    /// The supervisor ends, and takes no request.
    ShuttingDown,
    /// It was busy for so many seconds, and never began.
    RequestExpired(u64),
    /// It has begun, and is not done after so many seconds.
    StillInProgress(u64),
    /// `mariadbd` was told to stop.
    StoppingServer,
    /// It does not run.
    ServerDown,
    /// It does not run, and where the member stands is not known yet.
    RecoveringPosition,
    /// It runs, as was asked for.
    AlreadyRunning,
    /// The member is held for so many seconds.
    FencedFor(u64),
    /// No other member has this name.
    UnknownMember(&'a str),
    /// The data lies here now.
    DataQuarantined(&'a Path),
    /// The data lies here until it is gone.
    DeletingData(&'a Path),
    /// This member may start in maintenance.
    OverrideGranted(&'a str),
}

impl fmt::Display for SupervisorReplyMessage<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SupervisorReplyMessage::ShuttingDown => f.write_str("galera-start is ending; nothing was changed"),
            SupervisorReplyMessage::RequestExpired(elapsed_secs) => write!(
                f,
                "galera-start was busy for {elapsed_secs} s, and the request was withdrawn: nothing was changed by it; ask \
                 again"
            ),
            SupervisorReplyMessage::StillInProgress(elapsed_secs) => write!(
                f,
                "galera-start has begun it, and was not done after {elapsed_secs} s: it may still happen; look at the status"
            ),
            SupervisorReplyMessage::StoppingServer => f.write_str("stopping mariadbd"),
            SupervisorReplyMessage::ServerDown => f.write_str("mariadbd does not run"),
            SupervisorReplyMessage::RecoveringPosition => f.write_str("mariadbd is down; its position is being found"),
            SupervisorReplyMessage::AlreadyRunning => f.write_str("mariadbd runs already"),
            SupervisorReplyMessage::FencedFor(seconds) => write!(f, "held for {seconds} s"),
            SupervisorReplyMessage::UnknownMember(name) => write!(f, "{name} is not another member of this cluster"),
            SupervisorReplyMessage::DataQuarantined(path) => write!(f, "kept in {}", path.display()),
            SupervisorReplyMessage::DeletingData(path) => write!(f, "{} is being deleted", path.display()),
            SupervisorReplyMessage::OverrideGranted(name) => {
                write!(f, "{name} may start once, although maintenance may be on")
            }
        }
    }
}

/// Who holds a member whose hold cannot be read, and why.
pub const UNREADABLE_FENCE_OWNER_AND_REASON: (&str, &str) =
    ("a hold that cannot be read", "hold.json is damaged; the member waits for a quarter of an hour");
