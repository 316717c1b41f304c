//! The faults. Each is caused, held for a while, and ended. Where a majority is left, the cluster
//! must acknowledge writes at three nodes meanwhile, and the time until then is the fault's
//! result. For the others, that time counts from their end.

use std::net::TcpStream;
use std::path::PathBuf;
use std::time::{Duration, Instant};
use std::{fs, io};

use rustix::io::Errno;
use rustix::process::{Resource, Rlimit, Signal, getrlimit, prlimit};
use telegraph_system_tests::network::{address, run};

use super::firewall::{self, Rule};
use super::supervisor::{FAILED, RETIRED};
use super::target::{NODES, SNAPSHOT_AFTER, Target};

/// A fault with its name.
pub(crate) type Fault<S> = (&'static str, fn(&mut S) -> Duration);

/// Faults by SIGKILL.
pub(crate) fn kills<S: Target>() -> Vec<Fault<S>> {
    vec![
        ("kill-leader", |site| with(site, S::leader_first, |site, it| kill(site, &it[..1]))),
        ("kill-two", |site| with(site, S::shuffled, |site, it| kill(site, &it[..2]))),
        ("kill-all-managers", |site| kill(site, &NODES)),
    ]
}

/// Faults that end no process.
pub(crate) fn passing<S: Target>() -> Vec<Fault<S>> {
    vec![
        ("pause", pause),
        ("clock-step", step_clocks),
        ("partition", partition),
        ("deaf-leader", |site| cut(site, Rule::Drop, |_, to| to == 0)),
        ("leader-cannot-call", |site| cut(site, Rule::DropCalls, |from, _| from == 0)),
        ("leader-cannot-be-called", |site| cut(site, Rule::DropCalls, |_, to| to == 0)),
        ("leader-resets-calls", |site| cut(site, Rule::ResetCalls, |_, to| to == 0)),
        ("packet-loss", |site| cut(site, Rule::Lose, |_, _| true)),
        // Two pairs, the leader in one, that reach each other only through the fifth.
        ("bridge", |site| {
            cut(site, Rule::Drop, |from, to| from < 4 && to < 4 && from / 2 != to / 2)
        }),
        // These three are those of Ng, Haridi and Carbone, "Omni-Paxos" (EuroSys 2023), section 2.
        ("quorum-loss", quorum_loss),
        ("chained", chained),
        ("constrained-election", constrained_election),
        ("chained-from-the-leader", chained_from_the_leader),
    ]
}

/// Faults of a node's machine, by which it may end.
pub(crate) fn harmful<S: Target>() -> Vec<Fault<S>> {
    vec![
        ("full-disks", fill_disks),
        ("hanging-disks", freeze_disks),
        ("no-descriptors", withhold_descriptors),
        ("old-copy", put_back_old_copy),
        ("recent-copy", put_back_recent_copy),
    ]
}

fn with<S>(
    site: &mut S,
    order: fn(&mut S) -> [u8; 5],
    fault: fn(&mut S, [u8; 5]) -> Duration,
) -> Duration {
    let hosts = order(site);
    fault(site, hosts)
}

/// Returns the leader, and half of the time another node too.
fn minority(site: &mut impl Target) -> Vec<u8> {
    site.leader_first()[..1 + usize::from(site.random().coin())].to_vec()
}

/// Holds a fault for longer than the longest election timeout, and demands that a majority of the
/// nodes serves at its beginning and at its end.
fn serve(site: &mut impl Target) -> Duration {
    let wait = site.await_majority();
    site.await_messages();
    site.linger(400, 2000);
    wait.max(site.await_majority())
}

pub(crate) fn kill(site: &mut impl Target, hosts: &[u8]) -> Duration {
    site.supervisor_mut().kill(hosts);
    let wait = (hosts.len() < NODES.len()).then(|| site.await_majority());
    site.linger(0, 300);
    site.supervisor_mut().start(hosts);
    // Every fourth time, one is killed again while it recovers.
    if site.random().below(4) == 0 {
        let again = [hosts[site.random().below(hosts.len() as u64) as usize]];
        site.linger(0, 300);
        site.supervisor_mut().kill(&again);
        site.supervisor_mut().start(&again);
    }
    wait.unwrap_or_else(|| site.await_majority())
}

/// The leader wakes with requests in its sockets, and has not noticed that it was replaced.
fn pause(site: &mut impl Target) -> Duration {
    let hosts = minority(site);
    site.supervisor().signal(&hosts, Signal::STOP);
    let wait = serve(site);
    site.supervisor().signal(&hosts, Signal::CONT);
    wait
}

/// Steps by seconds, by hours, or by more than a session lives, and later back.
fn step_clocks(site: &mut impl Target) -> Duration {
    const STEPS: [i64; 5] = [-30, 30, -7200, 7200, 40 * 86_400];
    let hosts = minority(site);
    let witness = NODES.into_iter().find(|it| !hosts.contains(it)).unwrap();
    for &host in &hosts {
        let seconds = STEPS[site.random().below(STEPS.len() as u64) as usize];
        step_clock(site, host, seconds, witness);
    }
    let wait = serve(site);
    hosts.iter().for_each(|host| step_clock(site, *host, 0, witness));
    wait
}

/// Returns when a node with a right clock sees the step.
fn step_clock(site: &mut impl Target, host: u8, seconds: i64, witness: u8) {
    site.clock(host).set(seconds);
    site.wait("the clock steps", |site| {
        site.clock_offset(host, witness).is_some_and(|offset| (offset - seconds).abs() < 10)
    });
}

/// Applies a rule between nodes by their ranks, the leader's being 0.
fn set_by_rank(hosts: [u8; 5], rule: Rule, is_hit: impl Fn(usize, usize) -> bool) {
    let rank = |host| hosts.iter().position(|it| *it == host).unwrap();
    firewall::set(&hosts, rule, |from, to| is_hit(rank(from), rank(to)));
}

fn cut(site: &mut impl Target, rule: Rule, is_hit: impl Fn(usize, usize) -> bool) -> Duration {
    set_by_rank(site.leader_first(), rule, is_hit);
    let wait = serve(site);
    firewall::heal(&NODES);
    wait
}

/// The leader and one other are cut off, and must acknowledge nothing.
fn partition(site: &mut impl Target) -> Duration {
    let hosts = site.leader_first();
    set_by_rank(hosts, Rule::Drop, |from, to| (from < 2) != (to < 2));
    let (cut, wait) = (site.history().now(), serve(site));
    let writers = site.history().writers_since(cut);
    assert!(writers.iter().all(|it| hosts[2..].contains(it)), "{writers:?} serve, of {hosts:?}");
    firewall::heal(&NODES);
    wait
}

/// All reach only one of the followers, whose log is as long as those of a majority.
fn quorum_loss(site: &mut impl Target) -> Duration {
    let hosts = site.leader_first();
    set_by_rank(hosts, Rule::Drop, |from, to| from.max(to) > 2);
    site.await_majority();
    firewall::assert_effect(&NODES);
    set_by_rank(hosts, Rule::Drop, |from, to| from != 1 && to != 1);
    let wait = serve(site);
    firewall::heal(&NODES);
    wait
}

/// Each node reaches only its neighbours in a line, with the leader in the middle.
fn chained(site: &mut impl Target) -> Duration {
    const PLACES: [usize; 5] = [2, 0, 1, 3, 4];
    cut(site, Rule::Drop, |from, to| PLACES[from].abs_diff(PLACES[to]) > 1)
}

/// The leader is at an end of the line. If each log is longer than the next, Raft can elect none,
/// so a majority is awaited for ten seconds, and then the network heals.
fn chained_from_the_leader(site: &mut impl Target) -> Duration {
    set_by_rank(site.leader_first(), Rule::Drop, |from, to| from.abs_diff(to) > 1);
    let (cut, end) = (site.history().now(), Instant::now() + Duration::from_secs(10));
    let wait = site.wait("a majority or a stall", |site| {
        site.history().writers_since(cut).len() > 2 || Instant::now() >= end
    });
    println!("nodes that have served: {:?}", site.history().writers_since(cut));
    site.linger(400, 2000);
    firewall::heal(&NODES);
    wait
}

/// Only a node whose log is behind reaches a majority, and the leader reaches none. Raft cannot
/// elect another then, so nothing is demanded until the network heals.
fn constrained_election(site: &mut impl Target) -> Duration {
    let hosts = site.leader_first();
    set_by_rank(hosts, Rule::Drop, |from, to| from == 1 || to == 1);
    site.await_majority();
    firewall::assert_effect(&NODES);
    // Rules change host by host, and no majority may be left among the others meanwhile.
    set_by_rank(hosts, Rule::Drop, |_, _| true);
    set_by_rank(hosts, Rule::Drop, |from, to| from.min(to) != 1);
    let cut = site.history().now();
    site.linger(2000, 4000);
    // If the leader has changed meanwhile, it may bring the other up to date.
    println!("nodes that have served: {:?}", site.history().writers_since(cut));
    firewall::heal(&NODES);
    site.await_majority()
}

/// Returns a condition that holds once each of the hosts has logged an error anew, and a snapshot
/// was due, which needs space and descriptors.
fn is_felt<S: Target>(site: &S, hosts: &[u8], error: Errno) -> impl Fn(&S) -> bool + use<S> {
    let error = io::Error::from(error).to_string();
    let count = move |log: &PathBuf| fs::read_to_string(log).unwrap().matches(&error).count();
    let logs = hosts.iter().map(|host| site.log(*host));
    let before: Vec<_> = logs.map(|log| (count(&log), log)).collect();
    let due = site.history().writes() + SNAPSHOT_AFTER;
    move |site| site.history().writes() > due && before.iter().all(|it| count(&it.1) > it.0)
}

/// Another program takes all space, also what the node frees.
fn fill_disks<S: Target>(site: &mut S) -> Duration {
    let hosts = minority(site);
    hosts.iter().for_each(|host| site.supervisor_mut().expect_exit(*host, FAILED));
    let fill = |site: &S| hosts.iter().for_each(|it| site.volume(*it).fill());
    let is_felt = is_felt(site, &hosts, Errno::NOSPC);
    fill(site);
    let wait = serve(site);
    site.wait("the disks are found full", |site| {
        fill(site);
        is_felt(site)
    });
    hosts.iter().for_each(|host| site.volume(*host).make_room());
    wait
}

fn freeze_disks(site: &mut impl Target) -> Duration {
    let hosts = minority(site);
    let _frozen: Vec<_> = hosts.iter().map(|it| site.volume(*it).freeze()).collect();
    serve(site)
}

/// Open descriptors stay usable, and no other can be opened until the node ends.
fn withhold_descriptors<S: Target>(site: &mut S) -> Duration {
    let hosts = minority(site);
    let limit = |site: &S, current| {
        let limit = Rlimit { current, ..getrlimit(Resource::Nofile) };
        // Fails if the process has just ended.
        hosts
            .iter()
            .for_each(|it| _ = prlimit(Some(site.supervisor().pid(*it)), Resource::Nofile, limit));
    };
    hosts.iter().for_each(|host| site.supervisor_mut().expect_exit(*host, FAILED));
    let is_felt = is_felt(site, &hosts, Errno::MFILE);
    limit(site, Some(3));
    let ports = hosts.iter().flat_map(|host| [7000, 8000].map(|port| (address(*host), port)));
    let _waiting: Vec<_> = ports.map(TcpStream::connect).collect();
    let wait = serve(site);
    site.wait("descriptors are found missing", is_felt);
    limit(site, getrlimit(Resource::Nofile).maximum);
    wait
}

/// Copies the directories of paused nodes, as a snapshot of their volumes would.
pub(crate) fn take_copies(site: &mut impl Target, hosts: &[u8]) {
    site.supervisor().signal(hosts, Signal::STOP);
    for &host in hosts {
        let threads = format!("/proc/{}/task", site.supervisor().pid(host).as_raw_pid());
        let is_stopped = |thread: fs::DirEntry| {
            fs::read_to_string(thread.path().join("stat")).is_ok_and(|it| it.contains(") T "))
        };
        site.wait("a pause", |_| fs::read_dir(&threads).unwrap().flatten().all(is_stopped));
        let data = site.data(host);
        run(&format!("cp -a {data} {data}.copy"));
    }
    site.supervisor().signal(hosts, Signal::CONT);
}

/// Starts killed nodes from their copies.
pub(crate) fn put_back(site: &mut impl Target, hosts: &[u8]) {
    for data in hosts.iter().map(|host| site.data(*host)) {
        fs::remove_dir_all(&data).unwrap();
        fs::rename(format!("{data}.copy"), data).unwrap();
    }
    site.supervisor_mut().start(hosts);
}

/// The copy is from before a node's last start. It must end for good, and a new node with its
/// name must get its vote.
fn put_back_old_copy(site: &mut impl Target) -> Duration {
    let host = site.shuffled()[0];
    take_copies(site, &[host]);
    kill(site, &[host]);
    site.await_recovery();
    let exits = site.supervisor().exits(host);
    site.supervisor_mut().kill(&[host]);
    put_back(site, &[host]);
    site.supervisor_mut().expect_exit(host, RETIRED);
    let wait = site.await_majority();
    site.wait("the copy ends", |site| site.supervisor().exits(host) > exits);
    site.await_voters();
    wait
}

/// The copy is from after a node's last start, which no other can know. It may help to elect a
/// leader without entries that it has forgotten, unless the others have gone on without it.
fn put_back_recent_copy(site: &mut impl Target) -> Duration {
    let host = site.shuffled()[0];
    take_copies(site, &[host]);
    serve(site);
    site.supervisor_mut().kill(&[host]);
    site.await_majority();
    put_back(site, &[host]);
    site.await_majority()
}
