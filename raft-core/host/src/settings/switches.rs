//! Flags of `serve` that the host has gained since its first release. An application may have a
//! flag of the same name by now, which then keeps its meaning.

use clap::builder::BoolishValueParser;
use clap::{Arg, ArgAction, ArgMatches, Command, value_parser};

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
    help: "Form no new cluster while --backup-dir or --backup-url holds backups. A node without \
           data then waits for a running or restored cluster",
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
    help: "Encrypt all backups to these public keys from `age-keygen`, separated by commas",
};

pub(crate) const SERVER_NAME: Switch = Switch {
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

pub(crate) const TABLE_CACHE_BYTES: Switch = Switch {
    long: "table-cache-bytes",
    heading: "Limits",
    help: "Memory for the pages of the tables, if the service has tables [default: 16MiB]",
};

pub(crate) const TABLE_BUFFER_BYTES: Switch = Switch {
    long: "table-buffer-bytes",
    heading: "Limits",
    help: "Memory for changes on their way to the tables. More makes scattered writes faster, and \
           the start after a kill slower; 0 turns the buffer off [default: 48MiB]",
};

pub(crate) const MAX_WAITS: Switch = Switch {
    long: "max-waits",
    heading: "Limits",
    help: "Maximum number of waiting queries. One address may have half of them [default: half of \
           --max-connections]",
};

const FOR_EACH_TOKEN: &str = "Limits of each token at this node, which are off by default";

pub(crate) const TOKEN_RATE: Switch = Switch {
    long: "token-rate",
    heading: FOR_EACH_TOKEN,
    help: "Requests a second. As many may come at once",
};

pub(crate) const TOKEN_REQUESTS: Switch =
    Switch { long: "token-requests", heading: FOR_EACH_TOKEN, help: "Requests in progress" };

pub(crate) const TOKEN_WAITS: Switch =
    Switch { long: "token-waits", heading: FOR_EACH_TOKEN, help: "Waiting queries" };

pub(crate) const TOKEN_FEEDS: Switch =
    Switch { long: "token-feeds", heading: FOR_EACH_TOKEN, help: "Open change feeds" };

pub(crate) const TOKEN_KEYS: Switch = Switch {
    long: "token-keys",
    heading: FOR_EACH_TOKEN,
    help: "New idempotency keys within the shortest life of a key: five minutes, or \
           --idempotency-ttl",
};

pub(crate) const ACCESS_LOG: Switch = Switch {
    long: "access-log",
    heading: "Logs",
    help: "Log caller, route, status, position and duration of each request",
};

impl Switch {
    pub(crate) fn number(&self, flags: &ArgMatches) -> Option<u32> {
        flags.try_get_one(&self.id()).ok()?.copied()
    }

    pub(crate) fn size(&self, flags: &ArgMatches) -> Option<u64> {
        flags.try_get_one(&self.id()).ok()?.copied()
    }

    pub(crate) fn text<'a>(&self, flags: &'a ArgMatches) -> Option<&'a str> {
        Some(flags.try_get_one::<String>(&self.id()).ok()??.trim()).filter(|it| !it.is_empty())
    }

    pub(crate) fn texts(&self, flags: &ArgMatches) -> Vec<String> {
        flags.try_get_many(&self.id()).into_iter().flatten().flatten().cloned().collect()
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
    let booleans = [NEVER_VOTES, NO_FENCE, WAIT_FOR_RESTORE, ACCESS_LOG].map(|switch| {
        let flag = switch.arg().value_name("BOOLEAN").num_args(0..=1).default_missing_value("true");
        flag.value_parser(BoolishValueParser::new()).hide_possible_values(true)
    });
    let sizes = [KEEP_LOG_BYTES, KEEP_REPLY_BYTES, TABLE_CACHE_BYTES, TABLE_BUFFER_BYTES]
        .map(|it| it.arg().value_name("SIZE").value_parser(size));
    let numbers = [MAX_WAITS, TOKEN_RATE, TOKEN_REQUESTS, TOKEN_WAITS, TOKEN_FEEDS, TOKEN_KEYS]
        .map(|it| {
            it.arg().value_name("NUMBER").value_parser(value_parser!(u32).range(1..=100_000_000))
        });
    let texts = [
        BACKUP_URL.arg().value_name("URL"),
        BACKUP_RECIPIENTS.arg().value_name("PUBLIC_KEYS").action(ArgAction::Append),
        SERVER_NAME.arg().value_name("DNS_NAME"),
    ];
    for flag in booleans.into_iter().chain(sizes).chain(numbers).chain(texts) {
        if command.get_arguments().all(|taken| taken.get_long() != flag.get_long()) {
            command = command.arg(flag);
        }
    }
    command
}

fn size(text: &str) -> Result<u64, &'static str> {
    raft_core_input::bytes(text).ok_or("expected a size, such as 500MB or 2GB")
}
