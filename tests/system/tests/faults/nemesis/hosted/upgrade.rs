//! An upgrade from a release that is taken back after its first node, a whole one that is rolled
//! back too, and a third that stays. The callers go on throughout.

use std::time::Duration;

use telegraph_test_support::{PATIENCE, wait_until};

use super::operator::Attempt::Whole;
use super::program::{Build, is_on_sqlite};
use super::service::{Disks, Service};
use crate::nemesis::faults;
use crate::nemesis::target::{NODES, Target as _};

pub(crate) fn run(seed: u64, pause: Duration) {
    let mut service = Service::of(Build::Release, Disks::Ext4, seed, pause);
    // The release leaves a snapshot, and a log behind it.
    service.await_writes(75);
    let first = service.draw(&NODES);
    replace(&mut service, first, Build::Present, Service::stop);
    service.await_writes(75);
    replace(&mut service, first, Build::Release, crash);

    // On SQLite, the first write after the last node's upgrade ends the way back.
    let mut hosts = service.shuffled().to_vec();
    hosts.truncate(NODES.len() - usize::from(is_on_sqlite()));
    roll(&mut service, &hosts, Build::Present);
    hosts.reverse();
    roll(&mut service, &hosts, Build::Release);

    let hosts = service.shuffled();
    roll(&mut service, &hosts, Build::Present);
    with_retry(&mut service, |service| _ = faults::kill(service, &NODES));
    if is_on_sqlite() {
        // A member whose rows differed from the others' would be fenced by this.
        wait_until("all members have the same rows", PATIENCE, || {
            service.order(hosts[0], "compare", &[Whole])
        });
    }
    service.finish();
}

/// Gives these nodes another build.
fn roll(service: &mut Service, hosts: &[u8], build: Build) {
    for (turn, &host) in hosts.iter().enumerate() {
        replace(service, host, build, if turn % 2 == 0 { Service::stop } else { crash });
        // All others still have the other build, so the snapshot comes from that one.
        if turn == 0 {
            with_retry(service, |service| service.catch_up_by_snapshot(host));
        }
    }
}

/// Gives a node another build. It leads before and after its restart.
fn replace(service: &mut Service, host: u8, build: Build, end: fn(&mut Service, u8)) {
    println!("node {host} changes to {build:?}");
    lead(service, host);
    with_retry(service, |service| {
        end(service, host);
        service.await_majority();
        *service.supervisor.process(host) = service.program.server(host, build);
        service.start(host);
        lead(service, host);
    });
}

fn crash(service: &mut Service, host: u8) {
    service.crash(&[host]);
}

/// Repeats a write from before a step after it, and checks that no node has lost or doubled any.
fn with_retry(service: &mut Service, step: impl FnOnce(&mut Service)) {
    let (_, number) = service.read_all(NODES[0]).pop_last().unwrap();
    step(service);
    service.await_recovery();
    let since = service.history().now();
    service.callers.repeat(number);
    service.until("the retry is answered", |service| {
        let record = service.callers.record();
        let mut writes =
            record.answers.iter().filter(|it| it.written.is_some() && it.ended >= since);
        writes.any(|it| it.tail.values().any(|sent| *sent == number)).then_some(())
    });
    service.audit();
}

fn lead(service: &mut Service, host: u8) {
    let leads = |service: &Service| service.view(host).is_some_and(|it| it.leads);
    wait_until(&format!("node {host} leads"), PATIENCE, || {
        service.supervisor.look();
        if !leads(service) {
            service.order(host, &format!("transfer node-{host}"), &[Whole]);
        }
        leads(service)
    });
}
