//! `galera-ctl member out` and `member in`: takes the local member out of client rotation, or puts it back.

use anyhow::Result;
use clap::Subcommand;
use host::agent_api::client::AgentClient;
use host::config::MemberConfig;
use host::print_line;
use host::program::command_line::examples;
use host::state::out_of_rotation;
use protocol::exit_codes::ProgramExit;
use protocol::rules::switchover;

use super::LocalMemberArgs;
use super::switchover::{DrainGraceArgs, poll_members, print_refusal};

/// Subcommands of `galera-ctl member`.
#[derive(Debug, Clone, Subcommand)]
pub enum MemberSubcommand {
    /// Drain this member's clients and stop sending it new ones
    ///
    /// The member continues to replicate and to count toward quorum. It stays out of rotation even after a restart.
    #[command(after_help = examples(&[("Give running transactions a minute", "galera-ctl member out --wait 1m")]))]
    Out {
        #[command(flatten)]
        member: LocalMemberArgs,
        #[command(flatten)]
        grace: DrainGraceArgs,
    },
    /// Put this member back into client rotation
    #[command(after_help = examples(&[("Put this member back into rotation", "galera-ctl member in")]))]
    In(LocalMemberArgs),
}

impl MemberSubcommand {
    pub fn run(self, config: &MemberConfig) -> Result<ProgramExit> {
        let (MemberSubcommand::Out { member, .. } | MemberSubcommand::In(member)) = &self;
        member.ensure_is_local(&config.cluster, &config.instance)?;
        let (local, client) = (config.self_and_peers()?.0, AgentClient::from_config(config));
        let set_out = |out| {
            out_of_rotation::set_out_of_rotation(&config.paths.state_dir, out)?;
            // Force a fresh observation, because the agent answers health checks from the latest one.
            client.poll_members(&[local]);
            anyhow::Ok(())
        };
        let MemberSubcommand::Out { grace, .. } = self else {
            set_out(false)?;
            print_line!("{} is in rotation. It can get clients while it is healthy.", local.name);
            return Ok(ProgramExit::Done);
        };
        let peers = poll_members(config);
        if let Err(reason) = switchover::choose_switchover_target(&local.name, &peers) {
            return Ok(print_refusal(&reason));
        }
        grace.with_clients_drained(config, local, None, || set_out(true))?;
        print_line!(
            "{} is out of rotation, even after a restart. It still replicates and votes.\n\
             It gets clients only if no other member is available. To undo this:\n  \
             galera-ctl member in",
            local.name
        );
        Ok(ProgramExit::Done)
    }
}
