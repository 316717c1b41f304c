//! Backups never fall back to plain text.

use std::fs;

use telegraph_test_support::{built, clean_command, files_below, shown};

use crate::operators::aged_bucket::Bucket;
use crate::operators::offsite::PUBLIC;
use crate::operators::site::{Kind, Site, with_both};

const BESIDE_ENCRYPTED: &str = "it holds encrypted backups";

fn is_encrypted(site: &Site, file: &str) -> bool {
    fs::read(site.path(file)).unwrap().starts_with(b"age-encryption.org")
}

/// Returns the number of plain backups and pieces in the directory `b`.
fn plain_files(site: &Site) -> usize {
    let files = files_below(&site.path("b"));
    let endings = files.iter().filter_map(|it| it.extension());
    endings.filter(|it| *it == "backup" || *it == "piece").count()
}

#[test]
fn a_backup_by_hand_has_the_keys_of_the_node_also_once_it_has_stopped() {
    with_both(|site| {
        let node = site.serve(0, &format!("{} --backup-recipients {PUBLIC}", site.alone(0, 1)));
        site.comes_to("health", 0, "");
        site.ends("backup usual.backup", 0, "It is encrypted");
        site.ends("backup snapshot.backup --snapshot", 0, "It is encrypted");
        assert!(is_encrypted(site, "usual.backup"));
        assert!(site.command("backup -").output().unwrap().stdout.starts_with(b"age-encryption"));
        site.ends("backup chosen.backup --backup-recipients none", 0, "Wrote");
        assert!(!is_encrypted(site, "chosen.backup"));
        site.write("https", "alice");
        fs::write(site.path("own.toml"), "backup-recipients = 'none'").unwrap();
        site.ends("backup overridden.backup --config own.toml", 0, "It is encrypted");
        drop(node);

        fs::create_dir(site.path("out")).unwrap();
        let last = site.objects("backup out/last.backup").remove(0)["last"].take();
        let before = format!("--before T{}-I{}", last["term"], last["index"]);
        for (file, flags) in [("a", ""), ("b", "--config own.toml"), ("c", before.as_str())] {
            site.ends(&format!("backup out/{file}.backup {flags}"), 0, "It is encrypted");
            assert!(is_encrypted(site, &format!("out/{file}.backup")));
        }
        assert!(site.command("backup -").output().unwrap().stdout.starts_with(b"age-encryption"));

        let mut tool = clean_command(built("raft-core"));
        tool.arg("backup").args([site.path("n0"), site.path("out/tool.backup")]);
        assert!(shown(&tool.output().unwrap()).contains("this node encrypts its backups"));
        assert!(tool.arg("--plain").output().unwrap().status.success());

        // The keys last until a start without them.
        let node = site.serve(0, &site.alone(0, 1));
        site.comes_to("health", 0, "");
        drop(node);
        site.ends("backup stopped.backup", 1, "beside encrypted ones");
        assert!(!site.path("stopped.backup").exists());
        site.ends("backup stopped.backup --backup-recipients none", 0, "Wrote");
    });
}

#[test]
fn no_plain_file_gets_a_name_that_ends_in_age() {
    with_both(|site| {
        let refuses = |line: &str| {
            site.ends(line, 1, "would not be encrypted");
            assert!(!site.path("a.backup.age").exists(), "{line}");
        };
        let node = site.serve(0, &site.alone(0, 1));
        site.write("https", "alice");
        site.ends("backup plain.backup", 0, "");
        for flags in ["", "--snapshot", "--with-log", "--backup-recipients none"] {
            refuses(&format!("backup a.backup.age {flags}"));
        }

        drop(node);
        refuses("backup a.backup.age");
        if site.kind == Kind::Manager {
            refuses("volume fetch plain.backup a.backup.age");
        }
    });
}

#[test]
fn a_node_without_keys_serves_but_stores_nothing_beside_encrypted_backups() {
    with_both(|site| {
        let flags = format!("{} --backup-dir b --backup-every 360d", site.alone(0, 1));
        let archiving = format!("{flags} --backup-log-every 1s");
        let node = site.serve(0, &format!("{archiving} --backup-recipients {PUBLIC}"));
        site.comes_to("backup --scheduled", 0, ".backup.age");
        drop(node);

        let node = site.serve(0, &archiving);
        site.write("https", "alice");
        site.comes_to("status", 0, &format!("failed to archive the log in b: {BESIDE_ENCRYPTED}"));
        site.ends("backup --scheduled", 1, BESIDE_ENCRYPTED);
        drop(node);

        // Without the archived log, another schedule keeps the directory.
        let _node = site.serve(0, &format!("{flags} --backup-recipients none"));
        site.comes_to("status", 0, BESIDE_ENCRYPTED);
        site.ends("backup --scheduled", 1, BESIDE_ENCRYPTED);
        assert_eq!(plain_files(site), 0);

        fs::rename(site.path("b"), site.path("encrypted")).unwrap();
        site.comes_to("backup --scheduled", 0, "Wrote b/");
        assert!(plain_files(site) > 0);
    });
}

#[test]
fn a_bucket_gets_plain_backups_only_by_choice_and_until_it_has_an_encrypted_one() {
    let site = &mut Site::new(Kind::Manager);
    let bucket = Bucket::at(site);
    let plan = "--backup-url s3://b/p --backup-every 360d --backup-log-every 1s";
    let serve = |more: &str| site.serve(0, &format!("{} {plan} {more}", site.alone(0, 1)));

    let node = serve("");
    site.write("https", "alice");
    site.comes_to("status", 0, "the first upload to a bucket needs --backup-recipients");
    site.ends("backup --scheduled", 1, "or `none` for plain backups");
    assert_eq!(bucket.names(""), [""; 0]);
    drop(node);

    // Once the bucket has plain backups, they go on without the setting.
    for choice in ["--backup-recipients none", ""] {
        let _node = serve(choice);
        site.comes_to("backup --scheduled", 0, "Wrote s3://b/p/");
    }
    assert_eq!(bucket.names(".age"), [""; 0]);

    let node = serve(&format!("--backup-recipients {PUBLIC}"));
    site.comes_to("backup --scheduled", 0, ".backup.age");
    drop(node);

    let plain = || [bucket.names(".backup"), bucket.names(".piece")];
    let before = plain();
    let _node = serve("");
    site.write("https", "bob");
    site.comes_to("status", 0, &format!("the log in s3://b/p: {BESIDE_ENCRYPTED}"));
    site.ends("backup --scheduled", 1, BESIDE_ENCRYPTED);
    assert_eq!(plain(), before);
}
