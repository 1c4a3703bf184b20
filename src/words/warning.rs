//! What should be known besides the diagnosis, in a sentence each.

use std::fmt;

use super::backup::protection::age;
use super::{about, alike, names, size};
use crate::cluster::diagnosis::{Absence, Warning};
use crate::cluster::maintenance::moment;
use crate::cluster::schema::Tables;

fn each<T>(all: &[T], told: impl Fn(&T) -> String) -> String {
    all.iter().map(told).collect::<Vec<_>>().join("; ")
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Warning::SingleNode => f.write_str("there is one member: no failure is survived"),
            Warning::EvenSized(votes) => {
                write!(f, "{votes} votes survive no more failures than {}, and half of them is no quorum", votes - 1)
            }
            Warning::OneMoreLoss => {
                f.write_str("two members are primary: if one is lost without a clean stop, the other loses its quorum")
            }
            Warning::ArbitratorsAbsent(all) => f.write_str(&each(all, Absence::to_string)),
            Warning::Stranger { group, ours } => write!(
                f,
                "{group} take part in the group, and the deployment has {ours}: somebody joined who is not of it"
            ),
            Warning::AllInZone(zone) => write!(f, "all members are in availability zone {zone}"),
            Warning::Differ(all) => write!(f, "{}; normal while a deployment runs", each(all, ToString::to_string)),
            Warning::SeveralDisksFull(who) => {
                write!(f, "{}: one cause for all, such as shared storage, is likely", names(who))
            }
            Warning::DiskNearlyFull(who) => write!(f, "less than 512 MiB free: {}", names(who)),
            Warning::SlowDisk(all) => write!(
                f,
                "a small write and its sync: {}; under load all members wait for the slowest",
                each(all, |(name, took)| format!("{name} took {took} ms"))
            ),
            Warning::CommitsNotSynced(who) => write!(
                f,
                "innodb_flush_log_at_trx_commit is not 1 at {}. A power loss of all members loses commits",
                names(who)
            ),
            Warning::EphemeralNearlyFull(who) => {
                write!(f, "less than 512 MiB free for logs or temporary files: {}", names(who))
            }
            Warning::NotInnoDb(tables) => write!(f, "not InnoDB: {tables}. Such rows are not replicated"),
            Warning::WithoutPrimaryKey(tables) => {
                write!(f, "no primary key: {tables}. A large change there can stop all writes")
            }
            Warning::QuorumInZone { zone, votes, of } => {
                write!(f, "availability zone {zone} has {votes} of {of} votes. The cluster stops when it fails")
            }
            Warning::IstWindowShort(seconds) => write!(
                f,
                "the gcache holds the writes of about {}. A member that is away for longer needs an SST",
                about(*seconds)
            ),
            Warning::IstWindowBelowAbsence { window, absence } => write!(
                f,
                "the gcache holds the writes of about {}. A member was away for {} within the last 30 days. That would \
                 need an SST now",
                about(*window),
                about(*absence)
            ),
            Warning::InSwap(all) => write!(
                f,
                "mariadbd is partly in swap: {}. Under load all members wait for the slowest",
                each(all, |(name, bytes)| format!("{} at {name}", size(*bytes)))
            ),
            Warning::OutOfMemory(who) => {
                write!(f, "{}: memory ran out within the last 24 h, and mariadbd was killed", names(who))
            }
            Warning::DiesDaily(member, times) => {
                write!(f, "{member}: mariadbd died {times} times within the last 24 h. Its mariadb.err.log tells why")
            }
            Warning::Out(who) => {
                write!(f, "taken out of service for clients: {}. `galera-ctl member in` there ends that", names(who))
            }
            Warning::ClocksApart { ahead, behind, seconds } => write!(
                f,
                "the clock of {ahead} is about {} ahead of that of {behind}. Check the time service of both",
                about(*seconds)
            ),
            Warning::CertificateEnds(it, who) => {
                write!(f, "{it} ({}): whoever connects after that is refused", names(who))
            }
            Warning::Unsupervised(who) => write!(
                f,
                "mariadbd runs without galera-start on {}: nothing looks after it; `monit start mariadb`",
                names(who)
            ),
            Warning::MixedVersions { of_galera, versions } => {
                write!(f, "versions of {}: {}", if *of_galera { "Galera" } else { "this release" }, names(versions))
            }
            Warning::Dies(member, deaths) => {
                let end = deaths.last_end.as_ref().map_or(String::new(), |end| format!(", last with {end}"));
                write!(
                    f,
                    "{member}: mariadbd died {} times within {} s{end}: its mariadb.err.log and \
                     the kernel's log (OOM) tell why",
                    deaths.last_hour, deaths.within_seconds
                )
            }
            Warning::DdlDiffers(member, line) => write!(
                f,
                "{member} ignored the failure of a DDL that others may have carried out, so its tables may differ: \
                 {line}"
            ),
            Warning::SchemasDiffer(groups) => {
                let groups: Vec<String> = groups.iter().map(|group| group.join(", ")).collect();
                write!(
                    f,
                    "tables, columns or indexes of {} (docs/runbook.md, Warnings)",
                    groups.join(" differ from those of ")
                )
            }
            Warning::FellBack(member, fell) => write!(
                f,
                "{member} had {}, and after its last start its disk had {}: it lost {} transactions that were \
                 committed (innodb_flush_log_at_trx_commit, or a disk that says that it wrote and did not), unless \
                 these only drew from a sequence",
                fell.had,
                fell.found,
                fell.had.seqno().saturating_sub(fell.found.seqno())
            ),
            Warning::KeptAside { member, abandoned, kept } => kept_aside(f, member, abandoned, kept),
            Warning::CopyNotOnDisk(who) => write!(
                f,
                "{} serves with what a full copy (SST) brought, and its disk did not take all of it: its files may be \
                 torn. Look at the disk, and then `bosh restart` it: it keeps what it has aside, and takes a new copy",
                names(who)
            ),
            Warning::LineagesDiffer(one, other) => write!(
                f,
                "{one} and {other} serve together, and remember different pasts. Their data may differ, and the next \
                 outage may need a person. See the runbook"
            ),
            Warning::BackupOfUnknownData(name) => write!(
                f,
                "backup {name} is of data that this cluster never had. If all disks were lost, this cluster began \
                 EMPTY: keep clients away, and see docs/backups.md"
            ),
            Warning::BackupAhead(name) => write!(
                f,
                "backup {name} has transactions that this cluster lacks. If disks went back to snapshots, this cluster \
                 serves OLD data: keep clients away, and see docs/backups.md"
            ),
            Warning::ZoneUnseen(zone) => {
                write!(f, "all members that are not reachable are in availability zone {zone}")
            }
            Warning::NotFromHere(all) => write!(
                f,
                "not reached from here, and reached by others: {}; the network here is at fault",
                all.iter().map(|(name, by)| format!("{name} (told by {by})")).collect::<Vec<_>>().join(", ")
            ),
            Warning::LinksCut(links) => f.write_str(&each(links, ToString::to_string)),
            Warning::IgnoresSplitBrain(who) => {
                write!(f, "pc.ignore_sb is on at {}: after a cut both halves go on writing", names(who))
            }
            Warning::IgnoresQuorum(who) => {
                write!(f, "pc.ignore_quorum is on at {}: after a cut both halves go on writing", names(who))
            }
            Warning::NoProvenBackup(seconds) => {
                match seconds {
                    Some(seconds) => write!(f, "the newest proven backup is {} old", age(*seconds))?,
                    None => f.write_str("no backup of this cluster's data was restored for a test")?,
                }
                f.write_str(". Where no schedule does it: `bosh run-errand backup`, then `bosh run-errand verify`")
            }
            Warning::BackupFailing(all) => f.write_str(&together(all)),
            Warning::LogShippingBehind(seconds, all) => {
                write!(f, "a restore may lack the last {}. {}", age(*seconds), together(all))
            }
            Warning::Evicted => {
                f.write_str("members were evicted; after an outage such a cluster can fail to form a primary component")
            }
            Warning::BeyondIst(who) => {
                write!(f, "{} needs a full copy (SST): gcache_size is small for such an absence", names(who))
            }
            Warning::SafeToBootstrap(member) => {
                write!(f, "{member} says safe_to_bootstrap, and its position does not: the flag is not believed")
            }
            Warning::Maintenance(notice) => {
                write!(f, "{notice}; nothing is started or recovered automatically there")
            }
            Warning::MaintenanceExpired(notice, now) => write!(
                f,
                "maintenance of {} should be over (it is {}), and ends automatically only when all is well and nothing \
                 would happen; it is still on: `{}`",
                notice.scope,
                moment(*now),
                notice.scope.ends_by()
            ),
            Warning::MaintenanceDiffers { scope, on, agree, seen, differ } => {
                let (word, other) = if *on { ("on", "off") } else { ("off", "on") };
                write!(
                    f,
                    "maintenance of {scope} is {word} by the newest notice ({agree} of {seen} reachable members say \
                     so), and {} still says {other}; it takes the newer one over once its agent hears of it",
                    names(differ)
                )
            }
            Warning::MaintenanceUnreadable(member, why) => {
                write!(f, "what {member} knows of maintenance cannot be read, which counts as on: {why}")
            }
            Warning::Unfinished(undone) => undone.fmt(f),
        }
    }
}

/// What members say, and each thing once.
fn together(said: &[(String, impl ToString)]) -> String {
    each(&alike(said.iter(), |(_, what)| what.to_string()), |(who, what)| {
        format!("{}: {what}", names(&who.iter().map(|(name, _)| name.clone()).collect::<Vec<_>>()))
    })
}

fn kept_aside(f: &mut fmt::Formatter<'_>, member: &str, abandoned: &[String], kept: &[String]) -> fmt::Result {
    let of = |paths: &[String], why: &str| (!paths.is_empty()).then(|| format!("{why}: {}", paths.join(" ")));
    let reasons =
        [of(abandoned, "an operator gave it up"), of(kept, "it was not known that the cluster has all of it")];
    write!(
        f,
        "{member} keeps data that was set aside, and that may have transactions that no other member has ({}). To read \
         it: `/var/vcap/packages/mariadb-galera/bin/galera-ctl rejoin` on its VM tells how. Delete it (rm -r) once \
         nobody needs it",
        reasons.into_iter().flatten().collect::<Vec<_>>().join("; ")
    )
}

impl fmt::Display for Tables {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&names(&self.first).replace('/', "."))?;
        match self.count.saturating_sub(self.first.len()) {
            0 => Ok(()),
            more => write!(f, " and {more} more"),
        }
    }
}

impl fmt::Display for Absence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}: {}", self.name, if self.seen { "does not vote" } else { "is not reachable" }, self.why)
    }
}
