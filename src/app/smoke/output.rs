//! What the smoke test found.

use std::fmt;

/// A check, or the sum of all.
pub enum SmokeTestMessage<'a> {
    /// The entry, the member behind it, and the milliseconds it took.
    WriteSucceeded(&'a dyn fmt::Display, &'a str, u128),
    /// This member has what was written.
    ReadSucceeded(&'a dyn fmt::Display),
    /// The check of this entry or member failed; why.
    CheckFailed(&'a dyn fmt::Display, &'a dyn fmt::Display),
    /// The first was written, and the second read.
    ReadBackMismatch(&'a str, Option<&'a str>),
    /// This member does not have what was written.
    WriteNotReplicated,
    /// So many of so many checks have failed.
    FailureSummary(usize, usize),
    /// Entries that took a write, all entries, and all members.
    SuccessSummary(usize, usize, usize),
}

impl fmt::Display for SmokeTestMessage<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::WriteSucceeded(entry, member, elapsed_ms) => {
                write!(f, "{entry}: written and read back on {member} in {elapsed_ms} ms")
            }
            Self::ReadSucceeded(member) => write!(f, "{member}: has it"),
            Self::CheckFailed(address, e) => write!(f, "{address}: FAILED: {e:#}"),
            Self::ReadBackMismatch(token, found) => write!(f, "wrote {token} and read {}", found.unwrap_or("nothing")),
            Self::WriteNotReplicated => f.write_str(
                "does not have what was written; it may serve old data: compare wsrep_cluster_state_uuid and \
                 wsrep_cluster_conf_id of the members",
            ),
            Self::FailureSummary(failed, total) => write!(
                f,
                "{failed} of {total} checks failed. What the members say of themselves: bosh run-errand diagnose"
            ),
            Self::SuccessSummary(written, entries, members) => write!(
                f,
                "The cluster serves: written through {written} of {entries}, and each write read on {members} of \
                 {members}."
            ),
        }
    }
}
