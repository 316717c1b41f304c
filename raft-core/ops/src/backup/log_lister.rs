//! Lists the end of a node's history in the background, while `log_archive.rs` stores pieces.

use std::mem;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use raft_core::Node;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use crate::backup::archive::{Archive, TICK};
use crate::backup::continuity::own_history;
use crate::backup::history::History;
use crate::backup::piece::PieceName;
use crate::backup::store::Store;

pub(super) struct Lister {
    archive: Arc<Archive>,
    node: Node,
    running: Option<AbortOnDropHandle<Result<Option<History>>>>,
    /// The pieces that were stored since that listing began, and which it may therefore lack.
    stored: Vec<PieceName>,
    next: Option<Instant>,
    /// Pause after the last failure. It doubles, and is zero while listings succeed.
    pause: Duration,
    /// Since when listings have been useless for lack of a quorum.
    unchecked_since: Option<Instant>,
}

impl Lister {
    pub(super) fn new(archive: Arc<Archive>, node: Node) -> Lister {
        let next = Some(Instant::now());
        Lister {
            archive,
            node,
            running: None,
            stored: Vec::new(),
            next,
            pause: Duration::ZERO,
            unchecked_since: None,
        }
    }

    pub(super) fn is_failing(&self) -> bool {
        !self.pause.is_zero()
    }

    /// Gives up a listing that is outdated before it has ended, and asks for another.
    pub(super) fn restart(&mut self) {
        self.running = None;
        self.unchecked_since = None;
        self.list_within(Duration::ZERO);
    }

    pub(super) fn list_within(&mut self, pause: Duration) {
        let latest = Instant::now() + pause;
        self.next = Some(self.next.map_or(latest, |next| next.min(latest)));
    }

    pub(super) fn note(&mut self, piece: PieceName) {
        if self.running.is_some() {
            self.stored.push(piece);
        }
    }

    /// Begins a listing if one is due, and returns one that has ended. It never waits for one.
    pub(super) async fn poll(&mut self) -> Result<Option<History>> {
        if self.running.is_none() && self.next.take_if(|it| *it <= Instant::now()).is_some() {
            let listing = list(Arc::clone(&self.archive), self.node.clone());
            self.running = Some(AbortOnDropHandle::new(tokio::spawn(Box::pin(listing))));
            self.stored.clear();
        }
        let Some(ended) = self.running.take_if(|it| it.is_finished()) else { return Ok(None) };

        let listed = ended.await.unwrap_or_else(|panic| Err(panic.into()));
        if listed.is_err() {
            self.pause = (self.pause * 2).max(TICK).min(self.archive.retry_pause());
            self.list_within(self.pause);
        } else {
            self.pause = Duration::ZERO;
        }
        let Some(mut history) = listed? else {
            let waited = self.unchecked_since.get_or_insert_with(Instant::now).elapsed();
            self.list_within(self.archive.quorum_pause(waited));
            return Ok(None);
        };
        self.unchecked_since = None;

        let mut stored = mem::take(&mut self.stored);
        stored.retain(|it| it.history == history.id);
        history.add_pieces(stored);
        Ok(Some(history))
    }
}

/// Returns `None` if the history cannot be checked without a quorum.
async fn list(archive: Arc<Archive>, node: Node) -> Result<Option<History>> {
    let store = Store::open(&archive.schedule.directory)?;
    let mut inventory = archive.inventory(&store).await?;
    own_history(&store, &mut inventory, &archive.shared, &node, true).await
}
