//! Lookups against a name server that answers only when the test lets it.

use std::sync::mpsc;

use futures_util::FutureExt as _;

use super::*;

type Answers = mpsc::Sender<io::Result<Vec<SocketAddr>>>;

fn scripted() -> (Resolver, Answers) {
    let (answers, script) = mpsc::channel();
    let script = Mutex::new(script);
    (Resolver::new(move |_| script.lock().unwrap().recv().unwrap_or(Ok(Vec::new()))), answers)
}

fn at(host: u8, port: u16) -> Vec<SocketAddr> {
    vec![SocketAddr::from(([192, 0, 2, host], port))]
}

/// Ends a lookup of `a`, which is started if there is none.
async fn answer(resolver: &Resolver, answers: &Answers, found: io::Result<Vec<SocketAddr>>) {
    let mut ended = resolver.refresh("a").unwrap();
    answers.send(found).unwrap();
    ended.changed().await.unwrap();
}

#[tokio::test]
async fn one_late_answer_serves_all_later_attempts_until_the_next_arrives() {
    let (resolver, answers) = scripted();
    for _ in 0..2 * LOOKUPS_MAX {
        assert!(resolver.resolve("a:1").now_or_never().is_none());
    }
    assert!(resolver.problem("a:1").unwrap().contains("lookup of a has no answer"));
    answer(&resolver, &answers, Ok(at(1, 0))).await;
    assert_eq!(resolver.resolve("a:1").await.unwrap(), at(1, 1));
    assert_eq!(resolver.resolve("a:2").await.unwrap(), at(1, 2));
    assert_eq!(resolver.problem("a:1"), None);
    answer(&resolver, &answers, Ok(at(2, 0))).await;
    assert_eq!(resolver.resolve("a:1").await.unwrap(), at(2, 1));
}

#[tokio::test(start_paused = true)]
async fn addresses_outlast_failing_name_servers_but_not_the_removal_of_the_name() {
    let (resolver, answers) = scripted();
    answer(&resolver, &answers, Ok(at(1, 0))).await;
    answer(&resolver, &answers, Err(io::Error::other("Temporary failure"))).await;
    assert_eq!(resolver.resolve("a:1").await.unwrap(), at(1, 1));
    answer(&resolver, &answers, Err(io::Error::other("Name or service not known"))).await;
    let error = resolver.resolve("a:1").await.unwrap_err();
    assert_eq!(error.to_string(), "the lookup of a failed: Name or service not known");
}

#[tokio::test]
async fn hanging_lookups_are_bounded_and_known_names_still_resolve() {
    let (resolver, answers) = scripted();
    answer(&resolver, &answers, Ok(at(1, 0))).await;
    for number in 0..LOOKUPS_MAX {
        resolver.refresh(&format!("host-{number}")).unwrap();
    }
    assert_eq!(resolver.resolve("b:1").await.unwrap_err().kind(), io::ErrorKind::WouldBlock);
    assert_eq!(resolver.resolve("b").await.unwrap_err().kind(), io::ErrorKind::InvalidInput);
    assert_eq!(resolver.resolve("a:1").await.unwrap(), at(1, 1));
    assert_eq!(resolver.resolve("192.0.2.7:1").await.unwrap(), at(7, 1));
}

#[tokio::test]
async fn the_name_that_was_not_needed_for_longest_makes_room() {
    let resolver = Resolver::new(|_| Ok(at(1, 0)));
    for number in 0..=NAMES_MAX {
        resolver.resolve(&format!("host-{number}:1")).await.unwrap();
    }
    assert_eq!(resolver.names().len(), NAMES_MAX);
    assert!(!resolver.names().contains_key("host-0"));
}
