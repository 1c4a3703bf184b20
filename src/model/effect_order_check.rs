//! Determines which orderings of a supervisor's effects matter. Each pair of effects is swapped, and the model is
//! checked with an interruption between any two effects.

use galera::table_test::check_all_rows;
use protocol::supervisor::transitions::Effect;

use self::EffectKind::*;
use crate::OverridableRules;
use crate::actions::ModelAction;
use crate::tests::{
    actions_for_power_cycle_without_gvwstate, find_property_violations, world_after, world_with_diverged_member,
    world_with_force_while_last_to_leave_is_down,
};
use crate::world::{SimWorld, SupervisorMutation};

/// Kinds of effects on the disk or on `mariadbd`, in the order in which production executes them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum EffectKind {
    SaveFence,
    AbandonDatadir,
    SaveState,
    InstallBackup,
    WriteGrastate,
    SetSafeToBootstrap,
    MoveGvwstate,
    StartServer,
}

fn effect_kind(effect: &Effect) -> Option<EffectKind> {
    Some(match effect {
        Effect::SaveFence(_) => SaveFence,
        Effect::AbandonDatadir(_) => AbandonDatadir,
        Effect::SaveState(_) => SaveState,
        Effect::InstallBackup => InstallBackup,
        Effect::WriteGrastateUuid(_) | Effect::ClearGrastateSeqno | Effect::ResetStateUuid => WriteGrastate,
        Effect::SetSafeToBootstrap => SetSafeToBootstrap,
        Effect::MoveGvwstate => MoveGvwstate,
        Effect::StartServer(_) => StartServer,
        Effect::QuarantineDatadir(_)
        | Effect::CopyStateIntoDatadir
        | Effect::StopServer(_)
        | Effect::RemoveFence
        | Effect::SaveOperationOutcome(_)
        | Effect::Reevaluate
        | Effect::CoordinateBootstrap(..)
        | Effect::Log(_) => {
            return None;
        }
    })
}

/// Moves all effects of kind `first` that precede the first effect of kind `second` to just after that effect.
pub fn swap_effects(mut effects: Vec<Effect>, first: EffectKind, second: EffectKind) -> Vec<Effect> {
    let Some(index) = effects.iter().position(|effect| effect_kind(effect) == Some(second)) else { return effects };
    effects[..=index].sort_by_key(|effect| effect_kind(effect) == Some(first));
    effects
}

/// Returns initial states that together reach every effect list containing both kinds.
fn worlds_exercising(first: EffectKind, second: EffectKind) -> Vec<SimWorld> {
    let healthy = || SimWorld::healthy(3, 1, 1);
    if first == AbandonDatadir || second == InstallBackup {
        return vec![
            world_with_diverged_member(1).with_abandon_data_action(),
            world_after(healthy().with_backup_restore(), &[ModelAction::Commit]),
        ];
    }
    let interrupted_join = [
        ModelAction::BoshStop(0),
        ModelAction::Commit,
        ModelAction::Boot(0),
        ModelAction::DecideStart(0),
        ModelAction::PowerOff { member: 0, loses_unflushed: true },
    ];
    vec![
        world_after(healthy().with_slow_transfers(), &interrupted_join),
        world_after(healthy(), &actions_for_power_cycle_without_gvwstate()),
        world_with_force_while_last_to_leave_is_down(healthy()),
        SimWorld::empty(3, 1, 1),
    ]
}

/// Returns the first violation that the checker finds if `second` runs before `first`.
fn violation_when_swapped((first, second): (EffectKind, EffectKind)) -> Option<String> {
    let weakened = |world| {
        SimWorld { only_interruption_faults: true, ..world }
            .with_mutation(SupervisorMutation::SwapEffects(first, second))
    };
    let violation = worlds_exercising(first, second)
        .into_iter()
        .find_map(|world| find_property_violations(weakened(world), OverridableRules::PRODUCTION).pop());
    let property = violation.as_ref().and_then(|text| text.split(':').next());
    println!("{second:?} before {first:?} violates: {}", property.unwrap_or("nothing"));
    violation
}

/// Pairs of effects whose order is essential: all files are written before `mariadbd` starts.
const REQUIRED_ORDERINGS: [(EffectKind, EffectKind); 4] = [
    (SaveState, StartServer),
    (WriteGrastate, StartServer),
    (SetSafeToBootstrap, StartServer),
    (MoveGvwstate, StartServer),
];

// Covers: H12
#[test]
#[ignore = "run by ci/test --extended"]
fn swapping_a_required_effect_ordering_violates_a_property() {
    assert_eq!(violation_when_swapped((StartServer, StartServer)), None, "production order");
    check_all_rows(REQUIRED_ORDERINGS, |pair| assert!(violation_when_swapped(pair).is_some(), "{pair:?}"));
}

// The other orderings are harmless because no rule trusts one of these files alone.
// Covers: H12
#[test]
#[ignore = "run by ci/test model"]
fn exhaustive_swapping_other_effect_orderings_is_harmless() {
    let lists = [
        &[SaveFence, SaveState, WriteGrastate, SetSafeToBootstrap, MoveGvwstate, StartServer][..],
        &[AbandonDatadir, SaveState, InstallBackup],
    ];
    let pairs_in = |kinds: &'static [EffectKind]| {
        kinds
            .iter()
            .enumerate()
            .flat_map(move |(index, first)| kinds[index + 1..].iter().map(|second| (*first, *second)))
    };
    let pairs = lists.into_iter().flat_map(pairs_in);
    check_all_rows(pairs.filter(|pair| !REQUIRED_ORDERINGS.contains(pair)), |pair| {
        assert_eq!(violation_when_swapped(pair), None)
    });
}
