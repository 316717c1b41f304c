//! The environment variables of settings.

use std::io::{Write as _, stderr};

use clap::Arg;

/// Lists whose keys and variables can also be written in the plural.
const PLURALS: [(&str, &str); 2] =
    [("discovery-host", "discovery-hosts"), ("own-network", "own-networks")];

/// Returns the names of a setting, first that of its flag.
pub(super) fn spellings<'a>(flag: &'a Arg, settings: &[Arg]) -> Vec<&'a str> {
    let long = flag.get_long().unwrap_or_default();
    // An application may have a flag with the other name.
    let is_free = |name: &str| settings.iter().all(|it| it.get_long() != Some(name));
    match PLURALS.into_iter().find(|(singular, plural)| *singular == long && is_free(plural)) {
        Some((_, plural)) => vec![long, plural],
        None => vec![long],
    }
}

pub(super) fn variable(prefix: &str, name: &str) -> String {
    format!("{prefix}_{name}").to_uppercase().replace(['-', '.'], "_")
}

/// Returns the variables of a setting, first the one that its help shows. A flag that names its own
/// variable gets no other, unless it has a plural.
fn all_of(prefix: &str, flag: &Arg, settings: &[Arg]) -> Vec<String> {
    let mut all = Vec::from_iter(flag.get_env().map(|own| own.to_string_lossy().into_owned()));
    let spellings = spellings(flag, settings);
    if all.is_empty() || spellings.len() > 1 {
        all.extend(spellings.into_iter().map(|name| variable(prefix, name)));
    }
    all
}

/// Returns the variable of a setting that has a value, or else the usual one.
pub fn in_use(prefix: &str, flag: &Arg, settings: &[Arg]) -> String {
    let mut all = all_of(prefix, flag, settings);
    let set = all.iter().position(|name| has_value(name));
    all.swap_remove(set.unwrap_or(0))
}

/// Compose files and shells pass a variable that is not set as an empty one.
pub(super) fn has_value(variable: &str) -> bool {
    std::env::var_os(variable).is_some_and(|value| !value.to_string_lossy().trim().is_empty())
}

/// Warns of variables that nearly name a setting. Others with the prefix may be the application's.
pub(crate) fn warn_of_typos(program: &str, prefix: &str, settings: &[Arg]) {
    let known = Vec::from_iter(settings.iter().flat_map(|flag| all_of(prefix, flag, settings)));
    let prefix = variable(prefix, "");
    for name in std::env::vars_os().filter_map(|(name, _)| name.into_string().ok()) {
        if let Some(meant) = meant_by(&name, &prefix, &known) {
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
