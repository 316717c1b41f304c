//! The layers of raft-core: front pages that say which other parts a folder uses.

use std::collections::{BTreeMap, BTreeSet};

use crate::imports::{self, Edges, Module};
use crate::source::{Source, Violation};

/// The crate whose folders are checked.
const CRATE: &str = "raft-core/src";

/// Reports folders whose front page (`a.rs` beside `a/`) does not have a line "May use `b`, `c`."
/// with exactly the parts that their files import from.
pub(crate) fn check(sources: &[Source]) -> Vec<Violation> {
    let crates = imports::crates(sources);
    let Some(modules) = crates.get(CRATE) else { return Vec::new() };
    let folders: BTreeSet<Module> =
        modules.keys().filter(|module| module.len() > 1).map(|m| m[..1].to_vec()).collect();
    let mut violations = Vec::new();
    let root = modules[&Module::new()];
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
fn a_folder_without_a_front_page_is_found() {
    let sources = ["lib", "d/a"].map(|name| Source::new(&format!("{CRATE}/{name}.rs"), ""));
    let found: Vec<String> = check(&sources).iter().map(ToString::to_string).collect();
    assert_eq!(found, ["raft-core/src/lib.rs:1 `d/` has no front page"]);
}
