//! The embedder's handle of a node and its background tasks.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::OnceCell;

use crate::embedded::error::Error;
use crate::embedded::launch::Launched;
use crate::embedded::threads::NodeThreads;
use crate::exit::Replaced;
use crate::life::start::set_aside;

/// A node that forms or joins its cluster, makes its backups and answers the operator. Cheap to
/// clone. All that ends when the last clone is dropped, so keep one until [`stop`](Running::stop).
#[derive(Clone)]
#[must_use = "the node's tasks end when this is dropped"]
pub struct Running<N> {
    node: N,
    shared: Arc<Shared>,
}

struct Shared {
    launched: Launched,
    stop_wait: Duration,
    has_lingered: OnceCell<()>,
    _threads: NodeThreads,
}

impl<N> Running<N> {
    pub(super) fn new(
        node: N,
        launched: Launched,
        stop_wait: Duration,
        threads: NodeThreads,
    ) -> Self {
        let shared =
            Shared { launched, stop_wait, has_lingered: OnceCell::new(), _threads: threads };
        Running { node, shared: Arc::new(shared) }
    }

    /// Returns the handle with which the node was started.
    pub fn node(&self) -> &N {
        &self.node
    }

    /// Returns the metrics of the node and its backups, in the text format of Prometheus.
    #[must_use]
    pub fn metrics(&self) -> String {
        self.shared.launched.replica.metrics(|_| {})
    }

    /// Completes when your server should stop taking requests: if the node has failed, or once
    /// `signal` has completed and the quorum can spare the node. It waits at most `--stop-wait` for
    /// that. Then finish the requests in progress, and call [`stop`](Running::stop).
    pub fn until<S: Future>(&self, signal: S) -> impl Future<Output = ()> + use<N, S> {
        let shared = Arc::clone(&self.shared);
        async move {
            tokio::select! {
                _ = shared.launched.replica.ended() => {}
                _ = signal => {}
            }
            shared.linger().await;
            shared.launched.replica.stopping.cancel();
        }
    }

    /// Hands over leadership, and stops the node. It first waits for the quorum as
    /// [`until`](Running::until) does, unless that has done so.
    ///
    /// # Errors
    /// If the node had failed, or was removed or replaced. End the program with
    /// [`Error::exit_code`]. A replaced node joins again at its next start.
    pub async fn stop(self) -> Result<(), Error> {
        self.shared.linger().await;
        Box::pin(self.shared.stop()).await.map_err(Error)
    }
}

impl Shared {
    /// Goes on while the quorum needs this node. All calls share one wait.
    async fn linger(&self) {
        let replica = &self.launched.replica;
        let describe = || replica.describe();
        self.has_lingered.get_or_init(|| replica.linger(&describe, self.stop_wait)).await;
    }

    async fn stop(&self) -> anyhow::Result<()> {
        let replica = &self.launched.replica;
        let concluded = replica.conclude().await;
        if concluded.as_ref().is_err_and(|error| error.is::<Replaced>()) {
            set_aside(replica.program, replica.data_dir.clone()).await?;
        }
        concluded
    }
}

impl<N> fmt::Debug for Running<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Running").field(&self.shared.launched.replica.node).finish()
    }
}
