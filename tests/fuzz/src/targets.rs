//! The table of targets.

mod accounts;
mod archive;
mod backup;
mod backup_names;
mod credentials;
mod data_directory;
mod host;
mod local;
mod log;
mod member;
mod messenger;
mod pasted;
mod peers;
mod photo;
mod push;
mod records;
mod relay;
mod replies;
mod reply_file;
mod rest;
mod samples;
mod small;
mod snapshot;
mod statement;
mod tables;
mod trust;
mod typed;
mod wire;

pub(crate) struct Target {
    pub(crate) name: &'static str,
    /// Inputs out of 100,000. Slow targets get fewer.
    pub(crate) share: u32,
    /// Returns inputs that are accepted.
    pub(crate) seeds: fn() -> Vec<Vec<u8>>,
    /// Panics if a property is violated; returns `true` if the input was accepted.
    pub(crate) run: fn(&[u8]) -> bool,
}

const fn target(
    name: &'static str,
    share: u32,
    seeds: fn() -> Vec<Vec<u8>>,
    run: fn(&[u8]) -> bool,
) -> Target {
    Target { name, share, seeds, run }
}

pub(crate) static TARGETS: &[Target] = &[
    target("wire", 11000, wire::seeds, wire::run),
    target("typed", 9000, typed::seeds, typed::run),
    target("member", 20, member::seeds, member::run),
    target("replies", 3, replies::seeds, replies::run),
    target("records", 2000, records::seeds, records::run),
    target("log", 2000, log::seeds, log::run),
    target("snapshot", 1500, snapshot::seeds, snapshot::run),
    target("backup", 300, backup::seeds, backup::run),
    target("backup-names", 700, backup_names::seeds, backup_names::run),
    target("credentials", 300, credentials::seeds, credentials::run),
    target("reply-file", 2000, reply_file::seeds, reply_file::run),
    target("data-directory", 1000, data_directory::seeds, data_directory::run),
    target("tables", 500, tables::seeds, tables::run),
    target("host", 3000, host::seeds, host::run),
    target("statement", 2000, statement::seeds, statement::run),
    target("roster", 1000, trust::roster_seeds, trust::roster_run),
    target("checkpoint", 1000, trust::checkpoint_seeds, trust::checkpoint_run),
    target("key-log", 500, trust::key_log_seeds, trust::key_log_run),
    target("handovers", 500, trust::handovers_seeds, trust::handovers_run),
    target("commands", 600, accounts::commands_seeds, accounts::commands_run),
    target("accounts-image", 600, accounts::image_seeds, accounts::image_run),
    target("envelope", 11677, peers::envelope_seeds, peers::envelope_run),
    target("message-store", 500, peers::store_seeds, peers::store_run),
    target("messenger", 20, messenger::seeds, messenger::run),
    target("store-log", 10000, peers::log_seeds, peers::log_run),
    target("sealed-key", 480, peers::key_seeds, peers::key_run),
    target("rest-request", 4000, rest::request_seeds, rest::request_run),
    target("rest-reply", 3000, rest::reply_seeds, rest::reply_run),
    target("relay", 1000, relay::seeds, relay::run),
    target("udp", 7000, small::udp_seeds, small::udp_run),
    target("certificate", 4500, small::certificate_seeds, small::certificate_run),
    target("archive", 300, archive::seeds, archive::run),
    target("control", 4000, local::control_seeds, local::control_run),
    target("typed-line", 100, local::line_seeds, local::line_run),
    target("invitation", 1000, local::invitation_seeds, local::invitation_run),
    target("text", 2900, local::text_seeds, local::text_run),
    target("pasted", 4000, pasted::seeds, pasted::run),
    target("photo", 5000, photo::seeds, photo::run),
    target("push", 1000, push::seeds, push::run),
];
