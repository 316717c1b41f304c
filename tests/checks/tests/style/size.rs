//! Names of files, and sizes of files and lines. Clippy limits functions, unless they say why.

use crate::source::{Source, Violation, line_of};

const FILE_MAX_LINES: usize = 800;
const LINE_MAX_COLUMNS: usize = 100;

/// Names that say nothing about what is inside.
const EMPTY_NAMES: [&str; 6] = ["util", "utils", "helper", "helpers", "common", "misc"];

pub(crate) fn check(source: &Source) -> Vec<Violation> {
    let mut violations: Vec<Violation> = long_lines(source).collect();
    violations.extend(unexplained_long_functions(source));
    let lines = production_lines(source);
    if !source.is_test() && lines > FILE_MAX_LINES {
        let what = format!("{lines} lines of code without tests; at most {FILE_MAX_LINES}");
        violations.push(source.violation(1, what));
    }
    violations
}

pub(crate) fn check_name(source: &Source) -> Vec<Violation> {
    let mut violations = Vec::new();
    let stem = source.path.trim_end_matches(".rs");
    if stem.ends_with("/mod") {
        violations.push(source.violation(1, "foo/mod.rs is to be foo.rs beside foo/"));
    }
    for part in stem.split('/').filter(|part| EMPTY_NAMES.contains(part)) {
        violations.push(source.violation(1, format!("`{part}` says nothing about what is inside")));
    }
    violations
}

fn long_lines(source: &Source) -> impl Iterator<Item = Violation> + '_ {
    let lines = source.text.lines().enumerate();
    // A link cannot be broken.
    let long = lines.filter(|(_, line)| !line.contains("://"));
    long.filter_map(|(index, line)| {
        let columns = line.chars().count();
        let what = format!("{columns} columns; at most {LINE_MAX_COLUMNS}");
        (columns > LINE_MAX_COLUMNS).then(|| source.violation(index + 1, what))
    })
}

fn unexplained_long_functions(source: &Source) -> impl Iterator<Item = Violation> + '_ {
    let code = &source.code;
    code.match_indices("clippy::too_many_lines").filter_map(|(start, _)| {
        let attribute = code[start..].split(']').next()?;
        let what = "a long function says why, in the `reason` of its attribute";
        (!attribute.contains("reason")).then(|| source.violation(line_of(code, start), what))
    })
}

/// Counts the lines with code that is not for tests. Comments and blank lines are free.
fn production_lines(source: &Source) -> usize {
    source.production.lines().filter(|line| !line.trim().is_empty()).count()
}

#[test]
fn a_long_file_is_found_and_only_its_code_counts() {
    let body =
        "/// Why.\nconst A: u8 = 0; // Why.\n\n/* Why,\nand why. */\n".repeat(FILE_MAX_LINES);
    let tests = format!("#[cfg(test)]\nmod tests {{\n{}}}\n", "    use super::*;\n".repeat(500));
    assert_eq!(check(&Source::new("a/src/a.rs", &format!("{body}{tests}"))), []);
    let found = check(&Source::new("a/src/a.rs", &format!("mod one_more;\n{body}{tests}")));
    assert_eq!(found.len(), 1);
    assert!(found[0].to_string().starts_with("a/src/a.rs:1 801 lines"), "{}", found[0]);
}

#[test]
fn a_long_line_is_found_unless_it_is_a_link() {
    let line = format!("// {}\n", "x".repeat(98));
    let found = check(&Source::new("a.rs", &format!("\n{line}")));
    assert_eq!(found.len(), 1);
    assert_eq!(found[0].line, 2);
    assert_eq!(check(&Source::new("a.rs", &format!("// https://{line}"))), []);
}

#[test]
fn a_long_function_is_found_unless_it_says_why() {
    let found = |text| check(&Source::new("a.rs", text)).len();
    assert_eq!(found("#[expect(clippy::too_many_lines)]\nfn reason() {}\n"), 1);
    assert_eq!(found("#[expect(clippy::too_many_lines, reason = \"one table\")]\n"), 0);
}

#[test]
fn names_that_say_nothing_are_found() {
    for path in ["a/src/mod.rs", "a/src/b/mod.rs", "a/src/utils.rs", "a/tests/common/x.rs"] {
        assert_eq!(check_name(&Source::new(path, "")).len(), 1, "{path}");
    }
    assert_eq!(check_name(&Source::new("a/src/model.rs", "")), []);
}
