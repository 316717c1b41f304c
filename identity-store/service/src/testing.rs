//! Real managers for tests, with the feature `testing`.
//!
//! A [`Cluster`] runs in the process of the test. A client needs only its
//! [addresses](Cluster::addresses) and its [authority](Cluster::ca_pem).

// The hidden parts serve this project's own tests and benches, and are no part of the API.
mod cluster;
#[doc(hidden)]
mod network;
#[doc(hidden)]
mod plan;
#[doc(hidden)]
mod population;
#[doc(hidden)]
mod system;

pub use cluster::Cluster;
#[doc(hidden)]
pub use cluster::{STRANGERS, renew_roster};
#[doc(hidden)]
pub use {network::*, plan::*, population::*, system::*, telegraph_test_support::*};
