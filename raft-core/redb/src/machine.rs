//! The traits that an application implements.

use raft_core::Context;
use raft_core::command::codec::{self, Undecodable, Unencodable};
use raft_core::error::MachineError;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::stored::Stored;

/// Deterministic state machine on disk: a struct whose fields are all [`Table`](crate::Table)s or
/// [`Timers`](crate::Timers), and which derives `Serialize` and `Deserialize`.
///
/// It has the requirements of a [`StateMachine`](raft_core::StateMachine), and items of the same
/// name have the same meaning.
pub trait RedbMachine: Serialize + DeserializeOwned + 'static {
    /// Command that clients propose.
    type Command: Serialize + DeserializeOwned + Send + Sync + 'static;

    /// Reply that the proposer of a command receives.
    type Reply: Serialize + DeserializeOwned + Send + Sync + 'static;

    /// Newest version of commands and tables that this build can read; at least 1.
    const VERSION: u32 = 1;

    /// Digests of refused edits to override. Old data is then read with the new type, right or
    /// wrong.
    const ACCEPTED_CHANGES: &'static [&'static str] = &[];

    /// Whether an earlier version was a [`StateMachine`](raft_core::StateMachine) in memory. Set it
    /// in the version that [moves to tables](crate#from-memory-to-tables), and never change it
    /// afterwards. The tables are then strict from the first command on, as its maps were.
    const BEGAN_IN_MEMORY: bool = false;

    /// Applies a command. **Reject a command in the reply, before changing a table.** An error of
    /// your own stops the node, so return only those of the tables. These have the same
    /// [effect](crate::Table) if they are ignored.
    fn apply(
        &mut self,
        command: Self::Command,
        context: &Context,
    ) -> Result<Self::Reply, MachineError>;

    /// Returns the next log time, in milliseconds since 1970, at which the leader is to propose a
    /// command. It is asked after each batch, so read only the first row of a table whose keys
    /// begin with the time. The command can be repeated or outdated: `apply` must decide by
    /// [`Context::time_unix_ms`], and remove the rows that are due. The leader proposes at most 100
    /// a second, and fewer while the result stays the same. An error stops the node.
    fn next_wake_up(&self) -> Result<Option<(u64, Self::Command)>, MachineError> {
        Ok(None)
    }

    /// Returns whether a command only removes rows, so that it is accepted on a low disk.
    fn frees_space(_command: &Self::Command) -> bool {
        false
    }

    /// Returns the lowest version that a member must read to understand this command.
    fn version_of(_command: &Self::Command) -> u32 {
        Self::VERSION
    }

    /// Encodes a command with the type of the earlier version that
    /// [`version_of`](RedbMachine::version_of) has returned. `None` stands for the present type.
    fn encode_command(
        _version: u32,
        _command: &Self::Command,
    ) -> Result<Option<Vec<u8>>, Unencodable> {
        Ok(None)
    }

    /// Decodes a command of any version up to [`VERSION`](RedbMachine::VERSION). After an error,
    /// the command changes nothing.
    fn decode_command(_version: u32, bytes: &[u8]) -> Result<Self::Command, Undecodable> {
        codec::decode(bytes)
    }

    /// Converts the tables in a snapshot of an earlier version. Begin with [`Stored::tables`], and
    /// return its error. Tables that are not moved into the result are deleted. An error stops a
    /// node that needs the snapshot.
    fn decode_state(_version: u32, stored: &mut Stored<'_>) -> Result<Self, MachineError> {
        stored.tables()
    }
}

/// Answers the queries of remote clients, once [`Store::with_queries`](crate::Store::with_queries)
/// is set.
pub trait RedbQueries: RedbMachine {
    /// Question that clients send.
    type Query: DeserializeOwned + 'static;

    /// Answer that they receive.
    type Found: Serialize + DeserializeOwned + 'static;

    /// Answers a query. Commands go on meanwhile, but other queries wait, so limit its work.
    /// An error or a panic fails this query alone.
    fn query(&self, query: Self::Query) -> Result<Self::Found, MachineError>;
}
