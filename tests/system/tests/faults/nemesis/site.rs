//! The system under test with its load, and the checks at the end.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{fs, mem, thread};

use raft_core_base::disk::sim::Random;
use reqwest::Method;
use serde_json::json;
use telegraph_sdk::proto::rest::Cluster;
use telegraph_service::testing::{Process, built};
use telegraph_system_tests::history::History;
use telegraph_system_tests::managers::{Managers, at_host};
use telegraph_system_tests::network::address;
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinSet;

use super::chat::{self, Interface, Sender};
use super::clock::{self, Clock};
use super::registers::Registers;
use super::relay;
use super::rest::{Rest, send};
use super::supervisor::Supervisor;
use super::target::{NODES, SNAPSHOT_AFTER, Target, assert_no_alarms};
use super::volume::Volume;

/// Hosts of the managers, which have the same numbers.
pub(crate) const MANAGERS: [u8; 5] = NODES;

/// Hosts of the two clients that reach each other only directly.
pub(crate) const CLIENTS: [u8; 2] = [6, 7];

/// Hosts of all clients, each with its user and that user's contact.
const USERS: [(u8, &str, &str); 4] = [
    (CLIENTS[0], "alice", "bob"),
    (CLIENTS[1], "bob", "alice"),
    (relay::CLIENTS[0], "carol", "dave"),
    (relay::CLIENTS[1], "dave", "carol"),
];

/// Amount of load.
#[derive(Clone, Copy)]
pub(crate) struct Pace {
    /// Number of callers of each manager.
    callers: usize,
    /// Pause of a caller after a write, and of a client after a message.
    pause: Duration,
    /// Whether accounts are registered, by which the managers' state grows.
    registers_accounts: bool,
    /// Whether the relay and its clients run.
    has_relay: bool,
}

impl Pace {
    pub(crate) const GENTLE: Pace = Pace {
        callers: 1,
        pause: Duration::from_millis(100),
        registers_accounts: false,
        has_relay: false,
    };

    pub(crate) const RELAYED: Pace = Pace { has_relay: true, ..Pace::GENTLE };

    /// Enough to fill and purge a file of the log about once an hour on a busy machine.
    pub(crate) const STEADY: Pace = Pace { pause: Duration::from_millis(30), ..Pace::RELAYED };

    /// As much as two processors carry.
    pub(crate) const FULL: Pace = match cfg!(debug_assertions) {
        true => Pace { registers_accounts: true, ..Pace::GENTLE },
        false => Pace {
            callers: 4,
            pause: Duration::from_millis(15),
            registers_accounts: true,
            has_relay: false,
        },
    };
}

pub(crate) struct Site {
    pub(crate) supervisor: Supervisor,
    pub(crate) random: Random,
    pub(crate) registers: Arc<Registers>,
    /// By the manager's number, less one.
    pub(crate) volumes: [Volume; 5],
    pub(crate) managers: Managers,
    rests: [Rest; 5],
    callers: JoinSet<()>,
    runtime: Runtime,
    /// By host.
    senders: BTreeMap<u8, Sender>,
    stop: Arc<AtomicBool>,
    cluster: String,
}

impl Site {
    pub(crate) fn new(seed: u64, pace: Pace) -> Site {
        let (mut managers, mut supervisor) = (Managers::new(), Supervisor::default());
        clock::prepare();
        let volumes = MANAGERS.map(|host| Volume::mount(managers.volume(host).into()));
        for host in MANAGERS {
            supervisor.add(host, manager(&managers, host, pace), managers.data(host).into());
        }
        if pace.has_relay {
            supervisor.add(relay::HOST, relay::process(&managers), PathBuf::new());
        }
        let cluster = managers.cluster_at(&MANAGERS.map(|host| (host, host)));
        let rests = MANAGERS.map(|host| Rest::new(managers.path("certs/ca.pem").as_ref(), host));
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let registers = runtime.block_on(Registers::new(&rests[0]));
        let (random, (callers, senders, stop)) = (Random::new(seed), Default::default());
        let mut site = Site {
            supervisor,
            random,
            registers,
            volumes,
            managers,
            rests,
            callers,
            runtime,
            senders,
            stop,
            cluster,
        };
        site.start_clients(pace);
        site.start_callers(pace);
        site.await_recovery();
        site
    }

    fn start_clients(&mut self, pace: Pace) {
        let users = if pace.has_relay { &USERS[..] } else { &USERS[..CLIENTS.len()] };
        for &(host, user, _) in users {
            self.managers.client(user).run(&["register", user]);
            let mut line = vec![built("telegraph").display().to_string()];
            line.extend(self.managers.client(user).0);
            // The port is another after each start, so the other client needs the managers.
            line.extend(["run".into(), format!("--listen={}:0", address(host))]);
            line.push(match CLIENTS.contains(&host) {
                true => "--relay=off".into(),
                // A closed port.
                false => format!("--advertise={}:9", address(host)),
            });
            let process = at_host(host, line, self.managers.path(&format!("{user}.log")).into());
            self.supervisor.add(host, process, self.profile(user));
        }
        for (_, user, other) in users {
            Interface::new(&self.profile(user)).ask(&json!({"command": "accept", "whom": other}));
        }
        for &(host, user, other) in users {
            let sender = Sender::start(self.profile(user), other, pace.pause, self.stop.clone());
            self.senders.insert(host, sender);
        }
    }

    fn start_callers(&mut self, pace: Pace) {
        let _entered = self.runtime.enter();
        for rest in &self.rests {
            for _ in 0..pace.callers {
                let random = Random::new(self.random.number());
                self.callers.spawn(self.registers.clone().call(rest.clone(), random, pace.pause));
            }
            if pace.registers_accounts {
                self.callers.spawn(self.registers.clone().register(rest.clone()));
            }
        }
    }

    /// Returns a function that counts those of the clients that have delivered a message that is
    /// written from now on.
    pub(crate) fn count_deliverers(&self, clients: &[u8]) -> impl Fn(&Site) -> usize + use<> {
        // The next message may already be on its way.
        let later: Vec<_> =
            clients.iter().map(|it| (*it, self.senders[it].accepted() + 1)).collect();
        move |site| later.iter().filter(|(host, at)| site.senders[host].has_delivered(*at)).count()
    }

    pub(crate) fn stop_callers(&mut self) {
        self.runtime.block_on(self.callers.shutdown());
    }

    /// Reads all registers and accounts at each manager. Returns the number of the accounts.
    pub(crate) fn read_all(&self) -> usize {
        let read = |rest| self.runtime.block_on(self.registers.read_all(rest));
        self.rests.iter().map(read).min().unwrap()
    }

    /// Ends the load, and checks all that was acknowledged.
    pub(crate) fn finish(&mut self) {
        self.stop_callers();
        self.stop.store(true, Ordering::Relaxed);
        let senders = mem::take(&mut self.senders).into_values();
        let sent: Vec<u64> = senders.map(|it| it.thread.join().unwrap()).collect();
        self.await_voters();
        let (accounts, operations) = (self.read_all(), self.registers.history.check().unwrap());
        for ((_, from, to), count) in USERS.into_iter().zip(&sent) {
            let [mut sender, mut recipient] =
                [from, to].map(|it| Interface::new(&self.profile(it)));
            self.wait("all messages are read", |_| {
                sender.history("out").iter().all(|it| it.1 == "read")
            });
            chat::check(&sender.history("out"), *count, from);
            chat::check(&recipient.history("in"), *count, to);
        }
        assert_no_alarms(self.managers.directory.path());
        println!(
            "checked {operations} operations, {} messages, {accounts} accounts",
            sent.iter().sum::<u64>()
        );
    }

    fn profile(&self, user: &str) -> PathBuf {
        self.managers.path(user).into()
    }
}

impl Target for Site {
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
        &self.registers.history
    }

    fn volume(&self, host: u8) -> &Volume {
        &self.volumes[usize::from(host) - 1]
    }

    fn data(&self, host: u8) -> String {
        self.managers.data(host)
    }

    fn log(&self, host: u8) -> PathBuf {
        self.managers.log(host)
    }

    fn clock(&self, host: u8) -> Clock {
        Clock::of(self.managers.directory.path(), host)
    }

    fn clock_offset(&self, host: u8, witness: u8) -> Option<i64> {
        let overview = self.managers.overview(witness);
        let managers = overview["managers"].as_array()?;
        let stepped = managers.iter().find(|it| it["name"] == format!("manager-{host}"))?;
        Some(stepped["status"]["clock_offset_ms"].as_i64()? / 1000)
    }

    fn leader(&self) -> Option<u8> {
        let leads = |rest: &&Rest| {
            let cluster = async { send::<Cluster>(rest.request(Method::GET, "/cluster")).await };
            self.runtime.block_on(cluster).is_ok_and(|it| it.leader == it.node_id)
        };
        self.rests.iter().find(leads).map(|rest| rest.manager)
    }

    fn assert_load_runs(&mut self) {
        assert!(self.callers.try_join_next().is_none(), "a caller has failed");
        assert!(self.senders.values().all(|it| !it.thread.is_finished()), "a sender has failed");
    }

    fn await_voters(&mut self) {
        assert_eq!(self.managers.cluster_at(&MANAGERS.map(|host| (host, host))), self.cluster);
    }

    fn await_messages(&mut self) -> Duration {
        let clients: Vec<u8> = self.senders.keys().copied().collect();
        let deliverers = self.count_deliverers(&clients);
        self.wait("messages in both directions", |site| deliverers(site) == clients.len())
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        if thread::panicking() {
            let _ = fs::write(self.managers.path("history"), self.registers.history.lines());
            self.managers.directory.disable_cleanup(true);
            println!("history, logs and disks are kept in {}", self.managers.path(""));
        }
    }
}

fn manager(managers: &Managers, host: u8, pace: Pace) -> Process {
    let mut line = Clock::of(managers.directory.path(), host).install();
    line.extend([
        built("telegraph-manager").display().to_string(),
        "serve".into(),
        "--bcrypt-cost=4".into(),
        "--attempts-per-network=1000000".into(),
        format!("--snapshot-after={SNAPSHOT_AFTER}"),
    ]);
    line.extend(managers.settings(host, host));
    line.extend(pace.has_relay.then(|| format!("--relay={}", address(relay::HOST))));
    at_host(host, line, managers.log(host))
}
