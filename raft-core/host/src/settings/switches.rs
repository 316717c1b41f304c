//! Flags of `serve` that the host has gained since its first release. An application may have a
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

pub(crate) const NO_FENCE: Switch = Switch {
    long: "no-fence",
    heading: "Cluster",
    help: "Serve callers even if this node's data differs from a majority's, so that its answers \
           may be wrong",
};

pub(crate) const WAIT_FOR_RESTORE: Switch = Switch {
    long: "wait-for-restore",
    heading: "Backups",
    help: "Form no new cluster while --backup-dir holds backups. A node without data then waits \
           for a running or restored cluster",
};

pub(crate) const KEEP_LOG_BYTES: Switch = Switch {
    long: "keep-log-bytes",
    heading: "Limits",
    help: "Keep at least this much log behind the last snapshot, so that feeds can resume later \
           [default: 0]",
};

pub(crate) const KEEP_REPLY_BYTES: Switch = Switch {
    long: "keep-reply-bytes",
    heading: "Limits",
    help: "Disk space for the replies to the commands in the log, which feeds deliver [default: \
           256MB]",
};

impl Switch {
    pub(crate) fn size(&self, flags: &ArgMatches) -> Option<u64> {
        flags.try_get_one(&self.id()).ok()?.copied()
    }

    fn arg(&self) -> Arg {
        Arg::new(self.id()).long(self.long).help(self.help).help_heading(self.heading)
    }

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
    let booleans = [NEVER_VOTES, NO_FENCE, WAIT_FOR_RESTORE].map(|switch| {
        let flag = switch.arg().value_name("BOOLEAN").num_args(0..=1).default_missing_value("true");
        flag.value_parser(BoolishValueParser::new()).hide_possible_values(true)
    });
    let sizes =
        [KEEP_LOG_BYTES, KEEP_REPLY_BYTES].map(|it| it.arg().value_name("SIZE").value_parser(size));
    for flag in booleans.into_iter().chain(sizes) {
        if command.get_arguments().all(|taken| taken.get_long() != flag.get_long()) {
            command = command.arg(flag);
        }
    }
    command
}

fn size(text: &str) -> Result<u64, &'static str> {
    raft_core_input::bytes(text).ok_or("expected a size, such as 500MB or 2GB")
}
