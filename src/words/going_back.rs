//! Going back to a backup.

use std::fmt;

use crate::cluster::member::Cluster;
use crate::text::wrapped;
use crate::words::commands::GIVE_UP;

/// Why a backup is not restored.
pub enum Refusal<'a> {
    /// This member runs.
    RunsHere(&'a str),
    /// Others than this member serve.
    OthersServe(&'a str),
    /// The cluster's name, and the one that was given.
    OtherCluster(&'a str, &'a str),
    /// This member was started meanwhile.
    JustStarted,
}

impl fmt::Display for Refusal<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::RunsHere(me) => write!(f, "the cluster must be down, and job mariadb runs on this VM. {}", stop(me)),
            Self::OthersServe(me) => write!(f, "the cluster must be down, and other members serve. {}", stop(me)),
            Self::OtherCluster(cluster, given) => write!(f, "this is cluster {cluster}, and not {given}"),
            Self::JustStarted => write!(f, "galera-start has just begun on this VM"),
        }
    }
}

fn stop(me: &str) -> String {
    format!("Stop all members first: `bosh stop {}`", group(me))
}

/// What a restore gives up, and the command that does it.
pub fn plan(backup: &str, cluster: &str) -> String {
    let lost = "All that was committed since is given up on this member; its data is kept beside. To do it:";
    format!(
        "{}\n  /var/vcap/jobs/backup/bin/run restore {backup} --give-up-what-came-since {cluster}",
        wrapped("", lost)
    )
}

/// This member begins before the others are up: whoever of them left last could go on from what was given up.
pub fn what_follows(cluster: &Cluster, me: &str) -> String {
    let (group, mut lines) = (group(me), Vec::new());
    let others: Vec<&str> = cluster.members.iter().map(|m| m.name.as_str()).filter(|name| *name != me).collect();
    lines.push(wrapped("", &format!("Restored. {me} has what the backup has. Start it alone, here:")));
    lines.push("  monit start all".into());
    if !others.is_empty() {
        let accept: String = others.iter().map(|name| format!(" --accept-missing {name}")).collect();
        let begin = "Have the cluster begin with it, here. \"Recovered in part\" and exit code 1 are right: the others are still off.";
        lines.push(wrapped("", begin));
        lines.push(format!("  /var/vcap/jobs/bootstrap/bin/run --node {me}{accept}"));
        lines.push(wrapped(
            "",
            &format!("{} keep what they have. Only then, on the VM of each, give it up:", others.join(" and ")),
        ));
        lines.push(format!("  monit start all\n  {GIVE_UP}"));
        lines
            .push(wrapped("", "Where it refuses, run it again in a moment: the member is to find its position first."));
    }
    lines.push(wrapped("", "At last the director is to know that all run:"));
    lines.push(format!("  bosh start {group}"));
    lines.join("\n")
}

/// The instance group, as `bosh` calls it.
fn group(me: &str) -> &str {
    me.split('/').next().unwrap_or_default()
}
