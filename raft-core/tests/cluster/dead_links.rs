//! Connections that died silently, for example because a router dropped their state. Neither end is
//! notified, and a new connection would work.

use raft_core::ReadLevel;
use telegraph_test_support::until;

use super::harness::{Cluster, TIMEOUT, steady};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_behind_connections_that_died_silently_is_reached_over_new_ones() {
    let cluster = Cluster::formed_on_tcp(steady).await;
    let leader = cluster.leader().await;
    let mut others = cluster.running().into_iter().filter(|id| *id != leader);
    let (needed, away) = (others.next().unwrap(), others.next().unwrap());
    let mut commands = cluster.propose_many(leader, "before", 20).await;
    cluster.agree_on(&commands).await;
    // A commit needs the member behind the dead connection.
    cluster.halt(away).await;
    cluster.proxy(needed).forget();
    cluster.propose(leader, "over a new connection").await;
    commands.push("over a new connection".to_owned());
    cluster.agree_on(&commands).await;
    assert!(cluster.proxy(needed).forgotten() > 0, "some connection did die");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_call_over_a_connection_that_died_silently_is_made_again_over_a_new_one() {
    let cluster = Cluster::formed_on_tcp(steady).await;
    let leader = cluster.leader().await;
    let edge = cluster.follower().await;
    let session = cluster.node(edge).open_session(TIMEOUT).await.unwrap();
    let mut commands = vec!["before".to_owned()];
    session.propose("before", TIMEOUT).await.unwrap();
    cluster.proxy(leader).forget();
    for command in ["first", "second"] {
        session.propose(command, TIMEOUT).await.expect("the dead connection is noticed");
        commands.push(command.to_owned());
    }
    cluster.node(edge).wait_for_read(ReadLevel::Linearizable, TIMEOUT).await.unwrap();
    cluster.agree_on(&commands).await;
    until("everybody to follow", async || {
        let leader = cluster.node(edge).status().leader;
        (1..=3).all(|id| leader.is_some() && cluster.node(id).status().leader == leader)
    })
    .await;
    assert!(cluster.proxy(leader).forgotten() > 0, "some connection did die");
}
