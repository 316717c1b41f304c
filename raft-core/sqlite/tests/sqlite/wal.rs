//! Readers fill no disk.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use std::{fs, thread};

use raft_core::metric::TaskErrors;
use raft_core::state_machine::OnDiskStateMachine as _;
use rusqlite::Connection;
use telegraph_test_support::{PATIENCE, wait_until};

use crate::club::Site;
use crate::script::{Command, Member, query, service};

const SCHEMA: &str = "CREATE TABLE t (data); INSERT INTO t VALUES (''), ('')";

/// Size above which a node begins its WAL anew, unless the disk is small.
const LIMIT_BYTES: u64 = 48 << 20;

/// Lengths of the reads of three callers, in milliseconds. They differ so that the reads overlap.
const READ_MS: [u64; 3] = [130, 170, 230];

service!(Busy, &[SCHEMA]);

/// Writes to a database of constant size, and watches its WAL.
struct Load {
    wal: PathBuf,
    writes: u8,
    largest_bytes: u64,
    began: Instant,
}

impl Load {
    fn on(database: &Path) -> Load {
        let wal = database.with_extension("db-wal");
        Load { wal, writes: 0, largest_bytes: 0, began: Instant::now() }
    }

    fn wal_bytes(&self) -> u64 {
        fs::metadata(&self.wal).unwrap().len()
    }

    /// Returns a statement that gives one of the two rows a new value.
    fn write(&mut self, row: u32, bytes: u32) -> String {
        self.writes = self.writes.wrapping_add(1);
        let letter = char::from(b'a' + self.writes % 26);
        format!("UPDATE t SET data = printf('%.{bytes}c', '{letter}') WHERE rowid = {row}")
    }

    /// Returns the next statement, until the file has been cut back. Above the limit, the writes
    /// are small, so that the size does not depend on how soon the node gets a processor.
    fn until_cut(&mut self) -> Option<String> {
        let bytes = self.wal_bytes();
        assert!(bytes < 4 * LIMIT_BYTES, "the WAL has {bytes} bytes");
        assert!(self.began.elapsed() < PATIENCE, "the WAL keeps its {bytes} bytes");
        if bytes < self.largest_bytes {
            return None;
        }
        self.largest_bytes = bytes;
        Some(if bytes <= LIMIT_BYTES { self.write(1, 2_000_000) } else { self.write(2, 20_000) })
    }
}

/// The pause stands for the work of a longer query.
fn read_slowly(db: &Connection, length_ms: u64) -> rusqlite::Result<()> {
    query(db, "SELECT count(*) FROM t")?;
    thread::sleep(Duration::from_millis(length_ms));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_wal_is_bounded_under_overlapping_reads_of_the_node() {
    let site = Site::of(1);
    let node = site.start_alone::<Busy>().await;
    let goes_on = Arc::new(AtomicBool::new(true));
    let readers = READ_MS.map(|length_ms| {
        let node = node.clone();
        let goes_on = Arc::clone(&goes_on);
        tokio::spawn(async move {
            while goes_on.load(Ordering::Relaxed) {
                node.read(PATIENCE, move |db| read_slowly(db, length_ms)).await.unwrap();
            }
        })
    });

    let mut load = Load::on(&site.path("1.db"));
    while let Some(sql) = load.until_cut() {
        node.propose(Command::Sql(sql), PATIENCE).await.unwrap();
    }
    goes_on.store(false, Ordering::Relaxed);
    for reader in readers {
        reader.await.unwrap();
    }
}

#[test]
fn the_wal_is_bounded_under_overlapping_reads_of_another_program() {
    let mut member = Member::with(SCHEMA);
    let goes_on = Arc::new(AtomicBool::new(true));
    let readers = READ_MS.map(|length_ms| {
        let mut db = member.outside();
        let goes_on = Arc::clone(&goes_on);
        thread::spawn(move || {
            while goes_on.load(Ordering::Relaxed) {
                read_slowly(&db.transaction().unwrap(), length_ms).unwrap();
            }
        })
    });

    let mut load = Load::on(&member.path);
    while let Some(sql) = load.until_cut() {
        member.ask(&sql);
    }
    goes_on.store(false, Ordering::Relaxed);
    for reader in readers {
        reader.join().unwrap();
    }
}

#[test]
fn the_wal_of_an_idle_node_shrinks() {
    let mut member = Member::with(SCHEMA);
    let mut load = Load::on(&member.path);
    member.ask(&load.write(1, 8_000_000));
    wait_until("the WAL is empty", PATIENCE, || load.wal_bytes() == 0);
    assert_eq!(member.ask("SELECT max(length(data)) FROM t"), "8000000");
}

#[test]
fn a_read_that_stays_open_is_reported_until_it_ends() {
    let mut member = Member::with(SCHEMA);
    let errors = TaskErrors::default();
    member.store.internal().report_to(errors.clone());
    let reader = member.outside();
    reader.execute_batch("BEGIN").unwrap();
    read_slowly(&reader, 0).unwrap();

    let mut load = Load::on(&member.path);
    wait_until("the read is reported", PATIENCE, || {
        assert!(load.wal_bytes() < 8 * LIMIT_BYTES);
        member.ask(&load.write(1, 3_000_000));
        errors.is_failing("sqlite-wal")
    });
    let why = errors.all()["sqlite-wal"].clone().unwrap();
    assert!(why.contains("node.db-wal") && why.contains("a read stays open"), "{why}");

    drop(reader);
    wait_until("the report has ended", PATIENCE, || !errors.is_failing("sqlite-wal"));
    assert_eq!(load.wal_bytes(), 0);
}
