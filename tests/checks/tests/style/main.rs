//! House style, as a test: sizes, names, cycles, and what each crate must not know.
//!
//! Every violation is printed as `file:line what`. The checks are tried on small examples beside
//! their definitions, so that a check that can no longer fail does not go unnoticed.

#![allow(clippy::unwrap_used)] // In tests, and in what they share.

mod crates;
mod documents;
#[cfg(target_os = "linux")]
mod gate;
mod guide;
mod imports;
mod links;
mod pins;
mod rooms;
mod size;
mod skips;
mod source;
mod surface;
mod threads;
mod words;

use std::path::{Path, PathBuf};

use source::{Source, Violation};

fn root() -> PathBuf {
    // Read at run time too: checkouts that share a target directory share this program.
    let checks = std::env::var("CARGO_MANIFEST_DIR").unwrap_or(env!("CARGO_MANIFEST_DIR").into());
    let root = Path::new(&checks).ancestors().nth(2).unwrap();
    assert!(root.join("Cargo.lock").is_file(), "{} is not the workspace", root.display());
    root.to_owned()
}

fn sources() -> Vec<Source> {
    source::read_tree(&root())
}

fn rust_sources() -> Vec<Source> {
    let rust: Vec<Source> = sources().into_iter().filter(Source::is_rust).collect();
    assert!(rust.iter().any(|source| source.path == "raft-core/src/lib.rs"), "nothing was read");
    rust
}

fn none(violations: Vec<Violation>) {
    let lines: Vec<String> = violations.iter().map(ToString::to_string).collect();
    assert!(lines.is_empty(), "{} violations:\n{}\n", lines.len(), lines.join("\n"));
}

#[test]
fn files_and_lines_are_of_a_readable_size() {
    none(rust_sources().iter().flat_map(size::check).collect());
}

#[test]
fn a_file_is_named_after_what_it_holds() {
    none(rust_sources().iter().flat_map(size::check_name).collect());
}

#[test]
fn files_and_components_of_a_crate_do_not_import_each_other_in_cycles() {
    none(imports::check(&rust_sources()));
}

/// What only our own crates call belongs to `NodeInternals`.
#[test]
fn a_node_has_at_most_sixty_public_methods() {
    let methods = surface::node_methods(&rust_sources());
    assert!((1..=60).contains(&methods.len()), "{} methods: {methods:#?}", methods.len());
}

/// What only our own crates need belongs into a public crate's module `internal`.
#[test]
fn at_most_fifty_items_are_hidden_one_by_one() {
    let items = surface::hidden_items(&rust_sources());
    assert!(items.len() <= 50, "{} hidden items: {items:#?}", items.len());
}

#[test]
fn no_test_passes_by_skipping() {
    let gate = std::fs::read_to_string(root().join(".ci/run")).unwrap();
    none(rust_sources().iter().flat_map(|source| skips::check(source, &gate)).collect());
}

#[test]
fn no_thread_is_detached_while_it_may_be_ending() {
    none(rust_sources().iter().flat_map(threads::check).collect());
}

#[test]
fn the_front_page_of_a_folder_states_what_it_uses() {
    none(rooms::check(&rust_sources()));
}

#[test]
fn documents_name_files_that_exist() {
    none(documents::check(&sources()));
}

#[test]
fn links_lead_to_files_and_headings() {
    none(sources().iter().flat_map(|source| links::check(&root(), source)).collect());
}

#[test]
fn the_runbook_has_the_sections_that_alerts_and_messages_name() {
    none(links::check_runbook(&sources()));
}

#[test]
fn the_guide_reads_well_as_markdown_and_in_rustdoc() {
    none(guide::check_pages(&sources()));
}

#[test]
fn the_recipes_show_the_code_that_their_tests_run() {
    none(guide::check_recipes(&sources()));
}

#[test]
fn libraries_are_named_where_they_belong_and_nowhere_else() {
    none(rust_sources().iter().flat_map(words::check_named).collect());
}

#[test]
fn the_engine_decides_nothing_by_a_metric() {
    none(rust_sources().iter().flat_map(words::check_metrics).collect());
}

#[test]
fn lock_files_name_only_the_public_registry() {
    for path in ["Cargo.lock", "benches/peers/Cargo.lock", "tests/fuzz/Cargo.lock"] {
        let text = std::fs::read_to_string(root().join(path)).unwrap();
        none(words::check_lock(&Source::new(path, &text)));
    }
}

#[test]
fn crates_depend_on_each_other_in_the_one_direction() {
    none(crates::check(&crates::metadata(&root())));
}

#[test]
fn every_crate_takes_the_lints_of_the_workspace() {
    none(crates::check_lints(&root()));
}

/// Embedders do not get the lock file, and openraft accepts any later version of its own crates.
#[test]
fn raft_core_pins_every_crate_of_openraft() {
    let metadata = crates::metadata(&root());
    let locked = metadata["packages"].as_array().unwrap();
    let ours = locked.iter().find(|package| package["name"] == "raft-core").unwrap();
    let is_engine = |name: &str| name.starts_with("openraft") || name == "quorum-set";
    let engine = locked.iter().filter(|it| is_engine(it["name"].as_str().unwrap()));
    assert!(engine.clone().count() > 1);
    for package in engine {
        let (name, pin) = (&package["name"], format!("={}", package["version"].as_str().unwrap()));
        let mut named = ours["dependencies"].as_array().unwrap().iter();
        let is_pinned =
            named.any(|it| it["name"] == *name && it["req"] == pin && it["kind"].is_null());
        assert!(is_pinned, "raft-core must depend on {name} {pin}");
    }
}
