//! What may fail. Each failure comes at one moment, and without a clean stop.

use super::baseline::ForecastBaseline;

/// What kind of failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FailureKind {
    /// One VM loses power.
    VmPowerLoss,
    /// One VM is lost with its persistent disk.
    DiskLoss,
    /// All VMs of an availability zone lose power.
    AzPowerLoss,
    /// An availability zone is cut off from the others.
    AzPartition,
    /// Two VMs lose power.
    TwoVmPowerLoss,
    /// No VM reaches another one.
    FullPartition,
    /// All VMs lose power.
    TotalPowerLoss,
    /// The same, and one disk is lost with it.
    TotalPowerAndDiskLoss,
}

impl FailureKind {
    /// For programs.
    pub fn as_str(self) -> &'static str {
        match self {
            FailureKind::VmPowerLoss => "vm",
            FailureKind::DiskLoss => "disk",
            FailureKind::AzPowerLoss => "az",
            FailureKind::AzPartition => "az_cut",
            FailureKind::TwoVmPowerLoss => "pair",
            FailureKind::FullPartition => "network",
            FailureKind::TotalPowerLoss => "power",
            FailureKind::TotalPowerAndDiskLoss => "power_and_disk",
        }
    }
}

/// One failure.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailureScenario {
    /// Its kind.
    pub kind: FailureKind,
    /// The instances, or the zone, by which it differs from others of its kind.
    pub targets: Vec<String>,
    /// Who is off while it lasts.
    pub powered_off: Vec<String>,
    /// Who comes back with an empty disk.
    pub lost_disks: Vec<String>,
    /// Those that run meanwhile, in groups that reach each other; a zone that is cut off first.
    pub partitions: Vec<Vec<String>>,
}

/// All that are forecast.
pub(super) fn all_scenarios(baseline: &ForecastBaseline) -> Vec<FailureScenario> {
    let all = baseline.instance_names();
    let all_except =
        |excluded: &[String]| -> Vec<String> { all.iter().filter(|name| !excluded.contains(name)).cloned().collect() };
    let off = |kind, targets: &[String], off: &[String]| {
        let partitions = Some(all_except(off)).filter(|rest| !rest.is_empty()).into_iter().collect();
        FailureScenario {
            kind,
            targets: targets.to_vec(),
            powered_off: off.to_vec(),
            lost_disks: Vec::new(),
            partitions,
        }
    };
    let with_disk_loss = |failure: FailureScenario| FailureScenario { lost_disks: failure.targets.clone(), ..failure };
    let partition = |kind, targets: &[String], partitions| FailureScenario { partitions, ..off(kind, targets, &[]) };
    let disks = || baseline.voting_members().map(|o| std::slice::from_ref(&o.member.name));

    let mut scenarios: Vec<FailureScenario> =
        baseline.voters.chunks(1).map(|instance| off(FailureKind::VmPowerLoss, instance, instance)).collect();
    scenarios.extend(disks().map(|instance| with_disk_loss(off(FailureKind::DiskLoss, instance, instance))));
    if all.len() == 1 {
        return scenarios;
    }
    let zones = baseline.cluster.members_by_az();
    let zones = || zones.iter().map(|(zone, in_zone)| (std::slice::from_ref(zone), in_zone));
    scenarios.extend(zones().map(|(zone, in_zone)| off(FailureKind::AzPowerLoss, zone, in_zone)));
    let separable = zones().filter(|(_, in_zone)| in_zone.len() < all.len());
    scenarios.extend(
        separable.map(|(zone, in_zone)| {
            partition(FailureKind::AzPartition, zone, vec![in_zone.clone(), all_except(in_zone)])
        }),
    );
    for (index, instance) in baseline.voters.iter().enumerate() {
        let pairs = baseline.voters.iter().skip(index + 1).map(|other| [instance.clone(), other.clone()]);
        scenarios.extend(pairs.map(|pair| off(FailureKind::TwoVmPowerLoss, &pair, &pair)));
    }
    scenarios.push(partition(FailureKind::FullPartition, &[], all.chunks(1).map(<[String]>::to_vec).collect()));
    scenarios.push(off(FailureKind::TotalPowerLoss, &[], &all));
    scenarios.extend(disks().map(|instance| with_disk_loss(off(FailureKind::TotalPowerAndDiskLoss, instance, &all))));
    scenarios
}
