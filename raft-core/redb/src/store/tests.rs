//! The write buffer on a disk that fails.

use raft_core::command::codec;
use raft_core::{Context, Position};
use raft_core_base::disk::sim::{Crash, Fault, SimDisk};
use serde::{Deserialize, Serialize};

use super::*;
use crate::access::Access;
use crate::table::Table;

const BUFFER_BYTES: usize = 32 << 10;
const ROWS: u64 = 30;
const PADDING: usize = 300;

/// Holds the numbers of the last commands.
#[derive(Serialize, Deserialize)]
struct Window(Table<u64, String>);

impl RedbMachine for Window {
    type Command = u64;
    type Reply = ();

    fn apply(&mut self, number: u64, _: &Context) -> Result<(), MachineError> {
        self.0.remove(&number.wrapping_sub(ROWS))?;
        self.0.insert(&number, &"x".repeat(PADDING)).map(drop)
    }
}

fn open(disk: &SimDisk) -> Store<Window> {
    let mut store = Store::new().directory("/data").cache_bytes(0).write_buffer_bytes(BUFFER_BYTES);
    store.disk = Some(Arc::new(disk.clone()));
    store
}

fn apply(store: &mut Store<Window>, index: u64) -> Result<(), MachineError> {
    let entry =
        Entry::new(Position { term: 1, index }, 0, 1, codec::encode(&index).unwrap().into());
    store.apply(&[entry], &|_| vec![(vec![0], Some(index.to_be_bytes().into()))]).map(drop)
}

/// Checks that rows, head and records belong to one command, and returns its number.
fn recovered(disk: &SimDisk) -> u64 {
    let store = open(disk);
    let record = store.records().unwrap().pop();
    let last = record.map_or(0, |(_, index)| u64::from_be_bytes(index.try_into().unwrap()));
    let keys = store.reader().read(|it| it.0.iter().map(|row| Ok(row?.0)).collect());
    let keys: raft_core::Answer<Vec<u64>> = keys.unwrap();
    assert_eq!(keys.position.index, last);
    assert_eq!(keys.value, Vec::from_iter(last.saturating_sub(ROWS) + 1..=last));
    last
}

#[test]
fn a_fault_at_any_step_of_a_flush_leaves_no_part_of_it() {
    for (fault, crash) in [(Fault::PowerOff, Crash::PowerTorn), (Fault::Io, Crash::Process)] {
        for step in 0.. {
            let disk = SimDisk::new(step);
            let mut store = open(&disk);
            (1..=30).try_for_each(|index| apply(&mut store, index)).unwrap();
            store.snapshot().unwrap()(&mut Vec::new()).unwrap();
            let operations = disk.op_count();
            (31..=50).try_for_each(|index| apply(&mut store, index)).unwrap();
            assert_eq!(disk.op_count(), operations, "a command has written or synced");

            disk.fail_after(step, fault);
            let flushed = store.snapshot().unwrap()(&mut Vec::new());
            let is_flushed = flushed.is_ok();
            let is_given_up =
                matches!(fault, Fault::Io) && format!("{flushed:?}").contains("start rebuilds");
            let is_past_the_end = disk.op_count() <= operations + step;
            assert!(is_flushed || apply(&mut store, 51).is_err(), "a failed flush stops the node");
            if is_flushed {
                disk.power_off();
            }
            drop(store);
            disk.crash(crash);
            disk.repair();
            let last = recovered(&disk);
            let before = if is_given_up { 0 } else { 30 };
            assert!(last == 50 || (last == before && !is_flushed), "{last} after step {step}");
            if is_past_the_end {
                assert!(is_flushed && step > 10, "{fault:?} at step {step}");
                break;
            }
        }
    }
}

#[test]
fn the_replay_after_a_kill_is_bounded_although_the_buffer_never_fills() {
    let disk = SimDisk::new(1);
    let mut store = open(&disk);
    (1..=2000).try_for_each(|index| apply(&mut store, index)).unwrap();
    disk.power_off();
    drop(store);
    disk.crash(Crash::PowerNothing);
    assert!((2000 - recovered(&disk)) as usize * PADDING <= 6 * BUFFER_BYTES);
}

#[test]
fn commands_go_on_while_a_flush_hangs_and_the_next_one_is_due() {
    let disk = SimDisk::new(1);
    let mut store = open(&disk).write_buffer_bytes(1 << 20);
    let view = store.opened().unwrap().with_file(File::write).unwrap();
    let Ok(Access::BufferedWrite { buffer, .. }) = view.transaction.finish() else { panic!() };
    // redb has one writer at a time, so no flush gets anywhere.
    let obstacle = buffer.bypass().unwrap();
    let (done, is_done) = std::sync::mpsc::channel();
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let mut last = 0;
            while buffer.stack().unwrap().frozen.is_empty() {
                last += 1;
                apply(&mut store, last).unwrap();
            }
            (last + 1..=last * 22 / 10).try_for_each(|index| apply(&mut store, index)).unwrap();
            done.send(()).unwrap();
        });
        let outcome = is_done.recv_timeout(std::time::Duration::from_secs(120));
        drop(obstacle);
        outcome.expect("commands wait for the flush");
    });
}

#[test]
fn commands_that_a_queued_flush_has_written_cause_no_further_one() {
    let store = open(&SimDisk::new(1));
    let view = store.opened().unwrap().with_file(File::write).unwrap();
    let Ok(Access::BufferedWrite { buffer, .. }) = view.transaction.finish() else { panic!() };
    let commit = |bytes| buffer.commit(buffer.stack().unwrap().top, bytes).unwrap();
    let obstacle = buffer.bypass().unwrap();
    buffer.flush().unwrap();
    commit(2 * BUFFER_BYTES);
    buffer.flush().unwrap();
    drop(obstacle);
    let _after_both = buffer.bypass().unwrap();
    commit(1);
    assert!(buffer.stack().unwrap().frozen.is_empty());
}

#[test]
fn a_buffer_is_flushed_early_if_the_disk_might_lack_room_for_its_pages() {
    for (capacity, is_early) in [(100 << 20, true), (100 << 30, false)] {
        let disk = SimDisk::new(1);
        disk.set_capacity(capacity);
        let mut store = open(&disk).cache_bytes(8 << 20).write_buffer_bytes(1 << 30);
        let records =
            Vec::from_iter((0..17_000_u32).map(|it| (it.to_be_bytes().into(), Some(vec![]))));
        store.apply(&[], &|_| records.clone()).unwrap();
        let view = store.reader.with_file(File::read).unwrap();
        let Access::BufferedRead(stack) = &*view.transaction.access() else { panic!() };
        assert_eq!(stack.top.changes() == 0, is_early);
    }
}

#[test]
fn a_buffer_flushes_what_it_may_not_keep_once_another_store_shares_the_memory() {
    let disk = SimDisk::new(1);
    let path = std::path::Path::new("/data/tables.redb");
    let database = open_database(Some(&disk), path, 0).unwrap();
    let schema = checked_schema::<Window>().unwrap();
    let types = row_types::<Window>().unwrap();
    let mut file = File::open(database, "Window", schema, types.into(), false).unwrap();
    let budget = Budget::within(23 << 30);
    file.start_buffer(Arc::new(disk.clone()), path, budget.admit(0)).unwrap();
    // This creates the tables.
    drop(file.write().unwrap());

    let buffer = file.buffer().unwrap();
    let _obstacle = buffer.bypass().unwrap();
    let flushes_after = |replay_bytes| {
        buffer.commit(buffer.stack().unwrap().top, replay_bytes).unwrap();
        buffer.stack().unwrap().frozen.len()
    };
    assert_eq!([flushes_after(600 << 20), flushes_after(100)], [0, 0]);
    let _other = budget.admit(0);
    assert_eq!(flushes_after(100), 1);
}
