//! Host, manager and embedder have the same commands and flags, as their help shows them.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Output;

use regex::Regex;
use telegraph_test_support::{Process, built, clean_command, eventually, run, shown};

const HOST: &str = "examples/seats";
const MANAGER: &str = "telegraph-manager";
const EMBEDDER: &str = "examples/own_main";

/// These are about typed commands, SQLite, idempotency keys, and certificates from another issuer.
const NOT_IN_MANAGER: &str = "client compare log strict --idempotency-keys --idempotency-ttl \
                              --keep-log-bytes --keep-reply-bytes --server-name";

/// An embedder has its own settings file, HTTP server and log.
const NOT_IN_EMBEDDER: &str =
    "--config --rest-listen --max-connections --own-network --log --log-format";

fn ask(program: &str, line: &str) -> Output {
    run(program, &Vec::from_iter(line.split_whitespace()))
}

/// Returns the help of every command.
fn helps(program: &str) -> BTreeMap<String, String> {
    let mut all = BTreeMap::new();
    let mut paths = vec![String::new()];
    while let Some(path) = paths.pop() {
        let help = String::from_utf8(ask(program, &format!("{path} --help")).stdout).unwrap();
        let list = help.lines().skip_while(|it| *it != "Commands:").take_while(|it| !it.is_empty());
        let names = list.filter_map(|it| it.strip_prefix("  ")?.split(' ').next());
        paths
            .extend(names.filter(|it| !["", "help"].contains(it)).map(|it| format!("{path}{it} ")));
        all.insert(path, help);
    }
    all
}

/// Returns each command with each of its flags. A value shows as `<`, and an optional one as `[`.
fn surface(program: &str) -> BTreeSet<String> {
    let flag = Regex::new(r"(?m)^  (?:-[a-zA-Z], |    )(--[a-z-]+(?: [<\[])?)").unwrap();
    let mut all = BTreeSet::new();
    for (path, help) in helps(program) {
        let path = path.trim_start_matches("cluster ");
        all.extend(flag.captures_iter(&help).map(|it| format!("{path}{}", &it[1])));
    }
    all
}

#[track_caller]
fn assert_has(all: &BTreeSet<String>, wanted: &BTreeSet<String>, but_for: &str) {
    let is_excused =
        |line: &str| line.split(' ').any(|word| but_for.split(' ').any(|it| it == word));
    let missing = Vec::from_iter(wanted.difference(all).filter(|line| !is_excused(line)));
    assert!(missing.is_empty(), "{missing:#?}");
}

#[test]
fn the_three_kinds_of_program_take_the_same_commands_and_flags() {
    let [host, manager, mut embedder] = [HOST, MANAGER, EMBEDDER].map(surface);
    assert!(embedder.remove("serve --step <") && embedder.contains("member can-restart --json"));

    assert_has(&host, &embedder, "");
    // The manager's development mode has no data to restore or examine.
    assert_has(&manager, &embedder, &format!("{NOT_IN_MANAGER} --dev"));
    assert_has(&embedder, &(&host & &manager), &format!("{NOT_IN_EMBEDDER} --version"));

    for (all, but_for) in [(host, ""), (manager, "--dev"), (embedder, "")] {
        for command in ["doctor", "restore", "recover"] {
            let of_serve = all.iter().filter_map(|it| it.strip_prefix("serve "));
            assert_has(&all, &of_serve.map(|flag| format!("{command} {flag}")).collect(), but_for);
        }
    }
}

#[test]
fn every_default_in_the_help_is_accepted() {
    let start = Regex::new(r"(?m)^  (?:-[a-zA-Z], |    )--").unwrap();
    let default =
        Regex::new(r"(?s)^([a-z-]+) \[?<.*?\[default:[ \n]+([^ \n;,]+)\](?:[^:]|$)").unwrap();
    // Values are checked before the help is printed.
    assert!(!ask(HOST, "serve --table-buffer-bytes=much --help").status.success());

    for program in [HOST, MANAGER, EMBEDDER, "telegraph-relay"] {
        let mut count = 0;
        for (path, help) in helps(program) {
            let defaults = start.split(&help).filter_map(|it| default.captures(it));
            let flags = Vec::from_iter(defaults.map(|it| format!("--{}={}", &it[1], &it[2])));
            count += flags.len();
            let output = ask(program, &format!("{path} {} --help", flags.join(" ")));
            assert!(output.status.success(), "{program} {path}: {}", shown(&output));
        }
        assert_ne!(count, 0, "{program}");
    }
}

#[test]
fn an_embedder_restores_with_the_line_and_variables_of_its_node() {
    let directory = tempfile::tempdir().unwrap();
    let command = |line: &str| {
        let mut command = clean_command(built(EMBEDDER));
        command.args(line.split(' ')).env("TALLY_DATA_DIR", "raft").current_dir(&directory);
        command
    };
    let says = |line: &str, words: &str| {
        let output = command(line).output().unwrap();
        assert!(output.status.success() && shown(&output).contains(words), "{}", shown(&output));
    };
    let serve = |tally: &str| {
        let mut node = Process::of(command("serve --dev --step 7"), directory.path().join("log"));
        node.start();
        eventually("the count", || node.log().find(tally));
        node
    };

    let node = serve("the tally is 7");
    says("cluster log", r#""reply":7"#);
    says("cluster backup a.backup --with-log", "a.backup");
    says("cluster log --backup a.backup --proposed", r#""command":7"#);
    says("cluster backups a.backup --try-restore", "restores");
    drop(node);
    std::fs::remove_dir_all(directory.path().join("raft")).unwrap();

    says("cluster restore a.backup --dev --step 7", "Restored");
    let mut node = serve("the tally is 14");
    node.signal("INT");
    assert!(node.wait_for_exit().success());
}
