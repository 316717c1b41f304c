//! The parts of a crate: their number, and front pages that say which others a folder uses.

use std::collections::{BTreeMap, BTreeSet};

use crate::imports::{self, Edges, Module};
use crate::source::{Source, Violation};

/// The crate whose folders are checked.
const CRATE: &str = "raft-core/src";

/// Maximum number of folders at the root of the crate, and of files that are not the front page of
/// a folder.
const MAX_FOLDERS: usize = 15;
const MAX_FILES: usize = 8;

/// Maximum number of parts in the `src/` of a crate outside raft-core. `a.rs` and `a/` are one.
const MAX_PARTS: usize = 14;

pub(crate) fn check_parts(sources: &[Source]) -> Vec<Violation> {
    let mut crates = imports::crates(sources);
    crates.retain(|root, _| root.ends_with("/src") && !root.starts_with("raft-core/"));
    let crowded = crates.values().filter_map(|modules| {
        let parts = modules.keys().filter_map(|it| it.first()).collect::<BTreeSet<_>>().len();
        let what = format!("{parts} parts beside it; at most {MAX_PARTS}");
        (parts > MAX_PARTS).then(|| modules[&Module::new()].violation(1, what))
    });
    crowded.collect()
}

/// Reports folders whose front page (`a.rs` beside `a/`) does not have a line "May use `b`, `c`."
/// with exactly the parts that their files import from, and a root with too much in it.
pub(crate) fn check(sources: &[Source]) -> Vec<Violation> {
    let crates = imports::crates(sources);
    let Some(modules) = crates.get(CRATE) else { return Vec::new() };
    let folders: BTreeSet<Module> =
        modules.keys().filter(|module| module.len() > 1).map(|m| m[..1].to_vec()).collect();
    let files = modules.keys().filter(|m| m.len() <= 1 && !folders.contains(*m)).count();
    let mut violations = Vec::new();
    let root = modules[&Module::new()];
    if folders.len() > MAX_FOLDERS || files > MAX_FILES {
        let what = format!("{} folders and {files} other files beside it", folders.len());
        violations.push(root.violation(1, what));
    }
    let edges = imports::components(&imports::imports(modules), &[]);
    for folder in &folders {
        violations.extend(match modules.contains_key(folder) {
            true => check_front_page(folder, modules, &edges),
            false => vec![root.violation(1, format!("`{}/` has no front page", folder[0]))],
        });
    }
    violations
}

fn check_front_page(
    folder: &Module,
    modules: &BTreeMap<Module, &Source>,
    edges: &Edges,
) -> Vec<Violation> {
    let page = modules[folder];
    let Some((line, stated)) = stated_uses(&page.text) else {
        return vec![page.violation(1, "the front page has no line \"May use `…`.\"")];
    };
    let mut violations = Vec::new();
    let imports = edges.get(folder).into_iter().flatten();
    let mut unused = stated;
    for (target, import) in imports {
        if !unused.remove(&target[0]) {
            let what = format!("`{}` may not use `{}`: see its front page", folder[0], target[0]);
            violations.push(modules[&import.file].violation(import.line, what));
        }
    }
    let unused = unused.iter().map(|name| page.violation(line, format!("`{name}` is not used")));
    violations.extend(unused);
    violations
}

/// Returns the names in the sentence "May use `a`, `b`." of a front page, and its line.
fn stated_uses(text: &str) -> Option<(usize, BTreeSet<String>)> {
    let page = text.lines().take_while(|line| line.is_empty() || line.starts_with("//"));
    let page: Vec<&str> = page.map(|line| line.trim_start_matches(['/', '!'])).collect();
    let start = page.iter().position(|line| line.starts_with(" May use "))?;
    let sentence = page[start..].join("");
    let sentence = sentence.split('.').next()?;
    let names = sentence.split('`').skip(1).step_by(2).map(str::to_owned).collect();
    Some((start + 1, names))
}

#[test]
fn a_front_page_states_what_its_folder_uses() {
    let check = |page: &str, imports: &str| {
        let files = [
            ("raft-core/src/lib.rs", "mod a;\nmod b;\nmod c;\n"),
            ("raft-core/src/a.rs", page),
            ("raft-core/src/a/d.rs", imports),
            ("raft-core/src/b.rs", ""),
            ("raft-core/src/c.rs", ""),
        ];
        let sources: Vec<Source> =
            files.iter().map(|(path, text)| Source::new(path, text)).collect();
        let violations = check(&sources);
        violations.iter().map(ToString::to_string).collect::<Vec<_>>()
    };
    let imports = "\nuse crate::b::B;\nuse crate::c::C;\n";
    assert_eq!(check("//! Things.\n//!\n//! May use `b`,\n//! `c`.\n", imports), [""; 0]);
    assert_eq!(
        check("//! Things.\n", imports),
        ["raft-core/src/a.rs:1 the front page has no line \"May use `…`.\""]
    );
    assert_eq!(
        check("//! May use `b`.\n", imports),
        ["raft-core/src/a/d.rs:3 `a` may not use `c`: see its front page"]
    );
    assert_eq!(
        check("//! May use `b`, `c`, `e`.\n", imports),
        ["raft-core/src/a.rs:1 `e` is not used"]
    );
}

#[test]
fn a_root_with_too_much_in_it_and_a_folder_without_a_front_page_are_found() {
    let check = |paths: Vec<String>| {
        let files = ["raft-core/src/lib.rs".to_owned()].into_iter().chain(paths);
        let sources: Vec<Source> = files.map(|path| Source::new(&path, "")).collect();
        check(&sources).iter().map(ToString::to_string).collect::<Vec<_>>()
    };
    let files = |count| (1..=count).map(|n| format!("raft-core/src/f{n}.rs")).collect();
    assert_eq!(check(files(MAX_FILES - 1)), [""; 0]);
    assert_eq!(
        check(files(MAX_FILES)),
        ["raft-core/src/lib.rs:1 0 folders and 9 other files beside it"]
    );
    let folders = |count| (1..=count).map(|n| format!("raft-core/src/d{n}/a.rs")).collect();
    assert_eq!(check(folders(1)), ["raft-core/src/lib.rs:1 `d1/` has no front page"]);
    let found = check(folders(MAX_FOLDERS + 1));
    assert_eq!(found[0], "raft-core/src/lib.rs:1 16 folders and 1 other files beside it");
}

#[test]
fn a_crate_with_too_many_parts_is_found() {
    let found = |parts| {
        let names = (0..parts).flat_map(|n| [format!("p{n}"), format!("p{n}/a"), "lib".into()]);
        let sources = names.map(|name| Source::new(&format!("x/src/{name}.rs"), ""));
        check_parts(&sources.collect::<Vec<_>>()).len()
    };
    assert_eq!([MAX_PARTS, MAX_PARTS + 1].map(found), [0, 1]);
}
