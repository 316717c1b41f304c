//! Power losses of the nodes, on the file systems of `power_loss.rs`.
//!
//! On SQLite, the size of a node's disk decides which connection runs its checkpoints. The WAL may
//! take an eighth of the disk. On a small one, it reaches that limit first, and the writer's
//! connection copies it. On a large one, the second connection does so beside the writes.

use std::env;
use std::sync::MutexGuard;
use std::time::Duration;

use raft_core_base::disk::sim::Crash;
use telegraph_test_support::wait_until;

use super::database;
use super::program::{Build, DATABASE, is_on_sqlite};
use super::service::{Disks, Service};
use crate::nemesis::faults::Fault;
use crate::nemesis::supervisor::RECOVERY;
use crate::nemesis::target::{NODES, Target as _};
use crate::power_loss::volume::{Trap, Volume};

/// Some changes, as a [`Trap`] names them, and the number of the next ones among which the power
/// fails.
type Moment = (&'static str, u64);

const TABLES: Moment = ("tables.redb", 60);
const LOG: Moment = ("/log/", 40);
const SNAPSHOT: Moment = ("/snapshots", 6);
const REPLIES: Moment = ("/feed-replies", 10);

const WAL: Moment = ("/numbers.db-wal", 300);
/// Only a checkpoint writes to the database itself.
const CHECKPOINT: Moment = ("write of /numbers.db$", 100);
/// A checkpoint syncs the WAL and then the database. The next commit syncs the WAL's new header.
const SYNCS: Moment = ("sync of /numbers.db", 3);
/// About so many changes create a database and load a snapshot into it.
const REBUILD: Moment = ("/numbers.db", 400);

const SMALL_DISKS: &[u8] = &[1, 2];
const LARGE_DISKS: &[u8] = &[3, 4, 5];
const LARGE_DISK_BYTES: u64 = 64 << 20;

const ON_TABLES: &[Fault<Service>] = &[
    ("tables-of-leader", |service| lose_power(service, 1, TABLES)),
    ("tables-of-three", |service| lose_power(service, 3, TABLES)),
    ("tables-of-all", |service| lose_power(service, 5, TABLES)),
    ("tables-in-recovery", |service| lose_power_twice(service, TABLES, (TABLES.0, 12))),
    ("tables-after-snapshot", |service| lose_power_after_snapshot(service, &NODES, TABLES)),
    ("log-of-all", |service| lose_power(service, 5, LOG)),
    ("snapshot-of-all", |service| lose_power(service, 5, SNAPSHOT)),
    ("replies-of-two", |service| lose_power(service, 2, REPLIES)),
];

const ON_SQLITE: &[Fault<Service>] = &[
    ("checkpoint-beside-writes", |service| lose_power_at(service, LARGE_DISKS, 5, CHECKPOINT)),
    ("checkpoint-by-writer", |service| lose_power_at(service, SMALL_DISKS, 3, CHECKPOINT)),
    ("sync-beside-writes", |service| lose_power_at(service, LARGE_DISKS, 3, SYNCS)),
    ("sync-by-writer", |service| lose_power_at(service, SMALL_DISKS, 5, SYNCS)),
    ("wal-of-all", |service| lose_power(service, 5, WAL)),
    ("wal-in-recovery", |service| lose_power_twice(service, CHECKPOINT, (WAL.0, 30))),
    ("wal-after-kill", lose_power_after_kill),
    ("wal-after-snapshot", |service| lose_power_after_snapshot(service, LARGE_DISKS, WAL)),
    ("rebuild", lose_power_in_rebuild),
    ("log-of-all", |service| lose_power(service, 5, LOG)),
    ("snapshot-of-all", |service| lose_power(service, 5, SNAPSHOT)),
];

/// Returns the service, and the power losses for its state.
pub(crate) fn start(seed: u64, pause: Duration) -> (Service, Vec<Fault<Service>>) {
    let service = Service::of(Build::Present, Disks::Fuse, seed, pause);
    if !is_on_sqlite() {
        return (service, ON_TABLES.to_vec());
    }

    for &host in LARGE_DISKS {
        volume(&service, host).reported_bytes = LARGE_DISK_BYTES;
    }
    if env::var_os("NEMESIS_UNSYNCED").is_some() {
        for host in NODES {
            volume(&service, host).ignored_syncs = Some(DATABASE);
        }
    }
    (service, ON_SQLITE.to_vec())
}

/// Hits so many nodes at once, amid a change at the leader.
fn lose_power(service: &mut Service, count: usize, moment: Moment) -> Duration {
    let hosts = service.leader_first();
    cut_and_restart(service, &hosts[..count], moment);
    recover(service)
}

/// Hits so many nodes at once, amid a change at one of some hosts.
fn lose_power_at(service: &mut Service, among: &[u8], count: usize, moment: Moment) -> Duration {
    let first = service.draw(among);
    let mut hosts = service.shuffled();
    hosts.sort_by_key(|host| *host != first);
    cut_and_restart(service, &hosts[..count], moment);
    recover(service)
}

/// The second loss comes while the node repairs its store, or replays its log into it.
fn lose_power_twice(service: &mut Service, first: Moment, second: Moment) -> Duration {
    let hosts = [service.draw(&NODES)];
    cut_and_restart(service, &hosts, first);
    cut_and_restart(service, &hosts, second);
    recover(service)
}

/// The node has just installed the leader's snapshot, and has given up its log for that.
fn lose_power_after_snapshot(service: &mut Service, among: &[u8], moment: Moment) -> Duration {
    let host = service.draw(among);
    service.catch_up_by_snapshot(host);
    cut_and_restart(service, &[host], moment);
    recover(service)
}

/// After a kill amid a checkpoint, the next process sees pages that are still not on the disk.
fn lose_power_after_kill(service: &mut Service) -> Duration {
    let host = service.draw(&NODES);
    interrupt(service, &[host], CHECKPOINT);
    restart_machine(service, host, Crash::Process);
    service.supervisor.start(&[host]);

    cut_and_restart(service, &[host], WAL);
    recover(service)
}

/// The node makes a new database from its snapshot and its log.
fn lose_power_in_rebuild(service: &mut Service) -> Duration {
    let host = service.draw(&NODES);
    service.crash(&[host]);
    database::remove(&service.program.volume(host));
    service.supervisor.start(&[host]);

    cut_and_restart(service, &[host], REBUILD);
    recover(service)
}

fn cut_and_restart(service: &mut Service, hosts: &[u8], moment: Moment) {
    interrupt(service, hosts, moment);
    for &host in hosts {
        let is_torn = service.random().below(4) > 0;
        let crash = if is_torn { Crash::PowerTorn } else { Crash::PowerNothing };
        restart_machine(service, host, crash);
    }
    service.supervisor.start(hosts);
}

/// Stops the nodes and their disks amid a change at the first.
fn interrupt(service: &mut Service, hosts: &[u8], (files, changes): Moment) {
    let skip = service.random().below(changes);
    let others = hosts[1..].iter().map(|host| volume(service, *host).disk.clone()).collect();
    let mut first = volume(service, hosts[0]);
    first.processes = hosts.iter().map(|host| service.supervisor.pid(*host)).collect();
    first.trap = Some(Trap { files, skip, others });
    drop(first);

    // The supervisor must not look meanwhile, because it would take the kills for failures.
    let interrupted = || volume(service, hosts[0]).interrupted.clone();
    wait_until(&format!("a change of {files}"), RECOVERY, || interrupted().is_some());
    println!("  {hosts:?} are cut off amid a {}", interrupted().unwrap());

    // A process writes its mapped pages back as it ends, which must precede the disk's restart.
    hosts.iter().for_each(|host| service.supervisor.process(*host).kill());
}

/// Checks the database that the crash has left, before the node can replace it from a snapshot.
fn restart_machine(service: &Service, host: u8, crash: Crash) {
    volume(service, host).restart(crash);
    if is_on_sqlite()
        && let Some(damage) = database::damage(&service.program.volume(host))
    {
        panic!("anomaly: the database of node {host} is damaged after {crash:?}: {damage}");
    }
}

/// Checks the whole list at each node, before a later snapshot can hide damage.
fn recover(service: &mut Service) -> Duration {
    let wait = service.await_majority();
    service.audit();
    wait
}

fn volume(service: &Service, host: u8) -> MutexGuard<'_, Volume> {
    service.mounts[usize::from(host) - 1].volume()
}
