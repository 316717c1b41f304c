//! Errors of the disk, which are no rejections, and a database that is larger than memory.

use std::fs;
use std::io::{BufReader, Write as _};
use std::path::Path;

use raft_core::error::{CommandError, ProposeError};
use raft_core::state_machine::OnDiskStateMachine as _;
use raft_core_sqlite::{Error, Rejected, Store};
use rusqlite::Connection;
use telegraph_test_support::{
    PATIENCE, assert_one_passes, clean_command, this_test_program, until, wait_until,
};

use crate::club::Site;
use crate::script::{
    Command, Member, Script, Step, assert_fails, careless, migration, query, service, sql,
};

const SCHEMA: &str = "CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, data)";
const SMALL: &str = "INSERT INTO t (data) VALUES (1)";
const LARGE: &str = "INSERT INTO t (data) VALUES (zeroblob(8000000))";

service!(
    Cramped,
    &["", ""],
    fn connect(db: &mut Connection) -> rusqlite::Result<()> {
        query(db, "PRAGMA max_page_count = 100").map(drop)
    }
);

service!(
    Files,
    &[SCHEMA],
    fn frees_space(command: &Command) -> bool {
        matches!(command, Command::Sql(sql) if sql.starts_with("DELETE"))
    }
);

#[test]
fn a_full_database_is_not_taken_for_an_exhausted_sequence() {
    for step in [sql(LARGE), migration(2, LARGE)] {
        let mut member = Member::<Cramped>::within(&std::env::temp_dir());
        assert_eq!(member.step(migration(1, SCHEMA)), Err(Rejected::Migrated));
        assert_fails(member.try_batch(&[step]), "full");
    }
}

#[test]
fn a_damaged_file_is_no_rejection() {
    let mut member = Member::with(SCHEMA);
    member.ask(SMALL);
    let root = query(&member.outside(), "SELECT rootpage FROM sqlite_schema WHERE name = 't'");
    let start = (root.unwrap().parse::<usize>().unwrap() - 1) * 4096;

    // A restart has moved the WAL into the file.
    let member = member.restart();
    let mut bytes = fs::read(&member.path).unwrap();
    bytes[start..start + 4096].fill(0xff);
    fs::write(&member.path, bytes).unwrap();
    assert_fails(member.restart().try_batch(&[sql(SMALL)]), "malformed");
}

#[test]
#[ignore = "needs root, to mount a small disk: .ci/run root-tests"]
fn a_full_disk_rejects_no_command_even_if_apply_ignores_errors() {
    let disk = tempfile::tempdir().unwrap();
    let batches = [
        [sql(SMALL), sql(LARGE)],
        [sql(SMALL), careless(&[LARGE])],
        [sql(SMALL), migration(2, LARGE)],
        [migration(2, SMALL), careless(&[LARGE])],
    ];
    for steps in batches {
        mount(disk.path(), "size=2m");
        let mut member = Member::<Script>::within(disk.path());
        assert_eq!(member.step(migration(1, SCHEMA)), Err(Rejected::Migrated));
        assert_fails(member.try_batch(&steps), "full");

        mount(disk.path(), "remount,size=64m");
        let mut member = member.restart();
        member.batch(&steps);
        assert_eq!(member.ask("SELECT length(data) FROM t ORDER BY id"), "1,8000000");
        drop(member);
        assert!(clean_command("umount").arg(disk.path()).status().unwrap().success());
    }
}

pub(crate) fn mount(directory: &Path, options: &str) {
    let mut mount = clean_command("mount");
    mount.args(["-t", "tmpfs", "-o", options, "none"]).arg(directory);
    assert!(mount.status().unwrap().success());
}

#[test]
fn only_the_commands_that_a_service_names_free_space() {
    let member = Member::<Files>::within(&std::env::temp_dir());
    let frees_space = member.store.frees_space().unwrap();
    let frees = |step: Step| frees_space(1, &step.encode().payload);

    let delete = "DELETE FROM t";
    assert!(frees(sql(delete)) && frees(Step::Seeded([0; 32], Command::Sql(delete.into()))));
    assert!(!frees(sql(SMALL)) && !frees(migration(1, delete)) && !frees_space(1, b"\xff"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root, to mount a small disk: .ci/run root-tests"]
async fn a_low_disk_of_the_database_refuses_writes_until_a_deletion_has_made_room() {
    const MIB: u64 = 1 << 20;
    let disk = tempfile::tempdir().unwrap();
    mount(disk.path(), "size=64m");
    let site = Site::of(1);
    let builder = site.builder(1).configure(|config| {
        config.low_disk_bytes = 16 * MIB;
        config.low_disk_percent = 50;
    });
    let node = Store::<Files>::start(builder, disk.path().join("db")).await.unwrap();
    node.node().bootstrap().await.unwrap();
    let write = async |sql: &str| match node.propose(Command::Sql(sql.into()), PATIENCE).await {
        Err(Error::Command(CommandError::Propose(ProposeError::LowDisk))) => false,
        other => other.map(|_| true).unwrap(),
    };
    let is_reported = || node.node().task_errors().is_failing("store-disk");

    assert!(write("INSERT INTO t (data) VALUES (zeroblob(11 << 20))").await);
    let wal_bytes = || fs::metadata(disk.path().join("db-wal")).unwrap().len();
    until("the WAL has shrunk", async || wal_bytes() < MIB).await;

    // About 12 MiB stay free. With the pages of the row, that is a quarter above the mark.
    fs::write(disk.path().join("ballast"), vec![1_u8; 41 << 20]).unwrap();
    until("the disk is reported", async || is_reported()).await;
    until("writes are refused", async || !write(SMALL).await).await;

    assert!(write("DELETE FROM t").await);
    until("writes go on", async || write(SMALL).await).await;
    until("the report has ended", async || !is_reported()).await;

    node.node().shutdown().await.unwrap();
    assert!(clean_command("umount").arg("--lazy").arg(disk.path()).status().unwrap().success());
}

#[test]
#[ignore = "writes 8 GB: .ci/run sqlite"]
fn memory_does_not_grow_with_a_database_of_a_gigabyte() {
    const NAME: &str = "disk::memory_does_not_grow_with_a_database_of_a_gigabyte";
    if let Ok(megabytes) = std::env::var("DATABASE_MB") {
        return go_through_life(megabytes.parse().unwrap());
    }
    // Each size gets a process, because the kernel knows only the peak of a whole one.
    let directory = tempfile::tempdir().unwrap();
    let [small, large] = [50, 1000].map(|megabytes| {
        let (mut test, report) = (this_test_program(), directory.path().join("peak"));
        test.args(["--ignored", "--exact", NAME]);
        test.env("DATABASE_MB", megabytes.to_string()).env("PEAK_FILE", &report);
        assert_one_passes(test);
        fs::read_to_string(report).unwrap().parse::<u64>().unwrap()
    });
    println!("peak memory: {small} kB with 50 MB, {large} kB with 1,000 MB");
    assert!(large < small + 16_000);
}

/// Migrates, snapshots, restores, exports and imports a database of so many megabytes.
fn go_through_life(megabytes: u64) {
    let rows = megabytes * 1000;
    let mut member = Member::with(&format!(
        "CREATE TABLE t (id INTEGER PRIMARY KEY, name, data, token UNIQUE);
         WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {rows})
         INSERT INTO t SELECT i, i * 7919 % 1000003, zeroblob(990), printf('%032d', i) FROM n"
    ));
    let change = "UPDATE t SET name = name + 1; CREATE INDEX by_name ON t (name)";
    assert_eq!(member.step(migration(2, change)), Err(Rejected::Migrated));

    let path = member.beside("image");
    let mut image = fs::File::create(&path).unwrap();
    member.store.snapshot().unwrap()(&mut image).unwrap();
    assert!(image.metadata().unwrap().len() > megabytes * 1_000_000);
    let mut restored = Member::new();
    restored.store.restore(&mut BufReader::new(fs::File::open(path).unwrap()), &[]).unwrap();
    drop(member);
    assert_eq!(restored.ask("SELECT count(*) FROM t"), rows.to_string());

    let plain = restored.beside("plain.db");
    assert_eq!(Store::<Script>::export(&restored.path, &plain).unwrap(), 2);
    Store::<Script>::import(&plain, 2, restored.beside("backup")).unwrap();

    let status = fs::read_to_string("/proc/self/status").unwrap();
    let peak = status.split("VmHWM:").nth(1).unwrap().split_whitespace().next().unwrap();
    fs::File::create(std::env::var("PEAK_FILE").unwrap())
        .unwrap()
        .write_all(peak.as_bytes())
        .unwrap();
}

#[test]
fn a_node_does_not_start_without_temporary_files() {
    const NAME: &str = "disk::a_node_does_not_start_without_temporary_files";
    if std::env::var_os("LACKS_TEMPORARY_FILES").is_some() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("node.db");
        assert_fails(Store::<Script>::open(&path), "set SQLITE_TMPDIR");
        return assert!(!path.exists());
    }

    // SQLite would pass over a read-only directory for the next one, so no file at all may grow.
    let mut test = clean_command("sh");
    test.args(["-c", r#"trap '' XFSZ; ulimit -f 0; exec "$0" --exact "$1""#]);
    test.arg(this_test_program().get_program()).arg(NAME).env("LACKS_TEMPORARY_FILES", "1");
    assert_one_passes(test);
}

service!(
    Journaled,
    &[""],
    fn connect(db: &mut Connection) -> rusqlite::Result<()> {
        query(db, "PRAGMA journal_mode = WAL")?;
        db.execute_batch("PRAGMA auto_vacuum = INCREMENTAL")
    }
);

#[test]
fn a_new_file_can_shrink_although_connect_has_written_to_it() {
    let member = Member::<Journaled>::within(&std::env::temp_dir());
    assert_eq!(query(&member.outside(), "PRAGMA auto_vacuum").unwrap(), "2");
}

#[test]
fn a_reader_needs_no_lock_although_connect_sets_auto_vacuum() {
    let mut member = Member::<Journaled>::within(&std::env::temp_dir());
    let writer = member.outside();
    writer.execute_batch("BEGIN IMMEDIATE").unwrap();

    let reading = std::thread::spawn(move || member.store.snapshot().map(drop).is_ok());
    wait_until("a reader has opened", PATIENCE, || reading.is_finished());
    assert!(reading.join().unwrap());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root, to mount a small disk: .ci/run root-tests"]
async fn a_read_that_keeps_a_file_from_shrinking_is_reported() {
    const MIB: u64 = 1 << 20;
    let disk = tempfile::tempdir().unwrap();
    mount(disk.path(), "size=64m");
    let site = Site::of(1);
    let builder = site.builder(1).configure(|config| {
        config.low_disk_bytes = 16 * MIB;
        config.low_disk_percent = 50;
    });
    let node = Store::<Files>::start(builder, disk.path().join("db")).await.unwrap();
    node.node().bootstrap().await.unwrap();
    let bytes = |name| fs::metadata(disk.path().join(name)).unwrap().len();
    let is_reported = || node.node().task_errors().is_failing("sqlite-free-pages");

    for sql in ["INSERT INTO t (data) VALUES (zeroblob(11 << 20))", "DELETE FROM t"] {
        node.propose(Command::Sql(sql.into()), PATIENCE).await.unwrap();
        until("the row's pages are in the file", async || {
            bytes("db") > 11 * MIB && bytes("db-wal") < MIB
        })
        .await;
    }
    let reader = Connection::open(disk.path().join("db")).unwrap();
    reader.execute_batch("BEGIN").unwrap();
    assert_eq!(query(&reader, "SELECT count(*) FROM t").unwrap(), "0");

    // Less than twice the mark stays free.
    fs::write(disk.path().join("ballast"), vec![1_u8; 27 << 20]).unwrap();
    until("the read is reported", async || is_reported()).await;
    drop(reader);
    until("the file has shrunk", async || bytes("db") < 6 * MIB && !is_reported()).await;

    node.node().shutdown().await.unwrap();
    assert!(clean_command("umount").arg("--lazy").arg(disk.path()).status().unwrap().success());
}
