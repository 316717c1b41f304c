//! Kills and full disks, while two real programs exchange messages and files.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::net::UnixStream;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use serde_json::{Value, json};
use telegraph_sdk::messaging::MessageId;
use telegraph_test_support::comes_true;

use crate::harness::{Site, TIMEOUT};
use crate::program::{Person, contacts, person};

/// Returns the reply of the running program, unless that is killed first.
fn try_ask(person: &Person, request: &Value) -> Option<Value> {
    let mut socket = UnixStream::connect(person.profile.join("control.sock")).ok()?;
    socket.set_read_timeout(Some(TIMEOUT)).ok()?;
    socket.write_all(format!("{request}\n").as_bytes()).ok()?;
    serde_json::from_str(&BufReader::new(socket).lines().next()?.ok()?).ok()
}

/// Repeats a request until it is answered. An acknowledged one is never repeated.
fn ask(person: &Person, request: Value) -> Value {
    let mut reply = None;
    assert!(comes_true(|| {
        reply = try_ask(person, &request);
        reply.is_some()
    }));
    reply.unwrap()
}

fn about_file(person: &Person, action: &str, id: &str) -> Value {
    let reply = ask(person, json!({"command": "files", "action": {action: {"message": id}}}));
    reply["ok"]["messages"][0]["transfer"].clone()
}

fn random_file(site: &Site, length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    getrandom::fill(&mut bytes).unwrap();
    site.file("original", &bytes);
    bytes
}

/// Uses most requests once. Returns the ids of the messages, with their final texts and reactions.
fn round(site: &Site, [from, to]: [&Person; 2], name: &str, original: &[u8]) -> Vec<Value> {
    let ids = [(); 3].map(|()| MessageId::generate().to_string());
    let [edited, deleted, file] = &ids;
    for id in &ids {
        let path = (id == file).then(|| site.profile("original"));
        let reply = ask(
            from,
            json!({"command": "send", "to": name, "id": id, "text": "first", "file": path}),
        );
        assert!(reply["ok"].is_object(), "{reply}");
    }
    ask(from, json!({"command": "edit", "message": edited, "text": "second"}));
    ask(from, json!({"command": "delete", "message": deleted, "for_both": true}));
    assert!(comes_true(|| about_file(to, "accept", file).is_object()));
    ask(to, json!({"command": "react", "message": edited, "emoji": "+"}));
    for person in [from, to] {
        about_file(person, "pause", file);
        about_file(person, "accept", file);
    }
    let status = || ask(from, json!({"command": "status", "message": edited}));
    assert!(comes_true(|| status()["ok"]["message"]["their_reaction"] == "+"));
    let (saved, exported) = (site.profile(file), site.profile(edited));
    assert!(comes_true(|| about_file(from, "wait", file)["state"] == "complete"));
    assert!(ask(to, json!({"command": "compact"}))["ok"].is_object());
    ask(to, json!({"command": "files", "action": {"save": {"message": file, "path": saved}}}));
    assert!(fs::read(&saved).unwrap() == original, "{file} is corrupt");
    fs::remove_file(saved).unwrap();
    ask(to, json!({"command": "export", "format": "jsonl", "path": exported}));
    assert!(fs::read_to_string(exported).unwrap().contains(file));
    for person in [from, to] {
        about_file(person, "remove", file);
    }
    vec![json!([edited, "second", "+"]), json!([deleted, "", null]), json!([file, "first", null])]
}

/// `KILLS` sets their number.
#[tokio::test(flavor = "multi_thread")]
#[expect(clippy::print_stdout, reason = "the figures are for the ledger")]
async fn kills_of_either_side_lose_no_message_show_none_twice_as_new_and_corrupt_no_file() {
    let (site, _manager) = Site::running().await;
    let (people, original, is_over) =
        (contacts(&site), random_file(&site, 12 << 20), AtomicBool::new(false));
    let ([alice, bob], kills) =
        (&people, std::env::var("KILLS").map_or(8, |it| it.parse().unwrap()));
    let (mut running, mut screen) = ([alice.run(), bob.run()], Vec::new());
    let expected = std::thread::scope(|scope| {
        let work = scope.spawn(|| {
            let turns = [([alice, bob], "bob"), ([bob, alice], "alice")].into_iter().cycle();
            let turns = turns.take_while(|_| !is_over.load(Ordering::Relaxed));
            turns.flat_map(|(pair, name)| round(&site, pair, name, &original)).collect::<Vec<_>>()
        });
        for _ in 0..kills {
            let random = getrandom::u64().unwrap();
            std::thread::sleep(Duration::from_millis(random / 2 % 600));
            let victim = (random % 2) as usize;
            screen.extend(running[victim].kill());
            running[victim] = people[victim].run();
        }
        is_over.store(true, Ordering::Relaxed);
        work.join().unwrap()
    });
    for person in &people {
        let summary = |it: &Value| {
            json!([
                it["message_id"],
                it["text"],
                it.get("own_reaction").or(it.get("their_reaction"))
            ])
        };
        assert!(comes_true(|| {
            person.history().iter().all(|it| it["stage"] == "read" || it["content"] == "deleted")
        }));
        // A message that is cancelled before it leaves has no place at its recipient.
        let found =
            person.history().iter().map(summary).filter(|it| it[1] != "").collect::<Vec<_>>();
        assert_eq!(found, expected.iter().filter(|it| it[1] != "").cloned().collect::<Vec<_>>());
    }
    screen.extend(running.iter_mut().flat_map(|it| it.kill()));
    let mut shown = BTreeSet::new();
    for event in screen.iter().filter(|it| it["event"] == "message") {
        let is_first = shown.insert(event["message_id"].to_string());
        assert!(is_first || event["repeated"] == true, "new twice: {event}");
    }
    assert!(expected.iter().all(|it| it[1] == "" || shown.contains(&it[0].to_string())));
    let count = |is: fn(&&Value) -> bool| screen.iter().filter(is).count();
    println!(
        "{kills} kills, {} messages, {} files, {} marked as repeated",
        expected.len(),
        expected.len() / 3,
        count(|it| it["repeated"] == true)
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "mounts file systems: run it under `unshare --mount`"]
async fn a_full_disk_on_either_side_pauses_says_so_and_goes_on() {
    let (site, _manager) = Site::running().await;
    let disks = ["alice", "bob"].map(|name| site.profile(name));
    for disk in &disks {
        fs::create_dir(disk).unwrap();
        let options = ["-t", "tmpfs", "-o", "size=160m", "none"];
        assert!(Command::new("mount").args(options).arg(disk).status().unwrap().success());
    }
    let ([alice, bob], original) = (contacts(&site), random_file(&site, 64 << 20));
    let fill = |who: &Person| {
        io::copy(&mut io::repeat(1), &mut File::create(who.profile.join("filler")).unwrap())
            .unwrap_err()
    };
    let free = |who: &Person| fs::remove_file(who.profile.join("filler")).unwrap();
    let (at_alice, mut at_bob) = (alice.run(), bob.run());
    fill(&alice);
    assert_eq!(alice.error("files send bob original"), "error-no-space");
    alice.error("send bob refused");
    at_alice.until("store-waiting");
    free(&alice);
    at_alice.until("store-well");
    let id = alice.ok("files send bob original")["message_id"].as_str().unwrap().to_owned();
    assert!(comes_true(|| alice.ok(&format!("status {id}"))["stage"] == "read"));

    // The disk fills amid the transfer, whose sender is stopped meanwhile.
    about_file(&bob, "accept", &id);
    at_alice.until("transfer");
    at_alice.signal("STOP");
    fill(&bob);
    at_alice.signal("CONT");
    assert!(comes_true(|| {
        ["disk-full", "complete"].iter().any(|it| about_file(&bob, "wait", &id)["state"] == *it)
    }));
    alice.ok("send bob meanwhile --wait pending");
    free(&bob);
    assert!(comes_true(|| about_file(&alice, "wait", &id)["state"] == "complete"));
    bob.ok(&format!("files save {id} saved"));
    assert!(fs::read(site.profile("saved")).unwrap() == original);

    // The disk fills before a transfer has begun, and is still full at the next start.
    fill(&bob);
    bob.ok(&format!("files remove {id}"));
    free(&bob);
    assert!(comes_true(|| bob.error("compact") == "compacted"));
    assert!(comes_true(
        || fs::read_dir(bob.profile.join("messages.redb.files")).unwrap().count() == 0
    ));
    at_alice.signal("STOP");
    bob.ok(&format!("files accept {id} --background"));
    fill(&bob);
    at_alice.signal("CONT");
    assert!(comes_true(|| about_file(&bob, "wait", &id)["state"] == "disk-full"));
    while at_bob.until("transfer")["message"]["transfer"]["state"] != "disk-full" {}
    at_bob.kill();
    let mut command = bob.line("run");
    command.stderr(File::create(site.profile("notes")).unwrap());
    let starting = std::thread::spawn(|| Person::start(command));
    assert!(comes_true(|| {
        starting.is_finished()
            || fs::read_to_string(site.profile("notes")).unwrap().contains("the disk is full")
    }));
    free(&bob);
    let _at_bob = starting.join().unwrap();
    assert!(comes_true(|| about_file(&bob, "wait", &id)["state"] == "complete"));
    assert!(comes_true(|| bob.history().last().unwrap()["text"] == "meanwhile"));
    assert!(Command::new("umount").arg("--lazy").args(disks).status().unwrap().success());
}

/// Kills a command a little later each time, until it ends by itself or `is_done` says so of its
/// output. Returns the number of kills, and the last output.
fn kill_ever_later(person: &Person, line: &str, is_done: impl Fn(&[u8]) -> bool) -> (u32, Vec<u8>) {
    let (mut kills, mut delay) = (0, Duration::from_millis(20));
    loop {
        let mut child = person.line(line).stdout(Stdio::piped()).spawn().unwrap();
        std::thread::sleep(delay);
        child.kill().unwrap();
        let output = child.wait_with_output().unwrap();
        assert!(output.status.code().is_none_or(|code| code == 0), "{line}: {output:?}");
        if output.status.success() || is_done(&output.stdout) {
            return (kills, output.stdout);
        }
        (kills, delay) = (kills + 1, delay + delay / 12);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "derives a key for each of many attempts: .ci/run killed-commands"]
#[expect(clippy::print_stdout, reason = "the figures are for the ledger")]
async fn killed_backups_restores_recoveries_exports_and_imports_can_be_repeated() {
    let (site, _manager) = Site::running().await;
    let ([alice, _], original) = (contacts(&site), random_file(&site, 16 << 20));
    let (restored, imported) = (person(&site, "restored"), person(&site, "imported"));
    alice.ok("files send alice original");
    imported.ok("login alice");
    let mut kills = 0;
    for (who, line, result) in [
        (&alice, "backup backup", "backup"),
        (&alice, "export export", "export"),
        (&restored, "restore backup", "restored/profile.toml"),
        (&imported, "import export", "none"),
    ] {
        kills += kill_ever_later(who, &format!("{line} --passphrase-file password"), |_| {
            site.profile(result).exists()
        })
        .0;
    }
    let recover = "recover --keep-key --new-password-file password --code-file alice.code";
    let (more, shown) = kill_ever_later(&restored, recover, |output| !output.is_empty());
    let shown: Value = serde_json::from_slice(&shown).unwrap();
    site.file("alice.code", shown["recovery_code"].as_str().unwrap().as_bytes());
    alice.ok(recover);
    for (who, name) in [(&restored, "one"), (&imported, "two")] {
        assert_eq!(who.history().len(), 1);
        who.ok(&format!("files save 1 {name}"));
        assert!(fs::read(site.profile(name)).unwrap() == original);
    }
    println!("{} kills", kills + more);
}
