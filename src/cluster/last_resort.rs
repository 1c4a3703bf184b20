//! What may a person decide where nothing is proven? One command, with what it gives up.

use super::bootstrap::{Evidence, Fence, Force, NoProof, Note, forced, suggested_force};
use super::lineage::LeftOut;
use super::member::Cluster;
use super::observation::{MemberView, Observation};

/// What a person may decide.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LastResort {
    /// It is named once all that run have waited for so many seconds: what does not run may be about to start.
    Later(u64),
    /// To go on from a member that is named.
    Force {
        /// The member, and each of which something may be lost.
        force: Force,
        /// What is given up then.
        left_out: Vec<LeftOut>,
        /// What should be known besides.
        notes: Vec<Note>,
        /// Whether maintenance is on, so that the errand must be told to go on all the same.
        maintained: bool,
        /// Whether no rule can tell which member has the right data: the one that is named is no better than another.
        a_choice: bool,
    },
}

impl LastResort {
    /// The same, where maintenance is on.
    pub fn in_maintenance(self) -> LastResort {
        match self {
            LastResort::Force { force, left_out, notes, a_choice, .. } => {
                LastResort::Force { force, left_out, notes, a_choice, maintained: true }
            }
            later @ LastResort::Later(_) => later,
        }
    }
}

/// BOSH starts one instance after the other, and monit starts anew what died: what does not run is about to be started,
/// and nobody is told what to give up before all that run have waited for so many seconds.
const STARTED_WITHIN: u64 = 60;

fn too_soon(views: &[MemberView], no: &NoProof) -> bool {
    let about_to_start = matches!(no, NoProof::NoSupervisor(_)) || views.iter().any(MemberView::nothing_runs);
    // Whoever looks for its position again and again has waited, although its phase never lasts.
    let waited = |o: &Observation| {
        let seconds = o.supervisor.present()?.phase_seconds;
        Some(seconds >= STARTED_WITHIN || o.looks_in_vain())
    };
    let mut all = views.iter().filter_map(MemberView::seen).filter_map(waited).peekable();
    about_to_start && (all.peek().is_none() || !all.all(|waited| waited))
}

/// What a person may decide where this is why nothing is proven; none where no choice could be carried out.
pub fn last_resort(cluster: &Cluster, views: &[MemberView], no: &NoProof) -> Option<LastResort> {
    let no_force = matches!(
        no,
        NoProof::SplitBrain(_) | NoProof::PrimaryExists(_) | NoProof::MembershipDiffers(_) | NoProof::MayBeAlive(_)
    );
    // Empty disks of members that remember no cluster are a first deploy, which the designated one begins.
    let remembered = views.iter().filter_map(MemberView::seen).any(|o| o.memory.is_witness());
    if no_force || (*no == NoProof::NoData && !remembered) {
        return None;
    }
    let evidence = Evidence::of(cluster, views, Fence::IfHeld);
    let force = suggested_force(&evidence)?;
    if too_soon(views, no) {
        return Some(LastResort::Later(STARTED_WITHIN));
    }
    let proof = forced(&evidence, &force).ok()?;
    Some(LastResort::Force {
        force,
        left_out: proof.left_out().to_vec(),
        notes: proof.notes().to_vec(),
        maintained: false,
        a_choice: matches!(no, NoProof::Diverged(_) | NoProof::DifferentHistories(_)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::observation::{PortAnswer, SupervisorSight};
    use crate::cluster::situation::*;
    use crate::cluster::standing::{Standing, Unknown};
    use crate::cluster::start::{AutoRecovery, Start, decide};
    use crate::rows::every;

    /// For what `mysql/1` waits, and what a person may decide about it.
    fn told(own: &Observation, others: &[MemberView]) -> String {
        let Start::Wait(wait) = decide(&cluster(3), AutoRecovery::Provable, &member(1), own, others) else { panic!() };
        let views: Vec<MemberView> = others.iter().cloned().chain([seen(own.clone())]).collect();
        let last = last_resort(&cluster(3), &views, wait.no_proof().unwrap());
        format!("{wait}. {}", last.map_or(String::new(), |last| last.to_string()))
    }

    #[test]
    // D8: whoever is started one after the other is not asked what to give up.
    fn d8_a_member_that_bosh_is_yet_to_start_is_nothing_to_give_up() {
        let waits = |seconds| {
            down(1, 9).with(|o| {
                if let SupervisorSight::Present(s) = &mut o.supervisor {
                    s.phase_seconds = seconds;
                }
            })
        };
        let idle = |n| MemberView { galera_port: Some(PortAnswer::Refused), ..refused(n) };
        let rows = [
            (5, idle(2), false, "its VM is there, and BOSH starts it in a moment"),
            (60, idle(2), true, "it was not started"),
            (5, silent(2), true, "its VM is gone"),
        ];
        every(rows, |(seconds, other, told, why)| {
            let others = [seen(down(0, 8)), other];
            let found = super::tests::told(&waits(seconds), &others);
            assert_eq!(found.contains("--accept-missing"), told, "{why}: {found}");
        });
        let parted = |o: Observation| seen(o.of_history(5));
        let rows = [
            (
                vec![seen(waits(60).without_supervisor()), parted(down(2, 9).without_supervisor())],
                false,
                "all were killed",
            ),
            (vec![seen(waits(5)), parted(down(2, 9).without_supervisor())], false, "one is back already"),
            (vec![seen(waits(60)), parted(down(2, 9).without_supervisor())], true, "the other one was not started"),
            (
                vec![seen(waits(60)), seen(waits(5).unfound_after(1)), parted(down(2, 9).without_supervisor())],
                false,
                "it is looked for again in a moment",
            ),
            (
                vec![seen(waits(60)), seen(waits(5).unfound_after(9)), parted(down(2, 9).without_supervisor())],
                true,
                "it is looked for again every 30 s, for ever",
            ),
        ];
        every(rows, |(views, told, why)| {
            let no = NoProof::NoSupervisor(vec!["mysql/2".into()]);
            let found = last_resort(&cluster(2), &views, &no);
            assert_eq!(matches!(found, Some(LastResort::Force { .. })), told, "{why}");
        });
    }

    #[test]
    fn whoever_is_told_a_command_is_told_what_it_gives_up() {
        let torn = down(1, 9).bounded().with(|o| {
            let at_most = o.position.at_most();
            o.position = Standing::Unknown { why: Unknown::NotOnDisk, detail: "not on disk yet".into(), at_most };
        });
        let rows = [
            (
                vec![seen(down(0, 8)), seen(down(1, 9)), silent(2)],
                "The cluster loses from mysql/2: whatever it committed",
                "not seen",
            ),
            (vec![seen(torn), silent(0), silent(2)], "Note: a full copy (SST) may have left torn files", "torn"),
        ];
        every(rows, |(views, told, why)| {
            let found = last_resort(&cluster(3), &views, &NoProof::NoData).unwrap().to_string();
            assert!(found.contains(told), "{why}: {found}");
        });
    }

    #[test]
    fn a_wait_says_for_whom_and_what_a_person_can_do() {
        let others = [seen(down(0, 8)), silent(2)];
        let found = told(&down(1, 9), &others);
        for words in [
            "stands at",
            "not reachable: mysql/2 (its agent does not answer",
            "; reachable: mysql/0",
            "bin/run --node mysql/1 --accept-missing mysql/2",
        ] {
            assert!(found.contains(words), "{words}: {found}");
        }
    }

    #[test]
    fn nobody_is_advised_to_force_a_first_deploy() {
        let emptied = empty(0).remembers(remembering(&[(1, 0)])).unknown(Unknown::DataGone);
        let rows = [(empty(0), false, "the designated one begins"), (emptied, true, "there was a cluster")];
        every(rows, |(first, advised, why)| {
            let views = [first, empty(1), empty(2)].map(seen);
            assert_eq!(last_resort(&cluster(3), &views, &NoProof::NoData).is_some(), advised, "{why}");
        });
    }
}
