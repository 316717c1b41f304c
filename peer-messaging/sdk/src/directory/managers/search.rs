//! Discovery for the managers' client: stage by stage, and from the start again after the last
//! stage.

use raft_core_net::discovery::{Discovery, Stages};
use tokio::sync::Mutex;

use crate::log_target::LOG;

/// Search that starts again after its last stage: names may resolve to other addresses by then.
pub(crate) struct Search {
    discovery: Discovery,
    stages: Mutex<Option<Stages>>,
}

impl std::fmt::Debug for Search {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Search").field("discovery", &self.discovery).finish_non_exhaustive()
    }
}

impl Search {
    pub(crate) fn new(discovery: Discovery) -> Self {
        Self { discovery, stages: Mutex::new(None) }
    }

    /// Returns the addresses of the next stage that finds any. Returns `None` after the last stage;
    /// the next call then starts at the first stage again.
    pub(crate) async fn next(&self) -> Option<Vec<String>> {
        let mut stages = self.stages.lock().await;
        let running = stages.get_or_insert_with(|| self.discovery.stages());
        let found = running.next().await;
        if found.is_none() {
            *stages = None;
        }
        found.map(|found| found.into_iter().map(|candidate| candidate.address).collect())
    }

    /// Returns the reason why no manager is known.
    pub(crate) fn problem(&self) -> String {
        self.discovery.lookup_problem().unwrap_or_else(|| "no server address is known".into())
    }

    /// Saves the addresses that worked for the next start. If this fails, the next start is only
    /// slower.
    pub(crate) async fn remember(&self, addresses: Vec<String>) {
        if let Err(error) = self.discovery.remember(&addresses).await {
            tracing::warn!(
                target: LOG, %error,
                "failed to save the server's addresses; the next start may be slower. Check the \
                 profile's free space and permissions"
            );
        }
    }
}
