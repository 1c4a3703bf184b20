//! What the smoke test found.

use std::fmt;

/// A check, or the sum of all.
pub enum Told<'a> {
    /// The entry, the member behind it, and the milliseconds it took.
    Written(&'a dyn fmt::Display, &'a str, u128),
    /// This member has what was written.
    Read(&'a dyn fmt::Display),
    /// The check of this entry or member failed; why.
    Failed(&'a dyn fmt::Display, &'a dyn fmt::Display),
    /// Entries that took a write, all entries, and all members.
    Serves(usize, usize, usize),
}

impl fmt::Display for Told<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Written(entry, by, took) => write!(f, "{entry}: written and read back on {by} in {took} ms"),
            Self::Read(member) => write!(f, "{member}: has it"),
            Self::Failed(address, e) => write!(f, "{address}: FAILED: {e:#}"),
            Self::Serves(written, entries, members) => write!(
                f,
                "The cluster serves: written through {written} of {entries}, and each write read on {members} of {members}."
            ),
        }
    }
}
