//! Clocks that jump while no other clock confirms it.

use std::sync::atomic::Ordering;
use std::time::Duration;

use telegraph_test_support::until_some;

use crate::conversation::Retention;
use crate::tests::harness::{Person, contacts};
use crate::{Clock, DeliveryStage};

/// Hours by which the right time is ahead of this machine, so that a clock can be behind it.
const NOW: u64 = 20_000;

async fn restart_at(person: &mut Person, hours: u64) {
    let clock = Clock::default();
    clock.advance(Duration::from_hours(hours));
    person.restart(|config| config.clock = clock).await;
}

/// Returns two contacts, of whom the first keeps messages for a year.
async fn with_retention() -> (Person, Person) {
    let (mut alice, bob) = contacts().await;
    let year = Retention { messages_seconds: 365 * 86_400, files_seconds: 0 };
    alice.messenger().set_retention(year).await.unwrap();
    restart_at(&mut alice, NOW).await;
    alice.directory.doubts_clocks.store(true, Ordering::SeqCst);
    (alice, bob)
}

async fn send_for_two_hours(from: &Person, to: &Person, text: &str) -> u64 {
    let timer = from.messenger().set_timer(&to.name, 7200).await.unwrap();
    from.reaches(timer, DeliveryStage::Delivered).await;
    from.deliver(to, text).await.number
}

async fn texts(person: &Person) -> Vec<String> {
    person.history(None).await.into_iter().map(|it| it.text).filter(|it| !it.is_empty()).collect()
}

#[tokio::test]
async fn a_jump_ahead_hides_but_deletes_nothing_and_prolongs_no_timer() {
    let (mut alice, bob) = with_retention().await;
    alice.deliver(&bob, "keepsake").await;
    let secret = send_for_two_hours(&alice, &bob, "secret").await;
    alice.config.clock.advance(Duration::from_hours(NOW));
    until_some("it is hidden", async || alice.messenger().message(secret).await.err()).await;
    restart_at(&mut alice, 2 * NOW).await;
    assert_eq!(texts(&alice).await, ["keepsake"]);
    assert_eq!(alice.conversation(&bob).await.last_message.unwrap().number, secret - 1);
    assert!(alice.messenger().clock_jump_ms() > Some(0));
    alice.deliver(&bob, "meanwhile").await;

    restart_at(&mut alice, NOW).await;
    assert_eq!(texts(&alice).await, ["keepsake", "secret", "meanwhile"]);
    assert_eq!(alice.messenger().clock_jump_ms(), None);
    restart_at(&mut alice, NOW + 3).await;
    assert_eq!(texts(&alice).await, ["keepsake"]);
}

#[tokio::test]
async fn time_that_passes_after_a_jump_still_deletes_disappearing_messages() {
    let (mut alice, bob) = with_retention().await;
    send_for_two_hours(&alice, &bob, "secret").await;
    for hours in [2 * NOW, 2 * NOW + 3, NOW] {
        restart_at(&mut alice, hours).await;
        assert!(texts(&alice).await.is_empty(), "{hours}");
    }
}

#[tokio::test]
async fn a_message_under_a_clock_that_is_behind_outlives_the_correction() {
    let (mut alice, bob) = with_retention().await;
    restart_at(&mut alice, 0).await;
    alice.deliver(&bob, "keepsake").await;
    send_for_two_hours(&alice, &bob, "secret").await;
    restart_at(&mut alice, 3).await;
    assert_eq!(texts(&alice).await, ["keepsake"]);
    alice.directory.doubts_clocks.store(false, Ordering::SeqCst);
    restart_at(&mut alice, NOW + 3).await;
    assert_eq!(texts(&alice).await, ["keepsake"]);
}

#[tokio::test]
async fn a_timer_from_the_future_is_corrected_although_the_clock_is_still_doubted() {
    let (mut alice, bob) = with_retention().await;
    restart_at(&mut alice, 2 * NOW).await;
    send_for_two_hours(&alice, &bob, "secret").await;
    restart_at(&mut alice, NOW + 60).await;
    assert_eq!(texts(&alice).await, ["secret"]);
    restart_at(&mut alice, NOW + 63).await;
    assert!(texts(&alice).await.is_empty());
}
