//! Links in documents that lead to existing files and headings.

use std::fs;
use std::path::Path;

use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

use crate::source::{Source, Violation, line_of};

/// Reports links and images of a page below `root` whose file or anchor is missing.
pub(crate) fn check(root: &Path, source: &Source) -> Vec<Violation> {
    if !source.path.ends_with(".md") {
        return Vec::new();
    }
    let page = root.join(&source.path);
    let mut violations = Vec::new();
    for (offset, target) in local_targets(&source.text) {
        if !resolves(&page, &target) {
            let line = line_of(&source.text, offset);
            violations.push(source.violation(line, format!("`{target}` leads nowhere")));
        }
    }
    violations
}

/// Returns the offset and target of each link and image that does not lead to a URL.
pub(crate) fn local_targets(text: &str) -> Vec<(usize, String)> {
    let mut targets = Vec::new();
    for (event, range) in Parser::new_ext(text, Options::ENABLE_TABLES).into_offset_iter() {
        if let Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) = event
            && !dest_url.contains("://")
            && !dest_url.starts_with("mailto:")
        {
            targets.push((range.start, dest_url.into_string()));
        }
    }
    targets
}

fn resolves(page: &Path, link: &str) -> bool {
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let target = if file.is_empty() { page.to_owned() } else { page.with_file_name(file) };
    if anchor.is_empty() {
        return target.exists();
    }
    fs::read_to_string(target).is_ok_and(|text| anchors(&text).iter().any(|it| it == anchor))
}

/// Returns the anchor of each heading, as GitHub and rustdoc spell its first occurrence.
fn anchors(text: &str) -> Vec<String> {
    let (mut anchors, mut heading) = (Vec::new(), String::new());
    for event in Parser::new(text) {
        match event {
            Event::Start(Tag::Heading { .. }) => heading.clear(),
            Event::Text(text) | Event::Code(text) => heading.push_str(&text),
            Event::End(TagEnd::Heading(_)) => {
                heading.retain(|c| c.is_alphanumeric() || " -_".contains(c));
                anchors.push(heading.to_lowercase().replace(' ', "-"));
            }
            _ => {}
        }
    }
    anchors
}

#[test]
fn missing_files_and_anchors_are_found() {
    let text = "# Top\n\
                [a](#top) [b](../b.md#límites-of-a_b) [c](../docs) [d](https://x/y) `[e](e.md)`\n\
                [f](b.md) ![g](g.png)\n\
                [h](#bottom) [i](../b.md#comment) [j](crate::Node)\n";
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path();
    fs::create_dir(root.join("docs")).unwrap();
    fs::write(root.join("docs/a.md"), text).unwrap();
    fs::write(root.join("b.md"), "## Límites, of `a_b`\n```sh\n# comment\n```\n").unwrap();
    let found = check(root, &Source::new("docs/a.md", text));
    assert_eq!(
        found.iter().map(ToString::to_string).collect::<Vec<_>>(),
        [
            "docs/a.md:3 `b.md` leads nowhere",
            "docs/a.md:3 `g.png` leads nowhere",
            "docs/a.md:4 `#bottom` leads nowhere",
            "docs/a.md:4 `../b.md#comment` leads nowhere",
            "docs/a.md:4 `crate::Node` leads nowhere",
        ]
    );
}
