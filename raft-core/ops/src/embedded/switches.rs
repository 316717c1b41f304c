//! Flags of a node that were added after the host's first release. A hosted application may have a
//! flag of the same name by now, which then keeps its meaning.

use std::time::Duration;

use clap::builder::BoolishValueParser;
use clap::{Arg, ArgAction, ArgMatches, Command};

use crate::cli::duration;

pub struct Switch {
    pub long: &'static str,
    pub heading: &'static str,
    pub help: &'static str,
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
    help: "Form no new cluster while --backup-dir or --backup-url holds backups. A node without \
           data then waits for a running or restored cluster [default: true]",
};

pub(crate) const BACKUP_URL: Switch = Switch {
    long: "backup-url",
    heading: "Backups",
    help: "Upload scheduled backups to s3://BUCKET/PREFIX, with the usual AWS variables. All nodes \
           share it",
};

pub(crate) const BACKUP_RECIPIENTS: Switch = Switch {
    long: "backup-recipients",
    heading: "Backups",
    help: "Encrypt all backups to these public keys from `age-keygen`, separated by commas. An \
           empty bucket needs such keys, or `none` for plain backups",
};

pub(crate) const BACKUP_LOG_EVERY: Switch = Switch {
    long: "backup-log-every",
    heading: "Backups",
    help: "Also archive the log at this interval, such as 10s, so that `restore` can reach any \
           moment between the backups",
};

pub const SERVER_NAME: Switch = Switch {
    long: "server-name",
    heading: "Security",
    help: "DNS name that the certificates of all nodes have [default: the program's name]",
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
    pub fn number(&self, flags: &ArgMatches) -> Option<u32> {
        flags.try_get_one(&self.id()).ok()?.copied()
    }

    pub fn time(&self, flags: &ArgMatches) -> Option<Duration> {
        flags.try_get_one(&self.id()).ok()?.copied()
    }

    pub fn size(&self, flags: &ArgMatches) -> Option<u64> {
        flags.try_get_one(&self.id()).ok()?.copied()
    }

    pub fn text<'a>(&self, flags: &'a ArgMatches) -> Option<&'a str> {
        Some(flags.try_get_one::<String>(&self.id()).ok()??.trim()).filter(|it| !it.is_empty())
    }

    pub(crate) fn texts(&self, flags: &ArgMatches) -> Vec<String> {
        flags.try_get_many(&self.id()).into_iter().flatten().flatten().cloned().collect()
    }

    pub fn boolean_arg(&self) -> Arg {
        let flag = self.arg().value_name("BOOLEAN").num_args(0..=1).default_missing_value("true");
        flag.value_parser(BoolishValueParser::new()).hide_possible_values(true)
    }

    pub fn size_arg(&self) -> Arg {
        self.arg().value_name("SIZE").value_parser(size)
    }

    pub fn arg(&self) -> Arg {
        Arg::new(self.id()).long(self.long).help(self.help).help_heading(self.heading)
    }

    pub fn is_on(&self, flags: &ArgMatches) -> bool {
        matches!(flags.try_get_one::<bool>(&self.id()), Ok(Some(true)))
    }

    pub(crate) fn is_off(&self, flags: &ArgMatches) -> bool {
        matches!(flags.try_get_one::<bool>(&self.id()), Ok(Some(false)))
    }

    /// No field of an application's flags has such a name.
    fn id(&self) -> String {
        format!("host:{}", self.long)
    }
}

pub fn is_switch(flag: &Arg) -> bool {
    flag.get_id().as_str().starts_with("host:")
}

/// Returns the switches of every node.
pub fn common() -> Vec<Arg> {
    vec![
        NEVER_VOTES.boolean_arg(),
        NO_FENCE.boolean_arg(),
        WAIT_FOR_RESTORE.boolean_arg(),
        KEEP_LOG_BYTES.size_arg(),
        KEEP_REPLY_BYTES.size_arg(),
        BACKUP_URL.arg().value_name("URL"),
        BACKUP_RECIPIENTS.arg().value_name("PUBLIC_KEYS").action(ArgAction::Append),
        BACKUP_LOG_EVERY.arg().value_name("TIME").value_parser(duration),
        SERVER_NAME.arg().value_name("DNS_NAME"),
    ]
}

/// Adds the flags whose names are free.
pub fn add_if_free(mut command: Command, flags: Vec<Arg>) -> Command {
    for flag in flags {
        if command.get_arguments().all(|taken| taken.get_long() != flag.get_long()) {
            command = command.arg(flag);
        }
    }
    command
}

fn size(text: &str) -> Result<u64, &'static str> {
    raft_core_base::input::bytes(text).ok_or("expected a size, such as 500MB or 2GiB")
}
