//! Tests of raft-core-sqlite, on real files.

#![allow(clippy::unwrap_used, clippy::print_stdout)] // In tests, and in what they share.

mod catch_up;
mod chinook;
mod club;
mod cluster;
mod codes;
mod database;
mod disk;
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
mod shop;
mod wal;
