//! Tests of the commands for files, trust, archives and recovery.

use std::fs;

use telegraph_test_support::{comes_true};
use serde_json::Value;

use crate::harness::{Site, TIMEOUT, contains, name, password};
use crate::program::{Person, code, json, person, registered};

impl Person {
    /// Returns a command that runs in the site's folder. `line` is split at spaces.
    pub(crate) fn line(&self, line: &str) -> std::process::Command {
        let mut command = self.command(
            &line.split(' ').chain(["--json", "--manager", &self.manager]).collect::<Vec<_>>(),
        );
        command.arg("--ca").arg(&self.ca).current_dir(self.ca.parent().unwrap());
        command
    }

    #[track_caller]
    pub(crate) fn ok(&self, line: &str) -> Value {
        let output = self.line(line).output().unwrap();
        assert_eq!(code(&output), 0, "{line}: {output:?}");
        json(&output)
    }

    pub(crate) fn error(&self, line: &str) -> Value {
        json(&self.line(line).output().unwrap())["code"].take()
    }

    pub(crate) fn history(&self) -> Vec<Value> {
        self.ok("read --peek --limit 1000")["messages"].as_array().unwrap().clone()
    }
}

pub(crate) fn contacts(site: &Site) -> [Person; 2] {
    let people = ["alice", "bob"].map(|name| {
        let person = person(site, name);
        site.file(
            &format!("{name}.code"),
            person.register(name)["recovery_code"].as_str().unwrap().as_bytes(),
        );
        person
    });
    people[0].ok("accept bob");
    people[1].ok("accept alice");
    people
}

#[tokio::test(flavor = "multi_thread")]
async fn files_and_trust_move_to_another_machine_by_export_and_by_backup() {
    let (site, _manager) = Site::running().await;
    let [alice, bob] = contacts(&site);
    let (_at_alice, mut at_bob) = (alice.run(), bob.run());
    site.file(".canary$.txt", b"canary content");
    site.file("phrase", b"a long passphrase");
    alice.ok("files send bob .canary$.txt --caption <b>canary</b>");
    assert_eq!(bob.error("files save 1 ."), "error-not-stored");
    bob.ok("files accept 1");
    alice.ok("files wait 1");
    assert_eq!(bob.error("files save 1 phrase"), "error-exists");
    let digits = alice.ok("verify bob")["digits"].as_str().unwrap().replace(' ', "");
    assert_eq!(bob.error("verify alice --number 12345"), "error-numbers-differ");
    bob.ok(&format!("verify alice --number {digits}"));
    let written = |file: &str| fs::read_to_string(site.profile(file)).unwrap();
    bob.ok("export all.html");
    assert_eq!(bob.error("export all.jsonl --passphrase-file phrase"), "error-plain-format");
    bob.ok("export all.jsonl");
    assert!(written("all.html").contains("&lt;b&gt;canary"));
    assert_eq!(
        serde_json::from_str::<Value>(&written("all.jsonl")).unwrap()["text"],
        "<b>canary</b>"
    );
    bob.ok("export export --passphrase-file phrase");
    bob.ok("backup backup --passphrase-file phrase");
    let whole = fs::read(site.profile("backup")).unwrap();
    site.file("cut", &whole[..whole.len() - 1]);

    let (imported, restored) = (person(&site, "imported"), person(&site, "restored"));
    assert_eq!(restored.error("restore cut --passphrase-file phrase"), "error-not-an-archive");
    assert_eq!(
        restored.error("restore backup --passphrase-file password"),
        "error-wrong-passphrase"
    );
    assert_eq!(alice.error("restore backup --passphrase-file phrase"), "error-profile-taken");
    assert_eq!(alice.error("import export --passphrase-file phrase"), "error-other-account");
    restored.ok("restore backup --passphrase-file phrase");
    restored.ok("login");
    assert_eq!(at_bob.ends(), Some(6));
    imported.ok("login bob");
    assert_eq!(imported.ok("import export --passphrase-file phrase")["files"], 1);
    for new in [&imported, &restored] {
        new.ok("login");
        new.ok("files save 1 .");
        assert_eq!(written("canary_.txt"), "canary content");
        fs::remove_file(site.profile("canary_.txt")).unwrap();
        assert_eq!(new.ok("verify alice")["verified"], true);
        new.ok("send alice --forward 1");
        assert_eq!(contains(&new.profile, b"canary"), None);
    }
    assert_eq!(alice.ok("files")["messages"].as_array().unwrap().len(), 3);
    assert_eq!(restored.ok("devices")["devices"].as_array().unwrap().len(), 3);
    restored.ok("sessions revoke-others");
    assert_eq!(restored.ok("sessions")["sessions"].as_array().unwrap().len(), 1);
    assert!(comes_true(|| alice.ok("seen bob")["code"] == "seen-at"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_recovery_code_replaces_the_password_once_and_ends_other_sessions() {
    let (site, _manager) = Site::running().await;
    let ([alice, _], new) = (contacts(&site), person(&site, "new"));
    alice.ok("send alice remembered");
    let mut running = alice.run();
    // A first attempt ends before it shows the new code.
    let old = fs::read_to_string(site.profile("alice.code")).unwrap().parse().unwrap();
    let unseen = site
        .client("new")
        .recover(Some(&name("alice")), &old, &password("forgotten again"))
        .await
        .unwrap();
    assert_eq!(running.ends(), Some(6));

    site.file("password", b"the new password");
    let recover = |code| format!("recover alice --new-password-file password --code-file {code}");
    assert_eq!(new.error(&recover("bob.code")), "error-wrong-code");
    assert_eq!(new.ok(&recover("alice.code"))["recovery_code"], *unseen.recovery_code);
    for profile in [&new, &alice] {
        assert_eq!(profile.error(&recover("alice.code")), "error-wrong-code");
    }
    new.ok("passwd --new-password-file password");
    site.file("second.code", unseen.recovery_code.as_bytes());
    assert_ne!(alice.ok(&recover("second.code"))["recovery_code"], *unseen.recovery_code);
    assert_eq!(alice.history()[0]["text"], "remembered");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_linked_store_is_compacted_in_its_place_and_a_device_is_not_called_a_folder() {
    let (site, _manager) = Site::running().await;
    let alice = registered(&site, "alice");
    alice.ok("status");
    let (store, elsewhere) = (alice.profile.join("messages.redb"), site.file("elsewhere", b""));
    fs::rename(&store, &elsewhere).unwrap();
    std::os::unix::fs::symlink(&elsewhere, &store).unwrap();
    alice.ok("compact");
    assert!(store.is_symlink() && elsewhere.metadata().unwrap().len() > 0);
    alice.ok("status");

    let refused = json(&alice.line("import /dev/null").output().unwrap());
    assert!(refused["message"].as_str().unwrap().contains("save its content"), "{refused}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_imported_history_is_read_in_its_order_and_in_the_zone_of_the_reader() {
    let (site, _manager) = Site::running().await;
    let (old, new) = (person(&site, "old"), person(&site, "new"));
    old.register("alice");
    old.ok("send alice first");
    old.ok("export export --passphrase-file password");
    new.ok("login alice");
    let _running = new.run();
    new.ok("send alice second");
    new.ok("import export --passphrase-file password");
    let in_japan = |line: &str| {
        let output =
            new.command(&line.split(' ').collect::<Vec<_>>()).env("TZ", "JST-9").output().unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    let minutes = new.history()[0]["composed_unix_ms"].as_u64().unwrap() / 60_000 + 9 * 60;
    let second = format!("{:02}:{:02} #1 ", minutes / 60 % 24, minutes % 60);
    for line in
        ["read --after 2 --by-time", "read --since yesterday", "conversations", "search second"]
    {
        assert!(in_japan(line).contains(&second), "{line}");
    }
    assert!(in_japan("read --limit 1").contains("older ones: --before 1 --by-time,"));
    for line in ["read --limit 1 --before 1 --by-time", "read --limit 2", "read --after 1"] {
        let page = in_japan(line);
        assert!(page.contains("first") && !page.contains("older ones"), "{line}: {page}");
    }
    // A script goes back from its lowest number, and on from its highest.
    let number =
        |page: &str| new.ok(&format!("read --limit 1 {page}"))["messages"][0]["number"].as_u64();
    assert_eq!(["--peek", "--before 2", "--before 1"].map(number), [Some(2), Some(1), None]);
    assert_eq!(["--after 0", "--after 1", "--after 2"].map(number), [Some(1), Some(2), None]);
    let all = in_japan("read --all --limit 1");
    assert!(all.lines().map(|it| it.contains("second")).eq([false, true]), "{all}");
    assert!(in_japan("read --since 2026-11-23").contains("UTC, and begins at 2026-11-23 09:00"));
}

#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn an_archive_that_cannot_get_its_memory_fails_alone() {
    let (site, _manager) = Site::running().await;
    let alice = registered(&site, "alice");
    let mut running = alice.run();
    alice.ok("export first --passphrase-file password");
    running.limit_growth(128 << 20);
    for command in ["backup second", "export second", "import first"] {
        assert_eq!(alice.error(&format!("{command} --passphrase-file password")), "error-memory");
    }
    assert!(!site.profile("second").exists());
    assert!(alice.ok("status")["address"].is_string());
    running.kill();
}
