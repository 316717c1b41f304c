//! Tests that could pass without testing.

use crate::source::{Source, Violation};

/// Reports a test that returns early if a value is missing, and a test that is ignored for a stage
/// which the gate does not have.
pub(crate) fn check(source: &Source, gate: &str) -> Vec<Violation> {
    let mut violations = Vec::new();
    // Indentation of the statements of the test that the line is in.
    let mut body: Option<usize> = None;
    for (index, (code, text)) in source.code.lines().zip(source.text.lines()).enumerate() {
        let statement = code.trim_start();
        let indentation = code.len() - statement.len();
        if statement.starts_with("#[test]") || statement.starts_with("#[tokio::test") {
            body = Some(indentation + 4);
        } else if statement == "}" && body == Some(indentation + 4) {
            body = None;
        } else if body == Some(indentation) && statement.ends_with("else { return };") {
            let what = "this test can pass without testing; let it fail, and ignore it for a stage";
            violations.push(source.violation(index + 1, what));
        }
        if statement.starts_with("#[ignore")
            && let Some((_, stage)) = text.trim_end_matches("\"]").split_once(": .ci/run ")
            && !gate.lines().any(|line| line.split_whitespace().nth(1) == Some(stage))
        {
            violations.push(source.violation(index + 1, format!("the gate has no stage {stage}")));
        }
    }
    violations
}

#[test]
fn an_early_return_and_an_unknown_stage_are_found() {
    let found = |text: &str| check(&Source::new("a.rs", text), "basic   tool-tests\n").len();
    let skipping = "fn a() {\n    let Some(it) = tool() else { return };\n}\n";
    assert_eq!(found(&format!("#[test]\n{skipping}")), 1);
    assert_eq!(found(&format!("#[test]\nfn b() {{\n}}\n{skipping}")), 0);
    let ignored = |stage| format!("#[ignore = \"needs git: .ci/run {stage}\"]\n");
    assert_eq!([found(&ignored("tool-tests")), found(&ignored("tools"))], [0, 1]);
}
