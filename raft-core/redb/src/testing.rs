//! raft-core's [test kit](raft_core::testing) for tables. Requires the cargo feature `testing`.

use std::collections::BTreeMap;
use std::fmt::{self, Debug};
use std::ops::Deref;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use raft_core::error::MachineError;
use raft_core::internal::testing::assert_replay_of;
use raft_core::membership::NodeId;
use raft_core::testing::{Cluster, ClusterPlan, MachineSuite, Random, assert_types};

use crate::machine::RedbMachine;
use crate::node::RedbNode;
use crate::reader::Reader;
use crate::store::Store;
use crate::types::types_of;

/// Creates a suite for `M`, like [`MachineSuite::typed`].
pub fn suite<M: RedbMachine>(
    command: impl FnMut(&mut Random) -> M::Command + 'static,
) -> MachineSuite {
    MachineSuite::of_protocol::<Store<M>, _>(
        |path| Store::<M>::new().directory(path),
        true,
        command,
    )
}

/// Works like [`raft_core::testing::assert_schema`].
#[track_caller]
pub fn assert_schema<M: RedbMachine>(path: impl AsRef<Path>) {
    assert_types(&types_of::<M>(), path);
}

/// Works like [`raft_core::testing::assert_replay`], and also reads a file that a state machine in
/// memory has recorded before its move to tables.
#[track_caller]
pub fn assert_replay<M: RedbMachine>(path: impl AsRef<Path>, commands: &[M::Command]) {
    assert_replay_of::<Store<M>, _>(|it| Store::<M>::new().directory(it), path.as_ref(), commands);
}

/// A [`Cluster`] whose members keep tables. They lie on the members' disks, so a simulated power
/// loss reaches them too.
pub struct RedbCluster<M> {
    cluster: Cluster,
    readers: Arc<Mutex<BTreeMap<NodeId, Reader<M>>>>,
}

impl<M: RedbMachine> RedbCluster<M> {
    /// Starts a cluster, as in `RedbCluster::of(Cluster::of(3), Store::<Stock>::new)`. `store`
    /// is called at each start of a member.
    pub async fn of(
        plan: ClusterPlan,
        store: impl Fn() -> Store<M> + Send + Sync + 'static,
    ) -> RedbCluster<M> {
        let readers = Arc::<Mutex<BTreeMap<_, _>>>::default();
        let kept = Arc::clone(&readers);
        let cluster = plan.start_on_disks(move |id, directory, disk| {
            let mut store = store().directory(directory);
            store.disk = Some(Arc::clone(disk));
            kept.lock().unwrap_or_else(PoisonError::into_inner).insert(id, store.reader());
            store
        });
        RedbCluster { cluster: cluster.await, readers }
    }

    /// Returns a member with typed commands, replies and tables. Panics if it is not running.
    #[must_use]
    pub fn member(&self, id: NodeId) -> RedbNode<M> {
        let node = self.cluster.node(id);
        let readers = self.readers.lock().unwrap_or_else(PoisonError::into_inner);
        RedbNode::attach(node, readers[&id].clone())
    }

    /// Waits for agreement, and asserts that `look` returns the same for the tables of all running
    /// members. Panics with the first two values that differ.
    pub async fn agree_on_state<T: PartialEq + Debug>(
        &self,
        look: impl Fn(&M) -> Result<T, MachineError>,
    ) -> T {
        let seen = |id| match self.member(id).reader().read(&look) {
            Ok(seen) => seen.value,
            Err(error) => panic!("failed to read the tables of member {id}: {error}"),
        };
        self.cluster.agree_on(seen).await
    }
}

impl<M> Deref for RedbCluster<M> {
    type Target = Cluster;

    fn deref(&self) -> &Cluster {
        &self.cluster
    }
}

impl<M> Debug for RedbCluster<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("RedbCluster").field(&self.cluster).finish()
    }
}
