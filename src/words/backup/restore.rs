//! Going back to a backup.

use std::fmt::{self, Display};

use super::{RUN, facts, labelled, moment, source};
use crate::cluster::backup::going_back::{
    Discards, MayNotGoBack, discards, history, may_serve, missing, room_for, taken_out,
};
use crate::cluster::backup::kept::{Backup, Kept};
use crate::cluster::backup::replay::{Replay, Target};
use crate::cluster::observation::MemberView;
use crate::galera::moment::in_words;
use crate::text::wrapped;
use crate::words::commands::REJOIN;
use crate::words::{names, size};

/// What a restore would do.
pub struct Plan<'a> {
    /// The cluster's name.
    pub cluster: &'a str,
    /// The member that is restored.
    pub me: &'a str,
    /// The backup.
    pub kept: &'a Kept,
    /// What is applied to it.
    pub replay: &'a Replay,
    /// All members.
    pub views: &'a [MemberView],
}

impl Display for Plan<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Plan { cluster, me, kept, replay, views } = self;
        let mut lines = vec!["What is restored".to_owned(), labelled("Backup", &kept.backup.name)];
        lines.extend(facts(kept));
        let logs = replay.last.as_ref().map(|last| format!("{} transactions, up to {}", replay.applied, moment(last)));
        lines.push(labelled("Logs", logs.as_deref().unwrap_or("none are applied")));
        lines.push("\nWhat is discarded (each member keeps its data aside)".into());
        lines
            .extend(replay.next.as_ref().map(|next| labelled("First", &format!("{}: {}", moment(next), next.subject))));
        lines.extend(
            views
                .iter()
                .map(|view| labelled(&view.member.name, &discards(view, &kept.backup, replay.seqno).to_string())),
        );
        if !may_serve(views).is_empty() {
            lines.push(labelled("Also", "all that clients commit until the members are stopped"));
        }
        let needed = room_for(kept.backup.data_bytes);
        lines.push(format!("\nRoom (each member needs {}, and what the logs add)", size(needed)));
        lines.extend(views.iter().filter_map(|view| {
            let free = view.seen()?.host.free_bytes?;
            let short = if free > needed { "" } else { ": TOO LITTLE" };
            Some(labelled(&view.member.name, &format!("{} free{short}", size(free))))
        }));
        let time = kept.proven().map_or("Nobody has measured how long that takes.".into(), |seconds| {
            format!("Without logs, that took {}.", in_words(seconds.max(1).saturating_mul(1000)))
        });
        lines.extend([
            "\nWhat happens".into(),
            labelled("Cluster", &format!("{cluster}, now of history {}", history(views))),
            labelled("First", &format!("{me} restores beside its data. {time}")),
            labelled(
                "Then",
                &format!("all members are stopped, and {me} begins a new history. Clients are cut off meanwhile."),
            ),
            labelled("Last", "the other members get a full copy (SST), while the cluster serves."),
        ]);
        f.write_str(&lines.join("\n"))
    }
}

impl Plan<'_> {
    /// The command that carries it out, with these further options.
    pub fn command(&self, target: Target, options: &[String]) -> String {
        let mut words = vec![format!("{RUN} restore {}", self.kept.backup.name)];
        words.extend(match target {
            Target::Backup => None,
            Target::End => Some("--to-end".to_owned()),
            Target::Time(time) => Some(format!("--to-time {}", time.to_string().replace(' ', "T"))),
            Target::Gtid(gtid) => Some(format!("--to-gtid {gtid}")),
            Target::BeforeGtid(gtid) => Some(format!("--before-gtid {gtid}")),
        });
        words.extend_from_slice(options);
        let left_out = [missing(self.views), taken_out(self.views)].concat();
        words.extend(left_out.iter().filter(|it| *it != self.me).map(|it| format!("--accept-missing {it}")));
        words.extend((!may_serve(self.views).is_empty()).then(|| "--stop-the-cluster".to_owned()));
        words.push(format!("--give-up-what-came-since {}", self.cluster));
        format!("Nothing was changed. To do it, as root on this VM:\n  {}", words.join(" \\\n    "))
    }
}

impl Display for Discards {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Nothing => f.write_str("nothing"),
            Self::Seqnos(first, last) => {
                write!(f, "seqno {first} to {last}: {} transactions at most", last - first + 1)
            }
            Self::All(position) => write!(f, "ALL its data, which is of another history: {position}"),
            Self::Unknown => f.write_str("not known: it tells no position. It stays out until an operator decides"),
        }
    }
}

impl Display for MayNotGoBack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OldDecision(now) => {
                write!(
                    f,
                    "this decision is about another history, and may be carried out already. The cluster's is {now}"
                )
            }
            Self::Maintenance(why) => why.fmt(f),
            Self::MayRun(name) => {
                write!(f, "mariadbd may run on {name}, and that member takes no orders. Start its jobs, or stop its VM")
            }
            Self::Missing(who) => write!(
                f,
                "galera-start or galera-agent does not answer on {}. Start the jobs there: `monit start all`. On the \
                 command line, --accept-missing leaves out another member than this one",
                names(who)
            ),
            Self::TakenOut(who) => write!(
                f,
                "what was taken out of the deployment without leaving in order may have transactions: {}. On the \
                 command line, --accept-missing gives them up",
                names(who)
            ),
            Self::Serving(who) => {
                write!(f, "the cluster serves clients ({}). To stop it, add --stop-the-cluster", names(who))
            }
            Self::NoRoom(name, free, needed) => {
                write!(f, "{name} has {} free, and needs {} beside the data that it keeps", size(*free), size(*needed))
            }
        }
    }
}

/// What a restore says on its way.
pub enum Step<'a> {
    /// The cluster's name, and the one that was given.
    OtherCluster(&'a str, &'a str),
    /// Who holds the members.
    Owner(&'a str),
    /// The data is made ready.
    Unpacks,
    /// This has come up meanwhile, and is given so many seconds.
    Waits(&'a dyn Display, u64),
    /// These events of the restored data run nowhere.
    EventsOff(&'a [String]),
    /// The members are stopped.
    Stops,
    /// This member has taken the data, and says so.
    Took(&'a str, &'a str),
    /// The cluster begins with this member.
    Begins(&'a str),
    /// It failed after members were held.
    BrokeOff,
    /// The proof, and who has not joined.
    Restored(&'a str, &'a [String]),
}

impl Display for Step<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OtherCluster(cluster, given) => write!(f, "this is cluster {cluster}, and not {given}"),
            Self::Owner(me) => write!(f, "the restore on {me}"),
            Self::Unpacks => {
                f.write_str("Restoring beside this member's data. Until that is done, nothing is changed.")
            }
            Self::Waits(why, seconds) => write!(f, "waiting for {seconds} s at most: {why}"),
            Self::EventsOff(events) => f.write_str(&wrapped(
                "",
                &format!(
                    "These events are switched off in the restored data: {}. Have the owner of each that is to run say \
                     `ALTER EVENT name ENABLE` on one member.",
                    events.join(", ")
                ),
            )),
            Self::Stops => f.write_str("Stopping all members."),
            Self::Took(me, what) => f.write_str(&wrapped("", &format!("The data that {me} had: {what}"))),
            Self::Begins(me) => write!(f, "Beginning the cluster with the restored data of {me}."),
            Self::BrokeOff => f.write_str(
                "the restore broke off, and no data was deleted (docs/backups.md tells how to go on, and how to undo \
                 it)",
            ),
            Self::Restored(proof, []) => write!(
                f,
                "{proof}. All members serve it. Their old data is kept aside until you delete it. No backup has what \
                 is committed from now on, until the next one is taken."
            ),
            Self::Restored(proof, out) => {
                write!(
                    f,
                    "{proof}. The cluster serves it. Not joined: {}. To see whether they need you, on each: `{REJOIN}`",
                    names(out)
                )
            }
        }
    }
}

/// The proof of the incarnation that begins with a restore.
pub fn proof(backup: &Backup, replay: &Replay) -> String {
    format!("Restored: {}", source(backup, replay))
}
