//! The writer role: the replicated record of its holder, and what each agent reports about it. The rules are in
//! [`crate::rules::writer`].

use serde::{Deserialize, Serialize};

use crate::rules::data_rank::DataRank;

/// The one row of `mariadb_galera.writer`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct WriterRecord {
    /// Increases by one each time a server opens. The first term is 1.
    pub term: u64,
    pub holder: ViewNode,
    /// Set by `galera-ctl read-only`. A claim keeps it.
    pub is_read_only: bool,
}

/// A server in a Galera view. A restarted server has the same name, but another UUID.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ViewNode {
    pub name: String,
    pub uuid: String,
}

/// The writer record and the members of the primary component, read in one InnoDB snapshot. Galera stores each view in
/// commit order, so a view that lacks the holder is later than the holder's claim.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct WriterView {
    /// `None` before the first election.
    pub record: Option<WriterRecord>,
    /// The servers in the view, without arbitrators.
    pub nodes: Vec<ViewNode>,
}

impl WriterView {
    /// Returns the record's term, or 0 if there is no record.
    pub fn term(&self) -> u64 {
        self.record.as_ref().map_or(0, |record| record.term)
    }

    pub fn is_read_only(&self) -> bool {
        self.record.as_ref().is_some_and(|record| record.is_read_only)
    }

    /// Returns the member that made the last claim, unless its server has left the view.
    pub fn holder(&self) -> Option<&str> {
        let record = self.record.as_ref().filter(|record| self.nodes.contains(&record.holder))?;
        Some(&record.holder.name)
    }

    /// Returns the server that made the last claim, if its member has no server in the view. It may still be running.
    pub fn lost_holder(&self) -> Option<&ViewNode> {
        let holder = &self.record.as_ref()?.holder;
        self.nodes.iter().all(|node| node.name != holder.name).then_some(holder)
    }

    /// Returns the server of the member called `name`, if the view has exactly one.
    pub fn node(&self, name: &str) -> Option<&ViewNode> {
        let mut named = self.nodes.iter().filter(|node| node.name == name);
        named.next().filter(|_| named.next().is_none())
    }
}

/// Whether a member's server accepts application writes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum WriterPhase {
    /// The server is read-only, and stays so until its agent wins another term.
    #[default]
    Closed,
    Opening,
    Open,
    /// The server may still accept writes, but the proxies hold new clients.
    Closing,
}

/// How far a member has followed [`WriterRecord::is_read_only`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReadOnlyMode {
    #[default]
    Off,
    /// The record asks for the mode. A writer in this state can still commit.
    Requested,
    /// The member has claimed the role since the request, and has accepted no application write.
    InForce,
}

impl ReadOnlyMode {
    /// Returns the mode after a poll. Only a claim puts it in force, because `read_only` alone does not stop the commits
    /// that Galera is already replicating.
    pub fn next(self, view: Option<&WriterView>, has_stayed_read_only: bool) -> ReadOnlyMode {
        match self {
            _ if !view.is_some_and(WriterView::is_read_only) => ReadOnlyMode::Off,
            ReadOnlyMode::InForce if has_stayed_read_only => ReadOnlyMode::InForce,
            _ => ReadOnlyMode::Requested,
        }
    }
}

/// Whether any proxy reaches a member. A state counts as lasting after
/// [`PROXY_CONTACT_DELAY`](crate::timers::PROXY_CONTACT_DELAY).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ProxyContact {
    Lasting,
    New,
    #[default]
    Lost,
    LastinglyLost,
}

/// How well a healthy member suits the writer role. A lower value is better, and earlier fields matter more.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Candidacy {
    /// Whether the member's data is known to differ. It then takes the role only if a switchover names it.
    pub is_outranked: bool,
    /// Whether a switchover, restart or BOSH drain is moving clients away from the member.
    pub is_draining: bool,
    /// Whether the member passes its health check only because no other member serves.
    pub is_last_resort: bool,
    pub is_unreached_by_proxies: bool,
    pub data_rank: DataRank,
    pub is_donor: bool,
}

impl Candidacy {
    pub const BEST: Candidacy = Candidacy {
        is_outranked: false,
        is_draining: false,
        is_last_resort: false,
        is_unreached_by_proxies: false,
        data_rank: DataRank::Agrees,
        is_donor: false,
    };
}

/// What an agent reports about the writer role, to the other agents and to the proxies.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct WriterStatus {
    pub member: String,
    pub phase: WriterPhase,
    /// The last term that the member has applied; `None` while it is outside the primary component.
    pub term: Option<u64>,
    /// The member that holds that term, unless its server has left the primary component.
    pub holder: Option<String>,
    /// `None` if the member cannot become the writer.
    pub candidacy: Option<Candidacy>,
    pub proxy_contact: ProxyContact,
    /// The member to which this one is handing over the role.
    pub successor: Option<String>,
    /// Approximate number of changed rows in the large transactions for which the handover waits.
    pub awaited_rows: u64,
    /// Whether the server is about to reject queries, so that the proxies must cut its connections.
    pub is_ending_sessions: bool,
    pub read_only: ReadOnlyMode,
}

impl WriterStatus {
    /// Returns whether the member is the writer. Its server accepts application writes, except in read-only mode.
    pub fn is_open(&self) -> bool {
        self.phase == WriterPhase::Open
    }

    pub fn is_draining(&self) -> bool {
        self.candidacy.is_some_and(|candidacy| candidacy.is_draining)
    }
}
