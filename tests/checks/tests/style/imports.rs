//! Import cycles among the files and the components of a crate.

use std::collections::{BTreeMap, BTreeSet};

use crate::source::{Source, Violation, after_item, blank, line_of};

/// A module, as the names from the crate's root to it.
pub(crate) type Module = Vec<String>;

/// Modules that each module imports from, with the first import of each.
pub(crate) type Edges = BTreeMap<Module, BTreeMap<Module, Import>>;

/// Place of an import.
#[derive(Clone, Debug)]
pub(crate) struct Import {
    pub(crate) file: Module,
    pub(crate) line: usize,
}

/// Reports each cycle once, at an import that is part of it.
pub(crate) fn check(sources: &[Source]) -> Vec<Violation> {
    crates(sources).values().flat_map(|files| check_crate(files)).collect()
}

/// Production files of each crate, by the folder in which its `lib.rs` or `main.rs` lies.
pub(crate) fn crates(sources: &[Source]) -> BTreeMap<&str, BTreeMap<Module, &Source>> {
    let production = || sources.iter().filter(|source| !source.is_test());
    let roots: BTreeSet<&str> = production()
        .filter_map(|source| source.path.rsplit_once('/'))
        .filter_map(|(folder, name)| ["lib.rs", "main.rs"].contains(&name).then_some(folder))
        .collect();
    let mut crates: BTreeMap<&str, BTreeMap<Module, &Source>> = BTreeMap::new();
    for source in production() {
        let inside = |root: &str| source.path.strip_prefix(root)?.strip_prefix('/');
        // A program below a library's folder is a crate of its own.
        let root = roots.iter().filter(|root| inside(root).is_some()).max_by_key(|root| root.len());
        if let Some((root, path)) = root.and_then(|root| Some((*root, inside(root)?))) {
            let is_only_program = !sources.iter().any(|s| s.path == format!("{root}/lib.rs"));
            crates.entry(root).or_default().insert(module_of(path, is_only_program), source);
        }
    }
    crates
}

/// Reports cycles between files first, then those that only components have: at every level,
/// `a.rs` and all files below `a/` are one component.
fn check_crate(modules: &BTreeMap<Module, &Source>) -> Vec<Violation> {
    let mut files = imports(modules);
    let mut violations = break_cycles(&mut files, modules);
    let folders: BTreeSet<&[String]> =
        modules.keys().flat_map(|module| (0..module.len()).map(|depth| &module[..depth])).collect();
    for folder in folders {
        violations.extend(break_cycles(&mut components(&files, folder), modules));
    }
    violations
}

/// Imports between the files of a crate.
pub(crate) fn imports(modules: &BTreeMap<Module, &Source>) -> Edges {
    let mut edges = Edges::new();
    let root = modules.get(&Module::new());
    let declared = root.map(|root| children(&root.production)).unwrap_or_default();
    for (module, source) in modules {
        let found = edges.entry(module.clone()).or_default();
        for (path, line) in paths(&source.production, module) {
            // The root declares some modules whose files lie elsewhere.
            if path
                .first()
                .is_some_and(|first| declared.contains(first) && !modules.contains_key(&path[..1]))
            {
                continue;
            }
            if let Some(target) = resolve(&path, modules).filter(|target| target != module) {
                found.entry(target).or_insert(Import { file: module.clone(), line });
            }
        }
    }
    edges
}

/// Imports between the components that lie directly in `folder`.
pub(crate) fn components(files: &Edges, folder: &[String]) -> Edges {
    let component = |module: &Module| {
        let inside = module.len() > folder.len() && module.starts_with(folder);
        inside.then(|| module[..=folder.len()].to_vec())
    };
    let mut edges = Edges::new();
    for (from, imports) in files {
        for (to, import) in imports {
            let (Some(from), Some(to)) = (component(from), component(to)) else { continue };
            if from != to {
                edges.entry(from).or_default().entry(to).or_insert_with(|| import.clone());
            }
        }
    }
    edges
}

/// Removes one import of each cycle, and reports it.
fn break_cycles(edges: &mut Edges, modules: &BTreeMap<Module, &Source>) -> Vec<Violation> {
    let mut violations = Vec::new();
    while let Some(cycle) = find_cycle(edges) {
        let (from, to) = (&cycle[0], &cycle[1 % cycle.len()]);
        let import = edges.get_mut(from).unwrap().remove(to).unwrap();
        let names: Vec<String> = cycle.iter().map(shown).collect();
        let what = format!("imports in a cycle: {} -> {}", names.join(" -> "), names[0]);
        violations.push(modules[&import.file].violation(import.line, what));
    }
    violations
}

fn shown(module: &Module) -> String {
    if module.is_empty() { "the crate's root".to_owned() } else { module.join("::") }
}

/// `b/c.rs` is `b::c`; `lib.rs` is the root, and so is `main.rs` where there is no `lib.rs`.
fn module_of(path: &str, is_only_program: bool) -> Module {
    match path.trim_end_matches(".rs") {
        "lib" => Module::new(),
        "main" if is_only_program => Module::new(),
        stem => stem.split('/').map(str::to_owned).collect(),
    }
}

/// The file that a path leads into: that of the longest part of it that names a module.
fn resolve(path: &[String], modules: &BTreeMap<Module, &Source>) -> Option<Module> {
    let parts = (0..=path.len()).rev().map(|length| path[..length].to_vec());
    parts.into_iter().find(|part| modules.contains_key(part))
}

/// Every path of the file that starts at the crate's root, with its line.
fn paths(code: &str, module: &Module) -> Vec<(Vec<String>, usize)> {
    let code = without_inline_modules(code);
    let children = children(&code);
    let mut found = Vec::new();
    for (start, name) in words(&code) {
        // `crate` goes on in `crate::a`, and does not in `pub(crate)`; `a::crate` is no path.
        let text = &code[start..];
        // `pub(in crate::a)` says who may look, and imports nothing.
        let before = &code[..start];
        let continued = before.ends_with("::") || before.ends_with("(in ");
        if !text[name.len()..].starts_with("::") || continued {
            continue;
        }
        let base = match name {
            "crate" => Module::new(),
            "self" => module.clone(),
            "super" => module[..module.len().saturating_sub(1)].to_vec(),
            child if children.contains(child) => [module.as_slice(), &[child.to_owned()]].concat(),
            _ => continue,
        };
        let line = line_of(&code, start);
        let mut tails = Vec::new();
        expand(&text[name.len() + 2..], &mut Vec::new(), &mut tails);
        for mut tail in tails {
            let mut path = base.clone();
            while tail.first().is_some_and(|part| part == "super") {
                path.pop();
                tail.remove(0);
            }
            path.extend(tail);
            found.push((path, line));
        }
    }
    found
}

/// Reads `a::{b, c::d}` into `a::b` and `a::c::d`; returns how much it has read.
fn expand(text: &str, prefix: &mut Vec<String>, found: &mut Vec<Vec<String>>) -> usize {
    let depth = prefix.len();
    let mut at = skip_space(text, 0);
    loop {
        let name: String = text[at..].chars().take_while(|c| is_word(*c)).collect();
        if !name.is_empty() {
            at += name.len();
            prefix.push(name);
            if text[at..].starts_with("::") {
                at += 2;
                continue;
            }
            found.push(prefix.clone());
        } else if text[at..].starts_with('{') {
            at += 1;
            while at < text.len() && !text[at..].starts_with('}') {
                at += expand(&text[at..], prefix, found);
                // Past `as name`, and to the next of the group or its end.
                let rest = text[at..].find([',', '}']).unwrap_or(text.len() - at);
                at += rest;
                at = skip_space(text, at + usize::from(text[at..].starts_with(',')));
            }
            at = (at + 1).min(text.len());
        } else {
            found.push(prefix.clone()); // `*`, or the turbofish.
        }
        prefix.truncate(depth);
        return at;
    }
}

fn skip_space(text: &str, at: usize) -> usize {
    at + text[at..].len() - text[at..].trim_start().len()
}

/// The names of `mod a;`.
fn children(code: &str) -> BTreeSet<String> {
    let declared = code.match_indices("mod ").filter_map(|(start, _)| {
        let rest = &code[start + 4..];
        let name: String = rest.chars().take_while(|c| is_word(*c)).collect();
        rest[name.len()..].starts_with(';').then_some(name)
    });
    declared.collect()
}

/// Blanks out `mod a { … }`, in which `self` and `super` mean other modules; there is little of it.
fn without_inline_modules(code: &str) -> String {
    let mut bytes = code.as_bytes().to_vec();
    for (start, name) in words(code) {
        let end = after_item(code, start);
        if name == "mod" && code[start..end].contains('{') {
            blank(&mut bytes, start, end);
        }
    }
    String::from_utf8(bytes).unwrap()
}

fn words(code: &str) -> impl Iterator<Item = (usize, &str)> {
    code.split(|c: char| !is_word(c)).filter(|word| !word.is_empty()).map(move |word| {
        let start = word.as_ptr() as usize - code.as_ptr() as usize;
        (start, word)
    })
}

fn is_word(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

fn find_cycle(edges: &Edges) -> Option<Vec<Module>> {
    let mut done = BTreeSet::new();
    edges.keys().find_map(|start| walk(start, edges, &mut Vec::new(), &mut done))
}

fn walk(
    module: &Module,
    edges: &Edges,
    way: &mut Vec<Module>,
    done: &mut BTreeSet<Module>,
) -> Option<Vec<Module>> {
    if let Some(position) = way.iter().position(|there| there == module) {
        return Some(way[position..].to_vec());
    }
    if done.contains(module) {
        return None;
    }
    way.push(module.clone());
    let targets = edges.get(module).into_iter().flat_map(BTreeMap::keys);
    let found = targets.into_iter().find_map(|target| walk(target, edges, way, done));
    way.pop();
    done.insert(module.clone());
    found
}

#[cfg(test)]
fn cycles(files: &[(&str, &str)]) -> Vec<String> {
    let sources: Vec<Source> = files.iter().map(|(path, text)| Source::new(path, text)).collect();
    check(&sources).iter().map(ToString::to_string).collect()
}

#[test]
fn two_files_that_import_each_other_are_found() {
    let files = [
        ("x/src/lib.rs", "mod a;\nmod b;\npub use a::A;\n"),
        ("x/src/a.rs", "use std::fmt;\nuse crate::b::B;\n"),
        ("x/src/b.rs", "fn f() { crate::a::f() }\n"),
    ];
    assert_eq!(cycles(&files), ["x/src/a.rs:2 imports in a cycle: a -> b -> a"]);
}

#[test]
fn a_longer_cycle_through_groups_and_parents_is_found() {
    let files = [
        ("x/src/lib.rs", "mod a;\nmod c;\n"),
        ("x/src/a.rs", "mod b;\nuse crate::{c::{D, e as f}, g};\n"),
        ("x/src/a/b.rs", "use super::A;\n"),
        ("x/src/c.rs", "use crate::a::b::{self, B};\n"),
    ];
    assert_eq!(cycles(&files), ["x/src/a.rs:2 imports in a cycle: a -> c -> a::b -> a"]);
}

#[test]
fn importing_through_the_root_is_a_cycle() {
    let files =
        [("x/src/lib.rs", "mod a;\npub use a::A;\n"), ("x/src/a.rs", "use crate::Other;\n")];
    let found = cycles(&files);
    assert_eq!(
        found,
        ["x/src/lib.rs:2 imports in a cycle: the crate's root -> a -> the crate's root"]
    );
}

#[test]
fn declaring_a_child_and_testing_a_parent_are_no_imports() {
    let files = [
        ("x/src/lib.rs", "mod a;\n"),
        (
            "x/src/a.rs",
            "mod b;\npub(crate) struct A;\n#[cfg(test)]\nmod tests { use super::b::*; }\n",
        ),
        ("x/src/a/b.rs", "use super::A;\n// use crate::a::b;\nmod c { use super::B; }\n"),
        ("y/src/lib.rs", "use crate::a::A;\nmod a;\n"),
        ("y/src/a.rs", "use x::a::b::B;\npub(in crate::a) struct A;\n"),
        ("y/src/a/b.rs", "pub(in crate::a) struct C(crate::a::A);\n"),
    ];
    assert_eq!(cycles(&files), Vec::<String>::new());
}

#[test]
fn a_cycle_that_only_components_have_is_found_at_every_level() {
    let files = [
        ("x/src/lib.rs", "mod a;\nmod b;\n"),
        ("x/src/a.rs", "mod c;\nmod d;\n"),
        ("x/src/a/c.rs", "use crate::b::B;\n"),
        ("x/src/a/d.rs", "mod e;\nuse crate::a::c::C;\n"),
        ("x/src/a/d/e.rs", "pub struct E;\n"),
        ("x/src/b.rs", "mod f;\n"),
        ("x/src/b/f.rs", "\nuse crate::a::d::D;\n"),
    ];
    assert_eq!(cycles(&files), ["x/src/a/c.rs:1 imports in a cycle: a -> b -> a"]);
    let mut deeper = files;
    deeper[2].1 = "use crate::a::d::e::E;\n";
    assert_eq!(cycles(&deeper), ["x/src/a/c.rs:1 imports in a cycle: a::c -> a::d -> a::c"]);
}

#[test]
fn programs_are_crates_of_their_own() {
    let files = [
        ("x/src/lib.rs", "mod a;\n"),
        ("x/src/a.rs", "use crate::b::B;\n"),
        ("x/src/bin/y/main.rs", "mod a;\nmod b;\n"),
        ("x/src/bin/y/a.rs", "use crate::b::B;\n"),
        ("x/src/bin/y/b.rs", "use crate::a::A;\n"),
        ("x/tools/main.rs", "mod c;\nuse c::C;\n#[path = \"../d.rs\"]\nmod d;\n"),
        ("x/tools/c.rs", "use crate::d::D;\nuse crate::A;\n"),
    ];
    assert_eq!(
        cycles(&files),
        [
            "x/src/bin/y/a.rs:1 imports in a cycle: a -> b -> a",
            "x/tools/main.rs:2 imports in a cycle: the crate's root -> c -> the crate's root",
        ]
    );
}
