//! Headings under which the help and the man pages list the settings.

use clap::Arg;

/// Puts a setting under its heading, and returns any other argument unchanged.
pub(crate) fn with_heading(arg: Arg) -> Arg {
    let heading = match arg.get_long().unwrap_or_default() {
        "name" | "bootstrap-expect" | "never-votes" | "no-fence" => "Cluster",
        "advertise" | "client-address" | "raft-listen" | "rest-listen" | "operations-listen"
        | "discovery-listen" | "socket-dir" => "Addresses",
        "discovery-dns" | "discovery-host" | "discovery-scan" => "Finding the other managers",
        "dead-after" | "stop-wait" | "max-round-trip" | "leader-priority" => "Failover",
        "data-dir" | "snapshot-after" => "Storage",
        "node-id" | "member" | "join-cluster" => "Fixed member list",
        "ca" | "cert" | "key" => "TLS",
        "lease" | "session-lifetime" | "bcrypt-cost" | "password-threads" | "registration" => {
            "Accounts and sessions"
        }
        "max-connections"
        | "max-connections-per-network"
        | "max-connections-per-address"
        | "own-network"
        | "attempts-per-network" => "Limits",
        "relay" | "relay-key" => "Relays",
        "backup-dir" | "backup-url" | "backup-recipients" | "backup-every" | "backup-keep"
        | "backup-log-every" | "wait-for-restore" => "Backups",
        "log-format" | "log" | "otlp-endpoint" => "Logs and telemetry",
        _ => return arg,
    };
    arg.help_heading(heading)
}
