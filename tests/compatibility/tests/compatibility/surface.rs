//! The programs still offer all that those of a release did.
//!
//! An observer turns a build into facts (`surface/facts.rs`). `record/surface.sh` stores those of a
//! release, and the tests here compare them with those of the present build.

mod client;
mod command_line;
mod facts;
mod http;
mod log_targets;
mod managers;
mod scenario;
mod schema;
mod sources;
mod tools;
mod vocabulary;

use std::path::{Path, PathBuf};
use std::{env, fs};

use telegraph_service::testing::built;

use crate::surface::facts::Facts;
use crate::surface::managers::Managers;
use crate::surface::scenario::Scenario;

/// Programs, and the sources that they were built from.
struct Build {
    checkout: PathBuf,
    programs: PathBuf,
}

/// Name of a record, and its observer. That gets the facts of releases, to try what is not listed.
type Part = (&'static str, fn(&Build, &Facts) -> Facts);

const COMMAND_LINES: Part = ("command-lines", |it, old| command_line::observe(&it.programs, old));
const SOCKET: Part = ("socket", |it, _| schema::socket(&schema::printed(&it.programs)));
const SYSTEM: Part = ("system", observe_system);
const DEMO: Part = ("demo", |it, _| tools::demo(&it.programs));
const SIMULATOR: Part = ("simulator", |it, _| tools::simulator(&it.programs));
const LOG_TARGETS: Part = ("log-targets", |it, _| log_targets::scan(&sources::read(&it.checkout)));
const VOCABULARY: Part = ("vocabulary", |it, _| vocabulary::scan(&sources::read(&it.checkout)));

#[test]
fn commands_flags_and_variables_remain() {
    assert_kept(COMMAND_LINES);
}

#[test]
fn requests_replies_and_events_of_the_socket_remain() {
    assert_kept(SOCKET);
}

#[test]
fn routes_metrics_settings_output_and_exit_codes_of_a_running_system_remain() {
    assert_kept(SYSTEM);
}

#[test]
fn the_report_of_the_demo_remains() {
    assert_kept(DEMO);
}

#[test]
fn the_report_of_the_simulator_remains() {
    assert_kept(SIMULATOR);
}

#[test]
fn log_targets_remain() {
    assert_kept(LOG_TARGETS);
}

#[test]
fn error_codes_and_names_of_events_and_states_remain() {
    assert_kept(VOCABULARY);
}

#[test]
#[ignore = "records a release, for record/surface.sh"]
fn record() {
    let path = |name| PathBuf::from(env::var_os(name).expect("record/surface.sh sets it"));
    let build = Build { checkout: path("RELEASE_CHECKOUT"), programs: path("RELEASE_PROGRAMS") };
    let out = path("RELEASE_RECORDS").join("surface");
    fs::create_dir_all(&out).unwrap();
    for (name, observe) in [COMMAND_LINES, SOCKET, SYSTEM, DEMO, SIMULATOR, LOG_TARGETS, VOCABULARY]
    {
        let facts = observe(&build, &Facts::default());
        fs::write(out.join(format!("{name}.txt")), facts.to_string()).unwrap();
    }
}

fn assert_kept((name, observe): Part) {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    let releases = fs::read_dir(package.join("releases")).unwrap();
    let records: Vec<(PathBuf, String)> = releases
        .map(|release| release.unwrap().path().join(format!("surface/{name}.txt")))
        .filter(|file| file.exists())
        .map(|file| (file.clone(), fs::read_to_string(file).unwrap()))
        .collect();
    let all: String = records.iter().map(|(_, text)| text.as_str()).collect();
    assert!(!all.is_empty(), "no release has a record of {name}");
    let build = Build { checkout: package.join("../.."), programs: built("") };
    let present = observe(&build, &Facts::parse(&all));
    for (file, text) in records {
        let broken = Facts::parse(&text).broken_by(&present);
        assert!(broken.is_empty(), "compared with {}:\n{}\n", file.display(), broken.join("\n"));
    }
}

fn observe_system(build: &Build, released: &Facts) -> Facts {
    let page_paths = http::page_paths(&sources::read(&build.checkout), released);
    let mut scenario = Scenario::new(&build.programs);
    let managers = Managers::start(&mut scenario);
    client::observe(&mut scenario, managers.address(), &page_paths, released);
    managers.observe(&mut scenario, &page_paths);
    client::observe_without_managers(&mut scenario);
    tools::raft_core(&mut scenario);
    scenario.facts
}
