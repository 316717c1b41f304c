//! The handle of a running member.

use std::fmt;
use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;

use raft_core::command::{Handle, KeyedAnswer, KeyedRequest};
use raft_core::error::{CommandError, MachineError, StartError};
use raft_core::{Answer, Node, NodeBuilder, Position, ReadLevel};
use rusqlite::Connection;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::batch::Apply;
use crate::changes::Feed;
use crate::error::{Error, Rejected, UNREPLICATED};
use crate::machine::{Definition, Input, SqliteMachine};
use crate::pool::Pool;
use crate::progress::Progress;
use crate::shared::Shared;
use crate::store::Store;

/// Longest wait of a follower for its own rejection of a command, which only adds the text.
const TEXT_WAIT: Duration = Duration::from_secs(1);

/// Handle of a running member, from [`Store::start`]. Cheap to clone. The node halts when the last
/// handle is dropped.
///
/// It dereferences to a [`Handle`], which has sessions, batches, subscriptions and the [`Node`].
/// Its calls take an [`Input`], and return a [`Rejected`] within the reply. Every proposal first
/// waits for the migration that its command [needs](SqliteMachine::version_of).
pub struct SqliteNode<M> {
    handle: Handle<Store<M>>,
    pub(crate) progress: watch::Receiver<Progress>,
    /// It is gone once the node has stopped, so that the file is closed.
    pub(crate) shared: Weak<Shared>,
    pub(crate) feed: Arc<Feed>,
    pool: Arc<Pool>,
    /// Number of the last migration of this build.
    version: u32,
}

impl<M: SqliteMachine> Store<M> {
    /// Opens or creates the database at `path`, and starts the node like [`NodeBuilder::start`].
    /// Keep the file outside the data directory, and on a local disk. Also fails like
    /// [`open`](Store::open), and at the first start of a build whose new
    /// [migration](crate#migrations) fails on the data.
    pub async fn start(
        builder: NodeBuilder,
        path: impl AsRef<Path>,
    ) -> Result<SqliteNode<M>, StartError> {
        let path = path.as_ref().to_owned();
        Store::start_as(Definition::of::<M>(), Store::<M>::apply_entry, builder, path).await
    }

    pub(crate) async fn start_as(
        build: Definition,
        apply: Apply,
        builder: NodeBuilder,
        path: PathBuf,
    ) -> Result<SqliteNode<M>, StartError> {
        let opening = tokio::task::spawn_blocking(move || {
            // On a full disk, this releases the room that SQLite needs to open the file.
            builder.prepare()?;
            match Store::<M>::open_as(build, apply, &path) {
                Ok(store) => Ok((builder, store)),
                Err(Error::Unreplicated) => Err(StartError::ForeignStore(UNREPLICATED)),
                Err(error) => Err(MachineError::new(error).into()),
            }
        });
        let (builder, store) = opening.await.map_err(MachineError::new)??;

        let progress = store.progress.subscribe();
        let Shared { gate, disks, .. } = &*store.shared;
        let pool = Arc::new(Pool::new(store.file.clone(), Arc::clone(gate), Arc::clone(disks)));
        let shared = Arc::downgrade(&store.shared);
        let feed = Arc::clone(&store.feed);

        let node = Box::pin(builder.reads_through_node(true).start_on_disk(store)).await?;
        let handle = Handle::new(node);
        Ok(SqliteNode { handle, progress, shared, feed, pool, version: build.version() })
    }
}

impl<M: SqliteMachine> SqliteNode<M> {
    /// Proposes a command that does no harm twice, like [`Handle::propose`]. A rejection becomes an
    /// error, with SQLite's text.
    pub async fn propose(
        &self,
        command: impl Into<Input<M::Command>>,
        timeout: Duration,
    ) -> Result<Answer<M::Reply>, Error> {
        let input = command.into();
        let outcome = self.handle.propose(&input, timeout).await;
        let Answer { position, value } = outcome.map_err(|error| self.failure(error))?;
        Ok(Answer { position, value: self.explained(position, value).await? })
    }

    /// Proposes a command that is applied once for its key, like [`Handle::propose_request`].
    /// Otherwise it works like [`propose`](SqliteNode::propose).
    pub async fn propose_request(
        &self,
        request: KeyedRequest,
        command: impl Into<Input<M::Command>>,
        timeout: Duration,
    ) -> Result<KeyedAnswer<M::Reply>, Error> {
        let input = command.into();
        let outcome = self.handle.propose_request(request, &input, timeout).await;
        let KeyedAnswer { position, value, replayed, .. } =
            outcome.map_err(|error| self.failure(error))?;
        let value = self.explained(position, value).await?;
        Ok(KeyedAnswer::new(Answer { position, value }, replayed))
    }

    /// Reads linearizably, on any member; otherwise like [`read_at`](SqliteNode::read_at).
    pub async fn read<T: Send + 'static>(
        &self,
        timeout: Duration,
        look: impl FnOnce(&Connection) -> rusqlite::Result<T> + Send + 'static,
    ) -> Result<Answer<T>, Error> {
        self.read_at(ReadLevel::Linearizable, timeout, look).await
    }

    /// Runs `look` on a blocking thread, once the service has its tables and the database is as
    /// recent as `level` requires. `ReadLevel::AtLeast(Position::default())` asks no other member.
    ///
    /// `look` sees one position, cannot write, and delays no command. Its panic reaches the caller,
    /// and its statements are interrupted if the future is dropped. At most 16 reads run at a time.
    /// `timeout` includes the wait for a free thread, but not `look`.
    pub async fn read_at<T: Send + 'static>(
        &self,
        level: ReadLevel,
        timeout: Duration,
        look: impl FnOnce(&Connection) -> rusqlite::Result<T> + Send + 'static,
    ) -> Result<Answer<T>, Error> {
        self.read_within(level, (timeout, false), look).await
    }

    /// Compares all rows of all members at one position, and returns that. It reads the whole
    /// database on each, with pauses. A member that differs from a majority with the same build is
    /// fenced.
    ///
    /// # Errors
    /// [`Error::Comparison`] names the members and tables that differ from this member, and the
    /// members that have not taken part within `timeout`.
    pub async fn compare(&self, timeout: Duration) -> Result<Position, Error> {
        Box::pin(self.node().internal().compare_rows(timeout)).await.map_err(Error::Comparison)
    }

    /// Works like [`read_at`](SqliteNode::read_at). If `is_strict`, the timeout includes `look`.
    pub(crate) async fn read_within<T: Send + 'static>(
        &self,
        level: ReadLevel,
        (timeout, is_strict): (Duration, bool),
        look: impl FnOnce(&Connection) -> rusqlite::Result<T> + Send + 'static,
    ) -> Result<Answer<T>, Error> {
        let began = Instant::now();
        let left = || timeout.saturating_sub(began.elapsed());
        let at_least = self.node().wait_for_read(level, timeout).await?;
        self.wait_for_tables(left()).await?;

        let commits = self.progress.borrow().state.commits;
        let answer = self.pool.read(commits, (left(), is_strict), look).await?;
        Ok(Answer { position: answer.position.max(at_least), ..answer })
    }

    /// Works like [`Node::readiness`], and also fails until a new or imported service has had all
    /// its migrations. Later ones do not count, or a rolling upgrade could never go on.
    pub fn readiness(&self) -> Result<(), String> {
        let mut reasons = self.node().readiness().reasons();
        if !self.has_tables(&self.progress.borrow()) {
            reasons.push("tables: the service has not had all its migrations".into());
            reasons.extend(self.progress.borrow().obstacle.clone());
        }
        if reasons.is_empty() { Ok(()) } else { Err(format!("not ready ({})", reasons.join("; "))) }
    }

    /// Returns the number of the last migration that this member has applied. During a rolling
    /// upgrade, ask it before a read that needs a new table or column.
    #[must_use]
    pub fn migrations(&self) -> u32 {
        self.progress.borrow().state.migrated.number
    }

    /// Returns the number of the last migration of this build.
    pub(crate) fn version(&self) -> u32 {
        self.version
    }

    pub(crate) async fn wait_for_tables(&self, timeout: Duration) -> Result<(), Error> {
        self.wait_for_schema(timeout, |it| self.has_tables(it)).await
    }

    pub(crate) async fn wait_for_number(
        &self,
        number: u32,
        timeout: Duration,
    ) -> Result<(), Error> {
        self.wait_for_schema(timeout, |it| it.state.migrated.number >= number).await
    }

    fn has_tables(&self, progress: &Progress) -> bool {
        let migrated = progress.state.migrated;
        migrated.has_tables || migrated.number == self.version
    }

    async fn wait_for_schema(
        &self,
        timeout: Duration,
        holds: impl Fn(&Progress) -> bool,
    ) -> Result<(), Error> {
        match self.wait(timeout, holds).await {
            true => Ok(()),
            false => Err(Error::NotMigrated(self.pending_migration())),
        }
    }

    /// Adds what holds a migration back.
    fn failure(&self, error: CommandError) -> Error {
        match error {
            CommandError::NotMigrated { .. } => Error::NotMigrated(self.pending_migration()),
            other => other.into(),
        }
    }

    /// Returns whether the condition holds in time, and before the node stops.
    async fn wait(&self, timeout: Duration, holds: impl Fn(&Progress) -> bool) -> bool {
        if holds(&self.progress.borrow()) {
            return true;
        }
        let mut progress = self.progress.clone();
        matches!(tokio::time::timeout(timeout, progress.wait_for(holds)).await, Ok(Ok(_)))
    }

    fn pending_migration(&self) -> String {
        let obstacle = self.progress.borrow().obstacle.clone();
        obstacle.unwrap_or_else(|| {
            let (next, readiness) = (self.migrations() + 1, self.node().readiness());
            format!(
                "migration {next} has not been applied yet; it needs a leader, and a build that \
                 has it on every voter. This node is {readiness}"
            )
        })
    }

    async fn explained(
        &self,
        position: Position,
        reply: Result<M::Reply, Rejected>,
    ) -> Result<M::Reply, Error> {
        match reply {
            Ok(reply) => Ok(reply),
            Err(reason) => Err(self.rejection(position, reason).await),
        }
    }

    pub(crate) async fn rejection(&self, position: Position, reason: Rejected) -> Error {
        self.wait(TEXT_WAIT, |it| it.state.position >= position).await;
        let text = self.progress.borrow().texts.get(&position).cloned();
        Error::Rejected { reason, text }
    }
}

impl<M> Deref for SqliteNode<M> {
    type Target = Handle<Store<M>>;

    fn deref(&self) -> &Handle<Store<M>> {
        &self.handle
    }
}

impl<M> AsRef<Node> for SqliteNode<M> {
    fn as_ref(&self) -> &Node {
        self.handle.as_ref()
    }
}

impl<M> Clone for SqliteNode<M> {
    fn clone(&self) -> SqliteNode<M> {
        SqliteNode {
            handle: self.handle.clone(),
            progress: self.progress.clone(),
            shared: Weak::clone(&self.shared),
            feed: Arc::clone(&self.feed),
            pool: Arc::clone(&self.pool),
            version: self.version,
        }
    }
}

impl<M> fmt::Debug for SqliteNode<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SqliteNode").field(self.as_ref()).finish()
    }
}
