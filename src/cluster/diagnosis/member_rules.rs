//! How one member is. First match wins; a member that is out of a primary component is judged against it.

use super::facts::{Life, Look, disk_fault, group_size, group_uuid, life, said, side_fault, slow_disk};
use super::{EvictedMember, Looked, MemberCode, MemberDiagnosis, MemberFinding as Found, MemberGround, since};
use crate::cluster::join::{MayNotJoin, may_join};
use crate::cluster::observation::{
    File, MemberView, Observation, Phase, PortAnswer, Sight, Sql, Standstill, SupervisorSight,
};
use crate::cluster::standing::{Standing, Unknown};
use crate::galera::log_lines::{LogFinding, LogKind, last_component};
use crate::galera::uuid::Uuid;
use crate::galera::wsrep::{LocalState, Wsrep};

/// A member that was late so often is not only late now.
const OFTEN_LATE: u32 = 5;

pub(super) fn diagnose(look: &Look, view: &MemberView) -> MemberDiagnosis {
    let finding = view.seen().map_or_else(|| unseen(look, view), |seen| found(look, seen));
    let told_to = view.seen().and(view.relayed_by.clone());
    let code = match finding.code() {
        // What a member said to another one, and not to us: our network is at fault.
        MemberCode::MemberOk if told_to.is_some() => MemberCode::ObserverPartitioned,
        code => code,
    };
    let evidence = match view.seen() {
        Some(_) if code == MemberCode::MemberOk => Vec::new(),
        Some(seen) => evidence_of(look, seen),
        None => evidence_about(look, view),
    };
    let since_seconds = view.seen().filter(|_| since::noted(code)).and_then(since::member);
    MemberDiagnosis { name: view.member.name.clone(), code, finding, told_to, since_seconds, evidence }
}

/// Facts and the error log's words; the peers' word is part of every member's diagnosis (S5).
fn evidence_of(look: &Look, of: &Observation) -> Vec<MemberGround> {
    let mut evidence = vec![MemberGround::StandsAt(of.position.clone())];
    evidence.extend(of.supervisor.present().map(|s| MemberGround::Supervisor(s.detail.clone())));
    evidence.extend(of.deaths.last_end.clone().map(MemberGround::LastEnd));
    let ordinary = |e: &&LogFinding| matches!(e.kind, LogKind::Started | LogKind::PrimaryComponent);
    let telling = of.log.iter().filter(|e| !ordinary(e));
    evidence.extend(telling.map(|e| MemberGround::Log(e.text.clone(), e.times)));
    evidence.extend(peers_word(look, &of.member.name));
    evidence
}

fn evidence_about(look: &Look, view: &MemberView) -> Vec<MemberGround> {
    let mut evidence: Vec<MemberGround> = view.why_unseen().map(MemberGround::Unseen).into_iter().collect();
    evidence.extend(view.galera_port.map(MemberGround::GroupPort));
    evidence.extend(peers_word(look, &view.member.name));
    evidence.extend(look.primary_counts(view).then_some(MemberGround::Counted));
    evidence
}

fn peers_word(look: &Look, name: &str) -> Vec<MemberGround> {
    let (reached, not) = look.witnesses(name);
    let reached = (!reached.is_empty()).then_some(MemberGround::ReachedBy(reached));
    reached.into_iter().chain((!not.is_empty()).then_some(MemberGround::NotReachedBy(not))).collect()
}

/// A member that is not reachable: is it the member, its agent, or only us (S1, S5, S7, S8)?
fn unseen(look: &Look, view: &MemberView) -> Found {
    let (reached, not) = look.witnesses(&view.member.name);
    let listens = view.galera_port == Some(PortAnswer::Open);
    match &view.sight {
        Sight::Another(_) => Found::Another(view.why_unseen().unwrap_or_default()),
        Sight::Unusable(_) => Found::AgentUnusable,
        _ if look.primary_counts(view) => Found::AgentSilent { counted: true },
        _ if listens => Found::AgentSilent { counted: false },
        Sight::Refused => Found::JobsDown,
        _ if !reached.is_empty() => Found::ReachedBy(reached),
        _ if not.is_empty() => Found::NobodyToAsk,
        _ => Found::Lost(not),
    }
}

fn found(look: &Look, of: &Observation) -> Found {
    let supervisor = of.supervisor.present();
    if let Some(fault) = disk_fault(of).or_else(|| side_fault(of)) {
        return Found::DiskFull(fault);
    }
    if supervisor.is_some_and(|s| s.phase == Phase::Stopping) {
        return Found::Leaving;
    }
    match life(of) {
        Life::Inconsistent => {
            Found::VotedOut { succeeded_alone: of.succeeded_alone(), unsupervised: supervisor.is_none() }
        }
        Life::Outside => Found::OutsideGalera,
        Life::Primary => of.wsrep.as_ref().map_or_else(|| down(look, of), |wsrep| in_primary(look, of, wsrep)),
        Life::NonPrimary if look.nobody_primary() => Found::NonPrimary,
        // Galera calls it so until what it has missed is applied; it is in its component all the same.
        Life::NonPrimary if of.wsrep.as_ref().is_some_and(|w| w.local_state == LocalState::Joining) => {
            receiving(look, of)
        }
        Life::NonPrimary => Found::CutOff,
        Life::Disconnected => alone(look, of).unwrap_or(Found::InNoGroup),
        Life::Mute => mute(of),
        Life::Receiving if said(of, LogKind::TransferFailed).is_some() => {
            Found::TransferFailed { needs_restart: false }
        }
        Life::Receiving => receiving(look, of),
        Life::Wedged => {
            alone(look, of).unwrap_or_else(|| Found::Wedged { group: group_size(of), stale_view: older_view(look, of) })
        }
        Life::Recovering if of.looks_in_vain() => Found::LooksInVain(of.position.clone()),
        Life::Recovering => Found::FindingPosition,
        Life::Starting if said(of, LogKind::TransferFailed).is_some() => Found::TransferFailed { needs_restart: true },
        Life::Starting => finds_no_group(of).unwrap_or(Found::OpeningSql { joins: look.primary().is_some() }),
        Life::Down => down(look, of),
    }
}

/// A transfer may take as long as it takes; what tells is whether anything arrives.
fn receiving(look: &Look, of: &Observation) -> Found {
    /// The disk is asked to write what has arrived from time to time only.
    const NOTICED: u64 = 10;
    let child = of.supervisor.present().and_then(|s| s.child.as_ref());
    let standstill = child.and_then(|child| child.standstill);
    let still = standstill.filter(|s| s.seconds >= NOTICED);
    let full = standstill.and_then(|s| s.full);
    if of.wsrep.is_some() || full == Some(false) {
        let own = of.wsrep.as_ref().and_then(|w| w.last_committed);
        return Found::Incremental { at: own.zip(look.primary().map(|p| p.seqno)), still };
    }
    match still {
        // Half of the time that it is given, so that this is seen before it is over.
        Some(still) if 2 * still.seconds >= still.limit => Found::TransferStuck(still),
        still => {
            Found::Receiving { full, still: still.map(|s| s.seconds), copying: child.and_then(|child| child.copying) }
        }
    }
}

/// SQL takes connections and tells nothing: it lives, whatever else it is (S9).
fn mute(of: &Observation) -> Found {
    match &of.sql {
        Sql::TooManyConnections => Found::NoConnectionLeft { serves: false },
        Sql::TimedOut => Found::Hung,
        Sql::Denied => Found::Denied,
        Sql::Failed { why } => Found::Failing(why.clone()),
        Sql::Open { .. } | Sql::Closed { .. } => Found::NoStatus,
    }
}

/// Why a member that runs is in no component, where something tells.
fn alone(look: &Look, of: &Observation) -> Option<Found> {
    let uuid = group_uuid(of);
    let listed = |list: &str| {
        list.split(',').filter_map(|u| u.trim().parse::<Uuid>().ok()).any(|u| uuid.is_some_and(|m| m.same_member(u)))
    };
    let evicted = look.primary_members().any(|(_, wsrep)| listed(&wsrep.evs_evict_list));
    if evicted || said(of, LogKind::Evicted).is_some() {
        let looked_after = of.supervisor.present().is_some();
        return Some(Found::Evicted(if looked_after { EvictedMember::Restarted } else { EvictedMember::Left }));
    }
    // A handshake that failed once is no reason where the group was found after all.
    if group_size(of).is_some_and(|size| size > 1) {
        return None;
    }
    failed_handshake(of)
}

/// Why a member that has found no component in its last life will find none. Galera ends a join after 30 s
/// (`pc.wait_prim_timeout`), so such a member is always just starting, and never old enough to count as wedged.
fn finds_no_group(of: &Observation) -> Option<Found> {
    // Only the end of the log is read: of a long life, that has no component either.
    (said(of, LogKind::Started).is_some() && last_component(&of.log).is_none())
        .then(|| failed_handshake(of).or_else(|| dies_at_start(of)))?
}

fn dies_at_start(of: &Observation) -> Option<Found> {
    of.deaths.recur().then(|| Found::DiesAtStart { times: of.deaths.in_a_row, last_end: of.deaths.last_end.clone() })
}

fn failed_handshake(of: &Observation) -> Option<Found> {
    if said(of, LogKind::WrongGroup).is_some() {
        return Some(Found::WrongGroup);
    }
    let tls = said(of, LogKind::TlsFailed).or_else(|| said(of, LogKind::HandshakeFailed))?;
    Some(Found::TlsFailure(tls.to_owned()))
}

/// Whether another member saved a newer view.
pub(super) fn older_view(look: &Look, of: &Observation) -> bool {
    let seq = |o: &Observation| o.disk.saved_view.present().map(|v| v.seq);
    let newest = look.seen.iter().filter_map(|o| seq(o)).max();
    newest.is_some() && seq(of).is_some() && seq(of) < newest
}

fn in_primary(look: &Look, of: &Observation, wsrep: &Wsrep) -> Found {
    match wsrep.local_state {
        LocalState::Joining => Found::AsksForState,
        LocalState::Joined => Found::CatchingUp,
        // A donor is desynced too, and the variable tells who did it.
        LocalState::Donor if wsrep.desync => Found::Desynced,
        LocalState::Donor => gives_nothing(of).map_or_else(|| giving(look, of, wsrep), Found::GivesNothing),
        LocalState::Initialized | LocalState::Inconsistent => Found::GaleraSays(wsrep.local_state_comment.clone()),
        LocalState::Synced if wsrep.reject_queries => Found::RejectsQueries,
        LocalState::Synced if !wsrep.ready => Found::NotReady,
        LocalState::Synced => synced(look, of, wsrep),
    }
}

/// What keeps a member that Galera calls well from being it.
fn synced(look: &Look, of: &Observation, wsrep: &Wsrep) -> Found {
    if let Some(stall) = &of.stalled {
        Found::WritesStalled(stall.clone())
    } else if of.sql == Sql::TooManyConnections {
        Found::NoConnectionLeft { serves: true }
    } else if of.sql == Sql::Denied {
        Found::Denied
    } else if !of.missing_tables.is_empty() {
        Found::TablesMissing(of.missing_tables.clone())
    } else if wsrep.read_only {
        Found::ReadOnly
    } else if paces(look, wsrep) {
        Found::Paces { queue: wsrep.local_recv_queue, disk_ms: slow_disk(of) }
    } else {
        late(look, of).map_or(Found::Serves, Found::Late)
    }
}

/// A transfer out of this member that has stood still for half of the time that it is given.
fn gives_nothing(of: &Observation) -> Option<Standstill> {
    let giving = of.supervisor.present()?.child.as_ref()?.giving?;
    (2 * giving.seconds >= giving.limit).then_some(giving)
}

/// MariaDB desyncs a member too while a session holds `FLUSH TABLES WITH READ LOCK`: it then applies nothing, and
/// holds nobody up (S9).
fn giving(look: &Look, of: &Observation, wsrep: &Wsrep) -> Found {
    let script = of.process.as_ref().is_some_and(|p| p.state_transfer);
    let joins = |o: &&Observation| {
        let state = o.wsrep.as_ref().map(|w| w.local_state);
        matches!(life(o), Life::Receiving | Life::Starting) || state == Some(LocalState::Joining)
    };
    if script || look.seen.iter().any(joins) || !look.whole() {
        Found::Gives
    } else {
        Found::Locked { queue: wsrep.local_recv_queue }
    }
}

/// Whether this member asks for flow control; where replication stands still and nobody admits to it,
/// the longest queue tells. One look only: whether it is so most of the time takes two.
fn paces(look: &Look, wsrep: &Wsrep) -> bool {
    let all: Vec<&Wsrep> = look.primary_members().map(|(_, w)| w).collect();
    let nobody_admits = !all.iter().any(|w| w.flow_control_requested);
    let paused = all.iter().any(|w| w.flow_control_active);
    let longest = wsrep.local_recv_queue > 0 && !all.iter().any(|w| w.local_recv_queue > wsrep.local_recv_queue);
    wsrep.flow_control_requested || (paused && nobody_admits && longest)
}

/// How often the others found this member late, if often.
fn late(look: &Look, of: &Observation) -> Option<u32> {
    let uuid = group_uuid(of)?;
    let entries = look.primary_members().flat_map(|(_, w)| w.evs_delayed.split(','));
    let of_this = entries.filter_map(|entry| {
        let (who, rest) = entry.trim().split_once(':')?;
        let times: u32 = rest.rsplit(':').next()?.parse().ok()?;
        who.parse::<Uuid>().is_ok_and(|u| u.same_member(uuid)).then_some(times)
    });
    of_this.max().filter(|times| *times >= OFTEN_LATE)
}

fn down(look: &Look, of: &Observation) -> Found {
    let supervisor = of.supervisor.present();
    if let Some(hold) = supervisor.and_then(|s| s.hold.as_ref()) {
        return Found::Held(hold.clone());
    }
    // Its log alone is no verdict: whoever looks at the data reads that too.
    if matches!(of.position, Standing::Unknown { why: Unknown::VotedOut, .. }) && !of.unlooked() {
        return Found::VotedOut { succeeded_alone: of.succeeded_alone(), unsupervised: false };
    }
    let refusal = look.primary().and_then(|primary| may_join(&of.position, &of.memory, primary).err());
    // Nobody has looked yet: that is no verdict about the data.
    let unlooked = |no: &MayNotJoin| matches!(no, MayNotJoin::OwnPositionUnknown(_)) && not_looked_yet(of);
    if let Some(no) = refusal.filter(|no| !unlooked(no)) {
        return match (&no, said(of, LogKind::ReversingHistory)) {
            (MayNotJoin::OwnPositionUnknown(_), Some(line)) => Found::Reversed(line.to_owned()),
            _ => Found::MayNotJoin(no),
        };
    }
    // The log of a member that somebody stopped may be of before the repair.
    if let Some(dies) = finds_no_group(of).filter(|_| of.deaths.in_a_row > 0).or_else(|| dies_at_start(of)) {
        return dies;
    }
    match &of.position {
        Standing::Unknown { why: Unknown::NotLookedYet, .. } => {}
        Standing::Unknown { .. } if of.unlooked() => {}
        Standing::Unknown { why: Unknown::TransferInterrupted | Unknown::DataGone, .. } if look.primary().is_some() => {
        }
        Standing::Unknown { detail, .. } => return Found::PositionUnknown(detail.clone()),
        Standing::Empty => return Found::NoData,
        Standing::At { .. } => {}
    }
    if said(of, LogKind::Evicted).is_some() {
        return Found::Evicted(EvictedMember::Ended);
    }
    if let File::Garbled(why) = &of.disk.saved_view {
        return Found::GarbledView(why.clone());
    }
    behind(look, of).unwrap_or_else(|| {
        Found::Down(match &of.supervisor {
            SupervisorSight::Present(supervisor) => Looked::After(supervisor.detail.clone()),
            SupervisorSight::Absent { why } => Looked::AfterByNobody(why.clone()),
        })
    })
}

/// Whether nothing can be said of its data yet. With a torn memory the look at it will not tell more, once somebody
/// looks.
pub(super) fn not_looked_yet(of: &Observation) -> bool {
    let never = matches!(of.position, Standing::Unknown { why: Unknown::NotLookedYet, .. });
    of.unlooked() || (never && of.memory.damaged.is_none())
}

/// Whether the member is behind in a way that matters: IST does not reach back to it, or others are ahead
/// while nobody is primary.
fn behind(look: &Look, of: &Observation) -> Option<Found> {
    let position = of.position.position().filter(|_| !look.diverged)?;
    if look.primary().is_some() {
        let oldest = look.primary_members().filter_map(|(_, w)| w.local_cached_downto).min()?;
        return (position.seqno() + 1 < oldest).then_some(Found::BeyondIst(oldest));
    }
    let others = look.seen.iter().filter_map(|o| o.position.position());
    let furthest = others.filter(|p| p.history() == position.history()).map(|p| p.seqno()).max()?;
    match furthest.saturating_sub(position.seqno()) {
        0 => older_view(look, of).then_some(Found::OlderView),
        behind => Some(Found::Behind(behind)),
    }
}
