//! Notices environment variables that nearly name a setting.

use std::io::{Write as _, stderr};

/// Warns of misspelt variables. Others with the prefix may belong to another program.
pub fn warn_of_typos(program: &str, prefix: &str, known: &[String]) {
    for name in std::env::vars_os().filter_map(|(name, _)| name.into_string().ok()) {
        if let Some(meant) = meant_by(&name, prefix, known) {
            let _ = writeln!(stderr(), "{program}: ignoring {name}; did you mean {meant}?");
        }
    }
}

fn meant_by<'a>(name: &str, prefix: &str, known: &'a [String]) -> Option<&'a String> {
    let limit = (name.strip_prefix(prefix)?.len() / 4).min(2);
    // The variables of AWS have such a form, and ours do not.
    let stem = name.strip_suffix("_FILE").unwrap_or(name);
    let distance =
        |it: &&String| strsim::osa_distance(it, name).min(strsim::osa_distance(it, stem));

    if known.iter().any(|it| it == name) {
        return None;
    }
    known.iter().filter(|it| distance(it) <= limit).min_by_key(distance)
}
