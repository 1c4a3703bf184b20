//! Tests the automatic actions of the writer and stall threads together, and with the operator's requests. Each fault of
//! the writer and of a standby is crossed with each request and with a second fault.

mod cluster;

use std::time::Duration;

use galera::table_test::check_all_rows;
use protocol::rules::writer::election::DrainRequest;
use protocol::timers::SWITCHOVER_TIMEOUT;

use self::cluster::{GRACE, SimCluster, TICK};

const WRITER: usize = 0;
/// The member that a switchover names.
const SUCCESSOR: usize = 1;
const STANDBY: usize = 2;
/// By then, the contact with the proxies has become lasting.
const FAULT_AT: Duration = secs(20);
const REPAIR_AT: Duration = secs(110);
/// Time after the repair within which all members must be back. It covers two doublings of their backoff.
const RETURN_TIME: Duration = secs(45);
/// The pause of a planned handover with an open transaction, and one sample of the stall thread.
const COST_OF_A_REQUEST: Duration = Duration::from_millis(2500);

const fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    Crash,
    PowerLoss,
    /// Only Galera's port is cut off.
    Partition,
    /// The server keeps its vote, but neither answers nor applies.
    HungServer,
    HungDisk,
    FullDisk,
    /// A global read lock on the writer, or a table lock on a standby.
    Lock,
    FullTmpdir,
    /// The temporary directory is full, and the sessions do not end.
    StuckSessions,
    BlockedSqlPort,
    /// Neither the proxies nor the other agents can connect.
    NoNewConnections,
}

impl Fault {
    const ALL: [Fault; 11] = {
        use Fault::*;
        [
            Crash,
            PowerLoss,
            Partition,
            HungServer,
            HungDisk,
            FullDisk,
            Lock,
            FullTmpdir,
            StuckSessions,
            BlockedSqlPort,
            NoNewConnections,
        ]
    };

    /// Returns whether Galera ends the fault, so that maintenance mode does not prolong it.
    fn removes_member(self) -> bool {
        matches!(self, Fault::Crash | Fault::PowerLoss | Fault::Partition)
    }
}

/// What happens besides the fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Companion {
    Nothing,
    Switchover,
    /// A request without a named successor, as BOSH's drain script sends to this member.
    Drain(usize),
    ReadOnly,
    Maintenance,
    SecondFault(usize, Fault),
}

#[derive(Debug, Clone, Copy)]
struct Scenario {
    member: usize,
    fault: Fault,
    companion: Companion,
    companion_at: Duration,
}

#[derive(Debug)]
struct Outcome {
    /// The time without service between the fault and its repair.
    outage: Duration,
    has_left: bool,
    is_first_writer_open: bool,
}

impl Scenario {
    fn alone(member: usize, fault: Fault) -> Scenario {
        Scenario { member, fault, companion: Companion::Nothing, companion_at: FAULT_AT }
    }

    /// Returns the longest pause that this fault may cause. The guide's page about failover states the same limits.
    fn pause_limit(&self) -> Duration {
        secs(match self.fault {
            Fault::Crash => 1,
            Fault::PowerLoss | Fault::FullDisk => 8,
            Fault::Partition => 11,
            Fault::FullTmpdir | Fault::BlockedSqlPort => 22,
            Fault::HungServer if self.member == WRITER => 70,
            Fault::HungServer | Fault::HungDisk | Fault::Lock => 24,
            Fault::StuckSessions | Fault::NoNewConnections => 33,
        })
    }

    fn inject(&self, cluster: &mut SimCluster) {
        let now = cluster.now;
        if now == FAULT_AT {
            cluster.members[self.member].fault = Some((self.fault, now));
        }
        if now == self.companion_at {
            let request = |successor| Some(DrainRequest { successor, grace: GRACE });
            match self.companion {
                Companion::Nothing => {}
                Companion::Switchover => {
                    cluster.members[WRITER].drain_request = request(Some(format!("mysql/{SUCCESSOR}")))
                }
                Companion::Drain(member) => cluster.members[member].drain_request = request(None),
                Companion::ReadOnly => cluster.wants_read_only = true,
                Companion::Maintenance => cluster.in_maintenance = true,
                Companion::SecondFault(member, fault) => cluster.members[member].fault = Some((fault, now)),
            }
        }
        if now == self.companion_at + GRACE + SWITCHOVER_TIMEOUT {
            cluster.members.iter_mut().for_each(|member| member.drain_request = None);
        }
    }

    /// Runs the scenario, and checks what must hold in all of them.
    fn run(&self) -> Outcome {
        let (mut cluster, mut outage) = (SimCluster::new(), Duration::ZERO);
        let step = |cluster: &mut SimCluster| {
            self.inject(cluster);
            cluster.tick();
            assert!(cluster.writer_count() <= 1, "{self:?}: two writers at {:?}", cluster.now);
        };
        while cluster.now < REPAIR_AT {
            step(&mut cluster);
            if cluster.now > FAULT_AT && !cluster.is_serving() {
                outage += TICK;
            }
        }
        let faulty = &cluster.members[self.member];
        assert!(!(faulty.has_reopened_early && faulty.has_left), "{self:?}: clients were admitted, and cut off again");
        let outcome =
            Outcome { outage, has_left: faulty.has_left, is_first_writer_open: cluster.members[WRITER].is_open() };
        cluster.members.iter_mut().for_each(|member| member.fault = None);
        while !(cluster.is_serving() && cluster.is_complete()) {
            assert!(cluster.now < REPAIR_AT + RETURN_TIME, "{self:?}: the cluster does not heal");
            step(&mut cluster);
        }
        outcome
    }
}

fn single_faults() -> impl Iterator<Item = Scenario> {
    [WRITER, STANDBY].into_iter().flat_map(|member| Fault::ALL.map(|fault| Scenario::alone(member, fault)))
}

// Covers: S9
#[test]
fn service_returns_within_the_limit_of_each_fault() {
    check_all_rows(single_faults(), |scenario| {
        let outcome = scenario.run();
        assert!(outcome.outage <= scenario.pause_limit(), "{scenario:?}: {outcome:?}");
        let must_move = scenario.member == WRITER;
        assert_eq!(outcome.is_first_writer_open, !must_move, "{scenario:?}");
    });
}

#[test]
fn no_request_makes_a_fault_last_longer() {
    use Companion::{Drain, ReadOnly, Switchover};
    check_all_rows(single_faults(), |alone| {
        let limit = alone.run().outage + COST_OF_A_REQUEST;
        // Before the fault, while it is detected, and during the handovers that it causes.
        for companion_at in [FAULT_AT - secs(2), FAULT_AT + secs(3), FAULT_AT + secs(17), FAULT_AT + secs(21)] {
            for companion in [Switchover, Drain(WRITER), Drain(SUCCESSOR), ReadOnly] {
                let scenario = Scenario { companion, companion_at, ..alone };
                let outage = scenario.run().outage;
                assert!(outage <= limit, "{scenario:?}: {outage:?} instead of {limit:?}");
            }
        }
    });
}

// Covers: H1
#[test]
fn maintenance_mode_suspends_handovers_and_removals_but_not_a_failover() {
    check_all_rows(single_faults(), |alone| {
        let scenario = Scenario { companion: Companion::Maintenance, companion_at: FAULT_AT - secs(2), ..alone };
        let outcome = scenario.run();
        if scenario.fault.removes_member() {
            assert!(outcome.outage <= scenario.pause_limit(), "{scenario:?}: {outcome:?}");
        } else {
            assert!(outcome.is_first_writer_open && !outcome.has_left, "{scenario:?}: {outcome:?}");
        }
    });
}

// Two faulty members of three can stop the cluster until they are repaired.
#[test]
fn second_fault_causes_no_second_writer_and_no_lasting_outage() {
    check_all_rows(single_faults(), |first| {
        let member = if first.member == WRITER { SUCCESSOR } else { WRITER };
        for (fault, delay) in Fault::ALL.into_iter().flat_map(|fault| [(fault, secs(1)), (fault, secs(18))]) {
            Scenario { companion: Companion::SecondFault(member, fault), companion_at: FAULT_AT + delay, ..first }
                .run();
        }
    });
}
