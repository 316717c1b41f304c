//! The settings of an embedded node.

use std::ffi::OsStr;

use clap::parser::ValueSource;
use clap::{Arg, ArgGroup, ArgMatches, Args, Command, FromArgMatches, Id};

use crate::embedded::flags::ClusterFlags;
use crate::exit::WrongSettings;
use crate::sources::file::{Defaults, check, setting_named};
use crate::sources::is_ours;
use crate::sources::{Sources, beside};

/// Id of the group of these flags, by which clap fills an `Option<Settings>`.
const GROUP: &str = "raft-core";

/// The settings of a node: its directory, addresses, certificates and backups. Flatten them into
/// your clap arguments, or build them in code:
///
/// ```
/// # mod raft_core_host { pub use raft_core_ops as embedded; }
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
        let settings = beside::flags_of::<ClusterFlags>();
        let defaults = &self.checked()?;
        Ok(Sources { prefix: None, settings: &settings, defaults }.add_to_all(command))
    }

    pub(super) fn parsed(&self) -> anyhow::Result<ClusterFlags> {
        Ok(beside::from_values(&self.checked()?)?)
    }

    /// Returns the values under the names of their flags.
    fn checked(&self) -> Result<Defaults, WrongSettings> {
        let settings = beside::flags_of::<ClusterFlags>();
        let mut checked = Defaults::new();
        for (name, values) in &self.given {
            let flag = setting_named(&settings, name).map_err(WrongSettings)?;
            let all_fit = values.iter().try_for_each(|value| check(flag, value));
            all_fit.map_err(|why| WrongSettings(format!("`{name}`: {why}")))?;
            checked.insert(flag.get_long().unwrap_or_default().into(), values.clone());
        }
        Ok(checked)
    }
}

impl Args for Settings {
    fn group_id() -> Option<Id> {
        Some(GROUP.into())
    }

    fn augment_args(command: Command) -> Command {
        let join = |flag: Arg| if is_ours(&flag) { flag.group(GROUP) } else { flag };
        beside::add::<ClusterFlags>(command.group(ArgGroup::new(GROUP).multiple(true)))
            .mut_args(join)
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
        let given =
            beside::values_in(all).filter(|(source, ..)| *source != ValueSource::DefaultValue);
        self.given.extend(given.map(|(_, long, values)| (long, values)));
        Ok(())
    }
}
