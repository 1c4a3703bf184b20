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
    /// The first was written, and the second read.
    Differs(&'a str, Option<&'a str>),
    /// This member does not have what was written.
    Lacks,
    /// So many of so many checks have failed.
    Fails(usize, usize),
    /// Entries that took a write, all entries, and all members.
    Serves(usize, usize, usize),
}

impl fmt::Display for Told<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Written(entry, by, took) => write!(f, "{entry}: written and read back on {by} in {took} ms"),
            Self::Read(member) => write!(f, "{member}: has it"),
            Self::Failed(address, e) => write!(f, "{address}: FAILED: {e:#}"),
            Self::Differs(token, found) => write!(f, "wrote {token} and read {}", found.unwrap_or("nothing")),
            Self::Lacks => f.write_str(
                "does not have what was written; it may serve old data: compare wsrep_cluster_state_uuid and \
                 wsrep_cluster_conf_id of the members",
            ),
            Self::Fails(failed, all) => write!(
                f,
                "{failed} of {all} checks failed. What the members say of themselves: bosh run-errand diagnose"
            ),
            Self::Serves(written, entries, members) => write!(
                f,
                "The cluster serves: written through {written} of {entries}, and each write read on {members} of \
                 {members}."
            ),
        }
    }
}
