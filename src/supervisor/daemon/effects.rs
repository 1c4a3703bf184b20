//! Executes the effects of [`protocol::supervisor::transitions`]: writes to the persistent disk, and server starts.

use anyhow::{Context, Result, bail};
use host::clock::BootInstant;
use host::files::rename_durably;
use host::log;
use host::mariadbd::datadir::{DataDir, RESTORE_DIR_SUFFIX};
use host::mariadbd::upgrade::ensure_no_downgrade;
use host::processes::find_mariadbd;
use protocol::supervisor::event::{EffectsOutcome, SupervisorEvent};
use protocol::supervisor::transitions::Effect;
use protocol::supervisor::transitions::replace_data::AbandonOptions;

use super::server_handle::ServerHandle;
use super::{SupervisorExecutor, error_text, spawn_thread};
use crate::quarantine::move_datadir;

impl SupervisorExecutor {
    /// Executes the effects in order, and stops at the first error.
    pub(super) fn apply_effects(&mut self, effects: Vec<Effect>) -> EffectsOutcome {
        let mut outcome = EffectsOutcome::default();
        let result = self.check_preconditions(&effects).and_then(|()| {
            for effect in effects {
                self.apply_effect(&effect, &mut outcome)?;
                outcome.applied.push(effect);
            }
            Ok(())
        });
        EffectsOutcome { error: result.err().map(error_text), ..outcome }
    }

    /// Checks, before anything is written, that the effects cannot damage the data through a downgrade or under a
    /// running `mariadbd`, whatever the state machine has decided.
    fn check_preconditions(&self, effects: &[Effect]) -> Result<()> {
        // An operator may force a bootstrap from an unknown position, but not with an older MariaDB.
        if effects.contains(&Effect::ResetStateUuid) {
            ensure_no_downgrade(&self.config)?;
        }
        if effects.iter().any(Effect::requires_stopped_server)
            && let Some((process, _)) = find_mariadbd(&self.config.mariadb.defaults_file)
        {
            bail!("mariadbd is already running (process {}), started outside galera-start", process.pid);
        }
        Ok(())
    }

    fn apply_effect(&mut self, effect: &Effect, outcome: &mut EffectsOutcome) -> Result<()> {
        let (store, datadir, data_path) = (&self.store, &self.datadir, &self.config.mariadb.data_dir);
        match effect {
            Effect::SaveFence(fence) => store.save_fence(fence, BootInstant::now()),
            Effect::RemoveFence => store.remove_fence(),
            Effect::SaveOperationOutcome(result) => store.save_last_operation_outcome(result),
            Effect::SaveState(state) => store.save_member_state(state).context("could not save the member state"),
            Effect::WriteGrastateUuid(position) => datadir.write_grastate_uuid(*position, store.dir()),
            Effect::ClearGrastateSeqno => datadir.clear_grastate_seqno(store.dir()),
            Effect::ResetStateUuid => datadir.delete_grastate_and_gcache(store.dir()),
            Effect::SetSafeToBootstrap => datadir.set_safe_to_bootstrap(),
            Effect::MoveGvwstate => datadir.back_up_and_disable_gvwstate(store.dir()),
            // In the background, because measuring the data directory can be slow.
            &Effect::QuarantineDatadir(reason) => {
                self.spawn_task(move |config| SupervisorEvent::QuarantineFinished(move_datadir(config, reason)))
            }
            Effect::AbandonDatadir(options) => abandon_datadir(datadir, options),
            Effect::CopyStateIntoDatadir => store.copy_member_state_to(data_path),
            Effect::InstallBackup => rename_durably(&datadir.sibling_path(RESTORE_DIR_SUFFIX), data_path),
            Effect::StartServer(options) => {
                self.kill_orphaned_transfers();
                let server = self.server.insert(ServerHandle::start(options, &self.config, &self.events)?);
                outcome.started_process = Some(server.process.process_id());
                Ok(())
            }
            Effect::Log(event) => {
                self.write_log_event(event.clone());
                Ok(())
            }
            // The state machine acts on these itself, now that the writes before them have succeeded.
            Effect::StopServer(_) | Effect::Reevaluate | Effect::CoordinateBootstrap(..) => Ok(()),
        }
    }
}

fn abandon_datadir(datadir: &DataDir, options: &AbandonOptions) -> Result<()> {
    let path = datadir.quarantine(&options.dir_suffix)?;
    if options.delete {
        let shown = path.display().to_string();
        let log_failure = move |e| log::error("data.delete_failed", &[("data", &shown), ("reason", &error_text(e))]);
        let log_in_thread = log_failure.clone();
        // Deleting a large directory is slow. If a crash interrupts it, the name marks the rest as abandoned.
        spawn_thread(move || std::fs::remove_dir_all(path).map_err(|e| log_in_thread(e.into())))
            .unwrap_or_else(log_failure);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::process::CommandExt;
    use std::path::{Path, PathBuf};
    use std::process::{Command, Stdio};
    use std::sync::Arc;
    use std::sync::mpsc::channel;
    use std::time::Duration;

    use host::config::{self, MemberConfig};

    use super::*;
    use crate::coordinator::{IncidentRecorder, IncidentReportRequest};
    use crate::daemon::EventSender;

    struct NoRecorder;

    impl IncidentRecorder for NoRecorder {
        fn has_report_newer_than(&self, _: &Path, _: Duration) -> bool {
            false
        }

        fn save_report(&self, _: IncidentReportRequest, _: &dyn Fn(&Path)) -> Result<PathBuf> {
            bail!("not expected")
        }
    }

    #[test]
    fn only_state_is_written_under_an_externally_started_server() {
        let dir = tempfile::tempdir().unwrap();
        let (file, golden) = (dir.path().join("member.yml"), include_str!("../../../spec/golden/member.json"));
        fs::write(&file, golden.replace("/var/vcap", &dir.path().display().to_string())).unwrap();
        let config: Arc<MemberConfig> = Arc::new(config::load(&file).unwrap());
        let table = config.mariadb.data_dir.join("ibdata1");
        for directory in [&config.mariadb.data_dir, &config.paths.state_dir] {
            fs::create_dir_all(directory).unwrap();
        }
        fs::write(&table, "rows").unwrap();
        let mut executor = SupervisorExecutor::new(Arc::clone(&config), EventSender(channel().0), &NoRecorder).unwrap();
        let options = AbandonOptions { dir_suffix: ".abandoned".into(), delete: false };
        let (save, abandon) = (Effect::SaveState(Box::default()), Effect::AbandonDatadir(options));

        // This process has the command line of a server, and exits when its input is closed.
        let defaults_file = format!("--defaults-file={}", config.mariadb.defaults_file.display());
        let mut command = Command::new("sh");
        command.arg0("mariadbd").args(["-c", "echo; read line", &defaults_file]);
        let mut server = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        std::io::Read::read_exact(server.stdout.as_mut().unwrap(), &mut [0]).unwrap();
        let refused = executor.apply_effects(vec![save.clone(), abandon.clone()]);
        let saved = executor.apply_effects(vec![save]);
        server.wait().unwrap();

        assert!(refused.error.unwrap().contains("started outside galera-start"));
        assert_eq!((refused.applied.len(), saved.error, table.exists()), (0, None, true));
        assert_eq!((executor.apply_effects(vec![abandon]).error, table.exists()), (None, false));
    }
}
