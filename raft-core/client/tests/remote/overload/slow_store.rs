//! A cluster whose state machine sleeps for each command. These tests run in real time.

use std::time::Duration;

use raft_core::ReadLevel;
use raft_core::testing::{Cluster, LogKind, TypedCluster};
use tokio::time::Instant;

use super::load::{Caller, Cost, Kind, Numbers, Tally, client};
use crate::real_member::TIMEOUT;

const USUAL: Duration = Duration::from_secs(5);

/// Starts three members that a busy machine does not make elect another leader.
async fn three() -> TypedCluster<Numbers> {
    let plan = Cluster::of(3).log(LogKind::Memory);
    plan.configure(|_, config| config.fit_round_trip(Duration::from_secs(2))).start_typed().await
}

#[tokio::test]
async fn a_new_leader_knows_how_slow_the_store_is_and_refuses_the_excess_of_its_first_burst() {
    let cost = Cost { sleeps: Duration::from_millis(50), bytes: 0 };
    let cluster = three().await;
    let first = cluster.leader().await;
    let next = first % 3 + 1;
    let patient = Caller::new(&cluster.node(first), Kind::Key, TIMEOUT).await;
    let caller = Caller::new(&cluster.node(next), Kind::Plain, USUAL).await;
    Tally::of(patient.burst(10, cost)).await;
    cluster.agree().await;
    cluster.node(first).transfer_leadership(Some(next)).await.unwrap();

    // This is work for twenty seconds, of which the leader takes three.
    let tally = Tally::of(caller.burst(400, cost)).await;
    let [acknowledged, overloaded, ..] = tally.counts();
    assert!(acknowledged > 0 && overloaded >= 300, "{:?}", tally.counts());
    tally.assert_true(&cluster, next).await;
}

#[tokio::test]
async fn a_read_does_not_wait_for_the_backlog_of_a_patient_writer() {
    let cost = Cost { sleeps: Duration::from_millis(50), bytes: 0 };
    let cluster = Cluster::of(1).log(LogKind::Memory).start_typed::<Numbers>().await;
    let node = cluster.node(cluster.leader().await);
    let patient = Caller::new(&node, Kind::Plain, TIMEOUT).await;
    Tally::of(patient.burst(10, cost)).await;

    // This is work for half a minute.
    let calls = patient.burst(600, cost);
    let answered = || calls.iter().filter(|call| call.is_finished()).count();
    cluster.wait("the first answers", || answered() >= 10).await;
    node.wait_for_read(ReadLevel::Linearizable, TIMEOUT).await.unwrap();
    assert!(answered() < 300, "{}", answered());
}

/// Prints acknowledged against offered writes, for `docs/library/performance.md`.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "only measures, for five minutes"]
#[expect(clippy::print_stdout, reason = "the figures are its purpose")]
async fn acknowledged_against_offered_writes() {
    const SETTLING: u32 = 6;
    const COUNTED: u32 = 20;
    let cost = Cost { sleeps: Duration::from_millis(20), bytes: 0 };

    println!("\ncaller capacity/s offered/s acknowledged/s overloaded/s unknown/s failed/s");
    // The store manages at most 50 a second. A faster one would measure the processor.
    let rates = |is_remote| [25, 50, 100, 250].map(|rate| (is_remote, rate));
    for (is_remote, rate) in [false, true].into_iter().flat_map(rates) {
        let cluster = three().await;
        let leader = cluster.leader().await;
        let patient = Caller::new(&cluster.node(leader), Kind::Plain, TIMEOUT).await;
        let began = Instant::now();
        Tally::of(patient.burst(150, cost)).await;
        let capacity = 150.0 / began.elapsed().as_secs_f64();

        let (name, caller) = if is_remote {
            ("client-key", Caller::new(&client(&cluster).await, Kind::Key, USUAL).await)
        } else {
            ("leader-plain", Caller::new(&cluster.node(leader), Kind::Plain, USUAL).await)
        };
        // The load goes on until the counted calls have ended.
        let mut calls = caller.offer(rate, SETTLING + COUNTED + 5, cost).await;
        let counted =
            calls.drain((rate * SETTLING) as usize..(rate * (SETTLING + COUNTED)) as usize);
        let tally = Tally::of(counted.collect()).await;
        let rates = tally.counts().map(|count| format!("{:.1}", count as f64 / f64::from(COUNTED)));
        println!("{name} {capacity:.0} {rate} {}", rates.join(" "));

        Tally::of(calls).await;
        tally.assert_true(&cluster, leader).await;
    }
}
