//! The operator's commands, from the same tables for manager, host and embedder.

mod aged_bucket;
mod alike;
mod archived_log;
mod buckets;
mod command_lines;
mod commands;
mod dropped_writes;
mod histories;
mod lost_volumes;
mod offsite;
mod panicking_log;
mod pasts;
mod plain_backups;
mod recoveries;
mod site;
mod sql;
mod strangers;
