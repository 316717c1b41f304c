//! Before and after a recovery: an archive that reaches further, and old data that returns.

use std::fs::{self, File};

use telegraph_test_support::{clean_command, eventually, shown};

use crate::operators::archived_log::{serve, write};
use crate::operators::offsite::PUBLIC;
use crate::operators::site::{Kind, Site, with_both};

/// Returns what `volume judge` says of `n0`, as if each directory lay on a host of its name.
fn judge(site: &Site) -> String {
    let described = site.ends("volume describe --members n0 n1", 0, "");
    let lines = described.lines().map(|line| format!("{0} {0} {line}\n", &line[..2]));
    fs::write(site.path("lines"), String::from_iter(lines)).unwrap();

    let mut command = site.command("volume judge n0");
    let output = command.stdin(File::open(site.path("lines")).unwrap()).output().unwrap();
    assert!(output.status.success(), "{}", shown(&output));
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn a_survivor_is_compared_with_the_archive_of_its_own_cluster_without_a_key() {
    let site = &Site::new(Kind::Manager);
    let encrypted = format!("--backup-recipients {PUBLIC}");
    let mut node = serve(site, &encrypted);
    write(site, "alice");
    node.terminate();
    assert_eq!(site.ends("volume newer n0 b", 0, ""), "");

    // The copy stands for a manager that was cut off at this point.
    let copied = clean_command("cp").arg("-r").args([site.path("n0"), site.path("cut")]).output();
    assert!(copied.unwrap().status.success());
    let mut node = serve(site, &encrypted);
    let reached = write(site, "bob");
    node.terminate();
    let restore = site.ends("volume newer cut b", 0, " --latest --identity KEY_FILE");
    let folder = restore.split(' ').next().unwrap();
    let trial = format!("backups {} --try-restore", restore.trim().replace("KEY_FILE", "key"));
    site.ends(&trial, 0, "2 accounts");

    let beyond_a_gap = format!("20990101T000000Z_T{0}-I900_T{0}-I901.piece.age", reached.term);
    fs::write(site.path(folder).join("log").join(beyond_a_gap), "x").unwrap();
    let restore = site.ends("volume newer cut b", 0, " --until T");
    assert!(!restore.contains("I901"), "{restore}");

    let mut stranger = site.serve(1, &site.alone(1, 1));
    site.comes_to("health --data-dir n1", 0, "");
    stranger.terminate();
    assert_eq!(site.ends("volume newer n1 b", 0, ""), "");

    fs::write(site.path(folder).join("abandoned"), "").unwrap();
    assert_eq!(site.ends("volume newer cut b", 0, ""), "");
}

#[test]
fn data_is_abandoned_beside_a_cluster_that_was_restored_but_not_beside_an_empty_one() {
    let site = &Site::new(Kind::Manager);
    let mut old = site.serve(0, &site.alone(0, 1));
    site.write("https", "alice");
    site.ends("backup old.backup", 0, "");
    old.terminate();
    assert!(judge(site).starts_with("unknown n0 "));

    let empty = site.serve(1, &format!("{} --wait-for-restore false", site.alone(1, 1)));
    eventually("another cluster", || judge(site).starts_with("foreign n0 ").then_some(()));
    site.lose(1, empty);

    site.ends(&format!("restore old.backup {}", site.alone(1, 1)), 0, "Restored");
    let _restored = site.serve(1, &site.alone(1, 1));
    eventually("the proof", || judge(site).starts_with("abandoned n0 ").then_some(()));
}

#[test]
fn a_rival_shows_in_the_metrics_while_it_answers_and_stops_nothing() {
    with_both(|site| {
        let own = site.either(format!("--operations-listen {}", site.operations), String::new());
        let _own = site.serve(0, &format!("{} {own}", site.flags(0, 1)));
        site.write("https", "alice");
        assert!(site.metrics().contains("\nraft_rival_nodes 0\n"));

        let rival = site.serve(2, &site.alone(2, 1));
        eventually("the rival", || site.metrics().find("\nraft_rival_nodes 1\n"));
        site.write("https", "bob");
        site.ends("health --data-dir n2", 0, "");

        drop(rival);
        eventually("its end", || site.metrics().find("\nraft_rival_nodes 0\n"));
    });
}
