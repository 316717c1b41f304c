//! Power losses of the nodes, on the file systems of `power_loss.rs`.

use std::sync::MutexGuard;
use std::time::Duration;

use raft_core_base::disk::sim::Crash;
use telegraph_test_support::wait_until;

use super::program::Build;
use super::service::{Disks, Service};
use crate::nemesis::faults::Fault;
use crate::nemesis::supervisor::RECOVERY;
use crate::nemesis::target::{NODES, Target as _};
use crate::power_loss::volume::{Trap, Volume};

/// Part of some paths, and the number of their next changes among which the power fails.
type Moment = (&'static str, u64);

const TABLES: Moment = ("tables.redb", 60);
const LOG: Moment = ("/log/", 40);
const SNAPSHOT: Moment = ("/snapshots", 6);
const REPLIES: Moment = ("/feed-replies", 10);

pub(crate) const POWER_LOSSES: &[Fault<Service>] = &[
    ("tables-of-leader", |service| lose_power(service, 1, TABLES)),
    ("tables-of-three", |service| lose_power(service, 3, TABLES)),
    ("tables-of-all", |service| lose_power(service, 5, TABLES)),
    ("tables-in-recovery", lose_power_twice),
    ("log-of-all", |service| lose_power(service, 5, LOG)),
    ("snapshot-of-all", |service| lose_power(service, 5, SNAPSHOT)),
    ("replies-of-two", |service| lose_power(service, 2, REPLIES)),
];

pub(crate) fn start(seed: u64, pause: Duration) -> Service {
    Service::of(Build::Present, Disks::Fuse, seed, pause)
}

/// Hits so many nodes at once, amid a change at the leader.
fn lose_power(service: &mut Service, count: usize, moment: Moment) -> Duration {
    let hosts = service.leader_first();
    cut_and_restart(service, &hosts[..count], moment);
    recover(service)
}

/// The second loss comes while the node repairs its tables, or replays its log into them.
fn lose_power_twice(service: &mut Service) -> Duration {
    let hosts = [service.draw(&NODES)];
    cut_and_restart(service, &hosts, TABLES);
    cut_and_restart(service, &hosts, (TABLES.0, 12));
    recover(service)
}

fn cut_and_restart(service: &mut Service, hosts: &[u8], (files, changes): Moment) {
    let skip = service.random().below(changes);
    let others = hosts[1..].iter().map(|host| volume(service, *host).disk.clone()).collect();
    let mut first = volume(service, hosts[0]);
    first.processes = hosts.iter().map(|host| service.supervisor.pid(*host)).collect();
    first.trap = Some(Trap { files, skip, others });
    drop(first);
    // The supervisor must not look meanwhile, because it would take the kills for failures.
    let interrupted = || volume(service, hosts[0]).interrupted.clone();
    wait_until(&format!("{files} is changed"), RECOVERY, || interrupted().is_some());
    println!("  {hosts:?} lose power amid a {}", interrupted().unwrap());
    for &host in hosts {
        service.supervisor.process(host).kill();
        let is_torn = service.random().below(4) > 0;
        volume(service, host).restart(if is_torn { Crash::PowerTorn } else { Crash::PowerNothing });
    }
    service.supervisor.start(hosts);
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
