//! `config.toml` in the profile. Its keys are the names of the global flags and of those of `run`,
//! `web` and `chat`. Its values become their defaults, so flags and variables take precedence, and
//! one parser checks all.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command, ValueEnum};
use raft_core_base::disk::{RealDisk, replace};
use serde::Serialize;
use telegraph_proto::text::abridged;
use telegraph_sdk::internal::local_file::failed;

use crate::response::command_error::CommandError;
use crate::text::language::{Language, phrase, t};

/// Flags that the file cannot set: its own place, and what differs from one call to the next.
const NO_SETTINGS: [&str; 3] = ["profile", "json", "peek"];

/// Content of the file.
#[derive(Debug)]
pub struct ConfigFile {
    path: PathBuf,
    values: BTreeMap<String, String>,
}

/// Setting as it is in effect.
#[derive(Debug, Serialize)]
pub struct Setting {
    pub name: String,
    pub value: Option<String>,
    /// `flag`, `environment`, `file`, `profile` or `default`.
    pub source: &'static str,
}

impl ConfigFile {
    /// Reads the file. One that does not exist is empty.
    pub fn read(profile: &Path) -> Result<Self, CommandError> {
        let path = profile.join("config.toml");
        let unreadable = |why: &dyn std::error::Error| {
            let why = abridged(&why.to_string());
            CommandError::usage(phrase!("error-config", why, path = path.display()))
        };
        let text = match raft_core_base::disk::text::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
            text => text.map_err(|error| unreadable(&error))?,
        };
        let table: toml::Table = text.parse().map_err(|error| unreadable(&error))?;
        Ok(Self {
            path,
            values: table.iter().map(|(key, it)| (key.clone(), as_typed(it))).collect(),
        })
    }

    /// Gives the flags their defaults. Fails if a key is no setting, or a value does not parse.
    pub fn apply(&self, command: Command) -> Result<Command, CommandError> {
        let (known, path) = (settings(&command), self.path.display());
        for (key, value) in &self.values {
            let Some(flag) = known.iter().find(|flag| flag.get_long() == Some(key)) else {
                let names = known.iter().filter_map(Arg::get_long).collect::<Vec<_>>().join(", ");
                return Err(CommandError::usage(phrase!("error-config-key", path, key, names)));
            };
            let alone =
                Command::new("").arg(Arg::new("it").value_parser(flag.get_value_parser().clone()));
            let parsed =
                raft_core_base::input::any_case(alone).try_get_matches_from(["", "--", value]);
            if let Err(error) = parsed {
                let why = std::error::Error::source(&error).map(|it| format!(": {it}"));
                let why = why.unwrap_or_default();
                let mistake = phrase!("error-config-value", path, key, value, why);
                return Err(CommandError::usage(mistake));
            }
        }
        Ok(self.set_defaults(command))
    }

    /// Returns the settings that a parsed command has.
    pub fn effective(&self, command: Command, mut matches: &ArgMatches) -> Vec<Setting> {
        while let Some((_, inner)) = matches.subcommand() {
            matches = inner;
        }
        let setting = |flag: &Arg| {
            let (id, name) = (flag.get_id().as_str(), flag.get_long()?.to_owned());
            let values = matches.try_get_raw(id).ok().flatten();
            let value =
                values.map(|all| all.map(|it| it.to_string_lossy()).collect::<Vec<_>>().join(","));
            let source = match value.as_ref().and_then(|_| matches.value_source(id)) {
                Some(ValueSource::CommandLine) => "flag",
                Some(ValueSource::EnvVariable) => "environment",
                _ if self.values.contains_key(&name) => "file",
                _ => "default",
            };
            Some(Setting { name, value, source })
        };
        settings(&command).iter().filter_map(setting).collect()
    }

    fn set_defaults(&self, command: Command) -> Command {
        let set = |flag: Arg| match flag.get_long().and_then(|name| self.values.get(name)) {
            Some(value) => flag.default_value(value.clone()),
            None => flag,
        };
        command.mut_args(set).mut_subcommands(|inner| self.set_defaults(inner))
    }
}

impl Setting {
    /// Returns a line for the file, with the source as a comment.
    pub fn to_toml(&self) -> String {
        let Some(value) = self.value.clone() else { return format!("# {} =", self.name) };
        let line = format!("{} = {}", self.name, toml::Value::String(value));
        format!("{line:<40} # {}", t!("source", source = self.source))
    }
}

/// Changes settings in the file, and keeps the rest of it with its comments.
pub fn save(profile: &Path, new: &[(&str, toml_edit::Value)]) -> Result<(), CommandError> {
    let path = profile.join("config.toml");
    let old = match raft_core_base::disk::text::read(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
        text => text.map_err(failed(&path))?,
    };
    let mut file: toml_edit::DocumentMut = old.parse().map_err(|why: toml_edit::TomlError| {
        CommandError::usage(phrase!("error-config", why, path = path.display()))
    })?;
    new.iter().for_each(|(key, value)| file[key] = toml_edit::value(value.clone()));
    Ok(replace(&RealDisk, &path, file.to_string().as_bytes()).map_err(failed(&path))?)
}

/// Returns the value of a flag or of its variable before the arguments are parsed, which needs the
/// file and the language.
pub fn early(words: &[OsString], name: &str) -> Option<OsString> {
    let (flag, mut words) = (format!("--{name}"), words.iter().take_while(|word| *word != "--"));
    let mut found = std::env::var_os(format!("TELEGRAPH_{}", name.to_uppercase()));
    while let Some(word) = words.next() {
        match word.to_str().and_then(|word| word.strip_prefix(&flag)) {
            Some("") if name == "json" => found = Some("on".into()),
            Some("") => found = words.next().cloned(),
            Some(rest) if rest.starts_with('=') => found = Some(rest[1..].into()),
            _ => {}
        }
    }
    found
}

/// Refuses `--hidden off`, which would turn it on and make `off` a word of a message.
pub fn check_switches(words: &[OsString]) -> Result<(), CommandError> {
    for pair in words.windows(2).take_while(|pair| pair[0] != "--") {
        if let (
            Some(flag @ ("--hidden" | "--accept-all" | "--port-mapping")),
            Some(value @ ("on" | "off")),
        ) = (pair[0].to_str(), pair[1].to_ascii_lowercase().to_str())
        {
            return Err(CommandError::usage(phrase!("error-switch", flag, value)));
        }
    }
    Ok(())
}

/// Returns `true` if the arguments ask for JSON.
pub fn wants_json(words: &[OsString]) -> bool {
    use clap::builder::{BoolishValueParser, TypedValueParser};
    let parse = |it: OsString| BoolishValueParser::new().parse(&Command::new(""), None, it).ok();
    early(words, "json").and_then(parse) == Some(true)
}

pub fn language(words: &[OsString], file: Option<&ConfigFile>) -> Language {
    let given = early(words, "language").and_then(|it| it.into_string().ok());
    let name = given.or_else(|| file?.values.get("language").cloned());
    let chosen = name.and_then(|name| Language::from_str(&name, true).ok());
    if wants_json(words) { Language::English } else { chosen.unwrap_or_else(Language::of_locale) }
}

fn settings(command: &Command) -> Vec<Arg> {
    let commands = [command]
        .into_iter()
        .chain(command.find_subcommand("config").and_then(|it| it.find_subcommand("print")));
    let is_setting = |flag: &&Arg| flag.get_long().is_some_and(|name| !NO_SETTINGS.contains(&name));
    commands.flat_map(Command::get_arguments).filter(is_setting).cloned().collect()
}

/// Returns a value as it would follow a flag.
fn as_typed(value: &toml::Value) -> String {
    match value {
        toml::Value::String(text) => text.clone(),
        toml::Value::Array(values) => values.iter().map(as_typed).collect::<Vec<_>>().join(","),
        other => other.to_string(),
    }
}
