//! Real managers, asked over real HTTPS and gRPC.
#![allow(clippy::unwrap_used, reason = "what a test cannot go on without")]

mod administration;
mod cases;
mod certificate;
mod cli;
mod cluster;
mod credentials;
mod faults;
mod grpc;
mod harness;
mod key_log;
mod large_view;
mod log_time;
mod observed;
mod presence;
mod relays;
mod repeated;
mod resource_limits;
mod rest;
mod roster;
mod sealed_keys;
mod user;
