//! Tests of raft-core-sqlite, on real files.

#![allow(clippy::unwrap_used, clippy::print_stdout)] // In tests, and in what they share.

mod catch_up;
mod chinook;
mod cluster;
mod disk;
mod guards;
mod migrations;
mod outside;
mod plain;
mod property;
mod script;
mod shop;
