//! Takes the whole cluster back to a moment.
//!
//! All that takes long or can fail comes first, beside the member's data, while the cluster serves. Only then are the
//! members stopped ([`crate::recovery::going_back`]).

use anyhow::Result;
use clap::Args;
use galera::uuid::Uuid;
use host::datadir::DataDir;
use host::files::sync_filesystem;
use host::say;
use node::coordinator::from_backup::{RestoreMessage, StagedRestore, bootstrap_from_backup};
use protocol::backup::restore_rules::{RestoreConsent, check_restore};
use protocol::backup::status::BackupTask;
use protocol::exit::ProgramExit;
use protocol::format;
use report::recorder::FullReportRecorder;

use crate::context::BackupContext;
use crate::extract::prepare_restore_point;
use crate::output::restore::{RestorePlan, restore_proof_text};
use crate::prepare::ensure_server_compatible;
use crate::restore_point::{RestorePoint, RestorePointArgs};
use crate::scratch_server::assign_new_state_uuid;

/// What a person asks for, and agrees to.
#[derive(Debug, Clone, Args)]
pub struct RestoreArgs {
    #[command(flatten)]
    restore_point: RestorePointArgs,
    /// Your word: the cluster's name
    #[arg(long, value_name = "CLUSTER", requires = "backup")]
    discard_newer_data: Option<String>,
    /// Also while members serve clients
    #[arg(long)]
    stop_the_cluster: bool,
    /// A member that is not reachable, and is left out; each must be named
    #[arg(long, value_name = "INSTANCE")]
    accept_missing: Vec<String>,
    /// Only while the cluster has this history, which a restore ends
    #[arg(long, value_name = "UUID", value_parser = |text: &str| text.parse::<Uuid>().map_err(|_| "expected a UUID"))]
    only_state_uuid: Option<Uuid>,
}

impl RestoreArgs {
    /// Tells the plan; with a person's word, carries it out. `options` are those that the next command needs too.
    pub fn run(&self, context: &BackupContext, options: &[String]) -> Result<ProgramExit> {
        let (point, peers, cluster) =
            (self.restore_point.resolve(&context.repository)?, context.poll_members(), &context.member.cluster.name);
        ensure_server_compatible(context, &point.stored.manifest)?;
        let plan = RestorePlan {
            cluster,
            local_member: &context.member.instance,
            backup: &point.stored,
            replay: &point.replay,
            peers: &peers,
        };
        say!("{plan}\n");
        match &self.discard_newer_data {
            None => {
                say!("{}", plan.render_confirm_command(self.restore_point.target(), options));
                Ok(ProgramExit::Done)
            }
            Some(given) if given != cluster => Ok(print_refusal(&RestoreMessage::ClusterNameMismatch(cluster, given))),
            Some(_) => {
                let accept_missing = self.accept_missing.clone();
                restore_cluster(
                    context,
                    &point,
                    &RestoreConsent {
                        stop_cluster: self.stop_the_cluster,
                        accept_missing,
                        only_state_uuid: self.only_state_uuid,
                    },
                )
            }
        }
    }
}

pub(crate) fn restore_cluster(
    context: &BackupContext,
    point: &RestorePoint,
    consent: &RestoreConsent,
) -> Result<ProgramExit> {
    let backup = &point.stored.manifest;
    if let Err(reason) = check_restore(&context.poll_members(), &context.member.instance, consent, backup.data_bytes) {
        return Ok(print_refusal(&reason));
    }
    context.run_exclusively(BackupTask::Restore, || {
        say!("{}", RestoreMessage::PreparingData);
        let data = prepare_restore_point(context, point)?;
        let (position, events) = assign_new_state_uuid(context, &data)?;
        sync_filesystem(&data.path)?;
        let size_bytes = DataDir::new(&data.path).size_bytes()?;
        let restored = StagedRestore {
            backup_name: &backup.name,
            description: restore_proof_text(backup, &point.replay),
            position,
            size_bytes,
        };
        let result =
            bootstrap_from_backup(&context.member, &context.config.log_dir, &restored, consent, &FullReportRecorder);
        if !events.is_empty() {
            say!("{}", RestoreMessage::EventsDisabled(&events));
        }
        result
    })
}

pub(crate) fn print_refusal(reason: &impl std::fmt::Display) -> ProgramExit {
    say!("{}", format::refusal_message(reason));
    ProgramExit::Refused
}
