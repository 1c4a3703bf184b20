//! An incident report: what every member has to tell, in one folder that can be sent to somebody. It never
//! changes anything, and says what could not be had.

mod collect;
pub mod incident_dir;
pub mod member;
pub mod output;
pub mod recorder;
mod write;

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs::{self, OpenOptions};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result};
use diagnostics::diagnosis::{Diagnosis, diagnose};
use diagnostics::timeline::{LogSource, LogSourceKind, Timeline, TimelineContext};
use galera::timestamp::Timestamp;
use host::agent_api::client::AgentClient;
use host::agent_api::observer::MemberObserver;
use host::config::MemberConfig;
use protocol::types::member::{ClusterTopology, Member};
use protocol::types::observation::PeerStatus;
use serde_json::{Value, json};

use self::member::{CollectionStopped, MemberReportCollector, ReportScope, SecretMasker};
use self::output::{IncidentSummary, ReportGap, render_connectivity_matrix, timeline_heading};
use self::write::{ReportFileWriter, member_dir_name};

/// Clocks that differ by less are not worth a word, in milliseconds.
const MAX_CLOCK_SKEW_MS: u64 = 2000;
/// The summary is printed by an errand, and BOSH takes no more than 1 MB of that.
const MAX_SUMMARY_BYTES: usize = 600 * 1024;
/// What stays readable beside the bundle.
pub const UNPACKED_FILES: [&str; 2] = ["report.txt", "timeline.html"];

/// A report under way.
pub struct IncidentReporter<'a> {
    /// The expected members.
    pub cluster: &'a ClusterTopology,
    /// How their agents are asked.
    pub client: &'a AgentClient,
    /// What is wanted of each.
    pub scope: ReportScope,
    /// How long a member may take.
    pub member_timeout: Duration,
    /// Who asks, and why.
    pub requested_by: String,
    /// A member on this very VM, which can be looked at without its agent.
    pub local_member: Option<&'a MemberConfig>,
    /// What must not appear anywhere.
    pub masker: SecretMasker,
}

/// What was collected, and what was not.
pub struct CollectedReportData {
    dir: PathBuf,
    peers: Vec<PeerStatus>,
    missing: BTreeMap<String, Vec<String>>,
    collected_at: Timestamp,
}

impl IncidentReporter<'_> {
    /// Has every member's part written below this folder. `views` is what is known of them already.
    pub fn collect_into(&self, dir: &Path, mut peers: Vec<PeerStatus>) -> Result<CollectedReportData> {
        let collected_at = Timestamp::from(SystemTime::now());
        let mut writer = ReportFileWriter::new(dir);
        let members: Vec<&Member> = self.cluster.members.iter().collect();
        let failed = collect::collect_member_reports(
            self.client,
            &members,
            &self.scope,
            self.member_timeout,
            &mut |m, chunk| writer.write_chunk(&m.name, chunk),
        );
        for (name, reason) in failed {
            let own = self.local_member.filter(|own| own.instance == name);
            writer.record_missing(&name, ReportGap::MemberFilesMissing(&reason).to_string());
            if let Some(own) = own {
                self.collect_locally(own, &mut writer, &mut peers);
            }
        }
        for peer in &peers {
            if let Some(reason) = peer.unreachable_reason() {
                writer.record_missing(&peer.member.name, ReportGap::ObservationMissing(&reason).to_string());
            }
        }
        Ok(CollectedReportData { dir: dir.to_owned(), peers, missing: writer.missing, collected_at })
    }

    /// This VM's agent gives no answer, and this VM can still be looked at.
    fn collect_locally(&self, own: &MemberConfig, writer: &mut ReportFileWriter, peers: &mut [PeerStatus]) {
        let observed = MemberObserver::from_config(own.clone()).map(|observer| observer.observe()).ok();
        let observation = observed.as_ref().and_then(|o| serde_json::to_value(o).ok());
        let collector = MemberReportCollector { config: own, observation, config_dirs: Vec::new(), scope: self.scope };
        let (name, mut fault) = (own.instance.clone(), None);
        let result = collector.stream_to(&mut |chunk| {
            writer.write_chunk(&name, chunk).map_err(|e| {
                fault = Some(format!("{e:#}"));
                CollectionStopped
            })
        });
        match (result, fault) {
            (Ok(()), _) => writer.record_missing(&name, ReportGap::CollectedLocally.to_string()),
            (Err(CollectionStopped), fault) => {
                writer.record_missing(&name, fault.unwrap_or_else(|| ReportGap::LocalCollectionTruncated.to_string()))
            }
        }
        if let (Some(peer), Some(local)) =
            (peers.iter_mut().find(|v| v.member.name == name && v.observation().is_none()), observed)
        {
            *peer = PeerStatus::from_observation(&peer.member.clone(), local);
        }
    }

    /// Concludes, and writes what people read: summary, timeline, what is missing. Returns the summary.
    pub fn write_analysis(&self, collected: &CollectedReportData) -> Result<String> {
        let dir = &collected.dir;
        let diagnosis = diagnose(self.cluster, &collected.peers);
        let write = |name: &str, text: &str| {
            let file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o640).open(dir.join(name));
            let written = file.and_then(|mut f| f.write_all(text.as_bytes()));
            written.with_context(|| format!("write {}", dir.join(name).display()))
        };
        let to_json = |peer: &PeerStatus| match peer.observation() {
            Some(to_json) => serde_json::to_value(to_json).unwrap_or_default(),
            None => json!({ "not_seen": peer.unreachable_reason() }),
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
        let timeline = self.build_timeline(collected, diagnosis.clone());
        write("timeline.txt", &timeline.render_text())?;
        write("timeline.html", &timeline.render_html())?;
        let summary = self.render_summary(collected, &diagnosis, &matrix, &missing, &timeline.render_events_text());
        write("report.txt", &summary)?;
        Ok(summary)
    }

    fn render_summary(
        &self,
        collected: &CollectedReportData,
        diagnosis: &Diagnosis,
        connectivity_matrix: &str,
        gaps: &str,
        timeline: &str,
    ) -> String {
        let mut out = IncidentSummary {
            cluster: &self.cluster.name,
            requested_at: collected.collected_at,
            requested_by: &self.requested_by,
            window: (self.scope.from, self.scope.to),
            peers: &collected.peers,
            diagnosis,
            connectivity_matrix,
            gaps,
        }
        .to_string();
        let events: Vec<&str> = timeline.lines().collect();
        let room = MAX_SUMMARY_BYTES.saturating_sub(out.len());
        let mut size = 0;
        let last = events.iter().rev().take_while(|line| {
            size += line.len() + 1;
            size < room
        });
        let shown = last.count();
        let cut = events.len() - shown;
        let _ = writeln!(out, "{}", timeline_heading(cut));
        for line in events.get(cut..).unwrap_or_default() {
            let _ = writeln!(out, "{line}");
        }
        self.masker.mask_text(&out)
    }

    fn build_timeline(&self, collected: &CollectedReportData, diagnosis: Diagnosis) -> Timeline {
        let mut sources = Vec::new();
        for member in &self.cluster.members {
            let (slug, member) = (member_dir_name(&member.name), &member.name);
            for (name, kind) in [
                ("mariadb.err.log", LogSourceKind::ErrorLog),
                ("journal.jsonl", LogSourceKind::Journal),
                ("diagnosis.jsonl", LogSourceKind::Journal),
            ] {
                if let Ok(bytes) = fs::read(collected.dir.join(&slug).join(name)) {
                    let text = String::from_utf8_lossy(&bytes).into_owned();
                    sources.push(LogSource { member: member.clone(), file: format!("{slug}/{name}"), kind, text });
                }
            }
        }
        Timeline::from_sources(
            &sources,
            TimelineContext {
                cluster: Some(self.cluster.clone()),
                gcomm_uuids: gcomm_uuids(&collected.peers),
                from: Some(self.scope.from),
                to: Some(self.scope.to),
                notes: collected.caveats(),
                diagnosis: Some(diagnosis),
            },
        )
    }
}

impl CollectedReportData {
    fn caveats(&self) -> Vec<String> {
        let clocks = self.peers.iter().filter_map(|peer| {
            let theirs = Timestamp::parse(&peer.observation()?.observed_at)?;
            let skew_ms = theirs.0.abs_diff(self.collected_at.0);
            let clock = ReportGap::ClockSkew(&peer.member.name, skew_ms / 1000, theirs > self.collected_at);
            (skew_ms > MAX_CLOCK_SKEW_MS).then(|| clock.to_string())
        });
        let missing = self
            .missing
            .iter()
            .flat_map(|(name, reasons)| reasons.iter().map(move |reason| format!("{name}: {reason}")));
        clocks.chain(missing).collect()
    }

    fn render_caveats(&self) -> String {
        let notes = self.caveats();
        if notes.is_empty() {
            format!("{}\n", ReportGap::Nothing)
        } else {
            notes.iter().map(|n| format!("{n}\n")).collect()
        }
    }
}

/// Identifiers in the group, by the names of whom they belong to.
fn gcomm_uuids(peers: &[PeerStatus]) -> Vec<(String, String)> {
    let mut uuids = Vec::new();
    for observation in peers.iter().filter_map(PeerStatus::observation) {
        let saved = observation
            .disk
            .saved_view
            .content()
            .or(observation.member_state.last_primary_view.as_ref())
            .map(|v| v.my_uuid);
        let live = observation.wsrep.as_ref().and_then(|w| w.gcomm_uuid);
        uuids.extend(saved.into_iter().chain(live).map(|id| (observation.member.name.clone(), id.to_string())));
    }
    uuids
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
            password: serde_json::from_str("\"by-heart-1\"").unwrap(),
            previous_password: None,
            tls: None,
        };
        let client = AgentClient::new(&client_config, Duration::from_millis(10), 1);
        let report = IncidentReporter {
            cluster: &cluster,
            client: &client,
            scope: ReportScope { from: timestamp, to: timestamp, max_bytes: 1 },
            member_timeout: Duration::from_millis(10),
            requested_by: "a test, by-heart-1".into(),
            local_member: None,
            masker: SecretMasker::from_secrets(["by-heart-1"].into_iter()),
        };
        let mut late = down_member(0, 5);
        late.observed_at = "2026-11-21T00:01:00Z".into();
        let missing = [("mysql/2".to_owned(), vec!["its agent's part: away".to_owned()])].into();
        let collected = CollectedReportData {
            dir: dir.path().into(),
            peers: vec![reachable(late), reachable(down_member(1, 5)), unreachable_peer(2)],
            missing,
            collected_at: timestamp,
        };
        let summary = report.write_analysis(&collected).unwrap();
        for fragment in
            ["mysql/2: its agent's part: away", "the clock of mysql/0 is about 60 s ahead", "PartialKnowledge"]
        {
            assert!(summary.contains(fragment), "{fragment}: {summary}");
        }
        for file in ["report.txt", "diagnosis.json", "timeline.html", "missing.txt"] {
            assert!(!fs::read_to_string(dir.path().join(file)).unwrap().contains("by-heart-1"), "{file}");
        }
    }
}
