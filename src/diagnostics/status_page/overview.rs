//! View model behind `galera-ctl status`, its JSON form and the web dashboard. All text is plain: no markup or color.

use std::collections::BTreeSet;
use std::fmt;

use galera::timestamp::Timestamp;
use galera::wsrep::WsrepLocalState;
use protocol::backup_status::recovery_window::RecoveryWindow;
use protocol::format::{capitalize_sentence, format_bytes, format_names, group_by_key};
use protocol::rules::primary_component::{PrimaryComponent, PrimaryComponents, find_primary_components};
use protocol::rules::switchover::current_writer;
use protocol::shell_commands::BOOTSTRAP_COMMAND;
use protocol::types::arbitrator::ArbitratorPollResult;
use protocol::types::cluster_topology::join_names;
use protocol::types::observation::{Observation, PeerStatus};
use protocol::types::writer::{ProxyContact, ReadOnlyMode};
use serde::Serialize;

use super::StatusPage;
use crate::backup_summary::{cluster_backup_status, render_backup_line};
use crate::consistency_summary::{
    DataCheckOverview, ReportedDifferences, describe_difference, last_data_check, render_data_check_line,
};
use crate::diagnosis::incident_start::incident_start;
use crate::diagnosis::{
    ClusterCode, ClusterFinding, Diagnosis, MemberCode, MemberDiagnosis, MemberFinding, SupervisorPresence, Verdict,
    WarningCode,
};

/// Summary of the cluster for `galera-ctl status` and the dashboard. Fields are in the order an operator reads them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ClusterOverview {
    pub cluster: String,
    pub deployment: String,
    /// MariaDB version, such as `10.11.19`. Several versions are separated by commas.
    pub version: Option<String>,
    /// Version of this release, such as `0.9.0`, or `0.9.0 on mysql/0; 0.9.1 on mysql/1, mysql/2` during an update.
    pub release: Option<String>,
    pub verdict: Verdict,
    pub code: ClusterCode,
    /// Start of the incident, such as `18:45:21 UTC`, with the date if that is not today. `None` if healthy or unknown.
    pub since: Option<String>,
    /// The state in one or two sentences, such as `No reachable member has quorum.`
    pub summary: String,
    /// Number of further members that can fail at once without an outage; `None` while clients cannot write.
    pub failures_tolerated: Option<usize>,
    /// The only member that accepts application writes.
    pub writer: Option<String>,
    /// What keeps clients from writing, although there is a writer.
    pub writer_note: Option<String>,
    /// One-line summary of the cluster's backups and recovery window.
    pub backups: String,
    /// The time range to which backups can restore the cluster; `None` if no reachable member reports a backup of the
    /// cluster's current data.
    pub recovery_window: Option<RecoveryWindowOverview>,
    /// One-line summary of the last comparison of the members' rows: its time, result and scope.
    pub data_check: String,
    pub last_data_check: Option<DataCheckOverview>,
    /// The first few differences between the members, one line each.
    pub differences: Vec<String>,
    /// Number of known differences, including those that `differences` omits.
    pub difference_count: usize,
    pub members: Vec<MemberRow>,
    /// A sentence on what the cluster does without an operator, shown above the steps.
    pub automatic_recovery: Option<String>,
    /// The steps that the operator should try first, in order.
    pub next_steps: Vec<NextStep>,
    /// The last-resort step: a dry run of the forced bootstrap, which can lose data. Its command only prints a plan.
    pub dry_run: Option<NextStep>,
    /// A warning about what the operator must not do in this state; `None` if healthy.
    pub caution: Option<String>,
    pub warnings: Vec<WarningRow>,
    /// The sizes in effect, in one sentence for each group of running members with the same sizes.
    pub sizes: Vec<String>,
    /// The TLS certificate that expires first, unless a warning already names it. Lets an operator confirm that a
    /// renewed certificate was deployed.
    pub next_certificate_expiry: Option<String>,
    /// True if the state could be transient and a second poll has not confirmed it.
    pub unconfirmed: bool,
    /// The code whose runbook applies; `None` if healthy.
    pub runbook: Option<String>,
}

impl ClusterOverview {
    pub fn new(page: &StatusPage) -> ClusterOverview {
        let StatusPage { diagnosis, peers, .. } = *page;
        let (verdict, advice) = (diagnosis.class.verdict(), &diagnosis.advice);
        let is_incident = verdict != Verdict::Healthy;
        let primary = match find_primary_components(observations(peers)) {
            PrimaryComponents::One(primary) => Some(primary),
            PrimaryComponents::None | PrimaryComponents::Split(_) => None,
        };
        let serving = primary.as_ref().filter(|_| has_quorum(verdict, diagnosis.code));
        let writer = current_writer(peers).map(|member| member.name.clone());
        let rows = peers.iter().zip(&diagnosis.members).map(|(peer, member)| MemberRow {
            role: member_role(peer, peers),
            lag: serving.and_then(|primary| transactions_behind(peer.observation()?, primary)),
            ..member_row(peer, member, diagnosis)
        });
        let awaited = peers.iter().filter(|peer| peer.observation().is_none_or(|o| o.supervisor.status().is_none()));
        let awaited: Vec<String> = awaited.map(|peer| peer.member.name.clone()).collect();
        let steps = advice.first_step_instructions().into_iter().filter(|_| is_incident).map(|step| NextStep {
            command: (!step.commands.is_empty()).then(|| step.command_lines().collect::<Vec<_>>().join("\n")),
            text: step.text,
        });
        let warnings = diagnosis.warnings.iter().map(|w| WarningRow { code: w.code(), message: w.to_string() });
        let differences = ReportedDifferences::from_peers(peers);
        ClusterOverview {
            cluster: page.cluster.name.clone(),
            deployment: page.cluster.deployment.clone(),
            version: server_versions(peers),
            release: describe_releases(peers),
            verdict,
            code: diagnosis.code,
            since: incident_start(verdict, peers).map(|start| format_start(start, page.observed_at.into())),
            summary: summarize(page, primary.as_ref(), writer.as_deref()),
            failures_tolerated: serving.and_then(|primary| failures_tolerated(page, primary)),
            writer_note: explain_unused_writer(peers),
            writer,
            backups: render_backup_line(peers),
            recovery_window: cluster_backup_status(peers).and_then(|status| status.recovery_window()).map(Into::into),
            data_check: render_data_check_line(last_data_check(peers)),
            last_data_check: last_data_check(peers).map(Into::into),
            differences: differences.listed.iter().copied().map(describe_difference).collect(),
            difference_count: differences.count,
            members: rows.chain(arbitrator_reports(peers).into_iter().map(arbitrator_row)).collect(),
            automatic_recovery: advice.automatic_action_summary(&awaited),
            next_steps: steps.collect(),
            dry_run: dry_run_pointer(page),
            caution: is_incident.then(|| format!("{}.", advice.caution_text())),
            warnings: warnings.collect(),
            sizes: describe_sizes(peers),
            next_certificate_expiry: next_certificate_expiry(page),
            unconfirmed: diagnosis.needs_second_poll,
            runbook: is_incident.then(|| runbook_code(diagnosis)),
        }
    }
}

/// The restorable time range as the status JSON shows it: a [`RecoveryWindow`] with RFC 3339 times and its breaks as
/// messages.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct RecoveryWindowOverview {
    pub from: String,
    pub to: String,
    pub verified_to: Option<String>,
    pub backup: String,
    pub has_binlogs: bool,
    pub breaks: Vec<String>,
}

impl From<&RecoveryWindow> for RecoveryWindowOverview {
    fn from(window: &RecoveryWindow) -> RecoveryWindowOverview {
        RecoveryWindowOverview {
            from: window.from.to_rfc3339(),
            to: window.to.to_rfc3339(),
            verified_to: window.verified_to.map(Timestamp::to_rfc3339),
            backup: window.backup.clone(),
            has_binlogs: window.has_binlogs,
            breaks: window.breaks.iter().map(ToString::to_string).collect(),
        }
    }
}

/// One row of the member table. `None` means unknown.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct MemberRow {
    pub name: String,
    /// The member's network address; empty for an arbitrator.
    pub address: String,
    pub az: Option<String>,
    /// The version of this release that the member runs; `None` for an arbitrator.
    pub release: Option<String>,
    /// The member's role, such as writer or standby; `None` if the member receives no clients.
    pub role: Option<MemberRole>,
    /// The member's state label, such as `Synced`, `Donor`, `Joiner`, `non-Primary`, `Inconsistent`, `stopped` or
    /// `unreachable`.
    pub state: String,
    /// The member's diagnosis code; `None` for an arbitrator.
    pub code: Option<MemberCode>,
    /// True if nothing is wrong with the member. A donor is healthy.
    pub healthy: bool,
    pub seqno: Option<u64>,
    /// Number of transactions by which the member trails the most advanced member of the primary component.
    pub lag: Option<u64>,
    /// Number of open client connections.
    pub connections: Option<u64>,
    pub disk_used_percent: Option<u64>,
    /// What is wrong with the member, or what it is busy with; `None` if it simply serves clients.
    pub detail: Option<String>,
}

impl MemberRow {
    /// Returns the verdict in whose color the member's state is shown. Joining is a normal event, not a failure.
    pub fn severity(&self) -> Verdict {
        match (self.healthy, self.role, self.code) {
            (true, ..) => Verdict::Healthy,
            (_, Some(_), _) | (.., Some(MemberCode::Starting | MemberCode::Joining)) => Verdict::Degraded,
            _ => Verdict::Down,
        }
    }
}

/// A member's role in serving clients, as shown in the ROLE column of the member table.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum MemberRole {
    Writer,
    Standby,
    /// The member accepts writes, like every member of a deployment without proxies.
    Primary,
    Arbitrator,
}

impl fmt::Display for MemberRole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format!("{self:?}").to_lowercase())
    }
}

/// An instruction for the operator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct NextStep {
    /// The instruction without final punctuation. It says on which VM to run `command`.
    pub text: String,
    /// Shell commands, one per line. A line ends with `&&` if the next command must not run after a failure.
    pub command: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct WarningRow {
    pub code: WarningCode,
    pub message: String,
}

pub(crate) fn observations(peers: &[PeerStatus]) -> impl Iterator<Item = &Observation> {
    peers.iter().filter_map(PeerStatus::observation)
}

fn explain_unused_writer(peers: &[PeerStatus]) -> Option<String> {
    let writer = observations(peers).filter(|o| o.is_writer()).find_map(|o| o.writer.as_ref())?;
    let read_only = match writer.read_only {
        ReadOnlyMode::Off => None,
        ReadOnlyMode::Requested => Some("becoming READ-ONLY, but applications can still write"),
        ReadOnlyMode::InForce => Some("READ-ONLY until you run `galera-ctl read-only off`"),
    };
    let unreached =
        (writer.proxy_contact == ProxyContact::LastinglyLost).then(|| format!("no proxy reaches {}", writer.member));
    read_only.map(str::to_owned).into_iter().chain(unreached).reduce(|first, second| format!("{first}; {second}"))
}

fn can_serve(observation: &Observation) -> bool {
    observation.wsrep.as_ref().is_some_and(|w| w.is_primary() && w.local_state.has_complete_state())
}

fn member_role(peer: &PeerStatus, peers: &[PeerStatus]) -> Option<MemberRole> {
    if current_writer(peers) == Some(&peer.member) {
        return Some(MemberRole::Writer);
    }
    let observation = peer.observation().filter(|o| can_serve(o))?;
    let role = if observation.writer.is_some() { MemberRole::Standby } else { MemberRole::Primary };
    (!observation.out_of_rotation).then_some(role)
}

fn server_versions(peers: &[PeerStatus]) -> Option<String> {
    let running = observations(peers).filter_map(|o| Some(o.wsrep.as_ref()?.server_version.clone()));
    let mut versions: BTreeSet<String> = running.filter(|version| !version.is_empty()).collect();
    if versions.is_empty() {
        versions.extend(observations(peers).filter_map(|o| Some(o.member.mariadb_series?.to_string())));
    }
    (!versions.is_empty()).then(|| join_names(versions.iter().map(String::as_str)))
}

/// Returns true if there is one usable primary component, whether or not it commits.
pub(super) fn has_quorum(verdict: Verdict, code: ClusterCode) -> bool {
    matches!(verdict, Verdict::Healthy | Verdict::Degraded)
        || matches!(code, ClusterCode::NoWriter | ClusterCode::WritesStalled | ClusterCode::ApplierDeadlock)
}

fn format_start(start: Timestamp, now: Timestamp) -> String {
    let date = |time: Timestamp| time.to_string().split(' ').next().map(str::to_owned);
    format!("{} UTC", if date(start) == date(now) { start.time_of_day() } else { start.to_string() })
}

fn summarize(page: &StatusPage, primary: Option<&PrimaryComponent>, writer: Option<&str>) -> String {
    let count = |applies: fn(&MemberDiagnosis) -> bool| page.diagnosis.members.iter().filter(|m| applies(m)).count();
    let synced_count = primary.map_or(0, |p| p.synced_members.len());
    let synced = match (count(|m| m.finding == MemberFinding::Donor), count(|m| m.code == MemberCode::Joining)) {
        (0, 0) => format!("{synced_count} of {} members synced", page.peers.len()),
        (donors, 0) => format!("{} of {} members serving", synced_count + donors, page.peers.len()),
        (donors, joiners) => {
            format!("{} of {} members serving, {joiners} joining", synced_count + donors, page.peers.len())
        }
    };
    let blocked = page
        .diagnosis
        .members
        .iter()
        .filter(|member| matches!(&member.finding, MemberFinding::WritesStalled(stall) if !stall.is_removed()));
    let blocked: Vec<String> = blocked
        .map(|m| if writer == Some(m.name.as_str()) { format!("{} (the writer)", m.name) } else { m.name.clone() })
        .collect();
    let text = match &page.diagnosis.finding {
        ClusterFinding::Degraded { .. } if !blocked.is_empty() => {
            format!("writes are blocked on {}", format_names(&blocked))
        }
        ClusterFinding::Degraded { unhealthy, member_count, .. }
            if !unhealthy.is_empty() && primary.is_some_and(|p| p.synced_members.len() == *member_count) =>
        {
            format!("{synced}, with a problem on {}", format_names(unhealthy))
        }
        ClusterFinding::Healthy { .. } | ClusterFinding::Degraded { .. } => synced,
        ClusterFinding::MinorityOnly { .. } | ClusterFinding::NoPrimaryReachable { .. }
            if may_have_quorum_elsewhere(page) =>
        {
            "no reachable member has quorum. The unreachable members may still be serving clients".into()
        }
        ClusterFinding::MinorityOnly { .. } | ClusterFinding::NoPrimaryReachable { .. } => {
            "no reachable member has quorum".into()
        }
        ClusterFinding::MembersDiffer(differences) => format!("{differences}. {synced}"),
        finding @ ClusterFinding::SplitBrain(_) => format!("split brain: {finding}"),
        finding => finding.to_string(),
    };
    format!("{}.", capitalize_sentence(&text))
}

/// Returns true if the unreachable members could form a majority.
fn may_have_quorum_elsewhere(page: &StatusPage) -> bool {
    match &page.diagnosis.finding {
        ClusterFinding::MinorityOnly { missing_count, last_view_size, .. } => 2 * missing_count > *last_view_size,
        ClusterFinding::NoPrimaryReachable { unreachable, member_count, connected_to_all: None, .. } => {
            let arbitrators = arbitrator_reports(page.peers).len();
            2 * (unreachable.len() + arbitrators) > member_count + arbitrators
        }
        _ => false,
    }
}

/// Returns how many voters can crash at once while a majority and one member with complete data remain.
fn failures_tolerated(page: &StatusPage, primary: &PrimaryComponent) -> Option<usize> {
    if page.diagnosis.class.verdict() == Verdict::Down || page.diagnosis.code == ClusterCode::WritesStalled {
        return None;
    }
    // Galera counts a crashed member for some more seconds.
    let not_stopped = page.peers.len() - observations(page.peers).filter(|o| o.process.is_none()).count();
    let data_votes = usize::try_from(primary.data_member_count).ok()?.min(not_stopped);
    let votes = data_votes.saturating_add(usize::try_from(primary.arbitrator_count).ok()?);
    let without_agent = MemberFinding::AgentUnreachableServerUp { in_primary_component: true };
    let copies = observations(page.peers).filter(|o| can_serve(o)).count()
        + page.diagnosis.members.iter().filter(|member| member.finding == without_agent).count();
    Some((votes.saturating_sub(1) / 2).min(copies.saturating_sub(1)))
}

/// Returns the code whose runbook has the remedy. That is a member's code if the cluster's is only its consequence.
fn runbook_code(diagnosis: &Diagnosis) -> String {
    let codes = diagnosis.members.iter().filter(|m| m.finding != MemberFinding::MemberOk).map(|m| m.code);
    let most_urgent = codes.min_by_key(|code| match code {
        MemberCode::DiskFull => 0,
        MemberCode::WritesStalled => 1,
        MemberCode::Starting | MemberCode::Joining => 3,
        MemberCode::Donor => 4,
        _ => 2,
    });
    match (diagnosis.code, most_urgent) {
        (ClusterCode::Degraded, Some(code))
        | (ClusterCode::BootstrapUnsafe, Some(code @ MemberCode::DiskFull))
        | (ClusterCode::WritesStalled, Some(code @ (MemberCode::DiskFull | MemberCode::Joining))) => code.to_string(),
        (code, _) => code.to_string(),
    }
}

fn dry_run_pointer(page: &StatusPage) -> Option<NextStep> {
    let advice = &page.diagnosis.advice;
    advice.last_resort.as_ref()?;
    let unreachable = page.peers.iter().filter(|peer| peer.observation().is_none());
    let condition = match join_names(unreachable.map(|peer| peer.member.name.as_str())) {
        _ if advice.needs_operator_choice() => "Once you have chosen a member".to_owned(),
        names if names.is_empty() => "If the steps do not help".to_owned(),
        names => format!("If {names} cannot be recovered"),
    };
    Some(NextStep {
        text: format!("{condition}, see what a forced bootstrap would lose"),
        command: Some(format!("{BOOTSTRAP_COMMAND} --dry-run")),
    })
}

fn describe_releases(peers: &[PeerStatus]) -> Option<String> {
    let groups = group_by_key(peers.iter().filter(|peer| peer.release().is_some()), |peer: &PeerStatus| {
        peer.release().map(str::to_owned)
    });
    let descriptions = groups.iter().filter_map(|(members, release)| {
        let names = join_names(members.iter().map(|peer| peer.member.name.as_str()));
        release.clone().map(|release| if groups.len() > 1 { format!("{release} on {names}") } else { release })
    });
    descriptions.reduce(|all, next| format!("{all}; {next}"))
}

fn describe_sizes(peers: &[PeerStatus]) -> Vec<String> {
    let groups = group_by_key(observations(peers), |o: &Observation| {
        o.monitoring.capacity.sizes.zip(o.monitoring.capacity.gcache_bytes)
    });
    let sentences = groups.iter().filter_map(|(members, sizes)| {
        let (sizes, gcache_bytes) = (*sizes)?;
        let names = join_names(members.iter().map(|o| o.member.name.as_str()));
        Some(format!(
            "Sizes{}: buffer pool {}, redo log {}, gcache {}, {} connections, {} open tables, {} table definitions.",
            if groups.len() > 1 { format!(" on {names}") } else { String::new() },
            format_bytes(sizes.buffer_pool_bytes),
            format_bytes(sizes.redo_log_bytes),
            format_bytes(gcache_bytes),
            sizes.max_connections,
            sizes.table_open_cache,
            sizes.table_definition_cache
        ))
    });
    sentences.collect()
}

fn next_certificate_expiry(page: &StatusPage) -> Option<String> {
    let certificates = observations(page.peers).filter_map(|o| o.monitoring.host.next_expiring_certificate.as_ref());
    let first = certificates.min_by_key(|certificate| certificate.days_left)?;
    let warned = page.diagnosis.warnings.iter().any(|warning| warning.code() == WarningCode::CertificateExpiring);
    (!warned).then(|| first.to_string())
}

fn transactions_behind(observation: &Observation, primary: &PrimaryComponent) -> Option<u64> {
    let position = observation.position_status.position().filter(|p| Some(p.state_uuid()) == primary.state_uuid)?;
    primary.max_seqno.checked_sub(position.seqno())
}

/// Builds a member's row of the member table, without `role` and `lag`, which depend on the other members.
fn member_row(peer: &PeerStatus, member: &MemberDiagnosis, diagnosis: &Diagnosis) -> MemberRow {
    let observation = peer.observation();
    let disk_used_percent = observation.and_then(|o| {
        let total = o.monitoring.host.total_bytes?;
        total
            .checked_sub(o.monitoring.host.free_bytes?)?
            .checked_mul(100)
            .filter(|_| total > 0)
            .map(|used| used.div_ceil(total))
    });
    MemberRow {
        name: peer.member.name.clone(),
        address: peer.member.address.clone(),
        az: peer.member.az.clone(),
        release: peer.release().map(str::to_owned),
        role: None,
        state: observation
            .map_or(if peer.release().is_some() { "unknown" } else { "unreachable" }, |o| state_label(o, member))
            .to_owned(),
        code: Some(member.code),
        healthy: matches!(member.finding, MemberFinding::MemberOk | MemberFinding::Donor),
        seqno: observation.and_then(|o| Some(o.position_status.position()?.seqno())),
        lag: None,
        connections: observation.and_then(|o| o.monitoring.client_connections),
        disk_used_percent,
        detail: match diagnosis.class.verdict() {
            Verdict::Healthy => None,
            verdict if has_quorum(verdict, diagnosis.code) => {
                (member.finding != MemberFinding::MemberOk).then(|| member.message())
            }
            _ => Some(outage_detail(peer, member)),
        },
    }
}

/// Returns Galera's name for the member's state, or a lower-case word if Galera reports none.
fn state_label(observation: &Observation, member: &MemberDiagnosis) -> &'static str {
    match (&member.finding, &observation.wsrep, &observation.process) {
        (
            MemberFinding::Inconsistent { .. }
            | MemberFinding::InconsistentAfterFailedDdl { .. }
            | MemberFinding::InconsistentLikeAllReachable { .. },
            ..,
        ) => "Inconsistent",
        (MemberFinding::Leaving, ..) => "stopping",
        (MemberFinding::Disconnected, ..) => "Disconnected",
        (_, Some(wsrep), _) if !wsrep.wsrep_on => "wsrep_on=OFF",
        (_, Some(wsrep), _) => match wsrep.local_state {
            WsrepLocalState::Inconsistent => "Inconsistent",
            WsrepLocalState::Joining => "Joiner",
            _ if !wsrep.is_primary() => "non-Primary",
            WsrepLocalState::Synced => "Synced",
            WsrepLocalState::Donor => "Donor",
            WsrepLocalState::Joined => "Joined",
            WsrepLocalState::Initialized => "Initialized",
        },
        (_, None, None) => "stopped",
        (_, None, Some(process)) if process.is_offline_run => "recovering",
        (_, None, Some(process)) if process.has_sst_script => "Joiner",
        _ if observation.may_have_been_primary_since_start() => "running",
        _ => "starting",
    }
}

/// Describes a member during an outage. The common cases are shortened to fit a table column, because the verdict and
/// the steps already explain them.
fn outage_detail(peer: &PeerStatus, member: &MemberDiagnosis) -> String {
    let crashes = peer.observation().map(|o| &o.monitoring.crashes).filter(|crashes| crashes.consecutive > 0);
    let crash = crashes.and_then(|c| c.last_exit.as_ref()).map_or(String::new(), |exit| format!("; crashed ({exit})"));
    match &member.finding {
        MemberFinding::NonPrimary => "running; rejects queries".into(),
        MemberFinding::StuckAtStartup { has_stale_view: false, .. } => "stuck at startup, waiting for quorum".into(),
        MemberFinding::MemberDown(SupervisorPresence::Supervised(_)) => format!("supervisor is waiting{crash}"),
        MemberFinding::MemberDown(SupervisorPresence::Unsupervised(_)) => format!("supervisor is not running{crash}"),
        MemberFinding::AgentUnreachableJobsStopped => "the VM is up, but its jobs are stopped".into(),
        MemberFinding::AgentUnreachableNoPeerToAsk | MemberFinding::MemberLost(_) => "no response from its VM".into(),
        _ => member.message(),
    }
}

/// Returns one report per arbitrator. If members' reports differ, one that shows the arbitrator voting is preferred.
pub(super) fn arbitrator_reports(peers: &[PeerStatus]) -> Vec<&ArbitratorPollResult> {
    let mut reports: Vec<&ArbitratorPollResult> = observations(peers).flat_map(|o| &o.arbitrators).collect();
    reports.sort_by_key(|report| (&report.name, !report.is_voting(), report.status.is_none()));
    reports.dedup_by_key(|report| &report.name);
    reports
}

/// Builds an arbitrator's row of the member table. It has no detail, because a warning gives the reason.
fn arbitrator_row(report: &ArbitratorPollResult) -> MemberRow {
    let state = match report.status {
        None => "unreachable",
        Some(_) if report.is_voting() => "voting",
        Some(_) => "not voting",
    };
    MemberRow {
        name: report.name.clone(),
        address: String::new(),
        az: None,
        release: None,
        role: Some(MemberRole::Arbitrator),
        state: state.to_owned(),
        code: None,
        healthy: report.is_voting(),
        seqno: None,
        lag: None,
        connections: None,
        disk_used_percent: None,
        detail: None,
    }
}
