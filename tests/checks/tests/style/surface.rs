//! The size of the public API: the methods of `Node`, and what is hidden item by item.

use crate::source::{Source, after_block, line_of};

/// Returns the public methods of `Node`, each as `file:line`. A hidden one counts too.
pub(crate) fn node_methods(sources: &[Source]) -> Vec<String> {
    let mut methods = Vec::new();
    for source in sources.iter().filter(|it| it.path.starts_with("raft-core/src/")) {
        let code = &source.production;
        for (start, _) in code.match_indices("impl Node {") {
            let block = &code[start..after_block(code, start)];
            for (at, _) in block.match_indices("\n    pub ") {
                methods.push(format!("{}:{}", source.path, line_of(code, start + at + 1)));
            }
        }
    }
    methods
}

/// Returns the items that are hidden from the documentation, each as `file:line`.
pub(crate) fn hidden_items(sources: &[Source]) -> Vec<String> {
    let mut items = Vec::new();
    for source in sources {
        for (at, _) in source.code.match_indices("doc(hidden)") {
            items.push(format!("{}:{}", source.path, line_of(&source.code, at)));
        }
    }
    items
}

#[test]
fn only_the_public_methods_of_node_itself_are_counted() {
    let text = "impl Node {\n    pub fn a() {}\n    pub(crate) fn b() {}\n    \
                pub async fn c() {}\n}\nimpl NodeInternals<'_> {\n    pub fn d() {}\n}\n";
    let sources = [Source::new("raft-core/src/a.rs", text), Source::new("other/src/a.rs", text)];
    assert_eq!(node_methods(&sources), ["raft-core/src/a.rs:2", "raft-core/src/a.rs:4"]);
}

#[test]
fn a_mark_counts_in_code_but_not_in_a_comment() {
    let text = "// #[doc(hidden)]\n#[doc(hidden)]\npub fn a() {}\n";
    assert_eq!(hidden_items(&[Source::new("a.rs", text)]), ["a.rs:2"]);
}
