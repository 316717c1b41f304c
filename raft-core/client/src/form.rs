//! Encodes typed commands and decodes their replies, if both match the members' types.

use std::marker::PhantomData;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use raft_core_wire::answer::{Answer, ReplyError};
use raft_core_wire::applied::Applied;
use raft_core_wire::codec::{self, Undecodable};
use raft_core_wire::command::Command;
use raft_core_wire::error::{CommandError, ProposeError};
use raft_core_wire::schema::{Schema, SchemaChange};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::time::Instant;

use crate::client::Client;

type Written = Result<Command, CommandError>;

/// Codec of commands `C` and replies `R`.
pub(crate) struct Form<C, R> {
    pub(crate) version_of: fn(&C) -> u32,
    /// Source of the members' types; `None` if they are not checked.
    client: Option<Client>,
    /// Last description whose replies `R` was found to read.
    matched: Mutex<Option<Arc<Schema>>>,
    reply: PhantomData<fn() -> R>,
}

impl<C: Serialize, R: DeserializeOwned> Form<C, R> {
    pub(crate) fn new(version_of: fn(&C) -> u32, client: Option<Client>) -> Form<C, R> {
        Form { version_of, client, matched: Mutex::default(), reply: PhantomData }
    }

    /// Encodes a command, and returns it with the rest of the timeout.
    pub(crate) async fn write(
        &self,
        command: &C,
        timeout: Duration,
    ) -> Result<(Command, Duration), CommandError> {
        match self.encode(command) {
            Ok(encoded) => Ok((encoded?, timeout)),
            Err(_) => {
                let left = Box::pin(self.reach_leader(timeout)).await;
                Ok((self.encode_finally(command, &left)?, left?))
            }
        }
    }

    /// Encodes commands, and returns them with the rest of the timeout.
    pub(crate) async fn write_all(
        &self,
        commands: &[C],
        timeout: Duration,
    ) -> (Vec<Written>, Duration) {
        if let Ok(encoded) = commands.iter().map(|command| self.encode(command)).collect() {
            return (encoded, timeout);
        }
        let left = Box::pin(self.reach_leader(timeout)).await;
        let encoded = commands.iter().map(|command| self.encode_finally(command, &left)).collect();
        (encoded, left.unwrap_or_default())
    }

    pub(crate) fn read(
        &self,
        outcome: Result<Applied, ProposeError>,
    ) -> Result<Answer<R>, CommandError> {
        let answer = outcome?.answer()?;
        // The reply may come from a member that was met during the call.
        self.schema().map_err(|change| ReplyError::Unreadable {
            position: answer.position,
            source: Undecodable::new(change.to_string()),
        })?;
        Ok(answer)
    }

    /// Encodes and checks a command. The result is an `Err` if a newer description may change it.
    fn encode(&self, command: &C) -> Result<Written, Written> {
        let version = (self.version_of)(command).max(1);
        let encoded = match codec::encode(command) {
            Ok(payload) => Ok(Command::new(payload).with_version(version)),
            Err(error) => return Ok(Err(error.into())),
        };
        let refused = |change| Err(CommandError::Schema(Box::new(change)));
        match self.schema().map_err(refused)? {
            Some(schema) if schema.version() < version => Err(encoded),
            Some(schema) => {
                schema.check_command(version, command).map_err(refused)?;
                // That check ends at a hand-written visitor, and this one does not.
                Ok(codec::encode_command(&schema, version, command)
                    .map_err(Into::into)
                    .and(encoded))
            }
            None => Ok(encoded),
        }
    }

    fn encode_finally(&self, command: &C, reached: &Result<Duration, ProposeError>) -> Written {
        let encoded = self.encode(command).unwrap_or_else(|doubtful| doubtful)?;
        reached.clone()?;
        Ok(encoded)
    }

    /// Connects to the leader, which may have been upgraded, and returns the rest of the timeout.
    async fn reach_leader(&self, timeout: Duration) -> Result<Duration, ProposeError> {
        let began = Instant::now();
        if let Some(client) = &self.client {
            let index = client.read_index(timeout).await;
            index.map_err(|error| ProposeError::NoLeader { detail: error.to_string() })?;
        }
        Ok(timeout.saturating_sub(began.elapsed()))
    }

    /// Returns the members' types, if they are known. Fails if `R` would read their replies wrong.
    fn schema(&self) -> Result<Option<Arc<Schema>>, SchemaChange> {
        let Some(schema) = self.client.as_ref().and_then(|client| client.caller.schema()) else {
            return Ok(None);
        };
        let mut matched = self.matched.lock().unwrap_or_else(PoisonError::into_inner);
        if !matched.as_ref().is_some_and(|matched| Arc::ptr_eq(matched, &schema)) {
            Schema::of_replies::<R>().check_replies(&schema)?;
            *matched = Some(Arc::clone(&schema));
        }
        Ok(Some(schema))
    }
}
