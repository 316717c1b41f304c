//! Tests of the commands for files, trust, archives and recovery.

use std::fs;

use crate::harness::Site;
use crate::program::{json, person, registered};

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
