//! Speed of direct messages between two users: written and durable at the sender, received and
//! durable at the recipient, and acknowledged.
//!
//! The limit of the disk is measured in turn with it: the same bytes, written and synced twice.

use std::error::Error;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use criterion::{Criterion, SamplingMode, Throughput};
use peer_messaging::{DeliveryStage, MessageId, Messenger};
use telegraph_benches::{
    Bound, Corpus, Disk, Person, SAMPLES, Samples, Summary, Timings, Town, at_once,
};
use telegraph_proto::account::Username;
use tokio::runtime::Runtime;

/// Length of a message: a few lines of text.
const TEXT_BYTES: usize = 256;
/// Texts of real-looking words, so that both ends have a search index to keep.
static TEXTS: LazyLock<Vec<String>> = LazyLock::new(|| {
    let mut corpus = Corpus::latin();
    let cut = |text: String| text[..text.floor_char_boundary(TEXT_BYTES)].to_owned();
    (0..50_000).map(|_| cut(corpus.text(80))).collect()
});
/// Number of messages that wait for a user who is away.
const BACKLOG: usize = 10_000;
/// Timeout of a message, much longer than any message takes. A timeout is a failure, not a figure.
const DEADLINE: Duration = Duration::from_secs(30);
/// Folder in the build directory. It is on a real disk, while the system's temporary folder may be
/// in memory.
const DIRECTORY: &str = env!("CARGO_TARGET_TMPDIR");

fn main() -> Result<(), Box<dyn Error>> {
    let mut criterion = Criterion::default().configure_from_args();
    let mut summary = Summary::new("deliver", Path::new(DIRECTORY));
    let runtime = Runtime::new()?;
    let mut disk = Disk::new(Path::new(DIRECTORY))?;
    let town = Arc::new(Town::default());
    let alice = runtime.block_on(Box::pin(Person::online("alice", &town, Path::new(DIRECTORY))))?;
    let bob = runtime.block_on(Box::pin(Person::online("bob", &town, Path::new(DIRECTORY))))?;
    // A user who has never replied accepts only a few messages.
    runtime.block_on(send(&bob.messenger, &alice.name));
    let cases = [
        (1, "waited for until it is delivered, then the next"),
        (64, "with 64 under way"),
        (256, "with 256 under way"),
    ];
    let mut group = criterion.benchmark_group("a message of 256 B");
    group.sampling_mode(SamplingMode::Flat).sample_size(SAMPLES);
    group.warm_up_time(Duration::from_millis(500)).measurement_time(Duration::from_secs(3));
    for (messages, name) in cases {
        group.throughput(Throughput::Elements(messages));
        let at_once = vec![7; TEXT_BYTES * messages as usize];
        let (mut all, mut alone) = (Samples::default(), Samples::default());
        group.bench_function(name, |bencher| {
            bencher.iter_custom(|rounds| {
                let timings = runtime.block_on(deliver(&alice, &bob, messages, rounds));
                alone.add(disk.append_each(&at_once, 2 * rounds).expect("the disk has room"));
                all.add(timings)
            });
        });
        let all = all.all();
        let limit = alone.all().per_second() / 2.0 * messages as f64;
        summary.figure(&format!("a message {name}"), &all, Some(limit));
        if messages == 1 && !all.is_empty() {
            let ms = all.p50().as_secs_f64() * 1000.0;
            summary.target("p50 of a lone message, ms", ms, Bound::AtMost(1.5));
        }
    }
    group.finish();
    let took = runtime.block_on(Box::pin(backlog(&alice, bob, &town)))?;
    summary.target("10,000 waiting messages leave, s", took.as_secs_f64(), Bound::AtMost(5.0));
    runtime.block_on(alice.messenger.shutdown());
    criterion.final_summary();
    Ok(summary.finish()?)
}

async fn deliver(from: &Person, to: &Person, messages: u64, rounds: u64) -> Timings {
    let (messenger, to) = (from.messenger.clone(), to.name.clone());
    let act = move |_| {
        let (messenger, to) = (messenger.clone(), to.clone());
        async move { send(&messenger, &to).await }
    };
    at_once(messages, rounds, act).await
}

/// Returns the time from the return of a user until all that waited is delivered.
async fn backlog(from: &Person, to: Person, town: &Arc<Town>) -> anyhow::Result<Duration> {
    to.messenger.shutdown().await;
    let mut ids = Vec::new();
    for _ in 0..BACKLOG {
        ids.push(compose(&from.messenger, &to.name).await);
    }
    let to = to.restart(town).await?;
    let began = Instant::now();
    from.messenger.report_online(&to.name);
    delivered(&from.messenger, ids[BACKLOG - 1]).await;
    let took = began.elapsed();
    let arrived = to.messenger.history(None, BACKLOG).await?;
    anyhow::ensure!(arrived.iter().map(|message| message.id).eq(ids), "not once each, in order");
    to.messenger.shutdown().await;
    Ok(took)
}

async fn send(messenger: &Messenger, to: &Username) {
    delivered(messenger, compose(messenger, to).await).await;
}

async fn compose(messenger: &Messenger, to: &Username) -> MessageId {
    static NEXT: AtomicUsize = AtomicUsize::new(0);
    let text = &TEXTS[NEXT.fetch_add(1, Ordering::Relaxed) % TEXTS.len()];
    messenger.compose(to, text.into()).await.expect("the outbox has room")
}

async fn delivered(messenger: &Messenger, id: MessageId) {
    let reached = messenger.wait_for(id, DeliveryStage::Delivered, DEADLINE).await;
    let reached = reached.expect("the message was just composed");
    assert!(reached >= DeliveryStage::Delivered, "a message is {reached:?}");
}
