//! How a recovery ended, and whom that is told to.

use super::progress::STEPS;
use super::{Errand, Led, Verdict};
use crate::cluster::bootstrap::NoProof;
use crate::cluster::leading::{Ending, Leading};
use crate::exit::Exit;
use crate::host::operator_hooks::Hook;
use crate::words::recovery::{BrokeOff, Members, Outcome, Step};
use crate::words::table;

impl Errand {
    /// Releases the members, and tells those who follow how it ended.
    pub(super) fn ended(&mut self, leading: &Leading, ending: Ending) -> Led {
        let release = |errand: &Errand, verdict: Option<&Verdict>| {
            errand.holder(leading).release(&errand.named(leading.asked()), verdict)
        };
        let (verdict, begun) = match ending {
            // What cannot be given back ends by itself.
            Ending::ByAnother(leader) => {
                release(self, None);
                return Led::ByAnother(leader);
            }
            // Followers hear of no result, and look anew as this run does.
            Ending::Fell(fell) => {
                release(self, None);
                return Led::Fell(self.told().fell(&fell));
            }
            // It came back since the others were held: the next attempt holds it too. A member that leads by itself
            // tries again.
            Ending::NotProven(no @ (NoProof::NotHeld(_) | NoProof::NoSupervisor(_))) if self.journal.is_none() => {
                release(self, None);
                return Led::Fell(no.to_string());
            }
            // Whether the others join that is looked at anew.
            Ending::NotCalledFor(members) => {
                release(self, None);
                return Led::Overtaken(BrokeOff::Overtaken(&members).to_string());
            }
            // It may have gone since it was looked at: the next look shows that. A member that leads by itself tries
            // again.
            Ending::NotHeld(member, why) if self.journal.is_none() => {
                release(self, None);
                return Led::Fell(BrokeOff::NotHeld(self.told().name(member), &why).to_string());
            }
            // Nothing was changed: whoever follows may have more luck.
            Ending::NotHeld(..) | Ending::HoldLost(_) => {
                release(self, None);
                return Led::Ended(self.not_recovered(ending));
            }
            Ending::Recovered(begun) => {
                self.progress.reach(STEPS, Step::Done);
                let text = self.told().recovered(&begun);
                (if begun.unjoined.is_empty() { Verdict::done(text) } else { Verdict::failed(text) }, Some(begun))
            }
            other => (self.not_recovered(other), None),
        };
        if verdict.exit != Exit::Done {
            self.progress.show(&table::of(&self.look()));
        }
        let mut unreleased = release(self, Some(&verdict));
        unreleased.retain(|name| self.named(leading.held()).iter().any(|held| held.name == *name));
        // Nobody is held any more, so a hook may take its time.
        if let Some(begun) = begun {
            self.tell_hooks(Hook::PostBootstrap, Some(&begun.proof), Some(&verdict.text));
        }
        // A member that fails in the same way again and again tells it once, and sees to that itself.
        if verdict.exit == Exit::Failed && self.journal.is_none() {
            self.tell_hooks(Hook::OnFailed, None, Some(&verdict.text));
        }
        if unreleased.is_empty() {
            return Led::Ended(verdict);
        }
        let text = Outcome::Unreleased(&verdict.text, &unreleased).to_string();
        Led::Ended(Verdict { text, ..verdict })
    }

    fn not_recovered(&self, ending: Ending) -> Verdict {
        match ending {
            Ending::NotProven(no) => Verdict::refused(Outcome::ProofLost(&no)),
            Ending::Vetoed(text) => Verdict { vetoed: true, ..Verdict::refused(text) },
            Ending::HoldLost(why) => Verdict::refused(Outcome::HoldLost(&why)),
            Ending::NotHeld(member, why) => {
                let name = self.told().name(member);
                Verdict::failed(Outcome::NotHeld(name, &why))
            }
            Ending::Failed(failure) => {
                // A member that leads by itself tries again without being asked.
                Verdict::failed(Outcome::Failed(&self.told().failure(failure), self.journal.is_none()))
            }
            // These are told elsewhere.
            Ending::ByAnother(_) | Ending::Fell(_) | Ending::NotCalledFor(_) | Ending::Recovered(_) => {
                Verdict::failed(String::new())
            }
        }
    }

    /// The members as they were last seen, to be told of.
    pub(super) fn told(&self) -> Members<'_> {
        Members { cluster: &self.cluster, seen: &self.seen }
    }
}
