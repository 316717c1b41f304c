//! Situations in which the operator acts. Each begins and ends with five voters, and its result is
//! the time of the repair.
//!
//! The operator does not do what no program can notice. Five empty nodes never run together, and
//! once nodes run again after a disaster, the cluster that most of them are in is kept.

use std::time::{Duration, Instant};

use telegraph_test_support::{UNSETTLED, retry_command};

use super::callers::View;
use super::deployments;
use super::operator::Attempt::{Killed, Whole};
use super::program::SPARE;
use super::rehearsal;
use super::service::Service;
use crate::nemesis::faults::Fault;
use crate::nemesis::firewall::{self, Rule};
use crate::nemesis::supervisor::RETIRED;
use crate::nemesis::target::{NODES, Target as _};

/// Name of the incident that needs an archived log.
pub(crate) const REHEARSAL: &str = "rehearsal";

pub(crate) const INCIDENTS: &[Fault<Service>] = &[
    ("backups", back_up_around_an_outage),
    ("restore-beside-cluster", restore_beside_cluster),
    ("member-changes", change_members),
    ("accept-clock", accept_clock),
    ("changed-apply", |service| {
        deployments::change_apply(service);
        repair(service)
    }),
    ("changed-empty-node", |service| {
        deployments::change_empty_node(service);
        repair(service)
    }),
    ("lost-directories", |service| {
        deployments::lose_directories(service);
        repair(service)
    }),
    ("disaster-restore", |service| disaster(service, restore_somewhere)),
    ("disaster-recover", |service| disaster(service, recover_somewhere)),
    (REHEARSAL, |service| {
        rehearsal::rehearse(service);
        repair(service)
    }),
];

/// Backs up a running node, a stopped one, one that has crashed right after the last write, and one
/// that has started again without a quorum.
fn back_up_around_an_outage(service: &mut Service) -> Duration {
    let back_up = |service: &mut Service, host| {
        let mut attempts = service.attempts();
        attempts.push(Whole);
        assert!(service.back_up(host, &attempts), "node {host} gives no backup");
    };
    let [running, stopped, crashed, alone, _] = service.shuffled();
    back_up(service, running);
    service.stop(stopped);
    let quiet = service.callers.pause(&NODES);
    service.until("a last write", |it| it.append(crashed).then_some(()));
    service.read_all(crashed);
    service.read_all(alone);
    service.crash(&NODES);
    drop(quiet);
    back_up(service, stopped);
    back_up(service, crashed);
    service.start(alone);
    back_up(service, alone);
    repair(service)
}

fn ensure_backup(service: &mut Service) {
    let host = service.draw(&NODES);
    assert!(!service.backups.is_empty() || service.back_up(host, &[Whole]));
}

/// One node loses its disk and is restored, and another one is stopped and recovered. Half of the
/// time, a partition hides the other three from the commands.
fn restore_beside_cluster(service: &mut Service) -> Duration {
    ensure_backup(service);
    let [restored, recovered, ..] = service.shuffled();
    let minority = [restored, recovered];
    let is_hidden = service.random().coin();
    if is_hidden {
        println!("  {minority:?} are cut off");
        let is_cut = |from, to| minority.contains(&from) != minority.contains(&to);
        firewall::set(&NODES, Rule::ResetCalls, is_cut);
    }
    service.wipe(restored);
    service.stop(recovered);
    let backup = service.any_backup();
    let mut is_done = service.restore(restored, &backup, &[Whole]);
    let attempts = service.attempts();
    is_done |= service.recover(recovered, &attempts);
    minority.iter().for_each(|host| service.start(*host));
    tempt(service, &minority);
    service.await_majority();
    service.check();
    assert!(is_hidden || !is_done, "a cluster was created beside one that answers");
    if is_hidden {
        firewall::heal(&NODES);
    }
    fumble(service, 2);
    repair(service)
}

/// Offers a write to each node that was restored or recovered, once it leads.
fn tempt(service: &mut Service, hosts: &[u8]) {
    for &host in hosts {
        let is_new = |it: View| it.member.id == 1 && it.member.cluster != service.cluster;
        if service.view(host).is_some_and(is_new) {
            service.read_all(host);
            service.append(host);
        }
    }
}

fn fumble(service: &mut Service, times: usize) {
    for _ in 0..times {
        let host = service.draw(&NODES);
        service.fumble(host);
    }
}

/// Changes members and leader in any order, while there is a standby and one node is in trouble.
/// The supervisor starts a removed node again with an empty directory.
fn change_members(service: &mut Service) -> Duration {
    let hosts = [&NODES[..], &[SPARE]].concat();
    service.start(SPARE);
    service.read_all(SPARE);
    hosts.iter().for_each(|host| service.supervisor.expect_exit(*host, RETIRED));
    let troubled = service.draw(&NODES);
    let trouble = service.draw(&["crash", "wipe", "partition"]);
    match trouble {
        "crash" => service.crash(&[troubled]),
        "wipe" => {
            service.wipe(troubled);
            service.start(troubled);
        }
        _ => {
            println!("  {troubled} is cut off");
            firewall::set(&hosts, Rule::Drop, |from, to| from == troubled || to == troubled);
        }
    }
    let [first, second, third, fourth] = [(); 4].map(|()| service.draw(&hosts));
    let mut changes = [
        format!("member remove node-{first}"),
        format!("member replace node-{second} node-{}", service.draw(&[SPARE, SPARE, first])),
        format!("member promote node-{}", service.draw(&[SPARE, SPARE, third])),
        format!("transfer node-{fourth}"),
    ];
    changes.sort_by_cached_key(|_| service.random().number());
    let mut given_up = Instant::now();
    for change in changes {
        let host = service.draw(&hosts);
        given_up = service.change(host, &change);
        if service.random().below(4) == 0 {
            let leader = service.leader().unwrap_or(SPARE);
            service.crash(&[leader]);
            service.start(leader);
        }
    }
    if trouble == "partition" {
        firewall::heal(&hosts);
    }
    service.start(troubled);
    service.wait("no change is pending", |_| Instant::now() > given_up);
    dismiss_spare(service);
    repair(service)
}

fn dismiss_spare(service: &mut Service) {
    service.await_recovery();
    service.until("enough voters", |service| {
        let views = Vec::from_iter((1..=SPARE).filter_map(|host| service.view(host)));
        let leader = views.iter().find(|it| it.leads && !it.is_changing)?;
        let voters = views.iter().filter(|it| leader.voters.contains(&it.member.id));
        (voters.count() >= NODES.len()).then_some(())
    });
    service.read_all(SPARE);
    let spare = service.until("the standby answers", |it| it.view(SPARE)).member.id;
    service.wipe(SPARE);
    let remove = format!("member remove {spare}");
    // The supervisor may just be starting that node again.
    let transient = [&UNSETTLED[..], &["exit status: 3\n", "exit status: 69\n"]].concat();
    let removed = retry_command(&transient, || {
        service.supervisor.look();
        service.program.run(1, "", &remove)
    });
    assert!(removed.status.success(), "{removed:?}");
}

/// All clocks jump by two hours, which is less than an idempotency key lasts, and later back.
fn accept_clock(service: &mut Service) -> Duration {
    const JUMP: i64 = 7200;
    let before = service.until("the time", |it| it.view(1)).clock;
    let set = |service: &mut Service, hosts: &[u8], seconds| {
        hosts.iter().for_each(|host| service.clock(*host).set(seconds));
        for &host in hosts {
            let has_jumped = |it: &View| (it.clock - before - seconds).abs() < JUMP / 2;
            service.until("the clock jumps", |it| it.view(host).filter(has_jumped));
        }
    };
    // The first command comes too early, when only a minority has the new time.
    for hosts in service.shuffled().rchunks(3).rev() {
        set(service, hosts, JUMP);
        service.await_majority();
        let attempts = service.attempts();
        service.order(hosts[0], "accept-clock --yes", &attempts);
    }
    set(service, &NODES, 0);
    repair(service)
}

/// All nodes go down, and some lose their disks. The operator creates a new cluster on up to three
/// of them, even if the old one could return, and then starts whatever is there.
fn disaster(service: &mut Service, create: fn(&mut Service, u8)) -> Duration {
    ensure_backup(service);
    let hosts = service.shuffled();
    // The log of this one is behind.
    let early = service.draw(&NODES);
    service.stop(early);
    service.await_majority();
    service.crash(&NODES);
    let lost = service.draw(&[0, 2, 3, 4]);
    hosts.iter().rev().take(lost).for_each(|host| service.wipe(*host));
    create(service, hosts[0]);
    for &host in &hosts[1..service.draw(&[1, 2, 3])] {
        let attempts = service.attempts();
        if service.random().coin() {
            service.recover(host, &attempts);
        } else {
            service.wipe(host);
            let backup = service.any_backup();
            service.restore(host, &backup, &attempts);
        }
    }
    fumble(service, 2);
    // A stray recovery may have been killed there.
    if service.unfinished.contains(&hosts[0]) {
        assert!(service.recover(hosts[0], &[Whole]), "a recovery cannot be repeated");
    }
    service.shuffled().into_iter().for_each(|host| service.start(host));
    tempt(service, &NODES);
    fumble(service, 1);
    service.linger(0, 1500);
    keep_largest_cluster(service);
    repair(service)
}

/// Restores a node, after an attempt that is killed and whose remains are used.
fn restore_somewhere(service: &mut Service, host: u8) {
    let backup = service.any_backup();
    service.restore(host, &backup, &[Whole]);
    service.wipe(host);
    let killed = Killed(service.random().number());
    service.restore(host, &backup, &[killed]);
    use_remains(service, host);
    if !service.restore(host, &backup, &[Whole]) {
        service.wipe(host);
        assert!(service.restore(host, &backup, &[Whole]), "a restore by the manual fails");
    }
}

/// Recovers a node, after attempts that are killed and whose remains are used.
fn recover_somewhere(service: &mut Service, host: u8) {
    for _ in 0..2 {
        let killed = Killed(service.random().number());
        service.recover(host, &[killed]);
        use_remains(service, host);
    }
    assert!(service.recover(host, &[Whole]), "a recovery cannot be repeated");
}

/// Takes a killed command for finished.
fn use_remains(service: &mut Service, host: u8) {
    if service.random().coin() {
        service.back_up(host, &[Whole]);
    }
    service.start(host);
    tempt(service, &[host]);
    service.crash(&[host]);
}

/// Only a cluster with three of the nodes may have acknowledged writes, so giving up the others
/// must lose none. All are killed first, also those that are just joining.
fn keep_largest_cluster(service: &mut Service) {
    let running = Vec::from_iter(NODES.into_iter().filter(|it| service.supervisor.runs(*it)));
    service.crash(&NODES);
    let members = Vec::from_iter(running.iter().filter_map(|host| service.stored(*host)));
    let size = |cluster: &String| members.iter().filter(|it| it.cluster == *cluster).count();
    if size(&service.cluster) <= NODES.len() / 2 {
        let founders = members.iter().filter(|it| it.id == 1 && it.cluster != service.cluster);
        service.cluster = founders.map(|it| it.cluster.clone()).max_by_key(size).unwrap();
    }
}

/// Empties the nodes that are not in the cluster to keep, and starts all.
fn repair(service: &mut Service) -> Duration {
    let begun = Instant::now();
    service.check();
    for host in NODES {
        if service.view(host).is_none_or(|it| it.member.cluster != service.cluster) {
            service.crash(&[host]);
            let is_kept = service.stored(host).is_some_and(|it| it.cluster == service.cluster);
            if !is_kept || service.unfinished.contains(&host) {
                service.wipe(host);
            }
        }
    }
    service.shuffled().into_iter().for_each(|host| service.start(host));
    service.await_voters();
    service.audit();
    begun.elapsed()
}
