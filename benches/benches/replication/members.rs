//! The cluster of a case, and the calls of its users.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::error::Error;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use raft_core::{Context, NodeBuilder, StateMachine, TypedNode};
use raft_core_benches::{Cluster, Counter, Timings, at_once, propose, start_counter_in_memory};
use serde::{Deserialize, Serialize};

use crate::case::{Case, DIRECTORY, Kind};

/// A timeout is a failure, not a figure.
const TIMEOUT: Duration = Duration::from_secs(60);

const IDEMPOTENCY_KEYS: u32 = 1_500_000;
const MAP_KEYS: u64 = 10_000;

#[derive(Clone, Default, Serialize, Deserialize)]
struct Map(BTreeMap<u64, String>);

impl StateMachine for Map {
    type Command = (u64, String);
    type Reply = bool;

    fn apply(&mut self, (key, value): (u64, String), _: &Context) -> bool {
        self.0.insert(key, value).is_some()
    }
}

pub(crate) struct Members {
    pub(crate) cluster: Cluster,
    case: Case,
    typed_leader: Option<TypedNode<Map>>,
}

impl Members {
    pub(crate) async fn start(case: Case) -> Result<Members, Box<dyn Error>> {
        let typed = RefCell::new(BTreeMap::new());
        let start = async |config, services| match case.kind {
            Kind::LogInMemory => start_counter_in_memory(config, services).await,
            Kind::Inline => NodeBuilder::from(config).start_on_disk(Counter::inline()).await,
            Kind::Typed => {
                let member = NodeBuilder::from(config).start::<Map>().await?;
                typed.borrow_mut().insert(member.status().node_id, member.clone());
                Ok(member.node().clone())
            }
            _ => NodeBuilder::from(config).start_on_disk(Counter::default()).await,
        };
        let starting =
            Cluster::start_apart(Path::new(DIRECTORY), case.plan, case.round_trip, start);
        let cluster = Box::pin(starting).await?;

        // Keys are kept for a third of the time, so the table also turns over. A full one limits
        // the rate to its size divided by that third.
        if case.kind == Kind::Keyed {
            let keep_for = (case.time / 3).max(Duration::from_secs(1));
            cluster.leader().set_key_limits(IDEMPOTENCY_KEYS, keep_for, TIMEOUT).await?;
        }

        let typed_leader = typed.take().remove(&cluster.leader().status().node_id);
        Ok(Members { cluster, case, typed_leader })
    }

    /// Lets each user propose that many commands, one after the other.
    pub(crate) async fn load(&self, rounds: u64) -> Timings {
        let Case { users, bytes, kind, time, .. } = self.case;
        if let Some(leader) = self.typed_leader.clone() {
            let put = move |_| {
                let leader = leader.clone();
                let command = (next_number() % MAP_KEYS, "7".repeat(bytes));
                async move {
                    leader.propose(&command, TIMEOUT).await.expect("the cluster is healthy");
                }
            };
            return at_once(users, rounds, put).await;
        }

        let command = Bytes::from(vec![7; bytes]);
        let node =
            if kind == Kind::OnFollower { self.cluster.follower() } else { self.cluster.leader() };
        if kind != Kind::Keyed {
            return propose(node, users, rounds, move || command.clone()).await;
        }

        let node = node.clone();
        let propose_once = move |_| {
            let node = node.clone();
            let command = command.clone();
            async move {
                let key = next_number().to_string();
                node.propose_once(&key, command, time + TIMEOUT).await.expect("keys expire");
            }
        };
        at_once(users, rounds, propose_once).await
    }

    /// Returns how often the leader has synced its log; 0 if that is in memory.
    pub(crate) fn syncs(&self) -> u64 {
        let page = self.cluster.leader().metrics();
        let count = page.lines().find_map(|line| line.strip_prefix("raft_wal_syncs_total "));
        count.map_or(0, |count| count.parse().expect("a counter is a number"))
    }

    pub(crate) fn term(&self) -> u64 {
        self.cluster.leader().status().term
    }
}

fn next_number() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    NEXT.fetch_add(1, Ordering::Relaxed)
}
