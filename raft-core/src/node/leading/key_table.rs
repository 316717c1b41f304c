//! Lets the table of idempotency keys grow and shrink, unless an operator has set its limits.

use std::time::Duration;

use raft_core_wire::rpc::propose::deadline;
use telegraph_proto::raft::KeyLimits;
use tokio::time::sleep;

use crate::consensus::Engine;
use crate::consensus::sessions::keys::growth::Usage;
use crate::node::leading::lead::Lead;
use crate::node::leading::task::Leading;
use crate::types::entry_kind::EngineEntry;

/// Time between two looks at a table that is grown or nearly full.
const INTERVAL: Duration = Duration::from_millis(100);

/// Time after which a size that is not in force yet is chosen anew.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Runs until the node stops.
pub(crate) async fn run(leading: Leading) {
    // A cluster with few keys costs no read after an election.
    let mut usages = leading.forward.engine.key_usage();
    if usages.wait_for(Option::is_some).await.is_ok() {
        leading.run_each_time(Box::new(|lead| Box::pin(resize(lead)))).await;
    }
}

async fn resize(lead: Lead) {
    let engine = &lead.forward.engine;
    let mut usages = engine.key_usage();
    loop {
        let Ok(Some(usage)) = usages.wait_for(Option::is_some).await.map(|it| *it) else { return };
        if let Some(limits) = wanted(engine, usage).await {
            propose(&lead, limits).await;
        }
        sleep(INTERVAL).await;
    }
}

async fn wanted(engine: &Engine, usage: Usage) -> Option<KeyLimits> {
    let now_ms = engine.stamp().await.ok()?;
    // The next entry records this outage, in which the keys have not aged.
    let outage_ms = engine.serving_since(now_ms).saturating_sub(usage.log_time_ms);
    usage.wanted(now_ms.saturating_sub(outage_ms))
}

async fn propose(lead: &Lead, limits: KeyLimits) {
    let entry = EngineEntry::KeyLimits(limits).command();
    match lead.forward.propose_in_term(lead.token.term, entry, deadline(TIMEOUT)).await {
        Ok(_) => tracing::info!(keys = limits.keys, "the table of idempotency keys has a new size"),
        Err(error) => tracing::debug!(%error, "the table of idempotency keys was not resized"),
    }
}
