//! `galera-ctl bootstrap`: recovers a cluster that has no primary component. The bootstrap errand shares this code.

use anyhow::Result;
use clap::Args;
use host::config::{BootstrapConfig, ConfigError, MemberConfig};
use host::program::member_argument::resolve_member_name;
use protocol::exit_codes::ProgramExit;
use protocol::rules::bootstrap::ForcedBootstrap;
use report::pre_bootstrap_recorder::FullReportRecorder;
use supervisor::coordinator;

/// Arguments of `galera-ctl bootstrap` and of the bootstrap errand.
#[derive(Debug, Clone, Args)]
pub struct BootstrapArgs {
    /// Force the bootstrap from this member, even though another member may have newer transactions
    member: Option<String>,
    /// Show what would be done, without changing anything
    #[arg(long)]
    dry_run: bool,
    /// Continue without this member's data. Transactions that exist only there will be lost. Repeat for each such
    /// member
    #[arg(long, value_name = "MEMBER", requires = "member")]
    accept_missing: Vec<String>,
    /// Continue even though this member may still be running. If it is, the result is a split brain
    #[arg(long, value_name = "MEMBER", requires = "member")]
    accept_alive: Vec<String>,
    /// Start a new state UUID because the data has no Galera position, as after a manual restore
    #[arg(long, requires = "member")]
    new_state_uuid: bool,
    /// Force the bootstrap even if maintenance mode is on
    #[arg(long, requires = "member")]
    during_maintenance: bool,
}

impl BootstrapArgs {
    pub fn is_change(&self) -> bool {
        !self.dry_run
    }

    /// Runs the bootstrap with a member's settings, so that it works on a VM without the bootstrap job.
    pub fn run_on_member(self, member: MemberConfig) -> Result<ProgramExit> {
        let config = BootstrapConfig {
            runs_on: member.instance,
            user: member.mariadb.user,
            cluster: member.cluster,
            agents: member.agents,
            galera_port: member.mariadb.galera_port,
            log_dir: member.paths.log_dir,
            private_files: Vec::new(),
            timeouts: member.timeouts.for_bootstrap(),
            incidents: Some(member.paths.state_dir.join("incidents")),
            hooks: member.hooks,
        };
        self.run(config, "galera-ctl bootstrap")
    }

    /// Runs the bootstrap. `program` names this run as the coordinator. The caller must have dropped root privileges.
    pub fn run(self, config: BootstrapConfig, program: &str) -> Result<ProgramExit> {
        let resolve = |typed: &String| resolve_member_name(&config.cluster, typed);
        let force = self.member.map(|node| ForcedBootstrap {
            node: resolve(&node),
            accept_missing: self.accept_missing.iter().map(resolve).collect(),
            accept_alive: self.accept_alive.iter().map(resolve).collect(),
            new_state_uuid: self.new_state_uuid,
            ..ForcedBootstrap::default()
        });
        if let Some(reason) = force.as_ref().and_then(|force| force.find_member_name_error(&config.cluster)) {
            return Err(ConfigError::new(reason.to_string()).into());
        }
        let during_maintenance = self.during_maintenance;
        coordinator::run_operator_bootstrap(
            config,
            program,
            self.dry_run,
            force,
            during_maintenance,
            &FullReportRecorder,
        )
    }
}
