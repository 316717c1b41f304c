//! What `telegraph-manager` and this project's tests use. It may change in any release.

pub use crate::clock::unix_ms;
pub use crate::config::program::advice_on_lost_data;
pub use crate::edge::probe;
pub use crate::edge::problem::ProblemKind;
pub use crate::edge::route::{Access, Route};
pub use crate::edge::routes::routes;
pub use crate::edge::schema::Schema;
pub use crate::storage::data_dir;
pub use crate::telemetry::troubleshooting;

pub mod admin {
    pub use crate::admin::*;
}

#[cfg(feature = "fuzzing")]
pub mod fuzzing {
    pub use crate::fuzzing::*;
}

pub mod operator {
    pub use crate::operator::*;
}

pub mod telemetry {
    pub use crate::telemetry::*;
}
