//! A map in memory as d-engine's state machine.
//!
//! The library's `FileStateMachine` keeps a second log and rewrites all values after every 1,000
//! entries. The maps of the other systems do neither.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};

use async_trait::async_trait;
use bytes::Bytes;
use d_engine::common::LogId;
use d_engine::server_storage::SnapshotMetadata;
use d_engine::{ApplyEntry, ApplyResult, Command, Error, Result, StateMachine};

/// Supports insertions and reads, and no snapshots.
#[derive(Debug, Default)]
pub(crate) struct Map(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    values: BTreeMap<Bytes, Bytes>,
    applied: LogId,
}

impl Map {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[async_trait]
impl StateMachine for Map {
    async fn apply_chunk(&self, entries: &[ApplyEntry]) -> Result<Vec<ApplyResult>> {
        let mut state = self.state();
        for entry in entries {
            match &entry.command {
                Command::Insert { key, value, .. } => {
                    state.values.insert(key.clone(), value.clone());
                }
                Command::Noop => {}
                _ => return unsupported("this command"),
            }
            state.applied = LogId { term: entry.term, index: entry.index };
        }
        Ok(entries.iter().map(|entry| ApplyResult::success(entry.index)).collect())
    }

    fn get(&self, key: &[u8]) -> Result<Option<Bytes>> {
        Ok(self.state().values.get(key).cloned())
    }

    fn len(&self) -> usize {
        self.state().values.len()
    }

    fn last_applied(&self) -> LogId {
        self.state().applied
    }

    fn update_last_applied(&self, applied: LogId) {
        self.state().applied = applied;
    }

    fn persist_last_applied(&self, applied: LogId) -> Result<()> {
        self.update_last_applied(applied);
        Ok(())
    }

    fn entry_term(&self, index: u64) -> Option<u64> {
        let applied = self.last_applied();
        (applied.index == index).then_some(applied.term)
    }

    async fn reset(&self) -> Result<()> {
        *self.state() = State::default();
        Ok(())
    }

    async fn start(&self) -> Result<()> {
        Ok(())
    }

    fn is_running(&self) -> bool {
        true
    }

    fn stop(&self) -> Result<()> {
        Ok(())
    }

    fn save_hard_state(&self) -> Result<()> {
        Ok(())
    }

    fn flush(&self) -> Result<()> {
        Ok(())
    }

    async fn flush_async(&self) -> Result<()> {
        Ok(())
    }

    fn snapshot_metadata(&self) -> Option<SnapshotMetadata> {
        None
    }

    fn update_last_snapshot_metadata(&self, _: &SnapshotMetadata) -> Result<()> {
        unsupported("snapshots")
    }

    fn persist_last_snapshot_metadata(&self, _: &SnapshotMetadata) -> Result<()> {
        unsupported("snapshots")
    }

    async fn generate_snapshot_data(&self, _: PathBuf, _: LogId) -> Result<Bytes> {
        unsupported("snapshots")
    }

    async fn apply_snapshot_from_file(&self, _: &SnapshotMetadata, _: PathBuf) -> Result<()> {
        unsupported("snapshots")
    }
}

fn unsupported<T>(feature: &str) -> Result<T> {
    Err(Error::Fatal(format!("the map does not support {feature}")))
}
