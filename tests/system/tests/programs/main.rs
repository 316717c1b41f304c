//! Tests of the real programs as processes. They are one program, so that they share its build and
//! their waits overlap.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a test that cannot go on says so by panicking")]
#![allow(clippy::print_stdout, reason = "measurements, and the faults before a failure")]

mod kills;
mod operators;
mod remote;
mod terminal;
mod version;
