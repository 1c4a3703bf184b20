//! Failure scenarios covered by the forecast. Each failure is instantaneous, without a clean shutdown.

use super::baseline::ForecastBaseline;

/// Category of a simulated failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FailureKind {
    VmPowerLoss,
    /// One VM is lost together with its persistent disk.
    DiskLoss,
    AzPowerLoss,
    /// One availability zone loses its network connection to the others.
    AzPartition,
    TwoVmPowerLoss,
    /// The network fails completely, so that every VM is isolated.
    FullPartition,
    TotalPowerLoss,
    /// All VMs lose power, and one persistent disk is lost.
    TotalPowerAndDiskLoss,
}

impl FailureKind {
    /// Returns the identifier of this failure kind in machine-readable output.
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

/// One concrete failure to simulate: the instances that lose power or their disk, and how the rest is partitioned.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailureScenario {
    pub kind: FailureKind,
    /// The instances or the AZ that distinguish this scenario from others of the same kind.
    pub targets: Vec<String>,
    pub powered_off: Vec<String>,
    /// Members that come back with an empty persistent disk.
    pub lost_disks: Vec<String>,
    /// Instances that keep running, grouped by connectivity. A partitioned AZ is the first group.
    pub partitions: Vec<Vec<String>>,
}

/// Returns every failure scenario for this cluster, grouped by kind.
pub(super) fn all_failure_scenarios(baseline: &ForecastBaseline) -> Vec<FailureScenario> {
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
