//! Switches of `serve` that the host has gained since its first release. An application may have a
//! flag of the same name by now, which then keeps its meaning.

use clap::builder::BoolishValueParser;
use clap::{Arg, ArgMatches, Command};

pub(crate) struct Switch {
    long: &'static str,
    heading: &'static str,
    help: &'static str,
}

pub(crate) const NEVER_VOTES: Switch = Switch {
    long: "never-votes",
    heading: "Cluster",
    help: "Stay a standby: form no cluster, and never get a vote",
};

pub(crate) const WAIT_FOR_RESTORE: Switch = Switch {
    long: "wait-for-restore",
    heading: "Backups",
    help: "Form no new cluster while --backup-dir holds backups. A node without data then waits \
           for a running or restored cluster",
};

impl Switch {
    pub(crate) fn is_on(&self, flags: &ArgMatches) -> bool {
        matches!(flags.try_get_one::<bool>(&self.id()), Ok(Some(true)))
    }

    /// No field of an application's flags has such a name.
    fn id(&self) -> String {
        format!("host:{}", self.long)
    }
}

/// Adds the switches whose names are free.
pub(crate) fn add(mut command: Command) -> Command {
    for switch in [NEVER_VOTES, WAIT_FOR_RESTORE] {
        if command.get_arguments().all(|flag| flag.get_long() != Some(switch.long)) {
            let flag = Arg::new(switch.id()).long(switch.long).value_name("BOOLEAN");
            let flag = flag.num_args(0..=1).default_missing_value("true");
            let flag = flag.value_parser(BoolishValueParser::new()).hide_possible_values(true);
            command = command.arg(flag.help(switch.help).help_heading(switch.heading));
        }
    }
    command
}
