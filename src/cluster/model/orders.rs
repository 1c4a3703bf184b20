//! Does it matter in which order a member does two things? Each pair is swapped, in worlds where the power goes between
//! any two.

use self::Kind::*;
use super::Rules;
use super::protocol::Move;
use super::tests::{after, ahead_of_its_cluster, broken, forced_without_the_last_to_leave, powered_on};
use super::world::{Weak, World};
use crate::cluster::machine::Effect;
use crate::rows::every;

/// What is written to a disk, or done to `mariadbd`, in the order of production.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Kind {
    Hold,
    DataAside,
    Memory,
    Restored,
    Claim,
    Flag,
    ViewAside,
    View,
    Start,
}

fn kind(effect: &Effect) -> Option<Kind> {
    Some(match effect {
        Effect::KeepHold(_) => Hold,
        Effect::GiveUpData(_) => DataAside,
        Effect::Remember(_) => Memory,
        Effect::TakeRestored => Restored,
        Effect::ConfirmHistory(_) | Effect::WithdrawClaim | Effect::ForgetHistory => Claim,
        Effect::AllowBootstrap => Flag,
        Effect::SetViewAside => ViewAside,
        Effect::OfferView(_) | Effect::RestoreView { .. } => View,
        Effect::Start(_) | Effect::Promote(_) => Start,
        Effect::SetDataAside
        | Effect::CopyMemoryToData
        | Effect::Stop(_)
        | Effect::DecideAnew
        | Effect::Lead(..)
        | Effect::Tell(_) => {
            return None;
        }
    })
}

/// All of the first kind that came before one of the second comes right after that.
pub fn swapped(mut effects: Vec<Effect>, first: Kind, second: Kind) -> Vec<Effect> {
    let Some(at) = effects.iter().position(|effect| kind(effect) == Some(second)) else { return effects };
    effects[..=at].sort_by_key(|effect| kind(effect) == Some(first));
    effects
}

/// In which all lists of effects come up that have both.
fn worlds(first: Kind, second: Kind) -> Vec<World> {
    let whole = || World::healthy(3, 1, 1);
    if first == DataAside || second == Restored {
        return vec![ahead_of_its_cluster(1).with_rejoin(), after(whole().with_restore(), &[Move::Write])];
    }
    let broke_off = [Move::Stop(0), Move::Write, Move::Boot(0), Move::Decide(0), Move::Off { member: 0, loses: true }];
    vec![
        after(whole().with_transfers(), &broke_off),
        after(whole().one_by_one(), &powered_on()),
        after(whole(), &powered_on()),
        forced_without_the_last_to_leave(whole().one_by_one()),
        World::empty(3, 1, 1),
    ]
}

/// The first thing that breaks where a member does the second before the first.
fn breaks((first, second): (Kind, Kind)) -> Option<String> {
    let weakened = |world| World { only_breaks: true, ..world }.weakened(Weak::Swaps(first, second));
    let found = worlds(first, second).into_iter().find_map(|world| broken(weakened(world), Rules::PRODUCTION).pop());
    let what = found.as_ref().and_then(|told| told.split(':').next());
    println!("{second:?} before {first:?} breaks: {}", what.unwrap_or("nothing"));
    found
}

/// All is on disk before `mariadbd` runs, and a view is not set aside after it was offered.
const NEEDED: [(Kind, Kind); 6] =
    [(Memory, Start), (Claim, Start), (Flag, Start), (ViewAside, View), (ViewAside, Start), (View, Start)];

#[test]
fn h12_each_order_that_is_needed_is_missed() {
    assert_eq!(breaks((Start, Start)), None, "as in production");
    every(NEEDED, |pair| assert!(breaks(pair).is_some(), "{pair:?}"));
}

/// No rule believes one of these files alone.
#[test]
#[ignore = "takes long; ci/model runs it"]
fn h12_no_other_order_is() {
    let lists = [&[Hold, Memory, Claim, Flag, ViewAside, View, Start][..], &[DataAside, Memory, Restored]];
    let of = |all: &'static [Kind]| {
        all.iter().enumerate().flat_map(move |(at, first)| all[at + 1..].iter().map(|second| (*first, *second)))
    };
    let pairs = lists.into_iter().flat_map(of);
    every(pairs.filter(|pair| !NEEDED.contains(pair)), |pair| assert_eq!(breaks(pair), None));
}
