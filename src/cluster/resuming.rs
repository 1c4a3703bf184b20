//! How maintenance ends: what would happen by itself then, and whether that is nothing (H9).

use super::maintenance::{Mode, Notice, Notices, Says, Scope, all_with};
use crate::cluster::bootstrap::Proof;
use crate::cluster::diagnosis::is_well;
use crate::cluster::diagnosis::{ClusterCode, ClusterFinding, Diagnosis, MemberCode, MemberDiagnosis, diagnose};
use crate::cluster::member::{Cluster, Member};
use crate::cluster::observation::{MemberView, Observation};
use crate::cluster::start::{AutoRecovery, ByItself, Start, WentOn, decide, without_primary};

/// What a member would do by itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Planned {
    /// The member.
    pub member: String,
    /// What.
    pub what: Would,
}

/// What a member would do by itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Would {
    /// Start, in this way.
    Start(Start),
    /// Bring the cluster back on this proof.
    Recover(Proof),
    /// Stop its `mariadbd`, and decide anew: others went on without it.
    GiveUp(WentOn),
}

/// Who ended a maintenance, where no person did. It travels as the sentence that it is in `words`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EndedBy {
    /// Its time is over, and all is well.
    Time,
}

/// Why a maintenance may not end without anybody deciding.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NotOver {
    /// The cluster is not well.
    Cluster(Box<ClusterFinding>),
    /// The member is not well.
    Member(Box<MemberDiagnosis>),
    /// There is no member of this name.
    NoMember(String),
    /// Something would happen.
    Would(Box<Planned>),
}

/// What members would do by themselves if this scope were not in maintenance: the same decisions that they make.
pub fn plan(cluster: &Cluster, auto: AutoRecovery, views: &[MemberView], without: &Scope) -> Vec<Planned> {
    let mode = Mode::of(views.iter().filter_map(MemberView::seen));
    let over = Notice {
        epoch: mode.notices().next_epoch(without),
        says: Says::Off { by: String::new(), at: 0 },
        scope: without.clone(),
        undone: Vec::new(),
    };
    let views = all_with(views, &mode.notices().clone().with(over));
    let seen = views.iter().filter_map(MemberView::seen);
    seen.filter_map(|own| {
        let me = cluster.member(&own.member.name)?;
        let others: Vec<MemberView> = views.iter().filter(|v| v.member.name != me.name).cloned().collect();
        Some(Planned { member: me.name.clone(), what: would(cluster, auto, me, own, &others)? })
    })
    .collect()
}

fn would(
    cluster: &Cluster,
    auto: AutoRecovery,
    me: &Member,
    own: &Observation,
    others: &[MemberView],
) -> Option<Would> {
    let supervisor = own.supervisor.present()?;
    if supervisor.hold.is_some() {
        return None;
    }
    if own.process.is_none() {
        return match decide(cluster, auto, me, own, others) {
            Start::Wait(_) | Start::Refuse(_) => None,
            acts => Some(Would::Start(acts)),
        };
    }
    if !own.lives_without_quorum() {
        return None;
    }
    match without_primary(cluster, auto, me, own, others) {
        ByItself::Begin(proof) => Some(Would::Recover(proof)),
        ByItself::End(others) => Some(Would::GiveUp(others)),
        ByItself::Wait(_) => None,
    }
}

/// Whether this scope's maintenance may end without anybody deciding: all is well, and nothing would happen.
pub fn ready_to_end(scope: &Scope, found: &Diagnosis, plan: &[Planned]) -> Result<(), NotOver> {
    match scope {
        Scope::Cluster if found.code != ClusterCode::Healthy => {
            return Err(NotOver::Cluster(Box::new(found.finding.clone())));
        }
        Scope::Cluster => {}
        Scope::Member(name) => match found.members.iter().find(|m| m.name == *name) {
            None => return Err(NotOver::NoMember(name.clone())),
            Some(member) if member.code != MemberCode::MemberOk => {
                return Err(NotOver::Member(Box::new(member.clone())));
            }
            Some(_) => {}
        },
    }
    plan.first().map_or(Ok(()), |first| Err(NotOver::Would(Box::new(first.clone()))))
}

/// What is over by itself: a maintenance whose time has come while all is well, and what was left undone by
/// members that are well again. The notices as they then are, none if nothing changes.
pub fn tidied(cluster: &Cluster, auto: AutoRecovery, views: &[MemberView], now: u64) -> Option<Notices> {
    let mode = Mode::of(views.iter().filter_map(MemberView::seen));
    if !mode.unreadable().is_empty() {
        return None;
    }
    let found = diagnose(cluster, views);
    let well = |name: &str| is_well(&found.members, name);
    let after = mode.notices().all().fold(mode.notices().clone(), |notices, notice| {
        let mut after = notice.clone();
        after.undone.retain(|u| !well(&u.member));
        if notice.expired(now)
            && ready_to_end(&notice.scope, &found, &plan(cluster, auto, views, &notice.scope)).is_ok()
        {
            after.says = Says::Off { by: EndedBy::Time.to_string(), at: now };
        }
        if after == *notice {
            return notices;
        }
        after.epoch += 1;
        notices.with(after)
    });
    (after != *mode.notices()).then_some(after)
}
