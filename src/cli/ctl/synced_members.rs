//! Finds the members that can commit a change, for commands that work from any VM.

use std::time::Duration;

use anyhow::Result;
use host::agent_api::client::AgentClient;
use host::config::MemberConfig;
use host::refuse;
use protocol::compatibility::RELEASE;
use protocol::types::cluster_topology::Member;
use protocol::types::observation::{Observation, PeerStatus};

/// A commit waits for flow control and schema changes. The agent gives up slightly earlier.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(35);

/// The members that are in the primary component.
pub(super) struct SyncedMembers {
    /// The writer, or else the first Synced member.
    pub first: Member,
    pub all: Vec<Member>,
    pub client: AgentClient,
}

impl SyncedMembers {
    /// Refuses during an update, because a member of another release would not follow the change.
    pub fn find(config: &MemberConfig) -> Result<SyncedMembers> {
        let peers = AgentClient::from_config(config).poll_cached_observations(&Vec::from_iter(&config.cluster.members));
        let observed = || peers.iter().filter_map(|peer: &PeerStatus| Some((&peer.member, peer.observation()?)));
        if let Some((member, it)) = observed().find(|(_, it)| it.member.version != RELEASE) {
            refuse!("{} runs release {}. Finish the deploy first", member.name, it.member.version);
        }
        let is_synced = |it: &Observation| it.wsrep.as_ref().is_some_and(|wsrep| wsrep.is_synced());
        let is_primary = |it: &Observation| it.wsrep.as_ref().is_some_and(|wsrep| wsrep.is_primary());
        let Some((first, _)) = observed().filter(|(_, it)| is_synced(it)).min_by_key(|(_, it)| !it.is_writer()) else {
            refuse!("no member is Synced. `galera-ctl status` says why");
        };
        Ok(SyncedMembers {
            first: first.clone(),
            all: observed().filter(|(_, it)| is_primary(it)).map(|(member, _)| member.clone()).collect(),
            client: AgentClient::new(&config.agents, COMMIT_TIMEOUT, config.mariadb.galera_port),
        })
    }

    pub fn get<A: serde::Serialize + serde::de::DeserializeOwned>(&self, route: &str) -> Result<A> {
        let answer = self.client.get_from_all(&[&self.first], route).pop();
        answer.unwrap_or_else(|| Err(anyhow::anyhow!("{} did not answer", self.first.name)))
    }
}
