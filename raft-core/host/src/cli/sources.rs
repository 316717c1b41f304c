//! Gives each flag of `serve` two further sources: an environment variable, and below that a key in
//! a TOML file. The other commands get them for the flags that they share with `serve`.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::{Write as _, stderr};
use std::path::{Path, PathBuf};

use clap::builder::BoolishValueParser;
use clap::{Arg, ArgAction, ArgMatches, Command, value_parser};
use raft_core_ops::cli::assembly::spelling_in_use;
use raft_core_ops::commands::BACKUPS_PATH;
use toml::Value;

use crate::settings::WrongSettings;

/// The values of each flag that the file sets.
type Defaults = BTreeMap<String, Vec<String>>;

pub(super) fn parse(command: Command, arguments: &[OsString]) -> anyhow::Result<ArgMatches> {
    let name = command.get_name().to_owned();
    let variable = |flag: &str| {
        spelling_in_use(format!("{name}_{flag}").to_uppercase().replace(['-', '.'], "_"))
    };
    let config = Arg::new("config").long("config").env(variable("config")).global(true);
    let help = "TOML file whose keys are the flags of `serve`. Variables and flags override it";
    let config = config.value_name("FILE").value_parser(value_parser!(PathBuf)).help(help);
    let command = raft_core_input::any_case(command.arg(config));
    let line = || std::iter::once(OsString::from(&name)).chain(arguments.iter().cloned());

    let serve = command.find_subcommand("serve").into_iter().flat_map(Command::get_arguments);
    let settings = Vec::from_iter(serve.filter(|flag| flag.get_long().is_some()).cloned());
    let first = command.clone().ignore_errors(true).try_get_matches_from(line()).ok();
    let file = first.and_then(|found| found.get_one::<PathBuf>("config").cloned());
    let defaults = file.map(|file| read(&file, &settings)).transpose()?.unwrap_or_default();

    let known = Vec::from_iter(settings.iter().filter_map(Arg::get_long).map(variable));
    warn_of_typos(&name, &variable(""), &known);

    let is_set = |long: &&str| {
        defaults.contains_key(*long)
            || std::env::var_os(variable(long)).is_some_and(|it| !it.is_empty())
    };
    let backups_setting =
        ["backup-dir", "backup-url"].into_iter().find(is_set).unwrap_or("backup-dir");
    let add_sources = |mut flag: Arg| {
        // A flag of the application may have the name of another command's own.
        let is_same = |it: &&Arg| {
            (it.get_long(), it.get_value_names()) == (flag.get_long(), flag.get_value_names())
        };
        let long = match settings.iter().find(is_same).and_then(Arg::get_long) {
            Some(long) => long,
            None if flag.get_id() == BACKUPS_PATH => backups_setting,
            None => return flag,
        };
        // Compose files and shells pass a variable that is not set as an empty one.
        let is_empty = std::env::var_os(variable(long)).is_some_and(|value| value.is_empty());
        if flag.get_env().is_none() && !is_empty {
            flag = flag.env(variable(long)).hide_env_values(true);
        }
        match defaults.get(long) {
            Some(values) => {
                lenient(flag).required(false).default_values(values).hide_default_value(true)
            }
            None => lenient(flag),
        }
    };
    Ok(for_all_flags(command, &add_sources).try_get_matches_from(line())?)
}

/// Warns of variables that nearly name a setting. Others with the prefix may be the application's.
fn warn_of_typos(program: &str, prefix: &str, known: &[String]) {
    let given = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    for name in given.filter(|name| name.starts_with(prefix) && !known.contains(name)) {
        let limit = ((name.len() - prefix.len()) / 4).min(2);
        if let Some(meant) = known.iter().find(|it| strsim::osa_distance(it, &name) <= limit) {
            let _ = writeln!(stderr(), "{program}: ignoring {name}; did you mean {meant}?");
        }
    }
}

fn for_all_flags(command: Command, edit: &dyn Fn(Arg) -> Arg) -> Command {
    command.mut_args(edit).mut_subcommands(|command| for_all_flags(command, edit))
}

/// Lets a switch be set by `1`, `yes` and the like.
fn lenient(flag: Arg) -> Arg {
    match flag.get_action() {
        ArgAction::SetTrue => flag.value_parser(BoolishValueParser::new()),
        _ => flag,
    }
}

fn read(file: &Path, settings: &[Arg]) -> Result<Defaults, WrongSettings> {
    let wrong = |why: String| WrongSettings(format!("{}: {why}", file.display()));
    let text = raft_core_disk::text::read(file).map_err(|error| wrong(error.to_string()))?;
    let table: toml::Table = toml::from_str(&text).map_err(|error| wrong(error.to_string()))?;
    let mut defaults = Defaults::new();
    for (key, value) in table {
        let long = key.replace('_', "-");
        let Some(flag) = settings.iter().find(|flag| flag.get_long() == Some(&long)) else {
            let known = settings.iter().filter_map(Arg::get_long);
            let nearest = known.min_by_key(|it| strsim::levenshtein(it, &long)).unwrap_or_default();
            return Err(wrong(format!(
                "unknown key `{key}`; the nearest known one is `{nearest}`"
            )));
        };
        let values = values_for(flag, value).map_err(|why| wrong(format!("`{key}`: {why}")))?;
        defaults.insert(long, values);
    }
    Ok(defaults)
}

/// Converts a value to the texts of a flag. They are checked here, so that an error names the file.
fn values_for(flag: &Arg, value: Value) -> Result<Vec<String>, String> {
    let values = match value {
        Value::Array(values) if matches!(flag.get_action(), ArgAction::Append) => values,
        single => vec![single],
    };
    let alone = Arg::new("value").value_parser(lenient(flag.clone()).get_value_parser().clone());
    let alone = alone.value_delimiter(flag.get_value_delimiter()).ignore_case(true);
    let check = |value| {
        let text = match value {
            Value::String(text) => text,
            Value::Array(_) | Value::Table(_) => return Err("expected a single value".into()),
            other => other.to_string(),
        };
        let parsed = Command::new("").arg(&alone).try_get_matches_from(["", "--", &text]);
        parsed.map(|_| text.clone()).map_err(|error| {
            let why = std::error::Error::source(&error).map(|why| format!(": {why}"));
            format!("invalid value {text:?}{}", why.unwrap_or_default())
        })
    };
    values.into_iter().map(check).collect()
}
