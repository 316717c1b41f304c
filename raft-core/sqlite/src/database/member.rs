//! What all handles of one member share: the node, the compiler and the session.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use raft_core::command::{KeyedRequest, TypedSession};
use raft_core::error::{CommandError, ProposeError, StopReason};
use raft_core::internal::{Level, Marks, Once};
use raft_core::{Answer, Position};
use tempfile::TempDir;
use tokio::sync::{OnceCell, Semaphore, oneshot};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, timeout};

use crate::database::command::{Command, Reply, Steps, Verdict, Write};
use crate::database::compiler::{Compilation, Compiler, Form};
use crate::database::execution::located;
use crate::database::machine::Statements;
use crate::error::Error;
use crate::file::File;
use crate::machine::{Input, new_seed};
use crate::node::SqliteNode;
use crate::shared::{Shared, lock};
use crate::store::Store;

/// Time between two looks whether all members can apply the present level.
const LEVEL_PAUSE: Duration = Duration::from_millis(50);

pub(crate) type Session = TypedSession<Store<Statements>>;

pub(crate) struct Member {
    pub(crate) node: SqliteNode<Statements>,
    pub(crate) compiler: Compiler,
    /// Number of the last migration that calls wait for.
    pub(crate) required_migration: u32,
    /// Lets one caller at a time take a blocking thread, to compile.
    preparing: Arc<Semaphore>,
    is_utc: bool,
    /// The first write opens it.
    session: OnceCell<Session>,
    /// Position of the last reply, which a follower may not have applied yet.
    last_reply: Mutex<Position>,
    /// What a temporary database ends with its last handle: its directory and its runtime.
    pub(crate) temporary: Option<(TempDir, oneshot::Sender<()>)>,
}

/// The time that a call has.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Patience {
    began: Instant,
    timeout: Duration,
}

#[derive(Clone, Copy)]
pub(crate) struct Key {
    pub(crate) request: KeyedRequest,
    /// The position of an earlier attempt that has not used the key up.
    pub(crate) supersedes: Option<Position>,
}

/// What the log has answered to one write.
pub(crate) struct Answered {
    pub(crate) position: Position,
    pub(crate) verdict: Verdict,
    /// Whether it is the verdict of an earlier command.
    pub(crate) is_replayed: bool,
    pub(crate) is_other_request: bool,
}

impl Patience {
    pub(crate) fn new(timeout: Duration) -> Patience {
        Patience { began: Instant::now(), timeout }
    }

    pub(crate) fn is_half_over(self) -> bool {
        self.began.elapsed() > self.timeout / 2
    }

    pub(crate) fn left(self) -> Duration {
        self.timeout.saturating_sub(self.began.elapsed())
    }
}

impl Member {
    pub(crate) fn new(node: SqliteNode<Statements>, file: File, required_migration: u32) -> Member {
        Member {
            node,
            is_utc: file.definition.is_utc(),
            compiler: Compiler::new(file),
            required_migration,
            preparing: Arc::new(Semaphore::new(1)),
            session: OnceCell::new(),
            last_reply: Mutex::default(),
            temporary: None,
        }
    }

    /// Fails once the node has stopped.
    pub(crate) fn shared(&self) -> Result<Arc<Shared>, Error> {
        let stopped = || ProposeError::Stopped { reason: StopReason::Halted, proposed: false };
        self.node.shared.upgrade().ok_or_else(|| Error::Command(stopped().into()))
    }

    /// Returns an ordinary write.
    pub(crate) fn write(&self, steps: Steps, term: Option<u64>) -> Write {
        let is_utc = self.is_utc;
        Write {
            steps,
            seed: new_seed(),
            is_utc,
            term,
            now_unix_ms: None,
            is_tried: false,
            closure: None,
        }
    }

    pub(crate) fn last_reply(&self) -> Position {
        *lock(&self.last_reply)
    }

    /// Returns whether every member can apply the commands of this release.
    pub(crate) fn has_level(&self) -> bool {
        self.node.node().internal().unable_to_apply(Level::PRESENT).is_empty()
    }

    pub(crate) async fn wait_for_level(&self, patience: Patience) -> Result<(), Error> {
        while !self.has_level() {
            if patience.left() < LEVEL_PAUSE {
                let unable = self.node.node().internal().unable_to_apply(Level::PRESENT);
                return Err(Error::NotMigrated(format!(
                    "this write needs 0.3.0 on every member, and the nodes {unable:?} are not \
                     known to have it; upgrade, start or remove them"
                )));
            }
            sleep(LEVEL_PAUSE).await;
        }
        Ok(())
    }

    /// Returns the number of the migration after which the statements have compiled, and the form
    /// of each text. During a rollout, those that do not may need one that is to come, and wait for
    /// it.
    pub(crate) async fn compile(
        self: &Arc<Member>,
        steps: &Arc<Steps>,
        patience: Patience,
    ) -> Result<(u32, Vec<Arc<Form>>), Error> {
        let migrations = self.node.migrations();
        let known = steps.texts.iter().map(|text| self.compiler.known(text, migrations));
        if let Some(forms) = known.collect() {
            return Ok((migrations, forms));
        }

        loop {
            let texts = Arc::clone(steps);
            let compiling =
                self.prepare(patience, move |member| member.compiler.compile(&texts.texts));
            let Compilation { migrations, forms } = Box::pin(compiling).await??;
            let (text, error) = match forms {
                Ok(forms) => return Ok((migrations, forms)),
                Err(failure) => failure,
            };
            let nth = steps.runs().position(|run| run.text as usize == text).unwrap_or(0);
            let error = located(&error, nth, steps.list.len());
            if migrations >= self.node.version() {
                return Err(error.into());
            }
            Box::pin(self.wait_for_migration_after(migrations, &error, patience)).await?;
        }
    }

    /// Waits for a migration, for a statement that has not compiled without it.
    pub(crate) async fn wait_for_migration_after(
        &self,
        migrations: u32,
        error: &rusqlite::Error,
        patience: Patience,
    ) -> Result<(), Error> {
        self.node.wait_for_number(migrations + 1, patience.left()).await.map_err(|why| {
            Error::NotMigrated(format!(
                "the write does not fit the present schema ({error}), and {why}"
            ))
        })
    }

    /// Runs work that precedes a proposal on a blocking thread.
    async fn prepare<T: Send + 'static>(
        self: &Arc<Member>,
        patience: Patience,
        work: impl FnOnce(&Member) -> T + Send + 'static,
    ) -> Result<T, Error> {
        let member = Arc::clone(self);
        let prepare = async {
            let permit = Arc::clone(&self.preparing).acquire_owned().await;
            spawn_blocking(move || (work(&member), permit).0).await
        };
        match timeout(patience.left(), prepare).await {
            Ok(done) => done.map_err(|error| Error::File(error.to_string())),
            Err(_) => Err(Error::Command(ProposeError::Overloaded.into())),
        }
    }

    /// Opens the session, or waits for the caller who does. No error leaves a write in doubt.
    pub(crate) async fn session(
        &self,
        patience: Duration,
    ) -> Result<Option<&Session>, CommandError> {
        if let Some(session) = self.session.get() {
            return Ok(Some(session));
        }
        let opening = self.session.get_or_try_init(|| self.node.open_session(patience));
        match timeout(patience, Box::pin(opening)).await {
            Ok(Ok(session)) => Ok(Some(session)),
            // A deletion needs less room than a session. Without one, it is sent only once.
            Ok(Err(CommandError::Propose(ProposeError::LowDisk))) => Ok(None),
            Ok(Err(error)) if !error.may_have_happened() => Err(error),
            _ => Err(ProposeError::NoLeader { detail: "no session was opened".into() }.into()),
        }
    }

    /// Proposes a command under its key, or else in the session. Returns an answer for each write.
    pub(crate) async fn propose(
        &self,
        input: Input<Command>,
        (key, session): (Option<Key>, Option<&Session>),
        marks: Marks,
        patience: Duration,
    ) -> Result<Vec<Answered>, CommandError> {
        let command = self.node.encode(&input)?;
        drop(input);
        let once = match (key, session) {
            (Some(key), _) => Once::UnderKey(key.request),
            (None, Some(session)) => Once::InSession(session.session()),
            (None, None) => Once::AtMost,
        };
        let marks = marks.superseding(key.and_then(|key| key.supersedes));
        let applied =
            self.node.node().internal().propose_marked(command, once, marks, patience).await?;

        let is_other_request = applied.is_same_request == Some(false);
        let Answer { position, value } = match applied.answer() {
            Ok(answer) => answer,
            // The reply to another request comes along only while it is small, as a refusal is.
            Err(_) if is_other_request => {
                return Err(ProposeError::KeyReused { position: applied.position }.into());
            }
            Err(error) => return Err(error.into()),
        };
        let mut last_reply = lock(&self.last_reply);
        *last_reply = position.max(*last_reply);

        let mut verdicts = Reply::verdicts(value);
        // A command without a write has only asked for its key.
        if verdicts.is_empty() {
            verdicts.push(Verdict::Lost);
        }
        let is_replayed = applied.replayed;
        let answered = |verdict| Answered { position, verdict, is_replayed, is_other_request };
        Ok(verdicts.into_iter().map(answered).collect())
    }
}
