//! JSON form of the status page. A test checks it against `docs/diagnose.schema.json`.

use protocol::types::observation::{Observation, PeerStatus, PortProbe};
use serde::Serialize;

use super::StatusPage;
use super::connectivity::{self, PeerLinkProbeResult};
use super::most_advanced::{self, MostAdvancedPosition};
use super::overview::ClusterOverview;
use crate::diagnosis::Diagnosis;

/// Version of the JSON format. Increment it if a key is removed or changes its meaning.
const SCHEMA_VERSION: u32 = 1;

/// The JSON document printed by `galera-ctl status --json` and `galera-ctl diagnose --json`.
#[derive(Debug, Serialize)]
pub struct DiagnoseJsonDocument<'a> {
    schema: u32,
    at: String,
    observer: &'a str,
    cluster: &'a str,
    deployment: &'a str,
    exit_code: u8,
    overview: ClusterOverview,
    diagnosis: &'a Diagnosis,
    most_advanced: Vec<MostAdvancedPosition>,
    connectivity: Vec<PeerLinkProbeResult>,
    members: Vec<MemberStatusJson<'a>>,
}

/// A member's identity and raw poll result in the JSON document.
#[derive(Debug, Serialize)]
struct MemberStatusJson<'a> {
    name: &'a str,
    id: &'a str,
    address: &'a str,
    az: Option<&'a str>,
    unreachable_reason: Option<String>,
    galera_port: Option<PortProbe>,
    relayed_by: Option<&'a str>,
    observation: Option<&'a Observation>,
}

impl<'a> DiagnoseJsonDocument<'a> {
    pub fn from_page(page: &StatusPage<'a>) -> DiagnoseJsonDocument<'a> {
        DiagnoseJsonDocument {
            schema: SCHEMA_VERSION,
            at: humantime::format_rfc3339_millis(page.observed_at).to_string(),
            observer: page.observer,
            cluster: &page.cluster.name,
            deployment: &page.cluster.deployment,
            exit_code: page.diagnosis.class.exit_code(),
            overview: ClusterOverview::new(page),
            diagnosis: page.diagnosis,
            most_advanced: most_advanced::most_advanced_positions(page.peers),
            connectivity: connectivity::collect_peer_links(page.peers),
            members: page.peers.iter().map(member_to_json).collect(),
        }
    }
}

fn member_to_json(peer: &PeerStatus) -> MemberStatusJson<'_> {
    MemberStatusJson {
        name: &peer.member.name,
        id: &peer.member.id,
        address: &peer.member.address,
        az: peer.member.az.as_deref(),
        unreachable_reason: peer.unreachable_reason(),
        galera_port: peer.galera_port,
        relayed_by: peer.relayed_by.as_deref(),
        observation: peer.observation(),
    }
}
