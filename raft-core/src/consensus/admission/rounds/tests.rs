use std::pin::pin;

use futures_util::{FutureExt as _, poll};

use super::*;

/// Returns the rounds of a queue, of which one is under way.
fn busy(queue: &Queue<usize>) -> (Rounds<'_, usize>, UnderWay) {
    let mut rounds = Rounds::of(queue);
    assert!(queue.push(0, 1));
    let (_, under_way) = rounds.next().now_or_never().unwrap();
    (rounds, under_way)
}

#[tokio::test(start_paused = true)]
async fn a_lone_proposal_leaves_at_once() {
    let queue = Queue::new();
    let mut rounds = Rounds::of(&queue);
    for number in 0..3 {
        assert!(queue.push(number, 1));
        assert_eq!(rounds.next().now_or_never().unwrap().0, [number]);
    }
}

#[tokio::test(start_paused = true)]
async fn proposals_leave_together_and_in_order_when_the_last_round_ends() {
    let queue = Queue::new();
    let (mut rounds, under_way) = busy(&queue);
    let began = Instant::now();
    let mut next = pin!(rounds.next());
    for number in 1..=20 {
        assert!(queue.push(number, 1));
        assert!(poll!(&mut next).is_pending());
    }

    drop(under_way);
    assert_eq!(next.await.0, Vec::from_iter(1..=20));
    assert_eq!(began.elapsed(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn a_slow_round_holds_the_next_only_briefly_and_an_old_one_not_at_all() {
    let queue = Queue::new();
    let (mut rounds, _first) = busy(&queue);
    let began = Instant::now();
    assert!((0..FEW_PROPOSALS).all(|number| queue.push(number, 1)));
    let _second = rounds.next().await;
    assert!((HOLD..=HOLD * 2).contains(&began.elapsed()));

    tokio::time::advance(HOLD).await;
    assert!(queue.push(2, 1));
    let began = Instant::now();
    assert_eq!(rounds.next().await.0, [2]);
    assert_eq!(began.elapsed(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn a_wait_that_gathers_little_is_only_tried_now_and_then() {
    let queue = Queue::new();
    let (mut rounds, first) = busy(&queue);
    let mut under_way = vec![first];
    for number in 0..=UNHELD_ROUNDS + 1 {
        let began = Instant::now();
        assert!(queue.push(number, 1));
        under_way.push(rounds.next().await.1);
        assert_eq!(began.elapsed().is_zero(), (1..=UNHELD_ROUNDS).contains(&number));
    }
    drop(under_way);
}

#[tokio::test(start_paused = true)]
async fn a_batch_waits_for_nothing() {
    let queue = Queue::new();
    let (mut rounds, _under_way) = busy(&queue);
    let mut next = pin!(rounds.next());
    assert!((0..FEW_PROPOSALS).all(|number| queue.push(number, 1)));
    assert!(poll!(&mut next).is_pending());

    queue.end_batch(FEW_PROPOSALS);
    assert_eq!(next.now_or_never().unwrap().0.len(), FEW_PROPOSALS);
}

#[tokio::test(start_paused = true)]
async fn a_full_round_waits_for_nothing() {
    for (count, bytes) in [(FULL_PROPOSALS, 1), (2, FULL_BYTES / 2)] {
        let queue = Queue::new();
        let (mut rounds, _under_way) = busy(&queue);
        let mut next = pin!(rounds.next());
        for number in 0..count {
            assert!(poll!(&mut next).is_pending());
            assert!(queue.push(number, bytes));
        }
        assert_eq!(next.now_or_never().unwrap().0.len(), count);
    }
}

#[tokio::test(start_paused = true)]
async fn a_closed_queue_returns_what_has_not_left_and_takes_no_more() {
    let queue = Queue::new();
    let (mut rounds, _under_way) = busy(&queue);
    assert!(queue.push(1, 1));
    assert!(rounds.next().now_or_never().is_none());

    assert_eq!(queue.close(), [1]);
    assert!(!queue.push(2, 1));
    assert!(queue.close().is_empty());
}
