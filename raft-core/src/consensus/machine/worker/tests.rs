use std::io::Read;
use std::thread;

use bytes::Bytes;
use futures_util::FutureExt as _;

use super::*;
use crate::consensus::machine::attached::Attached;
use crate::state_machine::{
    Declaration, Entry, MachineError, RecordChanges, Records, SnapshotWriter,
};

/// A machine without a state. The jobs of these tests call none of its methods.
struct Idle {
    applies_inline: bool,
    _alive: Arc<()>,
}

impl OnDiskStateMachine for Idle {
    fn records(&self) -> Result<Vec<(Vec<u8>, Vec<u8>)>, MachineError> {
        unreachable!()
    }

    fn apply(&mut self, _: &[Entry], _: RecordChanges<'_>) -> Result<Vec<Bytes>, MachineError> {
        unreachable!()
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        unreachable!()
    }

    fn restore(&mut self, _: &mut dyn Read, _: &Records) -> Result<(), MachineError> {
        unreachable!()
    }

    fn holds_data(&self) -> Result<bool, MachineError> {
        Ok(false)
    }

    fn declaration(&self) -> Option<Declaration> {
        None
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        unreachable!()
    }

    fn applies_inline(&self) -> bool {
        self.applies_inline
    }
}

/// Starts a machine, and returns a function that says whether it was dropped.
fn start(applies_inline: bool) -> (Machine, impl Fn() -> bool) {
    let alive = Arc::new(());
    let watched = Arc::downgrade(&alive);
    let machine =
        Machine::start(Idle { applies_inline, _alive: alive }, Default::default()).unwrap();
    (machine, move || watched.strong_count() == 0)
}

fn where_it_runs(_: &mut dyn OnDiskStateMachine) -> thread::ThreadId {
    thread::current().id()
}

#[tokio::test]
async fn only_entries_of_a_machine_that_allows_it_are_applied_inline() {
    let here = thread::current().id();
    for applies_inline in [false, true] {
        let (machine, _) = start(applies_inline);
        assert_eq!(machine.run_apply(1, where_it_runs).await.unwrap() == here, applies_inline);
        assert_ne!(machine.run(where_it_runs).await.unwrap(), here);
    }
}

#[tokio::test]
async fn entries_queue_behind_a_running_job_and_a_halt_drops_them() {
    for halting in [false, true] {
        let (machine, is_dropped) = start(true);
        let ((begins, begun), (release, released)) = (oneshot::channel(), oneshot::channel::<()>());
        let mut blocked = Box::pin(machine.run(move |_| {
            begins.send(()).unwrap();
            released.blocking_recv().unwrap();
        }));
        assert!(blocked.as_mut().now_or_never().is_none());
        begun.await.unwrap();
        let mut queued = Box::pin(machine.run_apply(1, |_| ()));
        assert!(queued.as_mut().now_or_never().is_none());
        let mut stopping = Box::pin(machine.stop(halting));
        assert!(stopping.as_mut().now_or_never().is_none());
        release.send(()).unwrap();
        stopping.await;
        assert!(is_dropped());
        blocked.await.unwrap();
        assert_eq!(queued.await.is_err(), halting);
        assert!(machine.run_apply(1, |_| ()).await.is_err());
    }
}

#[tokio::test]
async fn a_panic_drops_the_machine_and_fails_all_later_jobs() {
    for applies_inline in [false, true] {
        let (machine, is_dropped) = start(applies_inline);
        let panicked: io::Result<()> = machine.run_apply(1, |_| panic!("on purpose")).await;
        assert!(panicked.is_err());
        assert!(machine.run_apply(1, |_| ()).await.is_err());
        assert!(machine.run(|_| ()).await.is_err());
        assert!(is_dropped());
        machine.stop(false).await;
    }
}

#[tokio::test]
async fn other_tasks_get_a_turn_during_a_backlog() {
    let (machine, _) = start(true);
    for _ in 0..2 {
        for _ in 0..2 {
            machine.run_apply(INLINE_ENTRIES / 2, |_| ()).now_or_never().unwrap().unwrap();
        }
        let mut next = Box::pin(machine.run_apply(0, |_| ()));
        assert!(next.as_mut().now_or_never().is_none());
        next.await.unwrap();
    }
}

#[tokio::test]
async fn nothing_is_applied_inline_once_a_stop_has_begun() {
    let (machine, is_dropped) = start(true);
    // Keeps the thread from ending.
    let jobs = lock(&machine.shared.jobs).clone();
    let mut stopping = Box::pin(machine.stop(true));
    assert!(stopping.as_mut().now_or_never().is_none());
    assert!(machine.run_apply(1, |_| ()).await.is_err() && !is_dropped());
    drop(jobs);
    stopping.await;
}

#[tokio::test]
async fn the_lineage_is_passed_on_the_thread() {
    let idle = Idle { applies_inline: true, _alive: Arc::default() };
    let machine = Machine::start(
        Attached::new(Box::new(idle), || [1; 16].into(), Arc::default()).0,
        Default::default(),
    )
    .unwrap();
    assert_ne!(machine.run_apply(1, where_it_runs).await.unwrap(), thread::current().id());
}
