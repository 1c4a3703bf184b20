//! A summary of how the members' data differs.

use std::fmt;

use protocol::format::format_names;

/// Summary of the data differences between members: their number, the majority side, the reference and missing admin accounts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberDifferences {
    pub count: usize,
    /// Members of the side that has more than half of the compared members; `None` if no side has a majority.
    pub majority: Option<Vec<String>>,
    /// The member that was the writer when the definitions came to differ, if that is known.
    pub reference: Option<String>,
    /// Members whose grant tables lack the administrator account.
    pub without_admin_account: Vec<String>,
}

impl fmt::Display for MemberDifferences {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let count = format!("the members have {} difference{}", self.count, if self.count == 1 { "" } else { "s" });
        let lost = format_names(&self.without_admin_account);
        match (&self.reference, &self.majority) {
            _ if self.count == 0 => write!(f, "the administrator account is missing on {lost}"),
            _ if !lost.is_empty() => write!(f, "{count}, and the administrator account is missing on {lost}"),
            (Some(reference), _) => {
                write!(f, "{count}. The application has probably seen the definitions of {reference}, the writer then")
            }
            (None, Some(side)) => write!(f, "{count}. The majority ({}) is not necessarily right", format_names(side)),
            (None, None) => write!(f, "{count}, and no side has a majority"),
        }
    }
}
