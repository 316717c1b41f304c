//! Timing settings that 25291cc accepted.

use std::path::Path;
use std::time::Duration;

use raft_core::discovery::Discovery;
use raft_core::testing::{Cluster, LogKind, simulate_on_this_thread};
use raft_core::{Assembly, Config};

use crate::restored::node::{Sum, alone};

#[tokio::test(start_paused = true)]
async fn short_election_timeouts_get_three_heartbeats() {
    simulate_on_this_thread();
    let millis = Duration::from_millis;
    // Then, the minimum had to be two heartbeats, of 60 ms by default, and the maximum longer.
    let default = Config::default().heartbeat_interval;
    for (heartbeat, min, max) in
        [(default, 120, 150), (millis(500), 1000, 1002), (millis(5), 10, 11)]
    {
        let plan = Cluster::of(3).log(LogKind::Simulated).configure(move |_, config| {
            config.heartbeat_interval = heartbeat;
            (config.election_timeout_min, config.election_timeout_max) = (millis(min), millis(max));
            config.quorum_loss_probe_interval = millis(2 * max);
        });
        let cluster = plan.start_typed::<Sum>().await;
        let leader = cluster.leader().await;
        assert_eq!(cluster.member(leader).propose(&2, cluster.timeout()).await.unwrap().value, 2);
        for _ in 0..50 {
            tokio::time::sleep(millis(max / 11)).await;
            let silence = cluster.node(leader).silence(leader % 3 + 1).unwrap();
            assert!(silence <= millis(max / 3 + 2), "{silence:?} with a timeout of {max} ms");
        }
    }
}

#[test]
fn a_long_replace_after_needs_no_other_setting() {
    let assembly = Some(Assembly {
        name: "one".into(),
        address: "127.0.0.1:1".into(),
        discovery: Discovery::fixed(["127.0.0.1:1"]),
        bootstrap_expect: 1,
        replace_after: Duration::from_secs(3600),
        ..Assembly::default()
    });
    let config = Config { node_id: 0, members: Vec::new(), assembly, ..alone(Path::new("data")) };
    assert_eq!(config.validate(), Ok(()));
}
