//! The operator's commands, from the same tables for the manager and for a hosted service.

mod archived_log;
mod buckets;
mod command_lines;
mod commands;
mod lost_volumes;
mod offsite;
mod site;
