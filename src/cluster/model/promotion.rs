//! A member that is to be made primary in place: Galera does it, or drops it without a word, and production's [`Life`]
//! says whether it is asked again.

use std::time::{Duration, Instant};

use super::sight::observation;
use super::world::{Promotion, Server, Weak, World};
use crate::cluster::life::ascent::Patience;
use crate::cluster::life::{Around, Duty, Event, Life};
use crate::cluster::observation::StartMode;

impl World {
    /// Galera makes the component of this member primary, also where the order has just ended.
    pub fn promote(&mut self, i: usize) {
        let Server::Live { group, primary: false, .. } = self.nodes[i].server else { return };
        self.form(group);
        self.mark_as_made_primary(group);
        self.merge();
    }

    /// What its supervisor does about a promotion some time after Galera has said OK to it.
    pub fn presses(&self, i: usize) -> Option<Duty> {
        let node = &self.nodes[i];
        let patience = Patience { restore: Duration::MAX, stall: Duration::MAX };
        let order = node.promotion.map(|promotion| promotion.order);
        let then = Around { memory: &node.memory, order, patience };
        let now = Around { order: node.hold.as_ref().map(|hold| hold.order), ..then };
        let begun = Instant::now();
        let mut life = Life::begin(StartMode::Join, begun);
        life.step(Event::Probed(true, observation(self, i).wsrep.clone().map(Box::new)), &then, begun);
        for event in
            order.into_iter().flat_map(|it| [Event::ToBePromoted(it), Event::Time, Event::PromotionAsked(Ok(()))])
        {
            life.step(event, &then, begun);
        }
        let asks = self.weak != Some(Weak::AsksOnce);
        let duties = life.step(Event::Time, &now, begun + Duration::from_secs(10));
        duties.into_iter().find(|duty| *duty == Duty::EndPromotion || *duty == Duty::Promote && asks)
    }

    /// It does that.
    pub fn press(&mut self, i: usize) {
        match self.presses(i) {
            Some(Duty::Promote) => self.set_under_way(i, true),
            Some(_) => {
                self.nodes[i].promotion = None;
                self.carry_out(i, self.machine(i).is_promoted_no_more(self.nodes[i].saved.as_ref()));
            }
            None => {}
        }
    }

    pub fn set_under_way(&mut self, i: usize, under_way: bool) {
        self.nodes[i].promotion = self.nodes[i].promotion.map(|promotion| Promotion { under_way, ..promotion });
    }
}
