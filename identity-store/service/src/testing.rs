//! Real managers for tests, with the feature `testing`.
//!
//! A [`Cluster`] runs in the process of the test. A client needs only its
//! [addresses](Cluster::addresses) and its [authority](Cluster::ca_pem).

#![allow(missing_docs, reason = "most of this serves only the project's own tests and benches")]

#[warn(missing_docs)]
mod cluster;
mod network;
mod plan;
mod population;
mod system;

pub use cluster::Cluster;
#[doc(hidden)]
pub use {
    cluster::{STRANGERS, renew_roster},
    network::*,
    plan::*,
    population::*,
    system::*,
    telegraph_test_support::*,
};
