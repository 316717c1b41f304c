//! The files in `releases/COMMIT/stored`, and the comparison with them.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::net::{TcpListener, UdpSocket};
use std::path::{Path, PathBuf};
use std::sync::Once;
use std::{mem, thread};

use flate2::read::GzDecoder;
use serde_json::{Value, json};
use tempfile::TempDir;

pub(super) struct Records(pub(super) PathBuf);

impl Records {
    pub(super) fn of(commit: &str) -> Records {
        Records(Path::new(env!("CARGO_MANIFEST_DIR")).join("releases").join(commit).join("stored"))
    }

    pub(super) fn release(&self) -> &str {
        self.0.parent().unwrap().file_name().unwrap().to_str().unwrap()
    }

    pub(super) fn archive(&self, name: &str) -> PathBuf {
        self.0.join(format!("{name}.tar.gz"))
    }

    /// Returns `true` from 0.1.1 on.
    pub(super) fn has_clocks(&self) -> bool {
        self.archive("clock").exists()
    }

    pub(super) fn answers(&self, name: &str) -> PathBuf {
        self.0.join(format!("{name}.jsonl"))
    }

    pub(super) fn unpack(&self, name: &str) -> TempDir {
        let root = tempfile::tempdir().unwrap();
        let file = GzDecoder::new(File::open(self.archive(name)).unwrap());
        tar::Archive::new(file).unpack(&root).unwrap();
        root
    }

    /// Asks the recorded questions in their order, and requires every recorded value.
    pub(super) fn compare(&self, name: &str, mut ask: impl FnMut(&str) -> Value) {
        let lines = fs::read_to_string(self.answers(name)).unwrap();
        assert!(!lines.is_empty());
        let mut all = Vec::new();
        for line in lines.lines() {
            let (question, recorded): (String, Value) = serde_json::from_str(line).unwrap();
            all.extend(differences(&format!("`{question}`"), &recorded, &ask(&question)));
        }
        assert!(all.is_empty(), "{name} of {}:\n{}", self.release(), all.join("\n"));
    }

    fn ports(&self) -> Vec<u16> {
        serde_json::from_slice(&fs::read(self.0.join("ports.json")).unwrap()).unwrap()
    }
}

/// Takes the ports that the data names, so that calls to them reach no other test.
fn occupy_ports(all: &[Records]) {
    let ports = Vec::from_iter(BTreeSet::from_iter(all.iter().flat_map(Records::ports)));
    for block in ports.chunk_by(|one, other| one / 100 == other / 100) {
        // `free_port` claims a block in this way, and a test may be about to use one of its ports.
        let Ok(claim) = UdpSocket::bind(("127.0.0.1", block[0] / 100 * 100)) else { continue };
        mem::forget(claim);

        for port in block {
            if let Ok(listener) = TcpListener::bind(("127.0.0.1", *port)) {
                thread::spawn(move || listener.incoming().for_each(drop));
            }
        }
    }
}

/// Runs a test for the oldest and the newest release, or for all if `ALL_RELEASES` is set.
#[allow(clippy::print_stdout, reason = "the output of a failed test names the release")]
pub(super) fn for_each_release(mut test: impl FnMut(&Records)) {
    static OCCUPIED: Once = Once::new();
    let releases = Path::new(env!("CARGO_MANIFEST_DIR")).join("releases");
    let order = fs::read_to_string(releases.join("order.txt")).unwrap();
    let mut all = Vec::from_iter(order.lines().map(Records::of));
    let folders = fs::read_dir(&releases).unwrap().flatten().filter(|it| it.path().is_dir());
    assert_eq!(all.len(), folders.count(), "order.txt must list every recorded release");
    assert!(all.len() >= 8, "the records of a release are missing");
    OCCUPIED.call_once(|| occupy_ports(&all));

    if std::env::var_os("ALL_RELEASES").is_none() {
        all.drain(1..all.len() - 1);
    }
    for records in &all {
        println!("release {}", records.release());
        test(records);
    }
}

/// Runs a test for each release that has the archive `name`. At least one must have it.
pub(super) fn for_each_release_with(name: &str, test: impl Fn(&Records)) {
    let mut has_run = false;
    for_each_release(|records| {
        if records.archive(name).exists() {
            has_run = true;
            test(records);
        }
    });
    assert!(has_run, "no release has recorded {name}");
}

/// Checks data that the present programs have written, and the archive `name` of each release that
/// has it. The steps are thus tested before any release has recorded them.
pub(super) fn check_with_releases(name: &str, present: &TempDir, check: fn(&Path)) {
    check(present.path());
    for_each_release(|records| {
        if records.archive(name).exists() {
            check(records.unpack(name).path());
        }
    });
}

/// Removes keys at every depth.
pub(super) fn remove(value: &mut Value, keys: &[&str]) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| remove(item, keys)),
        Value::Object(fields) => fields.retain(|key, field| {
            remove(field, keys);
            !keys.contains(&key.as_str())
        }),
        _ => {}
    }
}

/// Lists the recorded values that are missing or changed. An object may have gained keys.
fn differences(at: &str, recorded: &Value, found: &Value) -> Vec<String> {
    match (recorded, found) {
        (Value::Object(fields), Value::Object(_)) => fields
            .iter()
            .filter(|(key, _)| !is_of_new_attempt(key, recorded, found))
            .flat_map(|(key, it)| differences(&format!("{at}.{key}"), it, &found[key]))
            .collect(),
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => (0..old.len())
            .flat_map(|it| differences(&format!("{at}[{it}]"), &old[it], &new[it]))
            .collect(),
        _ if recorded == found => Vec::new(),
        _ => vec![format!("{at} was {recorded}, and is {found}")],
    }
}

/// Any command that opens a store may try once more to deliver what is pending. That includes the
/// command whose answer was recorded, after the data had been packed.
fn is_of_new_attempt(key: &str, recorded: &Value, found: &Value) -> bool {
    ["attempts", "last_attempt_unix_ms"].contains(&key)
        && recorded["stage"] == "pending"
        && found["attempts"].as_u64().map(|attempts| attempts + 1) >= recorded["attempts"].as_u64()
}

#[test]
fn only_a_new_key_is_no_difference() {
    let count = |found| differences("", &json!([{ "text": "a" }]), &found).len();
    assert_eq!(count(json!([{ "text": "a", "new": 1 }])), 0);
    for found in [json!([{ "text": "b" }]), json!([{}]), json!([]), json!([{ "text": "a" }, {}])] {
        assert_eq!(count(found), 1);
    }
}
