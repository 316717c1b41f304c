//! A release beside the present code. `mixed.sh` builds the release and runs these tests.
//!
//! A case for clients is a script (`site.rs`) for [`in_every_mix`].

mod host;
mod keys;
mod overload;
mod reach;
mod rollback;
mod sqlite;
mod tables;
mod typed;

use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicBool, Ordering};

use identity_store::IdentityStore;
use telegraph_service::testing::{
    PATIENCE, Process, UNSETTLED, retry_command, shown, text, wait_until,
};
use telegraph_system_tests::registrar::register_until;
use telegraph_system_tests::views;

use crate::site::Site;
use crate::site::programs::Programs::{self, New, Old};

#[test]
#[ignore = "needs a release: mixed.sh"]
fn texts_receipts_and_edits_pass_between_releases() {
    in_every_mix(|site| {
        site.play(
            r#"alice send bob 'café at five'
            bob read alice --peek => "text":"café at five"
            alice status #five => "stage":"delivered"
            bob read alice
            alice status #five => "stage":"read"
            alice edit #five 'café at six'
            bob read alice => "text":"café at six"
            bob react #six 👍
            alice read bob => "their_reaction":"👍"
            bob killed
            alice send bob later --wait pending
            bob online
            alice status #later => "stage":"delivered"
            bob read alice => "text":"later""#,
        );
    });
}

#[test]
#[ignore = "needs a release: mixed.sh"]
fn a_timer_follows_to_a_new_device_between_releases() {
    in_every_mix(|site| {
        site.clients.insert("bob/new", site.clients["bob"]);
        site.play(
            r#"alice timer bob 1h
            bob conversations => "timer_seconds":3600
            bob offline
            bob/new login bob
            bob/new online
            alice send bob again
            bob/new contacts => "timer_seconds":3600"#,
        );
    });
}

#[test]
#[ignore = "needs a release: mixed.sh"]
fn a_new_device_writes_first_and_is_answered_between_releases() {
    in_every_mix(|site| {
        site.clients.insert("bob/new", site.clients["bob"]);
        site.play(
            r#"bob offline
            bob/new login bob
            bob/new online
            bob/new send alice moved
            alice read bob => "text":"moved"
            alice send bob noted
            bob/new read alice => "text":"noted""#,
        );
    });
}

#[test]
#[ignore = "needs a release: mixed.sh"]
fn a_release_imports_an_export_with_an_undelivered_deletion() {
    with_contacts(New, [New, Old], |site| {
        site.clients.insert("alice/old", Old);
        fs::write(site.root.join("secret"), "another long secret 5c1e\n").unwrap();
        site.play(
            "alice send bob regretted
            alice send bob kept
            bob offline
            alice delete #regretted --for-both
            alice export ~/export --passphrase-file ~/secret
            alice offline
            alice/old login alice
            alice/old import ~/export --passphrase-file ~/secret",
        );
        let history = site.ask("alice/old read bob --peek");
        let messages = history["messages"].as_array().unwrap();
        let texts: Vec<&str> = messages.iter().map(|it| it["text"].as_str().unwrap()).collect();
        assert_eq!(texts, ["hello", "welcome", "", "kept"]);
        assert_eq!(messages[2]["content"], "deleted");
    });
}

#[test]
#[ignore = "needs a release: mixed.sh"]
fn a_file_passes_between_releases() {
    let content: Vec<u8> = (0..600_000_u32).flat_map(u32::to_le_bytes).collect();
    in_every_mix(|site| {
        fs::write(site.root.join("sent"), &content).unwrap();
        site.play(
            "alice files send bob ~/sent --caption numbers
            bob files accept #numbers
            bob files save #numbers ~/received",
        );
        assert!(fs::read(site.root.join("received")).unwrap() == content);
    });
}

#[test]
#[ignore = "needs a release: mixed.sh"]
fn managers_are_upgraded_and_rolled_back_one_by_one_under_load() {
    with_contacts(Old, [Old, New], |site| {
        let mut accounts = Vec::new();
        for (step, programs) in [[New; 3], [Old; 3], [New; 3]].concat().into_iter().enumerate() {
            let number = step % 3 + 1;
            lead(site, number);
            let mut old = site.system.managers.remove(number - 1);
            let mut new = site.manager(number, programs, &[]);
            accounts.extend(under_load(site, &format!("replace{step}"), || {
                // A leader hands over, or else is lost without warning.
                match number {
                    2 => old.kill(),
                    _ => assert!(old.terminate().success()),
                }
                // More than the log keeps, so that the new manager needs a snapshot.
                let prefix = format!("away{step}");
                let missed = register_until(&site.system, &prefix, 80, &AtomicBool::new(false));
                assert_eq!(missed.len(), 80);
                new.start();
                wait_until("the new manager is ready", PATIENCE, || {
                    new.assert_running();
                    site.system.is_ready(number - 1)
                });
                missed
            }));
            site.system.managers.insert(number - 1, new);
            // The replaced manager leads, and then the one that is next to be replaced.
            for leader in [number, number % 3 + 1] {
                let name = format!("step{step}-leader{leader}");
                accounts.extend(under_load(site, &name, || {
                    lead(site, leader);
                    site.ask(&format!("{name} register {name}"));
                    vec![name.clone()]
                }));
                site.play(&format!(
                    "alice peers => bob
                    bob peers => alice
                    alice send bob {name}
                    bob read => {name}"
                ));
            }
        }
        site.play("alice offline \n bob offline");
        accounts.extend(["alice", "bob"].map(String::from));
        views::check(&mut site.system, &accounts);
        // The views are equal and lack nothing, so the counts of one show any surplus.
        let (_store, view) =
            IdentityStore::open(&site.system.data(1).join("view"), [0; 16]).unwrap();
        assert_eq!(view.usernames(None, accounts.len() + 1).unwrap().len(), accounts.len());
        assert_eq!(view.key_log(0, 0).unwrap().unwrap().size, accounts.len() as u64);
    });
}

#[test]
#[ignore = "needs a release: mixed.sh"]
fn a_snapshot_passes_between_releases() {
    for mix in [[Old, Old, New], [New, New, Old]] {
        let root = tempfile::tempdir().unwrap();
        let mut site = Site::prepare(root.path(), New);
        site.system.managers = (1..=3).map(|it| site.manager(it, mix[it - 1], &[])).collect();
        site.system.managers.iter_mut().for_each(Process::start);
        (0..3).for_each(|index| site.system.await_manager(index));
        let mut accounts = Vec::new();
        // The log is purged in the background, so one absence may not suffice.
        wait_until(&format!("the last of {mix:?} installs a snapshot"), PATIENCE, || {
            site.system.managers[2].kill();
            let prefix = format!("away{}", accounts.len());
            let missed = register_until(&site.system, &prefix, 200, &AtomicBool::new(false));
            assert_eq!(missed.len(), 200);
            accounts.extend(missed);
            site.system.managers[2].start();
            site.system.await_manager(2);
            lead(&site, 3);
            let log = fs::read_to_string(site.system.log("manager-3")).unwrap();
            log.contains("a snapshot was installed")
        });
        // The check opens the views with the present code, and may restart the managers.
        for manager in &mut site.system.managers {
            assert!(manager.terminate().success());
        }
        site.start(&[]);
        views::check(&mut site.system, &accounts);
    }
}

#[test]
#[ignore = "needs a release: mixed.sh"]
fn a_manager_that_follows_a_release_is_ready_only_with_all_accounts() {
    let root = tempfile::tempdir().unwrap();
    let mut site = Site::prepare(root.path(), New);
    site.system.managers =
        (1..).zip([Old, Old, New]).map(|(number, of)| site.manager(number, of, &[])).collect();
    site.system.managers.iter_mut().for_each(Process::start);
    (0..3).for_each(|index| site.system.await_manager(index));
    site.system.managers[2].kill();
    let missed = register_until(&site.system, "away", 200, &AtomicBool::new(false));

    site.system.managers[2].start();
    wait_until("the manager is ready", PATIENCE, || site.system.is_ready(2));
    // Only this manager's own state can answer now.
    site.system.managers[..2].iter_mut().for_each(Process::kill);
    let data = site.system.data(3);
    let status = New.run("telegraph-manager", &["status", "--data-dir", text(&data)]);
    assert!(shown(&status).contains(&format!("accounts  {},", missed.len())), "{}", shown(&status));
}

/// Runs a case with an old alice and a new bob, and the reverse, at old and at new managers.
fn in_every_mix(case: impl Fn(&mut Site)) {
    for managers in [Old, New] {
        with_contacts(managers, [Old, New], &case);
        with_contacts(managers, [New, Old], &case);
    }
}

/// Runs a case in which alice and bob are online and have accepted each other.
#[allow(clippy::print_stdout, reason = "the output of a failed test names the mix")]
fn with_contacts(managers: Programs, [alice, bob]: [Programs; 2], case: impl Fn(&mut Site)) {
    println!("managers: {managers:?}, alice: {alice:?}, bob: {bob:?}");
    let root = tempfile::tempdir().unwrap();
    let mut site = Site::prepare(root.path(), managers);
    site.clients.extend([("alice", alice), ("bob", bob)]);
    site.start(&[]);
    site.play(
        "alice register alice
        bob register bob
        alice online
        bob online
        alice send bob hello
        bob requests => alice
        bob send alice welcome",
    );
    case(&mut site);
}

/// Registers accounts without pause, from before `work` until after it. Every registration must be
/// acknowledged. Returns their names, with those that `work` returns.
fn under_load(site: &Site, prefix: &str, work: impl FnOnce() -> Vec<String>) -> Vec<String> {
    let [has_begun, is_done, has_failed] = [false; 3].map(AtomicBool::new);
    std::thread::scope(|scope| {
        let load = scope.spawn(|| {
            let (mut acknowledged, mut is_last) = (Vec::<String>::new(), false);
            while !is_last {
                is_last = is_done.load(Ordering::Relaxed);
                let prefix = format!("{prefix}-{}", acknowledged.len());
                let names = register_until(&site.system, &prefix, 10, &has_failed);
                has_begun.store(true, Ordering::Relaxed);
                assert_eq!(names.len(), 10, "no registration fails: {names:?}");
                acknowledged.extend(names);
            }
            acknowledged
        });
        let worked = catch_unwind(AssertUnwindSafe(|| {
            wait_until("the load has begun", PATIENCE, || has_begun.load(Ordering::Relaxed));
            work()
        }));
        has_failed.store(worked.is_err(), Ordering::Relaxed);
        is_done.store(true, Ordering::Relaxed);
        let worked = worked.unwrap_or_else(|panic| resume_unwind(panic));
        [worked, load.join().unwrap()].concat()
    })
}

/// Makes a manager the leader, and waits until all follow it.
fn lead(site: &Site, leader: usize) {
    let (name, data) = (leader.to_string(), site.system.data(leader));
    wait_until(&format!("manager {leader} leads"), PATIENCE, || {
        let transfer = ["transfer", &name, "--data-dir", text(&data)];
        let done = retry_command(&UNSETTLED, || New.run("telegraph-manager", &transfer));
        assert!(done.status.success(), "{}", shown(&done));
        (1..=3).all(|number| site.rest(number, "/cluster", "", None)["content"]["leader"] == leader)
    });
}
