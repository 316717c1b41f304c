//! Disks that fill up, one after the other or all at once.

use std::time::Duration;

use bytes::Bytes;
use raft_core::error::ProposeError;
use raft_core::membership::{NodeId, Role};
use raft_core::{Config, Event, ReadLevel};
use telegraph_test_support::until;
use tokio::time::timeout;

use super::harness::{Cluster, SOON, TIMEOUT, miss_after, purged, stays, steady};
use super::metrics::sample;
use super::room::{MIB, Room, cramped, room};

/// Low-disk threshold of these tests, in free bytes.
const MARK: u64 = 8 * MIB;

fn marked(config: &mut Config) {
    steady(config);
    config.low_disk_bytes = MARK;
    config.low_disk_percent = 50;
    config.segment_bytes = MIB;
}

async fn low(cluster: &Cluster, ids: &[NodeId], value: f64) {
    until("the disks to be looked at", async || {
        ids.iter().all(|id| sample(cluster, *id, "raft_low_disk") == value)
    })
    .await;
}

/// Proposes commands until one is refused for lack of disk space. Returns the acknowledged ones.
async fn until_refused(cluster: &Cluster, id: NodeId, name: &str) -> Vec<String> {
    let mut acknowledged = Vec::new();
    loop {
        let command = format!("{name}-{}", acknowledged.len());
        match cluster.node(id).propose(Bytes::from(command.clone()), TIMEOUT).await {
            Ok(_) => acknowledged.push(command),
            Err(error @ ProposeError::LowDisk) => {
                assert!(!error.may_have_happened());
                return acknowledged;
            }
            Err(error) => panic!("{error}"),
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Proposes a command until it is accepted again.
async fn until_accepted(cluster: &Cluster, id: NodeId, command: &str) {
    let accepted = async {
        loop {
            match cluster.node(id).propose(Bytes::from(command.to_owned()), TIMEOUT).await {
                Ok(_) => return,
                Err(ProposeError::LowDisk) => tokio::time::sleep(Duration::from_millis(50)).await,
                Err(error) => panic!("{error}"),
            }
        }
    };
    timeout(TIMEOUT, accepted).await.expect("commands are accepted when there is room again");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root: .ci/run root-tests"]
async fn full_disks_refuse_commands_and_nothing_else_until_there_is_room_again() {
    let (rooms, cluster) = cramped(marked).await;
    let leader = cluster.leader().await;
    let follower = cluster.follower().await;
    let term = cluster.node(leader).status().term;
    let mut events = cluster.node(leader).events();
    let mut commands = cluster.propose_many(leader, "before", 20).await;
    rooms.iter().for_each(|room| room.fill(MARK - MIB));
    commands.extend(until_refused(&cluster, leader, "meanwhile").await);
    // A forwarded command is refused for the same reason.
    let passed_on = cluster.node(follower).propose(Bytes::from_static(b"no"), TIMEOUT).await;
    assert!(matches!(passed_on, Err(ProposeError::LowDisk)), "{passed_on:?}");
    assert_eq!(cluster.kept(leader).count("no"), 0);

    // Reads continue, and the leader stays, because no other member has more space.
    for id in 1..=3 {
        cluster.node(id).wait_for_read(ReadLevel::Linearizable, TIMEOUT).await.unwrap();
    }
    stays("it leads in its term", Duration::from_secs(2), || {
        let status = cluster.node(leader).status();
        (status.role, status.term) == (Role::Leader, term)
    })
    .await;
    assert_eq!(sample(&cluster, leader, "raft_refuses_proposals"), 1.0);
    assert!(sample(&cluster, leader, "raft_disk_free_bytes") < MARK as f64);

    rooms.iter().for_each(Room::clear);
    until_accepted(&cluster, follower, "after").await;
    commands.push("after".to_owned());
    cluster.agree_on(&commands).await;
    low(&cluster, &[1, 2, 3], 0.0).await;
    let told: Vec<Event> = std::iter::from_fn(|| events.try_recv().ok()).collect();
    let entered = told.iter().position(|event| {
        matches!(event, Event::LowDiskEntered { free_bytes, mark_bytes: MARK }
            if *free_bytes < MARK)
    });
    let left = told.iter().position(|event| matches!(event, Event::LowDiskLeft { .. }));
    assert!(entered.is_some() && entered < left, "{told:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root: .ci/run root-tests"]
async fn commands_that_free_space_pass_while_a_majority_has_a_quarter_of_the_mark() {
    let (rooms, cluster) = cramped(marked).await;
    let leader = cluster.leader().await;
    let follower = cluster.follower().await;
    cluster.propose(leader, "first").await;
    rooms.iter().for_each(|room| room.fill(MARK - MIB));
    until_refused(&cluster, leader, "grow").await;
    cluster.propose(follower, "free").await;
    let node = cluster.node(follower);
    node.propose_once("a", Bytes::from("free once"), TIMEOUT).await.unwrap();
    let keyed = node.propose_once("b", Bytes::from("grow once"), TIMEOUT).await;
    assert!(matches!(keyed, Err(ProposeError::LowDisk)), "{keyed:?}");

    for id in (1..=3).filter(|id| *id != leader) {
        room(&rooms, id).fill(MARK / 5);
    }
    timeout(TIMEOUT, until_refused(&cluster, leader, "free")).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root: .ci/run root-tests"]
async fn a_leader_that_alone_is_low_hands_over_to_a_member_with_room() {
    let (rooms, cluster) = cramped(marked).await;
    let first = cluster.leader().await;
    let mut commands = cluster.propose_many(first, "before", 5).await;
    room(&rooms, first).fill(MARK - MIB);
    until("another leader", async || {
        (1..=3).any(|id| id != first && cluster.node(id).status().role == Role::Leader)
    })
    .await;
    let second = cluster.leader().await;
    until_accepted(&cluster, first, "through-the-new-one").await;
    commands.push("through-the-new-one".to_owned());

    // With a second disk low, the members with space are not a majority, and the leader must not
    // fill up the other disks.
    let third = (1..=3).find(|id| *id != first && *id != second).unwrap();
    room(&rooms, third).fill(MARK - MIB);
    commands.extend(until_refused(&cluster, second, "meanwhile").await);
    let flag = format!("raft_peer_low_disk{{peer=\"{third}\"}}");
    assert_eq!(sample(&cluster, second, &flag), 1.0);
    assert_eq!(sample(&cluster, second, "raft_low_disk"), 0.0);
    room(&rooms, third).clear();
    until_accepted(&cluster, second, "after").await;
    commands.push("after".to_owned());
    cluster.agree_on(&commands).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root: .ci/run root-tests"]
async fn a_low_disk_captures_no_second_image_while_one_is_written() {
    let (rooms, cluster) = cramped(marked).await;
    let leader = cluster.leader().await;
    for _ in 0..6 {
        cluster.propose(leader, &"x".repeat(500_000)).await;
    }
    let images = || cluster.kept(leader).with(|held| held.images);
    cluster.kept(leader).with(|held| held.images_wait = true);
    let node = cluster.node(leader);
    let writing = tokio::spawn(async move { node.take_snapshot().await });
    until("the first image", async || images() == 1).await;
    room(&rooms, leader).fill(MARK - MIB);
    low(&cluster, &[leader], 1.0).await;
    stays("there is one image", Duration::from_secs(3), || images() == 1).await;
    cluster.kept(leader).with(|held| held.images_wait = false);
    writing.await.unwrap().unwrap();
    until("the purge", async || purged(&cluster, leader) > 0).await;
}

/// databend#18988, raft-engine#344: nodes could not start after their disk had been full.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root: .ci/run root-tests"]
async fn a_member_whose_disk_is_full_to_the_last_byte_starts_and_takes_part() {
    let (rooms, mut cluster) = cramped(marked).await;
    let mut commands = cluster.propose_many(1, "before", 20).await;
    cluster.agree_on(&commands).await;
    let reserve = |cluster: &Cluster, id| cluster.data_dir(id).join("reserve").exists();
    until("the reserves", async || (1..=3).all(|id| reserve(&cluster, id))).await;
    // All disks are full at once, so there is no member to catch up from.
    for id in 1..=3 {
        cluster.halt(id).await;
        room(&rooms, id).fill(0);
        assert_eq!(room(&rooms, id).free_bytes(), 0);
    }
    cluster.adjust = Box::new(|config| {
        marked(config);
        // Enables elections, which the members need now.
        miss_after(config, SOON);
    });
    cluster.start_all().await;
    assert!((1..=3).all(|id| !reserve(&cluster, id)), "the reserve is given up");
    let leader = cluster.leader().await;
    cluster.node(leader).wait_for_read(ReadLevel::Linearizable, TIMEOUT).await.unwrap();
    let refused = cluster.node(leader).propose(Bytes::from_static(b"no"), TIMEOUT).await;
    assert!(matches!(refused, Err(ProposeError::LowDisk)), "{refused:?}");
    rooms.iter().for_each(Room::clear);
    until_accepted(&cluster, leader, "after").await;
    commands.push("after".to_owned());
    cluster.agree_on(&commands).await;
    until("the reserves again", async || (1..=3).all(|id| reserve(&cluster, id))).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root: .ci/run root-tests"]
async fn a_follower_that_runs_full_stops_and_comes_back_when_there_is_room() {
    let (rooms, cluster) = cramped(marked).await;
    let leader = cluster.leader().await;
    let full = cluster.follower().await;
    room(&rooms, full).fill(MIB);
    let mut commands = Vec::new();
    for number in 0..64 {
        // A follower must accept the entries, so its disk fills up while the others continue.
        let command = format!("{number}-{}", "x".repeat(64 << 10));
        cluster.propose(leader, &command).await;
        commands.push(command);
    }
    let node = cluster.node(full).clone();
    let reason = timeout(TIMEOUT, node.stopped()).await.unwrap();
    let text = reason.to_string();
    assert!(text.contains("No space") || text.contains("storage full"), "{text}");
    drop(node);
    drop(cluster.take(full));
    room(&rooms, full).clear();
    cluster.start(full).await;
    commands.extend(cluster.propose_many(full, "back", 3).await);
    cluster.agree_on(&commands).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root: .ci/run root-tests"]
async fn a_backup_does_not_make_the_disk_of_its_node_low_and_may_fill_another() {
    let (rooms, cluster) = cramped(marked).await;
    let leader = cluster.leader().await;
    for _ in 0..6 {
        cluster.propose(leader, &"x".repeat(500_000)).await;
    }
    let node = cluster.node(leader);
    node.take_snapshot().await.unwrap();
    room(&rooms, leader).fill(MARK + 2 * MIB);

    let file = cluster.data_dir(leader).join("own.backup");
    let saved = node.begin_backup(TIMEOUT).await.unwrap().save(&file).await;
    let copied = node.backup(&file).await;
    for error in [format!("{saved:?}"), format!("{copied:?}")] {
        assert!(error.contains("for its log"), "{error}");
    }
    assert!(!file.exists() && room(&rooms, leader).free_bytes() > MARK);

    let other = tempfile::tempdir().unwrap();
    let _small = Room::mount(other.path(), 4 * MIB);
    node.begin_backup(TIMEOUT).await.unwrap().save(other.path().join("a.backup")).await.unwrap();
}
