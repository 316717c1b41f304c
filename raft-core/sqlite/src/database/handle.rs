//! The handle of a member whose commands are SQL.

use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use raft_core::command::{IdempotencyKey, KeyedRequest, TypedSession, codec};
use raft_core::error::{CommandError, ProposeError};
use raft_core::{Answer, Node, ReadLevel};
use rusqlite::{Connection, Params};
use tempfile::TempDir;
use tokio::sync::OnceCell;
use tokio::time::{Instant, timeout};

use crate::database::compiler::{Compiler, Verdict};
use crate::database::machine::{Call, Command, Compiled, Reply, Statements};
use crate::database::rows::{FromRow, Outcome};
use crate::database::statement::{Statement, sql};
use crate::error::Error;
use crate::file::File;
use crate::machine::Input;
use crate::node::SqliteNode;
use crate::store::Store;

/// Time for a call, unless the caller gives another. It outlasts several elections.
const TIMEOUT: Duration = Duration::from_secs(30);

/// A write takes its parameters at once, so that its future borrows none of them.
type Write<'a, T> = Pin<Box<dyn Future<Output = Result<T, Error>> + Send + 'a>>;

type Session = TypedSession<Store<Statements>>;

/// A replicated database that takes SQL, from a [`Service`](crate::Service). Cheap to clone. The
/// node halts when the last handle is dropped.
///
/// Every call works on any member. A write returns once it is on the disks of a majority. It is
/// applied once, even if the handle has to send it again to a new leader.
///
/// ```
/// # #[tokio::main]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use raft_core_sqlite::{Service, sql};
///
/// const SCHEMA: &str = "CREATE TABLE accounts (name TEXT UNIQUE, balance CHECK (balance >= 0))";
/// const ADD: &str = "UPDATE accounts SET balance = balance + ? WHERE name = ?";
/// const BALANCE: &str = "SELECT balance FROM accounts WHERE name = ?";
///
/// let db = Service::new("bank", &[SCHEMA]).temporary().await?;
/// db.execute("INSERT INTO accounts VALUES ('Ada', 10), ('Alan', 0)", ()).await?;
/// db.transaction([sql(ADD, (-4, "Ada")), sql(ADD, (4, "Alan"))]).await?;
///
/// let balance: i64 = db.read(|db| db.query_row(BALANCE, ["Ada"], |row| row.get(0))).await?;
/// assert_eq!(balance, 6);
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Database {
    member: Arc<Member>,
    key: Option<IdempotencyKey>,
    timeout: Duration,
}

struct Member {
    node: SqliteNode<Statements>,
    compiler: Compiler,
    /// The first write opens it.
    session: OnceCell<Session>,
    /// The directory of a temporary database.
    _scratch: Option<TempDir>,
}

impl Database {
    pub(crate) fn new(
        node: SqliteNode<Statements>,
        file: File,
        scratch: Option<TempDir>,
    ) -> Database {
        let compiler = Compiler::new(file);
        let member = Member { node, compiler, session: OnceCell::new(), _scratch: scratch };
        Database { member: Arc::new(member), key: None, timeout: TIMEOUT }
    }

    /// Runs one statement, and returns the number of rows that it has changed.
    pub fn execute(&self, text: &str, parameters: impl Params) -> Write<'_, usize> {
        self.write(sql(text, parameters), |outcome| Ok(outcome.changed()))
    }

    /// Runs one statement, and returns the first row of its `RETURNING`. If the statement has
    /// found no row, it fails with rusqlite's `QueryReturnedNoRows`. If its row does not fit `T`,
    /// the write stands, and the error is [`Error::UnreadableRow`].
    pub fn write_row<T: FromRow<Shape> + 'static, Shape: 'static>(
        &self,
        text: &str,
        parameters: impl Params,
    ) -> Write<'_, T> {
        self.write(sql(text, parameters), |outcome| {
            if outcome.changed() == 0 && outcome.rows.is_empty() {
                return Err(Error::Sqlite(rusqlite::Error::QueryReturnedNoRows));
            }
            outcome.row::<T, Shape>()
        })
    }

    /// Works like [`write_row`](Database::write_row), but returns any number of rows.
    pub fn write_rows<T: FromRow<Shape> + 'static, Shape: 'static>(
        &self,
        text: &str,
        parameters: impl Params,
    ) -> Write<'_, Vec<T>> {
        self.write(sql(text, parameters), Outcome::rows)
    }

    /// Runs all of the statements or none, and returns the outcome of each.
    pub fn transaction(
        &self,
        statements: impl IntoIterator<Item = Statement>,
    ) -> Write<'_, Vec<Outcome>> {
        let calls: Result<_, _> = statements.into_iter().map(|statement| statement.0).collect();
        Box::pin(async move { self.commit(calls?).await })
    }

    /// Runs queries on a blocking thread. They see every write that had returned on any member
    /// before this call. Otherwise it works like [`SqliteNode::read_at`].
    pub async fn read<T: Send + 'static>(
        &self,
        look: impl FnOnce(&Connection) -> rusqlite::Result<T> + Send + 'static,
    ) -> Result<T, Error> {
        Ok(self.read_at(ReadLevel::Linearizable, look).await?.value)
    }

    /// Reads at another level, such as one that needs no leader.
    pub async fn read_at<T: Send + 'static>(
        &self,
        level: ReadLevel,
        look: impl FnOnce(&Connection) -> rusqlite::Result<T> + Send + 'static,
    ) -> Result<Answer<T>, Error> {
        self.member.node.read_at(level, self.timeout, look).await
    }

    /// Returns a handle for one write that a caller may repeat, at any member and after any error.
    /// The write is applied once for this [key](raft_core::guide::guarantees#idempotency-keys), and
    /// returns its first outcome again. Other statements or values under that key are refused, so
    /// let SQL make fresh ids and times.
    #[must_use]
    pub fn with_key(&self, key: impl Into<IdempotencyKey>) -> Database {
        Database { key: Some(key.into()), ..self.clone() }
    }

    /// Returns a handle whose calls wait for this long, in place of 30 seconds.
    #[must_use]
    pub fn with_timeout(&self, timeout: Duration) -> Database {
        Database { timeout, ..self.clone() }
    }

    /// Answers a readiness probe, as [`SqliteNode::readiness`].
    pub fn readiness(&self) -> Result<(), String> {
        self.member.node.readiness()
    }

    /// Returns the number of the last migration that this member has applied.
    #[must_use]
    pub fn migrations(&self) -> u32 {
        self.member.node.migrations()
    }

    /// Returns the node, for its status, its membership and its shutdown.
    #[must_use]
    pub fn node(&self) -> &Node {
        self.member.node.node()
    }

    fn write<T: 'static>(
        &self,
        Statement(call): Statement,
        convert: fn(&Outcome) -> Result<T, Error>,
    ) -> Write<'_, T> {
        Box::pin(async move {
            let outcomes = self.commit(vec![call?]).await?;
            convert(outcomes.first().ok_or(rusqlite::Error::QueryReturnedNoRows)?)
        })
    }

    async fn commit(&self, calls: Vec<Call>) -> Result<Vec<Outcome>, Error> {
        let began = Instant::now();
        let left = || self.timeout.saturating_sub(began.elapsed());
        let Member { node, compiler, .. } = &*self.member;
        node.wait_for_tables(left()).await?;

        let mut migrations = node.migrations();
        if !compiler.knows(&calls, migrations) {
            migrations = Box::pin(self.member.compile(&calls, left())).await?;
        }
        let compiled = Compiled { migrations, sqlite: rusqlite::version_number() };

        // A retry may be compiled on another schema, so only the statements count for its key.
        let request =
            self.key.map(|key| codec::encode(&calls).map(|it| KeyedRequest::new(key, it)));
        let input = Input::seeded(Command::Transaction { calls, compiled });
        let reply = match request.transpose().map_err(CommandError::from)? {
            Some(request) => Box::pin(node.propose_request(request, input, left())).await?.value,
            None => self.member.propose(input, left()).await?,
        };
        Outcome::all_of(reply)
    }
}

impl Member {
    /// Proposes a write in this member's session.
    async fn propose(&self, input: Input<Command>, patience: Duration) -> Result<Reply, Error> {
        let began = Instant::now();
        let left = || patience.saturating_sub(began.elapsed());
        let session = match self.session.get() {
            Some(session) => Ok(session),
            None => Box::pin(self.open_session(patience)).await,
        };

        let Answer { position, value } = match session {
            Ok(session) => session.propose(&input, left()).await?,
            // A deletion needs less room than a session. Without one, it is sent only once.
            Err(CommandError::Propose(ProposeError::LowDisk)) => {
                return Ok(Box::pin(self.node.propose(input, left())).await?.value);
            }
            Err(error) => return Err(error.into()),
        };
        self.node.explained(position, value).await
    }

    /// Opens the session, or waits for the caller who does. No error leaves a write in doubt.
    async fn open_session(&self, patience: Duration) -> Result<&Session, CommandError> {
        let opening = self.session.get_or_try_init(|| self.node.open_session(patience));
        match timeout(patience, opening).await {
            Ok(Ok(session)) => Ok(session),
            Ok(Err(error)) if !error.may_have_happened() => Err(error),
            _ => Err(ProposeError::NoLeader { detail: "no session was opened".into() }.into()),
        }
    }

    /// Returns the number of the migration after which the statements have compiled. During a
    /// rollout, those that do not may need one that is to come, and so wait for it.
    async fn compile(&self, calls: &[Call], patience: Duration) -> Result<u32, Error> {
        let began = Instant::now();
        let left = || patience.saturating_sub(began.elapsed());
        loop {
            let Ok(verdict) = timeout(left(), self.compiler.compile(calls)).await else {
                return Err(Error::Command(ProposeError::Overloaded.into()));
            };
            let Verdict { migrations, error } = verdict?;
            let Some(error) = error else { return Ok(migrations) };
            if migrations >= self.node.version() {
                return Err(error.into());
            }

            if let Err(why) = self.node.wait_for_number(migrations + 1, left()).await {
                let text =
                    format!("the write does not fit the present schema ({error}), and {why}");
                return Err(Error::NotMigrated(text));
            }
        }
    }
}

impl AsRef<Node> for Database {
    fn as_ref(&self) -> &Node {
        self.node()
    }
}

impl fmt::Debug for Database {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Database").field(self.node()).finish()
    }
}
