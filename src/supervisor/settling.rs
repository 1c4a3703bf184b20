//! What follows Synced: databases and users, the lineage, and what is remembered of the view.

use std::sync::Arc;

use anyhow::{Context, Result, anyhow};

use super::hands::fresh;
use super::{Event, Stage, Supervising};
use crate::cluster::life;
use crate::cluster::life::settling::Ended;
use crate::cluster::machine::settling::ByHand;
use crate::cluster::memory::{CaughtUp, Companion, Settled};
use crate::cluster::observation::{MemberView, Observation, Sql};
use crate::cluster::origin::{Origin, company, origin};
use crate::config::{self, MemberConfig, SeedConfig};
use crate::galera::gvwstate::{SavedView, ViewId};
use crate::galera::log_lines::begun_at;
use crate::galera::position::Position;
use crate::galera::wsrep::Wsrep;
use crate::host::datadir::DataDir;
use crate::host::processes::find_mariadbd;
use crate::host::{mariadbd, seed, sql, upgrade};
use crate::peers::client::Client;

/// What was found out once Synced.
pub(super) struct Inquiry {
    conf_id: Option<u64>,
    /// The view on disk that all of this is about.
    view: Option<ViewId>,
    /// How this component came about.
    origin: Origin,
    /// Who is in the component now.
    members: Vec<Companion>,
    /// The view of which all that came before it is applied here, and where this member stood then, if that could be
    /// seen.
    caught_up: Option<CaughtUp>,
}

impl Supervising {
    /// What follows Synced: the lineage of the others.
    pub(super) fn settle(&self) {
        let Some(wsrep) = self.running().and_then(|running| running.life.last()) else { return };
        let datadir = self.datadir.clone();
        let (me, own) = (self.me.clone(), self.observation_with((Sql::Open { milliseconds: 0 }, Some(wsrep.clone()))));
        let (conf_id, view) = (wsrep.cluster_conf_id, own.disk.saved_view.present().map(SavedView::id));
        self.beside(move |config, _| {
            // Its own agent too, which looks anew for that: so proxies hear that it is Synced before a deployment goes
            // on.
            let asked = Client::of(config).observe(&config.cluster.members.iter().collect::<Vec<_>>());
            let others = asked.into_iter().filter(|view| view.member.name != me.name);
            let views: Vec<MemberView> = others.chain([MemberView::own(&me, own)]).collect();
            let seen: Vec<&Observation> = views.iter().filter_map(MemberView::seen).collect();
            let origin = origin(&me.name, &seen);
            let inquiry = Inquiry {
                conf_id,
                view,
                members: company(&me.name, &seen),
                caught_up: caught_up(config, &datadir),
                origin,
            };
            Event::Settled(Box::new(inquiry))
        });
    }

    pub(super) fn settled(&mut self, inquiry: Inquiry) -> Result<()> {
        let ended = self.keep_settled(inquiry).unwrap_or_else(|e| Ended::NotSettled(format!("{e:#}")));
        self.live(life::Event::Settling(ended))
    }

    fn keep_settled(&mut self, inquiry: Inquiry) -> Result<Ended> {
        let Some(running) = self.running() else { return Ok(Ended::Outdated) };
        let stood = running.life.settling.stood_without_quorum;
        let (process, log_since) = (running.child.pid(), running.log_since);
        let synced = running.life.last().filter(|wsrep| wsrep.is_synced());
        let Some((position, wsrep)) = synced.and_then(Wsrep::position).zip(synced.cloned()) else {
            return Ok(Ended::Outdated);
        };
        self.read_damaged_memory_again();
        self.carry_out(self.machine().mends())?;
        let view = self.datadir.look().saved_view.present().cloned();
        if view.as_ref().map(SavedView::id) != inquiry.view {
            return Ok(Ended::Outdated);
        }
        // A joiner changes no view when it is Synced, and by then may have acknowledged what nobody else knows it
        // could. Nor is it known what is applied while a DDL is under way.
        let whole = inquiry.caught_up.is_some()
            && usize::try_from(wsrep.members_with_data()).is_ok_and(|size| inquiry.members.len() >= size);
        let settled = Settled {
            position,
            copied: self.copy_came_since(log_since),
            applied_before: inquiry.caught_up,
            view,
            known_as: wsrep.gcomm_uuid,
            process: Some(process),
            members: inquiry.members,
            expected: self.config.cluster.members.iter().map(|m| m.id.clone()).collect(),
            lies: self.datadir.lies(&self.config.paths.state_dir),
        };
        let by_hand = self.by_hand(&inquiry.origin, stood);
        let settles = self.machine().settles(&inquiry.origin, &by_hand, wsrep.cluster_size, settled, fresh()?);
        self.carry_out(settles.map_err(|why| anyhow!("{why}"))?)?;
        if let Stage::Running(running) = &mut self.stage {
            running.restored = None;
        }
        Ok(Ended::Settled { conf_id: inquiry.conf_id, whole })
    }

    /// Has databases and users made.
    pub(super) fn seed(&self) {
        self.beside(|config, _| ended(Ended::Seeded, seeded(config)));
    }

    /// Has the system tables upgraded.
    pub(super) fn upgrade(&self) {
        let Some(steps) = self.running().map(|running| Arc::clone(&running.upgrade_steps)) else { return };
        self.beside(move |config, _| ended(Ended::Upgraded, upgrade::system_tables(config, &steps)));
    }

    /// What tells where this component began, if somebody began it by hand.
    fn by_hand(&self, origin: &Origin, stood: Option<Position>) -> ByHand {
        if !matches!(origin, Origin::BegunByHand(_)) {
            return ByHand::default();
        }
        let process = find_mariadbd(&self.config.mariadb.defaults_file).map(|(_, process)| process);
        ByHand {
            told: begun_at(&mariadbd::error_log_since(&self.config, 0)),
            others: [stood, process.as_ref().and_then(|p| p.start_position)],
            group: process.map(|p| p.group),
        }
    }

    /// A person may have put it back meanwhile, and the others see what lies on the disk.
    pub(super) fn read_damaged_memory_again(&mut self) {
        if self.memory.damaged.is_some() {
            self.memory = self.store.memory();
            self.earlier = self.memory.damaged.is_some().then(|| self.store.earlier_memory()).flatten();
        }
    }
}

/// Whether all that came before the view on disk is applied here. Galera writes the file the moment that the group
/// changes, and SQL may still tell of a view before; a causal read ends once all that was delivered is applied.
///
/// Where it stood before that was asked is no witness: with so much on its disk it has not caught up.
fn caught_up(config: &MemberConfig, datadir: &DataDir) -> Option<CaughtUp> {
    let view: SavedView = datadir.look().saved_view.present().cloned()?;
    sql::apply_all(&config.mariadb.socket, &config.mariadb.admin_user).ok()?;
    let position = sql::look(&config.mariadb.socket, &config.mariadb.admin_user).1?.position()?;
    Some(CaughtUp { view: view.id(), position })
}

fn ended<T>(what: fn(Result<T, String>) -> Ended, how: Result<T>) -> Event {
    Event::Life(life::Event::Settling(what(how.map_err(|e| format!("{e:#}")))))
}

fn seeded(config: &MemberConfig) -> Result<Vec<String>> {
    let wanted: SeedConfig = config::load(&config.paths.seed_file)?;
    let mut connection =
        sql::connect_patiently(&config.mariadb.socket, &config.mariadb.admin_user).context("connect to seed")?;
    let known = seed::Known::in_dir(&config.paths.state_dir, &config.paths.seed_file)?;
    let changed = seed::seed(&mut connection, &wanted, known.is_known())?;
    known.keep()?;
    Ok(changed)
}
