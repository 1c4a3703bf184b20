//! Holding members: the fence of a recovery, and what elects a leader among several.

use anyhow::{Result, bail};

use super::Verdict;
use crate::cluster::hold::COMPATIBLE;
use crate::cluster::leading::{Came, LEASE, Leader};
use crate::cluster::member::Member;
use crate::cluster::observation::{MemberView, Supervisor};
use crate::galera::uuid::Uuid;
use crate::peers::api::{self, HoldBody, OutcomeBody, ReleaseBody};
use crate::peers::client::Client;
use crate::words::failure::Failure;
use crate::words::recovery::{BrokeOff, Held};

/// The run of the errand that holds this member.
pub(super) fn leader_of(view: &MemberView) -> Option<Leader> {
    let hold = supervisor(view)?.hold.as_ref().filter(|hold| hold.leads)?;
    Some(Leader { order: hold.order, owner: hold.owner.clone() })
}

/// What the supervisor of this member says.
pub(super) fn supervisor(view: &MemberView) -> Option<&Supervisor> {
    view.seen()?.supervisor.present()
}

/// Who holds members.
pub(super) struct Holder<'a> {
    pub(super) client: &'a Client,
    pub(super) order: Uuid,
    pub(super) owner: &'a str,
    /// A person's errand need not wait for a client of Cloud Foundry's API, which may have ended half-way.
    pub(super) by_a_person: bool,
}

impl Holder<'_> {
    /// Takes this member in hand.
    pub(super) fn take(&self, member: &Member) -> Came {
        let Err(refused) = self.ask(member, false) else { return Came::Done };
        let views = self.client.observe(&[member]);
        let holds = |order| views.first().and_then(supervisor)?.hold.as_ref().filter(|hold| hold.order == order);
        // Only the answer was lost.
        if holds(self.order).is_some() {
            return Came::Done;
        }
        // What that client began is seen by the look that follows, and nothing more can be begun under its order.
        if self.by_a_person && holds(COMPATIBLE).is_some() {
            let body = ReleaseBody { order: COMPATIBLE, outcome: None };
            if self.client.tell(member, api::RELEASE, &body).is_ok() && self.ask(member, false).is_ok() {
                return Came::Done;
            }
        }
        views.first().and_then(leader_of).map_or_else(|| Came::Refused(format!("{refused:#}")), Came::HeldBy)
    }

    fn ask(&self, member: &Member, renews: bool) -> Result<String> {
        let body = HoldBody {
            order: self.order,
            owner: self.owner.to_owned(),
            leads: true,
            reason: Held::ForRecovery.to_string(),
            seconds: LEASE.as_secs(),
            renews,
        };
        // A hold that is renewed is on disk already, and the others must not end meanwhile.
        if renews { self.client.tell(member, api::HOLD, &body) } else { self.client.order(member, api::HOLD, &body) }
    }

    /// Renews all holds. Whoever is gone keeps nobody else from it. An answer may be lost, or late: what counts is
    /// whether the member is still held, and one that cannot be seen either is asked once more, for a hold lasts longer
    /// than that.
    pub(super) fn renew(&self, members: &[&Member]) -> Result<()> {
        let refused = |member: &&&Member| self.ask(member, true).is_err();
        let unanswered: Vec<&Member> = members.iter().filter(refused).copied().collect();
        if unanswered.is_empty() {
            return Ok(());
        }
        let views = self.client.observe(&unanswered);
        let lost = views.iter().filter_map(|view| {
            let held = supervisor(view).map(|s| s.hold.as_ref().is_some_and(|hold| hold.order == self.order));
            let why = match held {
                Some(true) => return None,
                Some(false) => anyhow::anyhow!("{}", Failure::HoldEnded),
                None => self.ask(&view.member, true).err()?,
            };
            Some(BrokeOff::NotRenewed(&view.member.name, &why).to_string())
        });
        match lost.collect::<Vec<String>>() {
            lost if lost.is_empty() => Ok(()),
            lost => bail!("{}", lost.join("; ")),
        }
    }

    /// Releases all, and leaves word how it ended, if it did. Returns the members that could not be released.
    pub(super) fn release(&self, members: &[&Member], verdict: Option<&Verdict>) -> Vec<String> {
        let outcome = verdict.map(|v| OutcomeBody { exit: v.exit.code(), text: v.text.clone() });
        let body = ReleaseBody { order: self.order, outcome };
        // Followers look for the outcome once no hold is left; the first member is the last to go.
        let unreleased = members.iter().rev().filter(|m| self.client.tell(m, api::RELEASE, &body).is_err());
        unreleased.map(|m| m.name.clone()).collect()
    }
}
