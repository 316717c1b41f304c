//! Data that the programs of each release have written opens whole, and can be written on.
//!
//! `releases/COMMIT/stored` holds the data as archives, and as JSON the answers that the release
//! gave to questions about it. The present programs get a copy, new ports, new certificates and the
//! same questions. The data is dated a century ahead, so its sessions and timers are still running.

mod browser;
mod credentials;
mod database;
mod formats;
mod grown_keys;
pub(crate) mod host;
mod keys;
pub(crate) mod ledger;
mod levels;
mod library;
pub(crate) mod members;
mod migrations;
mod record;
mod records;
pub(crate) mod remote;
mod retries;
pub(crate) mod sqlite;
mod story;

use std::fs;

use identity_store::IdentityStore;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use telegraph_proto::account::Username;
use telegraph_proto::key_log::entry;
use telegraph_proto::rest::Base64;
use telegraph_sdk::internal::profile::Profile;
use telegraph_service::testing::{PATIENCE, Process, eventually, shown, wait_until};

use crate::site::Site;
use crate::site::programs::Programs::New;
use crate::stored::members::{Kind, Members};
use crate::stored::records::{Records, for_each_release, for_each_release_with};

#[test]
fn managers_profiles_and_archives_open_whole() {
    with_each_site(|records, site| {
        let saved = Profile::open(&site.system.profile("alice")).unwrap().authority(None).unwrap();
        assert_eq!(saved, Some(fs::read(site.root.join("authority.pem")).unwrap()));
        site.start(&[]);
        records.compare("profiles", |question| answer(site, question));
        check_accounts(records, site);
        if records.has_clocks() {
            check_saved_clock(site);
        }
        site.finish_upgrade();
        site.play(
            r#"bob online
            alice online
            alice status #waiting => "stage":"delivered"
            bob send alice upgraded
            alice read bob => "text":"upgraded"
            bob status #upgraded => "stage":"read"
            bob status #unseen => "stage":"read"
            alice search café => second line
            alice killed
            bob killed
            carol recover --code-file ~/carol.code --new-password-file ~/secret
            carol read --password-file ~/secret => from a stranger"#,
        );
        let history = site.ask("bob read alice").to_string();
        assert_eq!(history.matches("waiting in the outbox").count(), 1, "{history}");
        assert!(!history.contains(r#""gap":true"#), "{history}");
        if site.root.join("alice.backup").exists() {
            records.compare("archives", |question| answer(site, question));
        }
        check_key_log(site);
    });
}

#[test]
fn managers_without_their_view_read_snapshot_and_log() {
    with_each_site(|records, site| {
        remove_views(site);
        site.start(&[]);
        check_accounts(records, site);
        assert!(site.system.managers[2].terminate().success());
        let (_store, view) =
            IdentityStore::open(&site.system.data(3).join("view"), [0; 16]).unwrap();
        records.compare("addresses", |name| {
            let account = view.account_by_name(&Username::parse(name).unwrap()).unwrap().unwrap();
            json!(Base64::statement(&account.address.unwrap()))
        });
    });
}

#[test]
fn a_backup_of_managers_is_restored_whole() {
    with_each_site(|records, site| {
        restore_managers(site);
        site.start(&[]);
        check_accounts(records, site);
    });
}

#[test]
fn members_open_whole() {
    for kind in [Kind::Typed, Kind::Kv, Kind::Packed, Kind::Tables] {
        for_each_release_with(kind.name(), |records| check_members(records, kind, |_| {}));
    }
}

#[test]
fn a_backup_of_members_is_restored_whole() {
    for kind in [Kind::Typed, Kind::Kv, Kind::Packed, Kind::Tables] {
        for_each_release_with(kind.name(), |records| {
            check_members(records, kind, Members::restore)
        });
    }
}

#[test]
fn stores_outlast_the_loss_of_their_directories_and_follow_a_restore() {
    for_each_release_with("kv", |records| {
        let root = records.unpack("kv");
        let mut members = Members::prepare(root.path(), Kind::Kv, New);
        (1..=3).for_each(|id| fs::remove_dir_all(members.data(id)).unwrap());
        members.start(members::NEVER);
        wait_until("no cluster is formed", PATIENCE, || {
            members.processes.iter_mut().for_each(Process::assert_running);
            members.processes.iter().all(|it| it.log().contains("would erase that data"))
        });

        members.processes.clear();
        (1..=3).for_each(|id| fs::remove_dir_all(members.data(id)).unwrap());
        members.restore_directories();
        members.start(members::NEVER);
        records.compare("kv", |question| members.ask(question));
    });
}

#[test]
fn a_member_without_its_store_reads_snapshot_and_log() {
    for (kind, store) in [
        (Kind::Recycled, "1/pairs.redb"),
        (Kind::Packed, "1/pairs.redb"),
        (Kind::Tables, "1/raft/tables.redb"),
    ] {
        for_each_release_with(kind.name(), |records| {
            check_members(records, kind, |it| fs::remove_file(it.root.join(store)).unwrap());
        });
    }
}

#[test]
fn log_time_and_strict_mode_are_kept_replayed_and_restored() {
    let without_tables = |it: &Members| fs::remove_file(it.data(1).join("tables.redb")).unwrap();
    let changes: [fn(&Members); 3] = [|_| {}, without_tables, Members::restore];
    for_each_release_with("clock", |records| {
        for change in changes {
            let root = records.unpack("clock");
            let mut members = Members::prepare(root.path(), Kind::Tables, New);
            change(&members);
            members.start(members::NEVER);
            records.compare("clock", |question| members.ask(question));
            members.write(1_000_000);
            members.assert_all_have(1_000_000);
            members.interrupt(1);
            assert!(formats::is_strict(&members.data(1)));
        }
    });
}

/// Only the saved clock tells bob's client that its timer of four weeks began under a future date.
fn check_saved_clock(site: &Site) {
    wait_until("the timer has started again", PATIENCE, || {
        let history = site.ask("bob read alice --peek");
        let mut messages = history["messages"].as_array().unwrap().iter();
        let message = messages.find(|it| it["text"] == "disappearing").unwrap();
        let end = message["expires_unix_ms"].as_u64().unwrap();
        end.abs_diff(telegraph_sdk::internal::unix_ms() + 28 * 86_400_000) < 86_400_000
    });
}

fn with_each_site(test: impl Fn(&Records, &mut Site)) {
    for_each_release(|records| {
        let root = records.unpack("messenger");
        test(records, &mut Site::prepare(root.path(), New));
    });
}

fn remove_views(site: &Site) {
    (1..=3).for_each(|it| fs::remove_dir_all(site.system.data(it).join("view")).unwrap());
}

fn restore_managers(site: &Site) {
    for number in 1..=3 {
        fs::remove_dir_all(site.system.data(number)).unwrap();
        let mut arguments = site.system.manager_arguments(number);
        let backup = site.root.join("managers.backup").display().to_string();
        arguments.splice(..1, ["restore".into(), backup]);
        let restored = site.programs.run("telegraph-manager", &arguments);
        assert!(restored.status.success(), "{}", shown(&restored));
    }
}

fn check_accounts(records: &Records, site: &mut Site) {
    records.compare("accounts", |question| answer(site, question));
    site.play("newcomer register newcomer \n operator account list => newcomer");
}

/// Stops a manager, whose key log must have each name once, also those of deleted accounts.
fn check_key_log(site: &mut Site) {
    let cluster = site.rest(1, "/cluster", "", None);
    let cluster = hex::decode(cluster["content"]["cluster_id"].as_str().unwrap()).unwrap();
    let cluster = cluster.try_into().unwrap();
    assert!(site.system.managers[0].terminate().success());
    let (_store, view) = IdentityStore::open(&site.system.data(1).join("view"), cluster).unwrap();
    let (names, log) = (view.usernames(None, 999).unwrap(), view.key_log(0, 999).unwrap().unwrap());
    assert!(log.is_filled && names.iter().any(|(_, account)| account.is_none()));
    assert_eq!(log.entries.len(), names.len());
    for (name, _) in names {
        let id = view.id_by_name(&name).unwrap().unwrap();
        assert!(log.entries.contains(&entry(&cluster, &name, &id)), "{name}");
    }
}

fn check_members(records: &Records, kind: Kind, before: impl Fn(&Members)) {
    let root = records.unpack(kind.name());
    let mut members = Members::prepare(root.path(), kind, New);
    before(&members);
    members.start(members::NEVER);
    records.compare(kind.name(), |question| members.ask(question));
    members.write(1_000_000);
    members.assert_all_have(1_000_000);
}

/// Answers a command of a script, `GET ROUTE` in a stored session, or `SHA256 FILE`.
fn answer(site: &Site, question: &str) -> Value {
    match question.split_once(' ').unwrap() {
        ("GET", route) => {
            let token = fs::read_to_string(site.root.join("token")).unwrap();
            let [first, second, third] = [1, 2, 3].map(|number| {
                let mut reply = site.rest(number, route, &token, None);
                // Only the first release names the address of a user who is offline. Addresses are
                // compared in the view instead.
                records::remove(&mut reply, &["term", "index", "ip", "port", "address_statement"]);
                reply
            });
            assert_eq!([&second, &third], [&first; 2], "all managers agree on {route}");
            first
        }
        ("SHA256", file) => {
            json!(hex::encode(Sha256::digest(fs::read(site.root.join(file)).unwrap())))
        }
        // This command waits only briefly for the managers, whatever its --timeout.
        (_, "whoami") => eventually("an answer about the session", || {
            Some(site.ask(question))
                .filter(|it| it["session"]["why"] != "the server is unreachable")
        }),
        _ => site.ask(question),
    }
}
