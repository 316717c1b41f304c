//! Restores to a moment, from a directory. The stage `object-store` adds a bucket and failovers.

use std::fs;
use std::path::PathBuf;

use raft_core::Position;
use serde_json::Value;
use telegraph_test_support::{Process, eventually};

use crate::operators::offsite::{OTHER, PRIVATE, PUBLIC};
use crate::operators::site::{Kind, Site, with_both};

pub(super) const TRY: &str = "backups b --try-restore --identity key";

pub(super) fn serve(site: &Site, more: &str) -> Process {
    fs::write(site.path("key"), PRIVATE).unwrap();
    let plan = "--backup-dir b --backup-every 360d --backup-log-every 1s";
    let node = site.serve(0, &format!("{} {plan} {more}", site.alone(0, 1)));
    site.comes_to("status", 0, "the newest backup in b");
    node
}

fn position(json: &Value) -> Position {
    serde_json::from_value(json.clone()).unwrap()
}

/// Returns a position after the write, once that is archived.
pub(super) fn write(site: &Site, name: &str) -> Position {
    site.write("https", name);
    let written = position(&site.objects(&format!("backup {name}.backup"))[0]["last"]);
    eventually("the piece", || {
        let reach = |it: &Value| serde_json::from_value(it["restorable_until"].clone()).ok();
        site.objects("backups b").iter().filter_map(reach).find(|it: &Position| *it >= written)
    })
}

/// Returns the first backup, and the pieces that follow a position.
fn files(site: &Site, after: Position) -> (String, Vec<PathBuf>) {
    let backup = site.objects("backups b")[0]["file"].as_str().unwrap().to_owned();
    let pieces = site.path(&backup).with_file_name("log").read_dir().unwrap();
    let pieces = pieces.map(|it| it.unwrap().path());
    (backup, pieces.filter(|it| it.to_string_lossy().contains(&format!("_{after}_"))).collect())
}

#[test]
fn a_restore_reaches_its_moment_or_names_the_last_one_that_it_can() {
    with_both(|site| {
        let node = serve(site, &format!("--backup-recipients {PUBLIC}"));
        site.ends(TRY, 1, "has no data");
        let [alice, bob, _] = ["alice", "bob", "carol"].map(|name| write(site, name));
        site.lose(0, node);

        let holds = |count: u32| format!(" {count} {}", site.either("account", "command"));
        let time = &site.objects(&format!("{TRY} --until {bob}"))[0]["time_unix_ms"];
        site.ends("backups b", 0, "any moment from");
        site.ends("backups b", 0, "For the end of a chain, give its position");
        site.ends(&format!("{TRY} --max-log-age 1h"), 0, &holds(3));
        site.ends(&format!("{TRY} --max-log-age 1ms"), 1, "outside --max-log-age");
        site.ends(&format!("{TRY} --until {time}"), 0, &holds(2));
        site.ends(&format!("{TRY} --before 2999-01-01T00:00:00Z"), 1, "does not reach");
        site.ends(&format!("{TRY} --before 2027-01-01T00:00"), 2, "seconds and a zone");
        site.ends(&format!("{TRY} --until T77-I{}", bob.index), 1, "check the position");
        fs::write(site.path("other"), OTHER).unwrap();
        site.ends("backups b --try-restore --identity other", 1, "encrypted to other keys");
        if site.kind == Kind::Host {
            site.ends(
                &format!("dump --backup b --identity key --before {time}"),
                0,
                r#"["alice"]"#,
            );
        } else {
            site.ends(&format!("volume pack b packed --until {bob}"), 0, "");
            site.ends(&format!("volume fetch packed plain --until {bob} --identity key"), 0, "");
            site.ends("backups plain --try-restore", 0, &holds(2));
        }

        let restore =
            |nth, what: &str| format!("restore {what} --identity key {}", site.alone(nth, 1));
        let (backup, pieces) = files(site, alice);
        site.ends(&restore(1, &backup), 1, "EMPTY");
        let advice = format!("--until {alice}");
        for piece in &pieces {
            let whole = fs::read(piece).unwrap();
            fs::write(piece, &whole[..whole.len() - 1]).unwrap();
        }
        assert!(site.ends(&restore(0, "b --latest"), 1, &advice).contains("damaged"));
        pieces.iter().for_each(|piece| fs::remove_file(piece).unwrap());
        assert!(site.ends(&restore(0, "b --latest"), 1, &advice).contains("missing"));
        assert!(!site.path("n0").exists());

        // The history after this step back is shorter, and still the right one.
        site.ends(&restore(0, &format!("b {advice}")), 0, &format!("The state ends at {alice}"));
        let node = serve(site, &format!("--backup-recipients {PUBLIC}"));
        write(site, "dave");
        let said = site.ends(&restore(2, "b --latest"), 0, site.either("2 accounts", "1 command"));
        assert!(!said.contains("warning"), "{said}");
        let said = site.ends(&format!("{TRY} --before 2999-01-01T00:00:00Z"), 1, "none has this");
        assert!(!said.contains("--until"), "{said}");

        // Without its backup, that history must not give way to the abandoned one.
        drop(node);
        let newest = site.objects("backups b").pop().unwrap();
        fs::remove_file(site.path(newest["file"].as_str().unwrap())).unwrap();
        site.ends(TRY, 1, "has archive segments, but no backup");
    });
}

#[test]
fn a_restart_fills_a_gap_and_other_recipients_begin_with_a_backup() {
    let site = &Site::new(Kind::Host);
    let node = serve(site, "");
    let [alice, _] = ["alice", "bob"].map(|name| write(site, name));
    drop(node);
    files(site, alice).1.iter().for_each(|piece| fs::remove_file(piece).unwrap());

    let node = serve(site, "");
    write(site, "carol");
    site.ends("dump --backup b --latest", 0, r#"["alice","bob","carol"]"#);
    assert_eq!(site.objects("backups b").len(), 1);
    drop(node);

    let _node = serve(site, &format!("--backup-recipients {PUBLIC}"));
    site.comes_to("backups b", 0, ".backup.age");
}

#[test]
fn a_log_that_was_purged_meanwhile_begins_another_chain() {
    let site = &Site::new(Kind::Manager);
    let node = serve(site, "");
    write(site, "alice");
    drop(node);

    let node = site.serve(0, &format!("{} --snapshot-after 1", site.alone(0, 1)));
    for name in ["bob", "carol"] {
        site.write("https", name);
        site.ends(&format!("backup {name}.backup --snapshot"), 0, "");
    }
    drop(node);

    let _node = serve(site, "");
    write(site, "dave");
    site.ends(TRY, 0, "4 accounts");
    assert_eq!(site.ends("backups b", 0, "").matches("any moment").count(), 2);
    site.ends(
        &format!("backups {} --try-restore --latest", files(site, Position::default()).0),
        1,
        "is missing",
    );
}

#[test]
fn a_scheduled_backup_returns_only_with_the_log_before_it() {
    let site = &Site::new(Kind::Host);
    let plan = "--backup-dir b --backup-every 360d --backup-log-every 1h";
    let node = site.serve(0, &format!("{} {plan}", site.alone(0, 1)));
    site.comes_to("status", 0, "the newest backup in b");
    for name in ["alice", "bob"] {
        site.write("https", name);
        site.ends("backup --scheduled", 0, "");
    }
    drop(node);

    let (first, _) = files(site, Position::default());
    site.ends(&format!("log --backup {first} --latest"), 0, "bob");
    site.ends("log --backup b --latest", 0, "earlier commands need an earlier backup");
}

#[test]
fn the_first_backup_of_an_idle_server_passes_the_check_of_the_archived_log() {
    with_both(|site| {
        let unarchived = site.serve(0, &site.alone(0, 1));
        site.comes_to("health", 0, "");
        site.write("https", "alice");
        drop(unarchived);

        let _node = serve(site, "");
        site.ends("backup --scheduled", 0, "");
        site.ends("backups b --try-restore --max-age 26h --max-log-age 2h", 0, "restores");
    });
}
