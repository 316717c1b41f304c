use std::sync::Mutex;

use futures_util::FutureExt as _;
use futures_util::future::join_all;

use super::*;
use crate::position::Position;

type Sizes = Arc<Mutex<Vec<usize>>>;

/// Returns a packer whose service echoes all but a few words, and the sizes of its packs.
fn echo(reply_bytes: usize) -> (Packer<String, String>, Sizes) {
    let sizes = Sizes::default();
    let seen = Arc::clone(&sizes);
    let propose = move |pack: Arc<Vec<String>>, _| {
        seen.lock().unwrap().push(pack.len());
        async move {
            let has = |word: &str| pack.iter().any(|it| it == word);
            if has("new") {
                return Err(ProposeError::VersionNotReadable { version: 2, by: vec![] }.into());
            } else if has("lost") {
                return Err(ProposeError::Timeout { detail: String::new() }.into());
            }
            let value = pack.iter().filter(|it| *it != "mute").cloned().collect();
            Ok(Answer { position: Position::default(), value })
        }
    };
    (Packer::new(reply_bytes, Duration::MAX, propose), sizes)
}

async fn propose_all(packer: &Packer<String, String>, words: &[&str]) -> Vec<Outcome<String>> {
    join_all(words.iter().map(|word| packer.propose(word.to_string()))).await
}

#[tokio::test(start_paused = true)]
async fn packs_wait_for_no_timer_and_keep_their_limits() {
    let ((packer, sizes), began, large) = (echo(500), Instant::now(), "x".repeat(PACK_BYTES));
    assert!(packer.propose("dropped".into()).now_or_never().is_none());
    for words in [&["alone"][..], &["a", "b", "c", "d", "e", "f", &large, "g"]] {
        let replies = propose_all(&packer, words).await.into_iter().map(|it| it.unwrap().value);
        assert_eq!(Vec::from_iter(replies), words);
    }
    assert_eq!(*sizes.lock().unwrap(), [1, 4, 2, 1, 1]);
    assert!(began.elapsed().is_zero());
}

#[tokio::test]
async fn a_refused_operation_fails_alone() {
    let outcomes = propose_all(&echo(8).0, &["a", "b", "c", "new", "d"]).await;
    let replies = outcomes.into_iter().map(|it| it.map(|it| it.value).unwrap_or_default());
    assert_eq!(Vec::from_iter(replies), ["a", "b", "c", "", "d"]);
}

#[tokio::test]
async fn a_pack_that_may_have_been_applied_is_not_sent_again() {
    for word in ["lost", "mute"] {
        let (packer, sizes) = echo(8);
        for outcome in propose_all(&packer, &["a", word, "b"]).await {
            assert!(outcome.unwrap_err().may_have_happened());
        }
        assert_eq!(*sizes.lock().unwrap(), [3]);
    }
}
