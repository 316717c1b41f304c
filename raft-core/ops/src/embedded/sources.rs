//! Gives each flag of `serve` two further sources: an environment variable, and below that a key in
//! a TOML file or in the program's code. The other commands get them for the flags that they share
//! with `serve`.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};

use clap::builder::BoolishValueParser;
use clap::{Arg, ArgAction, ArgMatches, Command, value_parser};
use toml::Value;

use crate::backup::restore::moment::MOMENT;
use crate::cli::assembly::spelling_in_use;
use crate::cli::variables;
use crate::commands::{ACTION, BACKUPS_PATH};
use crate::embedded::commands::IGNORED;
use crate::embedded::error::WrongSettings;

/// The values of each flag that a file or the program's code sets.
pub(super) type Defaults = BTreeMap<String, Vec<OsString>>;

/// Parses the arguments of a program that has `serve`, and gives it the flag `--config`.
pub fn parse_with_file(command: Command, arguments: &[OsString]) -> anyhow::Result<ArgMatches> {
    let name = command.get_name().to_owned();
    let config = Arg::new("config").long("config").env(variable(&name, "config")).global(true);
    let help = "TOML file whose keys are the flags of `serve`. Variables and flags override it";
    let config = config.value_name("FILE").value_parser(value_parser!(PathBuf)).help(help);
    let command = raft_core_base::input::any_case(command.arg(config));
    let line = || std::iter::once(OsString::from(&name)).chain(arguments.iter().cloned());

    let serve = command.find_subcommand("serve").into_iter().flat_map(Command::get_arguments);
    let settings = Vec::from_iter(serve.filter(|flag| flag.get_long().is_some()).cloned());
    let first = command.clone().ignore_errors(true).try_get_matches_from(line()).ok();
    let file = first.and_then(|found| found.get_one::<PathBuf>("config").cloned());
    let defaults = file.map(|file| read(&file, &settings)).transpose()?.unwrap_or_default();

    warn_of_typos(&name, &settings);
    let sources = Sources { program: Some(&name), settings: &settings, defaults: &defaults };
    Ok(sources.add_to_all(command).try_get_matches_from(line())?)
}

pub(super) struct Sources<'a> {
    /// Name that prefixes the variables. Without one, none is read.
    pub(super) program: Option<&'a str>,
    pub(super) settings: &'a [Arg],
    pub(super) defaults: &'a Defaults,
}

impl Sources<'_> {
    pub(super) fn add_to_all(&self, command: Command) -> Command {
        command.mut_args(|flag| self.add_to(flag)).mut_subcommands(|it| self.add_to_all(it))
    }

    pub(super) fn add_to(&self, mut flag: Arg) -> Arg {
        let Some(long) = self.setting_of(&flag) else { return flag };

        // Compose files and shells pass a variable that is not set as an empty one.
        let is_empty = self.value_of_variable(long).is_some_and(|value| value.is_empty());
        if let Some(program) = self.program
            && flag.get_env().is_none()
            && !is_empty
        {
            flag = flag.env(variable(program, long)).hide_env_values(true);
        }

        if let Some(values) = self.defaults.get(long) {
            // clap refuses to hide the default of a flag that takes no value.
            let shows_default = flag.get_action().takes_values();
            flag = flag.required(false).default_values(values).hide_default_value(shows_default);
        }
        lenient(flag)
    }

    fn setting_of(&self, flag: &Arg) -> Option<&str> {
        if flag.get_id().as_str().starts_with(BACKUPS_PATH) {
            let is_set = |long: &&str| {
                self.defaults.contains_key(*long)
                    || self.value_of_variable(long).is_some_and(|it| !it.is_empty())
            };
            return ["backup-dir", "backup-url"].into_iter().find(is_set).or(Some("backup-dir"));
        }
        // These say what one command does, so no setting of an application may stand for them.
        let id = flag.get_id().as_str();
        if [IGNORED, MOMENT, ACTION].iter().any(|prefix| id.starts_with(prefix)) {
            return None;
        }

        // A flag of the application may have the name of another command's own.
        let is_same = |it: &&Arg| {
            (it.get_long(), it.get_value_names()) == (flag.get_long(), flag.get_value_names())
        };
        self.settings.iter().find(is_same)?.get_long()
    }

    fn value_of_variable(&self, long: &str) -> Option<OsString> {
        std::env::var_os(variable(self.program?, long))
    }
}

fn variable(program: &str, long: &str) -> String {
    spelling_in_use(format!("{program}_{long}").to_uppercase().replace(['-', '.'], "_"))
}

/// Warns of variables that nearly name a setting. Others with the prefix may be the application's.
pub(super) fn warn_of_typos(program: &str, settings: &[Arg]) {
    let prefix = &variable(program, "");
    let longs = settings.iter().filter_map(Arg::get_long);
    let known = Vec::from_iter(longs.map(|long| variable(program, long)));
    variables::warn_of_typos(program, prefix, &known);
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
    let text = raft_core_base::disk::text::read(file).map_err(|error| wrong(error.to_string()))?;
    let table: toml::Table = toml::from_str(&text).map_err(|error| wrong(error.to_string()))?;
    let mut defaults = Defaults::new();
    for (key, value) in table {
        let flag = setting_named(settings, &key).map_err(wrong)?;
        let values = values_for(flag, value).map_err(|why| wrong(format!("`{key}`: {why}")))?;
        defaults.insert(key.replace('_', "-"), values);
    }
    Ok(defaults)
}

pub(super) fn setting_named<'a>(settings: &'a [Arg], key: &str) -> Result<&'a Arg, String> {
    let long = key.replace('_', "-");
    settings.iter().find(|flag| flag.get_long() == Some(&long)).ok_or_else(|| {
        let known = settings.iter().filter_map(Arg::get_long);
        let nearest = known.min_by_key(|it| strsim::levenshtein(it, &long)).unwrap_or_default();
        format!("unknown key `{key}`; the nearest known one is `{nearest}`")
    })
}

/// Converts a value to the texts of a flag.
fn values_for(flag: &Arg, value: Value) -> Result<Vec<OsString>, String> {
    let values = match value {
        Value::Array(values) if matches!(flag.get_action(), ArgAction::Append) => values,
        single => vec![single],
    };
    let convert = |value| {
        let text = OsString::from(match value {
            Value::String(text) => text,
            Value::Array(_) | Value::Table(_) => return Err("expected a single value".into()),
            other => other.to_string(),
        });
        check(flag, &text).map(|()| text)
    };
    values.into_iter().map(convert).collect()
}

/// Checks a default before clap does, so that an error can name its source.
pub(super) fn check(flag: &Arg, text: &OsStr) -> Result<(), String> {
    let alone = Arg::new("value").value_parser(lenient(flag.clone()).get_value_parser().clone());
    let alone = alone.value_delimiter(flag.get_value_delimiter()).ignore_case(true);
    let parsed =
        Command::new("").arg(alone).try_get_matches_from(["".as_ref(), "--".as_ref(), text]);
    parsed.map(drop).map_err(|error| {
        let why = std::error::Error::source(&error).map(|why| format!(": {why}"));
        format!("invalid value {:?}{}", text.to_string_lossy(), why.unwrap_or_default())
    })
}
