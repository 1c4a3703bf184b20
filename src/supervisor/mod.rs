//! The supervisor: what `galera-start` is. One thread owns everything and takes events in turn; slow
//! things run on threads of their own and come back as events.
//!
//! ```text
//!            +--------------------------- hold -------------------------+
//!            v                                                          |
//! Preparing -> Recovering -> Waiting --decide--> Starting -> Serving    |
//!                  ^            |  ^               |   |        |       |
//!                  |            |  +----- given up ----+--------+       |
//!                  |            v                  |            |       |
//!                  +---------- Held <- Stopping <--+------------+-- stop by order
//!                                          |
//!                                          +-> end: SIGTERM, drain
//! mariadbd dies by itself in Starting or Serving -> end with its status: monit decides
//! ```

mod ascent;
mod asked;
mod certificates;
mod child;
mod copied;
mod covering;
mod giving;
mod hands;
mod leading;
mod leaving;
mod maintained;
mod orders;
mod replaced;
mod running;
mod settling;
mod waiting;
mod withdrawing;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};

use self::asked::Asked;
use self::child::{ChildHandle, Ended};
use self::copied::Copies;
pub use self::maintained::started_by_bosh;
use self::running::Running;
use crate::cluster::doing::Doing;
use crate::cluster::hold::{Held, Hold};
use crate::cluster::life;
use crate::cluster::life::descent::Descent;
use crate::cluster::machine::ending::{Left, StopReason};
use crate::cluster::maintenance::heeding::Heeding;
use crate::cluster::member::Member;
use crate::cluster::memory::{DataPrint, Memory};
use crate::cluster::observation::{
    Child, FellBack, File, MemberView, Observation, Phase, Sql, StartMode, Supervisor, SupervisorSight,
};
use crate::cluster::standing::{Detail, Found, Standing, Unknown};
use crate::cluster::waiting::attempts::Attempts;
use crate::cluster::waiting::{Event as Waited, Waiting};
use crate::config::MemberConfig;
use crate::exit::Exit;
use crate::galera::grastate::Grastate;
use crate::galera::wsrep::Wsrep;
use crate::host::clock::{self, Uptime};
use crate::host::datadir::DataDir;
use crate::host::journal::Journal;
use crate::host::mariadbd::Work;
use crate::host::observe;
use crate::host::processes::find_mariadbd;
use crate::host::signals;
use crate::host::socket::{self, Reply, Request};
use crate::host::store::Store;
use crate::log;
use crate::recovery::Verdict;
use crate::words::gloss::Gloss;
use crate::words::replies::Answer;

/// How often the loop looks at what it has begun and only waits for: a stop, a look at the data.
const TICK: Duration = Duration::from_millis(100);
/// How long a request may wait for its answer; whoever asked waits a little longer.
const ANSWER_LIMIT: Duration = Duration::from_secs(4);
/// A leave that is asked for may take a day at most: whatever is added to a moment is still one.
const LONGEST_LEAVE: Duration = Duration::from_secs(24 * 3600);

/// What the loop is told.
enum Event {
    /// SIGTERM or SIGINT.
    Terminate,
    /// A request over the socket.
    Request(Asked),
    /// The data directory is there.
    Prepared(Result<()>),
    /// Where the member stands.
    Recovered(Found),
    /// Data that may be nowhere else was set aside, or could not be.
    SetAside(Result<PathBuf>),
    /// What the peers' agents say.
    Peers(Vec<MemberView>),
    /// What a fresh connection met.
    Probed(Sql, Option<Box<Wsrep>>),
    /// The work that follows the first Synced of this life ended.
    Settled(Box<settling::Inquiry>),
    /// What came of work for this process of `mariadbd`.
    Of(i32, Box<Event>),
    /// What its life is told as it is.
    Life(life::Event),
    /// The last look before a stop: quorum may have been lost since the one before.
    LastLook(Sql, Option<Box<Wsrep>>),
    /// The clients of a leaving member are gone, or so many are left at the end of their time.
    ClientsGone { left: Option<u64> },
    /// What this copy brought is on disk, after so long.
    OnDisk { copy: u64, synced: Result<Duration> },
    /// `mariadbd` is gone.
    Ended(Ended),
    /// A recovery of the cluster that this member led is over.
    RecoveryEnded(Result<Verdict>),
}

/// What the supervisor is doing, with what belongs to it.
enum Stage {
    Preparing,
    Recovering,
    /// Asks the peers and decides.
    Waiting {
        /// The data as it was after the last round, where that took long to find.
        printed: Option<DataPrint>,
        detail: String,
        refused: Option<String>,
    },
    Running(Box<Running>),
    Stopping(Box<Stopping>),
}

struct Stopping {
    child: ChildHandle,
    mode: StartMode,
    /// Where the error log's lines of this life begin.
    log_since: u64,
    why: StopReason,
    descent: Descent,
    /// A saved view that Galera removes on its way out, and that is put back.
    view: Option<String>,
    left: Left,
}

/// The supervisor of one member.
pub struct Supervising {
    config: Arc<MemberConfig>,
    me: Member,
    store: Store,
    /// What is on disk of it; this is its only writer.
    memory: Memory,
    /// What was there before the last change, where that one cannot be read.
    earlier: Option<Memory>,
    journal: Journal,
    datadir: DataDir,
    stage: Stage,
    since: Instant,
    /// What is due while `mariadbd` is down.
    waiting: Waiting,
    standing: Standing,
    /// What its disk lost of what this member had, when the position was found.
    fell_back: Option<FellBack>,
    /// Tables without a file of their own, when the position was found.
    lacks_tables: Vec<String>,
    /// `grastate.dat` as it was when the position was found.
    rested: File<Grastate>,
    hold: Option<Held>,
    /// Whether the others are asked for what they have applied, since this member may only wait for that.
    ask_applied: bool,
    /// What full copies brought, and whether it is on disk.
    copies: Copies,
    /// The recoveries of the cluster that this member leads.
    attempts: Attempts,
    maintained: Heeding,
    work: Arc<Work>,
    events: Sender<Event>,
}

/// Runs until `mariadbd` ends or somebody asks it to stop.
pub fn run(config: MemberConfig) -> Result<Exit> {
    let (events, inbox) = channel();
    let told = events.clone();
    signals::catch(move || told.send(Event::Terminate).is_ok())?;
    let mut supervising = Supervising::new(config, events)?;
    supervising.listen()?;
    let exit = supervising.run(&inbox);
    let _ = std::fs::remove_file(socket::path_in(&supervising.config.paths.run_dir));
    exit
}

impl Supervising {
    fn new(config: MemberConfig, events: Sender<Event>) -> Result<Supervising> {
        let me = config.split()?.0.clone();
        let store = Store::in_dir(&config.paths.state_dir);
        let hold = store.hold(&Uptime::now()).unwrap_or_else(|e| {
            // A fence that cannot be read is taken for closed, for some time.
            log::error("hold.unreadable", &[("why", &format!("{e:#}"))]);
            Some(orders::unreadable_hold())
        });
        let memory = store.memory();
        let earlier = memory.damaged.is_some().then(|| store.earlier_memory()).flatten();
        let journal = Journal::in_dir(store.dir());
        let deaths = journal.deaths(clock::now()).0.in_a_row;
        Ok(Supervising {
            me,
            journal,
            waiting: Waiting::begin(deaths, Instant::now()),
            datadir: DataDir::at(&config.mariadb.data_dir),
            stage: Stage::Preparing,
            since: Instant::now(),
            standing: Standing::unknown(Unknown::NotLookedYet, Detail::JustBegun),
            fell_back: None,
            lacks_tables: Vec::new(),
            rested: File::Absent,
            hold: hold.map(|hold| Held { hold, asked: Instant::now() }),
            ask_applied: false,
            copies: Copies::default(),
            memory,
            earlier,
            attempts: Attempts::default(),
            maintained: maintained::heeding(&config.paths.run_dir),
            work: Arc::default(),
            config: Arc::new(config),
            store,
            events,
        })
    }

    fn listen(&self) -> Result<()> {
        let events = self.events.clone();
        socket::serve(&self.config.paths.run_dir, move |request| {
            let (asked, asking) = asked::ask(request);
            // One that is not taken is dropped, and whoever waits for it is told so.
            let _ = events.send(Event::Request(asked));
            asking.wait(ANSWER_LIMIT)
        })
    }

    fn run(&mut self, inbox: &Receiver<Event>) -> Result<Exit> {
        let runs = find_mariadbd(&self.config.mariadb.defaults_file).filter(|(_, p)| !p.recovering);
        certificates::watch(Arc::clone(&self.config), runs.is_some())?;
        match runs {
            Some((handle, process)) => self.adopt(handle, &process)?,
            None => self.prepare(),
        }
        loop {
            let exit = match inbox.recv_timeout(self.due().saturating_duration_since(Instant::now())) {
                Ok(event) => self.take(event).unwrap_or_else(|e| self.stumble(&e)),
                Err(RecvTimeoutError::Timeout) => None,
                Err(RecvTimeoutError::Disconnected) => Some(Exit::Failed),
            };
            if let Some(exit) = exit {
                return Ok(exit);
            }
            if let Some(exit) = self.tick().map_or_else(|e| self.stumble(&e), |()| None) {
                return Ok(exit);
            }
        }
    }

    /// When the loop has something to do, if nothing happens before.
    fn due(&self) -> Instant {
        let own = match &self.stage {
            Stage::Waiting { .. } => self.waiting.due(self.at_rest()),
            Stage::Running(running) if running.stop.is_none() => running.life.due(),
            _ => Instant::now() + TICK,
        };
        self.hold.iter().map(Held::due).fold(own, Instant::min)
    }

    /// Something could not be done: a disk that is full or takes no write, a program that cannot be started. A
    /// supervisor that ended for that would be begun again by monit without end, and nobody could hold it or ask it
    /// why. What runs goes on; where nothing runs, it is told and tried again.
    fn stumble(&mut self, error: &anyhow::Error) -> Option<Exit> {
        let why = format!("{error:#}");
        log::error("failed", &[("phase", &format!("{:?}", self.phase())), ("why", &why)]);
        match &self.stage {
            Stage::Running(_) | Stage::Stopping(_) => None,
            Stage::Preparing | Stage::Recovering | Stage::Waiting { .. } if self.stop_asked() => Some(Exit::Failed),
            Stage::Preparing | Stage::Recovering | Stage::Waiting { .. } => {
                // Where it stands is as true as before, if it was known already.
                if !matches!(self.stage, Stage::Waiting { .. }) {
                    self.stands(Standing::unknown(Unknown::Failed, &why));
                }
                self.wait(&Doing::Retries(why));
                self.waited(Waited::Failed);
                None
            }
        }
    }

    fn take(&mut self, event: Event) -> Result<Option<Exit>> {
        match event {
            Event::Terminate => Ok(self.leave(self.config.timeouts.stop, "SIGTERM")?.then_some(Exit::Done)),
            Event::Request(asked) => self.requested(asked),
            Event::Prepared(result) => {
                result.context("initialise the data directory")?;
                if self.stop_asked() {
                    return Ok(Some(Exit::Done));
                }
                self.recover();
                Ok(None)
            }
            Event::Recovered(_) if self.stop_asked() => Ok(Some(Exit::Done)),
            Event::Recovered(found) => self.recovered(found).map(|()| None),
            Event::SetAside(_) if self.stop_asked() => Ok(Some(Exit::Done)),
            Event::SetAside(aside) => self.data_set_aside(aside).map(|()| None),
            Event::Peers(views) => self.peers_answered(&views).map(|()| None),
            Event::Of(pid, event) if self.running().is_some_and(|running| running.child.pid() == pid) => {
                self.take(*event)
            }
            Event::Of(..) => Ok(None),
            Event::Life(event) => self.live(event).map(|()| None),
            Event::Probed(met, wsrep) => self.probed(&met, wsrep).map(|()| None),
            Event::Settled(inquiry) => self.settled(*inquiry).map(|()| None),
            Event::LastLook(met, wsrep) => self.last_looked(&met, wsrep.map(|w| *w)).map(|()| None),
            Event::ClientsGone { left } => self.clients_gone(left).map(|()| None),
            Event::OnDisk { copy, synced } => {
                self.brought_to_disk(copy, &synced);
                Ok(None)
            }
            Event::Ended(ended) => self.ended(&ended),
            Event::RecoveryEnded(result) => {
                self.recovery_ended(result);
                Ok(None)
            }
        }
    }

    fn requested(&mut self, asked: Asked) -> Result<Option<Exit>> {
        let Some((request, reply)) = asked.begin() else {
            log::warn("request.withdrawn", &[("why", &Gloss::WaitedTooLong)]);
            return Ok(None);
        };
        let (answer, exit) = match request {
            Request::Leave { within_seconds, reason } => {
                let gone = self.leave(Duration::from_secs(within_seconds).min(LONGEST_LEAVE), &reason)?;
                let answer = if gone { Reply::done(Answer::IsDown) } else { Reply::under_way(Answer::Stops) };
                (answer, gone.then_some(Exit::Done))
            }
            request => (self.answer(request), None),
        };
        // Whoever asked may have gone away meanwhile.
        let _ = reply.send(answer);
        Ok(exit)
    }

    fn tick(&mut self) -> Result<()> {
        if let Some(over) = self.hold.take_if(|held| held.at(Instant::now()).is_none()) {
            self.hold_ended(&over.hold)?;
        }
        self.bring_to_disk();
        match &self.stage {
            Stage::Waiting { .. } => self.wait_on()?,
            Stage::Running(running) if running.stop.is_some() => self.press_last_look()?,
            Stage::Running(_) => self.live(life::Event::Time)?,
            Stage::Stopping(_) => self.press_stop()?,
            _ => {}
        }
        Ok(())
    }

    /// Whether this member is held, and not let go by its order.
    fn holding(&self) -> bool {
        self.hold.as_ref().is_some_and(|held| !held.hold.started)
    }

    fn enter(&mut self, stage: Stage) {
        if matches!(stage, Stage::Running(_)) {
            // What was found before is not true of what this life leaves behind.
            self.standing = Standing::unknown(Unknown::NotLookedYet, Detail::HasRun);
        }
        self.stage = stage;
        self.since = Instant::now();
    }

    fn phase(&self) -> Phase {
        match &self.stage {
            Stage::Preparing => Phase::Preparing,
            Stage::Recovering => Phase::Recovering,
            Stage::Waiting { .. } if self.holding() => Phase::Held,
            Stage::Waiting { .. } => Phase::Waiting,
            Stage::Running(running) if running.leaving.is_some() || running.stop.is_some() => Phase::Stopping,
            Stage::Running(running) if running.life.sql_was_open => Phase::Serving,
            Stage::Running(_) => Phase::Starting,
            Stage::Stopping(_) => Phase::Stopping,
        }
    }

    fn detail(&self) -> String {
        let doing = match &self.stage {
            Stage::Preparing => Doing::Prepares,
            Stage::Recovering => Doing::LooksForPosition,
            Stage::Waiting { detail, .. } => match self.current_hold().filter(|_| self.holding()) {
                Some(Hold { owner, seconds, reason, .. }) => Doing::IsHeld { by: owner, seconds, reason },
                None => return detail.clone(),
            },
            Stage::Running(running) => return running.detail(),
            Stage::Stopping(stopping) => Doing::Stops(stopping.why.clone()),
        };
        doing.to_string()
    }

    /// What the supervisor publishes.
    fn published(&self) -> Supervisor {
        let child = match &self.stage {
            Stage::Running(running) => Some((&running.child, running.life.mode)),
            Stage::Stopping(stopping) => Some((&stopping.child, stopping.mode)),
            _ => None,
        };
        Supervisor {
            phase: self.phase(),
            phase_seconds: self.since.elapsed().as_secs(),
            detail: self.detail(),
            position: self.standing.clone(),
            hold: self.current_hold(),
            last_outcome: self.store.outcome(),
            refused: match &self.stage {
                Stage::Waiting { refused, .. } => refused.clone(),
                _ => None,
            },
            child: child.map(|(child, mode)| {
                let new = Child::new(child.pid(), mode, child.age().as_secs());
                let Stage::Running(running) = &self.stage else { return Child { work: self.steps(), ..new } };
                let now = Instant::now();
                Child {
                    work: self.steps(),
                    giving: running.life.giving.standstill(self.patience().giving(), now),
                    gives: running.gives.get().copied(),
                    standstill: running.life.ascent.standstill(self.patience(), now),
                    copying: running.life.ascent.copying(now),
                    ..new
                }
            }),
            view_seconds: self.running().and_then(|running| running.life.view_seconds(Instant::now())),
            unsettled: self.running().and_then(|running| running.life.settling.to_do()).map(|it| it.to_string()),
            stance: self.maintained.stance(Instant::now()),
            fell_back: self.fell_back,
            lacks_tables: self.lacks_tables.clone(),
            unfound: Some(self.waiting.unfound()),
            looked: self.work.steps(),
        }
    }

    /// How often the running start came further.
    fn steps(&self) -> u64 {
        match &self.stage {
            Stage::Running(running) => running.life.ascent.steps + running.upgrade_steps.load(Ordering::Relaxed),
            _ => 0,
        }
    }

    /// What this member's agent would report of a stopped member.
    fn own_observation(&self) -> Observation {
        self.observation_with((Sql::Closed { why: "mariadbd is down".into() }, None))
    }

    fn observation_with(&self, sql: (Sql, Option<Wsrep>)) -> Observation {
        let seen = observe::at_hand(&self.config, &self.me, SupervisorSight::Present(Box::new(self.published())), sql);
        // As its agent tells it to the others, so that all choose alike.
        Observation { deaths: self.journal.deaths(clock::now()).0, ..seen }
    }

    fn stands(&mut self, standing: Standing) {
        log::set_position(standing.position().as_ref().map(|p| p as &dyn std::fmt::Display));
        self.waited(Waited::Looked { in_vain: standing.is_looked_for_again() });
        self.standing = standing;
    }

    fn stop_asked(&self) -> bool {
        self.work.is_given_up()
    }
}
