//! The incident report that is kept before a recovery changes anything.

use std::fmt;
use std::path::Path;

/// What became of the evidence.
pub enum Keeping<'a> {
    /// It is in this folder, after so many milliseconds.
    Kept(&'a Path, u128),
    /// It is still collected after so many milliseconds.
    Late(u128),
    /// It was not collected; why.
    Failed(&'a dyn fmt::Display),
    /// It was not collected, and nothing says why.
    Lost,
    /// Its bundle is in this folder.
    Packed(&'a Path),
    /// Packing failed; why.
    NotPacked(&'a dyn fmt::Display),
    /// Packing has not ended.
    PackedLate,
}

impl fmt::Display for Keeping<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Kept(folder, took) => write!(f, "evidence of how it was is kept in {} ({took} ms)", folder.display()),
            Self::Late(took) => write!(f, "evidence is not complete after {took} ms; going on without waiting"),
            Self::Failed(e) => write!(f, "evidence could not be kept, going on without: {e:#}"),
            Self::Lost => write!(f, "evidence could not be kept; going on without"),
            Self::Packed(folder) => write!(f, "Evidence of before:\n  {}/bundle.tar.gz", folder.display()),
            Self::NotPacked(e) => write!(f, "Evidence of before could not be kept whole: {e:#}"),
            Self::PackedLate => write!(f, "Evidence of before was not packed in time; it is not whole."),
        }
    }
}
