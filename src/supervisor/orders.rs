//! Requests over the socket: holds, orders, and what is refused.

use std::time::{Duration, Instant};

use anyhow::Result;
use serde_json::json;

use super::running::Running;
use super::{Stage, Supervising};
use crate::cluster::hold::{self, Begin, Held, Hold, OrderedStart, Outcome, Refusal};
use crate::cluster::machine::ordered::{Disobeys, Ordered};
use crate::cluster::memory::Announced;
use crate::cluster::standing::Standing;
use crate::galera::uuid::Uuid;
use crate::host::clock::Uptime;
use crate::host::socket::{Reply, Request};
use crate::host::{mariadbd, upgrade};
use crate::log;
use crate::words::gloss::Gloss;
use crate::words::replies::{Answer, UNREADABLE_HOLD};

/// What comes of asking for a hold, given the one there is.
type Grant = fn(Option<&Hold>, Hold) -> Result<Hold, Refusal>;

impl Supervising {
    pub(super) fn answer(&mut self, request: Request) -> Reply {
        let done = match request {
            Request::Status => return Reply::Status(Box::new(self.published())),
            Request::Leave { .. } => return Reply::refused(Answer::Ends),
            Request::Hold(asked) => self.hold_for(asked, hold::grant),
            Request::Renew(asked) => self.hold_for(asked, hold::renew),
            Request::Release { order, outcome } => self.release(order, outcome),
            Request::Start { order, mode, begin } => self.start_by_order(order, mode, begin.as_ref()),
            Request::Announce { order, beginning } => self.announced(order, &beginning),
            Request::Stop { order, unless_found } => self.stop_by_order(order, unless_found),
            Request::Permit { by, reason, seconds } => return self.permit(&by, &reason, seconds),
            Request::Abandon { expect, keep } => self.abandon(expect, keep),
            Request::GoBack { order, lineage } => self.go_back(order, lineage),
            Request::Departed { member } => self.departed(&member),
        };
        done.unwrap_or_else(|e| {
            log::error("request.failed", &[("why", &format!("{e:#}"))]);
            Reply::refused(format!("{e:#}"))
        })
    }

    /// Another member has left in order: whoever asks whether this one may leave must not count it as lost.
    fn departed(&mut self, member: &str) -> Result<Reply> {
        if member == self.me.name || self.config.cluster.member(member).is_none() {
            return Ok(Reply::refused(Answer::Stranger(member)));
        }
        self.journal.record("member.departed", json!({ "member": member }));
        self.keep(|memory| memory.part_with(member))?;
        Ok(Reply::done("remembered"))
    }

    /// What this member is at, for an order.
    fn ordered<'a>(&self, order: Uuid, stands: &'a Standing) -> Ordered<'a> {
        let running = self.running();
        Ordered {
            order,
            phase: self.phase(),
            runs: running.is_some(),
            without_quorum: running.is_some_and(|running| running.life.without_quorum().is_some()),
            stands,
            offered: self.has_found_nobody(),
            kept: self.kept_from_obeying(),
        }
    }

    /// Whether nothing has come of a view that it was offered.
    pub(super) fn has_found_nobody(&self) -> bool {
        let waits = |it: &Running| {
            let saved = self.datadir.look().saved_view.present().is_some();
            it.life.has_found_nobody(saved, || mariadbd::error_log_since(&self.config, it.log_since))
        };
        self.datadir.offers_view() || self.running().is_some_and(waits)
    }

    pub(super) fn disobeys(&self, why: &Disobeys) -> Reply {
        match why {
            Disobeys::NotNow | Disobeys::NotAtRest => Reply::refused(format!("{why}: {}", self.detail())),
            why => Reply::refused(why),
        }
    }

    fn hold_for(&mut self, asked: Hold, grant: Grant) -> Result<Reply> {
        // Whoever holds already may renew: what is half done is not made better by a fence that falls.
        let new = self.current_hold().is_none_or(|hold| hold.order != asked.order);
        if let Some(why) = self.kept_from_obeying().filter(|_| new) {
            return Ok(Reply::refused(Disobeys::Maintenance(Box::new(why))));
        }
        match grant(self.current_hold().as_ref(), asked) {
            Err(refusal) => Ok(Reply::refused(refusal)),
            Ok(granted) => {
                let renewed = self.hold.is_some();
                self.keep_hold(granted.clone())?;
                let now = Instant::now();
                self.maintained.goes_with_hold(&granted.owner, now + Duration::from_secs(granted.seconds), now);
                if !renewed {
                    log::info(
                        "hold.granted",
                        &[
                            ("order", &granted.order),
                            ("owner", &granted.owner),
                            ("seconds", &granted.seconds),
                            ("reason", &granted.reason),
                        ],
                    );
                    self.journal.record("hold.granted", json!({ "hold": granted }));
                }
                Ok(Reply::done(Answer::HeldFor(granted.seconds)))
            }
        }
    }

    pub(super) fn keep_hold(&mut self, hold: Hold) -> Result<()> {
        // What an order has taken back stays so, also where the disk does not take that.
        if let Some(held) = &mut self.hold {
            held.hold.started &= hold.started;
        }
        self.store.keep_hold(&hold, Uptime::now())?;
        self.hold = Some(Held { hold, asked: Instant::now() });
        Ok(())
    }

    /// Whoever held this member is gone, and with it what it was let do in maintenance.
    pub(super) fn hold_ended(&mut self, hold: &Hold) -> Result<()> {
        log::warn("hold.ended", &[("order", &hold.order), ("owner", &hold.owner), ("why", &Gloss::NotReleased)]);
        self.journal.record("hold.ended", json!({ "hold": hold }));
        self.maintained.take_back(&hold.owner);
        self.store.drop_hold()
    }

    fn release(&mut self, order: Uuid, outcome: Option<Outcome>) -> Result<Reply> {
        if let Err(refusal) = hold::release(self.current_hold().as_ref(), order) {
            return Ok(Reply::refused(refusal));
        }
        if let Some(outcome) = &outcome {
            self.store.keep_outcome(outcome)?;
        }
        if let Some(Held { hold, .. }) = self.hold.take() {
            self.store.drop_hold()?;
            self.maintained.take_back(&hold.owner);
            log::info("hold.released", &[("order", &order)]);
            self.journal.record("hold.released", json!({ "order": order, "outcome": outcome }));
        }
        Ok(Reply::done("released"))
    }

    fn stop_by_order(&mut self, order: Uuid, unless_found: bool) -> Result<Reply> {
        let stands = self.standing_now();
        match self.machine().is_ordered_to_stop(&self.ordered(order, &stands), unless_found) {
            Ok(effects) => self.carry_out(effects)?,
            Err(why) => return Ok(self.disobeys(&why)),
        }
        Ok(match &self.stage {
            Stage::Running(_) | Stage::Stopping(_) => Reply::under_way(Answer::Stops),
            Stage::Preparing | Stage::Recovering => Reply::under_way(Answer::IsLookedAt),
            Stage::Waiting { .. } => Reply::done(Answer::IsDown),
        })
    }

    /// Another member is about to begin by the order that holds this one.
    fn announced(&mut self, order: Uuid, beginning: &Announced) -> Result<Reply> {
        self.read_damaged_memory_again();
        match self.machine().is_told(order, beginning) {
            Ok(effects) => self.carry_out(effects).map(|()| Reply::done("remembered")),
            Err(why) => Ok(self.disobeys(&why)),
        }
    }

    fn start_by_order(&mut self, order: Uuid, mode: OrderedStart, begin: Option<&Begin>) -> Result<Reply> {
        self.read_damaged_memory_again();
        let (stands, disk) = (self.standing_now(), self.datadir.look());
        let (by, ground) = (self.ordered(order, &stands), self.ground(&disk));
        let effects = match self.machine().is_ordered_to_start(&by, mode, begin, &ground, log::now()) {
            Ok(effects) if effects.is_empty() => return Ok(Reply::under_way(Answer::Runs)),
            Ok(effects) => effects,
            Err(why) => return Ok(self.disobeys(&why)),
        };
        // A person may go on from data of which nothing is known, but not with a server that would damage it.
        if begin.is_some_and(|begin| begin.expect.is_none()) {
            upgrade::is_no_downgrade(&self.config)?;
        }
        let owner = self.current_hold().map(|hold| hold.owner).unwrap_or_default();
        log::info("order.start", &[("order", &order), ("mode", &format!("{mode:?}")), ("owner", &owner)]);
        self.begin(effects)?;
        Ok(Reply::under_way(match mode {
            OrderedStart::Join => "joining",
            OrderedStart::Promote => "promoting",
            OrderedStart::Bootstrap => "bootstrapping",
        }))
    }
}

/// The hold that stands in for one that cannot be read: longer than a recovery holds anybody without renewing it.
pub(super) fn unreadable_hold() -> Hold {
    let (owner, reason) = UNREADABLE_HOLD;
    Hold {
        order: Uuid::NIL,
        owner: owner.into(),
        leads: false,
        reason: reason.into(),
        seconds: 15 * 60,
        bootstrapped: false,
        started: false,
    }
}
