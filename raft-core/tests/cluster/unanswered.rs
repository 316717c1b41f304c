//! Nodes without a cluster whose greetings are answered, but not their further requests.

use raft_core::Event;
use telegraph_test_support::until;

use super::fleet::Fleet;
use super::gate::Gate;

/// Puts a gate in front of a running node.
async fn gate(fleet: &Fleet, place: usize, call: &'static str) -> Gate {
    let gate = Gate::start(fleet.node(place).local_addr(), call).await;
    fleet.places[place].proxy.lead_to(gate.address);
    gate
}

/// Waits until the call is repeated, which shows that the first one was abandoned.
async fn given_up(gates: &[Gate], call: &str) {
    let again = format!("{call} to be given up, and made again");
    until(&again, async || gates.iter().any(|gate| gate.swallowed() >= 2)).await;
}

/// Checks that a node repeats its request for a promise, and forms the cluster once it is answered.
pub(crate) async fn swallow_promises() {
    let fleet = Fleet::prepare(3, 3).await;
    let mut gates = Vec::new();
    // The initiator asks at least one of these nodes.
    for place in 0..2 {
        fleet.start(place).await;
        gates.push(gate(&fleet, place, "/Promise").await);
    }
    fleet.start(2).await;
    given_up(&gates, "the promise").await;
    assert!(!(0..3).any(|place| fleet.told(place, |told| matches!(told, Event::Formed { .. }))));
    gates.iter().for_each(Gate::open);
    fleet.leader().await;
    assert_eq!(fleet.cluster_ids().len(), 1);
}

/// Checks that a node repeats its request to join, and joins once it is answered.
pub(crate) async fn swallow_joins() {
    let mut fleet = Fleet::formed(1, 1).await;
    let gate = gate(&fleet, 0, "/Join").await;
    let newcomer = fleet.add().await;
    fleet.start(newcomer).await;
    given_up(std::slice::from_ref(&gate), "the request to join").await;
    assert_eq!(fleet.node(0).members().iter().count(), 1);
    gate.open();
    fleet.tells(newcomer, "that it has joined", |told| matches!(told, Event::Joined { .. })).await;
    assert_eq!(fleet.cluster_ids().len(), 1);
}
