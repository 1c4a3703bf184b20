//! Restores the whole cluster to a backup or a point in time.
//!
//! The slow and failure-prone steps run first, in a staging directory, while the cluster keeps serving. Only then are
//! the members stopped; see [`supervisor::coordinator::from_backup`].

use anyhow::Result;
use host::files::sync_filesystem;
use host::mariadbd::datadir::DataDir;
use host::print_line;
use host::program::member_argument::resolve_member_name;
use protocol::backup_status::member_status::BackupTask;
use protocol::exit_codes::ProgramExit;
use protocol::rules::restore::{RestoreConsent, check_restore};
use report::pre_bootstrap_recorder::FullReportRecorder;
use supervisor::coordinator::from_backup::{StagedRestore, bootstrap_from_backup};

use crate::args::RestoreArgs;
use crate::commands::unpack::unpack_and_replay_to_restore_point;
use crate::context::BackupContext;
use crate::output::restore_preview::{RestorePreview, restore_proof_text};
use crate::output::{format_non_innodb_warning, print_wrapped};
use crate::rebuild::prepared_datadir::ensure_same_release_series;
use crate::rebuild::restore_point::RestorePoint;
use crate::rebuild::scratch_server::assign_new_state_uuid;
use crate::rules::coverage::BackupCoverage;
use crate::rules::restore_duration::RestoreDuration;

/// Prints the restore plan, and runs it if the operator has confirmed. Otherwise prints the command that confirms it,
/// including the global arguments in `options`.
pub fn run_restore(context: &BackupContext, args: &RestoreArgs, options: &[String]) -> Result<ProgramExit> {
    let spool_dir = args.confirm_data_loss.as_ref().map(|_| context.spool_dir());
    let point = RestorePoint::from_args(&context.repository, &args.restore_point, spool_dir)?;
    let (peers, cluster) = (context.poll_members(), &context.member.cluster);
    ensure_same_release_series(context, &point.stored.manifest)?;
    let (inventory, segments) = context.repository.inventory_with_segments()?;
    let manifest = &point.stored.manifest;
    let window =
        BackupCoverage::new(inventory.backups_ignoring_unusable(), &segments).window_of(&manifest.name, &segments);
    let has_other_state_uuids = inventory
        .backups_ignoring_unusable()
        .iter()
        .any(|stored| stored.manifest.position.state_uuid() != manifest.position.state_uuid());
    let plan = RestorePreview {
        cluster,
        local_member: &context.member.instance,
        backup: &point.stored,
        target: point.target,
        replay: &point.replay,
        duration: RestoreDuration::estimate(inventory.backups_ignoring_unusable(), &point.stored, point.replay.applied),
        window: window.as_ref(),
        further_window: point.further_window.as_ref(),
        ignores_other_state_uuids: args.restore_point.backup.is_none() && has_other_state_uuids,
        non_innodb_warning: format_non_innodb_warning(
            &manifest.non_innodb_tables,
            context.connect_to_server().ok().as_mut(),
        ),
        peers: &peers,
    };
    if args.json {
        print_line!("{:#}", plan.to_json(options));
        return Ok(ProgramExit::Done);
    }
    print_line!("{plan}\n");
    match &args.confirm_data_loss {
        None => {
            print_line!("{}", plan.render_confirm_command(options));
            Ok(ProgramExit::Done)
        }
        Some(given) => {
            if let Err(refusal) = cluster.check_confirmation(given) {
                return Ok(print_refusal(&refusal));
            }
            let accept_missing = args.accept_missing.iter().map(|name| resolve_member_name(cluster, name)).collect();
            let consent = RestoreConsent { stop_cluster: args.stop_the_cluster, accept_missing };
            let exit = restore_cluster(context, &point, &consent)?;
            // A restore of the cluster's own backup leaves no cluster to replicate from.
            let is_copy = exit == ProgramExit::Done && options.iter().any(|option| option.starts_with("--from-"));
            if let Some(hint) = point.replica_hint().filter(|_| is_copy) {
                print_line!("{hint}");
            }
            Ok(exit)
        }
    }
}

pub(crate) fn restore_cluster(
    context: &BackupContext,
    point: &RestorePoint,
    consent: &RestoreConsent,
) -> Result<ProgramExit> {
    let backup = &point.stored.manifest;
    let bytes = backup.data_bytes.saturating_add(context.member.mariadb.sizing.log_bytes()?);
    if let Err(reason) = check_restore(&context.poll_members(), &context.member.instance, consent, bytes) {
        return Ok(print_refusal(&reason));
    }
    context.run_exclusively(BackupTask::Restore, || {
        print_line!("Restoring into a staging directory. Nothing is changed until that is done.");
        let data = unpack_and_replay_to_restore_point(context, point)?;
        let (position, review) = assign_new_state_uuid(context, &data, point.gtids.highest_sequence())?;
        sync_filesystem(&data.path)?;
        let size_bytes = DataDir::new(&data.path).estimate_sst_size_bytes()?;
        let restored = StagedRestore {
            backup_name: &backup.name,
            description: restore_proof_text(backup, &point.replay),
            position,
            size_bytes,
        };
        let result =
            bootstrap_from_backup(&context.member, &context.config.log_dir, &restored, consent, &FullReportRecorder);
        review.notes().iter().for_each(|note| print_wrapped(note));
        result
    })
}

pub(crate) fn print_refusal(reason: &impl std::fmt::Display) -> ProgramExit {
    print_line!("{}", terminal::refusal_message(reason));
    ProgramExit::Refused
}
