//! Decides whether BOSH may stop a member whose configuration cannot be loaded.
//!
//! The peers cannot be polled, so the [`leave`](super::leave) rule cannot run. The stop is allowed only if that rule
//! would allow it whatever the peers reported.

/// The facts about a member that are available without its configuration.
#[derive(Debug, Clone, Copy)]
pub struct UnconfiguredMember {
    /// Whether `mariadbd` is running, or a supervisor that could start it.
    pub is_running: bool,
    pub has_datadir: bool,
    /// Whether BOSH is about to delete the instance and its disk while the deployment remains.
    pub is_being_deleted: bool,
}

/// Reason why a member without a usable configuration must not be stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum UnconfiguredLeaveRefused {
    #[error(
        "This member is running, and without its configuration it cannot check that the cluster would keep quorum. \
         Run `galera-ctl status` on another member. If the other members are Synced, stop this one with \
         --skip-drain, which still stops mariadbd gracefully"
    )]
    MayCostQuorum,
    #[error(
        "BOSH is about to delete this member, and without its configuration it cannot check whether it has the \
         last copy of the data. Deploy a correct configuration first, or use --skip-drain if another member is \
         Synced"
    )]
    MayBeLastCopy,
}

/// Checks whether a member without a usable configuration may stop: only if nothing is running and no data is about to
/// be deleted.
pub fn check_unconfigured_leave(member: UnconfiguredMember) -> Result<(), UnconfiguredLeaveRefused> {
    if member.is_being_deleted && member.has_datadir {
        Err(UnconfiguredLeaveRefused::MayBeLastCopy)
    } else if member.is_running {
        Err(UnconfiguredLeaveRefused::MayCostQuorum)
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::UnconfiguredLeaveRefused::{MayBeLastCopy, MayCostQuorum};
    use super::*;

    #[test]
    fn unconfigured_member_may_stop_only_if_nothing_is_at_risk() {
        let rows = [
            (false, true, false, Ok(()), "the deploy that corrects the configuration"),
            (false, false, true, Ok(()), "a failed scale-out is undone"),
            (true, true, false, Err(MayCostQuorum), "the file was damaged after the start"),
            (false, true, true, Err(MayBeLastCopy), "a stopped member is scaled in"),
            (true, true, true, Err(MayBeLastCopy), "a running member is scaled in"),
        ];
        check_all_rows(rows, |(is_running, has_datadir, is_being_deleted, expected, case)| {
            let member = UnconfiguredMember { is_running, has_datadir, is_being_deleted };
            assert_eq!(check_unconfigured_leave(member), expected, "{case}");
        });
    }
}
