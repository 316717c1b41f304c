//! Client sessions: commands that are applied exactly once, however often they are sent.

mod retries;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use telegraph_proto::raft;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

use crate::command::Command;
use crate::error::ProposeError;
use crate::id::SessionId;
use crate::key::IdempotencyKey;
use crate::limits::SESSION_WINDOW;
use crate::request::KeyedRequest;
use crate::rpc::propose::{Propose, deadline, last_start, wire_command};
use crate::rpc::reply::Outcome;
use crate::rpc::session::retries::{Overload, settle};

/// A client session (Raft dissertation §6.3). Each command proposed in it is applied once, however
/// often it had to be sent, and returns the reply of that one application. This holds also after a
/// leader change or a restart of every member. Cheap to clone; clones share the session.
///
/// The replicated state keeps a session for 24 hours of log time after its last command, or for at
/// least five minutes if more than 131,072 sessions are open. A session does not need to be closed.
///
/// A session opened by `open_session` is reopened automatically under another id when it expires,
/// so it lasts as long as the program runs. For a session with a name chosen by the client, or a
/// resumed one, this would not be safe, because another process may have proposed the same commands
/// before. There, commands fail with [`ProposeError::SessionExpired`].
#[derive(Clone, Debug)]
pub struct Session<P> {
    proposer: P,
    origin: SessionOrigin,
    numbers: Arc<Numbers>,
}

/// Origin of a session, which determines whether others may have proposed in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SessionOrigin {
    /// Opened under a random id: only this handle has proposed in it.
    Ours,
    /// Opened under a name chosen by the client.
    Named,
    /// Resumed from an earlier handle, which may have sent the same commands.
    Resumed,
}

/// Sequence numbers of a session that are in use.
#[derive(Debug)]
struct Numbers {
    taken: Mutex<NumbersInUse>,
    /// Notified when a number is released.
    returned: Notify,
    /// Held while the session is reopened, which is done once for all waiting commands.
    reopening: tokio::sync::Mutex<()>,
}

#[derive(Debug)]
struct NumbersInUse {
    /// Session id.
    id: SessionId,
    next: u64,
    under_way: BTreeSet<u64>,
}

/// Sequence number of a command in flight; released when dropped.
struct Number<'a> {
    numbers: &'a Numbers,
    /// Session id at the time the number was taken.
    id: SessionId,
    sequence: u64,
    /// Lowest number whose reply was not received.
    lowest: u64,
}

/// Proposes a command under an idempotency key. Sent again, the command is applied once and returns
/// its first reply. Another request under a used key is refused.
pub async fn propose_request<P: Propose>(
    proposer: &P,
    request: KeyedRequest,
    command: Command,
    timeout: Duration,
) -> Outcome {
    unless_reused(propose_keyed(proposer, request, command, timeout, Overload::Wait).await)
}

/// Works like [`propose_request`], but reports a reply that is gone as any session does.
pub async fn propose_once<P: Propose>(
    proposer: &P,
    request: KeyedRequest,
    command: Command,
    timeout: Duration,
) -> Outcome {
    propose_request(proposer, request, command, timeout).await.map_err(as_in_session)
}

/// Works like [`propose_once`], but does not retry after [`ProposeError::Overloaded`].
pub async fn try_propose_once<P: Propose>(
    proposer: &P,
    request: KeyedRequest,
    command: Command,
    timeout: Duration,
) -> Outcome {
    unless_reused(try_propose_hashed(proposer, request, command, timeout).await)
        .map_err(as_in_session)
}

/// Works like [`try_propose_once`], and leaves it to the caller to judge `is_same_request`.
pub async fn try_propose_hashed<P: Propose>(
    proposer: &P,
    request: KeyedRequest,
    command: Command,
    timeout: Duration,
) -> Outcome {
    propose_keyed(proposer, request, command, timeout, Overload::Fail).await
}

/// Works like [`propose_request`], and leaves it to the caller to judge `is_same_request`.
pub async fn propose_hashed<P: Propose>(
    proposer: &P,
    request: KeyedRequest,
    command: Command,
    timeout: Duration,
) -> Outcome {
    propose_keyed(proposer, request, command, timeout, Overload::Wait).await
}

fn unless_reused(outcome: Outcome) -> Outcome {
    let applied = outcome?;
    match applied.is_same_request {
        Some(false) => Err(ProposeError::KeyReused { position: applied.position }),
        _ => Ok(applied),
    }
}

fn as_in_session(error: ProposeError) -> ProposeError {
    match error {
        ProposeError::ReplyNotKept { .. } => ProposeError::ReplyForgotten,
        other => other,
    }
}

async fn propose_keyed<P: Propose>(
    proposer: &P,
    KeyedRequest { key, hash, .. }: KeyedRequest,
    command: Command,
    timeout: Duration,
    overload: Overload,
) -> Outcome {
    let began = Instant::now();
    let session = raft::Session {
        client_id: key.session_id().into(),
        sequence: 1,
        lowest_unacknowledged: 1,
        is_key: true,
        request_hash: Some(hash),
        ..<_>::default()
    };
    let command = wire_command(command, Some(session));
    proposer.record(began, settle(proposer, &command, deadline(timeout), overload).await)
}

impl<P: Propose> Session<P> {
    fn new(proposer: &P, id: SessionId, next: u64, origin: SessionOrigin) -> Session<P> {
        Session { proposer: proposer.clone(), origin, numbers: Arc::new(Numbers::new(id, next)) }
    }

    /// Current id of the session, for resuming it. It changes when the session is reopened.
    #[must_use]
    pub fn id(&self) -> SessionId {
        self.numbers.taken().id
    }

    /// Sequence number of the next command. The session can be resumed with it once all proposals
    /// have returned.
    #[must_use]
    pub fn next_sequence(&self) -> u64 {
        self.numbers.taken().next
    }

    /// Proposes a command and retries after any failed attempt until there is a reply or `timeout`
    /// has passed. Up to 1,024 commands may be in flight at a time; further ones wait. Commands in
    /// flight are applied in any order.
    ///
    /// If this fails or is dropped, the command is abandoned: unless it is applied before a later
    /// command of this session, it never will be. [`ProposeError::may_have_happened`] returns
    /// whether the command may have been applied or may still be.
    pub async fn propose(&self, command: impl Into<Command>, timeout: Duration) -> Outcome {
        let (began, deadline) = (Instant::now(), deadline(timeout));
        let outcome = match self.numbers.take(last_start(began, deadline)).await {
            Some(number) => self.propose_as(&number, command.into(), deadline).await,
            None => Err(ProposeError::Overloaded),
        };
        self.proposer.record(began, outcome)
    }

    async fn propose_as(
        &self,
        number: &Number<'_>,
        command: Command,
        deadline: Instant,
    ) -> Outcome {
        let command = stamped(command, number.id, number.sequence, number.lowest);
        match settle(&self.proposer, &command, deadline, Overload::Wait).await {
            Err(ProposeError::SessionExpired { proposed: false }) => match self.origin {
                SessionOrigin::Ours => self.move_on(command, number, deadline).await,
                SessionOrigin::Named => Err(ProposeError::SessionExpired { proposed: false }),
                SessionOrigin::Resumed => Err(ProposeError::SessionExpired { proposed: true }),
            },
            outcome => outcome,
        }
    }

    /// Proposes a command in the reopened session. The command was certainly not applied, because
    /// its session had expired. Commands that may have been applied in the old session keep the old
    /// id, so the new session never applies them again.
    async fn move_on(
        &self,
        mut command: raft::Command,
        number: &Number<'_>,
        deadline: Instant,
    ) -> Outcome {
        let id = self.reopened(number, deadline).await;
        // After any of these failures, the command was not proposed again.
        let id = id.map_err(|_| ProposeError::SessionExpired { proposed: false })?;
        if let Some(session) = &mut command.session {
            session.client_id = id.into();
        }
        settle(&self.proposer, &command, deadline, Overload::Wait).await
    }

    /// Returns the id of the session that replaced the one of `number`, and opens it if necessary.
    async fn reopened(
        &self,
        number: &Number<'_>,
        deadline: Instant,
    ) -> Result<SessionId, ProposeError> {
        let reopening = timeout_at(deadline, self.numbers.reopening.lock());
        let _reopening = reopening.await.map_err(|_| ProposeError::Overloaded)?;
        let current = self.id();
        if current != number.id {
            return Ok(current);
        }
        let id = self.proposer.random_id()?;
        open(&self.proposer, id, number.lowest, deadline).await?;
        self.numbers.taken().id = id;
        Ok(id)
    }
}

/// Opens a new session under a random id.
pub async fn open_session<P: Propose>(
    proposer: &P,
    timeout: Duration,
) -> Result<Session<P>, ProposeError> {
    let id = proposer.random_id()?;
    open(proposer, id, 1, deadline(timeout)).await?;
    Ok(Session::new(proposer, id, 1, SessionOrigin::Ours))
}

/// Opens a session under a name.
pub async fn open_session_as<P: Propose>(
    proposer: &P,
    key: IdempotencyKey,
    timeout: Duration,
) -> Result<Session<P>, ProposeError> {
    let id = key.session_id();
    open(proposer, id, 1, deadline(timeout)).await?;
    Ok(Session::new(proposer, id, 1, SessionOrigin::Named))
}

/// Returns a handle of the same session that takes another way to the leader.
#[must_use]
pub fn through<P, Q>(session: &Session<P>, proposer: Q) -> Session<Q> {
    Session { proposer, origin: session.origin, numbers: Arc::clone(&session.numbers) }
}

/// Resumes a session at the number `next_sequence`, at least 1.
#[must_use]
pub fn resume_session<P: Propose>(proposer: &P, id: SessionId, next_sequence: u64) -> Session<P> {
    Session::new(proposer, id, next_sequence.max(1), SessionOrigin::Resumed)
}

impl Numbers {
    fn new(id: SessionId, next: u64) -> Numbers {
        let taken = Mutex::new(NumbersInUse { id, next, under_way: BTreeSet::new() });
        Numbers { taken, returned: Notify::new(), reopening: tokio::sync::Mutex::default() }
    }

    fn taken(&self) -> MutexGuard<'_, NumbersInUse> {
        // No panic can occur between two related changes.
        self.taken.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes the next number once the window allows it; `None` at the deadline.
    async fn take(&self, deadline: Instant) -> Option<Number<'_>> {
        loop {
            // `notify_waiters` also reaches a future that was created before it and not yet polled.
            let returned = self.returned.notified();
            if let Some(number) = self.try_take() {
                return Some(number);
            }
            timeout_at(deadline, returned).await.ok()?;
        }
    }

    fn try_take(&self) -> Option<Number<'_>> {
        let mut taken = self.taken();
        let sequence = taken.next;
        let lowest = taken.under_way.first().copied().unwrap_or(sequence);
        if sequence.saturating_sub(lowest) >= SESSION_WINDOW {
            return None;
        }
        taken.next = sequence.saturating_add(1);
        taken.under_way.insert(sequence);
        Some(Number { numbers: self, id: taken.id, sequence, lowest })
    }
}

impl Drop for Number<'_> {
    fn drop(&mut self) {
        self.numbers.taken().under_way.remove(&self.sequence);
        self.numbers.returned.notify_waiters();
    }
}

/// Opens a session whose first number is `lowest`.
async fn open<P: Propose>(
    proposer: &P,
    id: SessionId,
    lowest: u64,
    deadline: Instant,
) -> Result<(), ProposeError> {
    let opening = stamped(Command::new(Bytes::new()), id, 0, lowest);
    settle(proposer, &opening, deadline, Overload::Wait).await.map(drop)
}

fn stamped(
    command: Command,
    id: SessionId,
    sequence: u64,
    lowest_unacknowledged: u64,
) -> raft::Command {
    let client_id = id.into();
    let session = raft::Session { client_id, sequence, lowest_unacknowledged, ..<_>::default() };
    wire_command(command, Some(session))
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use crate::applied::Applied;
    use crate::position::Position;
    use crate::stop_reason::StopReason;

    use super::retries::honest;
    use super::*;

    const LONG: Duration = Duration::from_secs(60);

    /// A way to a leader that replies as scripted, and then applies everything.
    #[derive(Clone, Debug, Default)]
    struct Script {
        errors: Arc<Mutex<VecDeque<ProposeError>>>,
        sent: Arc<Mutex<Vec<raft::Session>>>,
    }

    impl Script {
        fn new(errors: impl IntoIterator<Item = ProposeError>) -> Script {
            let script = Script::default();
            script.errors.lock().unwrap().extend(errors);
            script
        }

        /// Sequence numbers of all commands that were sent.
        fn sequences(&self) -> Vec<u64> {
            self.sent.lock().unwrap().iter().map(|session| session.sequence).collect()
        }
    }

    impl Propose for Script {
        async fn attempt(&self, command: raft::Command, _: Instant) -> Outcome {
            self.sent.lock().unwrap().push(command.session.unwrap());
            let applied = Applied::new(Position::default(), command.payload, false);
            self.errors.lock().unwrap().pop_front().map_or(Ok(applied), Err)
        }

        fn random_id(&self) -> Result<SessionId, ProposeError> {
            Ok([self.sent.lock().unwrap().len() as u8; 16].into())
        }

        fn record(&self, _: Instant, outcome: Outcome) -> Outcome {
            outcome
        }
    }

    fn unknown() -> ProposeError {
        ProposeError::Timeout { detail: "lost".to_owned() }
    }

    fn expired() -> ProposeError {
        ProposeError::SessionExpired { proposed: false }
    }

    #[tokio::test(start_paused = true)]
    async fn a_command_is_sent_again_under_its_number_until_its_outcome_is_certain() {
        let script = Script::default();
        let session = open_session(&script, LONG).await.unwrap();
        let no_leader = ProposeError::NoLeader { detail: String::new() };
        *script.errors.lock().unwrap() = [unknown(), ProposeError::Overloaded, no_leader].into();
        assert_eq!(session.propose("command", LONG).await.unwrap().reply, "command");
        assert_eq!(script.sequences(), [0, 1, 1, 1, 1]);
        *script.errors.lock().unwrap() = [ProposeError::LowDisk].into();
        let error = session.propose("command", LONG).await.unwrap_err();
        assert!(matches!(error, ProposeError::LowDisk), "{error}");
        assert_eq!(script.sequences().last(), Some(&2));
    }

    #[tokio::test(start_paused = true)]
    async fn a_command_that_may_have_been_applied_stays_in_its_expired_session() {
        let script = Script::default();
        let session = open_session(&script, LONG).await.unwrap();
        let old = session.id();
        *script.errors.lock().unwrap() = [unknown(), expired()].into();
        let error = session.propose("command", LONG).await.unwrap_err();
        assert!(matches!(error, ProposeError::SessionExpired { proposed: true }), "{error}");
        assert_eq!(session.id(), old);
        *script.errors.lock().unwrap() = [expired()].into();
        session.propose("command", LONG).await.unwrap();
        assert_ne!(session.id(), old, "it was certainly not applied, and moves on");
        assert_eq!(script.sequences(), [0, 1, 1, 2, 0, 2]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_session_that_others_may_have_used_is_not_reopened() {
        let script = Script::new([expired(), expired()]);
        let resumed = resume_session(&script, [7; 16].into(), 3);
        let error = resumed.propose("command", LONG).await.unwrap_err();
        assert!(matches!(error, ProposeError::SessionExpired { proposed: true }), "{error}");
        let named = Session::new(&script, [8; 16].into(), 1, SessionOrigin::Named);
        let error = named.propose("command", LONG).await.unwrap_err();
        assert!(matches!(error, ProposeError::SessionExpired { proposed: false }), "{error}");
        assert_eq!(script.sequences(), [3, 1]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_command_with_a_key_opens_no_session_and_is_sent_again_only_without_a_reply() {
        let script = Script::new([unknown()]);
        let request = KeyedRequest::new([7; 16], "request");
        let applied = propose_once(&script, request, Command::new("command"), LONG).await.unwrap();
        assert_eq!(applied.reply, "command");
        assert_eq!(script.sequences(), [1, 1]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_command_that_is_always_refused_is_sent_ever_more_rarely_until_its_deadline() {
        let script = Script::new(vec![ProposeError::Overloaded; 1000]);
        let error = open_session(&script, LONG).await.unwrap_err();
        assert!(matches!(error, ProposeError::Overloaded), "{error}");
        assert!((100..200).contains(&script.sequences().len()));
    }

    #[test]
    fn numbers_rise_and_the_lowest_one_under_way_is_named() {
        let numbers = Numbers::new([0; 16].into(), 1);
        let first = numbers.try_take().unwrap();
        let second = numbers.try_take().unwrap();
        assert_eq!((first.sequence, first.lowest), (1, 1));
        assert_eq!((second.sequence, second.lowest), (2, 1));
        drop(first);
        let third = numbers.try_take().unwrap();
        assert_eq!((third.sequence, third.lowest), (3, 2));
        drop((second, third));
        assert_eq!(numbers.try_take().unwrap().lowest, 4);
    }

    #[tokio::test(start_paused = true)]
    async fn a_window_that_is_full_opens_when_its_lowest_number_is_given_back() {
        let numbers = Numbers::new([0; 16].into(), 1);
        let mut held: Vec<_> = (0..SESSION_WINDOW).map(|_| numbers.try_take().unwrap()).collect();
        assert!(numbers.take(Instant::now() + LONG).await.is_none());
        drop(held.pop());
        assert!(numbers.try_take().is_none(), "the lowest one is still under way");
        let deadline = Instant::now() + LONG;
        let (taken, ()) = tokio::join!(numbers.take(deadline), async { drop(held.remove(0)) });
        assert_eq!(taken.unwrap().sequence, SESSION_WINDOW + 1);
    }

    #[test]
    fn what_an_earlier_attempt_may_have_done_is_never_denied() {
        let certain = || {
            let stopped = StopReason::Halted;
            [
                ProposeError::NoLeader { detail: String::new() },
                ProposeError::Overloaded,
                ProposeError::NotLeader { leader: None },
                ProposeError::TooLarge { bytes: 2, limit: 1 },
                ProposeError::VersionNotReadable { version: 2, by: vec![1] },
                ProposeError::SessionExpired { proposed: false },
                ProposeError::Stopped { reason: stopped, proposed: false },
            ]
        };
        let earlier = || Some("lost".to_owned());
        assert!(certain().into_iter().all(|error| !honest(error, None).may_have_happened()));
        assert!(certain().into_iter().all(|error| honest(error, earlier()).may_have_happened()));
        for unsure in [unknown(), ProposeError::ReplyForgotten] {
            assert!(honest(unsure, None).may_have_happened());
        }
    }
}
