//! What a hosted service stores from 0.1.2 on: the hashes of requests, replies, the jump of its
//! term, the floor of log time, and encrypted backups of a running node. From 0.1.3 on, it can also
//! archive its log, and from 0.1.4 on, it closes a history from which it was set back.

use std::fs;
use std::path::{Path, PathBuf};

use regex::Regex;
use serde_json::{Value, json};
use telegraph_service::testing::{PATIENCE, clean_command, free_address, shown, text, wait_until};
use tempfile::TempDir;

use crate::site::programs::Programs::{self, New};
use crate::site::programs::printed;
use crate::stored::host::{PROGRAM, Seats, add_token};
use crate::stored::records::check_with_releases;

/// A pair of keys from `age-keygen`, which only tests use.
const PUBLIC: &str = "age130q55scsh3d7gcgaccu7hnr3pvyv8khm6tjc9h57deqhlwuacvfqjy6hx5";
const PRIVATE: &str = "AGE-SECRET-KEY-18VC77GG9KHJK62960W828FKUWNA4T5W4NUC7GW9PRE0SYTXJP7WSMLWV3T";

#[test]
fn a_host_keeps_requests_replies_and_encrypted_backups() {
    check_with_releases("retries", &write(New), |root| {
        check_node(root);
        check_backup(root);
    });
}

#[test]
fn an_archived_log_is_restored_to_each_of_its_commands() {
    check_with_releases("archive", &write_archive(New), |root| {
        fs::write(root.join("identity"), PRIVATE).unwrap();
        let listed = ask(New, root, "backups ~/backups --json");
        let first = listed.get(0).unwrap_or(&listed)["file"].as_str().unwrap();
        let source = format!("--backup {} --identity ~/identity", first.replace(text(root), "~"));

        let log = ask(New, root, &format!("log {source} --latest"));
        assert_eq!(log[1]["reply"], json!({ "Seat": 1 }));
        let bob = log[1]["position"].as_str().unwrap();
        let state = ask(New, root, &format!("dump {source} --before {bob}"));
        assert_eq!(state, json!({ "holders": ["alice"] }));
        check_marks(Path::new(first).parent().unwrap());
    });
}

#[test]
fn a_closed_history_stays_apart_until_it_is_abandoned() {
    check_with_releases("set-back", &write_two_pasts(New), |root| {
        let dump = "dump --backup ~/backups --latest";
        let refusal = shown(&New.run(PROGRAM, &words(root, dump)));
        assert!(refusal.contains("has two pasts"), "{refusal}");

        fs::write(closed_history(root).unwrap().join("abandoned"), "").unwrap();
        assert_eq!(ask(New, root, dump), json!({ "holders": ["alice"] }));
    });
}

fn closed_history(root: &Path) -> Option<PathBuf> {
    let mut folders = fs::read_dir(root.join("backups")).unwrap().map(|it| it.unwrap().path());
    folders.find(|it| it.join("closed").exists())
}

/// Leaves the purchase of bob only in a history that the node has closed.
pub(super) fn write_two_pasts(programs: Programs) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path();
    add_token(root, programs);
    let flags = words(root, "--backup-dir=~/backups --backup-log-every=1s");
    let latest = || shown(&programs.run(PROGRAM, &words(root, "dump --backup ~/backups --latest")));
    let sell = |name: &str| {
        let mut seats = Seats::start_with(root, programs, &flags);
        seats.buy(name);
        wait_until("the purchase is archived", PATIENCE, || latest().contains(name));
        assert!(seats.process.terminate().success());
    };

    sell("alice");
    let [data, copy] = ["data", "copy"].map(|it| root.join(it));
    assert!(clean_command("cp").arg("-a").args([&data, &copy]).status().unwrap().success());
    sell("bob");
    fs::remove_dir_all(&data).unwrap();
    fs::rename(copy, data).unwrap();

    let mut seats = Seats::start_with(root, programs, &flags);
    wait_until("a new history has begun", PATIENCE, || {
        closed_history(root).is_some() && latest().contains("has two pasts")
    });
    seats.process.kill();
    directory
}

/// The empty files of a history say all by their names, so every release must give them one form.
fn check_marks(history: &Path) {
    for (folder, form) in [("log", r"^T\d+-I\d+_[0-9a-f]+\.base$"), ("lineage", "^[0-9a-f]{32}$")] {
        let form = Regex::new(form).unwrap();
        let mut names =
            fs::read_dir(history.join(folder)).unwrap().map(|it| it.unwrap().file_name());
        assert!(names.any(|it| form.is_match(it.to_str().unwrap())), "no {form} in {folder}");
    }
}

/// Leaves two purchases only in the encrypted pieces that 0.1.3 has introduced.
pub(super) fn write_archive(programs: Programs) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path();
    add_token(root, programs);
    fs::write(root.join("identity"), PRIVATE).unwrap();
    let flags =
        format!("--backup-dir=~/backups --backup-recipients={PUBLIC} --backup-log-every=1s");
    let mut seats = Seats::start_with(root, programs, &words(root, &flags));
    let run = |line| programs.run(PROGRAM, &words(root, line));
    wait_until("the first backup is there", PATIENCE, || run("backups ~/backups").status.success());

    seats.buy("alice");
    seats.buy("bob");
    wait_until("both purchases are archived", PATIENCE, || {
        shown(&run("dump --backup ~/backups --latest --identity ~/identity")).contains("bob")
    });
    seats.process.kill();
    directory
}

/// Leaves the purchase of alice in a snapshot, and that of bob in the log behind it.
pub(super) fn write(programs: Programs) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path();
    add_token(root, programs);
    let mut seats = Seats::start(root, programs);
    seats.buy("alice");
    ask(programs, root, "backup --snapshot ~/snapshot.backup --json --data-dir ~/data");
    seats.buy("bob");
    assert!(seats.process.terminate().success());
    assert!(root.join("data/log-time").exists());

    let backups = root.join("backups");
    fs::create_dir(&backups).unwrap();
    let flags =
        [format!("--backup-dir={}", text(&backups)), format!("--backup-recipients={PUBLIC}")];
    let mut seats = Seats::start_with(root, programs, &flags);
    wait_until("the first scheduled backup is there", PATIENCE, || {
        seats.process.assert_running();
        programs.run(PROGRAM, &["backups", text(&backups)]).status.success()
    });
    seats.process.kill();
    directory
}

fn check_node(root: &Path) {
    let mut seats = Seats::start(root, New);
    for (seat, name) in ["alice", "bob"].into_iter().enumerate() {
        let (status, reply) = seats.post("commands", name, &json!({ "Buy": { "name": "other" } }));
        assert_eq!(status, 422, "{reply}");
        assert_eq!(seats.buy(name), json!({ "Seat": seat }));
    }
    // No replay brings back the reply to a command in the snapshot.
    assert_eq!(ask(New, root, "log --data-dir ~/data")[0]["reply"], json!({ "Seat": 0 }));
    let query = json!({ "Holders": { "from": 0 } });
    let (status, reply) = seats.post("queries?at_least=T1-I1", "query", &query);
    assert_eq!(status, 410, "{reply}");
    assert_eq!(seats.buy("carol"), json!({ "Seat": 2 }));
}

fn check_backup(root: &Path) {
    let listed = ask(New, root, "backups ~/backups --json");
    // A run across midnight has made two.
    let backup = listed.get(0).unwrap_or(&listed);
    assert!(backup["encrypted"] == true && backup["history"].is_string(), "{listed}");
    fs::write(root.join("identity"), PRIVATE).unwrap();
    let file = backup["file"].as_str().unwrap().replace(text(root), "~");
    check_restore(root, &format!("{file} --identity ~/identity"));
}

/// Restores a backup in which alice and bob have seats. `source` is its file, with any flags.
pub(super) fn check_restore(root: &Path, source: &str) {
    let restore = format!(
        "restore {source} --data-dir ~/restored --bootstrap-expect 3 \
         --name restored --advertise 127.0.0.1 --discovery-host 127.0.0.1 --raft-listen {}",
        free_address()
    );
    let restored = New.run(PROGRAM, &words(root, &restore));
    assert!(restored.status.success(), "{}", shown(&restored));
    assert!(root.join("restored/restore-hold").exists());
    ask(New, root, "backup ~/restored.backup --json --data-dir ~/restored");
    let state = ask(New, root, "dump --backup ~/restored.backup");
    assert_eq!(state, json!({ "holders": ["alice", "bob"] }));
}

fn ask(programs: Programs, root: &Path, command: &str) -> Value {
    printed(&programs.run(PROGRAM, &words(root, command)))
}

/// Splits a command line, in which `~` stands for `root`.
pub(super) fn words(root: &Path, command: &str) -> Vec<String> {
    command.split_whitespace().map(|word| word.replace('~', text(root))).collect()
}
