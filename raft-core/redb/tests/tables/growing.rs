//! Later releases of a service: a new field, and the move from memory to tables.

use raft_core::testing::{Law, MachineSuite, Random};
use raft_core_redb::Store;
use raft_core_redb::testing::suite;

use super::both::{Command, InMemory, OnDisk, Reply, hold};
use super::divergence::{SeatsInMemory, SeatsOnDisk, StampedInMemory, StampedOnDisk, seat};
use super::member::{TIMEOUT, Trio, assert_names, fresh_key, start, start_in_memory};

#[test]
fn the_upgrade_test_tells_a_right_created_at_from_a_wrong_one() {
    let in_memory = || MachineSuite::typed::<SeatsInMemory>(seat).commands(12);
    let on_disk = || suite::<SeatsOnDisk>(seat).commands(12);
    in_memory().check_upgrade_to(MachineSuite::typed::<StampedInMemory<2>>(seat)).unwrap();
    on_disk().check_upgrade_to(suite::<StampedOnDisk<2>>(seat)).unwrap();
    for wrong in [
        in_memory().check_upgrade_to(MachineSuite::typed::<StampedInMemory<1>>(seat)),
        on_disk().check_upgrade_to(suite::<StampedOnDisk<1>>(seat)),
    ] {
        assert_eq!(wrong.as_ref().unwrap_err().law, Law::Upgrade);
        assert_names(wrong.unwrap_err(), "`context.version`");
    }
}

#[test]
fn the_upgrade_test_covers_the_move_to_tables() {
    let command = |random: &mut Random| match random.below(3) {
        0 => Command::Expire,
        _ => Command::Hold { seat: seat(random), for_ms: random.below(5000) as u32 },
    };
    let old = MachineSuite::typed::<InMemory>(command).commands(30);
    old.check_upgrade_to(suite::<OnDisk>(command)).unwrap();
}

#[tokio::test]
async fn a_cluster_moves_from_memory_to_tables_with_its_data_while_it_serves() {
    let (trio, mut old, mut new) = (Trio::new(), Vec::new(), Vec::new());
    for nth in 0..3 {
        old.push(trio.builder(nth).start::<InMemory>().await.unwrap());
    }
    old[0].bootstrap().await.unwrap();
    let first = old[0].propose_once("first", &hold(9), TIMEOUT).await.unwrap();
    for (nth, member) in old.iter().enumerate() {
        member.read(TIMEOUT, |_| ()).await.unwrap();
        // The first member has only its log.
        if nth > 0 {
            member.node().take_snapshot().await.unwrap();
        }
        member.shutdown().await.unwrap();
        new.push(Store::<OnDisk>::new().start(trio.builder(nth)).await.unwrap());
        new[nth].propose_once(fresh_key(), &hold(nth as u8), TIMEOUT).await.unwrap();
    }
    for member in &new {
        assert_eq!(member.propose_once("first", &hold(9), TIMEOUT).await.unwrap(), first);
        let read = member.read(TIMEOUT, |it| Ok((it.held.len()?, it.ends.get(&9)?.is_some())));
        assert_eq!(read.await.unwrap().value, (4, true));
        assert!(member.reader().is_strict().unwrap());
    }
}

#[tokio::test]
async fn a_member_whose_log_is_purged_moves_too_and_takes_version_2_at_once() {
    let directory = tempfile::tempdir().unwrap();
    let old = start_in_memory::<InMemory>(directory.path()).await;
    old.propose(&hold(1), TIMEOUT).await.unwrap();
    old.node().take_snapshot().await.unwrap();
    old.shutdown().await.unwrap();
    for _ in 0..2 {
        let new = start::<OnDisk>(directory.path()).await;
        let reply = new.propose(&Command::Pack(vec![hold(1)]), TIMEOUT).await.unwrap();
        assert_eq!(reply.value, Reply::Pack(vec![Reply::Held(false)]));
        new.shutdown().await.unwrap();
    }
}
