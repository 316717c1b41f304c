//! The settings of an embedded node.

use std::ffi::OsStr;

use clap::parser::ValueSource;
use clap::{Arg, ArgGroup, ArgMatches, Args, Command, FromArgMatches, Id};

use crate::embedded::error::WrongSettings;
use crate::embedded::flags::ClusterFlags;
use crate::embedded::particulars::NodeArgs;
use crate::embedded::sources::{Defaults, Sources, check, setting_named};

/// Beginning of the ids of these flags, which no field of an application has.
const ID_PREFIX: &str = "raft-core:";

/// Id of the group of these flags, by which clap fills an `Option<Settings>`.
const GROUP: &str = "raft-core";

/// The settings of a node: its directory, addresses, certificates and backups. Flatten them into
/// your clap arguments, or build them in code:
///
/// ```
/// # use raft_core_ops as raft_core_host;
/// let settings = raft_core_host::embedded::Settings::default()
///     .set("data-dir", "/var/lib/ledger/raft")
///     .set("bootstrap-expect", "3")
///     .set("discovery-host", "node-1,node-2,node-3")
///     .set("backup-dir", "/backups");
/// ```
///
/// Flatten them after your own flags. A later release then adds a flag only if its name is free.
/// A flattened `Option<Settings>` is `None` unless one of them is given.
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct Settings {
    given: Defaults,
}

impl Settings {
    /// Sets a flag, such as `data-dir`, as the command line would, and replaces its former value.
    /// `doctor --help` lists all flags. An unknown one, or a wrong value, fails the start.
    pub fn set(mut self, flag: &str, value: impl AsRef<OsStr>) -> Settings {
        let long = flag.trim_start_matches('-').replace('_', "-");
        self.given.insert(long, vec![value.as_ref().into()]);
        self
    }

    /// Makes these settings the defaults of a command's flags.
    pub(super) fn as_defaults_of(&self, command: Command) -> Result<Command, WrongSettings> {
        let settings = all_flags();
        for (long, values) in &self.given {
            let flag = setting_named(&settings, long).map_err(WrongSettings)?;
            let checked = values.iter().try_for_each(|value| check(flag, value));
            checked.map_err(|why| WrongSettings(format!("`{long}`: {why}")))?;
        }
        Ok(Sources { program: None, settings: &settings, defaults: &self.given }
            .add_to_all(command))
    }

    pub(super) fn parsed(&self) -> anyhow::Result<NodeArgs<ClusterFlags>> {
        let command = self.as_defaults_of(Command::new("").args(all_flags()))?;
        Ok(NodeArgs::from_arg_matches(&command.try_get_matches_from([""])?)?)
    }
}

pub(super) fn all_flags() -> Vec<Arg> {
    NodeArgs::<ClusterFlags>::augment_args(Command::new("")).get_arguments().cloned().collect()
}

/// Returns whether a flag of the application's command has come from [`Settings`].
pub(super) fn is_setting(flag: &Arg) -> bool {
    flag.get_id().as_str().starts_with(ID_PREFIX)
}

impl Args for Settings {
    fn group_id() -> Option<Id> {
        Some(GROUP.into())
    }

    fn augment_args(command: Command) -> Command {
        command.group(ArgGroup::new(GROUP).multiple(true)).args(all_flags().into_iter().map(
            |flag| {
                let id = format!("{ID_PREFIX}{}", flag.get_long().unwrap_or_default());
                flag.id(id).group(GROUP)
            },
        ))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Settings::augment_args(command)
    }
}

impl FromArgMatches for Settings {
    fn from_arg_matches(all: &ArgMatches) -> Result<Settings, clap::Error> {
        let mut settings = Settings::default();
        settings.update_from_arg_matches(all)?;
        Ok(settings)
    }

    fn update_from_arg_matches(&mut self, all: &ArgMatches) -> Result<(), clap::Error> {
        for id in all.ids().map(Id::as_str) {
            if let Some(long) = id.strip_prefix(ID_PREFIX)
                && all.value_source(id) != Some(ValueSource::DefaultValue)
                && let Some(values) = all.get_raw(id)
            {
                self.given.insert(long.into(), values.map(Into::into).collect());
            }
        }
        Ok(())
    }
}
