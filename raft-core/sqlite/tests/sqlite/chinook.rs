//! Takes the public Chinook database through the life of a cluster of three processes, beside a
//! plain SQLite that runs the acknowledged commands.
//!
//! `CHINOOK_DB` names the file Chinook_Sqlite_AutoIncrementPKs.sqlite of the project
//! <https://github.com/lerocha/chinook-database>.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::{env, fs};

use raft_core::testing::Random;
use raft_core_sqlite::Store;
use rusqlite::Connection;
use telegraph_test_support::{
    BUSY_ROUND_TRIP, Process, clean_command, eventually, free_address, shown,
};
use tempfile::TempDir;

use crate::plain::content;
use crate::shop::{self, Command, MIGRATIONS, Request, Response, Shop};

const NAME: &str = "chinook::chinook_equals_a_plain_database_after_kills_an_upgrade_and_a_restore";
const NODES: [usize; 3] = [0, 1, 2];

struct Site {
    root: TempDir,
    addresses: [SocketAddr; 3],
    running: BTreeMap<usize, Process>,
    /// The database that runs each acknowledged command.
    plain: Connection,
    random: Random,
    /// Number of commands so far, and of those that were rejected.
    written: usize,
    rejected: usize,
    /// Log time of the last applied command.
    time_unix_ms: u64,
    /// Whether both have had the second migration.
    is_migrated: bool,
}

#[test]
#[ignore = "needs the Chinook database in CHINOOK_DB: .ci/run chinook"]
fn chinook_equals_a_plain_database_after_kills_an_upgrade_and_a_restore() {
    if let Ok(command) = env::var("SHOP_COMMAND") {
        return be_the_shop(&command);
    }
    let source = PathBuf::from(env::var_os("CHINOOK_DB").expect("CHINOOK_DB is set"));
    let (bytes, mut site) = (fs::read(&source).unwrap(), Site::new(&source));
    Store::<Shop<1>>::import(&source, 1, site.path("import.backup")).unwrap();
    assert!(fs::read(&source).unwrap() == bytes);
    site.operate(1, "certs init");
    site.restore(1, "import.backup");
    site.compare("the import");

    for _ in 0..4 {
        site.write(15);
        site.kill_leader_during_a_write();
    }
    site.compare("four kills of the leader");

    for node in NODES {
        assert!(NODES.iter().all(|it| site.look(*it).2 == 1), "migrated too early");
        let mut old = site.running.remove(&node).unwrap();
        old.close_input();
        assert!(old.wait_for_exit().success());
        site.write(10);
        site.start(node, 2);
        site.settle();
    }
    // No command so far depends on the migration, so the plain database may have it later.
    site.migrate_plain();
    site.write(40);
    site.compare("a rolling upgrade");

    site.running.remove(&1).unwrap().kill();
    fs::remove_dir_all(site.path("disk1")).unwrap();
    site.write(10);
    site.start(1, 2);
    site.settle();
    site.write(10);
    site.compare("a new disk");

    site.restore_to_a_time();
    site.compare("a restore to a time");
    site.write(30);
    site.compare("further writes");
    assert!((10..site.written / 2).contains(&site.rejected));
}

fn be_the_shop(command: &str) {
    let (flags, runtime) =
        (env::var("SHOP_FLAGS").unwrap(), tokio::runtime::Runtime::new().unwrap());
    let code = match env::var("SHOP_RELEASE").unwrap().as_str() {
        "1" => runtime.block_on(Box::pin(shop::main::<1>(&flags, command))),
        _ => runtime.block_on(Box::pin(shop::main::<2>(&flags, command))),
    };
    assert_eq!(code, ExitCode::SUCCESS);
}

impl Site {
    fn new(source: &Path) -> Site {
        let root = tempfile::tempdir().unwrap();
        fs::write(root.path().join("plain.db"), fs::read(source).unwrap()).unwrap();
        let plain = Connection::open(root.path().join("plain.db")).unwrap();
        plain.execute_batch("PRAGMA foreign_keys = ON; PRAGMA synchronous = OFF").unwrap();

        // The engine tells builds apart by their files.
        for release in [1, 2] {
            let program = root.path().join(format!("shop{release}"));
            fs::copy(env::current_exe().unwrap(), &program).unwrap();
            fs::File::options().append(true).open(program).unwrap().write_all(&[release]).unwrap();
        }
        Site {
            root,
            addresses: NODES.map(|_| free_address()),
            running: BTreeMap::new(),
            plain,
            random: Random::new(1),
            written: 0,
            rejected: 0,
            time_unix_ms: 0,
            is_migrated: false,
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.root.path().join(name)
    }

    fn program(&self, node: usize, release: u8, command: &str) -> std::process::Command {
        let hosts = self.addresses.map(|it| it.to_string()).join(",");
        let flags = format!(
            "name n{node}\ndata-dir disk{node}/raft\nadvertise 127.0.0.1\nraft-listen {}\n\
             bootstrap-expect 3\ndiscovery-host {hosts}\nmax-round-trip {BUSY_ROUND_TRIP}\n\
             backup-dir backups/n{node}\nbackup-log-every 1s",
            self.addresses[node]
        );
        let mut program = clean_command(self.path(&format!("shop{release}")));
        program.args(["--ignored", "--exact", "--nocapture", NAME]).current_dir(&self.root);
        program.env("SHOP_FLAGS", flags).env("SHOP_RELEASE", release.to_string());
        program.env("SHOP_COMMAND", command);
        program
    }

    fn operate(&self, release: u8, command: &str) {
        let output = self.program(0, release, command).output().unwrap();
        assert!(output.status.success(), "{command}: {}", shown(&output));
    }

    fn start(&mut self, node: usize, release: u8) {
        fs::create_dir_all(self.path(&format!("disk{node}"))).unwrap();
        let program = self.program(node, release, &format!("serve disk{node}/shop.db"));
        self.running
            .insert(node, Process::piped(program, Some(self.path(&format!("n{node}.log")))));
    }

    fn restore(&mut self, release: u8, source: &str) {
        fs::create_dir_all(self.path("disk0")).unwrap();
        self.operate(release, &format!("backups {source} --try-restore"));
        self.operate(release, &format!("restore {source}"));
        NODES.into_iter().for_each(|node| self.start(node, release));
        self.settle();
    }

    fn send(&mut self, node: usize, request: &Request) {
        let process = self.running.get_mut(&node).unwrap();
        process.assert_running();
        process.send(&serde_json::to_string(request).unwrap()).unwrap();
    }

    fn receive(&self, node: usize) -> Response {
        let line = self.running[&node].lines_until("response ").pop().unwrap();
        serde_json::from_str(line.strip_prefix("response ").unwrap()).unwrap()
    }

    fn ask(&mut self, node: usize, request: &Request) -> Response {
        self.send(node, request);
        self.receive(node)
    }

    /// Returns whether a node is ready and leads, and the number of its migrations.
    fn look(&mut self, node: usize) -> (bool, bool, u32) {
        match self.ask(node, &Request::Look) {
            Response::State { is_ready, leads, migrations } => (is_ready, leads, migrations),
            other => panic!("{other:?}"),
        }
    }

    fn settle(&mut self) {
        eventually("all are ready", || NODES.iter().all(|it| self.look(*it).0).then_some(()));
    }

    fn next_request(&mut self) -> Request {
        // Each range goes beyond the existing rows, so that some commands violate a constraint.
        let kind = self.random.below(if self.is_migrated { 6 } else { 4 });
        let mut upto = |last: u64| 1 + self.random.below(last) as i64;
        let command = match kind {
            0 | 1 => Command::Sell { customer: upto(65), tracks: vec![upto(3700), upto(3700)] },
            2 => Command::Cancel { invoice: upto(450) },
            3 => Command::RemoveArtist { artist: upto(280) },
            _ => Command::Rate { track: upto(3600), stars: upto(6) },
        };
        self.written += 1;
        Request::Write { key: self.written.to_string(), command }
    }

    /// Repeats a write at one node after another until it is acknowledged.
    fn finish(&mut self, request: &Request) {
        let mut turn = self.written;
        let response = eventually("a write is acknowledged", || {
            turn += 1;
            let node = *self.running.keys().nth(turn % self.running.len()).unwrap();
            Some(self.ask(node, request)).filter(|it| !matches!(it, Response::Failed(_)))
        });

        let Request::Write { command, .. } = request else { unreachable!() };
        if let Response::Applied((_, time_unix_ms)) = response {
            self.time_unix_ms = time_unix_ms;
        }
        let now = format!("datetime({}, 'unixepoch')", self.time_unix_ms / 1000);
        let db = self.plain.transaction().unwrap();
        match (shop::run(&db, command, &now), response) {
            (Ok(expected), Response::Applied((found, _))) if expected == found => {
                db.commit().unwrap()
            }
            (Err(error), Response::Rejected(reason)) => {
                assert_eq!(
                    format!("Sqlite({})", error.sqlite_error().unwrap().extended_code),
                    reason
                );
                self.rejected += 1;
            }
            outcomes => panic!("{command:?}: {outcomes:?}"),
        }
    }

    fn write(&mut self, count: usize) {
        for _ in 0..count {
            let request = self.next_request();
            self.finish(&request);
        }
    }

    fn kill_leader_during_a_write(&mut self) {
        let leader = eventually("one leads", || NODES.into_iter().find(|it| self.look(*it).1));
        let request = self.next_request();
        self.send(leader, &request);
        self.running.remove(&leader).unwrap().kill();
        self.finish(&request);
        self.write(5);
        self.start(leader, 1);
        self.settle();
    }

    fn migrate_plain(&mut self) {
        let script =
            format!("PRAGMA foreign_keys = OFF; {}; PRAGMA foreign_keys = ON", MIGRATIONS[1]);
        self.plain.execute_batch(&script).unwrap();
        self.is_migrated = true;
    }

    /// Writes on, loses all disks, and goes back to the present moment.
    fn restore_to_a_time(&mut self) {
        let moment = self.time_unix_ms;
        let late = |key: usize| Request::Write {
            key: format!("late {key}"),
            command: Command::Cancel { invoice: 1 + key as i64 },
        };
        for key in 0..20 {
            let is_applied = |it| matches!(it, Response::Applied((_, at)) if at > moment);
            eventually("a late write", || is_applied(self.ask(key % 3, &late(key))).then_some(()));
        }
        let archived = format!("backups backups --until {} --try-restore", moment + 1);
        eventually("a later command is archived", || {
            self.program(0, 2, &archived).output().unwrap().status.success().then_some(())
        });

        for (node, mut process) in std::mem::take(&mut self.running) {
            process.kill();
            fs::remove_dir_all(self.path(&format!("disk{node}"))).unwrap();
        }
        self.restore(2, &format!("backups --until {moment}"));
    }

    fn compare(&mut self, after: &str) {
        let expected = content(&self.path("plain.db"));
        for node in NODES {
            let has_read = |it| matches!(it, Response::State { .. });
            eventually("a read", || has_read(self.ask(node, &Request::Read)).then_some(()));
            let exported = self.path("exported.db");
            Store::<Shop<2>>::export(self.path(&format!("disk{node}/shop.db")), &exported).unwrap();
            for (found, expected) in content(&exported).iter().zip(&expected) {
                assert!(
                    found == expected,
                    "after {after}, n{node} differs: {found:.2000}\n{expected:.2000}"
                );
            }
            fs::remove_file(exported).unwrap();
        }
        println!("equal after {after}: {} commands, {} rejected", self.written, self.rejected);
    }
}
