//! What should be known besides the diagnosis: the structure of the cluster, and dangers that are none yet.

use std::collections::BTreeSet;
use std::time::Duration;

use super::cluster_rules::differing;
use super::codes::ClusterCode;
use super::facts::{Look, disk_fault, said, slow_disk};
use super::warning::Absence;
use super::{MemberCode, Warning, fitness, maintained};
use crate::cluster::arbitration::ArbitratorWord;
use crate::cluster::backup::protection::Protection;
use crate::cluster::lineage::one_past;
use crate::cluster::observation::{ABANDONED, File, KEPT, MemberView, Observation};
use crate::cluster::schema;
use crate::galera::log_lines::LogKind;
use crate::galera::moment::Moment;
use crate::galera::position::OneHistory;

pub(super) fn of(look: &Look, diagnosis: ClusterCode) -> Vec<Warning> {
    [
        structure(look),
        vms(look),
        servers(look),
        network(look, diagnosis),
        galera(look),
        backups(look),
        maintained::warnings(look),
        fitness::warnings(look),
    ]
    .concat()
}

fn structure(look: &Look) -> Vec<Warning> {
    let mut found = Vec::new();
    let members = look.expected();
    let ours = members + look.cluster.arbitrators.len();
    if members == 1 {
        found.push(Warning::SingleNode);
    } else if ours.is_multiple_of(2) {
        found.push(Warning::EvenSized(ours));
    }
    if look.primary().is_some_and(|p| p.size + p.arbitrators == 2) {
        found.push(Warning::OneMoreLoss);
    }
    let absent: Vec<Absence> = look.cluster.arbitrators.iter().filter_map(|a| absent(look, &a.name)).collect();
    found.extend((!absent.is_empty()).then_some(Warning::ArbitratorsAbsent(absent)));
    let group = look.seen.iter().filter_map(|o| o.wsrep.as_ref()).filter(|w| w.is_primary()).map(|w| w.cluster_size);
    if let Some(group) = group.min().filter(|size| usize::try_from(*size).is_ok_and(|size| size > ours)) {
        found.push(Warning::Stranger { group, ours });
    }
    let zones: BTreeSet<Option<&str>> = look.cluster.members.iter().map(|m| m.az.as_deref()).collect();
    if let (true, 1, Some(Some(zone))) = (members > 1, zones.len(), zones.first()) {
        found.push(Warning::AllInZone((*zone).to_owned()));
    }
    let differ = differing(look);
    if !look.nobody_primary() && !differ.is_empty() {
        found.push(Warning::Differ(differ));
    }
    found
}

fn vms(look: &Look) -> Vec<Warning> {
    /// So many days before its end a certificate is warned of: the time for a change in three deployments.
    const SOON: i64 = 30;
    let mut found = Vec::new();
    let mut about = |names: Vec<String>, warning: fn(Vec<String>) -> Warning| {
        found.extend((!names.is_empty()).then(|| warning(names)));
    };
    let full = look.names(|o| disk_fault(o).is_some());
    about(if full.len() > 1 { full } else { Vec::new() }, Warning::SeveralDisksFull);
    about(
        look.names(|o| disk_fault(o).is_none() && o.host.free_bytes.is_some_and(|free| free < ENOUGH)),
        Warning::DiskNearlyFull,
    );
    about(look.names(|o| o.process.is_some() && o.supervisor.present().is_none()), Warning::Unsupervised);
    let slow = look.seen.iter().filter(|o| disk_fault(o).is_none());
    let slow: Vec<(String, u64)> = slow.filter_map(|o| Some((o.member.name.clone(), slow_disk(o)?))).collect();
    found.extend((!slow.is_empty()).then_some(Warning::SlowDisk(slow)));
    let ends = |o: &&Observation| o.host.certificate.clone().filter(|it| it.days_left < SOON);
    if let Some(first) = look.seen.iter().filter_map(ends).min_by_key(|it| it.days_left) {
        let at = look.names(|o| o.host.certificate.as_ref() == Some(&first));
        found.push(Warning::CertificateEnds(first, at));
    }
    let ours: BTreeSet<&str> = look.seen.iter().map(|o| o.member.version.as_str()).collect();
    let galeras: BTreeSet<&str> =
        look.seen.iter().filter_map(|o| o.wsrep.as_ref()).map(|w| w.provider_version.as_str()).collect();
    for (of_galera, versions) in [(false, ours), (true, galeras)] {
        if versions.len() > 1 {
            let versions = versions.into_iter().map(str::to_owned).collect();
            found.push(Warning::MixedVersions { of_galera, versions });
        }
    }
    found
}

/// What the servers' past and their logs tell.
fn servers(look: &Look) -> Vec<Warning> {
    /// Once is a mishap.
    const OFTEN: u32 = 3;
    let mut found = Vec::new();
    let name = |o: &Observation| o.member.name.clone();
    let dies = look.seen.iter().filter(|o| o.deaths.last_hour >= OFTEN);
    found.extend(dies.map(|o| Warning::Dies(name(o), o.deaths.clone())));
    let daily = look.seen.iter().filter(|o| o.deaths.last_hour < OFTEN && o.past.deaths >= OFTEN as usize);
    found.extend(daily.map(|o| Warning::DiesDaily(name(o), o.past.deaths)));
    let differs = look.seen.iter().filter_map(|o| Some((o, said(o, LogKind::DdlDiffers)?)));
    let elsewhere = differs.filter(|(_, line)| look.seen.iter().any(|other| carried_out(other, line)));
    found.extend(elsewhere.map(|(o, line)| Warning::DdlDiffers(name(o), line.to_owned())));
    found.extend(Some(schema::differing(&look.seen)).filter(|groups| !groups.is_empty()).map(Warning::SchemasDiffer));
    let fell = look.seen.iter().filter_map(|o| Some((o, o.supervisor.present()?.fell_back?)));
    found.extend(fell.map(|(o, fell)| Warning::FellBack(name(o), fell)));
    for member in look.seen.iter().filter(|o| !o.kept_aside.is_empty()) {
        let marked = |what: &str| {
            let of = |path: &&String| path.contains(&format!(".{what}"));
            member.kept_aside.iter().filter(of).cloned().collect()
        };
        found.push(Warning::KeptAside { member: name(member), abandoned: marked(ABANDONED), kept: marked(KEPT) });
    }
    // While the sync of this boot goes on, nothing is wrong.
    let torn = look.names(|o| o.process.is_some() && o.memory.copy_may_be_torn(o.member.boot_id.parse().ok()));
    found.extend((!torn.is_empty()).then_some(Warning::CopyNotOnDisk(torn)));
    found
}

/// Whether a member lived when another one wrote this line about a DDL that failed there, and did not fail in the same
/// way.
fn carried_out(of: &Observation, line: &str) -> bool {
    let failure = |line: &str| line.split_once("Ignoring error").map(|(_, what)| what.to_owned());
    let same = said(of, LogKind::DdlDiffers).and_then(failure) == failure(line);
    let began = Moment::parse(&of.at).zip(of.process_seconds).map(|(at, age)| at.before(Duration::from_secs(age)));
    let when = Moment::of_line(line).map(|(when, _)| when);
    !same && began.zip(when).is_some_and(|(began, when)| began <= when)
}

/// Why an expected arbitrator does not vote. Any member that sees it vote is enough.
fn absent(look: &Look, name: &str) -> Option<Absence> {
    let words = || look.seen.iter().flat_map(|o| o.arbitrators.iter().filter(|w| w.name == name));
    if words().any(ArbitratorWord::votes) {
        return None;
    }
    let absence = |seen: bool, why: &str| Absence { name: name.to_owned(), seen, why: why.to_owned() };
    let said = words().find_map(|w| Some(absence(true, &w.seen.as_ref()?.detail)));
    said.or_else(|| words().find_map(|w| Some(absence(false, w.why_unseen.as_ref()?))))
}

/// Below this many bytes a disk is nearly full.
pub(super) const ENOUGH: u64 = 512 * 1024 * 1024;

fn network(look: &Look, diagnosis: ClusterCode) -> Vec<Warning> {
    let mut found = Vec::new();
    let unseen: BTreeSet<Option<String>> = look.unseen.iter().map(|v| v.member.az.clone()).collect();
    if let (true, 1, Some(Some(zone))) = (look.unseen.len() > 1 && !look.seen.is_empty(), unseen.len(), unseen.first())
    {
        found.push(Warning::ZoneUnseen(zone.clone()));
    }
    let relayed = |v: &MemberView| Some((v.member.name.clone(), v.relayed_by.clone()?));
    let relayed: Vec<(String, String)> = look.views.iter().filter_map(relayed).collect();
    found.extend((!relayed.is_empty()).then_some(Warning::NotFromHere(relayed)));
    let links = look.cut_links();
    // Where that is the diagnosis, it is its evidence.
    if !links.is_empty() && diagnosis != ClusterCode::AllNonPrimaryPartitioned {
        found.push(Warning::LinksCut(links));
    }
    found
}

fn galera(look: &Look) -> Vec<Warning> {
    let mut found = Vec::new();
    let ignores = |option: &str| {
        look.names(|o| o.wsrep.as_ref().is_some_and(|w| w.quorum_ignored.iter().any(|ignored| ignored == option)))
    };
    let (both, without) = (ignores("pc.ignore_sb"), ignores("pc.ignore_quorum"));
    found.extend((!both.is_empty()).then_some(Warning::IgnoresSplitBrain(both)));
    found.extend((!without.is_empty()).then_some(Warning::IgnoresQuorum(without)));
    if look.primary_members().any(|(_, w)| !w.evs_evict_list.is_empty()) {
        found.push(Warning::Evicted);
    }
    let serving = || look.primary_members().filter(|(_, wsrep)| wsrep.is_synced()).map(|(o, _)| o);
    found.extend(serving().find_map(|one| {
        let other = serving().find(|other| one_past([&one.memory.lineage, &other.memory.lineage]).is_err())?;
        Some(Warning::LineagesDiffer(one.member.name.clone(), other.member.name.clone()))
    }));
    let stale = look.coded(|code| code == MemberCode::StaleMember);
    if look.primary().is_some() && !stale.is_empty() {
        found.push(Warning::BeyondIst(stale));
    }
    found.extend(look.names(|o| suspicious(look, o)).into_iter().map(Warning::SafeToBootstrap));
    found
}

/// Nothing where job `backup` is not used: another program may take them.
fn backups(look: &Look) -> Vec<Warning> {
    let Some(all) = Protection::of(look.seen.iter().copied()) else { return Vec::new() };
    let said = || all.said.iter().map(|(name, it)| ((*name).to_owned(), *it));
    let failures: Vec<_> = said().filter_map(|(name, it)| Some((name, it.failures.first()?.clone()))).collect();
    let shipping = said().map(|(name, it)| (name, it.shipping.clone())).collect();
    let unknown = look.primary().and_then(|primary| all.of_unknown_past(&primary.lineage));
    let ahead = || all.ahead().map(|it| Warning::BackupAhead(it.name.clone()));
    let found = [
        unknown.map(|it| Warning::BackupOfUnknownData(it.name.clone())).or_else(ahead),
        (!all.is_proven()).then(|| Warning::NoProvenBackup(all.proven_seconds())),
        (!failures.is_empty()).then_some(Warning::BackupFailing(failures)),
        all.logs_behind().map(|seconds| Warning::LogShippingBehind(seconds, shipping)),
    ];
    found.into_iter().flatten().collect()
}

/// A flag on the nil history is what Galera leaves behind; one with a position below another's means that
/// the cluster went on elsewhere.
fn suspicious(look: &Look, of: &Observation) -> bool {
    let File::Present(grastate) = &of.disk.grastate else { return false };
    let placed = look.seen.iter().filter_map(|o| Some((o.member.name.as_str(), o.position.position()?)));
    let ahead = match (OneHistory::of(placed), of.position.position()) {
        (Ok(history), Some(own)) => history.highest() > own.seqno(),
        _ => false,
    };
    grastate.safe_to_bootstrap && of.process.is_none() && (!grastate.validly_safe() || ahead)
}
