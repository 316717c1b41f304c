//! Latency of reads on a follower without concurrent writes, until the state is as recent as
//! requested.
//!
//! The unavoidable cost of a linearizable read on a follower is measured in turn with it: one call
//! to the leader, answered immediately.

use std::error::Error;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use criterion::{Criterion, SamplingMode, Throughput};
use raft_core::{Node, ReadLevel};
use telegraph_benches::{Cluster, Plan, SAMPLES, Samples, Summary, Timings, at_once, round_trips};
use tokio::runtime::Runtime;

/// Timeout of a read, much longer than any read takes. A timeout is a failure, not a figure.
const DEADLINE: Duration = Duration::from_secs(30);
/// Folder in the build directory, on a real disk.
const DIRECTORY: &str = env!("CARGO_TARGET_TMPDIR");
/// Maximum age that is acceptable for a lookup of a user's address.
const MAX_AGE: Duration = Duration::from_secs(1);

fn main() -> Result<(), Box<dyn Error>> {
    let mut criterion = Criterion::default().configure_from_args();
    let mut summary = Summary::new("read", Path::new(DIRECTORY));
    let runtime = Runtime::new()?;
    let starting = Cluster::start(Path::new(DIRECTORY), Plan::default());
    let cluster = runtime.block_on(Box::pin(starting))?;
    let writing = cluster.leader().propose(Bytes::from_static(b"seen"), DEADLINE);
    let seen = runtime.block_on(writing)?.position;
    let levels = [
        ("all that was acknowledged before", ReadLevel::Linearizable),
        ("what this reader saw before", ReadLevel::AtLeast(seen)),
        ("at most a second old", ReadLevel::Stale { max_age: MAX_AGE }),
    ];
    for (name, level) in levels {
        for readers in [1, 64] {
            let case = Case { name, level, readers };
            case.measure(&mut criterion, &mut summary, &runtime, &cluster)?;
        }
    }
    runtime.block_on(cluster.shutdown());
    criterion.final_summary();
    Ok(summary.finish()?)
}

struct Case {
    name: &'static str,
    level: ReadLevel,
    readers: u64,
}

impl Case {
    fn measure(
        &self,
        criterion: &mut Criterion,
        summary: &mut Summary,
        runtime: &Runtime,
        cluster: &Cluster,
    ) -> Result<(), Box<dyn Error>> {
        let channel = cluster.channel().ok_or("three members have followers")?;
        // Only a single reader needs a call for each read.
        let alone = self.readers == 1 && self.level == ReadLevel::Linearizable;
        let mut group = criterion.benchmark_group("a read on a follower");
        group.sampling_mode(SamplingMode::Flat).sample_size(SAMPLES);
        group.warm_up_time(Duration::from_millis(500)).measurement_time(Duration::from_secs(2));
        group.throughput(Throughput::Elements(self.readers));
        let (mut all, mut calls) = (Samples::default(), Samples::default());
        let name = format!("{}, by {} at once", self.name, self.readers);
        group.bench_function(name.as_str(), |bencher| {
            bencher.iter_custom(|rounds| {
                let reading = read(cluster.follower(), self.readers, rounds, self.level);
                let timings = runtime.block_on(reading);
                if alone {
                    let calling = runtime.block_on(round_trips(channel.clone(), 0, rounds));
                    calls.add(calling.expect("members answer each other"));
                }
                all.add(timings)
            });
        });
        group.finish();
        summary.figure(&name, &all.all(), alone.then(|| calls.all().per_second()));
        Ok(())
    }
}

async fn read(node: &Node, readers: u64, rounds: u64, level: ReadLevel) -> Timings {
    let node = node.clone();
    let act = move |_| {
        let node = node.clone();
        async move {
            node.wait_for_read(level, DEADLINE)
                .await
                .expect("a healthy cluster answers every read");
        }
    };
    at_once(readers, rounds, act).await
}
