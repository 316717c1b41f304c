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

/// Returns the anchor of each heading, as GitHub and rustdoc spell its first occurrence, and those
/// that are written as `<a id="…">`.
fn anchors(text: &str) -> Vec<String> {
    let (mut anchors, mut heading) = (Vec::new(), String::new());
    for event in Parser::new(text) {
        match event {
            Event::Start(Tag::Heading { .. }) => heading.clear(),
            Event::Text(text) | Event::Code(text) => heading.push_str(&text),
            Event::End(TagEnd::Heading(_)) => anchors.push(anchor_of(&heading)),
            Event::InlineHtml(tag) => {
                let id = tag.strip_prefix("<a id=\"").and_then(|it| it.strip_suffix("\">"));
                anchors.extend(id.map(str::to_owned));
            }
            _ => {}
        }
    }
    anchors
}

fn anchor_of(heading: &str) -> String {
    let kept = heading.replace(|c: char| !c.is_alphanumeric() && !" -_".contains(c), "");
    kept.to_lowercase().replace(' ', "-")
}

/// Reports sections of the runbook that an alert or a message names, and that it lacks.
pub(crate) fn check_runbook(sources: &[Source]) -> Vec<Violation> {
    let runbook = sources.iter().find(|it| it.path == "docs/operating/runbook.md").unwrap();
    let known = anchors(&runbook.text);
    let (mut count, mut violations) = (0, Vec::new());
    for source in sources.iter().filter(|it| !it.path.starts_with("tests/checks/")) {
        for (index, line) in source.text.lines().enumerate() {
            let Some(anchor) = section_of_runbook(line) else { continue };
            count += 1;
            if !known.contains(&anchor) {
                violations.push(source.violation(index + 1, format!("the runbook lacks {anchor}")));
            }
        }
    }
    assert!(count > 10, "the alerts name their sections in another form");
    violations
}

fn section_of_runbook(line: &str) -> Option<String> {
    if let Some((_, rest)) = line.split_once("runbook.md#") {
        return rest.split(|c: char| !c.is_alphanumeric() && c != '-').next().map(str::to_owned);
    }
    let names_one = line.contains("runbook: ") || line.contains("\" in the runbook");
    line.split("\\\"").nth(1).filter(|_| names_one).map(anchor_of)
}

#[test]
fn each_way_to_name_a_section_of_the_runbook_is_read() {
    for line in [
        r#"runbook: "\"The disk is full\"""#,
        r#"#[error("follow \"The disk is full\" in the runbook")]"#,
        r#"docs/operating/runbook.md#the-disk-is-full""#,
    ] {
        assert_eq!(section_of_runbook(line).as_deref(), Some("the-disk-is-full"), "{line}");
    }
    assert_eq!(section_of_runbook("runbook: docs/server/roster.md"), None);
}

#[test]
fn missing_files_and_anchors_are_found() {
    let text = "# Top\n\
                [a](#top) [b](../b.md#límites-of-a_b) [c](../docs) [d](https://x/y) `[e](e.md)`\n\
                [f](b.md) ![g](g.png)\n\
                [h](#bottom) [i](../b.md#comment) [j](crate::Node)\n\
                <a id=\"old\"></a> [k](#old)\n";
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
