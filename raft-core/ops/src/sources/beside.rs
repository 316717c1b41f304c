//! Our flags beside those of an application.
//!
//! An application may have a flag whose name a later release of ours takes, and that flag keeps its
//! meaning. So ours are added under ids that no field has, and only if their names are free. What
//! they have collected is then parsed again, by them alone.

use std::ffi::OsString;

use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Args, Command, Id};
use raft_core_base::input::any_case;

use crate::sources::file::Defaults;
use crate::sources::{ID_PREFIX, IGNORED, Sources, is_ours};

pub fn flags_of<F: Args>() -> Vec<Arg> {
    F::augment_args(Command::new("")).get_arguments().cloned().collect()
}

/// Adds the flags of `F` whose names are free.
///
/// # Panics
/// If a flag of the application would hide where the node keeps its data or its backups.
pub fn add<F: Args>(command: Command) -> Command {
    for long in ["data-dir", "backup-dir"] {
        assert!(
            command.get_arguments().all(|it| is_ours(it) || it.get_long() != Some(long)),
            "--{long} is a setting of the node; rename your flag, or build the settings in code"
        );
    }

    let rename = |flag: Arg| {
        let id = format!("{ID_PREFIX}{}", flag.get_long().unwrap_or_default());
        flag.id(id)
    };
    add_if_free(command, flags_of::<F>().into_iter().map(rename).collect())
}

/// Returns the values of the flags that [`add`] has added, with their sources.
pub(crate) fn values_in(
    found: &ArgMatches,
) -> impl Iterator<Item = (ValueSource, String, Vec<OsString>)> {
    found.ids().map(Id::as_str).filter_map(|id| {
        let long = id.strip_prefix(ID_PREFIX)?;
        let values = found.get_raw(id)?.map(OsString::from).collect();
        Some((found.value_source(id)?, long.to_owned(), values))
    })
}

/// Returns what the flags of `F` have found in an application's command.
pub fn parse<F: Args>(found: &ArgMatches) -> Result<F, clap::Error> {
    from_values(&values_in(found).map(|(_, long, values)| (long, values)).collect())
}

pub(crate) fn from_values<F: Args>(values: &Defaults) -> Result<F, clap::Error> {
    let settings = flags_of::<F>();
    let sources = Sources { prefix: None, settings: &settings, defaults: values };
    let command = sources.add_to_all(Command::new("").args(settings.clone()));
    F::from_arg_matches(&any_case(command).try_get_matches_from([""])?)
}

/// Lets a command that has all our flags ignore the application's flags of `serve`, so that an
/// operator can copy the whole line of a node.
pub fn ignoring_flags_of(serve: &Command, command: Command) -> Command {
    let local = serve.get_arguments().filter(|flag| !flag.is_global_set());
    // A program may have given these names another meaning in `serve` alone.
    let local =
        local.filter(|flag| flag.get_short() != Some('h') && flag.get_long() != Some("help"));
    add_if_free(command, local.filter_map(ignored).collect())
}

/// Returns a flag that takes what this one takes, and has no effect.
fn ignored(flag: &Arg) -> Option<Arg> {
    let long = flag.get_long()?.to_owned();
    let copy = Arg::new(format!("{IGNORED}{long}")).long(long).short(flag.get_short()).hide(true);
    if !flag.get_action().takes_values() {
        return Some(copy.action(ArgAction::Count));
    }
    let copy = copy.action(ArgAction::Append).allow_negative_numbers(true);
    Some(copy.num_args(flag.get_num_args().unwrap_or_default()))
}

fn add_if_free(mut command: Command, flags: Vec<Arg>) -> Command {
    for flag in flags {
        if command.get_arguments().all(|taken| taken.get_long() != flag.get_long()) {
            command = command.arg(flag);
        }
    }
    command
}
