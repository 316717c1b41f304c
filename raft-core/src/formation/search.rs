//! Addresses at which a round looks for other nodes.

use raft_core_net::discovery::{Candidate, Discovery, Source};

/// Waits for the lookups that a round has left without an answer. Returns `true` if there were any.
pub(super) async fn await_names(discovery: &Discovery) -> bool {
    let mut names = discovery.static_list.clone();
    names.extend(discovery.dns.iter().map(|alias| format!("{}:{}", alias.name, alias.port)));
    names.retain(|name| raft_core_net::lookup_problem(name).is_some());
    for name in &names {
        let _ = raft_core_net::resolve(name).await;
    }
    !names.is_empty()
}

pub(super) async fn candidates(discovery: &Discovery, sweep: bool) -> Vec<String> {
    let mut stages = discovery.stages();
    let mut found: Vec<Candidate> = Vec::new();
    let quick = Discovery { sweep: None, ..discovery.clone() };
    if !sweep {
        stages = quick.stages();
    }
    while let Some(more) = stages.next().await {
        found.extend(more);
    }
    let swept = found.iter().filter(|c| c.source == Source::Sweep).count();
    tracing::trace!(swept, "searched");
    found.into_iter().map(|candidate| candidate.address).collect()
}
