//! The incident report that is kept before a recovery changes anything.

use std::fmt;
use std::path::Path;

/// What became of the evidence.
pub enum IncidentReportMessage<'a> {
    /// It is in this folder, after so many milliseconds.
    Collected(&'a Path, u128),
    /// It is still collected after so many milliseconds.
    CollectionTimedOut(u128),
    /// It was not collected; why.
    CollectionFailed(&'a dyn fmt::Display),
    /// It was not collected, and nothing says why.
    CollectorDied,
    /// Its bundle is in this folder.
    Packed(&'a Path),
    /// Packing failed; why.
    PackingFailed(&'a dyn fmt::Display),
    /// Packing has not ended.
    PackingTimedOut,
}

impl fmt::Display for IncidentReportMessage<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Collected(dir, elapsed_ms) => {
                write!(f, "evidence of how it was is kept in {} ({elapsed_ms} ms)", dir.display())
            }
            Self::CollectionTimedOut(elapsed_ms) => {
                write!(f, "evidence is not complete after {elapsed_ms} ms; going on without waiting")
            }
            Self::CollectionFailed(e) => write!(f, "evidence could not be kept, going on without: {e:#}"),
            Self::CollectorDied => write!(f, "evidence could not be kept; going on without"),
            Self::Packed(dir) => write!(f, "Evidence of before:\n  {}/bundle.tar.gz", dir.display()),
            Self::PackingFailed(e) => write!(f, "Evidence of before could not be kept whole: {e:#}"),
            Self::PackingTimedOut => write!(f, "Evidence of before was not packed in time; it is not whole."),
        }
    }
}
