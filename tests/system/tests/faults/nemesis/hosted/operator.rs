//! The operator's commands, and what each of them promises. None has a flag that overrides a guard.
//! `--accept-loss` is not one, since `recover` does nothing without it. But where a refusal offers
//! to go on without later writes in the archive, the operator does so.

use std::os::unix::process::ExitStatusExt as _;
use std::time::{Duration, Instant};

use raft_core::Position;
use raft_core::membership::ClusterId;
use raft_core::offline::backup::verify_backup;
use raft_core_base::disk::sim::Random;
use rustix::process::Signal;

use super::program::{SPARE, TRIAL};
use super::record::{List, Member, Origin};
use super::service::{Backup, Service};
use crate::nemesis::target::{NODES, Target as _};

/// Time for which a node goes on with a change of members, also after its command was killed.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(2);

/// System calls at which a command is killed, each with about the number that it makes of them.
type Steps = &'static [(&'static str, u64)];

const BACKING_UP: Steps = &[("fdatasync", 1), ("/^rename", 1), ("fsync", 1), ("pwrite64", 1)];
const RESTORING: Steps = &[("fsync", 14), ("/^rename", 5)];
const RECOVERING: Steps = &[("fsync", 44), ("/^rename", 21)];
const CALLING: Steps = &[("recvfrom", 3)];

/// One run of a command.
#[derive(Clone, Copy)]
pub(super) enum Attempt {
    Whole,
    /// SIGKILL at a system call, which this seed draws.
    Killed(u64),
}

#[derive(Clone, Copy, PartialEq)]
enum End {
    /// With the first log position that the command has printed.
    Done(Option<Position>),
    Refused,
    Killed,
}

/// Returns the flag with which a refusal offers to do without the later writes in the archive.
fn offered_loss(refusal: &str) -> Option<String> {
    if refusal.contains("the backups go on to") {
        return Some("--ignore-backups".into());
    }
    let (_, offers) = refusal.split_once("the archived log goes on")?;
    let (_, position) = offers.rsplit_once(" --until ")?;
    Some(format!("--until {}", position.split(' ').next()?))
}

impl Service {
    pub(super) fn draw<T: Clone>(&mut self, from: &[T]) -> T {
        from[self.random().below(from.len() as u64) as usize].clone()
    }

    /// Draws whether a command runs once or twice, and which run is killed.
    pub(super) fn attempts(&mut self) -> Vec<Attempt> {
        let [first, second] = [(); 2].map(|()| Attempt::Killed(self.random().number()));
        let whole = Attempt::Whole;
        self.draw(&[
            vec![whole],
            vec![whole; 2],
            vec![first],
            vec![first, whole],
            vec![first, second],
        ])
    }

    fn run(&mut self, host: u8, arguments: &str, attempt: Attempt, steps: Steps) -> End {
        let mut wrapper = String::new();
        let mut step = String::new();
        if let Attempt::Killed(seed) = attempt {
            let mut random = Random::new(seed);
            let (call, count) = steps[random.below(steps.len() as u64) as usize];
            step = format!("{call}:when={}", 1 + random.below(count));
            wrapper = format!("strace -f -o /dev/null -e {call} -e inject={step}:signal=KILL");
        }
        let output = self.program.run(host, &wrapper, arguments);
        let said = String::from_utf8_lossy(&output.stdout);
        let all = format!("{}{said}", String::from_utf8_lossy(&output.stderr)).replace('\n', " ");
        println!("  {host}: {arguments}: {} {step} {all:.200}", output.status);
        assert!(!all.contains("panicked") && !all.starts_with("strace"), "{all}");
        if let Some(flag) = offered_loss(&all).filter(|_| output.status.code() == Some(1)) {
            assert!(!arguments.contains(&flag), "anomaly: the offered command is refused: {all}");
            return self.run(host, &format!("{arguments} {flag}"), attempt, steps);
        }

        let mut words = said.split(|it: char| !it.is_alphanumeric() && it != '-');
        match output.status.code() {
            Some(0) => End::Done(words.find_map(|word| word.parse().ok())),
            Some(1 | 3 | 69) => End::Refused,
            None if output.status.signal() == Some(Signal::KILL.as_raw()) => End::Killed,
            _ => panic!("`{arguments}` neither works nor is refused: {output:?}"),
        }
    }

    /// Gives a command to a running node. Returns whether an attempt has succeeded.
    pub(super) fn order(&mut self, host: u8, arguments: &str, attempts: &[Attempt]) -> bool {
        let ends = attempts.iter().map(|attempt| self.run(host, arguments, *attempt, CALLING));
        ends.filter(|end| matches!(end, End::Done(_))).count() > 0
    }

    /// Asks for a change of members or of the leader. Returns when the nodes will have given it up.
    pub(super) fn change(&mut self, host: u8, change: &str) -> Instant {
        let attempts = self.attempts();
        self.order(host, &format!("{change} --timeout {CHANGE_TIMEOUT:?}"), &attempts);
        Instant::now() + CHANGE_TIMEOUT
    }

    /// Returns whether there is a backup. However the command has ended, such a file must give a
    /// cluster with all that the node held, and with all up to the position that was printed.
    pub(super) fn back_up(&mut self, host: u8, attempts: &[Attempt]) -> bool {
        let file = format!("backup-{}", self.backups.len());
        let member = match self.supervisor.runs(host) {
            true => Some(self.until("the node answers", |it| it.view(host)).member),
            false => self.stored(host),
        };
        let mut owed = member.map(|it| self.callers.record().held_by(&it)).unwrap_or_default();
        for attempt in attempts {
            let end = self.run(host, &format!("backup {file}"), *attempt, BACKING_UP);
            if let End::Done(last) = end {
                let cluster = verify_backup(&self.program.file(&file)).unwrap().cluster_id;
                owed.extend(self.promised(&cluster.to_string(), last));
            }
        }
        if !self.program.file(&file).exists() {
            return false;
        }
        let backup = Backup { file, list: owed };
        assert!(self.restore(TRIAL, &backup, &[Attempt::Whole]), "the backup is unusable");
        self.start(TRIAL);
        let list = self.read_all(TRIAL);
        self.check();
        self.wipe(TRIAL);
        self.backups.push(Backup { list, ..backup });
        true
    }

    fn promised(&self, cluster: &str, last: Option<Position>) -> List {
        self.callers.record().up_to(cluster, last.expect("the command says how much it has kept"))
    }

    /// Draws one of all backups, however old.
    pub(super) fn any_backup(&mut self) -> Backup {
        self.draw(&self.backups.clone())
    }

    /// Returns whether an attempt has succeeded.
    pub(super) fn restore(&mut self, host: u8, backup: &Backup, attempts: &[Attempt]) -> bool {
        let mut is_done = false;
        for attempt in attempts {
            let before = self.stored_if_stopped(host);
            let end = self.run(host, &format!("restore {}", backup.file), *attempt, RESTORING);
            if before.as_ref().is_some_and(|it| it.cluster != ClusterId::default().to_string()) {
                assert_eq!(self.stored(host), before, "the restore has overwritten a node");
            }
            is_done |= self.note_origin(host, before, end, &backup.file, backup.list.clone());
        }
        is_done
    }

    /// Returns whether an attempt has succeeded.
    pub(super) fn recover(&mut self, host: u8, attempts: &[Attempt]) -> bool {
        let mut is_done = false;
        for attempt in attempts {
            let before = self.stored_if_stopped(host);
            let end = self.run(host, "recover --accept-loss", *attempt, RECOVERING);
            let mut owed = List::new();
            if let Some(member) = &before {
                owed = self.callers.record().held_by(member);
                if let End::Done(last) = end {
                    owed.extend(self.promised(&member.cluster, last));
                }
            }
            is_done |= self.note_origin(host, before, end, &format!("recovery at {host}"), owed);
        }
        is_done
    }

    fn stored_if_stopped(&self, host: u8) -> Option<Member> {
        if self.supervisor.runs(host) { None } else { self.stored(host) }
    }

    /// Records the cluster that a command has created or begun. Returns whether it has succeeded.
    fn note_origin(
        &mut self,
        host: u8,
        before: Option<Member>,
        end: End,
        source: &str,
        owed: List,
    ) -> bool {
        let after = self.stored_if_stopped(host);
        match end {
            End::Done(_) => {
                assert_ne!(before, after, "the command has created no cluster, or the node runs");
                self.unfinished.remove(&host);
            }
            End::Refused => assert_eq!(before, after, "the refused command has had an effect"),
            End::Killed if self.supervisor.runs(host) => {}
            End::Killed => _ = self.unfinished.insert(host),
        }
        if let Some(created) = after.filter(|it| Some(it) != before.as_ref()) {
            let origin = Origin { time: self.history().now(), source: source.into(), owed };
            let earlier = self.callers.record().origins.insert(created.cluster, origin);
            assert!(earlier.is_none(), "two clusters have the same id");
        }
        matches!(end, End::Done(_))
    }

    /// Gives any command that leaves the members as they are, whatever the state of the host.
    pub(super) fn fumble(&mut self, host: u8) {
        let attempts = self.attempts();
        match self.random().below(6) {
            0 => _ = self.back_up(host, &attempts),
            1 => {
                let backup = self.any_backup();
                self.restore(host, &backup, &attempts);
            }
            2 => _ = self.recover(host, &attempts),
            3 => assert!(!self.order(host, "recover", &attempts), "nobody has accepted a loss"),
            4 => _ = self.order(host, "accept-clock --yes", &attempts),
            _ => {
                let to = self.draw(&[&NODES[..], &[SPARE]].concat());
                self.change(host, &format!("transfer node-{to}"));
            }
        }
    }
}
