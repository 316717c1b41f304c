//! Keys and timers last as long as they should. The tests run in virtual time.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use raft_core::ReadLevel;
use raft_core::error::ReadError;
use raft_core::internal::testing::{ShiftedClock, WallClock, simulate_on_this_thread};
use raft_core::testing::{Cluster, ClusterPlan, LogKind};
use tokio::time::{Instant, advance, sleep};

use super::leading::{Order, order, rung, running};
use super::ledger::Ledgers;

const SECOND: Duration = Duration::from_secs(1);
const LONG: Duration = Duration::from_secs(30);
const DAY_MS: i64 = 24 * 3600 * 1000;

/// Starts members without timers, which write nothing by themselves.
async fn quiet(size: u64) -> (Cluster, Ledgers) {
    quiet_by(Cluster::of(size)).await
}

async fn quiet_by(plan: ClusterPlan) -> (Cluster, Ledgers) {
    simulate_on_this_thread();
    let ledgers = Ledgers::default();
    let open = ledgers.clone();
    let cluster = plan.log(LogKind::Simulated).start(move |id, _| open.open(id)).await;
    cluster.node(1).propose("first", LONG).await.unwrap();
    (cluster, ledgers)
}

async fn is_replayed(cluster: &Cluster, key: &str) -> bool {
    cluster.node(1).propose_once(key, key.to_owned(), LONG).await.unwrap().replayed
}

fn shift_all(cluster: &Cluster, by_ms: i64) {
    cluster.members().iter().for_each(|member| cluster.clock(member.id).shift_ms(by_ms));
}

async fn crash_all(cluster: &Cluster) {
    for id in cluster.up() {
        cluster.crash(id).await;
    }
}

/// Under the old rules, that time counts. `cluster/keys.rs` and the simulation test the new ones.
#[tokio::test(start_paused = true)]
async fn a_key_is_applied_once_after_idle_hours_and_after_an_outage() {
    for (has_table, minutes, is_outage) in
        [(true, 70, false), (false, 3600, false), (true, 9000, true)]
    {
        let (cluster, ledgers) = quiet_by(Cluster::of(3).keep_old_rules(true)).await;
        if has_table {
            cluster.node(1).set_key_limits(100, SECOND * 300, LONG).await.unwrap();
        }
        let repeats = async |key: &str| {
            if !has_table {
                cluster.node(1).open_session_as(key, LONG).await.unwrap();
            }
            is_replayed(&cluster, key).await
        };
        assert!(!repeats("old").await);
        if is_outage {
            crash_all(&cluster).await;
        }
        advance(Duration::from_mins(minutes)).await;
        cluster.start_all().await;
        for number in 0..15 {
            assert!(!repeats(&number.to_string()).await);
        }
        assert!(repeats("0").await, "after {minutes} minutes");
        assert!(!repeats("old").await, "after {minutes} minutes");
        assert_eq!(cluster.agree_on(|id| ledgers.count(id).0).await, 18);
    }
}

#[tokio::test(start_paused = true)]
async fn a_timer_takes_its_time_across_a_step_of_all_clocks_and_after_its_correction() {
    let (cluster, _) = running().await;
    for (count, days) in (1..).zip([365, 0, -365, 0]) {
        let began = Instant::now();
        order(&cluster, Order::Set(1, 5000)).await;
        shift_all(&cluster, days * DAY_MS);
        let leader = cluster.leader().await;
        cluster.crash(leader).await;
        cluster.start(leader).await;
        rung(&cluster, count).await;
        assert!((4990..6000).contains(&began.elapsed().as_millis()), "{:?}", began.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn neither_an_earlier_step_nor_a_wrong_year_is_taken_for_an_outage() {
    let (cluster, _) = quiet(1).await;
    cluster.node(1).set_key_limits(100, SECOND * 300, LONG).await.unwrap();
    is_replayed(&cluster, "key").await;
    shift_all(&cluster, DAY_MS);
    for days in [1, 400, -400, 0] {
        if days == 1 {
            cluster.shutdown(1).await.unwrap();
        }
        sleep(SECOND * 2).await;
        crash_all(&cluster).await;
        shift_all(&cluster, days * DAY_MS);
        cluster.start_all().await;
        is_replayed(&cluster, &days.to_string()).await;
        assert!(is_replayed(&cluster, "key").await, "{days} days");
    }
}

#[tokio::test(start_paused = true)]
async fn an_idle_cluster_writes_one_entry_an_hour_and_makes_up_for_a_small_step() {
    let (cluster, ledgers) = quiet(1).await;
    let began = Instant::now();
    sleep(LONG).await;
    let before = cluster.agree().await.index;
    shift_all(&cluster, 150);
    for _ in 0..65 {
        advance(SECOND * 57).await;
        sleep(SECOND * 3).await;
    }
    assert_eq!(cluster.agree().await.index, before + 1);
    cluster.node(1).propose("second", LONG).await.unwrap();
    let passed = ledgers.times(1)[1] - ledgers.times(1)[0];
    assert!(passed.abs_diff(began.elapsed().as_millis() as u64 + 150) < 30, "{passed}");
}

async fn log_time(cluster: &Cluster) -> u64 {
    let node = cluster.node(cluster.leader().await);
    cluster.wait("log time", || node.log_time().is_some()).await;
    node.log_time().unwrap().now_unix_ms
}

#[tokio::test(start_paused = true)]
async fn log_time_goes_on_after_a_step_back_and_a_crash_even_if_the_new_leader_was_away() {
    let (cluster, _) = quiet(3).await;
    cluster.agree().await;
    let leader = cluster.leader().await;
    let away = leader % 3 + 1;
    shift_all(&cluster, -20_000);
    sleep(SECOND * 2).await;
    cluster.crash(away).await;
    sleep(LONG).await;
    let before = log_time(&cluster).await;
    let crashed = Instant::now();
    crash_all(&cluster).await;

    let mut patient = cluster.config(leader);
    patient.election_timeout_min *= 4;
    patient.election_timeout_max *= 4;
    patient.quorum_loss_probe_interval *= 4;
    cluster.try_start_with(leader, patient).await.unwrap();
    cluster.start(away).await;
    assert_eq!(cluster.leader().await, away);
    let passed = log_time(&cluster).await as i64 - before as i64;
    assert!(passed.abs_diff(crashed.elapsed().as_millis() as i64) < 1000, "{passed} ms");
}

#[tokio::test(start_paused = true)]
async fn log_time_does_not_follow_a_clock_that_is_set_back_while_the_node_is_stopped() {
    let (cluster, _) = quiet(1).await;
    sleep(LONG).await;
    let before = log_time(&cluster).await;
    cluster.shutdown(1).await.unwrap();
    shift_all(&cluster, -DAY_MS);
    cluster.start_all().await;
    assert!(log_time(&cluster).await >= before);
}

#[derive(Debug, Default)]
struct Laptop {
    wall: ShiftedClock,
    suspended: Mutex<Duration>,
}

impl WallClock for Laptop {
    fn now_unix_ms(&self) -> u64 {
        self.wall.now_unix_ms()
    }

    fn time_suspended(&self) -> Duration {
        *self.suspended.lock().unwrap()
    }
}

#[tokio::test(start_paused = true)]
async fn the_age_of_a_stale_read_includes_a_suspend() {
    simulate_on_this_thread();
    let laptop = Arc::new(Laptop::default());
    *laptop.suspended.lock().unwrap() = LONG * 9;
    let clock = Arc::clone(&laptop);
    let plan = Cluster::of(3).environment(move |_, environment| environment.clock = clock.clone());
    let ledgers = Ledgers::default();
    let cluster = plan.log(LogKind::Simulated).start(move |id, _| ledgers.open(id)).await;
    let node = cluster.node(1);
    let read = || node.wait_for_read(ReadLevel::Stale { max_age: LONG }, SECOND);
    read().await.unwrap();
    cluster.isolate(1);
    read().await.unwrap();
    *laptop.suspended.lock().unwrap() += LONG;
    let refused = read().await;
    assert!(matches!(refused, Err(ReadError::TooOld { age }) if age > Some(LONG)), "{refused:?}");
}
