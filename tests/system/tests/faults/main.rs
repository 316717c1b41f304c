//! The programs under faults of processes, disks and networks. `nemesis.sh`, `power_loss.sh` and
//! `.ci/run nat` each run one module.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a test that cannot go on says so by panicking")]
#![allow(clippy::print_stdout, reason = "measurements, and the faults before a failure")]

mod nemesis;
mod power_loss;
mod reach;
