//! What does no harm today, and hurts at the next failure.

use super::Warning;
use super::facts::{Look, side_fault};
use super::warnings::ENOUGH;
use crate::cluster::observation::Observation;
use crate::cluster::schema::{Odd, Tables};

/// Seconds. Members are not looked at in the same moment: an observation may be 11 s old, and take seconds to come.
const CLOCKS_APART: u64 = 30;
/// Bytes. The kernel moves some pages that nobody uses to swap also where memory is plenty.
const IN_SWAP: u64 = 256 << 20;

pub(super) fn warnings(look: &Look) -> Vec<Warning> {
    let any = |names: Vec<String>| Some(names).filter(|names| !names.is_empty());
    // One that takes no write any more is that member's finding.
    let fills =
        |o: &Observation| side_fault(o).is_none() && o.host.ephemeral_free_bytes.is_some_and(|free| free < ENOUGH);
    let mut found = vec![
        any(look.names(|o| o.reserves.syncs_commits == Some(false))).map(Warning::CommitsNotSynced),
        any(look.names(fills)).map(Warning::EphemeralNearlyFull),
        any(look.names(|o| o.past.oom_kills > 0)).map(Warning::OutOfMemory),
        swap(look),
        any(look.names(|o| o.out)).map(Warning::Out),
    ];
    if look.expected() > 1 {
        found.extend([
            tables(look, |odd| &odd.not_innodb).map(Warning::NotInnoDb),
            tables(look, |odd| &odd.without_pk).map(Warning::WithoutPrimaryKey),
            zone(look),
            window(look).or_else(|| absence(look)),
            clocks(look),
        ]);
    }
    found.into_iter().flatten().collect()
}

/// By the member that has most of them.
fn tables(look: &Look, which: fn(&Odd) -> &Tables) -> Option<Tables> {
    let all = look.seen.iter().filter_map(|o| Some(which(&o.schema.as_ref()?.odd)));
    all.max_by_key(|tables| tables.count).filter(|tables| tables.count > 0).cloned()
}

/// Two votes cannot be spread better, and that all members are in one zone is told by another warning.
fn zone(look: &Look) -> Option<Warning> {
    let of = look.cluster.placed().count();
    let (zone, there) = look.cluster.zones().into_iter().find(|(_, there)| of > 2 && 2 * there.len() >= of)?;
    let all_members = look.cluster.members.iter().all(|m| there.contains(&m.name));
    (!all_members).then_some(Warning::QuorumInZone { zone, votes: there.len(), of })
}

/// Only where a whole gcache was really written within half an hour: a burst of seconds is not projected.
fn window(look: &Look) -> Option<Warning> {
    let measured = look.seen.iter().filter_map(|o| o.reserves.written.zip(o.reserves.gcache_bytes));
    let overrun = measured.filter(|(written, gcache)| written.bytes > *gcache);
    overrun.filter_map(|(written, gcache)| written.fills(gcache)).min().map(Warning::IstWindowShort)
}

fn absence(look: &Look) -> Option<Warning> {
    let absence = look.seen.iter().filter_map(|o| o.past.longest_absence).max()?;
    let steady = |o: &&Observation| o.reserves.written.filter(|it| it.is_steady())?.fills(o.reserves.gcache_bytes?);
    let window = look.seen.iter().filter_map(steady).min()?;
    (window < absence).then_some(Warning::IstWindowBelowAbsence { window, absence })
}

fn swap(look: &Look) -> Option<Warning> {
    let all = look.seen.iter().filter_map(|o| Some((o.member.name.clone(), o.host.swapped_bytes?)));
    let much: Vec<(String, u64)> = all.filter(|(_, bytes)| *bytes >= IN_SWAP).collect();
    (!much.is_empty()).then_some(Warning::InSwap(much))
}

fn clocks(look: &Look) -> Option<Warning> {
    let all = || look.seen.iter().filter_map(|o| Some((o.host.clock?, &o.member.name)));
    let ((first, behind), (last, ahead)) = all().min().zip(all().max())?;
    let seconds = last - first;
    (seconds >= CLOCKS_APART).then(|| Warning::ClocksApart { ahead: ahead.clone(), behind: behind.clone(), seconds })
}
