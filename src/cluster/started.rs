//! Has this member come up, as far as a deployment may wait for it? The gate of BOSH's `post-start`.
//!
//! BOSH starts one instance after the other and waits for each. A member that must wait for members that BOSH
//! has not started yet would keep them from being started, so such a cold start is let pass, and told.

use std::collections::BTreeSet;
use std::time::Duration;

use super::observation::{MemberView, Observation, Phase, Sight};
use super::primary::{Primaries, primaries};

/// For how long a member must have waited before it is concluded that BOSH starts the others only after it, where
/// their VMs answer and nothing runs on them.
const COLD: Duration = Duration::from_secs(5);
/// The same where they do not answer: more than Galera takes to give a lost member up (15 s).
const COLD_AND_SILENT: Duration = Duration::from_secs(30);
/// For how long no supervisor may be there: monit starts it again within two of its cycles.
const ABSENT: Duration = Duration::from_secs(60);

/// What `post-start` concludes from a look.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Started {
    /// It serves.
    Ready,
    /// It waits for members that are not started, as its `galera-start` says. The deployment may go on.
    ColdStart(Vec<String>, String),
    /// It does not come up, and why.
    Cannot(NotUp),
    /// It is under way.
    Wait(NotUp),
}

/// What a member lacks to be up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NotUp {
    /// Its `galera-start` does not run.
    NoSupervisor,
    /// A person must decide: its `galera-start` says why.
    Refused(String),
    /// `mariadbd` died so many times in a row, at last with this.
    Dies(u32, Option<String>),
    /// Nothing has changed for so many seconds.
    Stalled {
        /// For how long.
        seconds: u64,
        /// What its `galera-start` is at.
        detail: String,
        /// What is not done, where it serves.
        missing: Option<String>,
    },
    /// It serves, and this is not done.
    Unsettled(String),
    /// What its `galera-start` is at.
    Supervisor(String),
}

/// What a look shows of the way up; as long as it changes there is progress. `last`: when a member last came further.
pub fn progress(own: &Observation, last: Duration) -> impl PartialEq + use<> {
    let supervisor = own.supervisor.present();
    (
        supervisor.map(|s| (s.phase, s.unsettled.is_none(), s.child.as_ref().map(|c| c.pid))),
        last,
        own.wsrep.as_ref().map(|w| (w.local_state, w.cluster_size)),
    )
}

/// Has this member come up? `idle`: for how long nothing of [`progress`] has changed; `stall`: for how long
/// that may be.
pub fn started(own: &Observation, others: &[MemberView], idle: Duration, stall: Duration) -> Started {
    let serves = own.wsrep.as_ref().is_some_and(|w| w.is_synced());
    if serves && own.supervisor.present().is_some_and(|s| s.unsettled.is_none()) {
        return Started::Ready;
    }
    let Some(supervisor) = own.supervisor.present() else {
        let told = if idle >= ABSENT { Started::Cannot } else { Started::Wait };
        return told(NotUp::NoSupervisor);
    };
    if let Some(refused) = &supervisor.refused {
        return Started::Cannot(NotUp::Refused(refused.clone()));
    }
    if own.deaths.recur() {
        return Started::Cannot(NotUp::Dies(own.deaths.in_a_row, own.deaths.last_end.clone()));
    }
    // An order ends by itself, and whoever gave it tells of its progress.
    if idle >= stall && supervisor.hold.is_none() {
        let (detail, missing) = (supervisor.detail.clone(), supervisor.unsettled.clone());
        return Started::Cannot(NotUp::Stalled { seconds: idle.as_secs(), detail, missing });
    }
    if serves {
        return Started::Wait(NotUp::Unsettled(supervisor.unsettled.clone().unwrap_or_default()));
    }
    let waits = matches!(supervisor.phase, Phase::Waiting | Phase::Starting) && own.wsrep.is_none();
    // Beside a cluster that serves, or may serve, one that does not is no cold start: the next stop would be one too
    // many.
    let nobody = matches!(primaries(others.iter().filter_map(MemberView::seen)), Primaries::None)
        && others.iter().all(|v| v.why_alive().is_none());
    let away: Vec<&MemberView> = others.iter().filter(|v| not_started(v) || not_updated(v, own)).collect();
    let silent = away.iter().any(|v| v.seen().is_none() && !v.nothing_runs());
    let patience = if silent { COLD_AND_SILENT } else { COLD };
    if waits && nobody && !away.is_empty() && supervisor.phase_seconds >= patience.as_secs() {
        let away = away.iter().map(|v| v.member.name.clone()).collect();
        return Started::ColdStart(away, supervisor.detail.clone());
    }
    Started::Wait(NotUp::Supervisor(supervisor.detail.clone()))
}

/// Whether BOSH may be yet to start this member. An agent that answers with an error is up.
fn not_started(view: &MemberView) -> bool {
    match &view.sight {
        Sight::Refused | Sight::Silent(_) => true,
        Sight::Seen(seen) => seen.supervisor.present().is_none() && seen.process.is_none(),
        Sight::Another(_) | Sight::Unusable(_) => false,
    }
}

/// Whether it expects other members than this one does. Nothing is bootstrapped until BOSH has come to it too.
fn not_updated(view: &MemberView, own: &Observation) -> bool {
    view.seen().is_some_and(|o| BTreeSet::from_iter(&o.member.expects) != BTreeSet::from_iter(&own.member.expects))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::situation::*;
    use crate::galera::wsrep::ClusterStatus::Primary;
    use crate::galera::wsrep::LocalState::{Joined, Joining};
    use crate::rows::every;

    const STALL: Duration = Duration::from_secs(600);

    #[test]
    fn k2_k10_when_a_deployment_may_go_on() {
        let waits = |seconds| {
            down(0, 9).with(|o| {
                if let crate::cluster::observation::SupervisorSight::Present(s) = &mut o.supervisor {
                    s.phase_seconds = seconds
                }
            })
        };
        let refuses = down(0, 9).with(|o| {
            if let crate::cluster::observation::SupervisorSight::Present(s) = &mut o.supervisor {
                s.refused = Some("AheadOfCluster".into());
            }
        });
        let dies = down(0, 9).with(|o| {
            o.deaths.in_a_row = 3;
            o.deaths.last_end = Some("exit status 1".into());
        });
        let unsettled = primary(0, 9, &[0, 1, 2]).with(|o| {
            if let crate::cluster::observation::SupervisorSight::Present(s) = &mut o.supervisor {
                s.unsettled = Some("seed user x".into());
            }
        });
        let joins = |state| primary(0, 9, &[0, 1, 2]).state(Primary, state);
        let serves = || seen(primary(1, 9, &[0, 1, 2]));
        let unusable = MemberView { sight: Sight::Unusable("401".into()), ..silent(1) };
        let rows = [
            (primary(0, 9, &[0]), vec![silent(1), silent(2)], 0, "Ready", "it serves"),
            (unsettled.clone(), vec![serves()], 9, "Wait", "its users are not seeded yet"),
            (unsettled, vec![serves()], 600, "Cannot", "its users cannot be seeded"),
            (joins(Joining), vec![serves()], 0, "Wait", "it joins"),
            (joins(Joined), vec![serves()], 599, "Wait", "it catches up"),
            (joins(Joining), vec![serves()], 600, "Cannot", "a transfer that stands still"),
            (waits(4), vec![refused(1), refused(2)], 4, "Wait", "too soon to tell"),
            (waits(5), vec![refused(1), refused(2)], 5, "ColdStart", "bosh start, the first"),
            (waits(29), vec![refused(1), silent(2)], 29, "Wait", "silence may be a network that is slow"),
            (waits(30), vec![seen(down(1, 9)), silent(2)], 30, "ColdStart", "bosh start, the second"),
            (
                waits(30),
                vec![seen(down(1, 9)), seen(down(2, 9).without_supervisor())],
                30,
                "ColdStart",
                "its agent is up first",
            ),
            (waits(30), vec![seen(down(1, 9)), seen(down(2, 9))], 30, "Wait", "all are up, and bring the cluster back"),
            (
                waits(600),
                vec![seen(down(1, 9)), seen(down(2, 9))],
                600,
                "Cannot",
                "all are up, and nothing comes of it",
            ),
            (waits(5), vec![seen(down(1, 9).of(4))], 5, "ColdStart", "in an outage, a scale-out is taken back"),
            (waits(30), vec![serves(), silent(2)], 30, "Wait", "there is a cluster to join"),
            (waits(30), vec![unusable.clone(), unusable], 30, "Wait", "a wrong password is no cold start"),
            (waits(30).phase(Phase::Recovering), vec![refused(1)], 30, "Wait", "its own recovery may yet fail"),
            (refuses, vec![serves()], 0, "Cannot", "a person must decide"),
            (dies, vec![serves()], 0, "Cannot", "it dies again and again"),
            (down(0, 9).without_supervisor(), vec![serves()], 59, "Wait", "monit starts it again"),
            (down(0, 9).without_supervisor(), vec![serves()], 60, "Cannot", "it does not run"),
            (down(0, 9).held(), vec![seen(down(1, 9).held())], 900, "Wait", "an errand is at work"),
        ];
        every(rows, |(own, others, idle, expected, why)| {
            let found = format!("{:?}", started(&own, &others, Duration::from_secs(idle), STALL));
            assert!(found.starts_with(expected), "{why}: {found}");
        });
    }
}
