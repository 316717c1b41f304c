//! A standby for people outside, and an operator's tools while nothing runs.

use std::fs;

use telegraph_test_support::{PATIENCE, wait_until};

use super::fleet::{Fleet, address};
use super::{output, text};

/// Runs a command, and returns its exit code and all that it prints.
pub(super) fn run(line: &str) -> (Option<i32>, String) {
    let ended = output(&Vec::from_iter(line.split(' ')));
    (ended.status.code(), text(&ended.stdout) + &text(&ended.stderr))
}

#[test]
fn a_standby_that_never_votes_forms_no_cluster_and_its_backups_are_verified_afterwards() {
    let mut fleet = Fleet::new();
    let (data, backups) = (fleet.path("a-public"), fleet.path("backups"));
    let mut start = |name, own, other, more: &str| {
        let (at, other) = (address(own), address(other));
        let line = format!("--name={name} --advertise={at} --discovery-host={other} {more}");
        fleet.serve(name, own, &Vec::from_iter(line.split(' ').chain(["--bootstrap-expect=1"])));
    };
    let says = |command: &str, words: &str| {
        wait_until(words, PATIENCE, || {
            run(&format!("{command} --data-dir {data}")).1.contains(words)
        });
    };
    start("a-public", 226, 227, "--never-votes=true");
    says("status", "it never votes");
    start("voter", 227, 226, &format!("--backup-dir={backups}/voter"));
    says("member promote a-public", "is set never to vote");
    let link = text(&output(&["account", "invite", "--link", "--data-dir", &data]).stdout);
    says(&format!("account revoke-invitation {}", link.trim()), "is revoked");

    let list = || run(&format!("backups {backups}"));
    wait_until("a backup", PATIENCE, || list().0 == Some(0));
    fleet.kill(227);
    let whole = fs::read(list().1.split_whitespace().last().unwrap()).unwrap();
    fs::write(format!("{backups}/cut.backup"), &whole[..whole.len() - 1]).unwrap();
    let (code, said) = list();
    assert!(said.starts_with(&format!("UNUSABLE {backups}/cut.backup")), "{said}");
    assert!(code == Some(1) && said.contains("\nintact"), "{said}");
}

#[test]
fn a_wrong_setting_or_a_damaged_file_is_named_briefly() {
    let fleet = Fleet::new();
    fs::write(fleet.path("long.toml"), "x".repeat(100_000)).unwrap();
    fs::write(fleet.path("certs/relay.key"), "").unwrap();
    let files = fleet.files_of("data", 228).join(" ");
    for (flag, words) in [
        ("--client-address=0.0.0.0", "client-addresses"),
        ("--name=a/b", "name"),
        ("--relay=localhost", "copy it again"),
        (&format!("--config={}", fleet.path("long.toml")), "long.toml"),
    ] {
        let (code, said) = run(&format!("serve --bootstrap-expect=1 {files} {flag}"));
        assert!(code == Some(2) && said.contains(words), "{said}");
        assert!(said.len() < 1000 && !said.contains("assembly"), "{said}");
    }
}
