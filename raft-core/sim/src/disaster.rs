//! Faults that need an operator. Members may then refuse to serve, but none may answer wrongly.

use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use raft_core::ReadLevel;
use raft_core::error::{StartError, StopReason};
use raft_core::membership::NodeId;
use raft_core::testing::Random;
use tokio::time::{sleep, timeout};

use crate::machines::MachineState;
use crate::plan::Disaster;
use crate::world::{Stop, World};

/// Time in which a wrong answer would come: several elections.
const A_WHILE: Duration = Duration::from_secs(4);

/// Strikes a cluster whose members run and agree. `spare` is a host that was never used.
pub(crate) async fn strike(world: &World, spare: NodeId) {
    let (leader, disaster) = (world.cluster.leader().await, world.plan.disaster);
    let mut random = Random::new(world.cluster.seed());
    let all = world.up();
    let one = all[random.below(all.len() as u64) as usize];
    let followers: Vec<NodeId> = all.iter().copied().filter(|id| *id != leader).collect();
    world.journal.fault(&format!("{disaster:?}"), &format!("while {leader} leads"));
    match disaster {
        Disaster::BitRot => flip_bits(world, followers[0], &mut random).await,
        Disaster::Twin => start_twin(world, one, spare).await,
        Disaster::WipedMajority => wipe_all_but(world, all[0]).await,
        Disaster::RolledBackMajority => roll_back(world, leader, &followers).await,
    }
}

/// The member refuses to start, or comes to the same state as the others.
async fn flip_bits(world: &World, id: NodeId, random: &mut Random) {
    for (path, _) in world.data(id).files {
        world.stop(id, Stop::Kill).await;
        // The state is rebuilt, so that snapshot and log are read.
        world.machines.set(id, MachineState::default());
        let sound = world.data(id);
        let Some(mut bytes) = world.disk(id).bytes(&path) else { continue };
        let Some(last) = bytes.iter().rposition(|byte| *byte != 0) else { continue };
        let at = random.below(last as u64 + 1) as usize;
        bytes[at] ^= 1 << random.below(8);
        world.disk(id).put(&path, bytes);
        world.journal.fault("flipped bit", &format!("byte {at} of {}", path.display()));
        match world.cluster.try_start(id).await {
            Ok(()) => {
                world.journal.follow(id, &world.cluster.node(id));
                world.agreed().await;
            }
            Err(StartError::Damaged(_)) => world.put(id, sound),
            Err(error) => panic!("damage is not reported as such: {error}"),
        }
    }
}

/// The copy ends, and the original goes on.
async fn start_twin(world: &World, id: NodeId, spare: NodeId) {
    // All members meet the original's last start meanwhile.
    sleep(world.plan.stretch(A_WHILE)).await;
    world.put(spare, world.data(id));
    let config = world.cluster.config(id);
    world.cluster.try_start_with(spare, config).await.expect("a copy starts");
    let ended = timeout(world.plan.stretch(A_WHILE), world.cluster.take(spare).stopped()).await;
    assert!(matches!(ended, Ok(StopReason::Retired(_))), "a copy of {id} runs on: {ended:?}");
    write(world, id, "beside a twin").await;
    world.agreed().await;
}

/// The survivor lacks the last write. No member serves, with or without it, and it keeps running.
async fn wipe_all_but(world: &World, survivor: NodeId) {
    let others: Vec<NodeId> = world.up().into_iter().filter(|id| *id != survivor).collect();
    world.stop(survivor, Stop::Kill).await;
    write(world, world.cluster.leader().await, "lost with the majority").await;
    for &id in &others {
        world.exchange(id, None).await;
    }
    for starting in [others, vec![survivor]] {
        for id in starting {
            world.start(id).await;
        }
        let reads = world.up().into_iter().map(|id| async move {
            let timeout = world.plan.stretch(A_WHILE);
            let read = world.cluster.node(id).wait_for_read(ReadLevel::Linearizable, timeout).await;
            assert!(read.is_err(), "member {id} serves a state without acknowledged writes");
        });
        join_all(reads).await;
    }
    let ended = world.cluster.node(survivor).stopped().now_or_never();
    assert!(ended.is_none(), "the only member with data has ended: {ended:?}");
}

/// The majority cannot know what it has lost. The member that still has it ends for ever, unless a
/// snapshot replaces its state: it never follows with a state of its own.
async fn roll_back(world: &World, keeper: NodeId, others: &[NodeId]) {
    let copies: Vec<_> = others.iter().map(|id| (*id, world.data(*id))).collect();
    write(world, keeper, "lost with the majority").await;
    for id in world.up() {
        world.stop(id, Stop::Kill).await;
    }
    world.machines.forget_applied();
    for (id, copy) in copies {
        world.put(id, copy);
        world.start(id).await;
    }
    let leader = world.cluster.leader().await;
    write(world, leader, "in its place").await;
    world.machines.forget_applied();
    world.start(keeper).await;
    match timeout(world.plan.stretch(A_WHILE), world.cluster.node(keeper).stopped()).await {
        Ok(reason) => assert!(reason.is_final(), "a contradicted member may return: {reason}"),
        Err(_) => drop(world.agreed().await),
    }
}

async fn write(world: &World, id: NodeId, command: &'static str) {
    let written = world.cluster.node(id).propose(command, world.cluster.timeout()).await;
    written.unwrap_or_else(|error| panic!("member {id} does not serve: {error}"));
}
