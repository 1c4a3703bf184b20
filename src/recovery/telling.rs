//! How a recovery ended, in words, and whom that is told to.

use super::progress::STEPS;
use super::{Errand, Led, Verdict};
use crate::cluster::bootstrap::{NoProof, Way};
use crate::cluster::leading::{Begun, Ending, Failure, Fell, LEASE, Leading, NotJoined, Parted, Stalled};
use crate::cluster::observation::MemberView;
use crate::exit::Exit;
use crate::host::operator_hooks::Hook;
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
                return Led::Fell(self.fell(&fell));
            }
            // It came back since the others were held: the next attempt holds it too. A member that leads by itself tries again.
            Ending::NotProven(no @ (NoProof::NotHeld(_) | NoProof::NoSupervisor(_))) if self.journal.is_none() => {
                release(self, None);
                return Led::Fell(no.to_string());
            }
            // Whether the others join that is looked at anew.
            Ending::NotCalledFor(members) => {
                release(self, None);
                return Led::Overtaken(format!("{} became primary meanwhile", members.join(", ")));
            }
            // It may have gone since it was looked at: the next look shows that. A member that leads by itself tries again.
            Ending::NotHeld(member, why) if self.journal.is_none() => {
                release(self, None);
                return Led::Fell(format!("{} cannot be held: {why}", self.name(member)));
            }
            // Nothing was changed: whoever follows may have more luck.
            Ending::NotHeld(..) | Ending::HoldLost(_) => {
                release(self, None);
                return Led::Ended(self.not_recovered(ending));
            }
            Ending::Recovered(begun) => {
                self.progress.reach(STEPS, "done");
                (self.recovered(&begun), Some(begun))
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
        let text = format!(
            "{} Could not release {}; that hold ends automatically within {} s.",
            verdict.text,
            unreleased.join(", "),
            LEASE.as_secs()
        );
        Led::Ended(Verdict { text, ..verdict })
    }

    fn not_recovered(&self, ending: Ending) -> Verdict {
        match ending {
            Ending::NotProven(no) => Verdict::refused(format!("Refused: {no}. All data is as it was.")),
            Ending::Vetoed(text) => Verdict { vetoed: true, ..Verdict::refused(text) },
            Ending::HoldLost(why) => {
                Verdict::refused(format!("Refused: while the hooks ran, {why}. Nothing was changed."))
            }
            Ending::NotHeld(member, why) => {
                let name = self.name(member);
                Verdict::failed(format!("Failed: {name} cannot be held: {why}. Nothing was changed."))
            }
            Ending::Failed(failure) => {
                // A member that leads by itself tries again without being asked.
                let again =
                    if self.journal.is_none() { " Fix that, and run the errand again: that is safe." } else { "" };
                Verdict::failed(format!("Failed: {}.{again}", self.failure(failure)))
            }
            // These are told elsewhere.
            Ending::ByAnother(_) | Ending::Fell(_) | Ending::NotCalledFor(_) | Ending::Recovered(_) => {
                Verdict::failed(String::new())
            }
        }
    }

    fn failure(&self, of: Failure) -> String {
        match of {
            Failure::NoWrite(why) => why,
            Failure::StillUp(time, members, refused) => {
                let up: Vec<String> = members.iter().map(|member| self.doing(*member)).chain(refused).collect();
                let seconds = time.as_secs();
                format!("not down with their positions found, and no further for {seconds} s: {}", up.join("; "))
            }
            Failure::NotWritten(member) => {
                format!("{} has not written down what is to begin, so that nothing does", self.name(member))
            }
            Failure::NotOrdered => "the proof names a member that is not held".into(),
            Failure::NotUp(member, why) => {
                format!("waited for {} to be Synced: {}: {}", self.name(member), stalled(why), self.doing(member))
            }
            Failure::NotOne => "after the recovery there is not exactly one primary component".into(),
            Failure::NoHistory => "after the recovery the members do not agree on one history".into(),
            Failure::NotAll(synced, of) => format!("after the recovery {synced} of {of} members are Synced"),
        }
    }

    /// The last sentence of a recovery that came about.
    fn recovered(&self, of: &Begun) -> Verdict {
        let proof = &of.proof;
        let position = proof.position().map_or("the beginning of a new history".to_owned(), |p| p.to_string());
        let notes: String = proof.notes().iter().map(|n| format!(" Note: {n}.")).collect();
        let left_out: String = proof.left_out().iter().map(|l| format!(" Left out: {l}.")).collect();
        let how = match proof.way() {
            Way::Bootstrap => "was bootstrapped",
            Way::Promote => "was promoted in place",
        };
        let begun = format!("{} {how} at {position}", proof.member());
        let size = self.cluster.members.len() - of.unjoined.len();
        if of.unjoined.is_empty() {
            return Verdict::done(format!(
                "Recovered: {begun}, and all {size} members are Synced in one primary component; a write was seen on each.{notes}{left_out}"
            ));
        }
        let unjoined = of.unjoined.iter().map(|(member, why)| self.not_joined(*member, why));
        Verdict::failed(format!(
            "Recovered in part: {begun}, and {size} members are Synced. Not joined: {}.{notes}{left_out}",
            unjoined.collect::<Vec<_>>().join("; ")
        ))
    }

    fn not_joined(&self, member: usize, why: &NotJoined) -> String {
        match why {
            NotJoined::Unseen => self.doing(member),
            NotJoined::Refused(why) => format!("{}: {why}", self.name(member)),
            NotJoined::LeftOut => {
                format!(
                    "{}: an operator left it out; its galera-start decides ({})",
                    self.name(member),
                    self.doing(member)
                )
            }
            NotJoined::Dies(times) => {
                format!("{}: its mariadbd died at each of its last {times} starts; it keeps trying", self.name(member))
            }
            NotJoined::Stalled(why) => format!("{}: {}: {}", self.name(member), stalled(*why), self.doing(member)),
        }
    }

    /// What a recovery made, or found, and is no more.
    pub(super) fn fell(&self, of: &Fell) -> String {
        match of {
            Fell::Refused(why) => why.clone(),
            Fell::NobodyPrimary(time) => format!(
                "for {} s no member has been primary: the component fell while others joined it",
                time.as_secs()
            ),
            Fell::NotTogether(why) => self.parted(why),
            Fell::Ended(member) => format!("{} was to begin, and its mariadbd has ended", self.name(*member)),
            Fell::NotPromoted(member, time) => {
                format!("{} was not primary {} s after it was promoted", self.name(*member), time.as_secs())
            }
        }
    }

    /// Why members did not begin together.
    pub(super) fn parted(&self, why: &Parted) -> String {
        match why {
            Parted::Refused(why) => format!("the members that were to begin together do not: {why}"),
            Parted::NotFound(time) => format!(
                "{} s after their start the members that were to begin together had not found each other",
                time.as_secs()
            ),
            Parted::Stopped => {
                "the member that was to begin was stopped in the moment in which the others found it".into()
            }
        }
    }

    fn name(&self, member: usize) -> &str {
        self.cluster.members.get(member).map_or("a member", |m| m.name.as_str())
    }

    /// What a member was last seen to do, with its name.
    fn doing(&self, member: usize) -> String {
        let name = self.name(member);
        self.seen.iter().find(|view| view.member.name == name).map_or_else(|| name.to_owned(), doing)
    }
}

fn stalled(of: Stalled) -> String {
    let begun = of.starts.map_or(String::new(), |starts| format!(", begun {starts} times"));
    format!("no progress for {} s{begun}", of.time.as_secs())
}

/// What a member is doing, with its name.
pub(super) fn doing(view: &MemberView) -> String {
    let what = match view.seen() {
        None => view.why_unseen().unwrap_or_default(),
        Some(seen) => match (&seen.wsrep, seen.supervisor.present()) {
            (_, Some(supervisor)) => supervisor.detail.clone(),
            (Some(wsrep), None) => format!("{}, without a supervisor", wsrep.local_state_comment),
            (None, None) => "galera-start does not run".into(),
        },
    };
    format!("{}: {what}", view.member.name)
}
