//! The write-ahead log, compared with a plain loop of write and `fdatasync` of the same bytes, and
//! with raft-log 0.4.6, which other projects use with the same engine. The cases differ in the
//! entries per batch, with and without waiting for each batch, and in the number of batches in
//! progress.
//!
//! All methods take turns in slices of a few milliseconds, so that other load on the machine
//! affects all of them. The bench therefore has its own `main` and no plot. The figures are medians
//! of the slices, with their quartiles.

#![allow(clippy::print_stdout, reason = "its figures are what it is for")]

use std::collections::VecDeque;
use std::error::Error;
use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, SyncSender, channel, sync_channel};
use std::time::{Duration, Instant};

use bytes::Bytes;
use raft_core::Config;
use raft_core::internal::testing::{Environment, LogPosition, LogStore, Record};
use raft_log::api::raft_log_writer::RaftLogWriter as _;
use raft_log::{RaftLog, Types, chunked_wal};
use telegraph_benches::{Bound, Summary, is_measured};

/// Size of an entry's payload, in bytes.
const PAYLOAD_BYTES: usize = 256;
/// Maximum size of a log segment, in bytes.
const SEGMENT_BYTES: u64 = 16 << 20;
/// Number of entries between two purges: a quarter of a segment.
const PURGE_ENTRIES: u64 = 14_000;
/// Number of slices of each kind; only one without cargo's `--bench`, as in a trial run.
const SLICES: usize = 40;
/// Folder in the build directory. It is on a real disk, while the system's temporary folder may be
/// in memory.
const DIRECTORY: &str = env!("CARGO_TARGET_TMPDIR");
/// Entries per batch, batches in progress, and batches per slice.
const CASES: [(usize, usize, usize); 8] = [
    (1, 1, 24),
    (16, 1, 24),
    (64, 1, 16),
    (256, 1, 12),
    (1024, 1, 6),
    (1, 16, 256),
    (1, 64, 1024),
    (16, 64, 512),
];
/// Entries per batch with which files are first filled for smaller groups, which would take long.
const FILL_ENTRIES: usize = 64;
const WAYS: usize = 8;
/// Names of the methods, in the order in which they take turns.
const NAMES: [&str; WAYS] = [
    "bare, growing",
    "bare, zeroed",
    "bare, on a thread",
    "log, new files",
    "log, recycling",
    "log, load changed",
    "raft-log, no wait",
    "raft-log, 20 us",
];

/// Notified when a batch is durable.
type Done = SyncSender<io::Result<()>>;

/// A method to make batches durable.
trait Way {
    fn write(&mut self, batches: usize) -> io::Result<()>;
}

/// A file that grows, or one that is already filled with zeros. All batches in progress are
/// combined into one write.
struct Bare {
    file: File,
    bytes: Vec<u8>,
    depth: usize,
    at: u64,
}

impl Bare {
    /// Creates a file with space for `writes` writes of `depth` batches, each of `bytes` bytes.
    fn new(path: &Path, bytes: usize, depth: usize, writes: usize) -> io::Result<Bare> {
        let file = OpenOptions::new().read(true).write(true).create_new(true).open(path)?;
        let bytes = vec![0x5a; bytes];
        file.write_all_at(&vec![0; bytes.len() * writes], 0)?;
        file.sync_all()?;
        Ok(Bare { file, bytes, depth, at: 0 })
    }

    /// Writes and syncs up to `depth` batches at once.
    fn append(&mut self, batches: usize) -> io::Result<()> {
        let bytes = &self.bytes[..self.bytes.len() * batches / self.depth];
        self.file.write_all_at(bytes, self.at)?;
        self.at += bytes.len() as u64;
        self.file.sync_data()
    }
}

impl Way for Bare {
    fn write(&mut self, batches: usize) -> io::Result<()> {
        for _ in 0..batches / self.depth {
            self.append(self.depth)?;
        }
        Ok(())
    }
}

/// A log with its own thread.
trait Queue {
    /// Submits a batch of entries from index `first`, and notifies `done` when it is durable.
    fn submit(&mut self, first: u64, batch: u64, done: Done) -> io::Result<()>;
}

/// Keeps a fixed number of batches in progress.
struct Kept<Q> {
    queue: Q,
    batch: usize,
    depth: usize,
    next: u64,
}

impl<Q: Queue> Way for Kept<Q> {
    fn write(&mut self, batches: usize) -> io::Result<()> {
        let mut under_way: VecDeque<Receiver<io::Result<()>>> = VecDeque::new();
        for _ in 0..batches {
            if under_way.len() == self.depth {
                wait(under_way.pop_front())?;
            }
            let (sender, done) = sync_channel(1);
            self.queue.submit(self.next, self.batch as u64, sender)?;
            self.next += self.batch as u64;
            under_way.push_back(done);
        }
        under_way.into_iter().try_for_each(|done| wait(Some(done)))
    }
}

fn wait(done: Option<Receiver<io::Result<()>>>) -> io::Result<()> {
    done.map_or(Ok(()), |done| done.recv().map_err(io::Error::other)?)
}

/// Group commit and nothing else: a thread that writes all waiting batches to a [`Bare`] file.
struct BareThread(Sender<Done>);

impl BareThread {
    fn start(mut file: Bare) -> BareThread {
        let (sender, queue) = channel::<Done>();
        std::thread::spawn(move || {
            for first in &queue {
                let group: Vec<_> = std::iter::once(first).chain(queue.try_iter()).collect();
                let result = file.append(group.len()).map_err(|error| error.kind());
                for done in group {
                    drop(done.send(result.map_err(io::Error::from)));
                }
            }
        });
        BareThread(sender)
    }
}

impl Queue for BareThread {
    fn submit(&mut self, _: u64, _: u64, done: Done) -> io::Result<()> {
        self.0.send(done).map_err(io::Error::other)
    }
}

/// The log of raft-core.
struct Ours {
    log: Arc<dyn LogStore>,
    payload: Bytes,
    /// Whether the log is purged as it grows, as on a node that writes snapshots.
    purges: bool,
}

impl Ours {
    fn open(path: &Path) -> io::Result<Ours> {
        let logs = Environment::default().logs;
        let config = Config { segment_bytes: SEGMENT_BYTES, ..Config::default() };
        let log = logs.open(path, &config).map_err(io::Error::other)?.log;
        Ok(Ours { log, payload: Bytes::from(vec![0x5a; PAYLOAD_BYTES]), purges: false })
    }

    /// Opens a log and writes until it has reached a recycled file, if the disk has space for one.
    /// The size of these writes matters later: the page cache keeps a file in pieces of that size.
    fn recycling(path: &Path, batch: usize, depth: usize) -> io::Result<Kept<Ours>> {
        let queue = Ours { purges: true, ..Ours::open(path)? };
        let mut log = Kept { queue, batch, depth, next: 1 };
        while log.queue.log.stats().recycled_segments == 0 && log.next < 20 * PURGE_ENTRIES {
            log.write(8 * depth)?;
        }
        Ok(log)
    }

    /// Returns the number of bytes written for a batch of `entries` entries, including the overhead
    /// of the format.
    fn bytes_of(path: &Path, entries: usize) -> io::Result<usize> {
        let mut log = Kept { queue: Ours::open(path)?, batch: entries, depth: 1, next: 1 };
        // The first write also contains the header of a new log.
        log.write(1)?;
        let before = log.queue.log.stats().bytes_written;
        log.write(1)?;
        let bytes = log.queue.log.stats().bytes_written - before;
        log.queue.log.close()?;
        Ok(bytes as usize)
    }
}

impl Queue for Ours {
    fn submit(&mut self, first: u64, batch: u64, done: Done) -> io::Result<()> {
        let record = |index| Record { index, term: 1, payload: self.payload.clone() };
        let records = (first..first + batch).map(record).collect();
        self.log.append(records, Box::new(move |result| drop(done.send(result))));
        if self.purges && first / PURGE_ENTRIES < (first + batch) / PURGE_ENTRIES {
            self.log.purge(LogPosition { index: first, term: 1 }, Box::new(drop));
        }
        Ok(())
    }
}

/// Types of raft-log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Theirs;

impl Types for Theirs {
    /// Term and index.
    type LogId = (u64, u64);
    type LogPayload = Vec<u8>;
    type Vote = (u64, u64);
    type Callback = Done;
    type UserData = String;

    fn log_index(log_id: &Self::LogId) -> u64 {
        log_id.1
    }

    fn payload_size(payload: &Self::LogPayload) -> u64 {
        payload.len() as u64
    }
}

/// Opens a raft-log that waits for `pause` before each sync, to combine it with further writes.
fn theirs(path: &Path, pause: Duration) -> io::Result<RaftLog<Theirs>> {
    std::fs::create_dir(path)?;
    let wal = chunked_wal::Config {
        chunk_max_size: Some(SEGMENT_BYTES as usize),
        chunk_max_records: Some(usize::MAX),
        flush_batch_wait: Some(pause),
        ..chunked_wal::Config::new(path.display())
    };
    RaftLog::open(Arc::new(raft_log::Config { wal, ..raft_log::Config::default() }))
}

impl Queue for RaftLog<Theirs> {
    fn submit(&mut self, first: u64, batch: u64, done: Done) -> io::Result<()> {
        let entry = |index| ((1, index), vec![0x5a; PAYLOAD_BYTES]);
        self.append((first..first + batch).map(entry))?;
        self.flush(true, Some(done))
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let mut summary = Summary::new("wal", Path::new(DIRECTORY));
    let measured = is_measured();
    let slices = if measured { SLICES } else { 1 };
    println!("microseconds a batch: lower quartile, median, upper quartile");
    for (batch, depth, batches) in CASES {
        let dir = tempfile::tempdir_in(DIRECTORY)?;
        let path = |name: &str| dir.path().join(name);
        let bytes = Ours::bytes_of(&path("measured"), batch * depth)?;
        let mut growing = Bare::new(&path("growing"), bytes, depth, 0)?;
        let writes = batches / depth * (slices + 1);
        let mut zeroed = Bare::new(&path("zeroed"), bytes, depth, writes)?;
        let mut log = Kept { queue: Ours::open(&path("log"))?, batch, depth, next: 1 };
        let queue = BareThread::start(Bare::new(&path("thread"), bytes, depth, writes)?);
        let mut thread = Kept { queue, batch, depth, next: 1 };
        let filled = Ours::recycling(&path("recycling"), batch.max(FILL_ENTRIES / depth), depth)?;
        let mut recycling = Kept { batch, ..filled };
        let filled = Ours::recycling(&path("changed"), FILL_ENTRIES, 1)?;
        let mut changed = Kept { batch, depth, ..filled };
        let queue = theirs(&path("no-wait"), Duration::ZERO)?;
        let mut at_once = Kept { queue, batch, depth, next: 1 };
        let queue = theirs(&path("wait"), Duration::from_micros(20))?;
        let mut waiting = Kept { queue, batch, depth, next: 1 };
        let ways: [&mut dyn Way; WAYS] = [
            &mut growing,
            &mut zeroed,
            &mut thread,
            &mut log,
            &mut recycling,
            &mut changed,
            &mut at_once,
            &mut waiting,
        ];
        let timings = measure(ways, batches, slices)?;
        report(&mut summary, (batch, depth), &timings);
        let syncs = log.queue.log.stats().groups as f64 / writes as f64;
        println!("  groups of the log for each sync of the bare loop: {syncs:.1}");
        [log, recycling, changed].iter().try_for_each(|kept| kept.queue.log.close())?;
    }
    Ok(summary.finish()?)
}

/// Returns the microseconds per batch for each slice of each method, in ascending order.
fn measure(
    mut ways: [&mut dyn Way; WAYS],
    batches: usize,
    slices: usize,
) -> io::Result<[Vec<f64>; WAYS]> {
    let mut timings = [const { Vec::new() }; WAYS];
    for slice in 0..=slices {
        for (way, timings) in ways.iter_mut().zip(&mut timings) {
            let started = Instant::now();
            way.write(batches)?;
            // The first slice is a warm-up.
            if slice > 0 {
                timings.push(started.elapsed().as_secs_f64() * 1e6 / batches as f64);
            }
        }
    }
    for timings in &mut timings {
        timings.sort_by(f64::total_cmp);
    }
    Ok(timings)
}

fn report(summary: &mut Summary, (batch, depth): (usize, usize), timings: &[Vec<f64>; WAYS]) {
    let at = |timings: &[f64], part: usize| {
        timings.get(timings.len() * part / 4).copied().unwrap_or(0.0)
    };
    println!("{batch} entries, {depth} batches under way");
    for (name, timings) in NAMES.iter().zip(timings) {
        let [low, median, high] = [1, 2, 3].map(|part| at(timings, part));
        println!("  {name:18} {low:8.1} {median:8.1} {high:8.1}");
    }
    let [growing, zeroed, thread, new, ours, changed, at_once, waiting] =
        timings.each_ref().map(|way| at(way, 2));
    for (name, micros) in NAMES[2..].iter().zip([thread, new, ours, changed]) {
        println!(
            "  {name:18} of growing {:.2}, of zeroed {:.2}",
            growing / micros,
            zeroed / micros
        );
    }
    let rate = |micros: f64| batch as f64 * 1e6 / micros;
    let case = format!("{batch} entries a batch, {depth} under way");
    let raft_log = ("raft-log, the better wait", at_once.min(waiting));
    for (name, micros) in [("log", ours), raft_log, ("bare loop, file grows", growing)] {
        let a_batch = Duration::from_secs_f64(micros / 1e6);
        summary.rate(&format!("{name}: {case}"), rate(micros), a_batch, Some(rate(zeroed)));
    }
    for (name, micros) in [("steady", ours), ("load changed", changed), ("new files", new)] {
        let what = format!("{case}, {name}, of growing");
        summary.target(&what, growing / micros, Bound::AtLeast(1.0));
    }
    summary.target(&format!("{case}, steady, of zeroed"), zeroed / ours, Bound::AtLeast(0.9));
}
