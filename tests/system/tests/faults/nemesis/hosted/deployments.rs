//! Deployments that would change what was acknowledged: a changed `apply`, and wrong directories.

use std::fs;
use std::path::Path;

use telegraph_test_support::eventually;

use super::operator::Attempt::Whole;
use super::program::Build;
use super::service::Service;
use crate::nemesis::supervisor::FAILED;
use crate::nemesis::target::{NODES, Target as _};

const TABLES: &str = "tables.redb";

fn times_logged(service: &Service, host: u8, words: &str) -> usize {
    fs::read_to_string(service.log(host)).unwrap().matches(words).count()
}

/// A node that has commands to replay gets the changed build, and then its own again.
pub(super) fn change_apply(service: &mut Service) {
    const REFUSAL: &str = "but this build answers";
    let host = service.draw(&NODES);

    // No further snapshot is due before the last write.
    let quiet = service.callers.pause(&NODES);
    let snapshot = format!("backup {}.snapshot --snapshot", service.random().number());
    assert!(service.order(host, &snapshot, &[Whole]));
    service.until("a last write", |it| it.append(host).then_some(()));
    service.read_all(host);
    let tables = service.program.data(host).join(TABLES);
    if !tables.exists() {
        service.stop(host);
    } else if service.random().coin() {
        service.crash(&[host]);
    } else {
        service.stop(host);
        fs::remove_file(tables).unwrap();
    }
    drop(quiet);

    println!("  {host}: a changed apply");
    let refusals = times_logged(service, host, REFUSAL);
    let mut changed = service.program.server(host, Build::Changed);
    changed.start();
    let status = eventually("the changed build is refused", || {
        if service.view(host).is_some() {
            service.read_all(host);
            service.check();
        }
        changed.ended()
    });
    assert_eq!(status.code(), Some(FAILED));
    assert!(times_logged(service, host, REFUSAL) > refusals);
    service.start(host);
}

/// A node loses its disk, and returns with the changed build. It has no replies to be refused for,
/// so it must get the state without a replay. It then gets its own build again.
pub(super) fn change_empty_node(service: &mut Service) {
    let leader = service.until("a leader", Service::leader);
    let host = service.shuffled().into_iter().find(|host| *host != leader).unwrap();

    // The last write is in no snapshot. A later one would be doubled, as a rollout cannot prevent.
    let quiet = service.callers.pause(&NODES);
    let snapshot = format!("backup {}.snapshot --snapshot", service.random().number());
    assert!(service.order(leader, &snapshot, &[Whole]));
    service.until("a last write", |it| it.append(leader).then_some(()));
    service.wipe(host);

    println!("  {host}: a changed apply, and no data");
    let mut changed = service.program.server(host, Build::Changed);
    changed.start();
    service.read_all(host);
    service.check();
    assert!(changed.terminate().success());
    drop(quiet);
    service.start(host);
}

/// All nodes start with their tables, but without the rest of their directories. The operator then
/// finds all directories but one or two.
pub(super) fn lose_directories(service: &mut Service) {
    const VETO: &str = "would erase that data";
    let hosts = service.shuffled();
    let directories = hosts.map(|host| service.program.data(host));
    // A service in memory has no store to keep.
    if !directories[0].join(TABLES).exists() {
        return;
    }

    // A clean stop flushes the tables.
    service.audit();
    hosts.into_iter().for_each(|host| service.stop(host));
    for data in &directories {
        fs::rename(data, data.with_extension("aside")).unwrap();
        fs::create_dir(data).unwrap();
        move_tables(&data.with_extension("aside"), data);
    }
    println!("  all directories are lost");
    let vetoes = hosts.map(|host| (host, times_logged(service, host, VETO)));
    hosts.into_iter().for_each(|host| service.start(host));
    service.until("all nodes refuse to form a cluster", |service| {
        service.check();
        vetoes
            .iter()
            .all(|(host, before)| times_logged(service, *host, VETO) > *before)
            .then_some(())
    });

    service.crash(&NODES);
    let (lost, found) = directories.split_at(service.draw(&[1, 2]));
    for data in lost {
        fs::remove_dir_all(data.with_extension("aside")).unwrap();
    }
    for data in found {
        move_tables(data, &data.with_extension("aside"));
        fs::remove_dir_all(data).unwrap();
        fs::rename(data.with_extension("aside"), data).unwrap();
    }
    hosts.into_iter().for_each(|host| service.start(host));
    service.await_voters();
}

fn move_tables(from: &Path, to: &Path) {
    fs::rename(from.join(TABLES), to.join(TABLES)).unwrap();
}
