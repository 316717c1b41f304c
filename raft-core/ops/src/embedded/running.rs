//! The embedder's handle of a node and its background tasks.

use std::fmt;
use std::sync::Arc;

use crate::embedded::error::Error;
use crate::embedded::launch::Launched;

/// A node that forms or joins its cluster, makes its backups and answers the operator. Cheap to
/// clone. All that ends when the last clone is dropped, so keep one until [`stop`](Running::stop).
#[derive(Clone)]
#[must_use = "the node's tasks end when this is dropped"]
pub struct Running<N> {
    pub(super) node: N,
    pub(super) life: Arc<Launched>,
}

impl<N> Running<N> {
    /// Returns the handle with which the node was started.
    pub fn node(&self) -> &N {
        &self.node
    }

    /// Returns the metrics of the node and its backups, in the text format of Prometheus.
    #[must_use]
    pub fn metrics(&self) -> String {
        self.life.replica.metrics(|_| {})
    }

    /// Completes when your server should stop taking requests: if the node has failed, or once
    /// `signal` has completed and the quorum can spare the node. It waits at most `--stop-wait` for
    /// that. Then finish the requests in progress, and call [`stop`](Running::stop).
    pub fn until<S: Future>(&self, signal: S) -> impl Future<Output = ()> + use<N, S> {
        let life = Arc::clone(&self.life);
        async move {
            tokio::select! {
                _ = life.replica.ended() => {}
                _ = signal => {}
            }
            life.linger(report_delay).await;
            life.replica.stopping.cancel();
        }
    }

    /// Hands over leadership, and stops the node. It first waits for the quorum as
    /// [`until`](Running::until) does, unless that has done so.
    ///
    /// # Errors
    /// If the node had failed, or was removed or replaced. End the program with
    /// [`Error::exit_code`]. A replaced node joins again at its next start.
    pub async fn stop(self) -> Result<(), Error> {
        self.life.linger(report_delay).await;
        Box::pin(self.life.stop()).await.map_err(Error)
    }
}

fn report_delay() {
    tracing::warn!(
        "the stop waits while the quorum needs this node; bring the other voters back, or \
         let them catch up"
    );
}

impl<N> fmt::Debug for Running<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Running").field(&self.life.replica.node).finish()
    }
}
