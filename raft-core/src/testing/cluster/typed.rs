//! A cluster whose state machine is a value in memory.

use std::collections::BTreeMap;
use std::fmt::{self, Debug};
use std::ops::Deref;
use std::sync::{Arc, Mutex, PoisonError};

use raft_core_wire::member::NodeId;

use crate::testing::cluster::Cluster;
use crate::testing::cluster::plan::ClusterPlan;
use crate::typed::TypedNode;
use crate::typed::adapter::Adapter;
use crate::typed::shared::Shared;
use crate::typed::state_machine::StateMachine;

type States<S> = Arc<Mutex<BTreeMap<NodeId, Shared<S>>>>;

/// A [`Cluster`] with typed members.
pub struct TypedCluster<S> {
    cluster: Cluster,
    states: States<S>,
}

impl ClusterPlan {
    /// Works like [`start`](ClusterPlan::start) for a [`StateMachine`].
    ///
    /// ```
    /// use raft_core::testing::Cluster;
    /// # use raft_core::{Context, StateMachine};
    /// # #[derive(Clone, Default, serde::Serialize, serde::Deserialize)]
    /// # struct Counter(u64);
    /// # impl StateMachine for Counter {
    /// #     type Command = u64;
    /// #     type Reply = u64;
    /// #     fn apply(&mut self, amount: u64, _: &Context) -> u64 {
    /// #         self.0 = self.0.saturating_add(amount);
    /// #         self.0
    /// #     }
    /// # }
    /// # #[tokio::main]
    /// # async fn main() {
    ///
    /// let cluster = Cluster::of(3).start_typed::<Counter>().await;
    /// let timeout = cluster.timeout();
    /// let leader = cluster.leader().await;
    /// cluster.member(leader).propose(&2, timeout).await.unwrap();
    ///
    /// cluster.crash(leader).await;
    /// let next = cluster.leader().await;
    /// cluster.member(next).propose(&3, timeout).await.unwrap();
    ///
    /// cluster.start(leader).await;
    /// assert_eq!(cluster.agree_on_state(|counter| counter.0).await, 5);
    /// # }
    /// ```
    pub async fn start_typed<S: StateMachine>(self) -> TypedCluster<S> {
        let states = States::<S>::default();
        let kept = Arc::clone(&states);
        let cluster = self.start(move |id, _| {
            let (adapter, state) = Adapter::<S>::new();
            kept.lock().unwrap_or_else(PoisonError::into_inner).insert(id, state);
            adapter
        });
        TypedCluster { cluster: cluster.await, states }
    }
}

impl<S: StateMachine> TypedCluster<S> {
    /// Returns a member with typed commands and replies. Panics if it is not running.
    #[must_use]
    pub fn member(&self, id: NodeId) -> TypedNode<S> {
        TypedNode::new(self.cluster.node(id), self.state(id))
    }

    /// Waits for agreement, and asserts that `look` returns the same for the states of all running
    /// members. Panics with the first two values that differ.
    pub async fn agree_on_state<T: PartialEq + Debug>(&self, look: impl Fn(&S) -> T) -> T {
        let seen = |id| match self.state(id).look(&look) {
            Some(seen) => seen.value,
            None => panic!("member {id} panicked while it applied a command"),
        };
        self.cluster.agree_on(seen).await
    }

    fn state(&self, id: NodeId) -> Shared<S> {
        let state = self.states.lock().unwrap_or_else(PoisonError::into_inner).get(&id).cloned();
        state.unwrap_or_else(|| panic!("member {id} never started"))
    }
}

impl<S> Deref for TypedCluster<S> {
    type Target = Cluster;

    fn deref(&self) -> &Cluster {
        &self.cluster
    }
}

impl<S> Clone for TypedCluster<S> {
    fn clone(&self) -> TypedCluster<S> {
        TypedCluster { cluster: self.cluster.clone(), states: Arc::clone(&self.states) }
    }
}

impl<S> Debug for TypedCluster<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TypedCluster").field("cluster", &self.cluster).finish_non_exhaustive()
    }
}
