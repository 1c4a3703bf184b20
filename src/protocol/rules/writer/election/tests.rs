use galera::processlist::ProcesslistSession;
use galera::table_test::check_all_rows;
use galera::uuid::Uuid;

use super::WriterCommand::*;
use super::WriterEvent::*;
use super::*;
use crate::fixtures::*;
use crate::rules::health::HealthState;
use crate::rules::writer::grace::OpenTransaction;
use crate::types::datadir::FileState;
use crate::types::stall::{Removal, RemovalRefused, WriterFault};
use crate::types::writer::WriterRecord;

/// The agent of `mysql/1`.
struct Agent {
    election: WriterElection,
    own: Observation,
    health: MemberHealth,
    stall: Option<WriteStall>,
    drain_request: Option<DrainRequest>,
    proxy_contact: ProxyContact,
    has_lost_quorum: bool,
    must_suspend_writes: bool,
    now: Duration,
}

type Change = fn(&mut Agent);

impl Agent {
    fn standby() -> Agent {
        Agent::new(false)
    }

    fn writer() -> Agent {
        let mut agent = Agent::new(true);
        agent.poll(open());
        agent
    }

    fn new(has_marker: bool) -> Agent {
        let settings = WriterSettings {
            member: "mysql/1".into(),
            single_writer: true,
            drain_grace: Duration::from_secs(3),
            lost_writer_delay: Duration::from_secs(2),
        };
        Agent {
            election: WriterElection::new(settings, has_marker),
            own: primary_of_three(1),
            health: MemberHealth { healthy: true, state: HealthState::Serving { connections_exhausted: false } },
            stall: None,
            drain_request: None,
            proxy_contact: ProxyContact::Lasting,
            has_lost_quorum: false,
            must_suspend_writes: false,
            now: Duration::ZERO,
        }
    }

    fn at(&mut self, millis: u64) -> &mut Agent {
        self.now = Duration::from_millis(millis);
        self
    }

    fn send(&mut self, event: WriterEvent) -> Vec<WriterCommand> {
        let facts = AgentFacts {
            own: Some(&self.own),
            health: &self.health,
            members: &[],
            stall: self.stall.as_ref(),
            drain_request: self.drain_request.as_ref(),
            is_confirmed: false,
            proxy_contact: self.proxy_contact,
            time_since_login: None,
            in_maintenance: false,
            has_lost_quorum: self.has_lost_quorum,
            must_suspend_writes: self.must_suspend_writes,
        };
        self.election.handle(event, &facts, self.now)
    }

    fn read(&mut self, server: ServerState) -> Vec<WriterCommand> {
        self.send(PollDue);
        self.send(ServerRead(server))
    }

    /// Runs a poll up to its decision. The peers are healthy, and only a holder among them is open.
    fn poll(&mut self, server: ServerState) -> Vec<WriterCommand> {
        let holder = server.view.as_ref().and_then(WriterView::holder);
        let holder = (0..3).find(|index| Some(member(*index).name.as_str()) == holder);
        let mut commands = self.read(server);
        if commands == [PollEpochHistories] {
            commands = self.send(EpochHistoriesPolled(Vec::new()));
        }
        match commands[..] {
            [PollPeers(_)] => self.send(PeersPolled([0, 2].map(|index| writer_status(index, holder)).into())),
            _ => commands,
        }
    }

    /// Begins to claim the role of a lost writer, and lets `step_count` steps succeed. Returns the last commands.
    fn claim(&mut self, step_count: usize) -> Vec<WriterCommand> {
        let first = self.poll(ServerState { is_lost_holder_closed: true, ..closed(0, &[1, 2]) });
        [LagChecked, MarkerSet, RecordReplaced].into_iter().take(step_count).fold(first, |_, event| self.send(event))
    }

    /// Polls every 200 ms, and returns the time in milliseconds of the first poll that ends with `awaited`.
    fn await_command(&mut self, awaited: &WriterCommand, server: &ServerState, sample: &SessionSample) -> Option<u128> {
        (0..200).find_map(|_| {
            let mut commands = self.poll(server.clone());
            if commands == [SampleSessions] {
                commands = self.send(SessionsSampled(sample.clone()));
            }
            if commands.contains(awaited) {
                return Some(self.now.as_millis());
            }
            self.now += POLL_INTERVAL;
            None
        })
    }

    fn await_close(&mut self) -> Option<u128> {
        self.await_command(&Close, &open(), &SessionSample::default())
    }

    fn request_switchover(&mut self) {
        self.drain_request = Some(DrainRequest { successor: Some("mysql/2".into()), grace: Duration::from_secs(10) });
    }

    fn lose_proxies(&mut self) {
        self.proxy_contact = ProxyContact::LastinglyLost;
    }

    fn status(&self) -> &WriterStatus {
        self.election.status()
    }

    fn polls_fast(&self) -> bool {
        self.election.poll_interval(false, self.now) == FAST_POLL_INTERVAL
    }
}

fn view(term: u64, holder: u32, members: &[u32]) -> WriterView {
    let record = Some(WriterRecord { term, holder: view_node(holder), is_read_only: false });
    WriterView { record, nodes: members.iter().copied().map(view_node).collect() }
}

fn read_only(view: WriterView) -> WriterView {
    WriterView { record: view.record.map(|record| WriterRecord { is_read_only: true, ..record }), ..view }
}

fn closed(holder: u32, members: &[u32]) -> ServerState {
    ServerState { view: Some(view(7, holder, members)), ..ServerState::default() }
}

fn open() -> ServerState {
    ServerState { has_marker: true, is_open: true, ..closed(1, &[0, 1, 2]) }
}

fn open_with_read_only_request() -> ServerState {
    ServerState { view: open().view.map(read_only), ..open() }
}

/// Returns a sample with one idle session, whose transaction never ends.
fn open_transaction() -> SessionSample {
    let session = ProcesslistSession { id: 5, user: "app".into(), command: "Sleep".into(), ..Default::default() };
    let transaction = OpenTransaction { session_id: 5, id: 1, ..Default::default() };
    SessionSample { sessions: vec![session], transactions: vec![transaction], ..SessionSample::default() }
}

/// Returns the name and the field values of the event that `commands` log.
fn logged(commands: &[WriterCommand]) -> Option<String> {
    commands.iter().find_map(|command| match command {
        Log(event) => Some(event.fields.iter().fold(event.name.to_owned(), |line, (_, value)| line + ", " + value)),
        _ => None,
    })
}

#[test]
fn standby_opens_after_the_lost_writer_delay_and_a_confirmed_claim() {
    let (mut agent, server) = (Agent::standby(), closed(0, &[1, 2]));
    assert_eq!(agent.at(10_000).read(server.clone()), [PollEpochHistories]);
    assert_eq!(agent.send(EpochHistoriesPolled(Vec::new())), [PollPeers(vec!["mysql/2".into()])]);
    assert_eq!(agent.send(PeersPolled(Vec::new())), [SetEventScheduler(false)]);
    assert!(agent.polls_fast());
    assert_eq!(agent.at(11_999).poll(server.clone()), [SetEventScheduler(false)]);
    assert_eq!((agent.at(12_000).poll(server), agent.status().phase), (vec![CheckLag], WriterPhase::Closed));
    assert_eq!((agent.send(LagChecked), agent.status().phase), (vec![SetMarker], WriterPhase::Opening));
    assert_eq!(agent.send(MarkerSet), [CompareAndSet(view(7, 0, &[1, 2]))]);
    assert_eq!(agent.send(RecordReplaced), [ReadCurrentView]);
    assert_eq!(agent.send(CurrentViewRead(view(8, 1, &[1, 2]))), [Open]);
    assert_eq!(agent.status().phase, WriterPhase::Opening);
    assert_eq!(logged(&agent.send(Opened)).unwrap(), "writer.opened, 8, mysql/0, false");
    assert_eq!((agent.status().phase, agent.status().term), (WriterPhase::Open, Some(8)));
}

#[test]
fn server_opens_only_if_the_record_has_its_own_claim() {
    let lost = Fail("another member claimed the role first");
    let rows = [
        (view(8, 1, &[1, 2]), Open, "its claim"),
        (read_only(view(8, 1, &[1, 2])), OpenForReads, "read-only mode was requested meanwhile"),
        (view(8, 2, &[1, 2]), lost.clone(), "another member's claim"),
        (view(7, 1, &[1, 2]), lost.clone(), "an old record was loaded"),
        (view(9, 1, &[1, 2]), lost, "a later term"),
    ];
    check_all_rows(rows, |(current, expected, case)| {
        let mut agent = Agent::standby();
        agent.claim(3);
        assert_eq!(agent.send(CurrentViewRead(current)), [expected], "{case}");
    });
}

#[test]
fn member_counts_as_closed_after_a_failed_claim_only_if_that_cannot_have_committed() {
    let rows =
        [(0, WriterPhase::Closed), (1, WriterPhase::Closed), (2, WriterPhase::Opening), (3, WriterPhase::Opening)];
    check_all_rows(rows, |(step_count, expected)| {
        let mut agent = Agent::standby();
        let failed = agent.claim(step_count);
        agent.send(Failed);
        assert_eq!(agent.status().phase, expected, "{failed:?}");
    });
}

#[test]
fn failed_claim_ends_sessions_only_if_the_server_may_have_opened() {
    let rows = [
        (Failed, false, RemoveMarker, "the server is closed"),
        (Failed, true, Close, "the server is open"),
        (Disconnected { has_marker: true }, false, Close, "the lost connection may still open the server"),
    ];
    check_all_rows(rows, |(failure, is_open, expected, case)| {
        let mut agent = Agent::standby();
        agent.claim(2);
        agent.send(failure);
        assert_eq!(agent.poll(ServerState { has_marker: true, is_open, ..closed(2, &[1, 2]) }), [expected], "{case}");
    });
}

#[test]
fn epoch_histories_are_polled_once_per_stay_in_the_primary_component() {
    let rows: [(Change, _, _); 3] = [
        (|_| (), false, "the member has stayed"),
        (|agent| drop(agent.read(ServerState::default())), true, "it has lost quorum"),
        (|agent| drop(agent.send(Disconnected { has_marker: false })), true, "its server has exited"),
    ];
    check_all_rows(rows, |(change, expected, case)| {
        let mut agent = Agent::standby();
        agent.poll(closed(0, &[0, 1, 2]));
        change(&mut agent);
        assert_eq!(agent.read(closed(0, &[0, 1, 2])) == [PollEpochHistories], expected, "{case}");
    });
    assert_eq!(Agent::new(true).read(open()), [SetEventScheduler(true)], "the agent of a writer was restarted");
}

#[test]
fn member_that_lacks_the_commits_of_a_peers_epoch_does_not_claim() {
    let mut agent = Agent::standby();
    agent.read(ServerState { is_lost_holder_closed: true, ..closed(0, &[1, 2]) });
    let commands = agent.send(EpochHistoriesPolled(vec![epoch_history(&[(1, 0), (2, 50)])]));
    assert_eq!((commands, agent.status().candidacy), (vec![SetEventScheduler(false)], None));
}

#[test]
fn standby_asks_its_peers_rarely_unless_the_role_may_be_vacant() {
    let announce: Change = |agent| agent.election.expect_change(agent.now);
    let see_vacancy: Change = |agent| {
        agent.at(2000).read(closed(0, &[0, 1, 2]));
        agent.send(PeersPolled(vec![WriterStatus { successor: Some("mysql/2".into()), ..writer_status(0, None) }]));
        agent.at(5000).send(PeersPolled(vec![writer_status(0, None)]));
    };
    let announce_and_ask: Change = |agent| {
        agent.election.expect_change(agent.now);
        agent.at(2000).poll(closed(0, &[0, 1, 2]));
    };
    let rows: [(Change, _, _, _, _); 8] = [
        (|_| (), 1999, closed(0, &[0, 1, 2]), false, "the writer was open a moment ago"),
        (|_| (), 2000, closed(0, &[0, 1, 2]), true, "an announcement may have been lost"),
        (announce, 100, closed(0, &[0, 1, 2]), true, "the writer has announced a handover"),
        (announce_and_ask, 3000, closed(0, &[0, 1, 2]), false, "no handover has followed"),
        (see_vacancy, 5100, closed(0, &[0, 1, 2]), true, "the holder has closed"),
        (|_| (), 100, closed(0, &[1, 2]), true, "the holder has left"),
        (|_| (), 100, closed(1, &[0, 1, 2]), true, "the record names this member"),
        (|agent| agent.health.healthy = false, 2000, closed(0, &[1, 2]), false, "this member could not claim"),
    ];
    check_all_rows(rows, |(change, millis, server, expected, case)| {
        let mut agent = Agent::standby();
        agent.poll(closed(0, &[0, 1, 2]));
        change(&mut agent);
        assert_eq!(matches!(agent.at(millis).read(server)[..], [PollPeers(_)]), expected, "{case}");
    });
}

#[test]
fn polls_are_frequent_for_three_seconds_unless_they_fail() {
    let mut election = Agent::standby().election;
    election.expect_change(Duration::from_secs(10));
    let rows = [
        (12, false, FAST_POLL_INTERVAL),
        (12, true, POLL_INTERVAL),
        (13, false, POLL_INTERVAL),
        (14, false, POLL_INTERVAL),
    ];
    check_all_rows(rows, |(at, has_failed, expected)| {
        assert_eq!(election.poll_interval(has_failed, Duration::from_secs(at)), expected, "at {at} s");
    });
}

#[test]
fn view_is_not_read_from_a_server_that_may_not_have_applied_its_loss_of_quorum() {
    let rows: [(Change, _); 3] = [
        (|_| (), true),
        (|agent| agent.has_lost_quorum = true, false),
        (|agent| agent.stall = Some(WriteStall { removal: Removal::Done, ..WriteStall::default() }), false),
    ];
    check_all_rows(rows, |(change, reads_view)| {
        let mut agent = Agent::writer();
        change(&mut agent);
        assert_eq!(agent.send(PollDue), [ReadServer { reads_view }]);
    });
}

#[test]
fn server_without_the_role_closes_before_its_marker_is_removed() {
    let (not_holder, already_closed) = ("the member does not hold the role", "the server was already closed");
    let shut = ServerState { is_open: false, ..open() };
    let begin_closing: Change = |agent| {
        agent.request_switchover();
        agent.await_close();
    };
    let rows: [(Change, _, &[_], _); 7] = [
        (|_| (), ServerState { view: None, ..open() }, &[CountCutOff, Close], "the member is outside"),
        (|_| (), ServerState { view: Some(view(8, 2, &[1, 2])), ..open() }, &[Close], not_holder),
        (|_| (), ServerState { has_marker: false, ..open() }, &[Close], not_holder),
        (|_| (), shut.clone(), &[Close], "read_only was turned on"),
        (|_| (), ServerState { is_open: false, ..open_with_read_only_request() }, &[Close], already_closed),
        (|agent| agent.election.settings.single_writer = false, shut.clone(), &[Close], already_closed),
        (begin_closing, shut, &[Close], already_closed),
    ];
    check_all_rows(rows, |(change, server, expected, reason)| {
        let mut agent = Agent::writer();
        change(&mut agent);
        assert_eq!((agent.poll(server), agent.status().phase), (expected.to_vec(), WriterPhase::Closing), "{reason}");
        assert_eq!((agent.send(Closed), agent.status().phase), (vec![RemoveMarker], WriterPhase::Closing));
        let line = logged(&agent.send(MarkerRemoved)).unwrap();
        assert!(line.starts_with(&format!("writer.closed, {reason}")), "{line}");
        assert_eq!(agent.status().phase, WriterPhase::Closed);
    });
}

#[test]
fn writer_without_a_connection_counts_as_open_until_its_marker_is_gone() {
    let mut agent = Agent::writer();
    assert_eq!((agent.send(Disconnected { has_marker: true }), agent.status().phase), (vec![], WriterPhase::Open));
    assert_eq!(agent.status().candidacy, None);
    let commands = agent.send(Disconnected { has_marker: false });
    assert_eq!(logged(&commands).unwrap(), "writer.closed, mariadbd has exited, none");
    assert_eq!((agent.status().phase, agent.status().term), (WriterPhase::Closed, None));
}

#[test]
fn writes_are_suspended_while_a_full_member_cannot_leave() {
    let in_ddl: Change = |agent| {
        let FileState::Present(grastate) = &mut agent.own.disk.grastate else { panic!("no grastate.dat") };
        grastate.uuid = Uuid::NIL;
    };
    let rows: [(Change, _, _, &[_], _); 6] = [
        (|_| (), false, false, &[SetEventScheduler(true)], None),
        (|_| (), false, true, &[Suspend], Some((Suspended, "writer.suspended"))),
        (|_| (), true, true, &[], None),
        (|_| (), true, false, &[Resume], Some((Resumed, "writer.resumed"))),
        (in_ddl, false, true, &[], None),
        (|agent| agent.election.settings.single_writer = false, false, true, &[SetEventScheduler(true)], None),
    ];
    check_all_rows(rows, |(change, is_suspended, must_suspend_writes, expected, event)| {
        let mut agent = Agent { must_suspend_writes, ..Agent::writer() };
        change(&mut agent);
        assert_eq!(agent.poll(ServerState { is_suspended, ..open() }), expected);
        if let Some((result, line)) = event {
            assert_eq!(logged(&agent.send(result)).unwrap(), line);
        }
    });
}

#[test]
fn read_only_mode_is_in_force_from_a_new_claim_until_the_record_ends_it() {
    let (mut agent, requested) = (Agent::writer(), open_with_read_only_request());
    assert!(agent.await_command(&Close, &requested, &SessionSample::default()).is_some());
    assert_eq!(agent.send(Closed), [RemoveMarker]);
    agent.send(MarkerRemoved);
    assert_eq!(agent.poll(ServerState { has_marker: false, is_open: false, ..requested }), [CheckLag]);
    for event in [LagChecked, MarkerSet, RecordReplaced] {
        agent.send(event);
    }
    let claimed = read_only(view(8, 1, &[0, 1, 2]));
    assert_eq!(agent.send(CurrentViewRead(claimed.clone())), [OpenForReads]);
    assert_eq!(agent.status().read_only, ReadOnlyMode::Requested);
    agent.send(Opened);
    assert_eq!(agent.poll(ServerState { view: Some(claimed), is_suspended: true, ..open() }), []);
    assert_eq!((agent.status().read_only, agent.status().phase), (ReadOnlyMode::InForce, WriterPhase::Open));
    assert_eq!(agent.poll(ServerState { is_suspended: true, ..open() }), [Resume]);
}

#[test]
fn switchover_holds_new_clients_and_closes_for_its_successor() {
    let mut agent = Agent::writer();
    agent.request_switchover();
    assert_eq!(agent.poll(open()), [SampleSessions]);
    assert_eq!(agent.send(SessionsSampled(SessionSample::default())), [KillSessions(vec![])]);
    assert!(agent.status().is_open() && agent.polls_fast());
    assert_eq!(agent.at(20).poll(open()), []);
    agent.at(200).poll(open());
    assert_eq!(agent.send(SessionsSampled(SessionSample::default())), [AnnounceHandover, KillSessions(vec![])]);
    assert_eq!(agent.status().phase, WriterPhase::Closing);
    agent.at(400).poll(open());
    assert_eq!(agent.send(SessionsSampled(SessionSample::default())), [Close]);
    assert_eq!(agent.send(Closed), [RemoveMarker]);
    let commands = agent.send(MarkerRemoved);
    assert_eq!(commands[0], AnnounceHandover);
    assert_eq!(logged(&commands).unwrap(), "writer.closed, a switchover was requested, mysql/2");
    agent.poll(closed(1, &[0, 1, 2]));
    assert_eq!(agent.status().successor.as_deref(), Some("mysql/2"));
    agent.poll(closed(2, &[0, 1, 2]));
    assert_eq!(agent.status().successor, None);
}

#[test]
fn open_transaction_delays_only_a_planned_handover() {
    let fault_during_switchover: Change = |agent| {
        agent.request_switchover();
        agent.poll(open());
        agent.send(SessionsSampled(open_transaction()));
        agent.at(1000).lose_proxies();
    };
    let failure_during_switchover: Change = |agent| {
        agent.request_switchover();
        agent.poll(open());
        agent.send(SessionsSampled(open_transaction()));
        agent.at(1000).poll(open());
        agent.send(Failed);
    };
    // Each row gives the millisecond from which the proxies hold new clients. Holding and cutting take 1.6 s.
    let rows: [(Change, _, _, _); 5] = [
        (Agent::request_switchover, open(), 10_000, "a switchover"),
        (|_| (), open_with_read_only_request(), 3200, "read-only mode"),
        (Agent::lose_proxies, open(), 0, "a fault"),
        (fault_during_switchover, open(), 1000, "a fault during a switchover"),
        (failure_during_switchover, open(), 11_000, "a failed sample starts the grace period again"),
    ];
    check_all_rows(rows, |(change, server, expected, case)| {
        let mut agent = Agent::writer();
        change(&mut agent);
        let held_at = agent.await_command(&AnnounceHandover, &server, &open_transaction());
        let closed_at = agent.await_command(&Close, &server, &open_transaction());
        assert_eq!((held_at, closed_at), (Some(expected), Some(expected + 1600)), "{case}");
        assert!(agent.status().is_ending_sessions);
    });
}

#[test]
fn handover_after_a_fault_has_a_deadline_unless_the_writer_stays_by_choice() {
    let attempt: Change = |agent| drop(agent.poll(open()));
    let fail_first_poll: Change = |agent| {
        *agent = Agent::new(true);
        agent.lose_proxies();
        agent.send(PollDue);
        agent.send(Failed);
    };
    let find_no_successor: Change = |agent| {
        agent.poll(open());
        agent.read(open());
        agent.send(PeersPolled(Vec::new()));
    };
    let lose_role: Change = |agent| {
        agent.await_close();
        agent.send(Closed);
        agent.send(MarkerRemoved);
        (0..2).for_each(|_| drop(agent.poll(closed(2, &[0, 1, 2]))));
    };
    let without_proxies: Change = |agent| {
        agent.election.settings.single_writer = false;
        agent.poll(open());
    };
    let rows = [
        (attempt, true, "the grace period has begun"),
        (fail_first_poll, true, "the server cannot be read"),
        (find_no_successor, false, "no member is better"),
        (lose_role, false, "the role has moved"),
        (without_proxies, false, "the deployment has no proxies"),
    ];
    check_all_rows(rows, |(change, has_deadline, case)| {
        let mut agent = Agent::writer();
        agent.lose_proxies();
        change(&mut agent);
        let deadline = HandoverDeadline { fault: WriterFault::Unreached, at: Duration::from_secs(5) };
        assert_eq!(agent.election.handover_deadline(), has_deadline.then_some(deadline), "{case}");
    });
}

#[test]
fn writer_that_fails_to_close_takes_clients_again_unless_it_may_still_leave() {
    let mut agent = Agent::writer();
    agent.request_switchover();
    assert_eq!(agent.await_close(), Some(400));
    agent.send(Failed);
    assert_eq!((agent.poll(open()), agent.status().phase), (vec![SetEventScheduler(true)], WriterPhase::Open));
    assert_eq!(agent.await_close(), Some(5800), "the retry");

    let mut agent = Agent::writer();
    agent.lose_proxies();
    agent.await_close();
    agent.send(Failed);
    assert_eq!((agent.poll(open()), agent.status().phase), (vec![], WriterPhase::Closing));
    agent.stall = Some(WriteStall { removal: Removal::Refused(RemovalRefused::Quorum), ..WriteStall::default() });
    assert_eq!((agent.at(5000).poll(open()), agent.status().phase), (vec![SetEventScheduler(true)], WriterPhase::Open));
}

#[test]
fn claim_is_confirmed_by_nothing_but_the_current_view() {
    let others = [LagChecked, MarkerSet, RecordReplaced, Opened, Suspended, Resumed, Closed, MarkerRemoved];
    check_all_rows(others, |event| {
        let mut agent = Agent::standby();
        assert_eq!(agent.claim(3), [ReadCurrentView]);
        let commands = agent.send(event);
        assert!(matches!(commands[..], [Fail(_) | Log(_)]), "{commands:?}");
        assert_eq!(agent.status().phase, WriterPhase::Opening);
    });
}
