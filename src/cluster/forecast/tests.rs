//! Cases, one a line, and pages in `spec/golden/forecast`: `GOLDEN=write cargo test forecast` writes those anew.

use super::*;
use crate::cluster::arbitration::{ArbitratorSeen, ArbitratorWord, Component};
use crate::cluster::bootstrap::{NoProof, Reason};
use crate::cluster::member::Arbitrator;
use crate::cluster::observation::{Observation, Phase};
use crate::cluster::past::Sst;
use crate::cluster::reserves::Written;
use crate::cluster::situation::*;
use crate::cluster::start::AutoRecovery;
use crate::galera::moment::Moment;
use crate::galera::wsrep::{ClusterStatus, LocalState};
use crate::rows::every;
use crate::words::forecast::{document, page};

#[derive(Clone)]
struct Shape(Cluster, Vec<MemberView>);

/// A member in each of these zones. The first `serving` of them serve, and were asked one after the other.
fn shape(zones: &[u32], serving: u32) -> Shape {
    let (all, voters) = (u32::try_from(zones.len()).unwrap(), Vec::from_iter(0..serving));
    let mut cluster = cluster(all);
    cluster.members.iter_mut().zip(zones).for_each(|(m, zone)| m.az = Some(format!("z{zone}")));
    let serves = |n: u32| {
        let o = primary(n, 9 + u64::from(n), &voters).of(all).phase(Phase::Serving).saved(view(n, 4, &voters));
        o.caught_up().with(|o| {
            o.reserves.syncs_commits = Some(true);
            (o.reserves.gcache_bytes, o.reserves.data_bytes) = (Some(512 << 20), Some(20 << 30));
            o.reserves.written = Some(Written { bytes: 300 << 20, seconds: 1800 });
        })
    };
    Shape(cluster, (0..all).map(|n| if n < serving { seen(serves(n)) } else { silent(n) }).collect())
}

fn three() -> Shape {
    shape(&[1, 2, 3], 3)
}

fn arbitrated(zone: &str) -> Shape {
    arbitrated_of(2, zone)
}

fn arbitrated_of(members: u32, zone: &str) -> Shape {
    let (name, id) = ("arbitrator/0".to_owned(), String::new);
    let component = Some(Component { primary: true, voters: members + 1 });
    let says = ArbitratorSeen { name: name.clone(), id: id(), component, group: None, detail: id() };
    let word = ArbitratorWord { name: name.clone(), seen: Some(says), why_unseen: None };
    let mut shape = shape(&Vec::from_iter(1..=members), members);
    let voters = Vec::from_iter((0..members).chain([7]));
    for n in 0..members {
        shape = shape.one(n, |o| {
            let o = o.saved(view(n, 4, &voters)).with(|o| o.arbitrators = vec![word.clone()]);
            o.wsrep(|w| (w.cluster_size, w.incoming_addresses) = (members + 1, format!("{},", w.incoming_addresses)))
        });
    }
    shape.0.arbitrators.push(Arbitrator { name, id: id(), az: Some(zone.into()), address: id() });
    shape
}

impl Shape {
    fn one(mut self, n: u32, change: impl Fn(Observation) -> Observation) -> Shape {
        let view = &mut self.1[n as usize];
        *view = view.seen().cloned().map(change).map_or(view.clone(), seen);
        self
    }

    fn each(self, change: impl Fn(Observation) -> Observation) -> Shape {
        (0..self.1.len() as u32).fold(self, |shape, n| shape.one(n, &change))
    }

    fn third(mut self, view: MemberView) -> Shape {
        self.1[2] = view;
        self
    }

    fn told(&self) -> Forecast {
        forecast(&self.0, &self.1).unwrap()
    }

    fn case(&self, kind: Kind, of: &str) -> Case {
        self.told().cases.into_iter().find(|c| c.failure.kind == kind && c.failure.of.join(" ") == of).unwrap()
    }
}

fn errand(o: Observation) -> Observation {
    o.with(|o| o.member.auto_recovery = Some(AutoRecovery::Errand))
}

fn unsynced(o: Observation) -> Observation {
    o.with(|o| o.reserves.syncs_commits = Some(false))
}

fn writes(mib: u64) -> impl Fn(Observation) -> Observation {
    move |o| o.with(|o| o.reserves.written = Some(Written { bytes: mib << 20, seconds: 1800 }))
}

#[test]
fn what_the_cluster_does_once_a_failure_is_repaired() {
    use {Course::*, Kind::*};
    let emptied = Waits(Obstacle::NoProof(NoProof::MayHaveLostData(vec!["mysql/1".into()])));
    let lags = shape(&[1, 2, 3], 2).each(|o| o.with(|o| o.memory.caught_up = None));
    let unknown = NoProof::NotCaughtUp(vec![("mysql/2".into(), Reason::Unseen(silent(2).why_unseen().unwrap()))]);
    let rows = [
        (three(), Vm, "mysql/0", GoesOn, "two of three"),
        (three(), ZoneCut, "z1", GoesOn, "the same"),
        (three(), Pair, "mysql/1 mysql/2", Returns(Way::Restore), "who was asked first is not behind for that"),
        (three(), Network, "", Returns(Way::Merge), "all live"),
        (three(), Power, "", Returns(Way::Restore), "all have the saved view"),
        (three(), PowerAndDisk, "mysql/1", emptied, "it may have been ahead"),
        (three().each(errand), Power, "", Returns(Way::Restore), "that is no bootstrap"),
        (three().each(errand), Pair, "mysql/1 mysql/2", Waits(Obstacle::Errand), "the survivor may be behind"),
        (three().each(Observation::maintained), Power, "", Waits(Obstacle::Maintenance), "nothing starts"),
        (three().each(Observation::maintained), Network, "", Returns(Way::Merge), "Galera asks nobody"),
        (three().one(1, Observation::without_supervisor), Power, "", Waits(Obstacle::NoSupervisor), "unmonitored"),
        (shape(&[1, 2, 1], 3), Zone, "z1", Returns(Way::Restore), "most votes are there"),
        (shape(&[1, 2, 1], 3), ZoneCut, "z1", GoesOn, "and go on there"),
        (shape(&[1, 2, 1, 2], 4), ZoneCut, "z1", Returns(Way::Merge), "half is no quorum"),
        (shape(&[1, 2, 3, 1, 2], 5), Pair, "mysql/0 mysql/1", GoesOn, "three of five"),
        (shape(&[1, 2, 3, 1, 2], 3), Vm, "mysql/0", GoesOn, "the quorum is of today's view"),
        (shape(&[1, 2, 3], 2), Power, "", Returns(Way::Restore), "who is missing was not in the view"),
        (lags, Power, "", Waits(Obstacle::NoProof(unknown)), "but may have what those had not applied"),
        (shape(&[1], 1), Vm, "mysql/0", Returns(Way::Restore), "alone"),
        (shape(&[1], 1), Disk, "mysql/0", BeginsEmpty, "nobody remembers a cluster"),
        (arbitrated("z3"), Zone, "z1", GoesOn, "the arbitrator votes"),
        (arbitrated("z1"), Zone, "z1", Returns(Way::Proof), "not where it fails with the member"),
        (arbitrated("z3"), Power, "", Returns(Way::Proof), "it saves no view"),
        (arbitrated_of(1, "z2"), Network, "", Returns(Way::Proof), "the only member does not wait for the repair"),
        (arbitrated("z3").each(errand), Power, "", Waits(Obstacle::Errand), "so this is a bootstrap"),
    ];
    every(rows, |(shape, kind, of, course, why)| assert_eq!(shape.case(kind, of).repaired, course, "{why}"));
}

#[test]
fn what_it_does_while_a_failure_lasts() {
    let survivor = three().case(Kind::Pair, "mysql/0 mysql/1").meanwhile;
    assert!(matches!(&survivor, Course::Waits(Obstacle::NoProof(NoProof::NotSeen(who))) if who.len() == 2));
    assert_eq!(three().case(Kind::Power, "").meanwhile, Course::Waits(Obstacle::NobodyRuns));
}

#[test]
fn how_a_member_comes_back() {
    let donor = |o: Observation| o.state(ClusterStatus::Primary, LocalState::Donor);
    let copied = |o: Observation| o.with(|o| o.memory.copied = Some(ORDER));
    let maintained = || three().each(Observation::maintained);
    let rows = [
        (three(), Kind::Vm, "mysql/2", Back::Ist, "who was asked last is not ahead for that"),
        (three().each(donor), Kind::Vm, "mysql/2", Back::Ist, "a backup ends"),
        (three().one(2, copied), Kind::Vm, "mysql/2", Back::Sst, "its last copy is not on disk yet"),
        (three(), Kind::Disk, "mysql/2", Back::Sst, "it has nothing"),
        (maintained(), Kind::Disk, "mysql/2", Back::Waits(Obstacle::Maintenance), "the others tell it"),
        (maintained(), Kind::ZoneCut, "z3", Back::Ist, "it lives"),
        (shape(&[1, 1, 2], 3), Kind::ZoneCut, "z1", Back::Ist, "the smaller side comes back"),
    ];
    every(rows, |(shape, kind, of, how, why)| assert_eq!(shape.case(kind, of).back, [(member(2).name, how)], "{why}"));
}

#[test]
fn which_commits_may_be_lost() {
    let untold = |o: Observation| o.with(|o| o.reserves.syncs_commits = None);
    let rows = [
        (three(), Kind::Power, "", None, "all are synced"),
        (three().one(1, unsynced), Kind::Power, "", Some(Loss::NotSynced), "that one may be the writer"),
        (three().one(1, untold), Kind::Power, "", Some(Loss::NotSynced), "what is not known is not promised"),
        (three().each(unsynced), Kind::Pair, "mysql/0 mysql/1", Some(Loss::NotSynced), "the survivor may be behind"),
        (three().one(2, unsynced), Kind::Pair, "mysql/0 mysql/1", None, "it keeps what it has"),
        (three().each(unsynced), Kind::Disk, "mysql/0", None, "a quorum has all"),
        (shape(&[1, 2], 2), Kind::Disk, "mysql/0", Some(Loss::NotApplied), "one of two is none"),
        (arbitrated("z3").each(unsynced), Kind::Pair, "mysql/0 mysql/1", Some(Loss::NotSynced), "this one has none"),
        (three(), Kind::PowerAndDisk, "mysql/0", Some(Loss::NotApplied), "others apply later"),
        (shape(&[1, 2, 3], 1), Kind::Disk, "mysql/0", Some(Loss::OnlyCopy), "it serves alone"),
    ];
    every(rows, |(shape, kind, of, loss, why)| assert_eq!(shape.case(kind, of).loss, loss, "{why}"));
}

#[test]
fn what_would_make_it_better() {
    let waited = |o: Observation| o.with(|o| o.past.longest_absence = Some(3600));
    let rows = [
        (three(), vec![], "nothing"),
        (shape(&[1], 1).each(errand), vec![Better::ThreeVotes], "no failure needs the errand"),
        (arbitrated("z3").each(errand), vec![Better::AutoRecovery], "here some do"),
        (shape(&[1, 2, 3], 2), vec![Better::BringBack], "the zones are right"),
        (shape(&[1, 2], 2), vec![Better::ThreeVotes], "two"),
        (shape(&[1, 2, 1], 3).each(unsynced), vec![Better::SyncCommits, Better::SpreadZones], "commits first"),
        (three().each(Observation::maintained), vec![Better::EndMaintenance], "maintenance"),
        (three().one(0, Observation::without_supervisor), vec![Better::StartSupervisor], "unmonitored"),
        (three().each(writes(0)), vec![], "the gcache lasts for ever"),
        (three().each(writes(512)), vec![], "for half an hour"),
        (three().each(writes(513)), vec![Better::Gcache(1026 << 20, 3600)], "for less"),
        (shape(&[1], 1).each(writes(513)), vec![Better::ThreeVotes], "one alone gives no IST"),
        (three().one(1, waited), vec![Better::Gcache(1200 << 20, 7200)], "for less than a member was away"),
    ];
    every(rows, |(shape, better, why)| assert_eq!(shape.told().better, better, "{why}"));
}

#[test]
fn an_sst_takes_as_long_as_the_last_one_tells() {
    let took = |at, mib: u64, seconds| {
        move |o: Observation| o.with(|o| o.past.last_sst = Some(Sst { at: Moment(at), bytes: mib << 20, seconds }))
    };
    let rows = [
        (three(), 424, "by its size"),
        (three().one(0, took(1, 10 << 10, 1015)), 2015, "the data has doubled"),
        (three().one(0, took(2, 20 << 10, 60)).one(1, took(1, 20 << 10, 900)), 60, "the last one"),
        (three().one(0, took(1, 480, 30)), 430, "a small one tells no pace"),
        (three().one(0, took(1, 1 << 10, 35)), 415, "one of a GiB does"),
        (three().one(0, took(1, 10 << 10, 20)), 30, "at least half of a quick one was copying"),
    ];
    every(rows, |(shape, seconds, why)| assert_eq!(shape.told().transfers.sst_seconds(), Some(seconds), "{why}"));
    let text = page("galera", &three().one(0, took(1, 480, 30)).told());
    assert!(text.contains("SST  About 7 min for 20 GiB. The last one took 30 s for 480 MiB."), "{text}");
}

#[test]
fn how_bosh_would_restart_them() {
    let mut out_first = shape(&[1, 2, 3], 2);
    out_first.0.members.iter_mut().for_each(|m| m.bootstrap = m.index == 2);
    let rows = [
        (shape(&[2, 3, 1, 2, 1], 5), vec![0, 3, 2, 4, 1], None, "the first one's zone, then zones by name"),
        (shape(&[1, 2, 3], 2), vec![0, 1, 2], Some(0), "it would leave one alone"),
        (shape(&[1, 2, 3], 2).each(Observation::maintained), vec![0, 1, 2], None, "a person answers for it"),
        (out_first, vec![2, 0, 1], None, "its restart may mend the one that is out"),
    ];
    let name = |n| member(n).name;
    every(rows, |(shape, order, refuses, why)| {
        let expected = Restart { order: order.into_iter().map(name).collect(), refused_by: refuses.map(name) };
        assert_eq!(shape.told().restart, Some(expected), "{why}");
    });
}

#[test]
fn nothing_is_forecast_from_what_is_not_known() {
    let ignores = |o: Observation| o.wsrep(|w| w.quorum_ignored = vec!["pc.ignore_sb".into()]);
    let joins = |o: Observation| o.state(ClusterStatus::Primary, LocalState::Joining);
    let rows = [
        (shape(&[1, 2, 3], 0), NoForecast::NotServing, "nobody is seen"),
        (shape(&[1, 2, 3], 2).third(seen(primary(2, 9, &[2]))), NoForecast::NotServing, "two are primary"),
        (three().third(refused(2)), NoForecast::VotesUnknown, "one votes, and its agent is down"),
        (three().one(2, joins), NoForecast::VotesUnknown, "one votes without its data"),
        (three().one(2, |o| o.saved(view(2, 5, &[0, 1, 2]))), NoForecast::VotesUnknown, "the view changes"),
        (three().one(1, ignores), NoForecast::QuorumIgnored, "a cut would split it"),
        (shape(&[1; 16], 16), NoForecast::MoreThan(15), "too many pairs"),
    ];
    every(rows, |(shape, no, why)| assert_eq!(forecast(&shape.0, &shape.1), Err(no), "{why}"));
}

#[test]
fn who_votes_and_what_can_be_cut_off() {
    let unseen = ArbitratorWord { name: "arbitrator/0".into(), seen: None, why_unseen: None };
    let two = shape(&[1, 2], 2).each(|o| o.with(|o| o.arbitrators = vec![unseen.clone()]));
    let rows = [
        (arbitrated("z3"), 3, 3, "each has its zone"),
        (Shape(arbitrated("z3").0, two.1), 2, 3, "the arbitrator is down"),
        (shape(&[1; 15], 15), 15, 0, "as many as are forecast, and no other zone"),
    ];
    every(rows, |(Shape(cluster, views), votes, cuts, why)| {
        let today = Today::of(&cluster, &views).unwrap();
        let found = failure::all(&today).iter().filter(|it| it.kind == Kind::ZoneCut).count();
        assert_eq!((today.voters.len(), found), (votes, cuts), "{why}");
    });
}

#[test]
fn pages_read_as_kept() {
    let text = |shape: Shape| page("galera", &shape.told());
    let rows = [
        ("three.txt", text(three())),
        ("one.txt", text(shape(&[1], 1))),
        ("one.json", format!("{:#}", document("galera", &Ok(shape(&[1], 1).told())))),
        ("one-is-out.txt", text(shape(&[1, 2, 3], 2).each(writes(0)))),
        ("careless.txt", text(shape(&[1, 2, 1], 3).each(unsynced).each(writes(3000)))),
        ("arbitrator.txt", text(arbitrated("z3").each(errand))),
        ("maintenance.txt", text(three().each(Observation::maintained))),
    ];
    every(rows, |(name, text)| {
        let path = format!("{}/../spec/golden/forecast/{name}", env!("CARGO_MANIFEST_DIR"));
        if std::env::var_os("GOLDEN").is_some() {
            std::fs::write(&path, format!("{text}\n")).unwrap();
        }
        assert_eq!(text, std::fs::read_to_string(path).unwrap().trim_end(), "{name}");
    });
}

#[test]
fn each_page_fits_80_columns_and_40_rows() {
    let nine = [1, 1, 1, 1, 1, 2, 2, 3, 4];
    every([three(), arbitrated("z1"), shape(&[1, 2, 3], 2), shape(&nine, 9), shape(&nine, 6)], |shape| {
        let bad = shape.each(unsynced).each(errand).each(writes(3000));
        let worse = bad.clone().one(1, Observation::without_supervisor);
        for shape in [bad, worse.clone(), worse.each(Observation::maintained)] {
            let text = page("galera", &shape.told());
            assert!(text.lines().count() < 40 && text.lines().all(|line| line.chars().count() <= 80), "{text}");
        }
    });
}
