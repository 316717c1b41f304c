//! Tasks on the leader, and timers. The tests run in virtual time.

use std::future::pending;
use std::time::Duration;

use raft_core::command::codec;
use raft_core::internal::testing::simulate_on_this_thread;
use raft_core::leader::{LeaderTask, Timers, TypedLead};
use raft_core::membership::{NodeId, Role};
use raft_core::testing::{Cluster, LogKind, TypedCluster};
use raft_core::{Config, Context, Position, StateMachine};
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::time::{Instant, sleep, timeout};

const SECOND: Duration = Duration::from_secs(1);
const LONG: Duration = Duration::from_secs(30);
const WEEK_MS: u64 = 7 * 24 * 3600 * 1000;

#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Alarms {
    timers: Timers<u8>,
    /// Key, position and log time of each alarm.
    rung: Vec<(u8, Position, u64)>,
    wake_ups: u32,
    is_deaf: bool,
}

#[derive(Serialize, Deserialize)]
pub(super) enum Order {
    Set(u8, u64),
    Cancel(u8),
    Deaf(bool),
    Wake,
}

impl StateMachine for Alarms {
    type Command = Order;
    /// Log time.
    type Reply = u64;

    fn apply(&mut self, order: Order, context: &Context) -> u64 {
        let now = context.time_unix_ms;
        match order {
            Order::Set(key, in_ms) => self.timers.set(key, now.saturating_add(in_ms)),
            Order::Cancel(key) => drop(self.timers.cancel(&key)),
            Order::Deaf(is_deaf) => self.is_deaf = is_deaf,
            Order::Wake => {
                self.wake_ups += 1;
                while !self.is_deaf
                    && let Some(key) = self.timers.pop_due(now)
                {
                    self.rung.push((key, context.position, now));
                }
            }
        }
        now
    }

    fn next_wake_up(&self) -> Option<(u64, Order)> {
        Some((self.timers.next()?, Order::Wake))
    }
}

pub(super) async fn running() -> (TypedCluster<Alarms>, NodeId) {
    running_with(|_| ()).await
}

pub(super) async fn running_with(settings: fn(&mut Config)) -> (TypedCluster<Alarms>, NodeId) {
    simulate_on_this_thread();
    let plan = Cluster::of(3).log(LogKind::Simulated).timeout(LONG * 40);
    let cluster = plan.configure(move |_, config| settings(config)).start_typed::<Alarms>().await;
    order(&cluster, Order::Wake).await;
    let leader = cluster.leader().await;
    (cluster, leader)
}

pub(super) async fn order(cluster: &TypedCluster<Alarms>, order: Order) -> u64 {
    cluster.member(cluster.leader().await).propose(&order, LONG).await.unwrap().value
}

/// Waits for `count` alarms, at the same positions on all members. Returns their keys and times.
pub(super) async fn rung(cluster: &TypedCluster<Alarms>, count: usize) -> Vec<(u8, u64)> {
    let (member, began) = (cluster.member(cluster.leader().await), Instant::now());
    while member.read(LONG, |alarms| alarms.rung.len()).await.unwrap().value < count {
        assert!(began.elapsed() < LONG, "no alarm");
        sleep(SECOND / 10).await;
    }
    let rung = cluster.agree_on_state(|alarms| alarms.rung.clone()).await;
    rung.into_iter().map(|(key, _, time)| (key, time)).collect()
}

/// Starts a task on each member that hands out its lead and never returns.
fn leads(
    cluster: &TypedCluster<Alarms>,
) -> (Vec<LeaderTask>, UnboundedReceiver<TypedLead<Alarms>>) {
    let (began, leads) = unbounded_channel();
    let start = |id| {
        let began = began.clone();
        cluster.member(id).while_leading(move |lead| {
            began.send(lead).unwrap();
            pending()
        })
    };
    (cluster.up().into_iter().map(start).collect(), leads)
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_is_cut_off_is_fenced_by_its_successor() {
    let (cluster, leader) = running().await;
    let (tasks, mut leads) = leads(&cluster);
    let first = leads.recv().await.unwrap();
    let written = first.propose(&Order::Set(1, u64::MAX), LONG).await.unwrap();
    cluster.isolate(leader);
    first.propose(&Order::Cancel(1), SECOND).await.unwrap_err();
    timeout(LONG, first.lost()).await.unwrap();
    let second = leads.recv().await.unwrap();
    assert!(first.token() < written.position && written.position < second.token());

    cluster.heal();
    cluster.agree().await;
    cluster.node(cluster.leader().await).transfer_leadership(Some(leader)).await.unwrap();
    let third = leads.recv().await.unwrap();
    assert!(third.token() > second.token());
    for former in [first, second] {
        assert!(!former.propose(&Order::Cancel(1), LONG).await.unwrap_err().may_have_happened());
    }
    assert_eq!(third.read(LONG, |it| it.timers.get(&1)).await.unwrap().value, Some(u64::MAX));
    drop(tasks);
    timeout(SECOND, third.lost()).await.unwrap();
    assert!(leads.recv().await.is_none());
}

#[tokio::test(start_paused = true)]
async fn a_run_that_returns_is_repeated_only_with_the_next_leadership() {
    let (cluster, leader) = running().await;
    let (began, tokens) = unbounded_channel();
    let run = move |lead: TypedLead<Alarms>| {
        began.send(lead.token()).unwrap();
        async {}
    };
    let _task = cluster.member(leader).while_leading(run);
    for runs in [1, 2] {
        sleep(SECOND * 2).await;
        assert_eq!(tokens.len(), runs);
        cluster.node(leader).transfer_leadership(None).await.unwrap();
        cluster.node(cluster.leader().await).transfer_leadership(Some(leader)).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_busy_task_does_not_keep_its_node_alive_and_a_panic_stops_it() {
    let (cluster, leader) = running().await;
    let _busy = cluster.member(leader).while_leading(|lead| async move {
        loop {
            let _ = lead.propose(&Order::Wake, LONG).await;
        }
    });
    let status = cluster.node(leader).watch_status();
    cluster.wait("commands", || status.borrow().applied.index > 20).await;
    drop(cluster.take(leader));
    cluster.wait("the end", || status.borrow().role == Role::Stopped).await;

    let next = cluster.node(cluster.leader().await);
    let _broken = next.while_leading(|_| async { panic!("out of order") });
    assert!(format!("{:?}", next.stopped().await).contains("out of order"));
}

#[tokio::test(start_paused = true)]
async fn timers_fire_once_and_on_time_despite_a_wrong_clock_and_then_nothing_is_written() {
    for shift_ms in [0, WEEK_MS as i64, -(WEEK_MS as i64)] {
        let (cluster, leader) = running().await;
        cluster.clock(leader).shift_ms(shift_ms);
        for key in 1..=3 {
            order(&cluster, Order::Set(key, 2000)).await;
        }
        order(&cluster, Order::Cancel(3)).await;
        let began = Instant::now();
        let later = order(&cluster, Order::Set(1, 4000)).await + 4000;
        let sooner = order(&cluster, Order::Set(2, 100)).await + 100;
        let [(2, first), (1, second)] = rung(&cluster, 2).await[..] else { panic!("other alarms") };
        assert!(first - sooner < 50 && second - later < 50);
        assert!(began.elapsed() > SECOND * 3);
        let end = cluster.agree().await;
        sleep(SECOND * 3).await;
        assert_eq!(cluster.agree().await, end);
    }
}

#[tokio::test(start_paused = true)]
async fn timers_outlast_an_election_a_snapshot_and_a_week_without_power() {
    let (cluster, leader) = running().await;
    let soon = order(&cluster, Order::Set(1, 100)).await + 100;
    let late = order(&cluster, Order::Set(2, WEEK_MS)).await + WEEK_MS;
    cluster.crash(leader).await;
    rung(&cluster, 1).await;
    for id in cluster.up() {
        cluster.node(id).take_snapshot().await.unwrap();
        cluster.crash(id).await;
    }
    (1..=3).for_each(|id| cluster.clock(id).shift_ms(WEEK_MS as i64));
    cluster.start_all().await;
    let [(1, first), (2, second)] = rung(&cluster, 2).await[..] else { panic!("other alarms") };
    assert!(first >= soon && second >= late);
}

#[tokio::test(start_paused = true)]
async fn a_wake_up_without_effect_is_repeated_ever_more_slowly() {
    let (cluster, _) = running().await;
    order(&cluster, Order::Deaf(true)).await;
    order(&cluster, Order::Set(1, 0)).await;
    sleep(SECOND * 8).await;
    let wake_ups = cluster.agree_on_state(|alarms| alarms.wake_ups).await;
    assert!((8..20).contains(&wake_ups), "{wake_ups}");
    order(&cluster, Order::Deaf(false)).await;
    assert_eq!(rung(&cluster, 1).await.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_timer_that_is_set_after_an_idle_night_takes_its_time() {
    let (cluster, _) = running().await;
    tokio::time::advance(SECOND * 8 * 3600).await;
    sleep(SECOND * 2).await;
    let began = Instant::now();
    order(&cluster, Order::Set(1, 2000)).await;
    rung(&cluster, 1).await;
    assert!(began.elapsed() > SECOND * 19 / 10);
}

#[tokio::test(start_paused = true)]
async fn leadership_reaches_a_member_at_the_promised_distance_in_one_election() {
    transfer_far_away(3).await;
    transfer_far_away(5).await;
}

async fn transfer_far_away(size: u64) {
    simulate_on_this_thread();
    let plan = Cluster::of(size).log(LogKind::Simulated).configure(|_, config| {
        config.election_timeout_min = Config::default().election_timeout_min;
        config.election_timeout_max = Config::default().election_timeout_max;
    });
    let cluster = plan.start_typed::<Alarms>().await;
    cluster.network().set_distance("node-3", SECOND * 72 / 1000..=SECOND * 73 / 1000);
    for _ in 0..12 {
        if let leader @ 2.. = cluster.leader().await {
            cluster.node(leader).transfer_leadership(Some(1)).await.unwrap();
        }
        // A member draws its election timeout when it starts.
        cluster.crash(2).await;
        cluster.start(2).await;
        sleep(SECOND).await;
        let term = cluster.agree().await.term;
        cluster.node(1).transfer_leadership(Some(3)).await.unwrap();
        assert_eq!((cluster.agree().await.term, cluster.leader().await), (term + 1, 3));
    }
}

#[tokio::test(start_paused = true)]
async fn commands_that_wait_during_a_transfer_do_not_reach_the_next_leader() {
    let (cluster, leader) = running().await;
    let (_tasks, mut leads) = leads(&cluster);
    let (lead, node) = (&leads.recv().await.unwrap(), cluster.node(leader));
    cluster.delay(SECOND / 50..=SECOND / 50);
    let late = async {
        sleep(SECOND / 100).await;
        assert!(timeout(Duration::ZERO, lead.lost()).await.is_err(), "the run goes on");
        lead.propose(&Order::Set(1, u64::MAX), LONG).await
    };
    let (next, late) = tokio::join!(node.transfer_leadership(None), late);
    assert!(next.is_ok() && !late.unwrap_err().may_have_happened());
    assert_eq!(cluster.agree_on_state(|alarms| alarms.timers.next()).await, None);
}

#[test]
fn timers_are_stored_as_a_map_and_fire_by_time_and_key() {
    let stored = [3, 1, 9, 2, 5, 3, 5, 0];
    let mut timers: Timers<u8> = codec::decode(&stored).unwrap();
    assert_eq!(codec::encode(&timers).unwrap()[..], stored);
    let fired = [4, 5, 8, 8, 9].map(|now| timers.pop_due(now));
    assert_eq!(fired, [None, Some(2), Some(3), None, Some(1)]);
    assert_eq!(timers, Timers::default());
}
