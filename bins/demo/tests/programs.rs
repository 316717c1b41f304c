//! Tests of the real programs as processes. They are one program, so that they share its build and
//! their waits overlap.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a test that cannot go on says so by panicking")]
#![allow(clippy::print_stdout, reason = "measurements, and the faults before a failure")]

#[allow(dead_code, reason = "the drills use the rest")]
#[path = "drills/managers.rs"]
mod managers;
#[allow(dead_code, reason = "the drills use the rest")]
#[path = "drills/network.rs"]
mod network;
#[path = "kills/registration.rs"]
mod registration;
#[path = "kills/views.rs"]
mod views;

#[path = "faces/suite.rs"]
mod faces;
#[path = "kills/suite.rs"]
mod kills;
#[path = "nemesis/suite.rs"]
mod nemesis;
#[path = "power_loss/suite.rs"]
mod power_loss;
#[path = "reach/suite.rs"]
mod reach;
#[path = "story/walkthrough.rs"]
mod walkthrough;
