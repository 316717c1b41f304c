//! Errors of the disk, which are no rejections, and a database that is larger than memory.

use std::fs;
use std::io::{BufReader, Write as _};

use raft_core::Context;
use raft_core::state_machine::OnDiskStateMachine as _;
use raft_core_sqlite::{Rejected, SqliteMachine, Store};
use rusqlite::{Connection, Transaction, ffi};
use telegraph_test_support::{assert_one_passes, clean_command, this_test_program};

use crate::script::{Command, Member, Script, Step, assert_fails, careless, migration, query, sql};

const SCHEMA: &str = "CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, data)";
const SMALL: &str = "INSERT INTO t (data) VALUES (1)";
const LARGE: &str = "INSERT INTO t (data) VALUES (zeroblob(8000000))";

/// Has room for 100 pages.
struct Cramped;

impl SqliteMachine for Cramped {
    type Command = Command;
    type Reply = String;

    const MIGRATIONS: &[&str] = Script::MIGRATIONS;

    fn apply(db: &Transaction, command: Command, at: &Context) -> rusqlite::Result<String> {
        Script::apply(db, command, at)
    }

    fn connect(db: &mut Connection) -> rusqlite::Result<()> {
        query(db, "PRAGMA max_page_count = 100").map(drop)
    }
}

#[test]
fn an_error_of_this_node_fails_the_batch_and_changes_nothing() {
    let codes = [
        ffi::SQLITE_FULL,
        ffi::SQLITE_IOERR_READ,
        ffi::SQLITE_CORRUPT,
        ffi::SQLITE_NOMEM,
        ffi::SQLITE_BUSY,
        ffi::SQLITE_CANTOPEN,
        ffi::SQLITE_READONLY,
    ];
    let mut member = Member::with("CREATE TABLE t (data)");
    let before = (member.image(), member.store.records().unwrap());
    for code in codes {
        let steps = [sql(SMALL), Step::Command(Command::Fail(SMALL.into(), code))];
        assert!(member.try_batch(&steps).is_err(), "{code}");
        member = member.restart();
        assert!((member.image(), member.store.records().unwrap()) == before, "{code}");
    }
}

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
    let mount = |options: &str| {
        let mut mount = clean_command("mount");
        assert!(
            mount
                .args(["-t", "tmpfs", "-o", options, "none"])
                .arg(disk.path())
                .status()
                .unwrap()
                .success()
        );
    };
    let batches = [
        [sql(SMALL), sql(LARGE)],
        [sql(SMALL), careless(&[LARGE])],
        [sql(SMALL), migration(2, LARGE)],
        [migration(2, SMALL), careless(&[LARGE])],
    ];
    for steps in batches {
        mount("size=2m");
        let mut member = Member::<Script>::within(disk.path());
        assert_eq!(member.step(migration(1, SCHEMA)), Err(Rejected::Migrated));
        assert_fails(member.try_batch(&steps), "full");

        mount("remount,size=64m");
        let mut member = member.restart();
        member.batch(&steps);
        assert_eq!(member.ask("SELECT length(data) FROM t ORDER BY id"), "1,8000000");
        drop(member);
        assert!(clean_command("umount").arg(disk.path()).status().unwrap().success());
    }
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
        "CREATE TABLE t (id INTEGER PRIMARY KEY, name, data);
         WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {rows})
         INSERT INTO t SELECT i, i * 7919 % 1000003, zeroblob(990) FROM n"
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
