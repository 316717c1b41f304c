//! Power losses of a system under load, one after the other.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use std::{mem, thread};

use raft_core_base::disk::sim::{Crash, Random};
use serde_json::Value;
use telegraph_service::testing::{Process, RECOVERY, System, machine, run, text, wait_until};
use telegraph_system_tests::registrar::register_until;
use telegraph_system_tests::views;
use tempfile::TempDir;

use super::conversation::Conversation;
use super::mount::Mount;
use super::remains::{self, Reported};
use super::volume::Trap;
use super::{seed, setting};

const MACHINES: [&str; 5] = ["manager-1", "manager-2", "manager-3", "alice", "bob"];
const ALICE: usize = 3;
const BOB: usize = 4;

/// Number of cycles after which a new system is set up, because checks get slower as it grows.
const CYCLES_PER_SYSTEM: u64 = 20;

/// Machines that lose power together.
#[derive(Clone, Copy, Debug)]
enum Victims {
    /// So many machines: the managers in a random order, then the clients.
    Any(usize),
    These(&'static [usize]),
}

/// Moment of a power loss: amid one of the first victim's next so many changes to some files.
#[derive(Clone, Copy, Debug)]
enum Moment {
    Running(&'static str, u64),
    /// The victim recovers from another power loss meanwhile.
    Recovering(&'static str, u64),
    /// The victim also needs a snapshot of the leader, because it was away for long.
    CatchingUp(&'static str, u64),
}

/// Kinds of cycles, which take turns.
const CYCLES: [(Victims, Moment); 10] = [
    (Victims::Any(5), Moment::Running("/log", 80)),
    (Victims::Any(1), Moment::CatchingUp("/snapshots", 10)),
    (Victims::These(&[BOB]), Moment::Running("messages.redb", 200)),
    (Victims::Any(3), Moment::Running("/view", 4)),
    (Victims::Any(1), Moment::Recovering("/identity", 4)),
    (Victims::These(&[ALICE]), Moment::Running("messages.redb", 200)),
    (Victims::Any(2), Moment::Recovering("/log", 10)),
    (Victims::Any(3), Moment::Running("/snapshots", 12)),
    (Victims::These(&[BOB, ALICE]), Moment::Recovering("messages.redb", 20)),
    (Victims::Any(1), Moment::Recovering("/view", 16)),
];

#[test]
#[ignore = "needs FUSE"]
fn nothing_acknowledged_is_lost_in_power_losses_under_load() {
    let (cycles, seed) = (setting("POWER_LOSS_CYCLES").unwrap_or(20), seed());
    for done in (0..cycles).step_by(CYCLES_PER_SYSTEM as usize) {
        Site::new(seed.wrapping_add(done)).endure(CYCLES_PER_SYSTEM.min(cycles - done));
    }
}

/// A planted bug: the log is only handed to the operating system, as if it were kept in sled.
#[test]
#[ignore = "needs FUSE"]
#[should_panic(expected = "the log has lost")]
fn a_flush_that_is_taken_for_a_sync_is_found() {
    let mut site = Site::new(seed());
    // A snapshot just before the power fails would hold all that was reported, and hide the loss.
    for number in 1..=ALICE {
        let mut arguments = site.system.manager_arguments(number);
        let flag = arguments.iter().position(|it| it.starts_with("--snapshot-after=")).unwrap();
        arguments[flag] = "--snapshot-after=100000".into();
        let log = site.system.log(MACHINES[number - 1]);
        site.system.managers[number - 1] = Process::new("telegraph-manager", arguments, log);
    }
    site.start(&[0, 1, 2]);
    site.mounts[..ALICE].iter().for_each(|mount| mount.volume().ignored_syncs = Some("/log"));
    site.endure(CYCLES_PER_SYSTEM);
}

/// The same bug in an election.
#[test]
#[ignore = "needs FUSE"]
#[should_panic(expected = "the log has lost a vote")]
fn a_vote_without_a_sync_is_found() {
    let mut site = Site::new(seed());
    site.mounts[..ALICE].iter().for_each(|mount| mount.volume().ignored_syncs = Some("/log"));
    site.system.managers.iter_mut().for_each(Process::kill);
    site.start(&[0, 1, 2]);
    site.endure(CYCLES_PER_SYSTEM);
}

/// A planted bug: the recipient acknowledges messages before they are durable.
#[test]
#[ignore = "needs FUSE"]
#[should_panic(expected = "bob has lost message")]
fn a_receipt_before_the_sync_is_found() {
    let mut site = Site::new(seed());
    site.mounts[BOB].volume().ignored_syncs = Some("messages.redb");
    site.endure(CYCLES_PER_SYSTEM);
}

/// A system whose five machines can lose power, and all that it has acknowledged.
struct Site {
    // The processes end before their volumes are unmounted.
    system: System,
    mounts: [Mount; 5],
    _root: TempDir,
    random: Random,
    accounts: Vec<String>,
    reported: [Reported; 3],
    conversation: Conversation,
}

impl Site {
    fn new(seed: u64) -> Site {
        let (root, mut random) = (tempfile::tempdir().unwrap(), Random::new(seed));
        let mounts = MACHINES.map(|name| Mount::new(&machine(root.path(), name), random.number()));
        let system = System::start(root.path(), &MACHINES[ALICE..]);
        let (accounts, reported, conversation) = Default::default();
        Site { system, mounts, _root: root, random, accounts, reported, conversation }
    }

    fn endure(&mut self, cycles: u64) {
        self.conversation = Conversation::begin(&self.system);
        // However early the power fails, each machine has something to lose.
        assert!(self.system.register("carol"));
        self.accounts.push("carol".into());
        wait_until("all managers report", RECOVERY, || {
            ask_for_progress(&self.system, 1, &mut self.reported);
            self.reported.iter().all(|reported| reported.term > 0)
        });
        for (cycle, (victims, moment)) in (1..=cycles).zip(CYCLES.into_iter().cycle()) {
            let victims = self.choose(victims);
            let names: Vec<&str> = victims.iter().map(|victim| MACHINES[*victim]).collect();
            self.arm(&victims, moment);
            let change = self.work_until_the_power_fails(cycle, &victims);
            println!("cycle {cycle}: {names:?} lose power amid a {change}");
            for &victim in &victims {
                // The first cycle takes the most, so that a missing sync shows for certain.
                let is_torn = cycle > 1 && self.random.below(4) > 0;
                let crash = if is_torn { Crash::PowerTorn } else { Crash::PowerNothing };
                self.mounts[victim].volume().restart(crash);
                if let Some(reported) = self.reported.get(victim) {
                    remains::check(&self.system.data(victim + 1), *reported);
                }
            }
            self.conversation.check_remains(&self.system, &names);
            self.start(&victims);
        }
        self.conversation.check_delivery(&self.system);
        self.system.people.clear();
        views::check(&mut self.system, &self.accounts);
        let (accounts, messages) = (self.accounts.len(), self.conversation.accepted.len());
        println!("all {accounts} accounts and {messages} messages are there");
        assert!(cycles < CYCLES_PER_SYSTEM || accounts > 60 && messages > 1, "there was no load");
    }

    fn choose(&mut self, victims: Victims) -> Vec<usize> {
        match victims {
            Victims::These(these) => these.to_vec(),
            Victims::Any(count) => {
                let mut all = [0, 1, 2, ALICE, BOB];
                all[..ALICE].sort_by_cached_key(|_| self.random.number());
                all[..count].to_vec()
            }
        }
    }

    fn arm(&mut self, victims: &[usize], moment: Moment) {
        let (first, is_recovering) = (victims[0], !matches!(moment, Moment::Running(..)));
        if is_recovering {
            self.process(first).kill();
            self.mounts[first].volume().restart(Crash::PowerTorn);
        }
        if let Moment::CatchingUp(..) = moment {
            let prefix = format!("away{}", self.accounts.len());
            self.accounts.extend(register_until(&self.system, &prefix, 60, &false.into()));
        }
        let (Moment::Running(files, changes)
        | Moment::CatchingUp(files, changes)
        | Moment::Recovering(files, changes)) = moment;
        let others = victims[1..].iter().map(|other| self.mounts[*other].volume().disk.clone());
        let trap = Trap { files, skip: self.random.below(changes), others: others.collect() };
        self.mounts[first].volume().trap = Some(trap);
        if is_recovering {
            self.process(first).start();
        }
    }

    /// Registers accounts and sends messages. Kills the victims when their disks have lost power,
    /// and returns the change that was interrupted.
    fn work_until_the_power_fails(&mut self, cycle: u64, victims: &[usize]) -> String {
        let mut processes = mem::take(&mut self.system.managers);
        processes.append(&mut self.system.people);
        let Site { system, mounts, accounts, reported, conversation, .. } = self;
        let (stop, deadline) = (AtomicBool::new(false), Instant::now() + RECOVERY);
        let rounds = || (0..).take_while(|_| !stop.load(Ordering::Relaxed));
        let interrupted = || mounts[victims[0]].volume().interrupted.clone();
        thread::scope(|scope| {
            scope.spawn(|| {
                accounts.extend(register_until(system, &format!("u{cycle}"), u64::MAX, &stop))
            });
            scope
                .spawn(|| rounds().for_each(|n| conversation.send(system, format!("{cycle}.{n}"))));
            scope.spawn(|| rounds().for_each(|n| ask_for_progress(system, n % 3 + 1, reported)));
            while interrupted().is_none()
                && Instant::now() < deadline
                && processes.iter_mut().all(|process| process.ended().is_none())
            {
                thread::sleep(Duration::from_millis(1));
            }
            if interrupted().is_some() {
                victims.iter().for_each(|victim| processes[*victim].kill());
            }
            stop.store(true, Ordering::Relaxed);
        });
        processes.iter_mut().for_each(Process::assert_running);
        system.people = processes.split_off(ALICE);
        system.managers = processes;
        interrupted().expect("the files are changed under load")
    }

    /// Starts the victims, and waits until all programs serve.
    fn start(&mut self, victims: &[usize]) {
        let (managers, people): (Vec<usize>, _) = victims.iter().partition(|it| **it < ALICE);
        managers.into_iter().for_each(|manager| self.process(manager).start());
        (0..ALICE).for_each(|manager| self.system.await_manager(manager));
        people.iter().for_each(|person| self.process(*person).start());
        people.iter().for_each(|person| self.system.await_person(person - ALICE));
    }

    fn process(&mut self, machine: usize) -> &mut Process {
        self.system.managers.iter_mut().chain(&mut self.system.people).nth(machine).unwrap()
    }
}

/// Asks one manager for the progress of all that it reaches.
fn ask_for_progress(system: &System, manager: usize, reported: &mut [Reported; 3]) {
    let data = system.data(manager);
    let output = run("telegraph-manager", &["status", "--json", "--data-dir", text(&data)]);
    let answer: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    for member in answer["managers"].as_array().into_iter().flatten() {
        let Some(status) = member["status"].as_object() else { continue };
        let known = &mut reported[member["node_id"].as_u64().unwrap() as usize - 1];
        known.term = known.term.max(status["term"].as_u64().unwrap());
        known.applied = known.applied.max(status["applied_index"].as_u64().unwrap());
    }
}
