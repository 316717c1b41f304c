//! Traits and types that an application implements to have its state replicated.

use std::error::Error;
use std::fmt;
use std::io::{Read, Write};
use std::sync::Arc;

use bytes::Bytes;
use raft_core_wire::codec::Undecodable;
use raft_core_wire::member::ClusterId;
use raft_core_wire::position::Position;
use raft_core_wire::schema::{QueryTypes, SchemaChange, Subject, Types};
use tokio::sync::oneshot;

use crate::runtime::applying::{ApplyPanic, applying_one};
use crate::runtime::running_commands::Commands;
use crate::runtime::task_errors::TaskErrors;
use crate::types::level::Level;
use crate::types::obstacle::Obstacle;
pub use crate::types::store_disk::StoreDisk;
use crate::types::store_link::{Circumstances, StoreLink, TableSum};
use crate::types::timers::WakeUp;
pub use crate::types::typed_support::FreesSpace;
use crate::types::typed_support::TypedSupport;

/// Key and value of a record.
pub(crate) type KeyValue = (Vec<u8>, Vec<u8>);

/// Changes to the engine's own records, which are opaque key-value pairs stored with the
/// application's state. Each change is a key with its new value, or with `None` if the key is to be
/// removed.
pub type Records = [(Vec<u8>, Option<Vec<u8>>)];

/// Returns the changes to the engine's records that belong to a batch of entries, given the reply
/// to each entry. May be called more than once, with the same replies.
pub type RecordChanges<'a> = &'a dyn Fn(&[Bytes]) -> Vec<(Vec<u8>, Option<Vec<u8>>)>;

/// Writes a captured state to a writer, on another thread and while the state continues to change.
/// A write may pause to leave resources to commands, so the image must not hold anything that
/// `apply` waits for. Dropped without being called if the snapshot is given up. Once the writer has
/// failed, its error counts instead of the result: a full disk only postpones the snapshot.
pub type SnapshotWriter = Box<dyn FnOnce(&mut dyn Write) -> Result<(), MachineError> + Send>;

/// Reads an image into a place of its own, on another thread and while the image arrives. It must
/// not change the state, nor hold anything that other methods wait for: a read may take minutes,
/// and fails if the transfer does. The image's checksum is verified only afterwards.
pub type SnapshotLoader =
    Box<dyn FnOnce(&mut dyn Read) -> Result<LoadedSnapshot, MachineError> + Send>;

/// Does the rest of [`restore`](OnDiskStateMachine::restore) with a loaded image: in its place, on
/// the same thread and with the same guarantees. Dropped without a call if the image is not needed.
pub type LoadedSnapshot = Box<dyn FnOnce(&Records) -> Result<(), MachineError> + Send>;

/// Deterministic state machine (Raft paper §2). The same entries in the same order result in the
/// same state and the same replies on every node, regardless of its clock, locale or hash seed.
///
/// Methods never run concurrently. They run on a separate thread and may block, except as
/// [`applies_inline`](OnDiskStateMachine::applies_inline) says. An error from any of them stops the
/// node permanently, because a replica that failed to apply an entry must not continue with the
/// next one. If the application merely rejects a command, that is a reply, not an error.
///
/// That thread belongs to no tokio runtime, so `Handle::current()` and `tokio::spawn` panic there.
/// To reach async code, keep a runtime's `Handle` in the machine, and call its `block_on`. That
/// code must not wait for this node.
///
/// The guide "Replicate an existing service" of `raft-core-host` implements the trait for SQLite.
/// Test yours with the `MachineSuite` of the module `testing`.
///
/// An implementation guarantees the following:
/// - After a crash at any time, [`records`](OnDiskStateMachine::records) shows exactly which
///   entries the state contains. Either both change in one atomic transaction, or the state does
///   not survive a restart at all, and `records` is then empty at start.
/// - The state does not have to survive a power loss. The engine compares `records` with its log at
///   start, and rebuilds the state from the last snapshot if they do not match.
pub trait OnDiskStateMachine: Send + 'static {
    /// Receives the lineage id ([`Node::lineage_id`](crate::Node::lineage_id)), which all replicas
    /// of a cluster have in common. At each start, it is called before the first call of `apply`,
    /// `snapshot` or `restore`, always with the same id. `records` and `reset` may be called
    /// earlier.
    ///
    /// An implementation needs the id if it signs data for one cluster, or stores data under the
    /// cluster's name. Others can keep the default, which does nothing.
    fn belongs_to(&mut self, _lineage: ClusterId) -> Result<(), MachineError> {
        Ok(())
    }

    /// Returns all records stored with the state. Empty for a new state.
    fn records(&self) -> Result<Vec<KeyValue>, MachineError>;

    /// Applies entries in order, and calls `records` with their replies to get the changes to the
    /// engine's records. Makes all of these changes in one atomic transaction; records that are not
    /// named remain unchanged. Returns one reply per entry, in order. `entries` may be empty.
    ///
    /// The replies are needed first because some of them are recorded: a proposal that is retried
    /// in a session gets the original reply, regardless of the member that receives it.
    ///
    /// Each member cuts its own batches, by the time that recent ones took. They have at most 1,024
    /// entries.
    fn apply(
        &mut self,
        entries: &[Entry],
        records: RecordChanges<'_>,
    ) -> Result<Vec<Bytes>, MachineError>;

    /// Captures the current state, without the records. The image is written while further entries
    /// are applied. No entry is applied before this method returns, so it should be fast: copy
    /// small data, share large data, and save the old version of data that changes. At most one
    /// image exists at a time. Equal states should result in equal bytes on every node.
    ///
    /// The log may be purged up to this point once the image is written. From then on, the state
    /// must not fall behind this point if the process is killed.
    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError>;

    /// Replaces the state by an image, and all records by those in `records`. A crash during the
    /// call leaves either the old state with the old records, or a state without records. The image
    /// format belongs to the implementation. It must return an error for an image that this build
    /// cannot read, such as one of a newer build.
    fn restore(&mut self, from: &mut dyn Read, records: &Records) -> Result<(), MachineError>;

    /// Returns a loader for a snapshot that begins to arrive, so that a large state is ready
    /// sooner. Without one, which is the default, or if it fails, `restore` reads the complete
    /// file. One loader runs at a time, and none unless the disk has room for six such snapshots.
    fn snapshot_loader(&mut self) -> Option<SnapshotLoader> {
        None
    }

    /// Removes the state and all records. It is called only when the state
    /// [can be rebuilt](crate::guide::operations#a-store-without-its-data-directory).
    fn reset(&mut self) -> Result<(), MachineError>;

    /// Returns whether the store has any of the application's data. It is asked at a first start,
    /// if no command has reached the store. The node then refuses to start, because other members
    /// and backups would lack that data: [import](crate::import) it instead.
    fn holds_data(&self) -> Result<bool, MachineError>;

    /// Declares the protocol of a store that applies each entry with [`Entry::apply_typed`]. That
    /// gives it the [guards](Declaration) of a typed service. A store of raw bytes returns `None`,
    /// and then nothing notices a build that reads or applies its commands differently.
    fn declaration(&self) -> Option<Declaration>;

    /// Returns the command that the leader is to propose next, and when; as
    /// [`StateMachine::next_wake_up`](crate::StateMachine::next_wake_up). It is asked after each
    /// `apply`, on the same thread. By default, there is none.
    fn next_wake_up(&self) -> Result<Option<WakeUp>, MachineError> {
        Ok(None)
    }

    /// Declares that the machine answers [queries](crate::guide::queries), and their types. Called
    /// once, before the start. By default, clients receive "unsupported".
    fn query_types(&self) -> Option<QueryTypes> {
        None
    }

    /// Answers a remote client from the present state, which it must not change. The engine has
    /// waited for the level, and adds the position. May be called before `belongs_to`.
    ///
    /// Unlike in other methods, an error or a panic fails only this query. The client receives its
    /// text.
    fn answer_query(&self, _query: &[u8]) -> Result<Bytes, MachineError> {
        Err(MachineError::new(
            "the state machine declares `query_types`, so it must implement `answer_query`",
        ))
    }

    /// Returns whether the state is lost when the process ends. A rebuild at every start is then
    /// expected, and neither logged as a warning nor counted. The default is false.
    fn is_volatile(&self) -> bool {
        false
    }

    /// Returns whether the node [paces snapshots](crate::Config::snapshot_after_bytes) by the
    /// sizes of the log and of the state. The state is then written less often, and the log grows
    /// longer. The default is true. With false, a snapshot follows 50,000 entries or 64 MiB of
    /// commands, unless other thresholds are set.
    fn paces_snapshots(&self) -> bool {
        true
    }

    /// Returns whether the next call of `apply` may run on a task of the tokio runtime, which saves
    /// two wake-ups of threads per batch. The default is false. It is asked before each batch, on
    /// that task, and must neither block nor panic.
    ///
    /// Return true only if `apply` waits for no disk and no long lock, and needs microseconds for
    /// an entry. The task yields after at most 1,280 entries. Heartbeats can wait for several such
    /// turns, so slow ones can cost the cluster its leader. After a panic, the task drops the
    /// machine.
    fn applies_inline(&self) -> bool {
        false
    }

    /// Returns a function that marks commands as
    /// [`StateMachine::frees_space`](crate::StateMachine::frees_space) does. Called once, before
    /// the start. By default, a low disk refuses all commands.
    fn frees_space(&self) -> Option<FreesSpace> {
        None
    }

    /// Names the directory of the store's files, if it may be on another disk than the data
    /// directory. The node then refuses commands before either is full. Called once, before the
    /// start.
    fn disk(&self) -> Option<StoreDisk> {
        None
    }

    /// Returns the further calls that this project's own stores answer.
    #[doc(hidden)]
    fn internal(&mut self) -> &mut dyn MachineInternals {
        // A value without a size takes no memory.
        Box::leak(Box::new(NoInternals))
    }
}

/// What the engine asks of this project's own stores. It is no part of the stable API.
#[doc(hidden)]
pub trait MachineInternals {
    /// Makes the writer of the next snapshot leave its check to the returned function.
    fn defer_image_check(&mut self) -> Option<ImageCheck> {
        None
    }

    /// Receives the place for failures that do not stop the node. Called once, before the start.
    fn report_to(&mut self, _errors: TaskErrors) {}

    /// Returns whether the store takes the link. Called once, before any entry is applied. An error
    /// refuses the start.
    fn link_to(&mut self, _link: Arc<StoreLink>) -> Result<bool, MachineError> {
        Ok(false)
    }

    /// Runs the pending migrations by the rules of a level, undoes them, and returns why they must
    /// not enter the log.
    fn rehearse(&mut self, _level: Level) -> Option<Obstacle> {
        None
    }

    /// Returns a checksum of what each entry of the last `apply` has stored, or 0 in place of one.
    /// Members compare them as they do replies.
    fn effects(&mut self) -> Vec<u32> {
        Vec::new()
    }

    /// Begins to sum all rows as they are now, on another thread, and gives up any earlier sum.
    fn sum_rows(&mut self) -> Option<oneshot::Receiver<Vec<TableSum>>> {
        None
    }

    /// Describes a typed machine, in place of its [`Declaration`].
    fn typed_support(&self) -> Option<Arc<TypedSupport>> {
        None
    }

    /// Returns the records of a state that this build cannot use, and which `records` leaves out.
    fn unusable_records(&mut self) -> Option<Vec<KeyValue>> {
        None
    }

    /// Makes all later changes of a typed machine provisional, including a `reset`. They are undone
    /// if the machine is dropped before `pass_trial`.
    fn begin_trial(&mut self) -> Result<(), MachineError> {
        Ok(())
    }

    /// Keeps the changes since `begin_trial`, if that was called.
    fn pass_trial(&mut self) -> Result<(), MachineError> {
        Ok(())
    }

    /// Returns checksums of the whole state: one from before the last `apply`, and one after each
    /// of its entries. After a start or a restore, there is only that of the present state.
    fn state_checksums(&mut self) -> Vec<u64> {
        Vec::new()
    }
}

/// Answers for a store that the application has written.
struct NoInternals;

impl MachineInternals for NoInternals {}

/// Describes a machine if it is typed.
pub(crate) fn typed_support(machine: &mut dyn OnDiskStateMachine) -> Option<Arc<TypedSupport>> {
    machine.internal().typed_support().or_else(|| Some(machine.declaration()?.support))
}

/// The commands, replies and version of a store of your own, which
/// [`OnDiskStateMachine::declaration`] returns. With it, a node does the following:
///
/// - It checks the [types](crate::guide::evolution) against its data and the other members.
/// - It reads commands up to the version, unless
///   [`Config::readable_version`](crate::Config::readable_version) names another one than 1.
/// - It stores the replies in its data directory and in backups, and
///   [refuses a build](crate::guide::evolution#if-a-build-is-refused) whose replay would change
///   one. The refused build may have written to the store, so the next start rebuilds that.
/// - It compares its replies with those of members that run another build.
#[derive(Clone, Debug)]
pub struct Declaration {
    pub(crate) types: Types,
    pub(crate) support: Arc<TypedSupport>,
}

impl Declaration {
    /// Overrides refusals of edited types, as
    /// [`StateMachine::ACCEPTED_CHANGES`](crate::StateMachine::ACCEPTED_CHANGES) does.
    #[must_use]
    pub fn accepting(self, digests: &'static [&'static str]) -> Declaration {
        Declaration { types: self.types.accepting(digests), ..self }
    }

    /// Replaces the types, including their accepted changes. A store can thus describe its state
    /// too, with [`Types::with_state`].
    #[must_use]
    pub fn with_types(self, types: Types) -> Declaration {
        Declaration { types, ..self }
    }

    /// Returns the types, for `testing::assert_types`.
    #[must_use]
    pub fn types(&self) -> &Types {
        &self.types
    }
}

/// Committed command, identical on every replica.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Entry {
    /// Position in the log.
    pub position: Position,
    /// [Log time](crate::guide::guarantees#log-time) in milliseconds since 1970. It never goes
    /// back, and measures elapsed time. It can differ from the date after clocks were wrong.
    pub time_unix_ms: u64,
    /// Version of the payload's format, as declared by the proposer.
    pub version: u32,
    /// Proposed command. It shares its memory with other commands, so copy what is kept.
    pub payload: Bytes,
    /// Whether the leader could decode the command; `None` if it did not try.
    pub(crate) decodable: Option<bool>,
    pub(crate) enables_strict_mode: bool,
    pub(crate) circumstances: Circumstances,
}

impl Entry {
    /// Creates an entry, for tests of a state machine.
    #[must_use]
    pub fn new(position: Position, time_unix_ms: u64, version: u32, payload: Bytes) -> Entry {
        Entry {
            position,
            time_unix_ms,
            version,
            payload,
            decodable: None,
            enables_strict_mode: false,
            circumstances: Circumstances {
                level: Level::PRESENT,
                date_unix_ms: time_unix_ms,
                has_mixed_builds: false,
            },
        }
    }

    /// Runs the code that applies this entry. A panic in it is then reported with this position,
    /// instead of those of the whole batch.
    pub fn applying<T>(&self, apply: impl FnOnce() -> T) -> T {
        applying_one(self.position, apply)
    }

    /// Returns whether this is no command, but the switch to strict mode. The reply is empty, or
    /// the reason why the machine stays as it is.
    #[doc(hidden)]
    #[must_use]
    pub fn enables_strict_mode(&self) -> bool {
        self.enables_strict_mode
    }

    /// Decodes the command in agreement with the leader. After the inner error, no member applies
    /// it. After the outer one, the others do, so this machine must stop.
    pub fn decode<C>(
        &self,
        decode: impl FnOnce(u32, &[u8]) -> Result<C, Undecodable>,
    ) -> Result<Result<C, Undecodable>, MachineError> {
        if self.decodable == Some(false) {
            return Ok(Err(Undecodable::new("the leader could not decode it")));
        }
        match decode(self.version, &self.payload) {
            Err(error) if self.decodable.is_some() => {
                let what = format!(
                    "the leader read the command at {}, but this node cannot: {error}",
                    self.position
                );
                let mut change = SchemaChange::new(Subject::Command, self.version, what);
                change.remedy = "Start a build that has the types of the other members".into();
                Err(MachineError::new(change))
            }
            decoded => Ok(decoded),
        }
    }
}

/// Takes the image that was written, and fails if it would not restore the state.
pub(crate) type ImageCheck = Box<dyn FnOnce(&[u8]) -> Result<(), MachineError> + Send>;

/// Error of an image from which a typed state cannot be restored. The log has to stand in for it.
#[derive(Debug, thiserror::Error)]
#[error("{why}")]
pub(crate) struct UnreadableImage {
    /// Cause and remedy.
    pub(crate) why: String,
    /// Returns whether the machine can decode a command of this version.
    pub(crate) reads_command: fn(u32, &[u8]) -> bool,
}

/// Error that prevents a state machine from continuing.
pub struct MachineError(Box<dyn Error + Send + Sync>, Option<Box<Commands>>);

impl MachineError {
    /// Wraps the cause of the error.
    pub fn new(source: impl Into<Box<dyn Error + Send + Sync>>) -> MachineError {
        MachineError(source.into(), None)
    }

    /// Names the commands on which `apply` has failed.
    pub(crate) fn on(self, commands: Option<Commands>) -> MachineError {
        MachineError(self.0, commands.map(Box::new))
    }

    /// Returns the cause if it is a panic in `apply`.
    #[must_use]
    pub fn apply_panic(&self) -> Option<&ApplyPanic> {
        self.0.downcast_ref()
    }

    /// Returns an error with the same text and the same panic.
    pub(crate) fn duplicate(&self) -> MachineError {
        let panic = self.apply_panic().cloned();
        let copy = panic.map_or_else(|| MachineError::new(self.0.to_string()), MachineError::new);
        copy.on(self.1.as_deref().copied())
    }

    /// Returns the cause if it is an unreadable image.
    pub(crate) fn unreadable_image(&self) -> Option<&UnreadableImage> {
        self.0.downcast_ref()
    }
}

impl fmt::Debug for MachineError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("MachineError").field(&self.0).finish()
    }
}

impl fmt::Display for MachineError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the state machine failed: {}", self.0)?;
        let Some(commands) = &self.1 else { return Ok(()) };
        write!(f, " (on {commands}; see \"A command stops all nodes\" in the runbook)")
    }
}

impl Error for MachineError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        Some(self.0.as_ref())
    }
}

impl From<std::io::Error> for MachineError {
    fn from(source: std::io::Error) -> MachineError {
        MachineError::new(source)
    }
}

/// Makes a test of the documentation from a store that has these further methods.
#[cfg(doctest)]
macro_rules! store_with {
    ($expected:literal, $($method:literal),+) => {
        concat!(
            "```", $expected, "
use raft_core::state_machine::*;
struct Store;
impl OnDiskStateMachine for Store {
    fn records(&self) -> Result<Vec<(Vec<u8>, Vec<u8>)>, MachineError> { todo!() }
    fn apply(&mut self, _: &[Entry], _: RecordChanges) -> Result<Vec<bytes::Bytes>, MachineError> {
        todo!()
    }
    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> { todo!() }
    fn restore(&mut self, _: &mut dyn std::io::Read, _: &Records) -> Result<(), MachineError> {
        todo!()
    }
    fn reset(&mut self) -> Result<(), MachineError> { todo!() }
", $($method,)+ "
}
```"
        )
    };
}

#[cfg(doctest)]
#[doc = store_with!(
    "",
    "fn holds_data(&self) -> Result<bool, MachineError> { todo!() }",
    "fn declaration(&self) -> Option<Declaration> { None }"
)]
#[doc = store_with!(
    "compile_fail",
    "fn holds_data(&self) -> Result<bool, MachineError> { todo!() }"
)]
#[doc = store_with!("compile_fail", "fn declaration(&self) -> Option<Declaration> { None }")]
mod a_store_must_say_whether_it_holds_data_and_what_it_declares {}
