//! Starts programs again when they have ended, as systemd or Swarm would.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use telegraph_service::testing::Process;

/// Maximum time for anything that must happen, on a busy machine too.
pub(crate) const RECOVERY: Duration = Duration::from_secs(120);

/// Exit code of a manager that has failed, and may be started again.
pub(crate) const FAILED: i32 = 1;

/// Exit code of a manager whose data must not be used again.
pub(crate) const RETIRED: i32 = 4;

/// Programs by the numbers of their hosts.
#[derive(Default)]
pub(crate) struct Supervisor(BTreeMap<u8, Service>);

struct Service {
    process: Process,
    directory: PathBuf,
    /// Exit code that the present fault explains.
    expected: Option<i32>,
    exits: usize,
}

impl Supervisor {
    /// Starts a program that has its data in `directory`.
    pub(crate) fn add(&mut self, host: u8, process: Process, directory: PathBuf) {
        self.add_stopped(host, process, directory);
        self.start(&[host]);
    }

    pub(crate) fn add_stopped(&mut self, host: u8, process: Process, directory: PathBuf) {
        self.0.insert(host, Service { process, directory, expected: None, exits: 0 });
    }

    /// Starts the programs that have ended by themselves. One that is retired gets an empty
    /// directory, as from an operator. Panics at an end that no fault explains.
    pub(crate) fn look(&mut self) {
        for service in self.0.values_mut() {
            let Some(status) = service.process.ended() else { continue };
            if status.code().is_none() || status.code() != service.expected {
                service.process.assert_running();
            }
            if status.code() == Some(RETIRED) {
                fs::remove_dir_all(&service.directory).unwrap();
            }
            service.exits += 1;
            service.process.kill();
            service.process.start();
        }
    }

    /// Lets a program end with a code, until `expect_no_exits`.
    pub(crate) fn expect_exit(&mut self, host: u8, code: i32) {
        self.service(host).expected = Some(code);
    }

    pub(crate) fn expect_no_exits(&mut self) {
        self.0.values_mut().for_each(|service| service.expected = None);
    }

    /// Returns how often a program has ended by itself.
    pub(crate) fn exits(&self, host: u8) -> usize {
        self.0[&host].exits
    }

    /// Kills programs at one moment. They stay down until `start`.
    pub(crate) fn kill(&mut self, hosts: &[u8]) {
        self.look();
        self.signal(hosts, Signal::KILL);
        hosts.iter().for_each(|host| self.service(*host).process.kill());
    }

    pub(crate) fn start(&mut self, hosts: &[u8]) {
        hosts.iter().for_each(|host| self.service(*host).process.start());
    }

    /// Returns whether a program was started, and not stopped since.
    pub(crate) fn runs(&self, host: u8) -> bool {
        self.0[&host].process.child.is_some()
    }

    /// Returns a program, for an operator who attends to it.
    pub(crate) fn process(&mut self, host: u8) -> &mut Process {
        &mut self.service(host).process
    }

    pub(crate) fn signal(&self, hosts: &[u8], signal: Signal) {
        hosts.iter().for_each(|host| kill_process(self.pid(*host), signal).unwrap());
    }

    pub(crate) fn pid(&self, host: u8) -> Pid {
        Pid::from_child(self.0[&host].process.child.as_ref().expect("the program runs"))
    }

    fn service(&mut self, host: u8) -> &mut Service {
        self.0.get_mut(&host).unwrap()
    }
}
