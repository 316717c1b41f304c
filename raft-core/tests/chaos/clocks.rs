//! Members with wrong clocks.

use std::time::{SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use raft_core::error::ProposeError;
use raft_core::membership::NodeId;
use raft_core::testing::{Cluster, LogKind};

use super::ledger::Ledgers;
use super::partitions::propose;

const HOUR_MS: i64 = 60 * 60 * 1000;

/// Tolerance for delays while other tests run on the same machine, in milliseconds.
const SLACK_MS: u64 = 60_000;

/// Proposes one command, which is applied once even if the leader changes meanwhile.
async fn tick(cluster: &Cluster, id: NodeId) {
    propose(cluster, id, "tick").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn log_time_neither_runs_back_nor_leaps_whatever_the_leaders_clocks_say() {
    let ledgers = Ledgers::default();
    let open = ledgers.clone();
    let cluster = Cluster::of(3).log(LogKind::Memory).start(move |id, _| open.open(id)).await;
    // The members' clocks are a day behind, correct, and a day ahead.
    for member in 1..=3 {
        cluster.clock(member).shift_ms((member as i64 - 2) * 24 * HOUR_MS);
    }
    for _ in 0..4 {
        let leader = cluster.leader().await;
        for _ in 0..3 {
            tick(&cluster, leader).await;
        }
        cluster.crash(leader).await;
        cluster.leader().await;
        cluster.start(leader).await;
    }
    let times = cluster.agree_on(|id| ledgers.times(id)).await;
    assert_eq!(times.len(), 12);
    assert!(times.windows(2).all(|pair| pair[1] >= pair[0]), "{times:?}");
    // One hour for the command, and one for the opening of its session.
    assert!(times.windows(2).all(|pair| pair[1] - pair[0] <= 2 * HOUR_MS as u64), "{times:?}");
}

fn now_unix_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as u64
}

/// Returns the latest log time of all members.
fn newest(ledgers: &Ledgers) -> u64 {
    (1..=3).filter_map(|id| ledgers.times(id).last().copied()).max().unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_wrong_clock_even_the_leaders_moves_log_time_by_no_more_than_seconds() {
    let ledgers = Ledgers::default();
    let open = ledgers.clone();
    let cluster = Cluster::of(3).log(LogKind::Memory).start(move |id, _| open.open(id)).await;
    let limit = cluster.timeout();
    // The clock is wrong before the first command, when only the other members' clocks can limit
    // log time.
    let wrong = cluster.leader().await;
    for days in [1, -1] {
        cluster.clock(wrong).shift_ms(days * 24 * HOUR_MS);
        // A named session is not reopened automatically.
        let name = format!("{days} days");
        let session = cluster.node(wrong).open_session_as(&name, limit).await.unwrap();
        // If each command advanced log time by an hour, the session would expire.
        for _ in 0..30 {
            let before = now_unix_ms();
            tick(&cluster, wrong).await;
            let told = newest(&ledgers);
            let allowed = before - SLACK_MS..=now_unix_ms() + SLACK_MS;
            assert!(allowed.contains(&told), "{told} is not in {allowed:?}");
        }
        session.propose(Bytes::from_static(b"mine"), limit).await.unwrap();
    }
    // The other members' clocks advance by two days, and log time follows once that is accepted.
    let named = cluster.node(wrong).open_session_as("before", limit).await.unwrap();
    let session = cluster.node(wrong).open_session(limit).await.unwrap();
    let opened_as = session.id();
    session.propose(Bytes::from_static(b"early"), limit).await.unwrap();
    for member in (1..=3).filter(|member| *member != wrong) {
        cluster.clock(member).shift_ms(48 * HOUR_MS);
    }
    let mut commands = 0;
    tick(&cluster, wrong).await;
    assert!(newest(&ledgers) < now_unix_ms() + SLACK_MS);
    loop {
        let _ = cluster.node(wrong).accept_clock(limit).await;
        tick(&cluster, wrong).await;
        commands += 1;
        assert!(commands < 1000, "log time does not follow the majority");
        if newest(&ledgers) > now_unix_ms() + 25 * HOUR_MS as u64 {
            break;
        }
    }
    let expired = named.propose(Bytes::from_static(b"never"), limit).await;
    assert!(matches!(expired, Err(ProposeError::SessionExpired { proposed: false })));

    // A session without a name continues under a new id, and each command is applied once.
    let late = (0..20).map(|number| session.propose(format!("late {number}"), limit));
    let late = futures_util::future::join_all(late).await;
    while session.id() == opened_as {
        let _ = session.propose("more", limit).await;
    }
    session.propose("last", limit).await.unwrap();
    let again = cluster.node(wrong).resume_session(session.id(), session.next_sequence() - 1);
    assert!(again.propose("last", limit).await.unwrap().replayed);
    // On a slow machine, some commands were sent twice in the old session; these are not sent in
    // the new one.
    let (done, unsure): (Vec<_>, Vec<_>) = late.into_iter().partition(Result::is_ok);
    let expired = |error| matches!(error, Err(ProposeError::SessionExpired { proposed: true }));
    assert!(unsure.into_iter().all(expired));
    cluster.agree_on(|id| ledgers.commands(id)).await;
    let applied = |word: &str| {
        let commands = ledgers.commands(wrong);
        commands.iter().filter(|(_, command)| command.starts_with(word.as_bytes())).count()
    };
    assert_eq!((applied("early"), applied("late"), applied("last")), (1, done.len(), 1));
    assert_eq!(applied("never"), 0);
}
