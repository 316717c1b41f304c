//! Targets of log lines and spans: the `target:` of a call, or else the path of its module.
//!
//! Each message is noted with its target, too. That finds a single call which has moved without it.

use std::path::Path;

use crate::surface::facts::{Facts, assert_edits};
use crate::surface::scenario::Scenario;
use crate::surface::sources::{self, Source, arguments, literal};

const MACROS: [&str; 7] = ["trace", "debug", "info", "warn", "error", "event", "span"];

pub(super) fn scan(sources: &[Source]) -> Facts {
    let mut facts = Facts::default();
    for source in sources {
        for (at, _) in source.code.match_indices("!(") {
            let name =
                source.code[..at].rsplit(|it: char| !it.is_alphanumeric() && it != '_').next();
            if !name.is_some_and(|name| MACROS.contains(&name.trim_end_matches("_span"))) {
                continue;
            }
            let arguments = arguments(&source.code[at + 2..]);
            let target = match arguments.iter().find_map(|it| it.strip_prefix("target:")) {
                Some(given) => literal(given).unwrap_or_else(|| constant(given, source, sources)),
                None => &source.module,
            };
            facts.add(&format!("target {}", target.split("::").next().unwrap()), [target]);
            if let Some(message) = arguments.into_iter().find_map(literal) {
                facts.add(&format!("message \"{message}\""), [target]);
            }
        }
    }
    facts
}

/// Returns the value of the constant of this name that is nearest to `user` in the tree of modules.
fn constant<'a>(path: &str, user: &Source, sources: &'a [Source]) -> &'a str {
    let definition = format!("const {}: &str =", path.rsplit(':').next().unwrap().trim());
    let mut nearest_first: Vec<&Source> = sources.iter().collect();
    nearest_first.sort_by_cached_key(|it| {
        let shared = it.module.split("::").zip(user.module.split("::")).take_while(|(a, b)| a == b);
        (std::cmp::Reverse(shared.count()), it.module.len())
    });
    let value = nearest_first.iter().find_map(|it| literal(it.code.split_once(&definition)?.1));
    value.unwrap_or_else(|| panic!("{} logs to {path}, which is no constant text", user.module))
}

#[test]
fn a_module_may_move_to_another_crate_only_if_each_call_keeps_its_target() {
    let extract = |input: &str| {
        let (checkout, (name, code)) =
            (Scenario::new(Path::new("")), input.split_once(' ').unwrap());
        checkout.write("any/Cargo.toml", &format!("package.name = '{name}'"));
        checkout.write("any/src/lib.rs", r#"const API: &str = "old::api";"#);
        checkout.write("any/src/api.rs", code);
        scan(&sources::read(&checkout.path("")))
    };
    let old = r#"old tracing::info!(n = f(1, "x"), "a"); warn!("b");"#;
    assert_edits(
        old,
        extract,
        &[
            [r#""b""#, r#""reworded""#, ""],
            [old, r#"new info!(target: "old::api", "a"); warn!(target: crate::API, "b");"#, ""],
            [old, r#"new info!("a"); warn!(target: API, "b");"#, r#"lost message "a": old::api"#],
            ["old", "new", "lost target old: old::api"],
        ],
    );
}
