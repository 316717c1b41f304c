//! The guides, which are read both as Markdown and in rustdoc.

use crate::links::local_targets;
use crate::source::{Source, Violation, line_of};

/// The files that include pages of the manual in rustdoc.
const MODULES: [&str; 5] = [
    "raft-core/src/guide.rs",
    "raft-core/host/src/embedded.rs",
    "raft-core/host/src/lib.rs",
    "raft-core/redb/src/lib.rs",
    "raft-core/sqlite/src/lib.rs",
];

fn find<'a>(sources: &'a [Source], path: &str) -> &'a Source {
    sources.iter().find(|source| source.path == path).expect(path)
}

/// Reports links and examples of the guides that work in only one of their two forms.
pub(crate) fn check_pages(sources: &[Source]) -> Vec<Violation> {
    let mut violations = Vec::new();
    for module in MODULES {
        let guides = Vec::from_iter(find(sources, module).text.split("\n\n").filter_map(guide));
        assert!(!guides.is_empty(), "{module} includes no page");
        for (path, definitions) in guides {
            violations.extend(check_page(&definitions, find(sources, path)));
        }
    }
    violations
}

/// Returns the page of the manual that an item includes, and the item's documentation before it.
fn guide(item: &str) -> Option<(&str, String)> {
    let (before, rest) = item.split_once("doc = include_str!(\"")?;
    let path = rest.split('"').next()?.trim_start_matches("../");
    let lines = before.lines().filter_map(|it| it.strip_prefix("/// ").or(it.strip_prefix("//! ")));
    path.starts_with("docs/").then(|| (path, Vec::from_iter(lines).join("\n")))
}

/// Checks a page before which rustdoc reads the link `definitions` of its module.
fn check_page(definitions: &str, page: &Source) -> Vec<Violation> {
    let mut violations = Vec::new();
    let markdown = local_targets(&page.text);
    for (offset, target) in local_targets(&format!("{definitions}\n\n{}", page.text)) {
        let offset = offset - definitions.len() - 2;
        if !markdown.iter().any(|(at, file)| *at == offset && agree(file, &target)) {
            let what = format!("`{target}` needs matching definitions here and in its module");
            violations.push(page.violation(line_of(&page.text, offset), what));
        }
    }
    let mut in_rust = false;
    for (index, line) in page.text.lines().enumerate() {
        if let Some(language) = line.strip_prefix("```") {
            in_rust = language.starts_with("rust");
        } else if in_rust && line.split_whitespace().next() == Some("#") {
            violations.push(page.violation(index + 1, "only rustdoc hides this line".to_owned()));
        }
    }
    violations
}

/// Returns `true` if a link's target in rustdoc fits its target in Markdown.
fn agree(markdown: &str, rustdoc: &str) -> bool {
    let file = markdown.rsplit('/').next().unwrap_or_default();
    match rustdoc.strip_prefix("raft_core::guide::").or(rustdoc.strip_prefix("crate::guide::")) {
        Some(page) => page == file.replace(".md", ""),
        None => ["crate::", "mod@crate::", "crate#", "#"].iter().any(|it| rustdoc.starts_with(it)),
    }
}

/// Reports the programs in `tests/recipes` that do not contain an example of the recipes.
pub(crate) fn check_recipes(sources: &[Source]) -> Vec<Violation> {
    let page = &find(sources, "docs/library/recipes.md").text;
    let blocks = page.split("```rust").skip(1);
    let examples =
        Vec::from_iter(blocks.filter_map(|it| it.split_once('\n')?.1.split("```").next()));

    let programs = sources.iter().filter(|it| it.path.starts_with("raft-core/tests/recipes/"));
    assert_ne!(programs.clone().count(), 0);
    let differing = programs.filter(|program| !examples.iter().any(|it| program.text.contains(it)));
    differing.map(|program| program.violation(1, "recipes.md shows other code")).collect()
}

#[test]
fn what_works_in_only_one_form_is_found() {
    let count = |text| check_page("[a]: crate::guide::a#b", &Source::new("page.md", text)).len();
    assert_eq!(count("# Top\n[a] and [top](#top)\n\n[a]: a.md#b\n"), 0);
    assert_eq!(count("[a]\n\n[a]: ../library/a.md#b\n"), 0);
    for text in ["[a]", "[a](a.md#b)", "[a]\n\n[a]: a.md#c\n", "```rust\n# hidden\n```\n"] {
        assert_eq!(count(text), 1, "{text}");
    }
}
