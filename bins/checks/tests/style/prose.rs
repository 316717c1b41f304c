//! Plain comments: they begin with a noun or a verb, and name roles instead of persons.

use crate::source::{Source, Violation};

/// Words that a documentation comment does not begin with: say what the item is or does.
const OPENINGS: [&str; 32] = [
    "what",
    "whatever",
    "how",
    "however",
    "where",
    "wherever",
    "who",
    "whoever",
    "whose",
    "whom",
    "why",
    "which",
    "whichever",
    "when",
    "whenever",
    "nobody",
    "somebody",
    "anybody",
    "everybody",
    "nothing",
    "something",
    "anything",
    "none",
    "those",
    "it",
    "its",
    "they",
    "their",
    "most",
    "least",
    "not",
    "told",
];

/// Words that no comment contains: name the role (leader, caller, reader), and write "notify",
/// "report" or "return".
const PERSONS: [&str; 15] = [
    "whoever",
    "whomever",
    "whatever",
    "whom",
    "somebody",
    "nobody",
    "anybody",
    "everybody",
    "told",
    "tells",
    "tell",
    "telling",
    "he",
    "him",
    "his",
];

pub(crate) fn check(source: &Source) -> Vec<Violation> {
    if source.path.starts_with("raft-core/docs/") {
        return check_page(source);
    }
    if !(source.is_rust() || source.path.ends_with(".proto")) {
        return Vec::new();
    }
    let mut violations = Vec::new();
    let (mut block, mut is_example) = ("", false);
    for (index, line) in source.text.lines().enumerate() {
        let Some((marker, text)) = comment(line) else {
            (block, is_example) = ("", false);
            continue;
        };
        let begins = marker != "//" && block != marker;
        block = marker;
        if text.trim_start().starts_with("```") {
            is_example = !is_example;
            continue;
        }
        if is_example {
            continue;
        }
        let first = words(text).next().unwrap_or_default();
        if begins && !text.trim_start().starts_with('`') && OPENINGS.contains(&first.as_str()) {
            let what = format!("begins with \"{first}\" instead of a noun or a verb");
            violations.push(source.violation(index + 1, what));
        }
        // A value may say whether something holds; a function returns it.
        let mut rest = source.text.lines().skip(index).map(str::trim_start);
        let item = rest.find(|line| !line.starts_with("//") && !line.starts_with("#["));
        if begins && first == "whether" && item.is_some_and(|item| item.contains("fn ")) {
            let what = "begins with \"whether\" instead of \"returns `true` if\"";
            violations.push(source.violation(index + 1, what));
        }
        // Names in code are what they are.
        let prose: String = text.split('`').step_by(2).collect::<Vec<_>>().join(" ");
        for word in words(&prose).filter(|word| PERSONS.contains(&word.as_str())) {
            violations.push(source.violation(index + 1, format!("\"{word}\" in a comment")));
        }
    }
    violations
}

/// Checks a page of text, which is part of the documentation.
fn check_page(source: &Source) -> Vec<Violation> {
    let mut violations = Vec::new();
    let mut is_example = false;
    for (index, line) in source.text.lines().enumerate() {
        is_example ^= line.trim_start().starts_with("```");
        let prose: String = line.split('`').step_by(2).collect::<Vec<_>>().join(" ");
        for word in words(&prose).filter(|word| !is_example && PERSONS.contains(&word.as_str())) {
            violations.push(source.violation(index + 1, format!("\"{word}\" in a document")));
        }
    }
    violations
}

/// Splits a line that is only a comment into its marker and its text.
fn comment(line: &str) -> Option<(&str, &str)> {
    let line = line.trim_start();
    ["///", "//!", "//"].iter().find_map(|marker| Some((*marker, line.strip_prefix(marker)?)))
}

fn words(text: &str) -> impl Iterator<Item = String> + '_ {
    let words = text.split(|c: char| !c.is_alphabetic()).filter(|word| !word.is_empty());
    words.map(str::to_lowercase)
}

#[test]
fn comments_that_are_not_plain_are_found() {
    let text = [
        "//! What this is.",
        "",
        "/// Where it goes,",
        "/// why not.",
        "fn a() {} // he",
        "// Which is fine.",
        "// Unless somebody reads `nobody`.",
        "/// ```",
        "/// // tell",
        "/// ```",
        "",
        "/// Whether it is.",
        "#[must_use]",
        "pub fn is() -> bool {}",
        "/// Whether it is.",
        "is: bool,",
        "/// Returns it.",
        "fn b() {}",
    ];
    let text = text.join("\n");
    let found = check(&Source::new("proto/src/a.rs", &text));
    let found: Vec<String> = found.iter().map(ToString::to_string).collect();
    assert_eq!(
        found,
        [
            "proto/src/a.rs:1 begins with \"what\" instead of a noun or a verb",
            "proto/src/a.rs:3 begins with \"where\" instead of a noun or a verb",
            "proto/src/a.rs:7 \"somebody\" in a comment",
            "proto/src/a.rs:12 begins with \"whether\" instead of \"returns `true` if\"",
        ]
    );
}
