//! A client that encodes a service's commands and decodes its replies.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use raft_core_wire::answer::Answer;
use raft_core_wire::command::Command;
use raft_core_wire::error::CommandError;
use raft_core_wire::id::SessionId;
use raft_core_wire::key::IdempotencyKey;
use raft_core_wire::request::{self, KeyedAnswer, KeyedRequest};
use raft_core_wire::rpc::packer::Packer;
use raft_core_wire::rpc::session::propose_once;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::client::{Client, Session};
use crate::form::Form;

/// A client of a typed service (`StateMachine`) with commands of type `C` and replies of type `R`.
/// Cheap to clone; clones share connections.
///
/// `C` and `R` must be the members' own types, or types with the same encoding
/// ([`codec`](raft_core_wire::codec)). A command that the members would read wrong, or whose reply
/// this client would, fails with [`CommandError::Schema`] and is not sent.
pub struct TypedClient<C, R> {
    client: Client,
    form: Arc<Form<C, R>>,
}

/// A session of typed commands. Each command is applied once, however often it is sent, and returns
/// its first reply. Cheap to clone; clones share the [`Session`].
pub struct TypedSession<C, R> {
    session: Session,
    form: Arc<Form<C, R>>,
}

impl<C: Serialize, R: DeserializeOwned> TypedClient<C, R> {
    /// Creates a typed client over `client`. `version_of` returns the same as the service's
    /// `StateMachine::version_of`: the version that a member must support to read the command. It
    /// is 1 for a service whose command format has never changed.
    #[must_use]
    pub fn new(client: Client, version_of: fn(&C) -> u32) -> TypedClient<C, R> {
        TypedClient { form: Arc::new(Form::new(version_of, Some(client.clone()))), client }
    }

    /// Turns off the comparison with the members' types.
    #[must_use]
    pub fn unchecked(self) -> TypedClient<C, R> {
        TypedClient { form: Arc::new(Form::new(self.form.version_of, None)), ..self }
    }

    /// Proposes a command to the leader and waits until it is applied. The command is then on the
    /// disks of a majority.
    ///
    /// # Errors
    ///
    /// See [`CommandError`]; [`CommandError::may_have_happened`] returns whether the command may
    /// have been applied.
    pub async fn propose(&self, command: &C, timeout: Duration) -> Result<Answer<R>, CommandError> {
        let (command, timeout) = self.form.write(command, timeout).await?;
        self.form.read(self.client.propose(command, timeout).await)
    }

    /// Proposes commands together and returns the outcome of each, in order:
    /// [`Client::propose_batch`]. Commands that cannot be encoded are not proposed; the others are.
    pub async fn propose_batch(
        &self,
        commands: &[C],
        timeout: Duration,
    ) -> Vec<Result<Answer<R>, CommandError>> {
        let (written, timeout) = self.form.write_all(commands, timeout).await;
        let sound = written.iter().filter_map(|command| command.as_ref().ok().cloned());
        let mut applied = self.client.propose_batch(sound, timeout).await.into_iter();
        let outcome = |command: Result<Command, CommandError>| match command {
            Ok(_) => applied.next().map(|outcome| self.form.read(outcome)),
            Err(error) => Some(Err(error)),
        };
        written.into_iter().filter_map(outcome).collect()
    }

    /// Proposes the only command of a session named `key`. Sent again under the same key, by any
    /// client, it is applied once and returns its first reply. Another command under that key is
    /// refused. See [`Client::propose_once`].
    pub async fn propose_once(
        &self,
        key: impl Into<IdempotencyKey>,
        command: &C,
        timeout: Duration,
    ) -> Result<Answer<R>, CommandError> {
        let (command, timeout) = self.form.write(command, timeout).await?;
        let schema = self.client.caller.schema();
        let request = request::of_typed_command(key.into(), &command, schema.as_deref());
        self.form.read(propose_once(&self.client, request, command, timeout).await)
    }

    /// Proposes a command once for its key, and refuses another request under that key:
    /// [`Client::propose_request`].
    ///
    /// # Errors
    ///
    /// As [`TypedClient::propose`].
    pub async fn propose_request(
        &self,
        request: KeyedRequest,
        command: &C,
        timeout: Duration,
    ) -> Result<KeyedAnswer<R>, CommandError> {
        let (command, timeout) = self.form.write(command, timeout).await?;
        let outcome = self.client.propose_request(request, command, timeout).await;
        let replayed = outcome.as_ref().is_ok_and(|applied| applied.replayed);
        Ok(KeyedAnswer::new(self.form.read(outcome)?, replayed))
    }

    /// Opens a session, in which every command is applied exactly once: [`Client::open_session`].
    ///
    /// # Errors
    ///
    /// As [`TypedClient::propose`]. Opening is harmless to repeat.
    pub async fn open_session(
        &self,
        timeout: Duration,
    ) -> Result<TypedSession<C, R>, CommandError> {
        let session = self.client.open_session(timeout).await?;
        Ok(TypedSession { session, form: self.form.clone() })
    }

    /// Resumes an open session after a restart: [`Client::resume_session`].
    #[must_use]
    pub fn resume_session(&self, id: SessionId, next_sequence: u64) -> TypedSession<C, R> {
        let session = self.client.resume_session(id, next_sequence);
        TypedSession { session, form: self.form.clone() }
    }

    /// The underlying client, for read indexes and everything else that is not typed.
    #[must_use]
    pub fn client(&self) -> &Client {
        &self.client
    }
}

impl<C: Serialize, R: DeserializeOwned> TypedSession<C, R> {
    /// Proposes a command and sends it again until its reply arrives or the timeout
    /// expires: [`Session::propose`].
    pub async fn propose(&self, command: &C, timeout: Duration) -> Result<Answer<R>, CommandError> {
        let (command, timeout) = self.form.write(command, timeout).await?;
        self.form.read(self.session.propose(command, timeout).await)
    }

    /// The underlying session, with its id and the number of its next command.
    #[must_use]
    pub fn session(&self) -> &Session {
        &self.session
    }
}

impl<O, R> TypedClient<Vec<O>, Vec<R>>
where
    O: Serialize + Send + Sync + 'static,
    R: DeserializeOwned + Send + 'static,
{
    /// Opens a packer, with a session of its own, for a service whose commands are lists of
    /// operations with a reply for each. `timeout` is that of this call and of each operation;
    /// [`Packer::new`] explains `reply_bytes`.
    pub async fn open_packer(
        &self,
        reply_bytes: usize,
        timeout: Duration,
    ) -> Result<Packer<O, R>, CommandError> {
        let session = self.open_session(timeout).await?;
        Ok(Packer::new(reply_bytes, timeout, move |pack, left| {
            let session = session.clone();
            async move { session.propose(&pack, left).await }
        }))
    }
}

// Implemented by hand, because a derived `Clone` would require it of commands and replies too.
impl<C, R> Clone for TypedClient<C, R> {
    fn clone(&self) -> TypedClient<C, R> {
        TypedClient { client: self.client.clone(), form: self.form.clone() }
    }
}

impl<C, R> Clone for TypedSession<C, R> {
    fn clone(&self) -> TypedSession<C, R> {
        TypedSession { session: self.session.clone(), form: self.form.clone() }
    }
}

impl<C, R> fmt::Debug for TypedClient<C, R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("TypedClient").field(&self.client).finish()
    }
}

impl<C, R> fmt::Debug for TypedSession<C, R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("TypedSession").field(&self.session).finish()
    }
}
