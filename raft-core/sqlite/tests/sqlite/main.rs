//! Tests of raft-core-sqlite, on real files.

#![allow(clippy::unwrap_used, clippy::print_stdout)] // In tests, and in what they share.

mod careless;
mod catch_up;
mod changes;
mod chinook;
mod closures;
mod club;
mod cluster;
mod codes;
mod comparison;
mod database;
mod disk;
mod fleet;
mod guards;
mod history;
mod images;
mod import;
mod migrations;
mod oracle;
mod outside;
mod plain;
mod property;
mod reads;
mod rehearsal;
mod script;
mod serializable;
mod shop;
mod team;
mod turns;
mod usual_sql;
mod vetting;
mod wal;
