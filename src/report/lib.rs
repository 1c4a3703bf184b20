//! Incident reports: the logs, state and diagnosis of all members, in one bundle that can be sent to support.
//!
//! A report is created by `galera-ctl report`, and automatically before a bootstrap. Creating one changes nothing in
//! the cluster. Secrets are masked, and the report lists whatever could not be collected.
//!
//! Each agent streams its member's part, and [`IncidentReporter`] writes the parts to a directory and adds a summary, a
//! diagnosis and a timeline.
//!
//! - [`member`]: collects and masks one member's part, on that member's VM.
//! - `fetch_from_agents` and `chunk_writer`: fetch the parts from the agents, and write them to files.
//! - [`incident_summary`]: renders the summary, `report.txt`.
//! - [`timeline`]: merges the members' journals into a list of events and a chart.
//! - [`incident_dir`]: creates, packs and prunes report directories.
//! - [`pre_bootstrap_recorder`]: saves a report for the bootstrap coordinator.

mod chunk_writer;
mod fetch_from_agents;
pub mod incident_dir;
pub mod incident_summary;
pub mod member;
pub mod pre_bootstrap_recorder;
pub mod timeline;

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result};
use diagnostics::diagnosis::diagnose;
use galera::timestamp::Timestamp;
use host::agent_api::client::AgentClient;
use host::config::MemberConfig;
use protocol::types::cluster_topology::{ClusterTopology, Member};
use protocol::types::observation::{Observation, PeerStatus};
use serde_json::{Value, json};
use terminal::wrap_indented;

use self::chunk_writer::{ReportFileWriter, member_dir_name};
use self::incident_summary::{IncidentSummary, render_connectivity_matrix};
use self::member::{CollectionStopped, MemberReportCollector, ReportWindowAndLimit, SecretMasker};
use self::timeline::{MemberJournal, Timeline};

/// Largest clock skew of a member that the report does not mention.
const MAX_CLOCK_SKEW_MS: u64 = 2000;
/// Report files that stay unpacked next to the bundle, so that they can be read directly.
pub const UNPACKED_FILES: [&str; 2] = ["report.txt", "timeline.html"];

/// Collects an incident report from all members, and writes its analysis.
pub struct IncidentReporter<'a> {
    pub cluster: &'a ClusterTopology,
    pub client: &'a AgentClient,
    pub scope: ReportWindowAndLimit,
    /// Time allowed for each member to send its part of the report.
    pub member_timeout: Duration,
    /// Description of who requested the report, shown in its header.
    pub requested_by: String,
    /// The member on this VM, if any. That member is read directly if its agent fails.
    pub local_member: Option<LocalMember<'a>>,
    pub masker: SecretMasker,
}

/// The member on the VM that collects a report.
#[derive(Clone, Copy)]
pub struct LocalMember<'a> {
    pub config: &'a MemberConfig,
    /// Observes the member as its agent would. Returns `None` on failure.
    pub observe: fn(&MemberConfig) -> Option<Observation>,
}

/// Result of collecting an incident report: its directory, the members' status, and what is missing per member.
pub struct CollectedReportData {
    dir: PathBuf,
    peers: Vec<PeerStatus>,
    missing: BTreeMap<String, Vec<String>>,
    collected_at: Timestamp,
}

/// The short forms of a report's analysis, for standard output. Secrets are masked.
pub struct BriefAnalysis {
    pub text: String,
    pub json: Value,
}

impl IncidentReporter<'_> {
    /// Writes every member's part of the report into `dir`. `peers` is the members' status, already polled by the
    /// caller.
    pub fn collect_into(&self, dir: &Path, mut peers: Vec<PeerStatus>) -> Result<CollectedReportData> {
        let collected_at = Timestamp::from(SystemTime::now());
        let mut writer = ReportFileWriter::new(dir);
        let members: Vec<&Member> = self.cluster.members.iter().collect();
        let failed = fetch_from_agents::collect_member_reports(
            self.client,
            &members,
            &self.scope,
            self.member_timeout,
            &mut |m, chunk| writer.write_chunk(&m.name, chunk),
        );
        for (name, reason) in failed {
            let own = self.local_member.filter(|own| own.config.instance == name);
            writer.record_missing(&name, format!("files from the agent: {reason}"));
            if let Some(own) = own {
                self.collect_locally(own, &mut writer, &mut peers);
            }
        }
        for peer in &peers {
            if let Some(reason) = peer.unreachable_reason() {
                writer.record_missing(&peer.member.name, format!("status: {reason}"));
            }
        }
        Ok(CollectedReportData { dir: dir.to_owned(), peers, missing: writer.missing, collected_at })
    }

    /// Collects the local member's part of the report directly, as a fallback if its agent does not answer.
    fn collect_locally(&self, local: LocalMember, writer: &mut ReportFileWriter, peers: &mut [PeerStatus]) {
        let (own, observed) = (local.config, (local.observe)(local.config));
        let observation = observed.as_ref().and_then(|o| serde_json::to_value(o).ok());
        let collector = MemberReportCollector { config: own, observation, config_dirs: Vec::new(), scope: self.scope };
        let (name, mut write_error) = (own.instance.clone(), None);
        let result = collector.stream_to(&mut |chunk| {
            writer.write_chunk(&name, chunk).map_err(|e| {
                write_error = Some(format!("{e:#}"));
                CollectionStopped
            })
        });
        match (result, write_error) {
            (Ok(()), _) => writer
                .record_missing(&name, "this member's files were collected directly on this VM instead".to_owned()),
            (Err(CollectionStopped), write_error) => {
                writer.record_missing(&name, write_error.unwrap_or_else(|| "local collection was truncated".to_owned()))
            }
        }
        if let (Some(peer), Some(local)) =
            (peers.iter_mut().find(|v| v.member.name == name && v.observation().is_none()), observed)
        {
            *peer = PeerStatus::from_observation(&peer.member.clone(), local);
        }
    }

    /// Diagnoses the cluster, and writes the summary, diagnosis, connectivity matrix, timeline and list of missing
    /// data.
    pub fn write_analysis(&self, collected: &CollectedReportData) -> Result<BriefAnalysis> {
        let dir = &collected.dir;
        let diagnosis = diagnose(self.cluster, &collected.peers);
        let write = |name: &str, text: &str| {
            let file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o640).open(dir.join(name));
            let written = file.and_then(|mut f| f.write_all(text.as_bytes()));
            written.with_context(|| format!("could not write {}", dir.join(name).display()))
        };
        let to_json = |peer: &PeerStatus| match peer.observation() {
            Some(observation) => serde_json::to_value(observation).unwrap_or_default(),
            None => json!({ "unreachable_reason": peer.unreachable_reason() }),
        };
        let observations: serde_json::Map<String, Value> =
            collected.peers.iter().map(|v| (v.member.name.clone(), to_json(v))).collect();
        let all =
            json!({ "at": collected.collected_at.to_rfc3339(), "diagnosis": diagnosis, "observations": observations });
        write("diagnosis.json", &serde_json::to_string_pretty(&self.masker.mask_json(all))?)?;
        let matrix = render_connectivity_matrix(self.cluster, &collected.peers);
        write("matrix.txt", &matrix)?;
        let missing = collected.render_caveats();
        write("missing.txt", &missing)?;
        let notes: Vec<String> = collected.caveats().iter().map(|note| self.masker.mask_line(note)).collect();
        let journals: Vec<MemberJournal> = collected.peers.iter().map(|peer| read_journals(dir, peer)).collect();
        let timeline =
            Timeline::from_journals(&journals, self.scope.from, self.scope.to.min(Timestamp::from(SystemTime::now())));
        let state = self.masker.mask_line(&format!("{}: {}", diagnosis.code, diagnosis.finding));
        write("timeline.html", &timeline.render_html(&self.cluster.name, &state, &notes))?;
        let summary = IncidentSummary {
            cluster: &format!("{} in {}", self.cluster.name, self.cluster.deployment),
            requested_at: collected.collected_at,
            requested_by: &self.requested_by,
            window: (self.scope.from, self.scope.to),
            peers: &collected.peers,
            diagnosis: &diagnosis,
            connectivity_matrix: &matrix,
            gaps: &missing,
        };
        write("report.txt", &self.masker.mask_text(&format!("{summary}Events\n{}", timeline.render_events())))?;
        let mut text = format!("Last events\n{}\n", timeline.render_last_events());
        text += &wrap_indented("", &format!("Current state: {state}."));
        if !notes.is_empty() {
            text += &format!("\nNotes on missing data or clock skew: {} (see report.txt).", notes.len());
        }
        let json = json!({
            "diagnosis": { "code": diagnosis.code, "message": diagnosis.finding.to_string() },
            "notes": notes,
            "events": timeline.events_json(),
        });
        Ok(BriefAnalysis { text: self.masker.mask_text(&text), json: self.masker.mask_json(json) })
    }
}

impl CollectedReportData {
    fn caveats(&self) -> Vec<String> {
        let skews = self.peers.iter().filter_map(|peer| {
            let observed_at = Timestamp::parse(&peer.observation()?.monitoring.observed_at)?;
            let skew_ms = observed_at.0.abs_diff(self.collected_at.0);
            let direction = if observed_at > self.collected_at { "ahead of" } else { "behind" };
            (skew_ms > MAX_CLOCK_SKEW_MS).then(|| {
                format!("the clock of {} is about {} s {direction} this VM's clock", peer.member.name, skew_ms / 1000)
            })
        });
        let missing = self
            .missing
            .iter()
            .flat_map(|(name, reasons)| reasons.iter().map(move |reason| format!("{name}: {reason}")));
        skews.chain(missing).collect()
    }

    fn render_caveats(&self) -> String {
        let notes = self.caveats();
        if notes.is_empty() {
            "nothing is missing\n".to_owned()
        } else {
            notes.iter().map(|n| format!("{n}\n")).collect()
        }
    }
}

/// Reads a member's journals from the report in `dir`. A missing journal is already listed among the caveats.
fn read_journals(dir: &Path, peer: &PeerStatus) -> MemberJournal {
    let member_dir = dir.join(member_dir_name(&peer.member.name));
    let read = |name| String::from_utf8_lossy_owned(fs::read(member_dir.join(name)).unwrap_or_default());
    let running_since = peer.observation().and_then(|observation| {
        observation.process.as_ref().filter(|process| !process.is_offline_run)?;
        let uptime = Duration::from_secs(observation.process_uptime_secs?);
        Some(Timestamp::parse(&observation.monitoring.observed_at)?.saturating_sub(uptime))
    });
    let text = ["journal.jsonl", "diagnosis.jsonl"].map(read).join("\n");
    MemberJournal { member: peer.member.name.clone(), text, running_since }
}

#[cfg(test)]
mod tests {
    use host::config::AgentClientConfig;
    use protocol::fixtures::{cluster_of_size, down_member, reachable, unreachable_peer};

    use super::*;

    // Covers: H15
    #[test]
    fn summary_lists_missing_data_and_masks_secrets() {
        let dir = tempfile::tempdir().unwrap();
        let (cluster, timestamp) = (cluster_of_size(3), Timestamp::parse("2026-11-21").unwrap());
        let client_config = AgentClientConfig {
            port: 1,
            username: "u".into(),
            password: serde_json::from_str("\"known-value-1\"").unwrap(),
            previous_password: None,
            tls: None,
        };
        let client = AgentClient::new(&client_config, Duration::from_millis(10), 1);
        let report = IncidentReporter {
            cluster: &cluster,
            client: &client,
            scope: ReportWindowAndLimit { from: timestamp, to: timestamp, max_bytes: 1, with_statement_logs: false },
            member_timeout: Duration::from_millis(10),
            requested_by: "a test, known-value-1".into(),
            local_member: None,
            masker: SecretMasker::from_secrets(["known-value-1"].into_iter()),
        };
        let mut late = down_member(0, 5);
        late.monitoring.observed_at = "2026-11-21T00:01:00Z".into();
        let missing = [("mysql/2".to_owned(), vec!["files from the agent: timed out".to_owned()])].into();
        let collected = CollectedReportData {
            dir: dir.path().into(),
            peers: vec![reachable(late), reachable(down_member(1, 5)), unreachable_peer(2)],
            missing,
            collected_at: timestamp,
        };
        let brief = report.write_analysis(&collected).unwrap();
        assert!(brief.text.lines().count() < 10 && brief.text.contains("MembersUnreachable"), "{}", brief.text);
        assert_eq!(brief.json["diagnosis"]["code"], "MembersUnreachable");
        let summary = fs::read_to_string(dir.path().join("report.txt")).unwrap();
        for fragment in [
            "mysql/2: files from the agent: timed out",
            "the clock of mysql/0 is about 60 s ahead",
            "MembersUnreachable",
        ] {
            assert!(summary.contains(fragment), "{fragment}: {summary}");
        }
        for file in ["report.txt", "diagnosis.json", "timeline.html", "missing.txt"] {
            assert!(!fs::read_to_string(dir.path().join(file)).unwrap().contains("known-value-1"), "{file}");
        }
    }
}
