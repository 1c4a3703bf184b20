//! Warnings about the work inside the cluster: a session that blocks others, and settings that differ.

use std::collections::BTreeSet;

use protocol::format::group_by_key;
use protocol::types::observation::Observation;
use protocol::types::workload::BlockingSession;

use super::advice::{OperatorAdvice, OperatorStep};
use super::cluster_snapshot::ClusterSnapshot;
use super::codes::ClusterCode;
use super::warning::ClusterWarning;

/// Time for which a session must have blocked others. Ordinary contention for a row is far shorter.
const LONG_BLOCK_SECS: u64 = 10;

/// A variable, and each of its values with the members that have it. `None` is the default.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SettingDifference {
    pub name: String,
    pub values: Vec<(Option<String>, Vec<String>)>,
}

pub(super) fn workload_warnings(snapshot: &ClusterSnapshot) -> Vec<ClusterWarning> {
    let blocked = long_blockers(snapshot).map(|(member, session)| ClusterWarning::BlockingSession(member, session));
    let differences = find_setting_differences(snapshot);
    blocked.chain((!differences.is_empty()).then_some(ClusterWarning::SettingsDiffer(differences))).collect()
}

/// Makes the end of a blocking session the first step, if the cluster has no fault of its own.
pub(super) fn adjust_advice_for_blockers(
    snapshot: &ClusterSnapshot,
    code: ClusterCode,
    advice: OperatorAdvice,
) -> OperatorAdvice {
    let steps: Vec<_> = long_blockers(snapshot).map(|(member, it)| OperatorStep::EndSession(member, it.id)).collect();
    if code == ClusterCode::Healthy && !steps.is_empty() { OperatorAdvice { steps, ..advice } } else { advice }
}

fn long_blockers(snapshot: &ClusterSnapshot) -> impl Iterator<Item = (String, BlockingSession)> {
    snapshot.observations.iter().filter_map(|observation| {
        let blocker = observation.monitoring.workload.as_ref()?.blocker.as_ref()?;
        (blocker.blocking_secs >= LONG_BLOCK_SECS).then(|| (observation.member.name.clone(), blocker.clone()))
    })
}

fn find_setting_differences(snapshot: &ClusterSnapshot) -> Vec<SettingDifference> {
    let members = || snapshot.observations.iter().copied().filter(|it| it.monitoring.settings.is_some());
    let names: BTreeSet<&String> =
        members().flat_map(|it| it.monitoring.settings.iter().flatten()).map(|it| it.0).collect();
    let compare = |name: &String| {
        let groups = group_by_key(members(), |it: &Observation| it.monitoring.settings.as_ref()?.get(name).cloned());
        let named =
            |(group, value): (Vec<&Observation>, _)| (value, group.iter().map(|it| it.member.name.clone()).collect());
        (groups.len() > 1)
            .then(|| SettingDifference { name: name.clone(), values: groups.into_iter().map(named).collect() })
    };
    names.into_iter().filter_map(compare).collect()
}

#[cfg(test)]
mod tests {
    use protocol::fixtures::*;
    use protocol::types::workload::WorkloadSummary;

    use super::super::diagnose;
    use super::*;

    fn messages(change: impl Fn(u32, &mut Observation)) -> (Vec<String>, String) {
        let peers = [0, 1, 2].map(|index| reachable(primary_member(index, 9, &[0, 1, 2]).with(|it| change(index, it))));
        let diagnosis = diagnose(&cluster_of_size(3), &peers);
        let is_ours = |it: &&ClusterWarning| {
            matches!(it, ClusterWarning::BlockingSession(..) | ClusterWarning::SettingsDiffer(_))
        };
        (
            diagnosis.warnings.iter().filter(is_ours).map(ToString::to_string).collect(),
            diagnosis.advice.first_steps_text(),
        )
    }

    #[test]
    fn only_a_long_blocker_is_named_with_the_command_that_ends_it() {
        let blocked_for = |blocking_secs| {
            messages(|index, observation| {
                let blocker = BlockingSession { id: 42, user: "app".into(), waiter_count: 8, blocking_secs };
                let blocker = (index == 1).then_some(blocker);
                observation.monitoring.workload = Some(WorkloadSummary { blocker, ..WorkloadSummary::default() });
            })
        };
        assert_eq!(blocked_for(9), (vec![], "Nothing to do".into()));
        let (warnings, steps) = blocked_for(20);
        assert!(warnings.len() == 1 && warnings[0].starts_with("session 42 of user app on mysql/1"), "{warnings:?}");
        assert!(steps.contains("galera-ctl kill 42 --member mysql/1"), "{steps}");
    }

    #[test]
    fn settings_are_compared_among_the_members_that_report_them() {
        let with = |values: [Option<&[(&str, &str)]>; 3]| {
            let to_map = |pairs: &[(&str, &str)]| pairs.iter().map(|(k, v)| (k.to_string(), v.to_string())).collect();
            messages(|index, it| it.monitoring.settings = values[index as usize].map(to_map)).0
        };
        let raised: &[_] = &[("max_connections", "550")];
        assert_eq!(with([Some(raised), None, Some(raised)]), Vec::<String>::new());
        let warnings = with([Some(raised), Some(&[]), Some(&[])]);
        assert!(
            warnings[0].starts_with("max_connections is 550 on mysql/0, and the default on mysql/1"),
            "{warnings:?}"
        );
    }
}
