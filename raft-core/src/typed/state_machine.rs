//! In-memory state machine, the simpler kind that an application can implement.

use raft_core_wire::codec::{self, Undecodable, Unencodable};
use raft_core_wire::position::Position;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Deterministic in-memory state machine (Raft paper §2). The same commands in the same order must
/// produce equal states and equal replies on every node, regardless of its clock, locale or hash
/// seed.
///
/// # Requirements
///
/// - `apply` must depend only on the state, the command and the context. It must not use clocks,
///   random numbers, files or the iteration order of a `HashMap`. Make such choices before
///   proposing, and put the result into the command.
/// - `apply` should report invalid commands in its reply. A panic stops the node, and the same
///   command then stops every other node ([runbook](crate::guide::operations#a-panic-in-apply)).
/// - [`VERSION`](StateMachine::VERSION) must increase whenever the encoding of commands or state
///   changes. See [`evolution`](crate::guide::evolution).
/// - A command that was logged must keep its effect, because nodes apply it again. To
///   [fix a bug](crate::guide::evolution#fixing-a-bug-in-apply), raise `VERSION`, and keep the old
///   behaviour where [`Context::version`] is older.
///
/// # Memory and start time
///
/// The state is kept in memory and rebuilt at every start, from the last snapshot and the log
/// behind it. A snapshot shares the state while it is written; the first command during that time
/// waits until the state is cloned, which collections with shared structure do at once. Memory must
/// suffice for two copies of the state and its encoded form.
///
/// If the state is large or must be available immediately after a restart, implement
/// [`OnDiskStateMachine`](crate::state_machine::OnDiskStateMachine) instead, or use the crate
/// `raft-core-redb`.
pub trait StateMachine:
    Clone + Default + Serialize + DeserializeOwned + Send + Sync + 'static
{
    /// Command that clients propose.
    type Command: Serialize + DeserializeOwned + Send + Sync + 'static;

    /// Reply that the proposer of a command receives.
    type Reply: Serialize + DeserializeOwned + Send + Sync + 'static;

    /// Newest version of commands and state that this build can read; at least 1.
    ///
    /// During a rolling upgrade, commands of a version that some voter cannot read yet are rejected
    /// with [`ProposeError::VersionNotReadable`](crate::error::ProposeError::VersionNotReadable). A
    /// node that still encounters a newer version stops with an error, so that its state does not
    /// diverge. This can happen to a node that was away and receives a snapshot from a newer build.
    const VERSION: u32 = 1;

    /// Whether commands may be applied on a task of the tokio runtime instead of the state
    /// machine's thread, which saves two wake-ups of threads per batch. Members may differ in it.
    ///
    /// Set it only if a command is decoded and applied, and its reply encoded, in microseconds, and
    /// if closures that read the state are as fast. The task yields after at most 1,280 commands.
    /// Heartbeats can wait for several such turns, so slow ones can cost the cluster its leader.
    /// Snapshots, and the copies of the state that they cause, stay on other threads.
    const APPLIES_INLINE: bool = false;

    /// Whether each snapshot is decoded and compared with the state before it replaces the log. One
    /// that fails is discarded ([`Event::SnapshotUnreadable`](crate::Event::SnapshotUnreadable)).
    ///
    /// Turning this off saves the memory of the decoded copy. **A state that cannot be decoded is
    /// then lost at the next start**, so leave it on in tests. Members may differ in it.
    const READS_SNAPSHOTS_BACK: bool = true;

    /// Digests of refusals to override, each from the message of a
    /// [`SchemaChange`](crate::error::SchemaChange). One covers exactly one pair of layouts. Old
    /// data is then read with the new type, right or wrong.
    const ACCEPTED_CHANGES: &'static [&'static str] = &[];

    /// Whether the types are [checked](crate::guide::evolution) against the stored data and the
    /// other members. Turn it off only for a `Deserialize` that must not run without real data.
    const CHECKS_TYPES: bool = true;

    /// Applies a command. The context is the same on every node.
    fn apply(&mut self, command: Self::Command, context: &Context) -> Self::Reply;

    /// Returns a log time, usually [`Timers::next`](crate::leader::Timers::next),
    /// and a command that the leader proposes when that time has come. It is
    /// asked after each batch of commands, and must be fast. By default, there is none.
    ///
    /// The command may come early or twice, so `apply` must compare the timers with
    /// [`Context::time_unix_ms`], and remove or move all that are due. There are at most 100
    /// wake-ups a second. One that stays the same is repeated with pauses of up to five seconds.
    ///
    /// In a rolling upgrade, timers wait while a build without them leads, or while a voter cannot
    /// read the command's [version](StateMachine::version_of).
    /// [`Node::blocked_timers`](crate::Node::blocked_timers) reports the latter.
    fn next_wake_up(&self) -> Option<(u64, Self::Command)> {
        None
    }

    /// Returns whether a command can only make the state smaller, as a deletion does. The leader
    /// still accepts it on a [low disk](crate::guide::operations#full-disk). By default, none does.
    /// Members may differ in it, so it needs no new version.
    fn frees_space(command: &Self::Command) -> bool {
        let _ = command;
        false
    }

    /// Returns the lowest version that a member must be able to read to understand this command;
    /// from 1 to [`VERSION`](StateMachine::VERSION), which is the default.
    ///
    /// If a new version only adds variants at the end of an enum, return the old version for the
    /// existing variants. They are then accepted throughout a rolling upgrade.
    fn version_of(command: &Self::Command) -> u32 {
        let _ = command;
        Self::VERSION
    }

    /// Encodes a command with the type of an earlier `version`, which is the one that
    /// [`version_of`](StateMachine::version_of) has returned. `None`, the default, stands for the
    /// present type. With it, you can
    /// [add an optional field](crate::guide::evolution#adding-an-optional-field-to-a-command)
    /// while commands without that field go on.
    ///
    /// [`decode_command`](StateMachine::decode_command) must turn the bytes into the same command.
    /// A command that would lose a value on the way is refused.
    fn encode_command(
        version: u32,
        command: &Self::Command,
    ) -> Result<Option<Vec<u8>>, Unencodable> {
        let _ = (version, command);
        Ok(None)
    }

    /// Decodes a command of any `version` up to [`VERSION`](StateMachine::VERSION). A command that
    /// cannot be decoded changes nothing, and its proposer receives an error. All builds that
    /// support a version must reject the same bytes. The leader also calls it before proposing.
    fn decode_command(version: u32, bytes: &[u8]) -> Result<Self::Command, Undecodable> {
        let _ = version;
        codec::decode(bytes)
    }

    /// Decodes a state written by a build of any `version` up to
    /// [`VERSION`](StateMachine::VERSION). An error stops a node that needs the snapshot.
    fn decode_state(version: u32, bytes: &[u8]) -> Result<Self, Undecodable> {
        let _ = version;
        codec::decode(bytes)
    }
}

/// Context in which a command is applied; the same on every node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Context {
    /// Position of the command in the log. It increases with every command, even after a restore
    /// from a backup, so it can serve as a unique, ordered token. The index alone cannot: commands
    /// after a restore reuse the indexes of commands after the backup
    /// ([`recipes`](crate::guide::recipes)). The operations of a pack share one position, so number
    /// things with a counter in the state.
    pub position: Position,
    /// [Log time](crate::guide::guarantees#log-time) in milliseconds since 1970. It never goes
    /// back, and measures elapsed time. It can differ from the date after clocks were wrong.
    pub time_unix_ms: u64,
    /// Version of the command's encoding, as proposed.
    pub version: u32,
}

impl Context {
    /// Creates a context for testing a state machine.
    #[must_use]
    pub fn new(position: Position, time_unix_ms: u64, version: u32) -> Context {
        Context { position, time_unix_ms, version }
    }
}
