//! `galera-ctl accept-data`: continues with the cluster's data, although the backup storage has, or may have, more.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::Args;
use diagnostics::diagnosis::{ClusterFinding, ClusterWarning, diagnose};
use host::config::MemberConfig;
use host::print_line;
use host::state::journal::Journal;
use protocol::exit_codes::ProgramExit;
use protocol::shell_commands::ACCEPT_DATA_COMMAND;
use serde_json::json;
use terminal::wrap_indented;

use super::switchover::{poll_members, print_refusal};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Time within which the agents read the acceptance.
const EFFECT_TIMEOUT: Duration = Duration::from_secs(30);

/// Arguments of `galera-ctl accept-data`.
#[derive(Debug, Clone, Args)]
pub struct AcceptDataArgs {
    /// Confirm, with the name of the BOSH deployment, that the cluster continues without the data of the backups
    #[arg(long, value_name = "DEPLOYMENT")]
    confirm_data_loss: Option<String>,
}

impl AcceptDataArgs {
    pub fn is_change(&self) -> bool {
        self.confirm_data_loss.is_some()
    }

    pub fn run(self, config: &MemberConfig) -> Result<ProgramExit> {
        let deployment = &config.cluster.deployment;
        if let Some(Err(wrong)) = self.confirm_data_loss.as_ref().map(|name| config.cluster.check_confirmation(name)) {
            return Ok(print_refusal(&wrong));
        }
        let Some(evidence) = find_evidence(config) else {
            print_line!("Nothing to accept: no reachable member reports data that only the backups have.");
            return Ok(ProgramExit::Done);
        };
        print_line!("{}", wrap_indented("", &format!("In deployment {deployment}, {evidence}.")));
        if self.confirm_data_loss.is_none() {
            let plan = "Nothing was changed. If you accept the cluster's data, no backup is deleted, but a later \
                        restore discards what applications write from now on. To accept it, run:";
            print_line!("{}\n\n  {ACCEPT_DATA_COMMAND} --confirm-data-loss {deployment}", wrap_indented("", plan));
            return Ok(ProgramExit::Done);
        }
        agent::accept_data(config).context("could not record the acceptance")?;
        Journal::in_dir(&config.paths.state_dir).record_event("lost_data.accepted", json!({ "reason": evidence }));
        let started_at = Instant::now();
        while find_evidence(config).is_some() {
            ensure!(
                started_at.elapsed() < EFFECT_TIMEOUT,
                "the acceptance is recorded, but has not taken effect on every member. Check `galera-ctl status`"
            );
            sleep(POLL_INTERVAL);
        }
        print_line!("The cluster continues with its current data.");
        Ok(ProgramExit::Done)
    }
}

/// Returns why the cluster may lack data that the backup storage has.
fn find_evidence(config: &MemberConfig) -> Option<String> {
    let diagnosis = diagnose(&config.cluster, &poll_members(config));
    if let ClusterFinding::AwaitingRestore(reason) = &diagnosis.finding {
        return Some(reason.to_string());
    }
    diagnosis.warnings.iter().find_map(|warning| match warning {
        ClusterWarning::BackupOfUnknownData(name) => Some(format!("backup {name} has data that the cluster never had")),
        ClusterWarning::BackupOfUnknownDataAhead(stored) => {
            Some(format!("{stored} has transactions that the cluster lacks"))
        }
        _ => None,
    })
}
