//! The Rust items and cargo features of every release are still offered.

mod features;
mod pins;

use std::collections::HashSet;
use std::fs;
use std::path::Path;

use regex::Regex;

/// The release of which only stored data is recorded.
const BEFORE_PINS: &str = "25291cc";

/// Returns each release's name with its record `file`.
pub(crate) fn records(file: &str) -> Vec<(String, Vec<u8>)> {
    let mut records = Vec::new();
    for entry in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("releases")).unwrap() {
        let entry = entry.unwrap();
        let release = entry.file_name().into_string().unwrap();
        if entry.path().is_dir() && release != BEFORE_PINS {
            let record = fs::read(entry.path().join(file))
                .unwrap_or_else(|error| panic!("{release}/{file}: {error}"));
            records.push((release, record));
        }
    }
    assert!(!records.is_empty(), "no release is recorded");
    records
}

#[test]
fn the_pins_of_every_release_are_compiled() {
    for (release, _) in records("api.rs") {
        let line = format!("include!(\"../../../releases/{release}/api.rs\");");
        let mut lines = include_str!("api/pins.rs").lines();
        assert!(lines.any(|found| found.trim() == line), "api/pins.rs lacks {line}");
    }
}

#[test]
fn each_pin_is_stored_once() {
    let number = Regex::new(r"([Pp]in)[0-9]+").unwrap();
    let mut known = HashSet::new();
    for (release, record) in records("api.rs") {
        let record = String::from_utf8(record).unwrap();
        let (_, pins) = record.split_once("use super::{is, send};\n").unwrap();
        let one_on_each_line =
            pins.replace("\n ", " ").replace("\n}", "}").replace("\nimpl", "impl");
        for pin in number.replace_all(&one_on_each_line, "$1").lines() {
            assert!(known.insert(pin.to_owned()), "{release} repeats {pin}");
        }
    }
}
