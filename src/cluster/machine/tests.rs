//! The power may go between any two effects, so their order is part of each rule.

use super::ending::{Ended, LastSeen, Left};
use super::ordered::{Disobeys, Ordered};
use super::replaced::GoingBack;
use super::settling::{ByHand, Unsettled};
use super::*;
use crate::cluster::bootstrap::first_deploy;
use crate::cluster::hold::{Begin, OrderedStart, Refusal};
use crate::cluster::join::MayNotJoin;
use crate::cluster::life::ascent::Hopeless;
use crate::cluster::maintenance::{InForce, Scope};
use crate::cluster::memory::{CleanStop, Companion, Joining, Settled};
use crate::cluster::observation::Phase;
use crate::cluster::origin::{Handiwork, Origin, Untold};
use crate::cluster::situation::*;
use crate::cluster::standing::{Trace, Unknown};
use crate::cluster::start::{ByItself, Start, WentOn};
use crate::cluster::together::{Seat, Together};
use crate::galera::wsrep::ClusterStatus;
use crate::rows::every;

const NEW: Uuid = Uuid::from_u128(2);
const BOOT: Option<Uuid> = Some(Uuid::from_u128(0xb007));

fn with<T>(mut it: T, change: impl FnOnce(&mut T)) -> T {
    change(&mut it);
    it
}

fn plain() -> Memory {
    remembering(&[(1, 0)])
}

fn joining() -> Memory {
    with(plain(), |m| m.joining = Some(Joining::default()))
}

/// It is to begin [`NEW`], and Galera was asked to, or not yet.
fn beginning(begun: bool) -> Memory {
    with(plain(), |m| (m.beginning, m.begun) = (Some(m.lineage.next(NEW, H, 9, "mysql/0")), begun))
}

/// It was started to begin [`NEW`] together with another one.
fn seated() -> Memory {
    let together = Some(Together { order: ORDER, at: String::new(), seats: Vec::new() });
    let by = Companion { name: "mysql/1".into(), id: String::new() };
    with(plain(), |m| m.enters(&Announced { id: NEW, by, known_as: None, lineage: Lineage::default(), together }))
}

fn hold(started: bool, bootstrapped: bool) -> Hold {
    Hold { order: ORDER, owner: "alice".into(), leads: true, reason: String::new(), seconds: 60, bootstrapped, started }
}

fn free(memory: &Memory) -> Machine<'_> {
    Machine { member: "mysql/0", cluster: "galera", memory, earlier: None, hold: None }
}

fn held(memory: &Memory, used: bool) -> Machine<'_> {
    Machine { hold: Some(hold(used, used)), ..free(memory) }
}

fn order(phase: Phase, stands: &Standing) -> Ordered<'_> {
    let runs = matches!(phase, Phase::Starting | Phase::Serving | Phase::Stopping);
    Ordered { order: ORDER, phase, runs, without_quorum: runs, stands, offered: false, kept: None }
}

fn saved(members: &[u32]) -> SavedView {
    view(0, 7, members).present().cloned().unwrap()
}

fn fresh() -> Fresh {
    Fresh { id: NEW, at: "noon".into() }
}

fn a_proof() -> Proof {
    first_deploy(&member(0), &empty(0), &[seen(empty(1)), seen(empty(2))]).unwrap()
}

fn join(because: MayJoin) -> Start {
    Start::Join { because, members: Vec::new(), lineage: lineage(&[(1, 0)]), position: None }
}

fn begin(expect: Option<u64>, forced: bool) -> Begin {
    let (proof, left_out, past, together) = Default::default();
    Begin { id: NEW, expect: expect.map(at), proof, forced, left_out, past, together }
}

fn announced() -> Announced {
    let seats = [0, 1].map(|n| Seat { member: member(n).name, uuid: group_uuid(n) }).to_vec();
    let together = Some(Together { order: ORDER, at: "dawn".into(), seats });
    let by = Companion { name: member(1).name, id: member(1).id };
    Announced { id: NEW, by, known_as: None, lineage: lineage(&[(1, 0), (2, 9)]), together }
}

fn found(change: impl FnOnce(&mut Found)) -> Found {
    let (standing, doubt, trace) = (down(0, 9).position, Doubt::None, Trace::default());
    let (begun_unseen, unentered, lacks_tables, print) = Default::default();
    with(Found { standing, doubt, trace, begun_unseen, unentered, lacks_tables, print }, change)
}

/// The effects by their names; a write to the memory as the fields that it changes, in brackets.
fn named(before: &Memory, effects: &[Effect]) -> String {
    let name = |it: &dyn std::fmt::Debug| format!("{it:?}").split(['(', ' ']).next().unwrap().to_owned();
    let mut kept = serde_json::to_value(before).unwrap();
    let word = |effect: &Effect| match effect {
        Effect::Remember(memory) => {
            let old = std::mem::replace(&mut kept, serde_json::to_value(memory).unwrap());
            let fields = kept.as_object().unwrap().keys().map(String::as_str);
            let mut changed: Vec<_> = fields.filter(|field| old[*field] != kept[*field]).collect();
            changed.sort_unstable();
            format!("[{}]", changed.join(" "))
        }
        Effect::Start(launch) => format!("Start({:?})", launch.mode),
        other => name(other),
    };
    effects.iter().map(word).collect::<Vec<_>>().join(" ")
}

/// What is remembered after all of them.
fn kept(effects: &[Effect]) -> &Memory {
    effects
        .iter()
        .rev()
        .find_map(|effect| if let Effect::Remember(memory) = effect { Some(&**memory) } else { None })
        .unwrap()
}

fn launch(effects: &[Effect]) -> &Launch {
    let Some(Effect::Start(launch)) = effects.last() else { panic!("no start: {effects:?}") };
    launch
}

#[test]
fn a_start_is_remembered_before_a_file_is_touched_and_mariadbd_comes_last() {
    let (memory, view, position) = (plain(), saved(&[0, 1]), at(9));
    let none = Ground::default();
    let data = Ground { position: Some(position), ..none };
    let crashed = Ground { saved: Some(&view), had: Some(at(12)), print: Some(DataPrint(1)), ..data };
    let restore = Start::Restore { members: Vec::new(), renamed: false };
    let ahead = MayNotJoin::AheadOfCluster { position, transactions: 2, parted_at: 7 };
    // With whether it does the same while it is held; otherwise it does nothing then.
    #[rustfmt::skip]
    let rows = [
        (join(MayJoin::NoData), none, true, "[joining] WithdrawClaim SetViewAside Start(Join)", "it claims nothing"),
        (join(MayJoin::Behind { position }), crashed, true, "[joining last_position last_view] ConfirmHistory SetViewAside Start(Join)", "what the files told outlives them"),
        (join(MayJoin::Unremembered { position }), data, true, "Tell SetDataAside", "no join over what the cluster may lack"),
        (Start::Enter(Box::new(announced())), data, true, "[announced joining] ConfirmHistory SetViewAside OfferView Start(RestoreView)", "the old view is kept before the new one is there"),
        (restore.clone(), crashed, false, "[begun last_position last_view] ConfirmHistory RestoreView Start(RestoreView)", "or the view would pass for one made by hand"),
        (Start::FirstDeploy(a_proof()), none, false, "Tell [begun founding] WithdrawClaim SetViewAside Start(Bootstrap)", "so that it may be tried again"),
        (Start::FirstDeploy(a_proof()), data, false, "Tell [begun founding] ConfirmHistory AllowBootstrap SetViewAside Start(Bootstrap)", "it is tried again"),
        (Start::Recover(a_proof()), data, false, "Lead", "nothing begins before all are held"),
        (Start::Refuse(ahead), data, true, "[passed_at superseded]", "the cluster will reach the same numbers"),
        (Start::Refuse(MayNotJoin::OtherHistory { position, cluster: NEW }), data, true, "[superseded]", "it is not the one to go on from"),
        (Start::Refuse(MayNotJoin::ClusterUnknown), data, true, "", "nothing was learnt"),
    ];
    every(rows, |(decision, ground, also_held, expected, why)| {
        let does = |machine: Machine| named(&memory, &machine.starts(&decision, &ground, &[]));
        assert_eq!(does(free(&memory)), expected, "{why}");
        assert_eq!(does(held(&memory, false)), if also_held { expected } else { "" }, "{why}: held");
        assert_eq!(decision.is_start(), expected.contains("Start") || expected.contains("SetDataAside"), "{why}");
    });
    assert_eq!(launch(&free(&memory).starts(&restore, &crashed, &[])).print, crashed.print, "it may turn into a join");
}

#[test]
fn a_joiner_names_its_donors_where_not_any_will_do() {
    let donor = |n| primary(n, 9, &[1, 2]);
    let lacking = donor(2).with(|o| o.missing_tables = vec!["a.b".into()]);
    let rows = [
        (seen(donor(2)), "", "any"),
        (silent(2), "mysql/1,", "first who is seen"),
        (seen(lacking), "mysql/1", "only who is whole"),
    ];
    every(rows, |(other, donors, why)| {
        let effects = free(&plain()).starts(&join(MayJoin::NoData), &Ground::default(), &[seen(donor(1)), other]);
        assert_eq!(launch(&effects).donors.join(","), donors, "{why}");
    });
}

#[test]
fn without_quorum_a_member_leads_those_that_it_sees_or_ends() {
    let does = |decision| free(&plain()).lives_on(&decision, &[seen(down(1, 9)), silent(2)]);
    assert_eq!(does(ByItself::Begin(a_proof())), [Effect::Lead(Box::new(a_proof()), vec![member(1).name])]);
    assert!(matches!(does(ByItself::End(WentOn(Vec::new())))[..], [Effect::Stop(StopReason::GivenUp(_))]));
}

#[test]
fn what_is_begun_and_begins_nothing_new_is_a_restore() {
    let begun = || with(plain(), |m| m.starts(true));
    let all = [begun(), plain(), beginning(true), with(begun(), Memory::found)];
    assert_eq!(all.map(|memory| memory.restores()), [true, false, false, false]);
}

#[test]
// The hold first: no restart does it twice. The intent before the flag: or it would pass for the last one to leave.
fn an_order_to_start_is_used_up_before_anything_follows_from_it() {
    use OrderedStart::{Bootstrap, Join, Promote};
    let (memory, nine, bound) = (plain(), down(0, 9).position, down(0, 9).bounded().position);
    let torn = Standing::unknown(Unknown::NotOnDisk, "");
    let (waits, lives) = (|stands| order(Phase::Held, stands), || order(Phase::Serving, &nine));
    let (proven, forced) = (|at| Some(begin(at, false)), |at| Some(begin(at, true)));
    let together = Some(Begin { together: announced().together, ..begin(Some(9), false) });
    let elsewhere = |expect, stands: &Standing| Err(Disobeys::StandsElsewhere(expect, stands.clone().into()));
    let notice = InForce::On(maintained(Scope::Cluster, 1));
    let alone = "KeepHold Tell [beginning] ConfirmHistory AllowBootstrap SetViewAside [begun] Start(Bootstrap)";
    #[rustfmt::skip]
    let rows = [
        (Join, waits(&nine), None, Ok("KeepHold DecideAnew"), "it judges the join itself"),
        (Join, lives(), None, Ok(""), "it is on its way"),
        (Join, Ordered { order: NEW, ..lives() }, None, Err(Refusal::NotHeld.into()), "another order"),
        (Join, Ordered { kept: Some(notice.clone()), ..waits(&nine) }, None, Err(Disobeys::Maintenance(notice.into())), "hands off"),
        (Bootstrap, waits(&nine), proven(Some(9)), Ok(alone), "as proven"),
        (Bootstrap, waits(&nine), together, Ok("KeepHold Tell [beginning] ConfirmHistory AllowBootstrap SetViewAside OfferView [begun] Start(RestoreView)"), "with others"),
        (Bootstrap, lives(), proven(Some(9)), Err(Disobeys::NotNow), "it runs"),
        (Bootstrap, waits(&nine), None, Err(Disobeys::NoBeginning), "on no grounds"),
        (Bootstrap, waits(&nine), proven(Some(8)), elsewhere(Some(at(8)), &nine), "the proof is outdated"),
        (Bootstrap, waits(&bound), proven(Some(9)), elsewhere(Some(at(9)), &bound), "a bound proves nothing"),
        (Bootstrap, waits(&bound), forced(Some(9)), Ok(alone), "a person may go on from it"),
        (Bootstrap, waits(&torn), proven(None), elsewhere(None, &torn), "no position, no proof"),
        (Bootstrap, waits(&torn), forced(None), Ok("KeepHold Tell [as_it_is beginning] ForgetHistory SetViewAside [begun] Start(Bootstrap)"), "a person takes it as it is"),
        (Promote, lives(), proven(Some(9)), Ok("KeepHold Tell [beginning begun] Promote"), "it may be primary at once"),
        (Promote, Ordered { without_quorum: false, ..lives() }, proven(Some(9)), Err(Disobeys::NotWithoutQuorum), "its quorum is back"),
    ];
    every(rows, |(start, by, begin, expected, why)| {
        let effects =
            held(&memory, false).is_ordered_to_start(&by, start, begin.as_ref(), &Ground::default(), fresh().at);
        assert_eq!(effects.clone().map(|effects| named(&memory, &effects)), expected.map(str::to_owned), "{why}");
        if let (Ok(effects), Some(begin)) = (effects, begin) {
            assert_eq!(effects[0], Effect::KeepHold(hold(true, true)), "{why}");
            assert_eq!(
                kept(&effects).beginning.as_ref().unwrap().at,
                begin.together.map_or(fresh().at, |all| all.at),
                "{why}"
            );
        }
    });
}

#[test]
fn an_order_to_stop_takes_the_leave_to_start_back_first() {
    let nine = down(0, 9).position;
    let by = |phase, offered| Ordered { offered, ..order(phase, &nine) };
    let (stays, stops) = (|| Effect::KeepHold(hold(false, true)), Effect::Stop(StopReason::Order("alice".into())));
    let rows = [
        (by(Phase::Serving, false), false, Ok(vec![stays(), stops]), "or it would start again"),
        (by(Phase::Held, false), true, Ok(vec![stays()]), "nothing runs"),
        (by(Phase::Starting, true), true, Ok(vec![Effect::Stop(StopReason::Part)]), "it has found nobody"),
        (by(Phase::Stopping, true), true, Ok(vec![]), "asked twice"),
        (by(Phase::Starting, false), true, Err(Disobeys::HasFoundThem), "it may serve by now"),
        (Ordered { order: NEW, ..by(Phase::Serving, false) }, false, Err(Refusal::NotHeld.into()), "another order"),
    ];
    every(rows, |(by, unless_found, expected, why)| {
        assert_eq!(held(&plain(), true).is_ordered_to_stop(&by, unless_found), expected, "{why}");
    });
}

#[test]
fn a_torn_memory_is_no_witness_and_is_written_over_only_to_mend_it() {
    let torn = Memory::torn("torn".into());
    assert_eq!(kept(&held(&plain(), false).is_told(ORDER, &announced()).unwrap()).announced, [announced()]);
    assert_eq!(held(&torn, false).is_told(ORDER, &announced()), Err(Disobeys::MemoryDamaged("torn".into())));
    assert!(free(&torn).notes(Memory::leave).is_empty());
    assert_eq!(named(&torn, &free(&torn).mends()), "[damaged left past_lost] Tell");
    assert!(free(&plain()).mends().is_empty());
}

#[test]
fn what_becomes_of_the_data_on_the_way_up_is_remembered() {
    let (quiet, alone, pair) = (Arrival::default(), saved(&[0]), saved(&[0, 1]));
    let within = |view| Arrival { saved: Some(view), ..quiet };
    let enters = || with(joining(), |m| m.enters(&announced()));
    let asks = Some(Restored { from: Some(at(9)), print: None });
    let rows = [
        (joining(), quiet, "", "nothing new, nothing written"),
        (plain(), Arrival { asks, ..quiet }, "[joining]", "a restore turns into a join"),
        (joining(), Arrival { copied: BOOT, ..quiet }, "[copied joining]", "its data is written over"),
        (joining(), Arrival { incremental: true, ..quiet }, "[joining]", "its data stays"),
        (joining(), within(&pair), "[explained_as]", "it is taken in"),
        (enters(), within(&alone), "", "nobody has taken it in"),
        (with(enters(), |m| m.explained_as = Some(group_uuid(0))), within(&pair), "", "once for a connection"),
    ];
    every(rows, |(memory, seen, expected, why)| {
        assert_eq!(named(&memory, &free(&memory).ascends(&seen)), expected, "{why}")
    });
}

#[test]
fn a_look_keeps_what_galera_forgets() {
    let view = saved(&[0, 1]);
    let rows = [
        (plain(), LocalState::Inconsistent, false, "[voted_out]", "no file tells that later"),
        (beginning(true), LocalState::Initialized, false, "", "nothing has come of it yet"),
        (beginning(true), LocalState::Synced, true, "[beginning explained incarnation last_view lineage]", "it began"),
        (beginning(false), LocalState::Synced, true, "[last_view]", "primary, but not by its order"),
        (joining(), LocalState::Joining, true, "[last_view]", "its state is yet to come"),
        (joining(), LocalState::Joined, true, "[joining last_view]", "what it commits now is no broken transfer"),
    ];
    every(rows, |(memory, state, primary, expected, why)| {
        let glance = Glance { state, primary, known_as: None, saved: Some(&view), copied: None };
        assert_eq!(named(&memory, &free(&memory).sees(&glance)), expected, "{why}");
    });
    assert!(
        kept(&free(&beginning(true)).is_promoted_no_more(None)).lineage.has(NEW),
        "it may have been primary unseen"
    );
}

#[test]
fn what_is_found_at_rest_is_remembered() {
    let was_in = || with(plain(), |m| m.was_in(saved(&[0, 1])));
    let clean = || found(|f| f.standing = down(0, 9).stopped().position);
    let first = |f: &mut Found| (f.trace.first, f.trace.process) = (true, Some(7));
    let by_hand = || found(|f| f.begun_unseen = Some(Some(at(5))));
    let rows = [
        (was_in(), clean(), false, "[left]", "stopped behind its back: the others may have gone on"),
        (was_in(), clean(), true, "", "it still has its view"),
        (was_in(), found(|_| ()), false, "", "it crashed"),
        (with(was_in(), |m| m.starts(true)), clean(), false, "[begun]", "a restore was given up from here"),
        (plain(), found(|f| f.doubt = Doubt::VotedOut), false, "[voted_out]", "the log goes with the VM"),
        (joining(), found(|f| f.trace.half_copied = true), false, "[copied joining]", "a copy broke off"),
        (joining(), found(|f| f.trace.copied = true), false, "[copied joining]", "a copy came"),
        (joining(), found(|f| f.print = Some(DataPrint(1))), false, "[joining]", "the look touched its files"),
        (beginning(true), found(|_| ()), false, "[beginning begun incarnation lineage]", "it may have been primary"),
        (beginning(true), found(|f| f.unentered = true), false, "[beginning begun] KeepHold", "over before a retry"),
        (plain(), found(first), false, "[accounted]", "the next life may be lost from the log"),
        (plain(), found(|f| f.trace.process = Some(7)), false, "", "it began nothing"),
        (seated(), found(|_| ()), false, "", "it may have been in that view"),
        (seated(), found(|f| f.unentered = true), false, "[announced] KeepHold", "it was not"),
        (seated(), found(|f| f.trace.began = true), false, "[announced]", "somebody began it under that name"),
        (joining(), by_hand(), false, "Tell [incarnation joining lineage]", "what it has did not come by the join"),
        (was_in(), by_hand(), true, "Tell [explained explained_as incarnation lineage]", "begun by hand"),
        (with(was_in(), |m| m.explained = Some(saved(&[0, 1]).id())), by_hand(), true, "", "that is known"),
    ];
    every(rows, |(memory, found, has_view, expected, why)| {
        let file = if has_view { view(0, 7, &[0, 1]) } else { File::Absent };
        assert_eq!(named(&memory, &held(&memory, true).rests(&found, &file, fresh())), expected, "{why}");
    });
    let rests = |found| held(&plain(), true).rests(&found, &File::Absent, fresh());
    assert_eq!(rests(found(|f| f.unentered = true)), [Effect::KeepHold(hold(false, false))], "it may begin once more");
    let new = kept(&rests(by_hand())).lineage.newest().cloned().unwrap();
    assert_eq!((new.began_at, new.at, new.proof), (5, fresh().at, WithoutProof::ByHandAndEnded.to_string()));
}

#[test]
fn what_sigterm_removes_is_remembered_before() {
    use ClusterStatus::{NonPrimary, Primary};
    let (leaves, given_up) = (StopReason::Leave(String::new()), StopReason::GivenUp(Hopeless::InNoGroup));
    let (memory, view) = (plain(), saved(&[0, 1]));
    let rows = [
        (&leaves, true, Some((Primary, 1)), ("[last_view left]", Left::Nobody, false), "the last one"),
        (&leaves, true, Some((Primary, 2)), ("[last_view left]", Left::Others, false), "the other one goes on"),
        (&leaves, true, None, ("[last_view left]", Left::NoQuorum, false), "it may"),
        (&leaves, true, Some((NonPrimary, 1)), ("[last_view]", Left::NoQuorum, true), "it is waited for"),
        (&given_up, true, Some((NonPrimary, 1)), ("[last_view]", Left::NoQuorum, false), "its view led nowhere"),
        (&leaves, false, None, ("", Left::NoQuorum, false), "it is killed, and its files stay"),
    ];
    every(rows, |(reason, heard, component, expected, why)| {
        let end = free(&memory).ends(&LastSeen { why: reason, heard, component, glance: None, saved: Some(&view) });
        assert_eq!((named(&memory, &end.first).as_str(), end.left, end.keeps_view), expected, "{why}");
    });
}

#[test]
fn what_follows_from_an_end() {
    let (memory, view, hopeless) = (joining(), saved(&[0, 1]), StopReason::GivenUp(Hopeless::InNoGroup));
    let died =
        Ended { why: None, mode: StartMode::RestoreView, copied: None, refused: false, stop: None, saved: Some(&view) };
    let (given_up, parts) = (Ended { why: Some(&hopeless), ..died }, Ended { why: Some(&StopReason::Part), ..died });
    let stop = Some(CleanStop { position: at(9), alone: false, in_order: true });
    let rows = [
        (died, "", "its view is tried again"),
        (Ended { refused: true, ..died }, "[joining]", "no transfer broke off: its data counts"),
        (Ended { stop, ..parts }, "KeepHold [ended_at]", "no second start, even if the disk is full then"),
        (given_up, "[last_view] SetViewAside", "it still knows that it was in that view"),
        (Ended { mode: StartMode::Adopted, ..given_up }, "", "the view was not tried from here"),
        (Ended { saved: None, ..given_up }, "", "one that was only offered stays"),
    ];
    every(rows, |(end, expected, why)| assert_eq!(named(&memory, &held(&memory, true).ended(&end)), expected, "{why}"));
    assert_eq!(held(&memory, true).ended(&parts), [Effect::KeepHold(hold(false, true))], "it may have begun");
}

/// It settles at 9, in a component of three whose group is called "apart".
fn settles(memory: &Memory, origin: &Origin) -> Result<Vec<Effect>, Unsettled> {
    let (copied, view, known_as, applied_before, members, expected, lies) = Default::default();
    let (position, process) = (at(9), Some(9));
    let settled = Settled { position, copied, view, known_as, process, applied_before, members, expected, lies };
    let by_hand = ByHand { group: Some(Some("apart".into())), ..ByHand::default() };
    free(memory).settles(origin, &by_hand, 3, settled, fresh())
}

#[test]
fn a_past_is_given_up_only_aloud() {
    let (longer, branch) = (|| lineage(&[(1, 0), (2, 5), (3, 7)]), || lineage(&[(1, 0), (4, 5)]));
    let rows = [
        (Origin::Explained(longer()), Ok((longer(), false)), "the others know more"),
        (Origin::Explained(branch()), Err(Unsettled::Branches), "nobody chooses between two"),
        (Origin::Theirs(longer()), Ok((longer(), false)), "put there by hand, and nothing is lost"),
        (Origin::Theirs(branch()), Ok((branch(), true)), "told before its own is gone"),
        (Origin::Unknown(Untold::NotAllSeen), Err(Unsettled::Unknown(Untold::NotAllSeen)), "no guess"),
    ];
    every(rows, |(origin, expected, why)| {
        let outcome = |all: Vec<Effect>| (kept(&all).lineage.clone(), matches!(all[0], Effect::Tell(_)));
        assert_eq!(settles(&remembering(&[(1, 0), (2, 5)]), &origin).map(outcome), expected, "{why}");
    });
}

#[test]
fn an_incarnation_that_nobody_ordered_says_how_it_came_about() {
    let (untold, how) = (|| Origin::Explained(Lineage::default()), Handiwork::Promoted);
    let rows = [
        (with(Memory::default(), Memory::found), untold(), (H, "FirstDeploy".to_owned(), None), "the very first"),
        (Memory::default(), untold(), (H, WithoutProof::FoundRunning(at(9), 3).to_string(), None), "one id on all"),
        (Memory::mended(None), untold(), (NEW, WithoutProof::PastLost.to_string(), None), "not the first one"),
        (plain(), Origin::BegunByHand(how), (NEW, WithoutProof::ByHand(how).to_string(), Some("apart")), "by hand"),
    ];
    every(rows, |(memory, origin, expected, why)| {
        let new = kept(&settles(&memory, &origin).unwrap()).lineage.newest().cloned().unwrap();
        assert_eq!(((new.id, new.proof, new.group.as_deref()), new.at), (expected, fresh().at), "{why}");
    });
}

#[test]
fn h17_what_is_taken_over_may_restore_its_view() {
    let restores = |memory| with(memory, |m: &mut Memory| m.starts(true));
    let copied = || restores(with(joining(), |m| m.overwritten(BOOT)));
    let rows = [
        (plain(), false, false, "it was not started for that"),
        (restores(plain()), true, true, "it was, and is behind"),
        (copied(), true, false, "that a copy writes stays known"),
        (copied(), false, true, "that was an earlier one"),
    ];
    every(rows, |(memory, asks, expected, why)| {
        assert_eq!(free(&memory).adopts(None, asks).is_some(), expected, "{why}")
    });
    assert_eq!(named(&seated(), &free(&seated()).adopts_a_first()), "[announced]");
}

#[test]
fn g14_data_is_given_up_before_what_is_remembered_of_it() {
    let (stands, voted_out, torn) = (down(0, 9).position, with(plain(), Memory::vote_out), Memory::torn("torn".into()));
    let (memory, other) = (plain(), Disobeys::OtherData(Box::new(stands.clone())));
    let rows = [
        (free(&memory), Phase::Waiting, 9, Ok("GiveUpData [incarnation]"), "of the cluster it still knows"),
        (free(&torn), Phase::Waiting, 9, Ok("GiveUpData [damaged]"), "what that told of is over"),
        (free(&voted_out), Phase::Serving, 9, Ok("Stop"), "it takes part in nothing, and ends first"),
        (free(&voted_out), Phase::Waiting, 9, Ok("GiveUpData [incarnation voted_out]"), "and is asked again"),
        (free(&memory), Phase::Serving, 9, Err(Disobeys::NotAtRest), "a server runs on it"),
        (free(&memory), Phase::Recovering, 9, Err(Disobeys::NotAtRest), "nobody has looked at it"),
        (held(&memory, false), Phase::Held, 9, Err(Disobeys::HeldBy("alice".into())), "a recovery counts on it"),
        (free(&memory), Phase::Waiting, 8, Err(other), "it has more than the person saw"),
    ];
    every(rows, |(machine, phase, expects, expected, why)| {
        let effects = machine.is_given_up(phase, &stands, Some(at(expects)), Aside::default());
        assert_eq!(effects.map(|all| named(machine.memory, &all)), expected.map(str::to_owned), "{why}");
    });
}

#[test]
fn restored_data_comes_last_and_only_where_it_is_what_was_meant() {
    let (memory, other) = (plain(), Some(Uuid::from_u128(0xbac)));
    let all = "CopyMemoryToData GiveUpData [accounted incarnation lineage] TakeRestored";
    let rows = [
        (held(&memory, false), Phase::Held, Some(H), Ok(all), "without data it begins nothing"),
        (free(&memory), Phase::Waiting, Some(H), Err(Refusal::NotHeld.into()), "the hold has ended"),
        (held(&memory, false), Phase::Stopping, Some(H), Err(Disobeys::NotAtRest), "a server runs on its data"),
        (held(&memory, false), Phase::Held, other, Err(Disobeys::NothingRestored), "it is of another run"),
        (held(&memory, false), Phase::Held, None, Err(Disobeys::NothingRestored), "it is gone"),
    ];
    every(rows, |(machine, phase, ready, expected, why)| {
        let to = GoingBack { order: ORDER, lineage: lineage(&[(1, 0), (2, 9)]), ready, process: Some(7) };
        let effects = machine.goes_back(phase, to, String::new());
        assert_eq!(effects.map(|all| named(&memory, &all)), expected.map(str::to_owned), "{why}");
    });
}

#[test]
fn under_a_server_that_somebody_else_started_only_memory_is_written() {
    assert!(Effect::GiveUpData(Aside::default()).touches_data() && !Effect::Remember(Box::default()).touches_data());
}
