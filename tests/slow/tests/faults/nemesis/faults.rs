//! The faults. Each is caused, held for a while, and ended. Where a majority is left, the cluster
//! must acknowledge writes at three managers meanwhile, and the time until then is the fault's
//! result. For the others, that time counts from their end.

use std::net::TcpStream;
use std::path::PathBuf;
use std::time::{Duration, Instant};
use std::{fs, io};

use rustix::io::Errno;
use rustix::process::{Resource, Rlimit, Signal, getrlimit, prlimit};
use telegraph_system_tests::network::{address, run};

use super::firewall::{self, Rule};
use super::relay;
use super::site::{CLIENTS, MANAGERS, SNAPSHOT_AFTER, Site};
use super::supervisor::{FAILED, RETIRED};

/// A fault with its name.
pub(crate) type Fault = (&'static str, fn(&mut Site) -> Duration);

/// SIGKILL. Each hits managers, and some also clients.
pub(crate) const KILLS: &[Fault] = &[
    ("kill-leader", |site| with(site, Site::leader_first, |site, it| kill(site, &it[..1]))),
    ("kill-two", |site| with(site, Site::shuffled, |site, it| kill(site, &it[..2]))),
    ("kill-leader-and-client", kill_leader_and_client),
    ("kill-all-managers", |site| kill(site, &MANAGERS)),
    ("kill-everything", |site| kill(site, &[&MANAGERS[..], &CLIENTS].concat())),
];

/// Faults that end no process.
pub(crate) const PASSING: &[Fault] = &[
    ("pause", pause),
    ("clock-step", step_clocks),
    ("partition", partition),
    ("deaf-leader", |site| cut(site, Rule::Drop, |_, to| to == 0)),
    ("leader-cannot-call", |site| cut(site, Rule::DropCalls, |from, _| from == 0)),
    ("leader-cannot-be-called", |site| cut(site, Rule::DropCalls, |_, to| to == 0)),
    ("leader-resets-calls", |site| cut(site, Rule::ResetCalls, |_, to| to == 0)),
    ("packet-loss", |site| cut(site, Rule::Lose, |_, _| true)),
    // Two pairs, the leader in one, that reach each other only through the fifth.
    ("bridge", |site| cut(site, Rule::Drop, |from, to| from < 4 && to < 4 && from / 2 != to / 2)),
    // These three are those of Ng, Haridi and Carbone, "Omni-Paxos" (EuroSys 2023), section 2.
    ("quorum-loss", quorum_loss),
    ("chained", chained),
    ("constrained-election", constrained_election),
    ("chained-from-the-leader", chained_from_the_leader),
    ("clients-apart", part_clients),
];

/// Faults of the way to the relay, for a site that has one.
pub(crate) const OF_THE_RELAY: &[Fault] = &[
    ("relay-resets-calls", |site| cut_relay(site, Rule::ResetCalls)),
    ("deaf-relay", |site| cut_relay(site, Rule::Drop)),
];

/// Faults of a manager's machine, by which it may end.
pub(crate) const HARMFUL: &[Fault] = &[
    ("full-disks", fill_disks),
    ("hanging-disks", freeze_disks),
    ("no-descriptors", withhold_descriptors),
    ("old-copy", put_back_old_copy),
    ("recent-copy", put_back_recent_copy),
];

fn with(
    site: &mut Site,
    order: fn(&mut Site) -> [u8; 5],
    fault: fn(&mut Site, [u8; 5]) -> Duration,
) -> Duration {
    let hosts = order(site);
    fault(site, hosts)
}

/// Returns the leader, and half of the time another manager too.
fn minority(site: &mut Site) -> Vec<u8> {
    site.leader_first()[..1 + usize::from(site.random.coin())].to_vec()
}

/// Holds a fault for longer than the longest election timeout, and demands that a majority of the
/// managers serves at its beginning and at its end.
fn serve(site: &mut Site) -> Duration {
    let wait = site.await_majority();
    site.await_messages();
    site.linger(400, 2000);
    wait.max(site.await_majority())
}

fn kill(site: &mut Site, hosts: &[u8]) -> Duration {
    site.supervisor.kill(hosts);
    let wait = (hosts.len() < MANAGERS.len()).then(|| site.await_majority());
    site.linger(0, 300);
    site.supervisor.start(hosts);
    // Every fourth time, one is killed again while it recovers.
    if site.random.below(4) == 0 {
        let again = [hosts[site.random.below(hosts.len() as u64) as usize]];
        site.linger(0, 300);
        site.supervisor.kill(&again);
        site.supervisor.start(&again);
    }
    wait.unwrap_or_else(|| site.await_majority())
}

fn kill_leader_and_client(site: &mut Site) -> Duration {
    let hosts = [site.leader_first()[0], CLIENTS[usize::from(site.random.coin())]];
    kill(site, &hosts)
}

/// The leader wakes with requests in its sockets, and has not noticed that it was replaced.
fn pause(site: &mut Site) -> Duration {
    let hosts = minority(site);
    site.supervisor.signal(&hosts, Signal::STOP);
    let wait = serve(site);
    site.supervisor.signal(&hosts, Signal::CONT);
    wait
}

/// Steps by seconds, by hours, or by more than a session lives, and later back.
fn step_clocks(site: &mut Site) -> Duration {
    const STEPS: [i64; 5] = [-30, 30, -7200, 7200, 40 * 86_400];
    let hosts = minority(site);
    let witness = MANAGERS.into_iter().find(|it| !hosts.contains(it)).unwrap();
    for &host in &hosts {
        let seconds = STEPS[site.random.below(STEPS.len() as u64) as usize];
        step_clock(site, host, seconds, witness);
    }
    let wait = serve(site);
    hosts.iter().for_each(|host| step_clock(site, *host, 0, witness));
    wait
}

/// Returns when a manager with a right clock sees the step.
fn step_clock(site: &mut Site, host: u8, seconds: i64, witness: u8) {
    site.set_clock(host, seconds);
    site.wait("the clock steps", |site| {
        let overview = site.managers.overview(witness);
        let mut managers = overview["managers"].as_array().into_iter().flatten();
        let stepped = managers.find(|it| it["name"] == format!("manager-{host}"));
        let offset = stepped.and_then(|it| it["status"]["clock_offset_ms"].as_i64());
        offset.is_some_and(|offset| (offset / 1000 - seconds).abs() < 10)
    });
}

/// Applies a rule between managers by their ranks, the leader's being 0.
fn set_by_rank(hosts: [u8; 5], rule: Rule, is_hit: impl Fn(usize, usize) -> bool) {
    let rank = |host| hosts.iter().position(|it| *it == host).unwrap();
    firewall::set(&hosts, rule, |from, to| is_hit(rank(from), rank(to)));
}

fn cut(site: &mut Site, rule: Rule, is_hit: impl Fn(usize, usize) -> bool) -> Duration {
    set_by_rank(site.leader_first(), rule, is_hit);
    let wait = serve(site);
    firewall::heal(&MANAGERS);
    wait
}

/// The leader and one other are cut off, and must acknowledge nothing.
fn partition(site: &mut Site) -> Duration {
    let hosts = site.leader_first();
    set_by_rank(hosts, Rule::Drop, |from, to| (from < 2) != (to < 2));
    let (cut, wait) = (site.registers.history.now(), serve(site));
    let writers = site.registers.history.writers_since(cut);
    assert!(writers.iter().all(|it| hosts[2..].contains(it)), "{writers:?} serve, of {hosts:?}");
    firewall::heal(&MANAGERS);
    wait
}

/// All reach only one of the followers, whose log is as long as those of a majority.
fn quorum_loss(site: &mut Site) -> Duration {
    let hosts = site.leader_first();
    set_by_rank(hosts, Rule::Drop, |from, to| from.max(to) > 2);
    site.await_majority();
    firewall::assert_effect(&MANAGERS);
    set_by_rank(hosts, Rule::Drop, |from, to| from != 1 && to != 1);
    let wait = serve(site);
    firewall::heal(&MANAGERS);
    wait
}

/// Each manager reaches only its neighbours in a line, with the leader in the middle.
fn chained(site: &mut Site) -> Duration {
    const PLACES: [usize; 5] = [2, 0, 1, 3, 4];
    cut(site, Rule::Drop, |from, to| PLACES[from].abs_diff(PLACES[to]) > 1)
}

/// The leader is at an end of the line. If each log is longer than the next, Raft can elect none,
/// so a majority is awaited for ten seconds, and then the network heals.
fn chained_from_the_leader(site: &mut Site) -> Duration {
    set_by_rank(site.leader_first(), Rule::Drop, |from, to| from.abs_diff(to) > 1);
    let (cut, end) = (site.registers.history.now(), Instant::now() + Duration::from_secs(10));
    let wait = site.wait("a majority or a stall", |site| {
        site.registers.history.writers_since(cut).len() > 2 || Instant::now() >= end
    });
    println!("managers that have served: {:?}", site.registers.history.writers_since(cut));
    site.linger(400, 2000);
    firewall::heal(&MANAGERS);
    wait
}

/// The clients reach only the managers. The result is the time until both deliver again.
fn part_clients(site: &mut Site) -> Duration {
    firewall::set(&CLIENTS, Rule::Drop, |_, _| true);
    assert_silence(site, &CLIENTS);
    firewall::heal(&CLIENTS);
    site.await_messages()
}

fn cut_relay(site: &mut Site, rule: Rule) -> Duration {
    let hosts = [&relay::CLIENTS[..], &[relay::HOST]].concat();
    firewall::set(&hosts, rule, |_, to| to == relay::HOST);
    assert_silence(site, &relay::CLIENTS);
    firewall::heal(&hosts);
    site.await_messages()
}

fn assert_silence(site: &mut Site, clients: &[u8]) {
    let deliverers = site.count_deliverers(clients);
    site.linger(1000, 3000);
    assert_eq!(deliverers(site), 0, "a message has taken another way than the one that is cut");
}

/// Only a manager whose log is behind reaches a majority, and the leader reaches none. Raft cannot
/// elect another then, so nothing is demanded until the network heals.
fn constrained_election(site: &mut Site) -> Duration {
    let hosts = site.leader_first();
    set_by_rank(hosts, Rule::Drop, |from, to| from == 1 || to == 1);
    site.await_majority();
    firewall::assert_effect(&MANAGERS);
    // Rules change host by host, and no majority may be left among the others meanwhile.
    set_by_rank(hosts, Rule::Drop, |_, _| true);
    set_by_rank(hosts, Rule::Drop, |from, to| from.min(to) != 1);
    let cut = site.registers.history.now();
    site.linger(2000, 4000);
    // If the leader has changed meanwhile, it may bring the other up to date.
    println!("managers that have served: {:?}", site.registers.history.writers_since(cut));
    firewall::heal(&MANAGERS);
    site.await_majority()
}

/// Returns a condition that holds once each of the hosts has logged an error anew, and a snapshot
/// was due, which needs space and descriptors.
fn is_felt(site: &Site, hosts: &[u8], error: Errno) -> impl Fn(&Site) -> bool + use<> {
    let error = io::Error::from(error).to_string();
    let count = move |log: &PathBuf| fs::read_to_string(log).unwrap().matches(&error).count();
    let logs = hosts.iter().map(|host| site.managers.log(*host));
    let before: Vec<_> = logs.map(|log| (count(&log), log)).collect();
    let due = site.registers.history.writes() + SNAPSHOT_AFTER;
    move |site| site.registers.history.writes() > due && before.iter().all(|it| count(&it.1) > it.0)
}

/// Another program takes all space, also what the manager frees.
fn fill_disks(site: &mut Site) -> Duration {
    let hosts = minority(site);
    hosts.iter().for_each(|host| site.supervisor.expect_exit(*host, FAILED));
    let fill = |site: &Site| hosts.iter().for_each(|it| site.volumes[usize::from(*it) - 1].fill());
    let is_felt = is_felt(site, &hosts, Errno::NOSPC);
    fill(site);
    let wait = serve(site);
    site.wait("the disks are found full", |site| {
        fill(site);
        is_felt(site)
    });
    hosts.iter().for_each(|host| site.volumes[usize::from(*host) - 1].make_room());
    wait
}

fn freeze_disks(site: &mut Site) -> Duration {
    let hosts = minority(site);
    let _frozen: Vec<_> =
        hosts.iter().map(|it| site.volumes[usize::from(*it) - 1].freeze()).collect();
    serve(site)
}

/// Open descriptors stay usable, and no other can be opened until the manager ends.
fn withhold_descriptors(site: &mut Site) -> Duration {
    let hosts = minority(site);
    let limit = |site: &Site, current| {
        let limit = Rlimit { current, ..getrlimit(Resource::Nofile) };
        // Fails if the process has just ended.
        hosts
            .iter()
            .for_each(|it| _ = prlimit(Some(site.supervisor.pid(*it)), Resource::Nofile, limit));
    };
    hosts.iter().for_each(|host| site.supervisor.expect_exit(*host, FAILED));
    let is_felt = is_felt(site, &hosts, Errno::MFILE);
    limit(site, Some(3));
    let ports = hosts.iter().flat_map(|host| [7000, 8000].map(|port| (address(*host), port)));
    let _waiting: Vec<_> = ports.map(TcpStream::connect).collect();
    let wait = serve(site);
    site.wait("descriptors are found missing", is_felt);
    limit(site, getrlimit(Resource::Nofile).maximum);
    wait
}

/// Copies the directories of paused managers, as a snapshot of their volumes would.
pub(crate) fn take_copies(site: &mut Site, hosts: &[u8]) {
    site.supervisor.signal(hosts, Signal::STOP);
    for &host in hosts {
        let threads = format!("/proc/{}/task", site.supervisor.pid(host).as_raw_pid());
        let is_stopped = |thread: fs::DirEntry| {
            fs::read_to_string(thread.path().join("stat")).is_ok_and(|it| it.contains(") T "))
        };
        site.wait("a pause", |_| fs::read_dir(&threads).unwrap().flatten().all(is_stopped));
        let data = site.managers.data(host);
        run(&format!("cp -a {data} {data}.copy"));
    }
    site.supervisor.signal(hosts, Signal::CONT);
}

/// Starts killed managers from their copies.
pub(crate) fn put_back(site: &mut Site, hosts: &[u8]) {
    for data in hosts.iter().map(|host| site.managers.data(*host)) {
        fs::remove_dir_all(&data).unwrap();
        fs::rename(format!("{data}.copy"), data).unwrap();
    }
    site.supervisor.start(hosts);
}

/// The copy is from before a manager's last start. It must end for good, and a new manager with its
/// name must get its vote.
fn put_back_old_copy(site: &mut Site) -> Duration {
    let host = site.shuffled()[0];
    take_copies(site, &[host]);
    kill(site, &[host]);
    site.await_recovery();
    let exits = site.supervisor.exits(host);
    site.supervisor.kill(&[host]);
    put_back(site, &[host]);
    site.supervisor.expect_exit(host, RETIRED);
    let wait = site.await_majority();
    site.wait("the copy ends", |site| site.supervisor.exits(host) > exits);
    site.await_voters();
    wait
}

/// The copy is from after a manager's last start, which no other can know. It may help to elect a
/// leader without entries that it has forgotten, unless the others have gone on without it.
fn put_back_recent_copy(site: &mut Site) -> Duration {
    let host = site.shuffled()[0];
    take_copies(site, &[host]);
    serve(site);
    site.supervisor.kill(&[host]);
    site.await_majority();
    put_back(site, &[host]);
    site.await_majority()
}
