//! The environment of a member, which stays the same across its starts.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use raft_core_base::disk::sim::SimDisk;
use raft_core_wire::member::NodeId;
use tokio::sync::watch;

use crate::config::Config;
use crate::node::environment::Environment;
use crate::testing::seeded::ShiftedClock;
use crate::testing::simulated::WriteTime;

/// Port of every member. They all share it, because each has its own host.
pub(super) const PORT: u16 = 7000;

/// Listen address of every member.
pub(super) const LISTEN: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), PORT);

/// Changes a member's configuration before each of its starts.
pub(super) type Adjust = Box<dyn Fn(NodeId, &mut Config) + Send + Sync>;

/// Parts of a member that exist while it is not running.
pub(super) struct TestHost {
    /// Name of the host in the network.
    pub(super) host: String,
    /// Environment that its node gets at each start.
    pub(super) environment: Environment,
    /// The clock in the environment.
    pub(super) clock: Arc<ShiftedClock>,
    /// The disk, if it is simulated.
    pub(super) disk: Option<SimDisk>,
    /// Time that the disk takes in a simulation.
    pub(super) write_time: Arc<WriteTime>,
    /// Time that the state machine takes for each entry, in addition to its own.
    pub(super) apply_time: watch::Sender<Duration>,
}

/// Returns a configuration with timeouts that suit a busy machine.
pub(super) fn relaxed_timing() -> Config {
    Config {
        heartbeat_interval: Duration::from_millis(100),
        election_timeout_min: Duration::from_millis(500),
        election_timeout_max: Duration::from_millis(900),
        quorum_loss_probe_interval: Duration::from_millis(1800),
        ..Config::default()
    }
}
