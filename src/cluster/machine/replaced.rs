//! What a member does whose data a person gives up: for a copy of the cluster's, or for what a backup restored.
//!
//! The data goes first, and then what is remembered of it. The other way round, data that was voted out could lie
//! there with nothing that tells so.

use super::ending::StopReason;
use super::ordered::Disobeys;
use super::{Effect, Machine, Steps};
use crate::cluster::lineage::Lineage;
use crate::cluster::memory::Memory;
use crate::cluster::observation::Phase;
use crate::cluster::standing::Standing;
use crate::galera::position::Position;
use crate::galera::uuid::Uuid;

/// What becomes of data that is given up.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Aside {
    /// What the name of its folder ends with from now on.
    pub name: String,
    /// Whether that folder is deleted.
    pub delete: bool,
}

/// A person's order to go back to a backup.
#[derive(Debug, Clone)]
pub struct GoingBack {
    /// By which the member must be held.
    pub order: Uuid,
    /// The newest of these incarnations is that of the restored data.
    pub lineage: Lineage,
    /// The history of the data that lies ready, if any does.
    pub ready: Option<Uuid>,
    /// The last process in the error log: what it did was done to other data.
    pub process: Option<i32>,
}

impl Machine<'_> {
    /// A person gives up its data, and `expects` that to stand there at most. Whether there is a cluster to get it from
    /// was looked at by who asks; here it is made sure that nothing runs on the data, and that it is what was meant.
    pub fn is_given_up(
        &self,
        phase: Phase,
        stands: &Standing,
        expects: Option<Position>,
        aside: Aside,
    ) -> Result<Vec<Effect>, Disobeys> {
        // What was voted out runs on and takes part in nothing: it ends for this, and who asks asks again.
        if self.memory.voted_out && !rests(phase) {
            return Ok(vec![Effect::Stop(StopReason::DataGivenUp)]);
        }
        if !rests(phase) {
            return Err(Disobeys::NotAtRest);
        }
        if let Some(hold) = &self.hold {
            return Err(Disobeys::HeldBy(hold.owner.clone()));
        }
        if stands.at_most() != expects {
            return Err(Disobeys::OtherData(Box::new(stands.clone())));
        }
        let mut steps = self.steps();
        steps.then(Effect::GiveUpData(aside));
        steps.forgets(Memory::abandon);
        Ok(steps.effects)
    }

    /// Restored data takes the place of its own, which is kept under this `name`.
    pub fn goes_back(&self, phase: Phase, to: GoingBack, name: String) -> Result<Vec<Effect>, Disobeys> {
        self.held_by(to.order)?;
        if !rests(phase) {
            return Err(Disobeys::NotAtRest);
        }
        if to.lineage.newest().is_none_or(|begins| Some(begins.history) != to.ready) {
            return Err(Disobeys::NothingRestored);
        }
        let mut steps = self.steps();
        // Both go aside in one step: so a person can take all of this back, wherever it is interrupted.
        steps.then(Effect::CopyMemoryToData);
        steps.then(Effect::GiveUpData(Aside { name, delete: false }));
        // Without data, this member begins nothing: each step from here on can be done again by another run.
        steps.forgets(|memory| memory.go_back(to.lineage, to.process));
        steps.then(Effect::TakeRestored);
        Ok(steps.effects)
    }
}

/// Whether its `mariadbd` is down, and its position was looked for.
fn rests(phase: Phase) -> bool {
    matches!(phase, Phase::Waiting | Phase::Held)
}

impl Steps {
    /// A memory that cannot be read is written over too: what it told of is over, as a person decided.
    fn forgets(&mut self, change: impl FnOnce(&mut Memory)) {
        if self.memory.damaged.is_none() {
            return self.remember(change);
        }
        self.memory = Memory::default();
        change(&mut self.memory);
        self.then(Effect::Remember(Box::new(self.memory.clone())));
    }
}
