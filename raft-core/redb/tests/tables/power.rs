//! Power losses that reach log, snapshots and tables together.

use raft_core::testing::{Cluster, Crash, LogKind, Random};
use raft_core_redb::Store;
use raft_core_redb::testing::RedbCluster;

use super::bank::{Bank, payment};
use super::member::TIMEOUT;

#[tokio::test]
async fn power_losses_of_all_members_lose_and_repeat_no_payment() {
    for buffer_bytes in [0, 4096, 1 << 20] {
        Box::pin(lose_power(buffer_bytes)).await;
    }
}

async fn lose_power(buffer_bytes: usize) {
    let plan = Cluster::of(3).log(LogKind::Simulated).configure(|_, config| {
        (config.snapshot_after_entries, config.keep_entries) = (9, 0);
    });
    // Without a cache, every change reaches the file before it is synced.
    let cluster = RedbCluster::of(plan, move || {
        Store::<Bank>::new().cache_bytes(0).write_buffer_bytes(buffer_bytes)
    })
    .await;
    let (mut random, mut paid) = (Random::new(cluster.seed()), 0);
    let pay = |number: u64| {
        let (member, key) = (cluster.member(number % 3 + 1), number.to_string());
        async move { member.propose_once(&*key, &payment(number), TIMEOUT).await }
    };
    let rounds = std::env::var("POWER_LOSSES").map_or(4, |count| count.parse().unwrap());
    for _ in 0..rounds {
        for _ in 0..=random.below(12) {
            paid += 1;
            assert_eq!(pay(paid).await.unwrap().value, paid);
        }
        // This one is under way, and the next round repeats it.
        let (mut status, unsure) = (cluster.node(1).watch_status(), tokio::spawn(pay(paid + 1)));
        status.mark_unchanged();
        status.changed().await.unwrap();
        for id in 1..=3 {
            cluster.disk(id).unwrap().power_off();
        }
        for id in 1..=3 {
            cluster
                .power_off(
                    id,
                    [Crash::PowerTorn, Crash::PowerNothing][random.below(4) as usize / 3],
                )
                .await;
        }
        unsure.abort();
        cluster.start_all().await;
        let found = cluster.member(1).read(TIMEOUT, Bank::audit).await.unwrap().value;
        assert!(found == paid || found == paid + 1, "{paid} were acknowledged, {found} found");
    }
    assert!(cluster.agree_on_state(Bank::audit).await >= paid);
}
