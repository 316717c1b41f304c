//! Adapter that presents a typed in-memory state machine to the engine.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io::{BufWriter, Read, Write as _};
use std::sync::{Arc, PoisonError, RwLock};

use bytes::Bytes;
use raft_core_types::answer::Answer;
use raft_core_types::codec::{self, Undecodable};
use raft_core_types::position::Position;
use raft_core_types::typed_reply::TypedReply;

use crate::state_machine::{
    Entry, MachineError, OnDiskStateMachine, RecordChanges, Records, SnapshotWriter,
};
use crate::typed::replies::Replies;
use crate::typed::state_machine::{Context, StateMachine};

/// First byte of a snapshot. It is followed by the state machine's version in 4 bytes, big-endian,
/// and the encoded state.
const SNAPSHOT_FORMAT: u8 = 1;

/// Size of the snapshot header, in bytes.
const HEAD_BYTES: usize = 5;

/// Size of the write buffer for snapshots, in bytes.
const BUFFER_BYTES: usize = 64 << 10;

/// State and recent replies. Only the adapter changes them; readers have shared access. Cheap to
/// clone.
///
/// - Only snapshots hold further references to the state itself. Readers access it under the lock.
#[derive(Debug)]
pub(crate) struct Shared<M> {
    held: Arc<RwLock<AppliedState<M>>>,
    pub(crate) replies: Replies,
}

#[derive(Debug)]
struct AppliedState<M> {
    state: Arc<M>,
    /// Last command applied since the state was restored; before the first one, the start of the
    /// log.
    upto: Position,
}

impl<M> Clone for Shared<M> {
    fn clone(&self) -> Shared<M> {
        Shared { held: Arc::clone(&self.held), replies: self.replies.clone() }
    }
}

impl<M: StateMachine> Shared<M> {
    /// Reads the state while no command is being applied. The position is that of the last command
    /// applied since the state was restored. Returns `None` after a command has panicked: the state
    /// may then be partly changed, and the node stops.
    pub(crate) fn look<T>(&self, look: impl FnOnce(&M) -> T) -> Option<Answer<T>> {
        let held = self.held.read().ok()?;
        Some(Answer { position: held.upto, value: look(&held.state) })
    }

    /// Replaces the state.
    fn replace(&self, state: M) {
        let held = AppliedState { state: Arc::new(state), upto: Position::default() };
        *self.held.write().unwrap_or_else(PoisonError::into_inner) = held;
        self.held.clear_poison();
        self.replies.clear();
    }
}

/// Typed state machine and the engine's records, both in memory. They stay consistent because
/// neither survives the process.
#[derive(Debug)]
pub(crate) struct Adapter<M> {
    state: Shared<M>,
    records: BTreeMap<Vec<u8>, Vec<u8>>,
}

impl<M: StateMachine> Adapter<M> {
    /// Creates an empty state machine, and the shared state for readers.
    pub(crate) fn new() -> (Adapter<M>, Shared<M>) {
        let held = AppliedState { state: Arc::new(M::default()), upto: Position::default() };
        let state = Shared { held: Arc::new(RwLock::new(held)), replies: Replies::default() };
        (Adapter { state: state.clone(), records: BTreeMap::new() }, state)
    }

    fn keep(&mut self, records: &Records) {
        for (key, value) in records {
            match value {
                Some(value) => self.records.insert(key.clone(), value.clone()),
                None => self.records.remove(key),
            };
        }
    }

    /// Replaces the state with a copy if a snapshot still shares it. Readers are not blocked during
    /// the copy.
    fn unshare(&mut self) -> Result<(), MachineError> {
        let copy = {
            let held = self.state.held.read().map_err(|_| panicked())?;
            (Arc::strong_count(&held.state) > 1).then(|| M::clone(&held.state))
        };
        if let Some(copy) = copy {
            self.state.held.write().map_err(|_| panicked())?.state = Arc::new(copy);
        }
        Ok(())
    }

    fn apply_one(&self, entry: &Entry, decoded: Decoded<M>) -> Result<Bytes, MachineError> {
        let position = entry.position;
        let typed_reply = match decoded {
            Ok(command) => {
                let context = Context::new(position, entry.time_unix_ms, entry.version);
                let mut held = self.state.held.write().map_err(|_| panicked())?;
                let reply = Arc::make_mut(&mut held.state).apply(command, &context);
                held.upto = position;
                TypedReply::Reply(reply)
            }
            Err(error) => {
                tracing::warn!(%position, version = entry.version, %error, "no command: refused");
                TypedReply::Undecodable
            }
        };
        Ok(typed_reply.encode())
    }
}

/// Command, or the reason why it cannot be decoded.
type Decoded<M> = Result<<M as StateMachine>::Command, Undecodable>;

impl<M: StateMachine> OnDiskStateMachine for Adapter<M> {
    fn is_volatile(&self) -> bool {
        true
    }

    fn applies_inline(&self) -> bool {
        // A state that a snapshot shares has to be copied first.
        M::APPLIES_INLINE
            && self.state.held.read().is_ok_and(|held| Arc::strong_count(&held.state) == 1)
    }

    fn records(&self) -> Result<Vec<(Vec<u8>, Vec<u8>)>, MachineError> {
        Ok(self.records.iter().map(|(key, value)| (key.clone(), value.clone())).collect())
    }

    fn apply(
        &mut self,
        entries: &[Entry],
        records: RecordChanges<'_>,
    ) -> Result<Vec<Bytes>, MachineError> {
        // Decodes all entries before the first is applied, so that a command of a newer version
        // changes nothing.
        let decoded: Vec<Decoded<M>> =
            entries.iter().map(decode::<M>).collect::<Result<_, MachineError>>()?;
        if !entries.is_empty() {
            self.unshare()?;
        }
        let applied =
            entries.iter().zip(decoded).map(|(entry, decoded)| self.apply_one(entry, decoded));
        let replies = applied.collect::<Result<Vec<_>, MachineError>>()?;
        self.keep(&records(&replies));
        let positions = entries.iter().map(|entry| entry.position);
        self.state.replies.keep(positions.zip(replies.iter().cloned()));
        Ok(replies)
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        let state = Arc::clone(&self.state.held.read().map_err(|_| panicked())?.state);
        Ok(Box::new(move |to| {
            let mut to = BufWriter::with_capacity(BUFFER_BYTES, to);
            to.write_all(&[SNAPSHOT_FORMAT])?;
            to.write_all(&M::VERSION.to_be_bytes())?;
            codec::encode_to(&*state, &mut to).map_err(MachineError::new)?;
            Ok(to.flush()?)
        }))
    }

    fn restore(&mut self, from: &mut dyn Read, records: &Records) -> Result<(), MachineError> {
        let mut head = [0; HEAD_BYTES];
        from.read_exact(&mut head)?;
        let [format, version @ ..] = head;
        if format != SNAPSHOT_FORMAT {
            return Err(MachineError::new(format!("a snapshot of format {format}")));
        }
        let version = readable::<M>(u32::from_be_bytes(version), "snapshot")?;
        let mut body = Vec::new();
        from.read_to_end(&mut body)?;
        let state = M::decode_state(version, &body).map_err(MachineError::new)?;
        self.state.replace(state);
        self.records.clear();
        self.keep(records);
        Ok(())
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        self.state.replace(M::default());
        self.records.clear();
        Ok(())
    }
}

fn decode<M: StateMachine>(entry: &Entry) -> Result<Decoded<M>, MachineError> {
    let version = readable::<M>(entry.version, "command")?;
    Ok(M::decode_command(version, &entry.payload))
}

fn readable<M: StateMachine>(version: u32, what: &str) -> Result<u32, MachineError> {
    if version <= M::VERSION {
        return Ok(version);
    }
    let newest = M::VERSION;
    let why = format!("a {what} of version {version}; this build reads up to version {newest}");
    Err(MachineError::new(why))
}

fn panicked() -> MachineError {
    MachineError::new("it panicked while it applied a command")
}
