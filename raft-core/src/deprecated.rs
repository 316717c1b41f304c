//! Items of earlier releases, kept so that their programs still compile.
//!
//! Moved items and enums are re-exported, although the compiler warns only of aliases. An alias
//! would be ambiguous between two glob imports, and variants cannot be imported through one.

use std::time::Duration;

use raft_core_types::position::Position;

use crate::builder::NodeBuilder;
use crate::config::Config;
use crate::node::Node;
use crate::state_machine::{RecordChanges, SnapshotWriter};
use crate::typed::TypedNode;
use crate::types::applied_command::AppliedCommand;
use crate::types::read_level::ReadLevel;

#[doc(hidden)]
#[deprecated(note = "use the module `command`")]
pub use crate::command::{Session, Subscription, TypedSession, codec};
#[doc(hidden)]
#[deprecated(note = "use the module `error`")]
pub use crate::error::{
    BootstrapError, ChangeError, CommandError, ConfigError, MachineError, OperatorError,
    ProposeError, ReadError, StartError, StopReason, SubscriptionError,
};
#[doc(hidden)]
#[deprecated(note = "use the module `membership`")]
pub use crate::membership::{
    Assembly, Member, MemberRecord, Members, NodeId, Role, cluster_id, discovery,
};
#[doc(hidden)]
#[deprecated(note = "use the module `state_machine`")]
pub use crate::state_machine::{Entry, OnDiskStateMachine, Records};
#[doc(hidden)]
#[deprecated(note = "use the module `offline::error`")]
pub use crate::storage::offline::error::BackupError;

#[doc(hidden)]
#[deprecated(note = "use `TypedNode`")]
pub type Replicated<M> = TypedNode<M>;

#[doc(hidden)]
#[deprecated(note = "use `command::AppliedCommand`")]
pub type Change = AppliedCommand;

#[doc(hidden)]
#[deprecated(note = "use `state_machine::SnapshotWriter`")]
pub type Image = SnapshotWriter;

#[doc(hidden)]
#[deprecated(note = "use `state_machine::RecordChanges`")]
pub type RecordsFor<'a> = RecordChanges<'a>;

#[doc(hidden)]
#[deprecated(note = "use `NodeBuilder::prepare`")]
pub fn prepare_data_dir(config: &Config) -> Result<[u8; 16], StartError> {
    Ok(*NodeBuilder::from(config.clone()).prepare()?.as_bytes())
}

impl Node {
    #[doc(hidden)]
    #[deprecated(note = "use `wait_for_read`")]
    pub async fn read(&self, level: ReadLevel, limit: Duration) -> Result<Position, ReadError> {
        self.wait_for_read(level, limit).await
    }

    #[doc(hidden)]
    #[deprecated(note = "use `wait_for_read` with `ReadLevel::Linearizable`")]
    pub async fn read_barrier(&self, limit: Duration) -> Result<Position, ReadError> {
        self.wait_for_read(ReadLevel::Linearizable, limit).await
    }
}

#[cfg(feature = "testing")]
pub(crate) mod testing {
    use std::sync::Arc;
    use std::time::Duration;

    use raft_core_types::member::NodeId;
    use tonic::service::Routes;

    use crate::config::Config;
    use crate::error::StartError;
    use crate::node::Node;
    use crate::state_machine::OnDiskStateMachine;
    use crate::testing::{Cluster, ClusterPlan, Environment, Law, LogOpener};

    #[doc(hidden)]
    #[deprecated(note = "use `LogStats::sync`, which has its own bounds")]
    pub const SYNC_BUCKET_MICROS: [u64; 11] =
        [100, 200, 400, 800, 1_600, 3_200, 6_400, 12_800, 25_600, 102_400, 1_000_000];

    #[doc(hidden)]
    #[deprecated(note = "use `NodeBuilder::environment`")]
    pub async fn start<M: OnDiskStateMachine>(
        config: Config,
        machine: M,
        services: Routes,
        environment: Environment,
    ) -> Result<Node, StartError> {
        Node::start_with(config, Box::new(machine), services, environment).await
    }

    impl Cluster {
        #[doc(hidden)]
        #[deprecated(note = "use `timeout`")]
        #[must_use]
        pub fn patience(&self) -> Duration {
            self.timeout()
        }
    }

    impl ClusterPlan {
        #[doc(hidden)]
        #[deprecated(note = "use `timeout`")]
        #[must_use]
        pub fn patience(self, patience: Duration) -> ClusterPlan {
            self.timeout(patience)
        }

        #[doc(hidden)]
        #[deprecated(note = "use `environment`")]
        #[must_use]
        pub fn wrap_logs(
            self,
            wrap: impl Fn(NodeId, Arc<dyn LogOpener>) -> Arc<dyn LogOpener> + Send + Sync + 'static,
        ) -> ClusterPlan {
            self.environment(move |id, it| it.logs = wrap(id, Arc::clone(&it.logs)))
        }
    }

    #[expect(non_upper_case_globals, reason = "these were variants")]
    impl Law {
        #[doc(hidden)]
        #[deprecated(note = "use `SnapshotWithoutRecords`")]
        pub const ImageWithoutRecords: Law = Law::SnapshotWithoutRecords;

        #[doc(hidden)]
        #[deprecated(note = "use `SnapshotOfOneMoment`")]
        pub const ImageOfOneMoment: Law = Law::SnapshotOfOneMoment;

        #[doc(hidden)]
        #[deprecated(note = "use `SnapshotAbandoned`")]
        pub const ImageGivenUp: Law = Law::SnapshotAbandoned;
    }
}
