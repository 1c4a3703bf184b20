//! Maintenance beside the diagnosis: it never changes what is wrong, only what happens by itself.

use super::advice::{Advice, Automatic, Prevented, Step};
use super::codes::ClusterCode;
use super::facts::Look;
use super::{MemberCode, Warning, diagnose};
use crate::cluster::diagnosis::is_well;
use crate::cluster::last_resort::LastResort;
use crate::cluster::maintenance::{Act, By, Mode, Notice, Scope, all_lifted, left_undone, may, may_start};
use crate::cluster::observation::Observation;

fn mode(look: &Look) -> Mode {
    Mode::of(look.seen.iter().copied())
}

/// The advice of the code, and that nothing of it happens by itself, where that is so.
pub(super) fn advice(look: &Look, code: ClusterCode, advice: Advice) -> Advice {
    let mode = mode(look);
    let kept = may(Act::Begin, By::Itself, "", &mode).is_err();
    if !kept || code == ClusterCode::Healthy {
        return advice;
    }
    let otherwise = diagnose(look.cluster, &all_lifted(look.views));
    let advice = if otherwise.code == code { otherwise.advice } else { advice };
    let first = [vec![Step::EndMaintenance(mode.on())], by_name(look, &mode), advice.first].concat();
    let last_resort = advice.last_resort.map(LastResort::in_maintenance);
    Advice { automatic: Automatic::Nothing, prevented_by: Some(Prevented::Maintenance), first, last_resort, ..advice }
}

/// What a person does without ending it: beside a primary component members are let start, and nothing is bootstrapped.
fn by_name(look: &Look, mode: &Mode) -> Vec<Step> {
    if look.nobody_primary() {
        return vec![Step::ChooseInMaintenance];
    }
    // A start helps nobody whose data keeps it out.
    let refuses = |code| matches!(code, MemberCode::AheadOfCluster | MemberCode::OtherHistory);
    let kept_out = |o: &Observation| look.members.iter().any(|m| m.name == o.member.name && refuses(m.code));
    let stay = look.names(|o| o.process.is_none() && !kept_out(o) && may_start(o, mode).is_err());
    if stay.is_empty() { Vec::new() } else { vec![Step::LetStart(stay)] }
}

pub(super) fn warnings(look: &Look) -> Vec<Warning> {
    let mode = mode(look);
    // By the latest of the members' clocks.
    let now = look.seen.iter().map(|o| o.maintenance.now).max().unwrap_or_default();
    let mut found = Vec::new();
    for notice in mode.notices().all().filter(|n| n.is_on()) {
        found.push(Warning::Maintenance(notice.clone()));
        found.extend(notice.expired(now).then(|| Warning::MaintenanceExpired(notice.clone(), now)));
    }
    found.extend(mode.notices().all().filter_map(|notice| inconsistent(look, notice)));
    let unreadable = mode.unreadable().iter().cloned();
    found.extend(unreadable.map(|(name, why)| Warning::MaintenanceUnreadable(name, why)));
    let well = |name: &str| is_well(&look.members, name);
    found.extend(left_undone(look.views, well).into_iter().map(Warning::Unfinished));
    found
}

/// Members hear of each other within seconds; what stays so is worth a look.
fn inconsistent(look: &Look, newest: &Notice) -> Option<Warning> {
    let says = |o: &Observation, scope: &Scope| o.maintenance.notices.of(scope).is_some_and(Notice::is_on);
    let readable = look.names(|o| o.maintenance.unreadable.is_none());
    let differ = look.names(|o| o.maintenance.unreadable.is_none() && says(o, &newest.scope) != newest.is_on());
    (!differ.is_empty()).then(|| Warning::MaintenanceDiffers {
        scope: newest.scope.clone(),
        on: newest.is_on(),
        agree: readable.len() - differ.len(),
        seen: look.seen.len(),
        differ,
    })
}
