//! Facts about a build, and the rule by which a later build is compatible.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde_json::Value;

/// Subjects with their items, written as sorted lines: `flag telegraph send: --markdown --reply=`.
///
/// The first word of a subject is its kind. Items may come and must not go, but for two kinds:
///
/// - `required`: items may go, and must not come.
/// - `message`: the subject may go as a whole, since the wording of a log is no promise.
#[derive(Debug, Default)]
pub(super) struct Facts(BTreeMap<String, BTreeSet<String>>);

impl Facts {
    pub(super) fn parse(text: &str) -> Self {
        let mut facts = Self::default();
        for line in text.lines() {
            let (subject, items) = match line.strip_suffix(':') {
                Some(subject) => (subject, ""),
                None => line.rsplit_once(": ").unwrap(),
            };
            facts.add(subject, items.split_whitespace());
        }
        facts
    }

    pub(super) fn add(&mut self, subject: &str, items: impl IntoIterator<Item = impl ToString>) {
        let known = self.0.entry(subject.to_owned()).or_default();
        known.extend(items.into_iter().map(|item| item.to_string().replace(' ', "+")));
    }

    /// Adds the keys of a value and their types, down to `depth` levels of objects.
    pub(super) fn add_json(&mut self, path: &str, value: &Value, depth: usize) {
        for element in value.as_array().into_iter().flatten() {
            self.add_json(&format!("{path}[]"), element, depth);
        }
        let Some(object) = value.as_object().filter(|_| depth > 0) else { return };
        let tag = ["kind", "event"].into_iter().find_map(|key| value[key].as_str());
        let path = tag.map_or_else(|| path.to_owned(), |tag| format!("{path}[{tag}]"));
        for (key, inner) in object {
            self.add(&format!("key {path}"), [key]);
            let of_type = match inner {
                Value::Null => continue,
                Value::Bool(_) => "boolean",
                Value::Number(_) => "number",
                Value::String(_) => "string",
                Value::Array(_) => "array",
                Value::Object(_) => "object",
            };
            self.add(&format!("type {path}"), [format!("{key}:{of_type}")]);
            self.add_json(&format!("{path}.{key}"), inner, depth - 1);
        }
    }

    pub(super) fn items(&self, subject: &str) -> BTreeSet<String> {
        self.0.get(subject).cloned().unwrap_or_default()
    }

    /// Returns a line for each subject in which `later` is not compatible with these facts.
    pub(super) fn broken_by(&self, later: &Self) -> Vec<String> {
        let broken = self.0.iter().filter_map(|(subject, old)| {
            let new = later.items(subject);
            let (change, items) = match subject.split(' ').next() {
                Some("required") => ("newly", &new - old),
                Some("message") if new.is_empty() => return None,
                _ => ("lost", old - &new),
            };
            (!items.is_empty()).then(|| format!("{change} {}", line(subject, &items)))
        });
        broken.collect()
    }
}

impl fmt::Display for Facts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut binding =
            self.0.iter().filter(|it| !it.1.is_empty() || it.0.starts_with("required "));
        binding.try_for_each(|(subject, items)| writeln!(f, "{}", line(subject, items)))
    }
}

fn line(subject: &str, items: &BTreeSet<String>) -> String {
    items.iter().fold(format!("{subject}:"), |line, item| line + " " + item)
}

/// Records `input`, and applies each edit to it alone: a text, its replacement, and a line that the
/// comparison must report. If that line is empty, the edit must pass.
#[track_caller]
pub(super) fn assert_edits(input: &str, extract: impl Fn(&str) -> Facts, edits: &[[&str; 3]]) {
    let recorded = Facts::parse(&extract(input).to_string());
    for [old, new, expected] in edits {
        assert!(input.contains(old), "there is no {old}");
        let broken = recorded.broken_by(&extract(&input.replace(old, new)));
        let is_reported = broken.iter().any(|line| line == expected);
        assert!(is_reported || (expected.is_empty() && broken.is_empty()), "{new}: {broken:#?}");
    }
}
