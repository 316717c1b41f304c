//! Backups that leave the machine. The stage `object-store` has the tests with a real store.

use std::fs::{self, File};
use std::net::TcpListener;
use std::process::{Command, Output};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use telegraph_test_support::{Terminal, free_port, shown};

use crate::operators::site::{Kind, Site, with_both};

pub(super) const PUBLIC: &str = "age130q55scsh3d7gcgaccu7hnr3pvyv8khm6tjc9h57deqhlwuacvfqjy6hx5";
pub(super) const PRIVATE: &str =
    "AGE-SECRET-KEY-18VC77GG9KHJK62960W828FKUWNA4T5W4NUC7GW9PRE0SYTXJP7WSMLWV3T";
pub(super) const OTHER: &str =
    "AGE-SECRET-KEY-1X7K6ZLXP7AUJ5P60VUA9HWZMKVXX2NZY0RFYJ3UJQW2FVUCU50VQ3UXPWN";

fn piped_backup(site: &Site, flags: &str) -> Vec<u8> {
    let made = site.command(&format!("backup - {flags}")).output().unwrap();
    assert!(made.status.success() && !site.path("-").exists(), "{}", shown(&made));
    made.stdout
}

fn piped_restore(site: &Site, bytes: &[u8]) -> Output {
    fs::write(site.path("piped"), bytes).unwrap();
    let mut restore = site.command(&format!("restore - --identity key {}", site.alone(1, 1)));
    restore.stdin(File::open(site.path("piped")).unwrap()).output().unwrap()
}

fn names_alice(bytes: &[u8]) -> bool {
    bytes.windows(5).any(|it| it == b"alice")
}

#[test]
fn a_stream_is_restored_whole_or_not_at_all() {
    with_both(|site| {
        fs::write(site.path("key"), format!("\u{feff}# Saved on Windows\r\n{PRIVATE} \r\n"))
            .unwrap();
        let node = site.serve(0, &site.alone(0, 1));
        site.write("https", "alice");
        let terminal = Terminal::start(&site.command("backup -"));
        terminal.see("is a terminal");
        assert_eq!(terminal.ends(), Some(1));
        let encrypted = format!("--backup-recipients {PUBLIC}");
        let mut streams =
            vec![piped_backup(site, ""), piped_backup(site, &format!("{encrypted} --snapshot"))];
        drop(node);
        streams.extend([piped_backup(site, ""), piped_backup(site, &encrypted)]);
        assert_eq!(
            Vec::from_iter(streams.iter().map(|it| names_alice(it))),
            [true, false, true, false]
        );
        for whole in streams {
            fs::create_dir(site.path("n1")).unwrap();
            for length in [0, 30, whole.len() / 2, whole.len() - 1] {
                let refused = piped_restore(site, &whole[..length]);
                assert!(shown(&refused).contains("cut short"), "{length}: {}", shown(&refused));
                assert_eq!(refused.status.code(), Some(1));
                assert_eq!(site.path("n1").read_dir().unwrap().count(), 0);
            }
            let restored = piped_restore(site, &whole);
            assert!(restored.status.success(), "{}", shown(&restored));
            assert!(names_alice(&piped_backup(site, "--data-dir n1")));
            fs::remove_dir_all(site.path("n1")).unwrap();
        }
    });
}

/// `good` is an encrypted backup of the schedule, which the file `key` opens.
fn check_order_of_renamed_copies(site: &Site, good: &str) {
    fs::create_dir(site.path("week")).unwrap();
    let days = ["week/wed.backup.age", "week/thu.backup.age", "week/fri.backup.age"];
    for (number, day) in (1..).zip(days) {
        fs::copy(site.path(good), site.path(day)).unwrap();
        let date = UNIX_EPOCH + Duration::from_secs(number * 86_400);
        File::open(site.path(day)).unwrap().set_modified(date).unwrap();
    }
    let listed = site.objects("backups week");
    assert_eq!(Vec::from_iter(listed.iter().map(|it| it["file"].as_str().unwrap())), days);

    let scheduled = site.path(&good.replacen("backups", "week", 1));
    fs::create_dir(scheduled.parent().unwrap()).unwrap();
    fs::copy(site.path(good), &scheduled).unwrap();
    assert!(!site.ends("backups week", 0, "time unknown").contains("may be newer"));
    let later = SystemTime::now() + Duration::from_secs(86_400);
    File::open(site.path(days[0])).unwrap().set_modified(later).unwrap();
    site.ends("backups week", 0, "week/wed.backup.age may be newer");
    assert_eq!(site.path(site.objects("backups week")[3]["file"].as_str().unwrap()), scheduled);
    assert!(!site.ends("backups week --identity key", 0, "intact").contains("may be newer"));
}

#[test]
fn encrypted_backups_are_listed_without_a_key_and_outlive_a_reinstallation() {
    with_both(|site| {
        fs::write(site.path("key"), PRIVATE).unwrap();
        fs::write(site.path("other"), OTHER).unwrap();
        let node = site.serve(0, &site.alone(0, 1));
        for name in ["alice", "bob", "carol"] {
            site.write("https", name);
        }
        drop(node);
        let schedule = "--backup-dir backups --backup-keep 1 --backup-every 360d";
        let flags = format!("{} {schedule} --backup-recipients {PUBLIC}", site.alone(0, 1));
        let node = site.serve(0, &flags);
        site.comes_to("backups backups", 0, "encrypted");
        let good = site.objects("backups backups")[0]["file"].as_str().unwrap().to_owned();
        assert!(!names_alice(&fs::read(site.path(&good)).unwrap()));
        fs::copy(site.path(&good), site.path("renamed.backup.age")).unwrap();
        site.ends("backups renamed.backup.age", 0, "time unknown, file changed");
        assert_eq!(site.objects("backups renamed.backup.age")[0]["time_unix_ms"], 0);
        check_order_of_renamed_copies(site, &good);
        site.ends("backups backups --identity key", 0, "intact");
        fs::write(site.path("noted"), format!("Backups\nPublic key: {PUBLIC} {PRIVATE}")).unwrap();
        site.ends("backups backups --identity noted", 0, "intact");
        for (unfit, why) in [(PUBLIC, "no private key"), (&PRIVATE[..50], "line 1")] {
            fs::write(site.path("unfit"), unfit).unwrap();
            let said = site.ends("backups backups --identity unfit", 1, why);
            assert!(said.contains("private key whole") && !said.contains("UNUSABLE"), "{said}");
        }
        for (keys, code) in
            [(format!("# ours {PUBLIC}"), 1), (format!("# ours\r\n{PUBLIC}\r\n"), 0)]
        {
            let made = site.command("backup - --backup-recipients").arg(keys).output().unwrap();
            assert!(
                made.status.code() == Some(code) && !names_alice(&made.stdout),
                "{}",
                shown(&made)
            );
        }
        let said = site.ends("backups backups --identity other", 1, "encrypted to other keys");
        assert!(!said.contains("UNUSABLE"), "{said}");
        fs::write(site.path("armored"), "-----BEGIN AGE ENCRYPTED FILE-----\n").unwrap();
        site.ends("backups armored --identity key", 1, "age --decrypt");
        site.lose(0, node);

        let waiting = site.serve(0, &flags);
        site.comes_to("health", 3, "backups holds backups");
        drop(waiting);
        let _empty = site.serve(0, &format!("{flags} --wait-for-restore false"));
        site.comes_to("backups backups", 0, "2 histories");
        let all = site.objects("backups backups");
        let empty = all.iter().filter_map(|it| it["file"].as_str()).find(|it| *it != good).unwrap();
        let restore = |nth, file: &str| format!("restore {file} {}", site.alone(nth, 1));
        site.ends(&(restore(2, empty) + " --identity key"), 0, "ANOTHER HISTORY");
        site.ends(&format!("backups {empty} --try-restore --identity key"), 1, "ANOTHER HISTORY");
        site.ends("backups backups --try-restore --identity key", 1, "has had more writes");
        site.ends(&restore(1, &good), 1, "--identity");
        let said = site.ends(
            &(restore(1, &good) + " --identity key"),
            0,
            site.either("3 accounts", "a snapshot of 22 bytes"),
        );
        assert!(!said.contains("warning"), "{said}");
    });
}

#[test]
fn a_script_learns_of_a_longer_history_without_opening_a_backup() {
    let site = Site::new(Kind::Manager);
    let long = "backups/00000000000000aa/20270101T120000Z-T5-I77.backup.age";
    let short = "backups/00000000000000bb/20270102T120000Z-T1-I9.backup.age";
    for file in [long, short].map(|it| site.path(it)) {
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, "age-encryption.org/v1").unwrap();
    }
    assert!(!site.ends(&format!("volume compare {long}"), 0, "").contains("ANOTHER"));
    site.ends("backups backups", 0, "the newest is a new installation");
    let compare = format!("volume compare {short}");
    site.ends(&compare, 0, "ANOTHER HISTORY");
    let terminal = Terminal::start(&site.command(&compare));
    terminal.see("Continue?").keys("n\r");
    assert_eq!(terminal.ends(), Some(1));
}

#[test]
fn an_empty_variable_does_not_turn_off_the_encryption_in_the_file_of_settings() {
    with_both(|site| {
        fs::write(site.path("own.toml"), format!("backup-recipients = '{PUBLIC}'")).unwrap();
        let command = |line: &str| {
            let mut command = site.command(&format!("{line} --config own.toml"));
            command.env(site.variable("BACKUP_RECIPIENTS"), "");
            command
        };
        let _node = site.start(0, command(&format!("serve {} --backup-dir b", site.alone(0, 1))));
        site.comes_to("backups b", 0, ".backup.age");
        assert!(command("backup -").output().unwrap().stdout.starts_with(b"age-encryption.org"));
    });
}

#[test]
fn status_tells_of_failing_backups_and_of_the_end_of_their_encryption() {
    with_both(|site| {
        let flags = format!("{} --backup-dir b --wait-for-restore false", site.alone(0, 1));
        fs::write(site.path("b"), "a file is in the way").unwrap();
        let node = site.serve(0, &flags);
        site.comes_to("status", 0, "backup: failed to make a backup in b");
        site.write("https", "alice");
        let doctor = site.command(&format!("doctor {flags}")).output().unwrap();
        assert!(shown(&doctor).contains("failed to make a backup"), "{}", shown(&doctor));
        site.ends("backup --scheduled", 1, "no backup was made in b");

        fs::remove_file(site.path("b")).unwrap();
        site.ends("backup --scheduled", 0, "Wrote b/");
        site.comes_to("status", 0, "the newest backup in b");
        site.ends("status", 0, "backups are not encrypted");
        site.ends("backups b --try-restore --max-age 1h", 0, "restores");
        site.ends("backups b --try-restore --max-age 1ms", 1, "outside --max-age");
        site.ends("backups b --try-restore --json", 0, r#""replies_unchecked_until":null"#);
        if site.kind == Kind::Manager {
            site.ends("volume pack b newest", 0, "");
            site.ends("backups newest --try-restore --max-age 1h", 0, "1 account");
        }
        drop(node);

        let node = site.serve(0, &format!("{flags} --backup-recipients {PUBLIC}"));
        site.comes_to("backups b", 0, ".backup.age");
        site.comes_to("status", 0, "backups are encrypted");
        drop(node);

        let mut misspelt = site.command(&format!("serve {flags}"));
        misspelt.env(site.variable("BACKUP_RECIPIENTS_FILE"), "keys");
        let node = site.start(0, misspelt);
        site.comes_to("status", 0, "it holds encrypted backups");
        assert!(node.log().contains("_BACKUP_RECIPIENTS?"), "{}", node.log());
    });
}

fn uploading(site: &Site, port: u16, flags: &str) -> Command {
    let mut serve =
        site.command(&format!("serve {} --backup-url s3://b/p {flags}", site.alone(0, 1)));
    serve.env("AWS_ENDPOINT_URL_S3", format!("http://127.0.0.1:{port}"));
    serve.envs([("AWS_ACCESS_KEY_ID", "id"), ("AWS_SECRET_ACCESS_KEY", "key")]);
    serve
}

#[test]
fn a_silent_or_absent_store_holds_up_no_write_but_keeps_a_new_cluster_from_forming() {
    with_both(|site| {
        let waiting = site.start(0, uploading(site, free_port(), ""));
        site.comes_to("health", 3, "until the bucket can be read");
        drop(waiting);
        let silent = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = silent.local_addr().unwrap().port();
        let _node = site.start(0, uploading(site, port, "--wait-for-restore false"));
        site.write("https", "alice");
        drop(silent);
        site.comes_to("status", 0, "uploads fail");
    });
}

#[test]
fn wrong_locations_and_keys_are_refused_at_the_start() {
    with_both(|site| {
        for (flags, words) in [
            ("--backup-url https://store/b", "expected s3://BUCKET/PREFIX"),
            ("--backup-url s3://store:9000/b", "AWS_ENDPOINT_URL"),
            ("--backup-dir s3://b/p", "belongs in --backup-url"),
            ("--backup-log-every 10s", "needs --backup-dir or --backup-url"),
            ("--backup-dir b --backup-log-every 10ms", "between a second and a day"),
            ("--backup-recipients age1cut", "whole public keys"),
            (&format!("--backup-recipients none,{PUBLIC}"), "whole public keys"),
            (&format!("--backup-recipients {PRIVATE}"), "a private key"),
        ] {
            let said = site.ends(&format!("serve {} {flags}", site.alone(0, 1)), 2, words);
            assert!(!said.contains(PRIVATE));
        }
    });
}

#[test]
fn hosted_nodes_take_certificates_for_another_name() {
    let issuer = Site::new(Kind::Manager);
    let site = Site::new(Kind::Host);
    for (from, to) in
        [("ca.pem", "ca.pem"), ("manager.pem", "node.pem"), ("manager.key", "node.key")]
    {
        fs::copy(issuer.path("certs").join(from), site.path("certs").join(to)).unwrap();
    }
    let flags = |nth| site.flags(nth, 2) + " --server-name telegraph-manager";
    let _nodes = [0, 1].map(|nth| site.serve(nth, &flags(nth)));
    site.write("https", "alice");
    site.ends("backup saved", 0, "");
    site.comes_to(&format!("restore saved {}", flags(2)), 1, "do not restore it");
}
