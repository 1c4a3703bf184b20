//! Carries out a recovery of the cluster: looks at all members, and does what [`crate::cluster::recovery`]
//! says. The bootstrap errand runs it, and so does a member that finds itself to be the one to begin.
//!
//! BOSH runs the errand on all instances at once, and members may recover by themselves meanwhile. The
//! members are held in the order of the configuration, so whoever holds the first one leads; the others
//! follow it and end with its result. A leader that dies leaves holds that end by themselves, and the first
//! follower to notice takes over.

mod following;
pub mod going_back;
mod hold;
mod incident;
mod progress;
mod steps;
mod telling;

pub use steps::write_is_seen;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::Result;

use self::following::Followed;
use self::incident::Packing;
use self::progress::Progress;
use crate::cluster::bootstrap::{Evidence, Fence, Force, NoProof, Once, Proof, proven};
use crate::cluster::last_resort::last_resort;
use crate::cluster::leading::{Arrivals, LEASE, Leader, arrived, synced};
use crate::cluster::maintenance::{Act, By, Mode, may};
use crate::cluster::member::{Cluster, Member};
use crate::cluster::observation::{MemberView, Sight, looked};
use crate::cluster::primary::{Primaries, primaries};
use crate::cluster::recovery::{Recovery, joiners, recovery};
use crate::config::{BootstrapConfig, BootstrapTimeouts, Hooks, MemberConfig};
use crate::exit::Exit;
use crate::host::journal::Journal;
use crate::host::operator_hooks::Hook;
use crate::peers::api::{self, PermitBody};
use crate::peers::client::Client;
use crate::words::recovery::{Held, Outcome, Step, doing};
use crate::words::table;

/// A recovery under way.
pub struct Errand {
    cluster: Cluster,
    client: Client,
    timeouts: BootstrapTimeouts,
    progress: Progress,
    owner: String,
    force: Option<Force>,
    once: Once,
    /// A person knows of the maintenance that is on, and goes on all the same.
    during_maintenance: bool,
    /// Where evidence is kept before anything is done.
    incidents: Option<PathBuf>,
    packing: Option<Packing>,
    hooks: Option<Hooks>,
    /// The latest that was seen of each member while it led.
    seen: Vec<MemberView>,
    /// The member's own, where a member recovers the cluster by itself.
    journal: Option<Journal>,
}

/// How it ended: the code, and the last sentence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verdict {
    /// The code.
    pub exit: Exit,
    /// The sentence.
    pub text: String,
    /// Whether a hook of the operator prevented it.
    pub vetoed: bool,
}

impl Verdict {
    fn done(text: impl ToString) -> Verdict {
        Verdict { exit: Exit::Done, text: text.to_string(), vetoed: false }
    }

    fn refused(text: impl ToString) -> Verdict {
        Verdict { exit: Exit::Refused, text: text.to_string(), vetoed: false }
    }

    /// It did not come about.
    pub fn failed(text: impl ToString) -> Verdict {
        Verdict { exit: Exit::Failed, text: text.to_string(), vetoed: false }
    }
}

/// Runs the errand; with `dry_run`, only tells what it would do; with `force`, as a person decided, and with
/// `during_maintenance` also where maintenance is on.
pub fn run(config: BootstrapConfig, dry_run: bool, force: Option<Force>, during_maintenance: bool) -> Result<Exit> {
    let mut errand = Errand {
        client: Client::new(&config.agents, config.timeouts.ask, config.galera_port),
        progress: Progress::begin(&config.log_dir, &config.runs_on),
        owner: Held::ByErrand(&config.runs_on).to_string(),
        cluster: config.cluster,
        timeouts: config.timeouts,
        force,
        once: Once::default(),
        during_maintenance,
        incidents: config.incidents.map(|place| evidence_place(place, &config.log_dir)),
        packing: None,
        hooks: config.hooks,
        seen: Vec::new(),
        journal: None,
    };
    let verdict = errand.recover(dry_run);
    errand.wait_for_evidence();
    let verdict = verdict?;
    errand.progress.finish(&verdict.text);
    Ok(verdict.exit)
}

/// A member brings the cluster back by itself, because it is the one that the proof names. One attempt: if
/// another one leads, or the proof does not hold once all that were `seen` are held, nothing has changed. `again`: the
/// last one did not come about.
pub fn by_itself(config: &MemberConfig, seen: &[Member], again: bool) -> Result<Verdict> {
    let mut errand = Errand::of_member(config);
    Ok(match errand.lead(seen, again)? {
        Led::Ended(verdict) => verdict,
        // Whoever is to begin now finds out with its next look.
        Led::Fell(why) => Verdict::failed(Outcome::Failed(&why, false)),
        Led::Overtaken(why) => Verdict::done(Outcome::Overtaken(&why)),
        Led::ByAnother(leader) => Verdict::refused(Outcome::LeftTo(&leader)),
    })
}

/// What the operator's hooks have against this bootstrap, which somebody else leads and holds the members for.
pub fn objection(config: &MemberConfig, owner: &str, proof: &Proof) -> Option<String> {
    Errand { owner: owner.to_owned(), ..Errand::of_member(config) }.objection(proof, &mut || ())
}

/// Tells them how that ended, and waits for none.
pub fn tell_ending(config: &MemberConfig, owner: &str, proof: &Proof, ending: &Result<String, String>) {
    let mut errand = Errand { owner: owner.to_owned(), ..Errand::of_member(config) };
    match ending {
        Ok(result) => errand.tell_hooks(Hook::PostBootstrap, Some(proof), Some(result)),
        Err(why) => errand.tell_hooks(Hook::OnFailed, None, Some(why)),
    }
}

/// On the persistent disk of a member; beside the log where this VM has none.
fn evidence_place(wanted: PathBuf, log_dir: &std::path::Path) -> PathBuf {
    let there = wanted.parent().is_some_and(std::path::Path::exists);
    if there { wanted } else { log_dir.join("incidents") }
}

/// How long a supervisor may take from its start to its first answer.
const SUPERVISOR_GRACE: Duration = Duration::from_secs(10);
/// So often a recovery is begun anew because what it made fell, or whoever led it is gone.
const ATTEMPTS: u32 = 3;
/// Pause between two looks at what is under way.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// A recovery that is tried again.
#[derive(Default)]
struct Attempts {
    /// How many broke off.
    broken: u32,
    /// What it ends with, unless the last look shows that something came of the last one all the same.
    given_up: Option<Verdict>,
}

/// What became of members that were on their way into a primary component.
enum Waited {
    /// There are none, or they do not come.
    ForNobody,
    /// All came: it is time to look again.
    Came,
    /// They are in it, and give their state to others, or are kept back by somebody who takes a backup.
    Gives,
    /// The component does not stand any more.
    Fell(String),
}

impl Errand {
    fn of_member(config: &MemberConfig) -> Errand {
        Errand {
            client: Client::of(config),
            progress: Progress::in_log(),
            owner: Held::ByMember(&config.instance).to_string(),
            cluster: config.cluster.clone(),
            timeouts: config.timeouts.of_recovery(),
            force: None,
            once: Once::default(),
            during_maintenance: false,
            incidents: Some(config.paths.state_dir.join("incidents")),
            packing: None,
            hooks: config.hooks.clone(),
            seen: Vec::new(),
            journal: Some(Journal::in_dir(&config.paths.state_dir)),
        }
    }

    fn members(&self) -> Vec<&Member> {
        self.cluster.members.iter().collect()
    }

    fn look(&self) -> Vec<MemberView> {
        self.client.observe(&self.members())
    }

    fn recover(&mut self, dry_run: bool) -> Result<Verdict> {
        let mut attempts = Attempts::default();
        let verdict = self.try_to_recover(dry_run, &mut attempts)?;
        // What the last look shows is why nothing more is done; what broke off is why nothing came of it.
        Ok(attempts.given_up.filter(|_| verdict.exit != Exit::Done).unwrap_or(verdict))
    }

    fn try_to_recover(&mut self, dry_run: bool, attempts: &mut Attempts) -> Result<Verdict> {
        let (mut begun, mut has_looked) = (Instant::now(), 0);
        loop {
            self.progress.step(1, Step::Looking);
            let views = self.look();
            self.use_up_choice(&views);
            // A storage engine may have an hour of log to recover.
            if looked(&views) > has_looked {
                (has_looked, begun) = (looked(&views), Instant::now());
            }
            if !dry_run && let Some(leader) = following::leader(&views) {
                match self.led_by(&leader, attempts)? {
                    Some(verdict) => return Ok(verdict),
                    None => begun = Instant::now(),
                }
                continue;
            }
            if !dry_run && let Some(verdict) = self.kept_by_maintenance(&views) {
                return Ok(verdict);
            }
            match if dry_run { Waited::ForNobody } else { self.waited_for_joiners(&views) } {
                Waited::ForNobody => {}
                Waited::Came => {
                    begun = Instant::now();
                    continue;
                }
                Waited::Gives if begun.elapsed() < self.timeouts.stop => {
                    std::thread::sleep(LOOK_EVERY);
                    continue;
                }
                Waited::Gives => {}
                Waited::Fell(why) => {
                    if let Some(given_up) = self.begins_anew(&why, attempts) {
                        return Ok(given_up);
                    }
                    begun = Instant::now();
                    continue;
                }
            }
            let taken = self.taken_in_hand(&views);
            match recovery(&self.cluster, &taken) {
                Recovery::UnderWay(what) if !dry_run && begun.elapsed() < self.timeouts.stop => {
                    self.progress.line(Step::Waits(&what));
                    std::thread::sleep(LOOK_EVERY);
                    continue;
                }
                // One that was just started has its socket in a moment.
                Recovery::Refuse(no @ NoProof::NoSupervisor(_)) if !dry_run && begun.elapsed() < SUPERVISOR_GRACE => {
                    self.progress.line(Step::Waits(&no));
                    std::thread::sleep(LOOK_EVERY);
                    continue;
                }
                _ if !dry_run && begun.elapsed() < SUPERVISOR_GRACE && self.chosen_is_silent(&views) => {
                    self.progress.line(Step::ChosenIsSilent);
                    std::thread::sleep(LOOK_EVERY);
                    continue;
                }
                other => {
                    if let Some(verdict) = self.nothing_to_do(other, &views, dry_run) {
                        return Ok(verdict);
                    }
                }
            }
            if let Some(given_up) = attempts.given_up.take() {
                return Ok(given_up);
            }
            let to_hold = self.to_hold(&views);
            self.let_obey(&views, &to_hold)?;
            self.progress.step(2, Step::Holding);
            let over = match self.lead(&to_hold, attempts.broken > 0)? {
                Led::Ended(verdict) => Some(verdict),
                Led::Fell(why) | Led::Overtaken(why) => {
                    // The next look may not reach whoever this attempt saw primary.
                    self.use_up_choice(&self.seen.clone());
                    self.begins_anew(&why, attempts)
                }
                Led::ByAnother(leader) => self.led_by(&leader, attempts)?,
            };
            if let Some(verdict) = over {
                return Ok(verdict);
            }
            begun = Instant::now();
        }
    }

    fn use_up_choice(&mut self, views: &[MemberView]) {
        let left = self.force.clone().and_then(|force| self.once.left_of(force, views));
        if std::mem::replace(&mut self.force, left) != self.force {
            self.progress.show(&Step::ChoiceIsUsedUp.to_string());
        }
    }

    /// Whether the member that a person chose may have been started a moment ago.
    fn chosen_is_silent(&self, views: &[MemberView]) -> bool {
        let chosen = |force: &Force| views.iter().find(|v| v.member.name == force.node);
        self.force.as_ref().and_then(chosen).is_some_and(|view| view.seen().is_none())
    }

    /// Another one leads: how that ended, or nothing where this run is to look anew.
    fn led_by(&mut self, leader: &Leader, attempts: &mut Attempts) -> Result<Option<Verdict>> {
        // A person who wants something else than the leader is told who that is, and when to come back.
        if self.force.is_some() {
            let why = Outcome::AnotherLeads(leader);
            return Ok(Some(Verdict::refused(why)));
        }
        Ok(match self.follow(leader)? {
            Followed::Ended(verdict) => Some(verdict),
            Followed::LeaderGone(why) => self.begins_anew(&why, attempts),
        })
    }

    /// Refuses where maintenance is on, unless a person named the member and knows of it.
    fn kept_by_maintenance(&self, views: &[MemberView]) -> Option<Verdict> {
        let mode = Mode::of(views.iter().filter_map(MemberView::seen));
        let why = may(Act::Begin, self.by(), "", &mode).err()?;
        if matches!(recovery(&self.cluster, views), Recovery::Healthy(_)) {
            return None;
        }
        Some(Verdict::refused(Outcome::Maintenance(&why, &mode, self.force.as_ref())))
    }

    /// On whose word it begins.
    fn by(&self) -> By {
        if self.during_maintenance && self.force.is_some() { By::Person } else { By::Itself }
    }

    /// Where a person begins in spite of maintenance, the members that are to be held are let obey: once it is known
    /// that it begins. That lasts as long as the hold, and no longer where none comes.
    fn let_obey(&self, views: &[MemberView], held: &[Member]) -> Result<()> {
        let mode = Mode::of(views.iter().filter_map(MemberView::seen));
        let Err(reason) = may(Act::Begin, By::Itself, "", &mode) else { return Ok(()) };
        let body = PermitBody { by: self.owner.clone(), reason: reason.to_string(), seconds: LEASE.as_secs() };
        let waits = |v: &&MemberView| {
            held.contains(&v.member) && hold::supervisor(v).is_some_and(|s| s.stance.permit.is_none()) && !synced(v)
        };
        for view in views.iter().filter(waits) {
            self.client.tell(&view.member, api::PERMIT, &body)?;
        }
        Ok(())
    }

    /// The members that this run holds and waits for: not those whom a person left out and who cannot be held, or do
    /// not say where they stand.
    fn taken_in_hand(&self, views: &[MemberView]) -> Vec<MemberView> {
        views.iter().filter(|v| !self.sets_aside(v)).cloned().collect()
    }

    /// Those, and whoever is left out and is about to come up: it may become primary with others, so it is stopped.
    fn to_hold(&self, views: &[MemberView]) -> Vec<Member> {
        let held = |v: &&MemberView| v.seen().is_some_and(|o| !self.sets_aside(v) || o.comes_up());
        views.iter().filter(held).map(|v| v.member.clone()).collect()
    }

    fn sets_aside(&self, view: &MemberView) -> bool {
        self.force.as_ref().is_some_and(|force| force.sets_aside(view))
    }

    /// Another attempt, or what it ends with, where there were enough of them. After the last one it looks once more:
    /// what was ordered may have come about, and only the answer was lost.
    fn begins_anew(&mut self, why: &str, attempts: &mut Attempts) -> Option<Verdict> {
        if attempts.given_up.is_some() {
            return attempts.given_up.take();
        }
        attempts.broken += 1;
        if attempts.broken >= ATTEMPTS {
            attempts.given_up = Some(Verdict::failed(Outcome::GivenUp(why, ATTEMPTS)));
            self.progress.line(Step::LastLook(why));
        } else {
            self.progress.line(Step::StartsOver(why));
        }
        None
    }

    /// Where a primary component exists, members that are on their way into it are waited for.
    fn waited_for_joiners(&mut self, views: &[MemberView]) -> Waited {
        let coming = joiners(&self.cluster, views);
        if coming.is_empty() {
            return Waited::ForNobody;
        }
        let Primaries::One(primary) = primaries(views.iter().filter_map(MemberView::seen)) else {
            return Waited::ForNobody;
        };
        if views.iter().filter(|view| coming.contains(&view.member.name)).all(arrived) {
            self.progress.line(Step::Donors(&coming));
            return Waited::Gives;
        }
        self.progress.line(Step::Joiners(&coming));
        let place = |name: &String| self.cluster.members.iter().position(|m| m.name == *name);
        let coming: Vec<usize> = coming.iter().filter_map(place).collect();
        let in_it: Vec<usize> = primary.members.iter().filter_map(place).filter(|i| !coming.contains(i)).collect();
        let with_them: Vec<usize> = in_it.into_iter().chain(coming.clone()).collect();
        let (mut arrivals, begun) = (Arrivals::new(&coming, Duration::ZERO), Instant::now());
        loop {
            let views = self.client.observe(&self.named(&with_them));
            match arrivals.look(&self.cluster, &views, begun.elapsed(), self.timeouts.join_stall) {
                Err(fell) => return Waited::Fell(self.told().fell(&fell)),
                Ok(Some(unjoined)) if unjoined.is_empty() => return Waited::Came,
                Ok(Some(_)) => return Waited::ForNobody,
                Ok(None) => {}
            }
            let awaited = self.named(&arrivals.awaited().collect::<Vec<usize>>());
            let told = views.iter().filter(|view| awaited.contains(&&view.member)).map(doing);
            self.progress.line(Step::WaitsFor(&told.collect::<Vec<_>>()));
            std::thread::sleep(steps::LOOK_EVERY);
        }
    }

    /// Whether this may be done, by proof or by what a person decided.
    fn proven(&self, views: &[MemberView], fence: Fence) -> Result<Proof, NoProof> {
        proven(&Evidence::of(&self.cluster, views, fence), self.force.as_ref())
    }

    /// The cases in which nothing is touched.
    fn nothing_to_do(&self, found: Recovery, views: &[MemberView], dry_run: bool) -> Option<Verdict> {
        match found {
            Recovery::Healthy(primary) => {
                return Some(Verdict::done(Outcome::Healthy(primary.size)));
            }
            Recovery::PrimaryExists { primary, out } => {
                self.progress.show(&table::of(views));
                let is_out = |view: &&MemberView| out.contains(&view.member.name);
                let out: Vec<&MemberView> = views.iter().filter(is_out).collect();
                return Some(Verdict::refused(Outcome::PrimaryExists(&primary.members, &out)));
            }
            Recovery::UnderWay(what) if dry_run => {
                self.progress.show(&table::of(views));
                return Some(Verdict::done(Outcome::WouldWait(&what)));
            }
            Recovery::UnderWay(what) => {
                let limit = self.timeouts.stop.as_secs();
                let text = Outcome::StillUnderWay(limit, &what);
                return Some(Verdict::failed(text));
            }
            Recovery::Begin(_) | Recovery::Refuse(_) => {}
        }
        self.progress.show(&table::of(views));
        match self.proven(views, Fence::IfHeld) {
            Err(no) => {
                let last = last_resort(&self.cluster, views, &no).filter(|_| self.force.is_none());
                let stopped = self.force.is_none() && views.iter().any(|view| view.sight == Sight::Refused);
                Some(Verdict::refused(Outcome::NoProof(&no, last.as_ref(), stopped)))
            }
            Ok(proof) => dry_run.then(|| Verdict::done(Outcome::WouldRecover(&proof))),
        }
    }
}

/// What came of leading.
enum Led {
    /// It ended.
    Ended(Verdict),
    /// The primary component that it made fell before all was done; why.
    Fell(String),
    /// Members became primary before anything was begun; who.
    Overtaken(String),
    /// Another one was first.
    ByAnother(Leader),
}
