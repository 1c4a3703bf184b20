//! Rules that raise warnings about the topology, VMs, servers, network and Galera settings.

use std::collections::BTreeSet;

use galera::position::ComparablePositions;
use galera::timestamp::Timestamp;
use protocol::format::group_by_key;
use protocol::supervisor::activity_text::SEEDING_FAILED_PREFIX;
use protocol::types::arbitrator::ArbitratorPollResult;
use protocol::types::datadir::{ABANDONED_PREFIX, FileState, QUARANTINE_PREFIX};
use protocol::types::disk_usage::DiskSpace;
use protocol::types::epoch::merge_epoch_histories;
use protocol::types::observation::{Observation, PeerStatus, SupervisorPollResult};

use super::cluster_finding::ClusterFinding;
use super::cluster_rules::find_config_mismatches;
use super::cluster_snapshot::{ClusterSnapshot, datadir_full_or_write_fault, slow_disk_write_ms};
use super::member_finding::MemberFinding;
use super::warning::{AbsentArbitrator, ClusterWarning};
use super::{backup_rules, data_difference_rules, maintenance, risk_rules, workload_rules};

pub(super) fn collect_warnings(snapshot: &ClusterSnapshot, finding: &ClusterFinding) -> Vec<ClusterWarning> {
    [
        data_difference_rules::difference_warnings(snapshot, finding.code()),
        workload_rules::workload_warnings(snapshot),
        topology_warnings(snapshot),
        vm_warnings(snapshot),
        server_warnings(snapshot),
        network_warnings(snapshot, finding),
        galera_warnings(snapshot),
        backup_rules::backup_warnings(snapshot),
        maintenance::maintenance_warnings(snapshot),
        risk_rules::risk_warnings(snapshot),
    ]
    .concat()
}

fn topology_warnings(snapshot: &ClusterSnapshot) -> Vec<ClusterWarning> {
    let mut warnings = Vec::new();
    let members = snapshot.expected_member_count();
    let expected_size = members + snapshot.cluster.arbitrators.len();
    if members == 1 {
        warnings.push(ClusterWarning::SingleNode);
    } else if expected_size.is_multiple_of(2) {
        warnings.push(ClusterWarning::EvenSizedCluster(expected_size));
    }
    if snapshot.primary_component().is_some_and(|p| p.data_member_count + p.arbitrator_count == 2) {
        warnings.push(ClusterWarning::QuorumAtRisk);
    }
    let absent: Vec<AbsentArbitrator> =
        snapshot.cluster.arbitrators.iter().filter_map(|a| check_arbitrator_absent(snapshot, &a.name)).collect();
    warnings.extend((!absent.is_empty()).then_some(ClusterWarning::ArbitratorAbsent(absent)));
    let group = snapshot
        .observations
        .iter()
        .filter_map(|o| o.wsrep.as_ref())
        .filter(|w| w.is_primary())
        .map(|w| w.cluster_size);
    if let Some(cluster_size) = group.min().filter(|size| usize::try_from(*size).is_ok_and(|size| size > expected_size))
    {
        warnings.push(ClusterWarning::UnexpectedMember { cluster_size, expected_size });
    }
    let mismatches = find_config_mismatches(snapshot);
    if !snapshot.has_no_primary() && !mismatches.is_empty() {
        warnings.push(ClusterWarning::MembershipConfigMismatch(mismatches));
    }
    warnings
}

fn vm_warnings(snapshot: &ClusterSnapshot) -> Vec<ClusterWarning> {
    /// Days before expiry at which a certificate raises a warning. Leaves time for a rotation, which takes three
    /// deploys.
    const CERTIFICATE_WARNING_DAYS: i64 = 30;
    let mut warnings = Vec::new();
    let mut warn_about = |names: Vec<String>, warning: fn(Vec<String>) -> ClusterWarning| {
        warnings.extend((!names.is_empty()).then(|| warning(names)));
    };
    let full = snapshot.member_names_where(|o| datadir_full_or_write_fault(o).is_some());
    warn_about(if full.len() > 1 { full } else { Vec::new() }, ClusterWarning::SeveralDisksFull);
    let is_hung = |o: &Observation| o.supervisor == SupervisorPollResult::unresponsive();
    warn_about(
        snapshot.member_names_where(|o| o.process.is_some() && o.supervisor.status().is_none() && !is_hung(o)),
        ClusterWarning::SupervisorNotRunning,
    );
    // The supervisor waits for a hung disk, which has its own finding.
    warn_about(
        snapshot.member_names_where(|o| is_hung(o) && o.monitoring.host.datadir_write_error.is_none()),
        ClusterWarning::SupervisorNotResponding,
    );
    let writable = || snapshot.observations.iter().filter(|o| datadir_full_or_write_fault(o).is_none());
    let low_space = |o: &&Observation| {
        let free_bytes = o.monitoring.host.free_bytes.filter(|_| o.monitoring.host.is_disk_nearly_full())?;
        Some((o.member.name.clone(), DiskSpace { free_bytes, usage: o.monitoring.host.disk_usage }))
    };
    let nearly_full: Vec<(String, DiskSpace)> = writable().filter_map(low_space).collect();
    warnings.extend((!nearly_full.is_empty()).then_some(ClusterWarning::DiskNearlyFull(nearly_full)));
    let slow: Vec<(String, u64)> =
        writable().filter_map(|o| Some((o.member.name.clone(), slow_disk_write_ms(o)?))).collect();
    warnings.extend((!slow.is_empty()).then_some(ClusterWarning::SlowDisk(slow)));
    let expiring = |o: &&Observation| {
        o.monitoring
            .host
            .next_expiring_certificate
            .clone()
            .filter(|certificate| certificate.days_left < CERTIFICATE_WARNING_DAYS)
    };
    if let Some(first) =
        snapshot.observations.iter().filter_map(expiring).min_by_key(|certificate| certificate.days_left)
    {
        let holders =
            snapshot.member_names_where(|o| o.monitoring.host.next_expiring_certificate.as_ref() == Some(&first));
        warnings.push(ClusterWarning::CertificateExpiring(first, holders));
    }
    warnings.extend(snapshot.observations.iter().find_map(|o| {
        let reason = o.supervisor.status()?.pending_post_sync.clone()?;
        reason.starts_with(SEEDING_FAILED_PREFIX).then(|| ClusterWarning::SeedingFailed(o.member.name.clone(), reason))
    }));
    let release_versions: BTreeSet<&str> = snapshot.observations.iter().map(|o| o.member.version.as_str()).collect();
    let galera_versions: BTreeSet<&str> =
        snapshot.observations.iter().filter_map(|o| o.wsrep.as_ref()).map(|w| w.provider_version.as_str()).collect();
    for (is_galera_version, versions) in [(false, release_versions), (true, galera_versions)] {
        if versions.len() > 1 {
            let versions = versions.into_iter().map(str::to_owned).collect();
            warnings.push(ClusterWarning::MixedVersions { is_galera_version, versions });
        }
    }
    warnings
}

/// Returns warnings about crashes, schema differences, lost commits, quarantined data and unsynced SSTs.
fn server_warnings(snapshot: &ClusterSnapshot) -> Vec<ClusterWarning> {
    const REPEATED_CRASH_COUNT: u32 = 3;
    let mut warnings = Vec::new();
    let name = |o: &Observation| o.member.name.clone();
    let crashing =
        snapshot.observations.iter().filter(|o| o.monitoring.crashes.last_hour_count >= REPEATED_CRASH_COUNT);
    warnings.extend(crashing.map(|o| ClusterWarning::RepeatedCrashesLastHour(name(o), o.monitoring.crashes.clone())));
    let daily = snapshot.observations.iter().filter(|o| {
        o.monitoring.crashes.last_hour_count < REPEATED_CRASH_COUNT
            && o.monitoring.journal_stats.crashes_last_day >= REPEATED_CRASH_COUNT as usize
    });
    warnings.extend(
        daily.map(|o| ClusterWarning::RepeatedCrashesLastDay(name(o), o.monitoring.journal_stats.crashes_last_day)),
    );
    let regression =
        snapshot.observations.iter().filter_map(|o| Some((o, o.supervisor.status()?.position_regression?)));
    warnings.extend(regression.map(|(o, regression)| ClusterWarning::PositionRegressed(name(o), regression)));
    warnings.extend(quarantine_warnings(snapshot));
    // An fsync that is still running in the current boot is not a fault.
    let unsynced = snapshot.member_names_where(|o| {
        o.process.is_some() && o.member_state.sst_data_may_be_torn(o.member.boot_id.parse().ok())
    });
    warnings.extend((!unsynced.is_empty()).then_some(ClusterWarning::SstNotSynced(unsynced)));
    warnings
}

/// Returns one warning for all members whose data a restore has quarantined, and one for each other member that has
/// quarantined data.
fn quarantine_warnings(snapshot: &ClusterSnapshot) -> Vec<ClusterWarning> {
    let quarantining = snapshot.observations.iter().copied().filter(|o| !o.monitoring.quarantined_dirs.is_empty());
    let mut warnings = Vec::new();
    for (members, backup) in group_by_key(quarantining, restore_that_quarantined_data) {
        if let Some(backup) = backup {
            let members = members.iter().map(|o| o.member.name.clone()).collect();
            warnings.push(ClusterWarning::DataQuarantinedByRestore { backup, members });
            continue;
        }
        warnings.extend(members.into_iter().map(|member| {
            let paths_with_suffix = |suffix: &str| {
                let has_suffix = |path: &&String| path.contains(&format!(".{suffix}"));
                member.monitoring.quarantined_dirs.iter().filter(has_suffix).cloned().collect()
            };
            ClusterWarning::DataQuarantined {
                member: member.member.name.clone(),
                abandoned: paths_with_suffix(ABANDONED_PREFIX),
                quarantined: paths_with_suffix(QUARANTINE_PREFIX),
            }
        }));
    }
    warnings
}

/// Returns the name of the last restored backup if the member's only quarantined directory dates from that restore.
fn restore_that_quarantined_data(observation: &Observation) -> Option<String> {
    /// Longest time after a restore within which a quarantine is attributed to it. A member quarantines its data when
    /// it joins the restored cluster, which is normally within minutes.
    const MAX_DELAY_MILLIS: u64 = 3_600_000;
    let [path] = observation.monitoring.quarantined_dirs.as_slice() else { return None };
    let epoch = observation.member_state.epoch_history.last_backup_restore()?;
    // The name ends with a time such as `2026-12-26T18-43-11-123Z`.
    let (_, suffix) = path.rsplit_once(ABANDONED_PREFIX).or_else(|| path.rsplit_once(QUARANTINE_PREFIX))?;
    let (date, time) = suffix.split_once('T')?;
    let quarantined_at = Timestamp::parse(&format!("{date}T{}", time.replacen('-', ":", 2).replace('-', ".")))?;
    let restored_at = Timestamp::parse(&epoch.created_at)?;
    let is_from_restore = quarantined_at >= restored_at && quarantined_at.millis_since(restored_at) <= MAX_DELAY_MILLIS;
    epoch.restore.as_ref().filter(|_| is_from_restore).map(|restore| restore.backup_name.clone())
}

/// Returns the reason why an arbitrator is not voting, or `None` if any member reports that it is.
fn check_arbitrator_absent(snapshot: &ClusterSnapshot, name: &str) -> Option<AbsentArbitrator> {
    let statuses = || snapshot.observations.iter().flat_map(|o| o.arbitrators.iter().filter(|w| w.name == name));
    if statuses().any(ArbitratorPollResult::is_voting) {
        return None;
    }
    let absence = |is_reachable: bool, reason: &str| AbsentArbitrator {
        name: name.to_owned(),
        is_reachable,
        reason: reason.to_owned(),
    };
    let reported = statuses().find_map(|w| Some(absence(true, &w.status.as_ref()?.detail)));
    reported.or_else(|| statuses().find_map(|w| Some(absence(false, w.unreachable_reason.as_ref()?))))
}

fn network_warnings(snapshot: &ClusterSnapshot, finding: &ClusterFinding) -> Vec<ClusterWarning> {
    let mut warnings = Vec::new();
    let unreachable_zones: BTreeSet<Option<String>> =
        snapshot.unreachable.iter().map(|v| v.member.az.clone()).collect();
    if let (true, 1, Some(Some(zone))) = (
        snapshot.unreachable.len() > 1 && !snapshot.observations.is_empty(),
        unreachable_zones.len(),
        unreachable_zones.first(),
    ) {
        warnings.push(ClusterWarning::AzUnreachable(zone.clone()));
    }
    let relayed = |v: &PeerStatus| Some((v.member.name.clone(), v.relayed_by.clone()?));
    let relayed: Vec<(String, String)> = snapshot.peers.iter().filter_map(relayed).collect();
    warnings.extend((!relayed.is_empty()).then_some(ClusterWarning::ObserverPartitioned(relayed)));
    let links = snapshot.broken_links();
    // `AllNonPrimaryPartitioned` already lists the broken links as its evidence.
    if !links.is_empty() && !matches!(finding, ClusterFinding::AllNonPrimaryPartitioned { .. }) {
        warnings.push(ClusterWarning::PeerLinksDown(links));
    }
    warnings
}

fn galera_warnings(snapshot: &ClusterSnapshot) -> Vec<ClusterWarning> {
    let mut warnings = Vec::new();
    for option in ["pc.ignore_sb", "pc.ignore_quorum"] {
        let members = snapshot.member_names_where(|o| {
            o.wsrep.as_ref().is_some_and(|w| w.quorum_override_options.iter().any(|enabled| enabled == option))
        });
        warnings.extend((!members.is_empty()).then_some(ClusterWarning::QuorumCheckDisabled { option, members }));
    }
    if snapshot.primary_members().any(|(_, w)| !w.evs_evict_list.is_empty()) {
        warnings.push(ClusterWarning::EvictedMembers);
    }
    // All members must agree, because one that is still applying a view change reports the previous size.
    if snapshot.primary_members().next().is_some() && snapshot.primary_members().all(|(_, w)| w.has_custom_weights()) {
        warnings.push(ClusterWarning::CustomQuorumWeights);
    }
    let serving = || snapshot.primary_members().filter(|(_, wsrep)| wsrep.is_synced()).map(|(o, _)| o);
    warnings.extend(serving().find_map(|first| {
        let other = serving().find(|other| {
            merge_epoch_histories([&first.member_state.epoch_history, &other.member_state.epoch_history]).is_err()
        })?;
        Some(ClusterWarning::EpochHistoryMismatch(first.member.name.clone(), other.member.name.clone()))
    }));
    let stale = snapshot.member_names_with_finding(|finding| matches!(finding, MemberFinding::StaleMemberNeedsSst(_)));
    if !stale.is_empty() {
        warnings.push(ClusterWarning::GcacheTooSmallForIst(stale));
    }
    warnings.extend(
        snapshot
            .member_names_where(|o| is_safe_to_bootstrap_suspicious(snapshot, o))
            .into_iter()
            .map(ClusterWarning::SafeToBootstrapSuspicious),
    );
    warnings
}

/// Returns true if a stopped member's `safe_to_bootstrap: 1` cannot be trusted. Galera leaves the flag set in a zeroed
/// `grastate.dat`, and a position behind another member's means that the cluster continued without this member.
fn is_safe_to_bootstrap_suspicious(snapshot: &ClusterSnapshot, observation: &Observation) -> bool {
    let FileState::Present(grastate) = &observation.disk.grastate else { return false };
    let positions =
        snapshot.observations.iter().filter_map(|o| Some((o.member.name.as_str(), o.position_status.position()?)));
    let ahead = match (ComparablePositions::try_from_entries(positions), observation.position_status.position()) {
        (Ok(history), Some(own)) => history.max_seqno() > own.seqno(),
        _ => false,
    };
    grastate.safe_to_bootstrap && observation.process.is_none() && (!grastate.has_valid_safe_to_bootstrap() || ahead)
}
