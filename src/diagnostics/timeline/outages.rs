//! Finds the outages in a timeline, and describes the cause and the end of each one.

use galera::timestamp::Timestamp;
use protocol::format::group_by_key;
use protocol::types::cluster_topology::join_names;

use super::state_facts::{RecoveryAction, Signal};
use super::state_intervals::{MariadbdIntervalState as State, MemberHistory};
use super::write_availability::{WriteAvailability, WriteInterval};

/// Time after an outage within which a journaled manual bootstrap still counts as having ended it. The supervisor
/// journals a manual bootstrap only after it has seen the new primary component.
const MANUAL_BOOTSTRAP_LAG_MS: u64 = 10_000;

/// A period in which no member is known to have accepted writes, and at least one is known to have refused them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outage {
    /// Last time at which the cluster is known to have accepted writes; `None` if the logs begin later.
    pub earliest_start: Option<Timestamp>,
    /// Time of the first evidence of the outage.
    pub start: Timestamp,
    /// Time from which the cluster accepted writes again; `None` if the logs end earlier.
    pub end: Option<Timestamp>,
    /// Lower bound on the outage's duration: the time for which the logs rule out writes. It is 0 if a member without a
    /// log may have accepted them throughout.
    pub min_duration_ms: u64,
    /// The causes of the outage, as sentences in chronological order on what happened to the members.
    pub causes: Vec<String>,
    pub ended_by: Option<String>,
}

impl Outage {
    pub fn is_confirmed(&self) -> bool {
        self.min_duration_ms > 0
    }

    /// Returns the longest duration that the logs allow; `None` if they lack the beginning or the end.
    pub fn max_duration_ms(&self) -> Option<u64> {
        Some(self.end?.millis_since(self.earliest_start?))
    }
}

/// The way in which a member went out of service before an outage, such as a shutdown, a crash or a loss of quorum.
#[derive(Debug, Clone, PartialEq, Eq)]
enum DepartureKind {
    ShutDown,
    Crashed(String),
    UncleanExit,
    Silent,
    LostQuorum,
    HadNoQuorum,
    NoLog,
    Unexplained,
}

struct Departure<'a> {
    member: &'a str,
    kind: DepartureKind,
    from: Timestamp,
    to: Timestamp,
}

/// Finds and explains outages from the members' state histories. `names` and `members` have the same order.
pub(super) struct OutageFinder<'a> {
    pub(super) names: &'a [String],
    pub(super) members: &'a [MemberHistory],
    /// True if some members that the logs mention have no log of their own.
    pub(super) has_unlogged_members: bool,
}

impl OutageFinder<'_> {
    /// Returns the outages in chronological order. `writes` must be consecutive intervals.
    pub(super) fn find_outages(&self, writes: &[WriteInterval]) -> Vec<Outage> {
        let (Some(first), Some(last)) = (writes.first(), writes.last()) else { return Vec::new() };
        let gaps = writes.split(|interval| interval.state == WriteAvailability::Accepted);
        gaps.filter_map(|gap| self.describe_gap(gap, first.from, last.to)).collect()
    }

    fn describe_gap(&self, gap: &[WriteInterval], logs_from: Timestamp, logs_to: Timestamp) -> Option<Outage> {
        let (from, to) = (gap.first()?.from, gap.last()?.to);
        // The time before the first bootstrap is not an outage.
        if self.recovery_actions(from, to).iter().any(|(_, _, action)| **action == RecoveryAction::FirstDeploy) {
            return None;
        }
        let confirmed = || gap.iter().filter(|interval| interval.state != WriteAvailability::Unknown);
        let start = confirmed().next().map(|interval| interval.from).or_else(|| self.first_departure(from, to))?;
        let is_stall =
            |interval: Option<&WriteInterval>| interval.is_some_and(|i| i.state == WriteAvailability::Stalled);
        let mut causes: Vec<String> =
            self.describe_stall(start).filter(|_| is_stall(confirmed().next())).into_iter().collect();
        if let Some(failure) = confirmed().find(|interval| interval.state == WriteAvailability::Refused) {
            causes.extend(self.describe_departures(failure.from));
        } else if causes.is_empty() {
            causes = self.describe_departures(start);
        }
        let end = (to < logs_to).then_some(to);
        Some(Outage {
            earliest_start: (from > logs_from).then_some(from),
            start,
            end,
            min_duration_ms: confirmed().map(|interval| interval.to.millis_since(interval.from)).sum(),
            causes,
            ended_by: end.map(|end| self.describe_recovery(from, end, is_stall(gap.last()))),
        })
    }

    fn named_members(&self) -> impl Iterator<Item = (&str, &MemberHistory)> {
        self.names.iter().map(String::as_str).zip(self.members)
    }

    /// Returns the first time in `from..to` at which a member had no quorum, or was found to be out of service.
    fn first_departure(&self, from: Timestamp, to: Timestamp) -> Option<Timestamp> {
        let first_of = |member: &MemberHistory| {
            let mut previous = State::NoLog;
            member.intervals.iter().find_map(|interval| {
                let was_serving =
                    matches!(std::mem::replace(&mut previous, interval.state), State::Primary | State::Unknown);
                let is_known = !matches!(interval.state, State::Primary | State::Unknown | State::NoLog);
                let is_departure = interval.state == State::NonPrimary || (was_serving && is_known);
                (is_departure && (from..to).contains(&interval.from)).then_some(interval.from)
            })
        };
        self.members.iter().filter_map(first_of).min()
    }

    fn describe_stall(&self, start: Timestamp) -> Option<String> {
        self.members.iter().flat_map(|member| &member.signals).find_map(|(at, signal)| match signal {
            Signal::Diagnosis { stall: Some(stall) } if *at == start => {
                Some(format!("An agent diagnosed {stall}. Writes stopped some time before this diagnosis."))
            }
            _ => None,
        })
    }

    /// Explains why each member was out of service at `start`. Members with the same fate share a sentence.
    fn describe_departures(&self, start: Timestamp) -> Vec<String> {
        let mut departures: Vec<Departure> =
            self.named_members().filter_map(|(name, history)| find_departure(name, history, start)).collect();
        departures.sort_by_key(|departure| departure.from);
        let describe = |(group, kind): (Vec<&Departure>, DepartureKind)| {
            let names = join_sorted(group.iter().map(|departure| departure.member));
            let from = format_time_near(group.iter().map(|departure| departure.from).min().unwrap_or(start), start);
            let to = format_time_near(group.iter().map(|departure| departure.to).max().unwrap_or(start), start);
            let when = if from == to { format!("at {from}") } else { format!("between {from} and {to}") };
            match kind {
                DepartureKind::ShutDown => format!("{names} shut down {when}."),
                DepartureKind::Crashed(status) => format!("{names} crashed {when} with {status}."),
                DepartureKind::UncleanExit => {
                    format!("{names} ended without a shutdown {when}, as after a power loss or a kill.")
                }
                DepartureKind::Silent => format!("{names} logged no view change {when}, as on a frozen VM."),
                DepartureKind::LostQuorum => format!("{names} lost quorum {when}."),
                DepartureKind::HadNoQuorum => format!("{names} had no quorum {when}."),
                DepartureKind::NoLog => format!("No log shows the state of {names} at that time."),
                DepartureKind::Unexplained => format!("The logs do not show why {names} went out of service."),
            }
        };
        let groups = group_by_key(departures.iter(), |departure| departure.kind.clone());
        let unlogged = self.has_unlogged_members.then(|| "The logs of the other members are missing.".to_owned());
        groups.into_iter().map(describe).chain(unlogged).collect()
    }

    /// Returns the recovery actions in `from..=to` in chronological order, each with its time and member.
    fn recovery_actions(&self, from: Timestamp, to: Timestamp) -> Vec<(Timestamp, &str, &RecoveryAction)> {
        let mut actions = Vec::new();
        for (name, member) in self.named_members() {
            for (at, signal) in member.signals.iter().skip(member.signals.partition_point(|(at, _)| *at < from)) {
                match signal {
                    _ if at.millis_since(to) > MANUAL_BOOTSTRAP_LAG_MS => break,
                    // `to` comes from the error log, which omits fractions of a second.
                    Signal::Recovery(action)
                        if at.millis_since(to) < 1000 || *action == RecoveryAction::ManualBootstrap =>
                    {
                        actions.push((*at, name, action));
                    }
                    _ => {}
                }
            }
        }
        actions.sort_by_key(|(at, _, _)| *at);
        actions
    }

    /// Describes the last recovery action before `end`. Journal entries take precedence over the error log.
    fn describe_recovery(&self, from: Timestamp, end: Timestamp, was_stalled: bool) -> String {
        let actions = self.recovery_actions(from, end);
        let newest_first = || actions.iter().rev();
        if was_stalled {
            return match newest_first().find(|(_, _, action)| **action == RecoveryAction::SessionKilled) {
                Some((at, name, _)) => {
                    format!("The agent on {name} killed an idle session at {}.", format_time_near(*at, end))
                }
                None => "The diagnosis changed. The logs do not show why.".to_owned(),
            };
        }
        let pc_recovery = |kind: &RecoveryAction| {
            let names = join_sorted(actions.iter().filter(|(_, _, action)| *action == kind).map(|(_, name, _)| *name));
            format!("{names} restarted, and Galera re-formed the primary component (PC recovery).")
        };
        let restore = newest_first().find_map(|(_, _, action)| match action {
            RecoveryAction::Restore(backup) => Some(format!("An operator restored the backup {backup}.")),
            _ => None,
        });
        let from_journal = newest_first().find_map(|(at, name, action)| match action {
            RecoveryAction::Bootstrap(proof) => {
                let coordinator = newest_first().find_map(|(fenced_at, fenced, action)| match action {
                    RecoveryAction::Fenced(owner) if fenced == name && fenced_at <= at => {
                        Some(format!(" Coordinator: {owner}."))
                    }
                    _ => None,
                });
                let (time, coordinator) = (format_time_near(*at, end), coordinator.unwrap_or_default());
                Some(match proof.as_str() {
                    "Forced" => format!("An operator forced a bootstrap of {name} at {time}.{coordinator}"),
                    _ => format!("{name} was bootstrapped at {time} with the proof {proof}.{coordinator}"),
                })
            }
            RecoveryAction::ManualBootstrap => Some(format!("{name} was bootstrapped manually.")),
            RecoveryAction::PcRecovery => Some(pc_recovery(action)),
            _ => None,
        });
        let from_error_log = newest_first().find_map(|(at, name, action)| match action {
            RecoveryAction::LoggedBootstrap => {
                Some(format!("{name} was bootstrapped at {}.", format_time_near(*at, end)))
            }
            RecoveryAction::LoggedPcRecovery => Some(pc_recovery(action)),
            _ => None,
        });
        restore.or(from_journal).or(from_error_log).unwrap_or_else(|| self.describe_return(end))
    }

    /// Describes the end of an outage for which no recovery action is recorded.
    fn describe_return(&self, end: Timestamp) -> String {
        let serving = || self.named_members().filter(|(_, member)| member.state_at(end) == State::Primary);
        let had_no_quorum = |member: &MemberHistory| {
            let earlier = member.intervals_until(end).iter().rev().skip(1);
            earlier.map(|interval| interval.state).find(|state| *state != State::Joining) == Some(State::NonPrimary)
        };
        let names = join_sorted(serving().map(|(name, _)| name));
        if serving().any(|(_, member)| had_no_quorum(member)) {
            format!("{names} regained quorum.")
        } else {
            format!("{names} accepted writes again. The logs do not show why.")
        }
    }
}

/// Finds out what ended the member's last period of service before `start`.
fn find_departure<'a>(member: &'a str, history: &MemberHistory, start: Timestamp) -> Option<Departure<'a>> {
    let intervals = history.intervals_until(start);
    let last_served = intervals.iter().rposition(|interval| interval.state == State::Primary);
    let interval = match last_served {
        Some(index) => intervals.get(index + 1)?,
        None => intervals.last()?,
    };
    let signals = || history.signals.iter().filter(|(at, _)| *at == interval.from).map(|(_, signal)| signal);
    let crash = signals().find_map(|signal| match signal {
        Signal::Crashed(status) => Some(DepartureKind::Crashed(status.clone())),
        _ => None,
    });
    let kind = match interval.state {
        State::Stopping => DepartureKind::ShutDown,
        State::Down if signals().any(|signal| *signal == Signal::Stopped) => DepartureKind::ShutDown,
        State::Unknown if history.unclean_exits.iter().any(|exit| exit.before == interval.to) => {
            DepartureKind::UncleanExit
        }
        State::Unknown => DepartureKind::Silent,
        State::NonPrimary if last_served.is_some() => DepartureKind::LostQuorum,
        State::NonPrimary => DepartureKind::HadNoQuorum,
        State::NoLog => DepartureKind::NoLog,
        _ => crash.unwrap_or(DepartureKind::Unexplained),
    };
    let (from, to) = match kind {
        DepartureKind::UncleanExit | DepartureKind::Silent => (interval.from, interval.to),
        // These have no time of their own, and are listed last.
        DepartureKind::NoLog | DepartureKind::Unexplained => (Timestamp(u64::MAX), start),
        _ => (interval.from, interval.from),
    };
    Some(Departure { member, kind, from, to })
}

fn join_sorted<'a>(names: impl Iterator<Item = &'a str>) -> String {
    join_names(names.collect::<std::collections::BTreeSet<_>>())
}

/// Formats `at` as a time of day, and adds the date if it differs from that of `reference`.
pub(super) fn format_time_near(at: Timestamp, reference: Timestamp) -> String {
    const DAY_MS: u64 = 86_400_000;
    if at.0 / DAY_MS == reference.0 / DAY_MS { at.time_of_day() } else { at.to_string() }
}
