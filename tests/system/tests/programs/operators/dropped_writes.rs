//! Nothing drops writes or backups unasked: no restore, recovery, stop or extra backup.

use std::fs::{self, File};
use std::time::{Duration, SystemTime};

use telegraph_test_support::free_port;

use crate::operators::aged_bucket::Bucket;
use crate::operators::archived_log::{serve, write};
use crate::operators::histories::copy;
use crate::operators::site::{Kind, Site, with_both};

const REFUSAL: &str = "the archived log goes on";

/// Returns the commands that a refusal offers, without the name of the program.
fn offers(refusal: &str) -> Vec<&str> {
    let commands = refusal.lines().filter_map(|it| it.strip_prefix("    "));
    commands.map(|it| it.split_once(' ').unwrap().1).collect()
}

/// Runs a restore into `n0`, checks the number of people there, and empties that directory again.
#[track_caller]
fn restores(site: &Site, command: &str, people: usize) {
    site.ends(command, 0, "Created");
    site.ends("backup restored.backup", 0, "");
    let names = serde_json::to_string(&["alice", "bob"][..people]).unwrap();
    site.ends(
        site.either("backups restored.backup --try-restore", "dump --backup restored.backup"),
        0,
        &site.either(format!(" {people} account"), names),
    );
    fs::remove_file(site.path("restored.backup")).unwrap();
    fs::remove_dir_all(site.path("n0")).unwrap();
}

/// Loses a node whose newest backup has alice, and whose archived log has bob. Returns that backup.
fn lose_with_log(site: &Site) -> String {
    let mut node = serve(site, "");
    write(site, "alice");
    site.ends("backup --scheduled", 0, "");
    write(site, "bob");
    // A manager logs entries of its own, so only the backup of a stopped one is sure to have all.
    node.terminate();
    site.ends("backup last.backup", 0, "");
    site.lose(0, node);
    site.objects("backups b").pop().unwrap()["file"].as_str().unwrap().into()
}

#[test]
fn a_directory_means_its_newest_state_and_a_file_before_that_needs_a_choice() {
    with_both(|site| {
        let file = lose_with_log(site);
        let flags = site.alone(0, 1);
        restores(site, &format!("restore b {flags}"), 2);

        let refusal = site.ends(&format!("restore {file} {flags}"), 1, REFUSAL);
        assert!(!site.path("n0").exists());
        let [keep, go_back] = offers(&refusal)[..] else { panic!("{refusal}") };
        restores(site, keep, 2);
        restores(site, go_back, 1);

        if site.kind == Kind::Manager {
            let compare = format!("volume compare {file} --typed script");
            let said = site.ends(&compare, 0, REFUSAL);
            let [keeps, goes_back] = offers(&said)[..] else { panic!("{said}") };
            assert!(keep.contains(keeps) && go_back.contains(goes_back), "{said}");
            restores(site, &format!("restore {file} {flags} --chosen"), 1);
            site.ends("volume fetch b newest.backup", 0, "The state ends at");
            site.ends("backups newest.backup --try-restore", 0, "2 accounts");
        }
    });
}

#[test]
fn a_copy_of_a_backup_is_compared_with_the_log_that_the_settings_name() {
    with_both(|site| {
        copy(site, &lose_with_log(site), "copy");
        let flags = format!("{} --backup-dir b", site.alone(0, 1));
        for file in ["copy", "alice.backup"] {
            let refusal = site.ends(&format!("restore {file} {flags}"), 1, REFUSAL);
            let [keep, go_back] = offers(&refusal)[..] else { panic!("{refusal}") };
            restores(site, keep, 2);
            restores(site, go_back, 1);
        }
        restores(site, &format!("restore last.backup {flags}"), 2);

        // Only a node that archives its log insists on a location that cannot be read.
        fs::create_dir(site.path("apart")).unwrap();
        copy(site, "key", "apart/key");
        let unreadable = flags.replace("--backup-dir b", "--backup-dir apart/key");
        restores(site, &format!("restore copy {unreadable}"), 1);
        let restore = format!("restore copy {unreadable} --backup-log-every 1s");
        restores(site, offers(&site.ends(&restore, 1, "may go beyond"))[0], 1);

        if site.kind == Kind::Manager {
            // In a Swarm, each manager has a folder in the directory that the script names.
            fs::create_dir(site.path("all")).unwrap();
            copy(site, "b", "all/manager-1");
            site.ends("volume compare alice.backup --backup-dir all", 0, " all/manager-1/");
            assert!(
                !site.ends("volume compare last.backup --backup-dir all", 0, "").contains("all/")
            );
            let compare = "volume compare last.backup --backup-dir apart/key --backup-log-every 1s";
            assert!(site.ends(compare, 0, "was not read").contains(" --until T"));
        }
    });
}

#[test]
fn a_location_that_is_behind_another_one_is_not_taken_for_the_newest_state() {
    let site = &Site::new(Kind::Host);
    let mut node = serve(site, "");
    write(site, "alice");
    node.terminate();
    copy(site, "b", "behind");

    let node = serve(site, "");
    write(site, "bob");
    site.lose(0, node);

    let first = site.objects("backups behind")[0]["file"].as_str().unwrap().to_owned();
    let flags = format!("{} --backup-dir b", site.alone(0, 1));
    for source in [first.as_str(), "behind", "behind --latest"] {
        let refusal = site.ends(&format!("restore {source} {flags}"), 1, REFUSAL);
        let [keep, go_back] = offers(&refusal)[..] else { panic!("{refusal}") };
        restores(site, keep, 2);
        if source != first {
            restores(site, go_back, 1);
        }
    }
}

#[test]
fn a_recovery_is_refused_while_the_bucket_has_later_writes_or_cannot_be_read() {
    for kind in [Kind::Manager, Kind::Host] {
        let site = &mut Site::new(kind);
        let bucket = Bucket::at(site);
        let plan = "--backup-url s3://b/p --backup-every 360d --backup-log-every 1s";
        let flags = format!("{} {plan} --backup-recipients none", site.alone(0, 1));
        let recover = format!("recover {flags} --accept-loss");

        // The first copy stands for a node that was cut off before the last write.
        for name in ["alice", "bob"] {
            let mut node = site.serve(0, &flags);
            site.comes_to("status", 0, "the newest backup in s3://b/p");
            site.write("https", name);
            bucket.await_piece(name);
            node.terminate();
            copy(site, "n0", &format!("with-{name}"));
        }
        site.ends(&recover, 0, "Created");
        fs::remove_dir_all(site.path("n0")).unwrap();

        copy(site, "with-alice", "n0");
        site.ends(&format!("recover {flags}"), 1, "the backups go on to");
        let refusal = site.ends(&recover, 1, "the backups go on to");
        fs::rename(site.path("n0"), site.path("aside")).unwrap();
        restores(site, &format!("{} {flags}", offers(&refusal)[0]), 2);

        fs::rename(site.path("aside"), site.path("n0")).unwrap();
        site.store = Some(([127, 0, 0, 1], free_port()).into());
        site.ends(&recover, 1, "may have later writes");
        site.ends(&format!("{recover} --ignore-backups"), 0, "Created");
    }
}

#[test]
fn a_restore_and_a_recovery_look_at_the_directories_of_the_other_nodes() {
    for plan in ["", "--backup-log-every 1s"] {
        let site = &Site::new(Kind::Host);
        let flags = |folder| format!("{} --backup-dir all/{folder} {plan}", site.alone(0, 1));

        // The first directory stands for a node that has been away since its last backup.
        for name in ["alice", "bob"] {
            let mut node = site.serve(0, &flags(name));
            site.write("https", name);
            site.comes_to("backup --scheduled", 0, "Wrote");
            node.terminate();
            copy(site, "n0", &format!("with-{name}"));
        }
        fs::remove_dir_all(site.path("n0")).unwrap();

        for settings in [flags("alice"), site.alone(0, 1)] {
            let refusal = site.ends(&format!("restore all/alice {settings}"), 1, "all/bob");
            let [keep, go_back] = offers(&refusal)[..] else { panic!("{refusal}") };
            restores(site, keep, 2);
            restores(site, go_back, 1);
        }
        restores(site, &format!("restore all/bob {}", flags("alice")), 2);

        copy(site, "with-alice", "n0");
        site.ends(&format!("recover {} --accept-loss", flags("alice")), 1, "all/bob");
    }
}

#[test]
fn a_clean_stop_archives_the_last_writes() {
    with_both(|site| {
        let flags = site.alone(0, 1);
        let mut node = site.serve(0, &format!("{flags} --backup-dir b --backup-log-every 24h"));
        site.write("https", "alice");
        site.comes_to("backup --scheduled", 0, "Wrote");
        site.write("https", "bob");
        assert!(node.terminate().success());
        site.lose(0, node);
        restores(site, &format!("restore b {flags}"), 2);
    });
}

#[test]
fn extra_backups_displace_none_of_the_earlier_periods() {
    const PERIOD: Duration = Duration::from_hours(360 * 24);
    let site = &Site::new(Kind::Host);
    let plan = "--backup-dir b --backup-every 360d --backup-keep 2";
    let _node = site.serve(0, &format!("{} {plan}", site.alone(0, 1)));
    site.write("https", "alice");
    site.ends("backup --scheduled", 0, "");
    site.ends("backup model.backup", 0, "");

    let [expired, kept] = [2, 1].map(|periods| {
        let file = site.path(&format!("b/seats-201{}0101T000000Z.backup", 2 - periods));
        fs::copy(site.path("model.backup"), &file).unwrap();
        File::open(&file).unwrap().set_modified(SystemTime::now() - PERIOD * periods).unwrap();
        file
    });
    for _ in 0..2 {
        site.ends("backup --scheduled", 0, "");
    }
    assert!(kept.exists() && !expired.exists());
}
