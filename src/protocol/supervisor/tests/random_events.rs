//! Checks the supervisor's invariants for random sequences of events and failed writes.

use proptest::prelude::*;

use super::*;

/// Delivers the result of the offline work that is in progress, or the next step of a stop.
fn finish_background_work(vm: &mut TestExecutor) -> String {
    match &vm.supervisor.stage {
        SupervisorStage::Preparing => vm.send(SupervisorEvent::DatadirPrepared(Ok(()))),
        SupervisorStage::RecoveringPosition => vm.recover(at_seqno(9)),
        SupervisorStage::Running(_) => vm.report(ServerEvent::ClientsDrained),
        SupervisorStage::Stopping(_) => vm.exit_server(true),
        SupervisorStage::Waiting(_) | SupervisorStage::Exiting { .. } => String::new(),
    }
}

const STEPS: &[fn(&mut TestExecutor) -> String] = &[
    finish_background_work,
    finish_background_work,
    |vm| vm.poll(serving_peers()),
    |vm| vm.poll(stopped_peers()),
    |vm| vm.probe(None),
    |vm| vm.probe(synced_wsrep()),
    |vm| vm.probe(non_primary_wsrep()),
    |vm| vm.finish_final_probe(synced_wsrep()),
    |vm| vm.report(origin_resolved(|_| ())),
    |vm| vm.request(ControlRequest::Fence(fence())),
    |vm| vm.request(unfence_request()),
    |vm| vm.request(start_request(RequestedStartMode::Join)),
    |vm| vm.request(start_request(RequestedStartMode::Bootstrap)),
    |vm| vm.request(stop_request()),
    |vm| vm.request(abandon_request(true)),
    |vm| vm.send(SupervisorEvent::SstFsyncFinished(Err("EIO".into()))),
    |vm| std::mem::replace(&mut vm.sample.local.error_log, "Proceeding with SST".into()),
];

proptest! {
    #[test]
    fn invariants_hold_for_any_events_and_a_shutdown_always_ends(
        steps in prop::collection::vec((0..STEPS.len(), 0..4_u64, 0..20_usize), 0..80),
        shutdown_after in 0..80_usize,
    ) {
        let (mut vm, mut has_exited) = (TestExecutor::waiting(), false);
        for (index, (step, secs, failure)) in steps.into_iter().enumerate() {
            if index == shutdown_after {
                vm.send(SupervisorEvent::Terminate);
            }
            vm.now += Duration::from_secs(secs);
            vm.failing_effect = ["SaveState", "SaveFence", "StartServer"].get(failure).copied();
            let phase = vm.supervisor.phase();
            // A tick that cancels a stop leaves the regular timers to the next tick.
            let trace = [STEPS[step](&mut vm), vm.tick(), vm.tick()].join(" ");
            if trace.contains("Start(") || trace.contains("AbandonDatadir") {
                prop_assert!(matches!(phase, SupervisorPhase::Waiting | SupervisorPhase::Fenced), "{phase:?}: {trace}");
                prop_assert!(!vm.supervisor.is_start_fenced() && !vm.supervisor.is_shutting_down, "{trace}");
            }
            prop_assert_eq!(&vm.supervisor.member_state, &vm.state);
            prop_assert!(vm.supervisor.next_wakeup() > vm.now, "the event loop would spin: {trace}");
            has_exited = trace.contains("Exit(");
            if has_exited {
                break;
            }
        }
        if !vm.supervisor.is_shutting_down {
            vm.send(SupervisorEvent::Terminate);
        }
        let exits = |_| {
            vm.now += Duration::from_secs(1);
            finish_background_work(&mut vm).contains("Exit(") || vm.tick().contains("Exit(")
        };
        prop_assert!(has_exited || (0..60).any(exits));
    }
}
