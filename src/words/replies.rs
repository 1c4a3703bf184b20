//! What `galera-start` answers to a request.

use std::fmt;
use std::path::Path;

/// What came of a request, where no rule says it.
#[derive(Debug, Clone, Copy)]
pub enum Answer<'a> {
    /// The supervisor ends, and takes no request.
    Ends,
    /// It was busy for so many seconds, and never began.
    Withdrawn(u64),
    /// It has begun, and is not done after so many seconds.
    Late(u64),
    /// `mariadbd` was told to stop.
    Stops,
    /// It does not run.
    IsDown,
    /// It does not run, and where the member stands is not known yet.
    IsLookedAt,
    /// It runs, as was asked for.
    Runs,
    /// The member is held for so many seconds.
    HeldFor(u64),
    /// No other member has this name.
    Stranger(&'a str),
    /// The data lies here now.
    Kept(&'a Path),
    /// The data lies here until it is gone.
    Deleted(&'a Path),
    /// This member may start in maintenance.
    Permitted(&'a str),
}

impl fmt::Display for Answer<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Answer::Ends => f.write_str("galera-start is ending; nothing was changed"),
            Answer::Withdrawn(late) => write!(
                f,
                "galera-start was busy for {late} s, and the request was withdrawn: nothing was changed by it; ask \
                 again"
            ),
            Answer::Late(late) => write!(
                f,
                "galera-start has begun it, and was not done after {late} s: it may still happen; look at the status"
            ),
            Answer::Stops => f.write_str("stopping mariadbd"),
            Answer::IsDown => f.write_str("mariadbd does not run"),
            Answer::IsLookedAt => f.write_str("mariadbd is down; its position is being found"),
            Answer::Runs => f.write_str("mariadbd runs already"),
            Answer::HeldFor(seconds) => write!(f, "held for {seconds} s"),
            Answer::Stranger(name) => write!(f, "{name} is not another member of this cluster"),
            Answer::Kept(path) => write!(f, "kept in {}", path.display()),
            Answer::Deleted(path) => write!(f, "{} is being deleted", path.display()),
            Answer::Permitted(name) => write!(f, "{name} may start once, although maintenance may be on"),
        }
    }
}

/// Who holds a member whose hold cannot be read, and why.
pub const UNREADABLE_HOLD: (&str, &str) =
    ("a hold that cannot be read", "hold.json is damaged; the member waits for a quarter of an hour");
