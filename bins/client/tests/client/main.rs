//! Tests of clients and programs with a real manager on loopback.
#![allow(clippy::unwrap_used, reason = "what a test cannot go on without")]

mod account;
mod bot;
mod diagnostics;
mod distance;
mod embedding;
mod everyday;
mod faults;
mod gateway;
mod harness;
mod interface;
mod inviting;
mod keys;
mod messaging;
mod moving;
mod outage;
mod pasted;
mod port_mapping;
mod presence;
mod profile;
mod program;
mod proxy;
mod read_marks;
mod running;
mod safekeeping;
mod sessions;
mod settings;
mod spanish;
mod strangers;
mod survey;
mod terminal;
mod trust;
