//! Search in a history of a million messages: time of the newest 50 hits, and size of the index.
//!
//! `SEARCH_TEXTS` selects the texts: `latin` (the default), `han`, `thai`, or a file with one
//! message a line. Each query is a part of a drawn message: a word, a prefix, a phrase or two
//! words. A quarter of the queries name the conversation, and a quarter a time.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use peer_messaging::search::Query;
use peer_messaging::{DeliveryStage, Message};
use raft_core::testing::Random;
use telegraph_benches::{Bound, Corpus, Person, Summary, Timings, Town};

const MESSAGES: usize = 1_000_000;
const CONTACTS: usize = 4;
const QUERIES: usize = 1000;
const HITS: usize = 50;
const DIRECTORY: &str = env!("CARGO_TARGET_TMPDIR");

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let (folder, town) = (Path::new(DIRECTORY), Arc::new(Town::default()));
    let (mut summary, mut random) = (Summary::new("search", folder), Random::new(2));
    let source = std::env::var("SEARCH_TEXTS").unwrap_or_else(|_| "latin".into());
    let mut generate =
        |mut of: Corpus| (0..MESSAGES).map(|_| of.text(1 + random.below(20))).collect();
    let (texts, has_spaces): (Vec<String>, _) = match source.as_str() {
        "latin" => (generate(Corpus::latin()), true),
        "han" => (generate(Corpus::han()), false),
        "thai" => (generate(Corpus::thai()), false),
        file => (std::fs::read_to_string(file)?.lines().map(Into::into).collect(), true),
    };
    let alice = Person::online("alice", &town, folder).await?;
    send_all(&alice, &texts, &town).await?;
    alice.messenger.shutdown().await;
    let began = Instant::now();
    let alice = alice.restart(&town).await?;
    summary.event("messages of a store that is opened", texts.len() as u64, began.elapsed(), None);

    let mut times = Vec::new();
    while times.len() < QUERIES {
        let message = alice.messenger.message(1 + random.below(texts.len() as u64)).await?;
        let Some(query) = query_for(&message, has_spaces, &mut random) else { continue };
        let began = Instant::now();
        let hits = alice.messenger.search(query, HITS).await?;
        times.push(began.elapsed());
        let is_beyond = hits.get(HITS - 1).is_some_and(|last| last.number > message.number);
        anyhow::ensure!(is_beyond || hits.contains(&message), "not found: {}", message.text);
    }
    times.sort_unstable();
    let p95 = times[QUERIES * 95 / 100].as_secs_f64() * 1000.0;
    summary.event("the slowest query", 1, times[QUERIES - 1], None);
    summary.figure("a query", &Timings::new(times.iter().sum(), times), None);
    summary.target("p95 of a query, ms", p95, Bound::AtMost(100.0));
    let text_bytes: usize = texts.iter().map(String::len).sum();
    let ratio = alice.store.index_bytes()? as f64 / text_bytes as f64;
    let what = format!("index by text ({} MB)", text_bytes / 1_000_000);
    summary.target(&what, ratio, Bound::AtMost(if has_spaces { 0.5 } else { 2.0 }));
    alice.messenger.shutdown().await;
    Ok(summary.finish()?)
}

/// Delivers the texts to several contacts in turn.
async fn send_all(from: &Person, texts: &[String], town: &Arc<Town>) -> anyhow::Result<()> {
    let mut contacts = Vec::new();
    for number in 0..CONTACTS {
        let contact = Person::online(&format!("contact{number}"), town, DIRECTORY.as_ref()).await?;
        contact.messenger.accept(from.name.as_str()).await?;
        contacts.push(contact);
    }
    for texts in texts.chunks(4096) {
        let sends = texts.iter().zip(contacts.iter().cycle()).map(async |(text, to)| {
            let id = from.messenger.compose(&to.name, text.into()).await?;
            let wait =
                from.messenger.wait_for(id, DeliveryStage::Delivered, Duration::from_secs(60));
            anyhow::Ok(wait.await?)
        });
        try_join_all(sends).await?;
    }
    Ok(())
}

/// Returns a query that finds this message, or `None` if the drawn part has no word.
fn query_for(message: &Message, has_spaces: bool, random: &mut Random) -> Option<Query> {
    let characters: Vec<char> = message.text.chars().collect();
    let words: Vec<String> = match has_spaces {
        true => message.text.split([' ', '"', '*']).map(Into::into).collect(),
        false => characters.chunks(2 + random.below(3) as usize).map(String::from_iter).collect(),
    };
    let mut draw = |bound: usize| random.below(bound as u64) as usize;
    let rest = &words[draw(words.len())..];
    let text = match draw(4) {
        0 => rest[0].clone(),
        1 => rest[0].chars().take(1 + draw(5)).chain(['*']).collect(),
        2 => format!("\"{}\"", rest[..rest.len().min(2 + draw(2))].join(" ")),
        _ => format!("{} {}", rest[0], words[draw(words.len())]),
    };
    text.contains(char::is_alphanumeric).then(|| Query {
        text,
        with: (draw(4) == 0).then(|| message.with.to_string()),
        since_unix_ms: (draw(4) == 0).then_some(message.composed_unix_ms - 1000),
        before: None,
    })
}
