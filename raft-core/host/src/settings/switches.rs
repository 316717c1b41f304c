//! The switches of `serve` that only the host has.

use clap::{Arg, Command, value_parser};
use raft_core_ops::embedded::commands::ignored;
use raft_core_ops::embedded::switches::{SERVER_NAME, Switch, add_if_free, common, is_switch};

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

/// Adds these and the common switches, as far as their names are free.
pub(crate) fn add(command: Command) -> Command {
    let mut all = common();
    all.extend([
        ACCESS_LOG.boolean_arg(),
        TABLE_CACHE_BYTES.size_arg(),
        TABLE_BUFFER_BYTES.size_arg(),
    ]);
    for limit in [MAX_WAITS, TOKEN_RATE, TOKEN_REQUESTS, TOKEN_WAITS, TOKEN_FEEDS, TOKEN_KEYS] {
        let numbers = value_parser!(u32).range(1..=100_000_000);
        all.push(limit.arg().value_name("NUMBER").value_parser(numbers));
    }
    add_if_free(command, all)
}

/// Turns a switch of `restore` or `recover` into an ignored flag, if the application has taken its
/// name in `serve`. These commands need `--server-name` in any case.
pub(crate) fn unless_taken(serve: &Command, flag: Arg) -> Arg {
    if !is_switch(&flag) || flag.get_long() == Some(SERVER_NAME.long) {
        return flag;
    }
    let taken = serve.get_arguments().find(|it| it.get_long() == flag.get_long() && !is_switch(it));
    taken.and_then(ignored).unwrap_or(flag)
}
