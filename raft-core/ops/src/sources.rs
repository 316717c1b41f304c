//! Gives each flag of `serve` two further sources: an environment variable, and below that a key in
//! a TOML file or in the program's code. The other commands get them for the flags that they share
//! with `serve`.
//!
//! `variables.rs` names the variables, and `file.rs` reads the file, whose values become the
//! defaults of the flags. `beside.rs` keeps these flags apart from those of an application.

pub mod beside;
pub(crate) mod file;
pub mod variables;

use std::ffi::OsString;
use std::path::PathBuf;

use clap::builder::Resettable::Reset;
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command, value_parser};

use crate::backup::restore::moment::MOMENT;
use crate::commands::{ACTION, BACKUPS_PATH};
use crate::exit::WrongSettings;
use crate::sources::file::{Defaults, lenient};
use crate::sources::variables::{has_value, variable, warn_of_typos};

/// Beginning of the id of a flag that is accepted and has no effect.
const IGNORED: &str = "ignored:";

/// The flag by which a command is known to take all settings.
const OF_WHOLE_NODE: &str = "bootstrap-expect";

/// The settings that any other command can have. Its further flags say what it does, so no setting
/// of an application may stand for them.
const SHARED: [&str; 4] = ["data-dir", "backup-recipients", "ca", "tokens"];

/// Flags that count as absent if they are empty, so that a script turns off neither uploads nor
/// their encryption by a variable that it has not set.
const NEVER_EMPTY: [&str; 2] = ["--backup-url", "--backup-recipients"];

/// Parses the arguments of a program that has `serve`. Its variables begin with `prefix`.
pub fn parse(command: Command, prefix: &str, arguments: &[OsString]) -> anyhow::Result<ArgMatches> {
    let line = without_empty(command.get_name(), arguments);
    let settings = settings_of(&command);

    let without_file = complete(command.clone(), prefix, &Defaults::new());
    let mut defaults = Defaults::new();
    if let Ok(found) = without_file.clone().ignore_errors(true).try_get_matches_from(&line) {
        // The others are often called by scripts, which have further variables of their own.
        if let Some(("serve" | "doctor" | "backup", flags)) = found.subcommand()
            && !matches!(flags.try_get_one("json"), Ok(Some(&true)))
        {
            warn_of_typos(command.get_name(), prefix, &settings);
        }
        defaults = read_file(&without_file, &found, &settings)?;
    }
    Ok(complete(command, prefix, &defaults).try_get_matches_from(line)?)
}

/// Returns the commands of a program with their variables and `--config`, as its help shows them.
pub fn described(command: Command, prefix: &str) -> Command {
    complete(command, prefix, &Defaults::new())
}

fn complete(command: Command, prefix: &str, defaults: &Defaults) -> Command {
    let settings = settings_of(&command);
    let sources = Sources { prefix: Some(prefix), settings: &settings, defaults };

    let help = "TOML file whose keys are the flags of `serve`. Variables and flags override it";
    let config = Arg::new("config").long("config").value_name("FILE").help(help).global(true);
    let config =
        with_variable(config.value_parser(value_parser!(PathBuf)), variable(prefix, "config"));
    raft_core_base::input::any_case(sources.add_to_all(command).arg(config))
}

fn settings_of(command: &Command) -> Vec<Arg> {
    let serve = command.find_subcommand("serve").into_iter().flat_map(Command::get_arguments);
    serve.filter(|flag| flag.get_long().is_some()).cloned().collect()
}

/// Returns the whole command line, without those of [`NEVER_EMPTY`] that are empty.
fn without_empty(name: &str, arguments: &[OsString]) -> Vec<OsString> {
    let mut line = vec![OsString::from(name)];
    for word in arguments {
        let text = word.to_string_lossy();
        let text = text.trim();
        if text.is_empty()
            && line.last().is_some_and(|last| NEVER_EMPTY.iter().any(|it| last == it))
        {
            line.pop();
        } else if !text.strip_suffix('=').is_some_and(|flag| NEVER_EMPTY.contains(&flag)) {
            line.push(word.clone());
        }
    }
    line
}

/// Reads the file of `--config`. A mistake in it stops only a command that depends on the file, so
/// that an operator can still ask the node that runs.
fn read_file(
    all: &Command,
    found: &ArgMatches,
    settings: &[Arg],
) -> Result<Defaults, WrongSettings> {
    let Some(path) = found.get_one::<PathBuf>("config") else { return Ok(Defaults::new()) };
    let (defaults, mistake) = file::read(path, settings);

    let mut command = all;
    let mut flags = found;
    while let Some((name, inner)) = flags.subcommand()
        && let Some(below) = command.find_subcommand(name)
    {
        (command, flags) = (below, inner);
    }
    let flag = |long: &str| command.get_arguments().find(|it| it.get_long() == Some(long));
    let source = |long: &str| flags.value_source(flag(long)?.get_id().as_str());
    let lacks =
        |long: &str| flag(long).is_some() && source(long).is_none() && !defaults.contains_key(long);
    let is_typed = found.value_source("config") == Some(ValueSource::CommandLine);
    let depends_on_file = flag(OF_WHOLE_NODE).is_some()
        || lacks("backup-recipients")
        // With a CA, a command asks a node over the network.
        || (lacks("data-dir") && source("ca").is_none())
        || (is_typed && defaults.is_empty());
    mistake.filter(|_| depends_on_file).map_or(Ok(defaults), Err)
}

/// Beginning of the ids of our flags among those of an application.
const ID_PREFIX: &str = "raft-core:";

/// Returns whether a flag has come from [`beside::add`].
pub fn is_ours(flag: &Arg) -> bool {
    flag.get_id().as_str().starts_with(ID_PREFIX)
}

pub(crate) struct Sources<'a> {
    /// Beginning of the variables. Without one, none is read.
    pub(crate) prefix: Option<&'a str>,
    pub(crate) settings: &'a [Arg],
    pub(crate) defaults: &'a Defaults,
}

impl Sources<'_> {
    pub(crate) fn add_to_all(&self, command: Command) -> Command {
        let is_whole = command.get_arguments().any(|it| it.get_long() == Some(OF_WHOLE_NODE));
        let add = |flag: Arg| {
            let is_shared = flag.get_long().is_none_or(|long| SHARED.contains(&long));
            if is_whole || is_shared { self.add_to(flag) } else { flag }
        };
        command.mut_args(add).mut_subcommands(|below| self.add_to_all(below))
    }

    pub(crate) fn add_to(&self, mut flag: Arg) -> Arg {
        let Some(setting) = self.setting_of(&flag) else { return flag };

        if let Some(prefix) = self.prefix {
            let name = variables::in_use(prefix, setting, self.settings);
            // An application may give an empty variable of its own a meaning.
            let is_foreign = self.settings.iter().any(is_ours) && !is_ours(setting);
            if (!is_foreign && name.starts_with(&variable(prefix, ""))) || flag.get_env().is_none()
            {
                flag = with_variable(flag, name);
            }
        }
        if let Some(values) = setting.get_long().and_then(|long| self.defaults.get(long)) {
            // clap refuses to hide the default of a flag that takes no value.
            let shows_default = flag.get_action().takes_values();
            flag = flag.required(false).default_values(values).hide_default_value(shows_default);
        }
        lenient(flag)
    }

    fn setting_of(&self, flag: &Arg) -> Option<&Arg> {
        let id = flag.get_id().as_str();
        if id.starts_with(BACKUPS_PATH) {
            let is_set = |long: &&str| {
                self.defaults.contains_key(*long)
                    || self.prefix.is_some_and(|prefix| has_value(&variable(prefix, long)))
            };
            let long = ["backup-dir", "backup-url"].into_iter().find(is_set).or(Some("backup-dir"));
            return self.settings.iter().find(|it| it.get_long() == long);
        }
        // These say what one command does, so no setting of an application may stand for them.
        if [IGNORED, MOMENT, ACTION].iter().any(|prefix| id.starts_with(prefix)) {
            return None;
        }

        // A flag of the application may have the name of another command's own.
        self.settings.iter().find(|it| {
            (it.get_long(), it.get_value_names()) == (flag.get_long(), flag.get_value_names())
        })
    }
}

fn with_variable(flag: Arg, name: String) -> Arg {
    let is_empty = std::env::var_os(&name).is_some() && !has_value(&name);
    if is_empty { flag.env(Reset) } else { flag.env(name).hide_env_values(true) }
}
