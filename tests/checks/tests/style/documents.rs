//! Documents that name files which exist.

use std::collections::BTreeSet;

use crate::source::{Source, Violation};

/// Reports paths in backticks, in documents and front pages, that no file or folder of the
/// workspace has. A path may leave out the folders in which it lies, as "`wal.rs`" does.
pub(crate) fn check(sources: &[Source]) -> Vec<Violation> {
    let known: BTreeSet<String> = sources.iter().flat_map(|source| endings(&source.path)).collect();
    let mut violations = Vec::new();
    for source in sources {
        let is_page = source.path.ends_with(".md");
        // Describes the past.
        if source.path == "CHANGELOG.md" {
            continue;
        }
        let lines = source.text.lines().enumerate();
        for (index, line) in lines.filter(|(_, line)| is_page || line.starts_with("//!")) {
            for path in line.split('`').skip(1).step_by(2).filter(|code| is_path(code)) {
                let path = path.split("::").next().unwrap_or_default();
                if !known.contains(path) {
                    let what = format!("`{path}` is not there");
                    violations.push(source.violation(index + 1, what));
                }
            }
        }
    }
    violations
}

/// Returns `true` if `code` is the path of a source file, perhaps with an item in it.
fn is_path(code: &str) -> bool {
    let path = code.split("::").next().unwrap_or_default();
    let is_source = [".rs", ".proto"].iter().any(|extension| path.ends_with(extension));
    let in_source = path.contains("src/") && path.ends_with('/');
    (is_source || in_source) && !path.contains([' ', '*', '<', '{'])
}

/// All ways to name a file and the folders around it: `a/b/c.rs`, `b/c.rs`, `c.rs`, `a/b/`, ...
fn endings(path: &str) -> Vec<String> {
    let parts: Vec<&str> = path.split('/').collect();
    let mut endings = Vec::new();
    for start in 0..parts.len() {
        endings.push(parts[start..].join("/"));
        for end in start + 1..parts.len() {
            endings.push(format!("{}/", parts[start..end].join("/")));
        }
    }
    endings
}

#[test]
fn a_path_that_leads_nowhere_is_found() {
    let text = "See `a/src/b.rs`, `b.rs::item`, `src/b/`, `b.rs`, and `a/src/d.rs` or `a/src/e/`.\n\
                `cargo run` and `x/*.rs` are no paths.\n";
    let files = [("a/src/b.rs", ""), ("a/src/b/c.rs", ""), ("README.md", text)];
    let sources: Vec<Source> = files.iter().map(|(path, text)| Source::new(path, text)).collect();
    let found: Vec<String> = check(&sources).iter().map(ToString::to_string).collect();
    assert_eq!(
        found,
        ["README.md:1 `a/src/d.rs` is not there", "README.md:1 `a/src/e/` is not there"]
    );
}
