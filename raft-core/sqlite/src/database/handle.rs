//! The handle of a member whose commands are SQL.

use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::OptionFuture;
use raft_core::command::{IdempotencyKey, KeyedRequest, codec};
use raft_core::error::{CommandError, ProposeError};
use raft_core::leader::{Lead, LeaderTask};
use raft_core::{Answer, Node, Position, ReadLevel};
use rusqlite::{Connection, Params, ffi};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::changes::Changes;
use crate::database::call::{Call, Done, deposed};
use crate::database::command::Steps;
use crate::database::member::{Key, Member, Patience};
use crate::database::outcome::Outcome;
use crate::database::runner::Runner;
use crate::database::statement::{COMMAND_BYTES_MAX, Statement, join, sql, sql_many};
use crate::database::transaction::Transaction;
use crate::error::{Error, failure};
use crate::row::FromRow;
use crate::shared::lock;

/// Time for a call, unless the caller gives another. It outlasts several elections.
const TIMEOUT: Duration = Duration::from_secs(30);

/// A write takes its parameters at once, so that its future borrows none of them.
type Write<'a, T, E = Error> = Pin<Box<dyn Future<Output = Result<T, E>> + Send + 'a>>;

/// A replicated database that takes SQL, from a [`Service`](crate::Service). Cheap to clone. The
/// node halts when the last handle is dropped.
///
/// Every call works on any member. A write returns once it is on the disks of a majority. It is
/// applied once, even if the handle has to send it again to a new leader.
///
/// ```
/// # #[tokio::main]
/// # async fn main() -> anyhow::Result<()> {
/// use raft_core_sqlite::Service;
///
/// const SCHEMA: &str = "CREATE TABLE accounts (name TEXT UNIQUE, balance INTEGER)";
/// const BALANCE: &str = "SELECT balance FROM accounts WHERE name = 'Ada'";
///
/// let db = Service::new("bank", &[SCHEMA]).temporary().await?;
/// db.execute("INSERT INTO accounts VALUES ('Ada', 10)", ()).await?;
///
/// let left = db.write(|tx| {
///     let balance: i64 = tx.query_row(BALANCE, [], |row| row.get(0))?;
///     anyhow::ensure!(balance >= 4, "the balance is only {balance}");
///     tx.execute("UPDATE accounts SET balance = ? WHERE name = 'Ada'", [balance - 4])?;
///     Ok(balance - 4)
/// });
/// assert_eq!(left.await?, 6);
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Database {
    runner: Arc<Runner>,
    key: Option<Keyed>,
    /// `None` unless the caller has set one.
    timeout: Option<Duration>,
    /// Present in a job, whose writes belong to one term.
    lead: Option<Lead>,
    /// Whether the calls wait for a pending migration that does more than add.
    needs_migrations: bool,
}

#[derive(Clone, Copy)]
enum Keyed {
    /// The request consists of the statements and their values.
    Statements(IdempotencyKey),
    Request(KeyedRequest),
}

/// How a closure's value travels in the log.
struct Coding<T> {
    encode: fn(&T) -> Result<Vec<u8>, Error>,
    decode: fn(&[u8]) -> Result<T, Error>,
}

impl Database {
    pub(crate) fn new(member: Member) -> Database {
        Database::on(Arc::new(Runner::new(member)))
    }

    fn on(runner: Arc<Runner>) -> Database {
        Database { runner, key: None, timeout: None, lead: None, needs_migrations: true }
    }

    /// Runs a closure as one transaction, which is strictly serializable with all others.
    ///
    /// It runs on a blocking thread of this member, and sees its own writes. If it returns `Ok`,
    /// its statements are applied once on every member. **It may run more than once**: that happens
    /// if another write changes what it has read. So leave effects outside the database to the
    /// caller. It may spend two seconds outside SQLite, and its panic reaches the caller.
    ///
    /// # Errors
    /// The closure's own, after which nothing has changed, and those of any write. `E` can be this
    /// crate's [`Error`], anyhow's, or a type of yours that converts from both that and rusqlite's.
    pub fn write<T, E>(
        &self,
        transaction: impl FnMut(&Transaction<'_>) -> Result<T, E> + Send + 'static,
    ) -> Write<'_, T, E>
    where
        T: Send + 'static,
        E: From<Error> + Send + 'static,
    {
        if self.key.is_some() {
            let why = "a closure takes its key in `write_once`, which also keeps its value";
            return Box::pin(
                async move { Err(Error::from(failure(ffi::SQLITE_MISUSE, why)).into()) },
            );
        }
        self.run(None, transaction)
    }

    /// Works like [`write`](Database::write), for a request that a caller may repeat, at any member
    /// and after any error. Once the closure has been committed for this
    /// [key](raft_core::guide::guarantees#idempotency-keys), a repetition changes nothing, and gets
    /// the first value. An `Err` does not use the key up.
    ///
    /// `request` is what the caller has asked for, such as the body of its HTTP request. Another
    /// one under the same key is [refused](Error::is_key_reused). The value is stored in the log,
    /// so a later build must still be able to read it.
    pub fn write_once<T, E>(
        &self,
        key: impl Into<IdempotencyKey>,
        request: impl AsRef<[u8]>,
        transaction: impl FnMut(&Transaction<'_>) -> Result<T, E> + Send + 'static,
    ) -> Write<'_, T, E>
    where
        T: Serialize + DeserializeOwned + Send + 'static,
        E: From<Error> + Send + 'static,
    {
        let coding = Coding {
            encode: |value| Ok(codec::encode(value).map_err(CommandError::from)?),
            decode: |bytes| {
                let unreadable = |why| Error::UnreadableRow(failure(ffi::SQLITE_MISMATCH, why));
                codec::decode(bytes).map_err(unreadable)
            },
        };
        self.run(Some((KeyedRequest::new(key, request), coding)), transaction)
    }

    /// Runs a statement, and returns the number of rows that it has changed. The text may have
    /// several, which are one transaction.
    pub fn execute(&self, text: &str, parameters: impl Params) -> Write<'_, usize> {
        self.single(sql(text, parameters), |outcome| Ok(outcome.changed()))
    }

    /// Runs a statement for each row of parameters, as one transaction, and returns the number of
    /// changed rows. Its text is sent only once.
    pub fn execute_many<P: Params>(
        &self,
        text: &str,
        rows: impl IntoIterator<Item = P>,
    ) -> Write<'_, usize> {
        self.single(sql_many(text, rows), |outcome| Ok(outcome.changed()))
    }

    /// Runs one statement, and returns the first row of its `RETURNING`. If the statement has
    /// found no row, it fails with rusqlite's `QueryReturnedNoRows`. If its row does not fit `T`,
    /// the write stands, and the error is [`Error::UnreadableRow`].
    pub fn write_row<T: FromRow<Shape> + 'static, Shape: 'static>(
        &self,
        text: &str,
        parameters: impl Params,
    ) -> Write<'_, T> {
        self.single(sql(text, parameters), |outcome| {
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
        self.single(sql(text, parameters), Outcome::rows)
    }

    /// Runs all of the statements or none, and returns the outcome of each.
    pub fn transaction(
        &self,
        statements: impl IntoIterator<Item = Statement>,
    ) -> Write<'_, Vec<Outcome>> {
        let joined = join(statements);
        Box::pin(async move {
            let (steps, ends) = joined?;
            self.commit(steps, &ends).await
        })
    }

    /// Runs queries on a blocking thread. They see every write that had returned on any member
    /// before this call. Otherwise it works like
    /// [`SqliteNode::read_at`](crate::SqliteNode::read_at).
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
        let patience = self.patience();
        self.wait_for_schema(patience).await?;
        let timeout = (patience.left(), self.timeout.is_some());
        self.member().node.read_within(level, timeout, look).await
    }

    /// Returns a handle for one write that a caller may repeat, at any member and after any error.
    /// The write is applied once for this [key](raft_core::guide::guarantees#idempotency-keys), and
    /// returns its first outcome again. Other statements or values under that key are refused, so
    /// let SQL make fresh ids and times. A limit or [`Error::UnexpectedRows`] does not use it up.
    ///
    /// A closure takes its key in [`write_once`](Database::write_once) instead.
    #[must_use]
    pub fn with_key(&self, key: impl Into<IdempotencyKey>) -> Database {
        Database { key: Some(Keyed::Statements(key.into())), ..self.clone() }
    }

    /// Works like [`with_key`](Database::with_key), but compares what the caller has asked for,
    /// such as the body of its HTTP request. A repetition may then have other statements and
    /// values.
    #[must_use]
    pub fn with_request(
        &self,
        key: impl Into<IdempotencyKey>,
        request: impl AsRef<[u8]>,
    ) -> Database {
        Database { key: Some(Keyed::Request(KeyedRequest::new(key, request))), ..self.clone() }
    }

    /// Returns a handle whose calls wait for this long, in place of 30 seconds. A large write may
    /// run for a third of it. A read is ended at this timeout, whereas by default it only has to
    /// begin.
    #[must_use]
    pub fn with_timeout(&self, timeout: Duration) -> Database {
        Database { timeout: Some(timeout), ..self.clone() }
    }

    /// Follows the rows of these tables that any member changes from now on, including cascades and
    /// triggers. Subscribe first and then read, so that nothing falls between the two.
    pub fn changes(&self, tables: impl IntoIterator<Item = impl AsRef<str>>) -> Changes {
        let node = &self.member().node;
        let tables = tables.into_iter().map(|table| table.as_ref().to_owned()).collect();
        // The leader then tells this member of each commit at once.
        drop(self.node().subscribe(None));
        node.feed.subscribe(tables, node.progress.clone(), node.version())
    }

    /// Runs a job whenever this member leads, like [`Node::while_leading`]. Call it on every
    /// member.
    ///
    /// Two runs can overlap, because a leader that is cut off does not know it at once. But a write
    /// through the handle that a run is given is applied before all writes of later leaders, or
    /// fails and changes nothing.
    pub fn while_leading<F: Future<Output = ()> + Send + 'static>(
        &self,
        mut run: impl FnMut(Database) -> F + Send + 'static,
    ) -> LeaderTask {
        let (runner, timeout) = (Arc::downgrade(&self.runner), self.timeout);
        self.node().while_leading(move |lead| {
            let handle = |runner| Database { lead: Some(lead), timeout, ..Database::on(runner) };
            OptionFuture::from(runner.upgrade().map(handle).map(&mut run)).map(drop)
        })
    }

    /// Compares all rows of all members, as [`SqliteNode::compare`](crate::SqliteNode::compare).
    pub async fn compare(&self) -> Result<Position, Error> {
        self.member().node.compare(self.patience().left()).await
    }

    /// Answers a readiness probe, as [`SqliteNode::readiness`](crate::SqliteNode::readiness).
    pub fn readiness(&self) -> Result<(), String> {
        self.member().node.readiness()
    }

    /// Returns the number of the last migration that this member has applied.
    #[must_use]
    pub fn migrations(&self) -> u32 {
        self.member().node.migrations()
    }

    /// Returns the node, for its status, its membership and its shutdown.
    #[must_use]
    pub fn node(&self) -> &Node {
        self.member().node.node()
    }

    /// Returns a handle that works on the present schema, as an operator must to mend its data.
    #[cfg(feature = "operator")]
    pub(crate) fn for_operator(&self) -> Database {
        Database { needs_migrations: false, ..self.clone() }
    }

    pub(crate) fn member(&self) -> &Member {
        &self.runner.member
    }

    fn patience(&self) -> Patience {
        Patience::new(self.timeout.unwrap_or(TIMEOUT))
    }

    async fn wait_for_schema(&self, patience: Patience) -> Result<(), Error> {
        let Member { node, required_migration, .. } = self.member();
        node.wait_for_tables(patience.left()).await?;
        let number = if self.needs_migrations { *required_migration } else { 0 };
        node.wait_for_number(number, patience.left()).await
    }

    async fn call(&self, request: Option<KeyedRequest>) -> Result<Call<'_>, Error> {
        let patience = self.patience();
        if self.lead.as_ref().is_some_and(|lead| lead.lost().now_or_never().is_some()) {
            return Err(deposed());
        }
        self.wait_for_schema(patience).await?;

        let key = request.map(|request| Key { request, supersedes: None });
        let term = self.lead.as_ref().map(|lead| lead.token().term);
        Ok(Call { runner: &self.runner, key, term, patience })
    }

    fn single<T: 'static>(
        &self,
        Statement(steps): Statement,
        convert: fn(&Outcome) -> Result<T, Error>,
    ) -> Write<'_, T> {
        Box::pin(async move {
            let steps = steps?;
            let ends = [steps.list.len()];
            convert(&self.commit(steps, &ends).await?.pop().unwrap_or_default())
        })
    }

    /// `ends` has the number of the steps up to the end of each statement.
    async fn commit(&self, steps: Steps, ends: &[usize]) -> Result<Vec<Outcome>, Error> {
        let (bytes, limit) = (steps.least_bytes(), self.node().internal().max_entry_bytes());
        if bytes > limit {
            return Err(Error::Command(ProposeError::TooLarge { bytes, limit }.into()));
        }

        let request = self.key.map(|key| key.request(&steps)).transpose()?;
        let mut effects = match self.call(request).await?.list(steps).await {
            Ok(effects) => effects.into_iter(),
            Err(Error::UnexpectedRows { statement: step, rows }) => {
                let statement = ends.partition_point(|end| *end <= step);
                return Err(Error::UnexpectedRows { statement, rows });
            }
            Err(error) => return Err(error),
        };

        let mut start = 0;
        let mut outcome = |&end: &usize| {
            Outcome::of(effects.by_ref().take(end - std::mem::replace(&mut start, end)))
        };
        Ok(ends.iter().map(&mut outcome).collect())
    }

    fn run<T: Send + 'static, E: From<Error> + Send + 'static>(
        &self,
        keyed: Option<(KeyedRequest, Coding<T>)>,
        mut transaction: impl FnMut(&Transaction<'_>) -> Result<T, E> + Send + 'static,
    ) -> Write<'_, T, E> {
        let (request, coding) = keyed.unzip();
        let encode = coding.as_ref().map(|coding| coding.encode);
        let last_result = Arc::new(Mutex::new(None));
        let kept = Arc::clone(&last_result);
        let closure = Arc::new(Mutex::new(move |tx: &Transaction<'_>| {
            let mut value = None;
            *lock(&kept) = Some(catch_unwind(AssertUnwindSafe(|| {
                let result = transaction(tx)?;
                value = Some(encode.map_or(Ok(Vec::new()), |encode| encode(&result))?);
                Ok(result)
            })));
            value
        }));

        Box::pin(async move {
            let done = self.call(request).await?.closure(closure).await?;
            if let (Done::Committed { earlier_value: Some(value), .. }, Some(coding)) =
                (done, coding)
            {
                return Ok((coding.decode)(&value)?);
            }
            let result = lock(&last_result).take().expect("a closure ends only after it has run");
            result.unwrap_or_else(|panic| resume_unwind(panic))
        })
    }
}

impl Keyed {
    fn request(self, steps: &Steps) -> Result<KeyedRequest, CommandError> {
        let key = match self {
            Keyed::Statements(key) => key,
            Keyed::Request(request) => return Ok(request),
        };
        // A retry may reach a member of 0.2.0, or be compiled on another schema.
        let content = match steps.as_calls(COMMAND_BYTES_MAX) {
            Some(calls) => codec::encode(&calls)?,
            None => codec::encode(steps)?,
        };
        Ok(KeyedRequest::new(key, content))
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
