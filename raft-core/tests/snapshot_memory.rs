//! Memory use of a large snapshot, measured in a separate process. It covers a node that writes the
//! snapshot, one that sends it and one that receives it, together.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a test that cannot go on says so by panicking")]

use std::fs;
use std::io::Read;
use std::time::Duration;

use bytes::Bytes;
use raft_core::error::MachineError;
use raft_core::state_machine::{
    Declaration, Entry, OnDiskStateMachine, RecordChanges, Records, SnapshotWriter,
};
use raft_core::testing::Cluster;

/// Size of an image, in bytes.
const IMAGE_BYTES: u64 = 192 << 20;

/// Maximum memory for writing, sending and receiving the image, in bytes: room for buffers, windows
/// and chunks, but not for the image.
const MEMORY_BYTES: u64 = 64 << 20;

/// State machine with a large state that takes no memory, because it is computed from a number.
#[derive(Default)]
struct Large {
    records: Vec<(Vec<u8>, Vec<u8>)>,
}

impl Large {
    fn keep(&mut self, records: &Records) {
        for (key, value) in records {
            self.records.retain(|(held, _)| held != key);
            self.records.extend(value.clone().map(|value| (key.clone(), value)));
        }
    }
}

fn block(number: u64) -> Vec<u8> {
    number.to_be_bytes().repeat(512)
}

fn blocks() -> impl Iterator<Item = Vec<u8>> {
    (0..IMAGE_BYTES / 4096).map(block)
}

impl OnDiskStateMachine for Large {
    fn records(&self) -> Result<Vec<(Vec<u8>, Vec<u8>)>, MachineError> {
        Ok(self.records.clone())
    }

    fn apply(
        &mut self,
        entries: &[Entry],
        records: RecordChanges<'_>,
    ) -> Result<Vec<Bytes>, MachineError> {
        let replies = vec![Bytes::new(); entries.len()];
        self.keep(&records(&replies));
        Ok(replies)
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        Ok(Box::new(|to| Ok(blocks().try_for_each(|block| to.write_all(&block))?)))
    }

    fn restore(&mut self, from: &mut dyn Read, records: &Records) -> Result<(), MachineError> {
        let mut found = vec![0; 4096];
        for expected in blocks() {
            from.read_exact(&mut found)?;
            if found != expected {
                return Err(MachineError::new("the image is not the one that was written"));
            }
        }
        self.records.clear();
        self.keep(records);
        Ok(())
    }

    fn holds_data(&self) -> Result<bool, MachineError> {
        Ok(false)
    }

    fn declaration(&self) -> Option<Declaration> {
        None
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        self.records.clear();
        Ok(())
    }

    fn is_volatile(&self) -> bool {
        true
    }
}

/// Returns the peak memory use of this process since `forget_peak`, in bytes.
fn peak() -> u64 {
    let status = fs::read_to_string("/proc/self/status").unwrap();
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    peak.trim().trim_end_matches(" kB").parse::<u64>().unwrap() << 10
}

fn forget_peak() {
    fs::write("/proc/self/clear_refs", "5").unwrap();
}

/// renegade#630, tsoracle#132, openraft#507: snapshots were received into memory without limit, or
/// stored in the database.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_much_larger_than_the_memory_is_written_sent_and_received() {
    let plan = Cluster::of(3).configure(|_, config| {
        config.keep_entries = 0;
        // The leader must not change, even on a slow machine.
        config.election_timeout_min = Duration::from_secs(30);
        config.election_timeout_max = Duration::from_secs(60);
        config.quorum_loss_probe_interval = Duration::from_secs(120);
    });
    let cluster = plan.start(|_, _| Large::default()).await;
    let leader = cluster.leader().await;
    let away = (1..=3).find(|id| *id != leader).unwrap();
    cluster.crash(away).await;
    let leads = cluster.node(leader);
    let missed = leads.propose(Bytes::from_static(b"missed"), cluster.timeout()).await.unwrap();

    forget_peak();
    let before = peak();
    let contained = leads.take_snapshot().await.unwrap();
    assert!(contained >= missed.position);
    let purged = format!("raft_purged_index {}", contained.index);
    cluster.wait("the log to be purged", || leads.metrics().contains(&purged)).await;
    cluster.start(away).await;
    let back = cluster.node(away);
    cluster.applied(away, contained).await;
    cluster.wait("its snapshot", || back.status().snapshot >= Some(contained)).await;
    let taken = peak() - before;
    assert!(taken < MEMORY_BYTES, "{} MiB were taken", taken >> 20);
}
