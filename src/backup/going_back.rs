//! Takes the whole cluster back to a moment.
//!
//! All that takes long or can fail comes first, beside the member's data, while the cluster serves. Only then are the
//! members stopped ([`crate::recovery::going_back`]).

use anyhow::Result;
use clap::Args;

use super::job::Job;
use super::salvaging::data_of;
use super::scratch::begin_history;
use super::source::{Source, Wanted};
use super::unpacking::fits_server;
use crate::cluster::backup::going_back::{Consent, may_go_back};
use crate::cluster::backup::protection::Task;
use crate::exit::Exit;
use crate::galera::uuid::Uuid;
use crate::host::datadir::DataDir;
use crate::host::files::sync_disk_of;
use crate::recovery::going_back::{Restored, go_back};
use crate::words::backup::restore::{Plan, Step, proof};
use crate::{say, words};

/// What a person asks for, and agrees to.
#[derive(Debug, Clone, Args)]
pub struct Restore {
    #[command(flatten)]
    wanted: Wanted,
    /// Your word: the cluster's name
    #[arg(long, value_name = "CLUSTER", requires = "backup")]
    give_up_what_came_since: Option<String>,
    /// Also while members serve clients
    #[arg(long)]
    stop_the_cluster: bool,
    /// A member that is not reachable, and is left out; each must be named
    #[arg(long, value_name = "INSTANCE")]
    accept_missing: Vec<String>,
    /// Only while the cluster has this history, which a restore ends
    #[arg(long, value_name = "UUID", value_parser = |text: &str| text.parse::<Uuid>().map_err(|_| "expected a UUID"))]
    only_history: Option<Uuid>,
}

impl Restore {
    /// Tells the plan; with a person's word, carries it out. `options` are those that the next command needs too.
    pub fn run(&self, job: &Job, options: &[String]) -> Result<Exit> {
        let (source, views, cluster) = (self.wanted.source(&job.shelf)?, job.look(), &job.member.cluster.name);
        fits_server(job, &source.kept.backup)?;
        let plan =
            Plan { cluster, me: &job.member.instance, kept: &source.kept, replay: &source.replay, views: &views };
        say!("{plan}\n");
        match &self.give_up_what_came_since {
            None => {
                say!("{}", plan.command(self.wanted.target(), options));
                Ok(Exit::Done)
            }
            Some(given) if given != cluster => Ok(refused(&Step::OtherCluster(cluster, given))),
            Some(_) => {
                let accept_missing = self.accept_missing.clone();
                carry_out(
                    job,
                    &source,
                    &Consent { stop: self.stop_the_cluster, accept_missing, history: self.only_history },
                )
            }
        }
    }
}

pub(super) fn carry_out(job: &Job, source: &Source, consent: &Consent) -> Result<Exit> {
    let backup = &source.kept.backup;
    if let Err(why) = may_go_back(&job.look(), &job.member.instance, consent, backup.data_bytes) {
        return Ok(refused(&why));
    }
    job.alone(Task::Restore, || {
        say!("{}", Step::Unpacks);
        let data = data_of(job, source)?;
        let (position, events) = begin_history(job, &data)?;
        sync_disk_of(&data.folder)?;
        let bytes = DataDir::at(&data.folder).size()?;
        let restored = Restored { backup: &backup.name, proof: proof(backup, &source.replay), position, bytes };
        let ended = go_back(&job.member, &job.config.log_dir, &restored, consent);
        if !events.is_empty() {
            say!("{}", Step::EventsOff(&events));
        }
        ended
    })
}

pub(super) fn refused(why: &impl std::fmt::Display) -> Exit {
    say!("{}", words::refused(why));
    Exit::Refused
}
