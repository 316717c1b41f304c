//! A server is set back together with its backups, which are copied to one place before and after.

use std::fs;

use raft_core_ops::internal::clock::unix_ms;
use telegraph_test_support::{Process, eventually};

use crate::operators::archived_log::{serve, write};
use crate::operators::histories::copy;
use crate::operators::offsite::PUBLIC;
use crate::operators::site::{Kind, Site, with_both};

const REFUSAL: &str = "has several pasts";

/// Archives alice and `lost`, and copies that to `offsite`. Returns a node that has only alice.
fn set_back(site: &Site, flags: &str, lost: &[&str], backs_up: bool) -> Process {
    let mut node = serve(site, flags);
    write(site, "alice");
    node.terminate();
    copy(site, "n0", "image-n0");
    copy(site, "b", "image-b");

    let node = serve(site, flags);
    lost.iter().for_each(|name| _ = write(site, name));
    if backs_up {
        site.ends("backup --scheduled", 0, "");
    }
    site.lose(0, node);
    fs::rename(site.path("b"), site.path("offsite")).unwrap();
    fs::rename(site.path("image-n0"), site.path("n0")).unwrap();
    fs::rename(site.path("image-b"), site.path("b")).unwrap();

    // Names have whole seconds, and the next copy must replace no file.
    let second = unix_ms() / 1000;
    eventually("the next second", || (unix_ms() / 1000 > second).then_some(()));
    serve(site, flags)
}

fn dump(site: &Site, flags: &str, code: i32, words: &str) {
    site.ends(&format!("dump --backup offsite {flags}"), code, words);
}

#[test]
fn two_pasts_in_one_folder_are_not_joined_and_each_can_be_restored() {
    with_both(|site| {
        let node = set_back(site, &format!("--backup-recipients {PUBLIC}"), &["lost"], false);
        for name in ["bob", "carol", "dave"] {
            write(site, name);
        }
        site.lose(0, node);
        copy(site, "b/.", "offsite");

        let restore = format!("restore offsite --identity key {}", site.alone(0, 1));
        let trial = "backups offsite --try-restore --identity key";
        for command in [&restore, &format!("{restore} --latest"), trial] {
            assert!(site.ends(command, 1, REFUSAL).contains("--past 2"));
        }
        assert!(!site.path("n0").exists());

        let holds = |count: u32| format!(" {count} {}", site.either("account", "command"));
        site.ends(&format!("{trial} --past 1"), 0, &holds(2));
        site.ends(&format!("{restore} --past 3"), 1, REFUSAL);
        site.ends(&format!("{restore} --past 2"), 0, &holds(4));
        if site.kind == Kind::Host {
            dump(site, "--identity key --past 1", 0, r#"["alice","lost"]"#);
            dump(site, "--identity key --past 2", 0, r#"["alice","bob","carol","dave"]"#);
        } else {
            site.ends("volume pack offsite packed", 0, "");
            site.ends("volume fetch packed plain --latest --identity key", 1, REFUSAL);
            site.ends("volume fetch packed plain --past 2 --identity key", 0, "");
        }
    });
}

#[test]
fn a_backup_of_the_present_gets_no_later_piece_of_the_lost_past() {
    let site = &Site::new(Kind::Host);
    let _node = set_back(site, "", &["lost", "gone", "away"], false);
    let bob = write(site, "bob");
    site.ends("backup --scheduled", 0, "");
    copy(site, "b/.", "offsite");

    dump(site, "", 1, REFUSAL);
    dump(site, "--past 2", 0, r#"["alice","bob"]"#);
    dump(site, "--past 1", 0, r#"["alice","lost","gone","away"]"#);
    dump(site, &format!("--past 1 --until {bob}"), 0, r#"["alice","lost"]"#);
    let newest = site.objects("backups b").pop().unwrap()["file"].as_str().unwrap().to_owned();
    let newest = newest.replacen('b', "offsite", 1);
    site.ends(&format!("dump --backup {newest} --past 1"), 1, "does not show to which it belongs");

    // A backup beyond both pasts ends the doubt.
    for name in ["carol", "dave", "eve", "frank"] {
        write(site, name);
    }
    site.ends("backup --scheduled", 0, "");
    copy(site, "b/.", "offsite");
    dump(site, "", 0, r#"["alice","bob","carol","dave","eve","frank"]"#);
}

#[test]
fn a_backup_of_the_lost_past_is_not_taken_for_the_newest_state() {
    with_both(|site| {
        let _node = set_back(site, "", &["lost", "gone", "away"], true);
        write(site, "bob");
        copy(site, "b/.", "offsite");

        if site.kind == Kind::Host {
            dump(site, "", 1, REFUSAL);
            dump(site, "--past 2", 0, r#"["alice","bob"]"#);
        } else {
            site.ends("volume pack offsite packed", 0, "");
            site.ends("volume fetch packed plain --latest", 1, REFUSAL);
            site.ends("volume fetch packed plain --past 2", 0, "");
            site.ends("backups plain --try-restore", 0, " 2 accounts");
        }
    });
}
