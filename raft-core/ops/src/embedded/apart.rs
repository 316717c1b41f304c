//! Keeps an application's global flags apart from those of the operator's commands.
//!
//! clap hands the value of a global flag to every flag below it that has the same id, whatever its
//! name and type. So the application's parser gets copies of our flags under other ids, and what
//! they have collected is parsed again by the commands alone.

use std::ffi::OsString;

use clap::builder::Resettable::Reset;
use clap::parser::ValueSource::DefaultValue;
use clap::{Arg, ArgMatches, Command, FromArgMatches, Id, Subcommand};

/// The switch that an application can share in both directions, so it keeps its id.
const JSON: &str = "json";

/// Ids of the flags that take the value of an application's global flag. A line such as
/// `program --dry-run cluster member remove n1` must never remove a member.
const INHERITED: [&str; 3] = ["data_dir", "dry_run", "yes"];

/// End of the id of a flag's copy.
const OWN: &str = ":own";

/// Operator's commands within an application's parser.
#[derive(Debug)]
pub struct Apart<C>(pub C);

impl<C: Subcommand> Subcommand for Apart<C> {
    fn augment_subcommands(command: Command) -> Command {
        C::augment_subcommands(command).mut_subcommands(|below| {
            if C::has_subcommand(below.get_name()) { copy(below) } else { below }
        })
    }

    fn augment_subcommands_for_update(command: Command) -> Command {
        Self::augment_subcommands(command)
    }

    fn has_subcommand(name: &str) -> bool {
        C::has_subcommand(name)
    }
}

impl<C: Subcommand> FromArgMatches for Apart<C> {
    fn from_arg_matches(all: &ArgMatches) -> Result<Apart<C>, clap::Error> {
        let words = words(&alone::<C>(""), all);
        C::from_arg_matches(&alone::<C>("").try_get_matches_from(words)?).map(Apart)
    }

    fn update_from_arg_matches(&mut self, all: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(all).map(|new| *self = new)
    }
}

/// Returns the operator's commands without an application around them.
pub(super) fn alone<C: Subcommand>(name: &'static str) -> Command {
    C::augment_subcommands(Command::new(name)).no_binary_name(true)
}

/// Returns whether a command with flags has come from an [`Apart`].
pub(super) fn is_copy(command: &Command) -> bool {
    command.get_arguments().any(|flag| flag.get_id().as_str().ends_with(OWN))
}

/// Gives the flags of an operator's command other ids.
fn copy(command: Command) -> Command {
    let ids = Vec::from_iter(command.get_arguments().map(|flag| flag.get_id().clone()));
    let command = command.mut_subcommands(copy);
    ids.into_iter().filter(|id| id != JSON).fold(command, rename)
}

fn rename(command: Command, id: Id) -> Command {
    // The rules between flags name the former ids. The second parse enforces them.
    let loosen =
        |flag: Arg| flag.requires(Reset).conflicts_with(Reset).required_unless_present(Reset);
    let renamed =
        |flag: Arg| if *flag.get_id() == id { loosen(flag).id(format!("{id}{OWN}")) } else { flag };
    keep_out(command.mut_args(renamed), id)
}

/// Adds a placeholder, because clap passes no global flag to a command that has its id.
fn keep_out(command: Command, id: Id) -> Command {
    let number = command.get_arguments().count();
    command.arg(Arg::new(id).long(number.to_string()).hide(true))
}

/// Lets the flags of an operator's command win against those `globals` that have their names.
pub(super) fn prefer_to(globals: &[Arg], mut command: Command) -> Command {
    for global in globals {
        let id = global.get_id();
        let has_id = command.get_arguments().any(|it| it.get_id() == id);
        let is_namesake = |it: &Arg| it.get_long().is_some() && it.get_long() == global.get_long();
        if !has_id && command.get_arguments().any(is_namesake) {
            command = keep_out(command, id.clone());
        } else if has_id && id == JSON && !matches!(global.get_action(), clap::ArgAction::SetTrue) {
            command = rename(command, id.clone());
        }
    }
    command.mut_subcommands(|below| prefer_to(globals, below))
}

/// Returns the arguments for `command` that its copy has `found`.
fn words(command: &Command, found: &ArgMatches) -> Vec<OsString> {
    if let Some((name, found)) = found.subcommand() {
        let below = command.find_subcommand(name).map(|below| words(below, found));
        return [vec![name.into()], below.unwrap_or_default()].concat();
    }

    let (mut flags, mut values) = (Vec::new(), vec!["--".into()]);
    for flag in command.get_arguments() {
        let Some(id) = source_of(flag.get_id().as_str(), found) else { continue };
        let given = found.get_raw(&id).into_iter().flatten();
        match flag.get_long() {
            None => values.extend(given.map(OsString::from)),
            Some(long) if flag.get_action().takes_values() => {
                let name = OsString::from(format!("--{long}="));
                flags.extend(given.map(|value| OsString::from_iter([&*name, value])));
            }
            Some(_) if matches!(found.try_get_one(&id), Ok(Some(&false))) => {}
            Some(long) => flags.push(format!("--{long}").into()),
        }
    }
    [flags, values].concat()
}

/// Returns the id under which a flag has been given, by the operator or by a variable.
fn source_of(id: &str, found: &ArgMatches) -> Option<String> {
    let source = |id: &str| found.try_contains_id(id).ok().and_then(|_| found.value_source(id));
    let own = format!("{id}{OWN}");
    let is_shared = INHERITED.contains(&id) || (id == JSON && source(&own).is_none());
    let chosen = if is_shared && source(id) > source(&own) { id.to_owned() } else { own };
    (source(&chosen)? > DefaultValue || chosen == "data_dir").then_some(chosen)
}
