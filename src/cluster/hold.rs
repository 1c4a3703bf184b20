//! Holds and orders: how an errand takes members in hand without racing their supervisors.
//!
//! A hold is a promise of the member: "I do not start `mariadbd` except by this order". It has an
//! owner and an end, survives restarts of supervisor and VM, and is the fence without which nothing is
//! bootstrapped (H14). An order is one-shot: a bootstrap under it is consumed before `mariadbd` starts,
//! so that no retry and no restart can bootstrap twice (H12).

use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use super::bootstrap::{Proof, Rule};
use super::lineage::{Branches, Incarnation, LeftOut, Lineage, group_apart, one_past};
use super::together::Together;
use crate::galera::position::Position;
use crate::galera::uuid::Uuid;

/// The longest that a hold may be asked for, in seconds.
pub const LONGEST_HOLD: u64 = 3600;

/// The order under which the routes for clients of Cloud Foundry's galera-agent act, the same on all members: those
/// clients know of none.
pub const COMPATIBLE: Uuid = Uuid::from_u128(0x6d61_7269_6164_4220_8000_0000_0000_0001);
/// Who holds then. The hold ends seconds after the client's last request.
pub const COMPATIBLE_OWNER: &str = "a client of /stop_mysql";

/// A granted hold.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Hold {
    /// The order that holds; one per run of an errand.
    pub order: Uuid,
    /// Who, in words: `bootstrap errand on mysql/1`.
    pub owner: String,
    /// Whether that one brings the cluster back, so that others who would do the same follow it.
    #[serde(default)]
    pub leads: bool,
    /// Why, in words.
    pub reason: String,
    /// When it ends, in seconds from the moment of asking; renewed by asking again.
    pub seconds: u64,
    /// Whether the order has bootstrapped this member: it never does so twice.
    #[serde(default)]
    pub bootstrapped: bool,
    /// Whether the order let this member start, by bootstrap or by join.
    #[serde(default)]
    pub started: bool,
}

/// A hold, and when it was asked for.
#[derive(Debug, Clone)]
pub struct Held {
    /// As it was granted.
    pub hold: Hold,
    /// When.
    pub asked: Instant,
}

impl Held {
    /// When its time is over.
    pub fn due(&self) -> Instant {
        self.asked + Duration::from_secs(self.hold.seconds.min(LONGEST_HOLD))
    }

    /// It with the seconds that it has left; none once its time is over.
    pub fn at(&self, now: Instant) -> Option<Hold> {
        let seconds = self.hold.seconds.saturating_sub(now.saturating_duration_since(self.asked).as_secs());
        (now < self.due()).then(|| Hold { seconds, ..self.hold.clone() })
    }
}

/// How an order ended, kept for those who follow it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcome {
    /// The order.
    pub order: Uuid,
    /// The exit code that its errand ended with.
    pub exit: u8,
    /// The errand's last sentence.
    pub text: String,
}

/// Why a hold or an order was refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Refusal {
    /// Another order holds this member.
    HeldByAnother(Hold),
    /// The order does not hold this member (any more).
    NotHeld,
    /// This order bootstrapped this member before.
    AlreadyBootstrapped,
    /// The duration makes no sense.
    BadDuration(u64),
}

/// Asks for a hold, given the one there is (with the seconds that it has left; none once it ended).
/// Asking again under the same order renews it and keeps what it has done.
pub fn grant(current: Option<&Hold>, asked: Hold) -> Result<Hold, Refusal> {
    if !(1..=LONGEST_HOLD).contains(&asked.seconds) {
        return Err(Refusal::BadDuration(asked.seconds));
    }
    match current {
        Some(held) if held.order != asked.order => Err(Refusal::HeldByAnother(held.clone())),
        Some(held) => Ok(Hold { bootstrapped: held.bootstrapped, started: held.started, ..asked }),
        None => Ok(Hold { bootstrapped: false, started: false, ..asked }),
    }
}

/// Ends a hold. Ending one that is not there is already so, not an error.
pub fn release(current: Option<&Hold>, order: Uuid) -> Result<(), Refusal> {
    match current {
        Some(held) if held.order != order => Err(Refusal::HeldByAnother(held.clone())),
        _ => Ok(()),
    }
}

/// Renews the hold that there is. One that has ended is not granted anew: the member may serve clients by now.
pub fn renew(current: Option<&Hold>, asked: Hold) -> Result<Hold, Refusal> {
    if current.is_none() { Err(Refusal::NotHeld) } else { grant(current, asked) }
}

/// How an order starts a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OrderedStart {
    /// Join the primary component.
    Join,
    /// Begin a new incarnation here, `mariadbd` being down.
    Bootstrap,
    /// Begin a new incarnation here, in place: `mariadbd` lives without quorum.
    Promote,
}

/// From where an ordered incarnation begins, and why that is allowed.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Begin {
    /// What makes this beginning different from any other: the incarnation's.
    pub id: Uuid,
    /// Where the member must stand; none where a person begins a new history with data that has no position.
    #[serde(default)]
    pub expect: Option<Position>,
    /// The proof in words, for the lineage.
    pub proof: String,
    /// Whether a person named the member: then a position that is only a bound is gone on from too.
    pub forced: bool,
    /// What that person left out knowingly.
    pub left_out: Vec<LeftOut>,
    /// The incarnations that it goes on from, as those tell them that were seen.
    pub past: Lineage,
    /// With whom it begins, where others take part from the first moment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub together: Option<Together>,
}

impl Begin {
    /// As the proof says; none for the very first deploy, which no order carries out.
    pub fn by(proof: &Proof, id: Uuid) -> Option<Begin> {
        (proof.rule() != Rule::FirstDeploy).then(|| Begin {
            id,
            expect: proof.position(),
            proof: proof.to_string(),
            forced: proof.rule() == Rule::Forced,
            left_out: proof.left_out().to_vec(),
            past: proof.past().clone(),
            together: None,
        })
    }

    /// What this member begins by it, in the cluster of this name, and the past from which that goes on; `own` is what
    /// it remembers of that itself.
    pub fn incarnation(&self, by: &str, own: &Lineage, cluster: &str) -> (Incarnation, Lineage) {
        let past = one_past([own, &self.past]).unwrap_or_else(|Branches| own.clone());
        let (history, began_at) = self.expect.map_or((Uuid::NIL, 0), |at| (at.history(), at.seqno()));
        let next = past.next(self.id, history, began_at, by);
        let apart = || Some(group_apart(cluster, self.id));
        let incarnation = Incarnation {
            proof: self.proof.clone(),
            left_out: self.left_out.clone(),
            group: if self.left_out.is_empty() { next.group } else { apart() },
            ..next
        };
        (incarnation, past)
    }
}

/// Marks the hold as used for a start. The caller writes the result to disk *before* it starts
/// `mariadbd`.
pub fn consume(current: Option<&Hold>, order: Uuid, start: OrderedStart) -> Result<Hold, Refusal> {
    let held = current.filter(|hold| hold.order == order).ok_or(Refusal::NotHeld)?;
    match start {
        OrderedStart::Bootstrap | OrderedStart::Promote if held.bootstrapped => Err(Refusal::AlreadyBootstrapped),
        OrderedStart::Bootstrap | OrderedStart::Promote => {
            Ok(Hold { bootstrapped: true, started: true, ..held.clone() })
        }
        OrderedStart::Join => Ok(Hold { started: true, ..held.clone() }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::bootstrap::{Evidence, Fence, Force, forced};
    use crate::cluster::situation::{cluster, down, seen, silent};
    use crate::rows::every;

    fn hold(order: u128) -> Hold {
        Hold {
            order: Uuid::from_u128(order),
            owner: format!("errand {order}"),
            leads: true,
            reason: "recovery".into(),
            seconds: 60,
            bootstrapped: false,
            started: false,
        }
    }

    #[test]
    fn h12_g9_one_order_holds_at_a_time_and_says_who() {
        let one = grant(None, hold(1)).unwrap();
        let refused = grant(Some(&one), hold(2)).unwrap_err();
        assert!(refused.to_string().contains("errand 1"), "{refused}");
        assert!(release(Some(&one), Uuid::from_u128(2)).is_err());
        assert!(release(Some(&one), Uuid::from_u128(1)).is_ok() && release(None, Uuid::from_u128(1)).is_ok());
        assert!(grant(None, hold(2)).is_ok(), "an ended hold is no hold");
        assert!(renew(Some(&one), hold(1)).is_ok());
        assert_eq!(renew(None, hold(1)), Err(Refusal::NotHeld), "nor is it renewed: the member may serve by now");
    }

    #[test]
    fn a_bootstrap_is_consumed_and_survives_a_renewal() {
        let one = grant(None, hold(1)).unwrap();
        let used = consume(Some(&one), one.order, OrderedStart::Bootstrap).unwrap();
        let renewed = grant(Some(&used), hold(1)).unwrap();
        for again in [OrderedStart::Bootstrap, OrderedStart::Promote] {
            assert_eq!(consume(Some(&renewed), one.order, again), Err(Refusal::AlreadyBootstrapped));
        }
        assert!(consume(Some(&renewed), one.order, OrderedStart::Join).is_ok(), "a join may be tried again");
        assert_eq!(consume(None, one.order, OrderedStart::Bootstrap), Err(Refusal::NotHeld));
    }

    #[test]
    fn no_hold_is_without_end() {
        for seconds in [0, LONGEST_HOLD + 1] {
            assert!(grant(None, Hold { seconds, ..hold(1) }).is_err());
        }
    }

    #[test]
    fn what_an_order_has_done_is_known_by_the_member_and_not_by_who_asks() {
        let claims = Hold { bootstrapped: true, started: true, ..hold(1) };
        assert_eq!(grant(None, claims), Ok(hold(1)));
        let rows = [(OrderedStart::Join, false), (OrderedStart::Bootstrap, true), (OrderedStart::Promote, true)];
        every(rows, |(start, bootstrapped)| {
            let used = consume(Some(&hold(1)), hold(1).order, start).unwrap();
            assert_eq!(renew(Some(&used), hold(1)), Ok(Hold { bootstrapped, started: true, ..hold(1) }), "{start:?}");
        });
    }

    #[test]
    // Under the old name Galera would merge what was left out, and overwrite it.
    fn what_leaves_somebody_out_records_that_and_is_a_group_of_its_own() {
        let force = Force { node: "mysql/0".into(), accept_missing: vec!["mysql/2".into()], ..Force::default() };
        every(
            [(silent(2), true, "one is left out"), (seen(down(2, 9)), false, "it is proven")],
            |(third, apart, why)| {
                let views = [seen(down(0, 9)), seen(down(1, 9)), third];
                let proof = forced(&Evidence::of(&cluster(3), &views, Fence::IfHeld), &force).unwrap();
                let begin = Begin::by(&proof, Uuid::from_u128(2)).unwrap();
                let (begun, _) = begin.incarnation("mysql/0", proof.past(), "galera");
                assert_eq!([begin.forced, begun.leaves_out("mysql/2"), begun.group.is_some()], [apart; 3], "{why}");
                assert_eq!(begun.proof, proof.to_string(), "{why}");
            },
        );
    }

    #[test]
    fn a_hold_lasts_for_its_seconds() {
        use crate::cluster::situation::*;
        let hold = down(0, 9).held().supervisor.present().unwrap().hold.clone().unwrap();
        let held = Held { hold: Hold { seconds: 30, ..hold }, asked: second(1) };
        assert_eq!([1.0, 30.9, 31.0].map(|n| held.at(second(n)).map(|it| it.seconds)), [Some(30), Some(1), None]);
    }
}
