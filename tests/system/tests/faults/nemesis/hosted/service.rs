//! The nodes of the service with their load, and the checks of their answers.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, thread};

use raft_core::offline::identity::identity;
use raft_core_base::disk::sim::Random;
use serde_json::json;
use telegraph_system_tests::history::History;
use telegraph_system_tests::network::{Network, address};
use telegraph_test_support::{PATIENCE, poll, wait_until};
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinSet;

use super::callers::{Callers, View};
use super::program::{Build, Program, TRIAL, is_on_sqlite};
use super::record::{List, Member, Origin};
use crate::nemesis::clock::{self, Clock};
use crate::nemesis::supervisor::{FAILED, RECOVERY, RETIRED, Supervisor};
use crate::nemesis::target::{NODES, Target, assert_no_alarms};
use crate::nemesis::volume::Volume;
use crate::power_loss::mount::Mount;

/// A backup that was tried, with the list that it has.
#[derive(Clone)]
pub(super) struct Backup {
    pub(super) file: String,
    pub(super) list: List,
}

pub(super) enum Disks {
    Ext4,
    /// These can lose power, but can neither fill up nor hang.
    Fuse,
}

pub(crate) struct Service {
    pub(super) supervisor: Supervisor,
    pub(super) callers: Arc<Callers>,
    /// The cluster that the operator means to keep.
    pub(super) cluster: String,
    pub(super) backups: Vec<Backup>,
    /// Hosts at which a restore or a recovery was killed. Only these may refuse to start.
    pub(super) unfinished: BTreeSet<u8>,
    /// Whether a fault has changed a clock, after which the times in the archive prove nothing.
    pub(super) was_clock_wrong: Cell<bool>,
    random: Random,
    tasks: JoinSet<()>,
    runtime: Runtime,
    /// By the host's number, less one.
    volumes: Vec<Volume>,
    /// These take the place of the volumes with [`Disks::Fuse`].
    pub(super) mounts: Vec<Mount>,
    pub(super) program: Program,
}

impl Service {
    /// Starts the nodes, and callers that make a pause after each write and read.
    pub(crate) fn new(seed: u64, pause: Duration, archives: bool) -> Service {
        Service::with(Program::new(archives), Build::Present, Disks::Ext4, seed, pause)
    }

    pub(super) fn of(build: Build, disks: Disks, seed: u64, pause: Duration) -> Service {
        Service::with(Program::new(false), build, disks, seed, pause)
    }

    fn with(program: Program, build: Build, disks: Disks, seed: u64, pause: Duration) -> Service {
        Network::new(program.directory.path());
        clock::prepare();
        let hosts = Vec::from_iter((1..=TRIAL).map(|host| format!("--host={}", address(host))));
        let created = program.run(TRIAL, "", &format!("certs init {}", hosts.join(" ")));
        assert!(created.status.success(), "{created:?}");
        let mut supervisor = Supervisor::default();
        for host in 1..=TRIAL {
            supervisor.add_stopped(host, program.server(host, build), program.data(host));
        }
        let mut service = Service {
            supervisor,
            callers: Callers::new(&program.file("certs/ca.pem")),
            cluster: String::new(),
            backups: Vec::new(),
            unfinished: BTreeSet::new(),
            was_clock_wrong: Cell::new(false),
            random: Random::new(seed),
            tasks: JoinSet::new(),
            runtime: Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap(),
            volumes: Vec::new(),
            mounts: Vec::new(),
            program,
        };
        for at in NODES.map(|host| service.program.volume(host)) {
            match disks {
                Disks::Ext4 => service.volumes.push(Volume::mount(at)),
                Disks::Fuse => service.mounts.push(Mount::new(&at, service.random.number())),
            }
        }
        service.supervisor.start(&NODES);
        for host in NODES {
            let caller = service.callers.clone().call(host, pause);
            service.tasks.spawn_on(caller, service.runtime.handle());
        }
        service.await_recovery();
        service.cluster = service.callers.record().answers[0].by.cluster.clone();
        service.callers.record().origins.insert(service.cluster.clone(), Origin::default());
        service
    }

    pub(super) fn view(&self, host: u8) -> Option<View> {
        self.runtime.block_on(self.callers.view(host))
    }

    /// Returns whose data a stopped host has.
    pub(super) fn stored(&self, host: u8) -> Option<Member> {
        let found = identity(&self.program.data(host)).ok()?;
        Some(Member { cluster: found.cluster_id.to_string(), id: found.node_id })
    }

    /// Supervises until an attempt succeeds. Attempts cost the nodes time, so they are rare.
    pub(super) fn until<T>(&mut self, what: &str, attempt: impl Fn(&Service) -> Option<T>) -> T {
        let result = poll(RECOVERY, 100, || {
            self.supervisor.look();
            self.assert_load_runs();
            attempt(self)
        });
        result.unwrap_or_else(|| panic!("not within {RECOVERY:?}: {what}"))
    }

    /// Starts a node unless it runs, and waits until it answers or has refused to start.
    pub(super) fn start(&mut self, host: u8) {
        if self.supervisor.runs(host) {
            return;
        }
        println!("  {host}: start");
        drop(self.callers.pause(&[host]));
        self.supervisor.start(&[host]);
        let has_settled = poll(RECOVERY, 30, || {
            if !self.unfinished.contains(&host) {
                self.supervisor.look();
            } else if let Some(status) = self.supervisor.process(host).ended() {
                println!("  {host}: does not start, {status}");
                assert!(matches!(status.code(), Some(FAILED | RETIRED)));
                self.supervisor.process(host).kill();
                return Some(());
            }
            self.view(host).map(|_| _ = self.unfinished.remove(&host))
        });
        assert!(has_settled.is_some(), "node {host} neither answers nor ends");
    }

    pub(super) fn stop(&mut self, host: u8) {
        if self.supervisor.runs(host) {
            println!("  {host}: stop");
            let status = self.supervisor.process(host).terminate();
            assert!(status.success(), "node {host} stops with {status}");
        }
    }

    pub(super) fn crash(&mut self, hosts: &[u8]) {
        let running = Vec::from_iter(hosts.iter().copied().filter(|it| self.supervisor.runs(*it)));
        running.iter().for_each(|host| println!("  {host}: crash"));
        self.supervisor.kill(&running);
    }

    pub(super) fn wipe(&mut self, host: u8) {
        self.crash(&[host]);
        self.unfinished.remove(&host);
        if self.program.data(host).exists() {
            println!("  {host}: wipe");
            fs::remove_dir_all(self.program.data(host)).unwrap();
        }
    }

    /// Returns whether a node acknowledges a write.
    pub(super) fn append(&self, host: u8) -> bool {
        self.runtime.block_on(self.callers.append(host))
    }

    /// Waits until so many further writes are acknowledged.
    pub(super) fn await_writes(&mut self, count: u64) {
        // Each has its own time, because closures on one row are slow on a busy machine.
        let before = self.history().writes();
        for wanted in before + 1..=before + count {
            self.wait("a further write", |service| service.history().writes() >= wanted);
        }
    }

    pub(super) fn read_all(&mut self, host: u8) -> List {
        let what = format!("a read at {host}");
        self.until(&what, |it| it.runtime.block_on(it.callers.read(host, u64::MAX)))
    }

    /// Keeps a node away until it needs a snapshot, and waits until it has installed that.
    pub(super) fn catch_up_by_snapshot(&mut self, host: u8) {
        let log = self.program.log(host);
        let installed =
            || fs::read_to_string(&log).unwrap().matches("snapshot was installed").count();
        let before = installed();
        // The log is purged in the background, so one absence may not suffice.
        wait_until(&format!("node {host} installs a snapshot"), PATIENCE, || {
            self.crash(&[host]);
            self.await_writes(200);
            self.start(host);
            self.read_all(host);
            installed() > before
        });
    }

    /// Checks all answers so far, and returns their number.
    pub(super) fn check(&self) -> usize {
        let verdict = self.callers.record().check();
        verdict.unwrap_or_else(|anomaly| panic!("anomaly: {anomaly}"))
    }

    /// Reads the whole list at each node, and checks its database and all answers so far.
    pub(super) fn audit(&mut self) -> usize {
        for host in NODES {
            self.read_all(host);
            if is_on_sqlite() {
                self.check_integrity(host);
            }
        }
        self.check()
    }

    fn check_integrity(&mut self, host: u8) {
        let what = format!("a check of the database at {host}");
        let found = self.until(&what, |it| it.runtime.block_on(it.callers.integrity(host)));
        assert!(found == json!(["ok"]), "anomaly: the database of node {host} is damaged: {found}");
    }

    pub(crate) fn finish(&mut self) {
        self.runtime.block_on(self.tasks.shutdown());
        self.await_voters();
        let operations = self.audit();
        assert_no_alarms(self.program.directory.path());
        println!("checked {operations} operations, {} backups", self.backups.len());
    }
}

impl Target for Service {
    fn supervisor(&self) -> &Supervisor {
        &self.supervisor
    }

    fn supervisor_mut(&mut self) -> &mut Supervisor {
        &mut self.supervisor
    }

    fn random(&mut self) -> &mut Random {
        &mut self.random
    }

    fn history(&self) -> &History {
        &self.callers.history
    }

    fn volume(&self, host: u8) -> &Volume {
        &self.volumes[usize::from(host) - 1]
    }

    fn data(&self, host: u8) -> String {
        self.program.data(host).display().to_string()
    }

    fn log(&self, host: u8) -> PathBuf {
        self.program.log(host)
    }

    fn clock(&self, host: u8) -> Clock {
        self.was_clock_wrong.set(true);
        Clock::of(self.program.directory.path(), host)
    }

    fn clock_offset(&self, host: u8, witness: u8) -> Option<i64> {
        Some(self.view(host)?.clock - self.view(witness)?.clock)
    }

    fn leader(&self) -> Option<u8> {
        NODES.into_iter().find(|host| self.view(*host).is_some_and(|it| it.leads))
    }

    fn assert_load_runs(&mut self) {
        assert!(self.tasks.try_join_next().is_none(), "a caller has failed");
    }

    fn await_voters(&mut self) {
        self.until("five voters, and no other member", |service| {
            let views: Vec<_> = NODES.iter().map(|it| service.view(*it)).collect::<Option<_>>()?;
            let ids = BTreeSet::from_iter(views.iter().map(|it| it.member.id));
            let is_whole = |it: &View| it.voters == ids && it.members == ids && !it.is_changing;
            views
                .iter()
                .all(|it| it.member.cluster == service.cluster && is_whole(it))
                .then_some(())
        });
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        if thread::panicking() {
            let _ = fs::write(self.program.file("record"), format!("{:#?}", self.callers.record()));
            self.program.directory.disable_cleanup(true);
            println!("record, logs and disks are kept in {}", self.program.file("").display());
        }
    }
}
