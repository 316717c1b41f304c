//! Commands of an operator: a power loss undoes none that has succeeded, and one that it
//! interrupts can be repeated.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use raft_core_base::disk::sim::Crash;
use raft_core_base::disk::{Disk as _, RealDisk, replace};
use telegraph_service::testing::{System, machine, run, shown, succeed, text};

use super::first_use::sweep;
use super::mount::Mount;

#[test]
#[ignore = "needs FUSE"]
fn certificates_are_durable() {
    let root = tempfile::tempdir().unwrap();
    let (mount, certs) = (Mount::new(root.path(), 1), root.path().join("unsynced/new/certs"));
    fs::create_dir(root.path().join("unsynced")).unwrap();
    for step in ["init", "rotate", "rotate", "rotate"] {
        assert_durable(&mount, root.path(), &["certs", step, "--dir", text(&certs)]);
    }
}

#[test]
#[ignore = "needs FUSE"]
fn backups_recoveries_and_restores_are_durable() {
    let root = tempfile::tempdir().unwrap();
    let volume = machine(root.path(), "manager-1");
    let (mount, backup) = (Mount::new(&volume, 1), volume.join("backup"));
    let mut system = System::prepare(root.path(), 1);
    system.managers[0].start();
    assert!(system.register("carol"));
    system.managers[0].kill();
    mount.volume().restart(Crash::PowerNothing);
    let (data, serve) = (system.data(1), system.manager_arguments(1));
    let settings: Vec<&str> = serve[1..].iter().map(String::as_str).collect();
    assert_durable(&mount, &volume, &["backup", text(&backup), "--data-dir", text(&data)]);
    assert_durable(&mount, &volume, &[&["recover", "--accept-loss"], &*settings].concat());
    fs::remove_dir_all(&data).unwrap();
    assert_durable(&mount, &volume, &[&["restore", text(&backup)], &*settings].concat());
}

#[test]
#[ignore = "needs FUSE"]
fn an_interrupted_authority_is_completed() {
    let root = tempfile::tempdir().unwrap();
    let init = ["certs", "init", "--if-missing", "--dir", text(root.path())];
    sweep(root.path(), "/ca", |_, _, restart| {
        run("telegraph-manager", &init);
        restart();
        succeed("telegraph-manager", &init);
        succeed("telegraph-manager", &["certs", "renew", "--dir", text(root.path())]);
    });
}

#[test]
#[ignore = "needs FUSE"]
fn an_interrupted_recovery_is_completed() {
    let root = tempfile::tempdir().unwrap();
    let mut system = System::prepare(root.path(), 1);
    system.managers[0].start();
    assert!(system.register("carol"));
    system.managers[0].kill();
    let (old, serve) = (files(&system.data(1)), system.manager_arguments(1));
    let mut recover = vec!["recover", "--accept-loss"];
    recover.extend(serve[1..].iter().map(String::as_str));
    sweep(&machine(root.path(), "manager-1"), "/", |_, mount, restart| {
        let trap = mount.volume().trap.take();
        for (path, bytes) in &old {
            RealDisk.create_dir(path.parent().unwrap()).unwrap();
            replace(&RealDisk, path, bytes).unwrap();
        }
        mount.volume().trap = trap;
        run("telegraph-manager", &recover);
        restart();
        succeed("telegraph-manager", &recover);
        system.managers[0].start();
        system.await_manager(0);
        let login = system.command("carol", &["login"]);
        assert!(login.status.success(), "{}", shown(&login));
        system.managers[0].kill();
    });
}

fn assert_durable(mount: &Mount, at: &Path, arguments: &[&str]) {
    succeed("telegraph-manager", arguments);
    let written = files(at);
    mount.volume().restart(Crash::PowerNothing);
    let left = files(at);
    for (path, bytes) in written {
        assert!(left.get(&path) == Some(&bytes), "{arguments:?} has not synced {path:?}");
    }
}

/// Returns the files below a path that have a content.
fn files(path: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    match (fs::read_dir(path), fs::read(path)) {
        (Ok(entries), _) => entries.flat_map(|entry| files(&entry.unwrap().path())).collect(),
        (_, Ok(bytes)) if !bytes.is_empty() => [(path.to_owned(), bytes)].into(),
        _ => BTreeMap::new(),
    }
}
