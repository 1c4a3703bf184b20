//! What may fail. Each failure comes at one moment, and without a clean stop.

use super::today::Today;

/// What kind of failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// One VM loses power.
    Vm,
    /// One VM is lost with its persistent disk.
    Disk,
    /// All VMs of an availability zone lose power.
    Zone,
    /// An availability zone is cut off from the others.
    ZoneCut,
    /// Two VMs lose power.
    Pair,
    /// No VM reaches another one.
    Network,
    /// All VMs lose power.
    Power,
    /// The same, and one disk is lost with it.
    PowerAndDisk,
}

/// One failure.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    /// Its kind.
    pub kind: Kind,
    /// The instances, or the zone, by which it differs from others of its kind.
    pub of: Vec<String>,
    /// Who is off while it lasts.
    pub off: Vec<String>,
    /// Who comes back with an empty disk.
    pub emptied: Vec<String>,
    /// Those that run meanwhile, in groups that reach each other; a zone that is cut off first.
    pub sides: Vec<Vec<String>>,
}

/// All that are forecast.
pub(super) fn all(today: &Today) -> Vec<Failure> {
    let all = today.all();
    let but = |those: &[String]| -> Vec<String> { all.iter().filter(|name| !those.contains(name)).cloned().collect() };
    let off = |kind, of: &[String], off: &[String]| {
        let sides = Some(but(off)).filter(|rest| !rest.is_empty()).into_iter().collect();
        Failure { kind, of: of.to_vec(), off: off.to_vec(), emptied: Vec::new(), sides }
    };
    let emptied = |failure: Failure| Failure { emptied: failure.of.clone(), ..failure };
    let cut = |kind, of: &[String], sides| Failure { sides, ..off(kind, of, &[]) };
    let disks = || today.serving().map(|o| std::slice::from_ref(&o.member.name));

    let mut found: Vec<Failure> = today.voters.chunks(1).map(|one| off(Kind::Vm, one, one)).collect();
    found.extend(disks().map(|one| emptied(off(Kind::Disk, one, one))));
    if all.len() == 1 {
        return found;
    }
    let zones = today.cluster.zones();
    let zones = || zones.iter().map(|(zone, there)| (std::slice::from_ref(zone), there));
    found.extend(zones().map(|(zone, there)| off(Kind::Zone, zone, there)));
    let apart = zones().filter(|(_, there)| there.len() < all.len());
    found.extend(apart.map(|(zone, there)| cut(Kind::ZoneCut, zone, vec![there.clone(), but(there)])));
    for (at, one) in today.voters.iter().enumerate() {
        let pairs = today.voters.iter().skip(at + 1).map(|other| [one.clone(), other.clone()]);
        found.extend(pairs.map(|pair| off(Kind::Pair, &pair, &pair)));
    }
    found.push(cut(Kind::Network, &[], all.chunks(1).map(<[String]>::to_vec).collect()));
    found.push(off(Kind::Power, &[], &all));
    found.extend(disks().map(|one| emptied(off(Kind::PowerAndDisk, one, &all))));
    found
}
