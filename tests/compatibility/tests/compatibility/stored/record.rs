//! Recording of a release: its programs write data, are stopped, and answer questions about it.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use telegraph_proto::raft::{KeyLimits, Session};
use telegraph_service::testing::{PATIENCE, Process, free_port, text, wait_until};
use telegraph_system_tests::registration::registration;

use crate::site::programs::Programs::Old;
use crate::site::programs::printed;
use crate::site::{Site, steps};
use crate::stored::members::{Kind, Members, NEVER};
use crate::stored::records::{Records, remove};
use crate::stored::{
    answer, browser, credentials, database, formats, grown_keys, host, keys, ledger, levels,
    library, migrations, remote, restore_managers, retries, story,
};

/// Keys whose values are not stored: wording, and the circumstances of one run.
const NOT_STORED: [&str; 7] = [
    "message",
    "reason",
    "managers",
    "path",
    "next_attempt_unix_ms",
    "recovery_code",
    "recovery_command",
];

/// Length of libfaketime's year. The recording runs 100 of them ahead.
const YEAR_HOURS: i32 = 365 * 24;

/// Packs a directory. The reserve of disk space is random bytes, which a node makes anew.
const PACK: &str = "cp -a --sparse=always \"$1/.\" . && find . -type s -delete &&
    tar -c --sparse --sort=name --owner=0 --group=0 --numeric-owner --exclude=reserve \
    --exclude=./certs --exclude=./logs --exclude='*.std???' -I 'gzip -9' -f \"$2\" .";

#[test]
#[ignore = "writes the records of a release: add-release.sh"]
fn a_release_is_recorded() {
    let records = Records(Path::new(&std::env::var("RELEASE_RECORDS").unwrap()).join("stored"));
    fs::create_dir(&records.0).unwrap();
    let first_port = free_port();
    record_members(&records, Kind::Packed);
    record_tables(&records);
    record_keys(&records);
    record_clock(&records);
    record_browser(&records);
    record_host(&records);
    pack(&records, "retries", retries::write(Old).path());
    pack(&records, "push", browser::subscribe(Old).path());
    pack(&records, "archive", retries::write_archive(Old).path());
    pack(&records, "credentials", credentials::write(Old).path());
    pack(&records, "library", library::write(Old).path());
    pack(&records, "ledger", ledger::write(Old, ledger::OWN_STORE).path());
    pack(&records, "sqlite", ledger::write(Old, ledger::SQLITE_STORE).path());
    pack(&records, "statements", ledger::write(Old, ledger::DATABASE).path());
    pack(&records, "migrations", migrations::write(Old).path());
    for action in [database::STATEMENTS, database::CLOSURES] {
        pack(&records, action, database::write(Old, action).path());
    }
    pack(&records, "grown-keys", grown_keys::write(Old).path());
    pack(&records, "levels", levels::write(Old).path());
    pack(&records, "set-back", retries::write_two_pasts(Old).path());
    record_messenger(&records);
    record_members(&records, Kind::Typed);
    record_members(&records, Kind::Kv);
    record_members(&records, Kind::Recycled);
    let ports: Vec<u16> = (first_port..free_port()).collect();
    fs::write(records.0.join("ports.json"), format!("{}\n", json!(ports))).unwrap();
}

fn record_messenger(records: &Records) {
    let root = tempfile::tempdir().unwrap();
    let mut site = Site::prepare(root.path(), Old);
    fs::write(site.root.join("secret"), "another long secret 5c1e\n").unwrap();
    fs::write(site.root.join("attachment"), Vec::from_iter(0..=u8::MAX).repeat(4)).unwrap();
    fs::copy(site.system.authority(), site.root.join("authority.pem")).unwrap();

    // The later, longer lifetime makes the managers extend these sessions.
    site.start(&[["--snapshot-after", "3"], ["--session-lifetime", "1d"]]);
    let mut accounts = story::DIRECTORY_QUESTIONS.to_owned() + &change_accounts(&mut site, "1");
    site.play("alice register alice \n bob register bob");
    site.save_code("carol register carol");
    open_session(&site);
    stop(&mut site.system.managers);
    site.start(&[["--snapshot-after", NEVER]]);
    accounts += &change_accounts(&mut site, "2");
    site.play(story::CONVERSATION);
    let token = fs::read_to_string(site.root.join("token")).unwrap();
    note(records, "addresses", "alice \n bob", |name| {
        site.rest(1, &format!("/users/{name}"), &token, None)["content"]["address_statement"].take()
    });
    site.play(&format!("{}\n alice killed", story::PARTING));
    wait_until("all leases have ended", PATIENCE, || {
        (1..=3).all(|it| !site.rest(it, "/peers", &token, None).to_string().contains("username"))
    });
    // The export of a client lies in the same directory, and is encrypted.
    site.play("operator backup ~/managers.backup --backup-recipients none");
    stop(&mut site.system.managers);
    pack(records, "messenger", &site.root);

    site.start(&[]);
    let of_profile = |question: &str| {
        let mut found = answer(&site, question);
        // A client that sees its clock go back by a century starts its timers again.
        remove(&mut found, &["expires_unix_ms"]);
        found
    };
    note(records, "profiles", story::PROFILE_QUESTIONS, of_profile);
    note(records, "accounts", &accounts, |it| answer(&site, it));
    note(records, "archives", story::ARCHIVE_QUESTIONS, of_profile);
}

/// Records a cluster with a roster and a relay. Both are bound to keys, so these are kept too.
fn record_keys(records: &Records) {
    let root = tempfile::tempdir().unwrap();
    let mut site = Site::prepare(root.path(), Old);
    fs::write(site.root.join("secret"), "another long secret 5c1e\n").unwrap();
    for name in keys::KEPT {
        fs::copy(site.root.join("certs").join(name), site.root.join(name)).unwrap();
    }
    let ((_relay, address), key) = (site.relay(Old), site.root.join("relay.key"));
    let mut questions = String::from("bob read carol --peek");
    for (round, snapshot_after) in [("1", "3"), ("2", NEVER)] {
        site.start(&[
            ["--snapshot-after", snapshot_after],
            ["--relay", &address],
            ["--relay-key", text(&key)],
        ]);
        if round == "1" {
            site.play("alice register alice");
        }
        for name in ["robbed", "regretful", "erased"] {
            site.save_code(&format!("{name}{round} register {name}{round}"));
        }
        site.play(&story::KEYS.replace('%', round));
        questions += &story::KEY_QUESTIONS.replace('%', round);
        if round == "1" {
            site.play("bob register bob \n carol register carol");
            site.play(&story::RELAYED.replace('%', round));
        } else {
            lose_a_device(&mut site);
            questions += story::LOSS_QUESTIONS;
            site.play("operator backup ~/managers.backup");
        }
        stop(&mut site.system.managers);
    }
    pack(records, "keys", &site.root);
    site.start(&[]);
    note(records, "keys", &questions, |it| answer(&site, it));
}

/// Lets a replaced key take a message. The managers then bridge an outage of two hours.
fn lose_a_device(site: &mut Site) {
    site.save_code("lost register lost");
    site.play(story::LOSS);
    stop(&mut site.system.managers);
    site.play(story::MISDELIVERY);
    site.hours_ahead = 100 * YEAR_HOURS + 2;
    site.start(&[["--snapshot-after", NEVER]]);
    site.play(story::DISCOVERY);
    site.hours_ahead = 0;
}

/// Records a profile that has seen a restore of the managers, and has a paired browser. A second
/// one has noted that its key is younger than the restore, so its password can change alone.
fn record_browser(records: &Records) {
    let root = tempfile::tempdir().unwrap();
    let mut site = Site::prepare(root.path(), Old);
    site.start(&[]);
    site.play("alice register alice \n operator backup ~/managers.backup");
    stop(&mut site.system.managers);
    restore_managers(&site);
    site.start(&[]);
    site.play("alice login \n alice online");
    let agreed = site.system.profile("alice").join("account-instance");
    wait_until("the profile has noted the restore", PATIENCE, || agreed.exists());
    site.play("alice offline \n bob register bob");
    fs::write(site.root.join("secret"), "another long secret 5c1e\n").unwrap();
    browser::pair(&site);
    stop(&mut site.system.managers);
    pack(records, "browser", &site.root);
    site.start(&[]);
    note(records, "browser", story::BROWSER_QUESTIONS, |it| answer(&site, it));
}

/// Records two purchases. The questions repeat them in the other order, and add a third.
fn record_host(records: &Records) {
    let root = tempfile::tempdir().unwrap();
    host::add_token(root.path(), Old);
    let mut seats = host::Seats::start(root.path(), Old);
    let [_, second] = ["alice", "bob"].map(|name| seats.buy(name));
    seats.process.kill();
    pack(records, "host", root.path());
    seats.process.start();
    assert_eq!(seats.buy("bob"), second);
    note(records, "host", "bob \n alice \n carol", |name| seats.buy(name));
}

/// Records a queue whose log has the switch to strict mode, an accepted clock and a bridged outage,
/// and whose members have saved a gap. The end of each lease shows the log time of its command.
fn record_clock(records: &Records) {
    let root = tempfile::tempdir().unwrap();
    let mut members = Members::prepare(root.path(), Kind::Tables, Old);
    // An outage of a year is taken for a wrong date, and one of five hours is believed.
    for (job, hours) in [(1, 0), (2, YEAR_HOURS), (3, YEAR_HOURS + 5), (4, 2 * YEAR_HOURS)] {
        members.hours_ahead = 100 * YEAR_HOURS + hours;
        members.start(NEVER);
        members.write(job);
        let entry = Session {
            enables_strict_mode: job == 1,
            accepts_clock: job == 2,
            ..Session::default()
        };
        if job <= 2 {
            remote::tell_engine(&members.raft, entry);
        }
        if job >= 2 {
            // This is the example's `Take`.
            remote::propose(&members.raft, 1, &(1_u8, u32::MAX));
        }
        members.assert_all_have(job);
        wait_until("only the last gap is saved", PATIENCE, || {
            (1..=3).all(|id| has_saved_a_gap(&members.data(id)) == (job == 4))
        });
        (1..=3).for_each(|id| members.interrupt(id));
    }
    back_up(&members.data(1), &members.root.join("members.backup"));
    pack(records, "clock", &members.root);
    members.start(NEVER);
    let questions = (1..=3).flat_map(|id| [1, 2, 3, 4].map(|job| format!("{id} show {job}\n")));
    note(records, "clock", &String::from_iter(questions), |it| members.ask(it));
}

/// Returns `true` if a member's file `clock` has a gap of more than a day.
fn has_saved_a_gap(data: &Path) -> bool {
    let file = fs::read_to_string(data.join("clock")).unwrap_or_default();
    file.lines()
        .any(|it| it.strip_prefix("gap ").and_then(|ms| ms.parse::<i64>().ok()) > Some(86_400_000))
}

/// Plays one round of changes, and returns the questions about it.
fn change_accounts(site: &mut Site, round: &str) -> String {
    site.save_code(&format!("forgetful{round} register forgetful{round}"));
    site.play(&story::ACCOUNTS.replace('%', round));
    let mut questions = story::ACCOUNT_QUESTIONS.replace('%', round);
    // Only an invitation that is still there can be revoked.
    let invited = site.ask("operator account invite");
    let code = invited["code"].as_str().unwrap();
    questions += &format!("operator account revoke-invitation {code}\n");
    questions += &format!("! operator account revoke-invitation {code}\n");
    questions
}

/// Registers an account without a profile, and saves the token of its session.
fn open_session(site: &Site) {
    let cluster = site.rest(1, "/cluster", "", None);
    let cluster = hex::decode(cluster["content"]["cluster_id"].as_str().unwrap()).unwrap();
    let account = registration("observer", cluster.try_into().unwrap());
    site.rest(1, "/register", "", Some(json!(account)));
    let login = json!({
        "username": account.username, "password": account.password,
        "device_id": account.device_id, "device_name": "a script",
    });
    let session = site.rest(1, "/login", "", Some(login));
    fs::write(site.root.join("token"), session["content"]["token"].as_str().unwrap()).unwrap();
}

fn record_members(records: &Records, kind: Kind) {
    let root = tempfile::tempdir().unwrap();
    let mut members = Members::prepare(root.path(), kind, Old);
    let at_all = |it: &str| kind.ids().map(|id| format!("{id} {it}\n")).collect::<String>();
    members.start("3");
    let questions = if kind == Kind::Typed {
        members.ask("1 form");
        (0..20).for_each(|power| members.write(3_u64.pow(power)));
        steps(&(at_all("read") + &at_all("snapshot"))).for_each(|it| drop(members.ask(it)));
        at_all("read")
    } else {
        members.write(0);
        members.ask("1 DELETE /kv/0");
        if kind == Kind::Recycled {
            fill_until_recycled(&mut members);
        }
        if kind == Kind::Packed {
            limit_keys_and_pack(&mut members, 20);
        }
        (1..10).for_each(|number| members.write(number));
        stop(&mut members.processes);
        members.start(NEVER);
        if kind == Kind::Packed {
            limit_keys_and_pack(&mut members, 30);
        }
        let changes = "1 DELETE /kv/1 \n 1 PUT /kv/2 replaced \n 1 PUT /kv/3";
        steps(changes).for_each(|it| drop(members.ask(it)));
        let reads: String = (0..=15).map(|key| at_all(&format!("GET /kv/{key}"))).collect();
        let packed = "1 GET /kv/21 \n 1 GET /kv/31 \n 1 DELETE /kv/20 \n 1 DELETE /kv/30";
        reads
            + "1 DELETE /kv/0 \n 1 DELETE /kv/1 \n"
            + if kind == Kind::Packed { packed } else { "" }
    };
    (10..=15).for_each(|number| members.write(number));
    members.assert_all_have(15);
    if kind == Kind::Typed {
        // This program has no handler for SIGTERM, and stops at the end of its input.
        members.processes.pop().unwrap().kill();
        for process in &mut members.processes {
            assert!(process.child.take().unwrap().wait().unwrap().success());
        }
    } else {
        stop(&mut members.processes);
    }
    if kind != Kind::Recycled {
        back_up(&members.data(1), &members.root.join("members.backup"));
    }
    pack(records, kind.name(), &members.root);
    members.start(NEVER);
    note(records, kind.name(), &questions, |it| members.ask(it));
}

/// Sets key limits, writes two pairs in a pack, and deletes the first under an idempotency key.
fn limit_keys_and_pack(members: &mut Members, first: u32) {
    // This read waits for the election.
    members.ask("1 GET /kv/0");
    let key_limits = Some(KeyLimits { keys: first * 100, keep_seconds: 86_400 });
    remote::tell_engine(&members.raft, Session { key_limits, ..Session::default() });
    let puts = [first, first + 1].map(|key| (0_u8, key.to_string(), "packed"));
    remote::propose(&members.raft, 2, &puts.to_vec());
    assert_eq!(members.ask(&format!("1 DELETE /kv/{first}"))[0], 204);
}

/// Records the job queue. Both its snapshot and the log behind that have a job in each state.
fn record_tables(records: &Records) {
    // The variants of the example's `Command`.
    let [submit, take, complete] = [0_u8, 1, 2];
    let root = tempfile::tempdir().unwrap();
    let mut members = Members::prepare(root.path(), Kind::Tables, Old);
    for (oldest, new) in [("1", 1..=3), ("3", 4..=6)] {
        members.start(NEVER);
        new.for_each(|number| members.write(number));
        let [lease, _] = [(); 2].map(|()| remote::propose(&members.raft, 1, &(take, u32::MAX)));
        remote::propose(&members.raft, 1, &(complete, oldest, lease, "done ñ"));
        // Names that are too long fill the log, but not the tables.
        while formats::newest_version(&members.data(1), b"RAFTSNAP").is_none() {
            remote::propose(&members.raft, 1, &(submit, "x".repeat(500_000)));
        }
        members.assert_all_have(3);
        members.processes.pop().unwrap().kill();
        (1..=2).for_each(|id| members.interrupt(id));
        let backup = members.root.join("members.backup");
        back_up(&members.data(1), &backup);
        if oldest == "1" {
            // This keeps the snapshot, and drops the 64 MiB of log before it.
            members.restore();
            fs::remove_file(backup).unwrap();
        }
    }
    assert!(formats::is_strict(&members.data(1)));
    pack(records, Kind::Tables.name(), &members.root);
    members.start(NEVER);
    let jobs = ["", "1", "2", "3", "4", "5", "6", "7"];
    let questions = (1..=3).flat_map(|id| jobs.map(|job| format!("{id} show {job}\n")));
    note(records, Kind::Tables.name(), &String::from_iter(questions), |it| members.ask(it));
}

/// Writes zeros, which take no room in an archive, until the log goes on in a used file.
fn fill_until_recycled(members: &mut Members) {
    let mut length = 500_000;
    wait_until("a file of the log is used again", PATIENCE, || {
        length += 1;
        members.ask(&format!("1 PUT /kv/filling {}", "\0".repeat(length)));
        formats::newest_version(&members.data(1), formats::LOG) >= Some(2)
    });
    members.ask("1 DELETE /kv/filling");
}

/// Kills the last process, and lets the others end in good order.
fn stop(processes: &mut [Process]) {
    let (last, others) = processes.split_last_mut().unwrap();
    last.kill();
    others.iter_mut().for_each(|process| assert!(process.terminate().success()));
}

fn back_up(data: &Path, file: &Path) {
    printed(&Old.run("raft-core", &["--json", "backup", text(data), text(file)]));
}

fn pack(records: &Records, name: &str, root: &Path) {
    let copy = tempfile::tempdir().unwrap();
    let mut shell = Command::new("sh");
    shell.args(["-c", PACK, "pack"]).arg(root).arg(records.archive(name));
    assert!(shell.current_dir(&copy).status().unwrap().success());
}

fn note(records: &Records, name: &str, questions: &str, mut ask: impl FnMut(&str) -> Value) {
    let lines = steps(questions).map(|question| {
        let mut answer = ask(question);
        remove(&mut answer, &NOT_STORED);
        format!("{}\n", json!([question, answer]))
    });
    fs::write(records.answers(name), lines.collect::<String>()).unwrap();
}
