//! Administration by the owner of a node's files, over `admin.proto`.

pub mod departure;
pub mod log_filter;
pub mod membership;
pub mod observations;
pub mod overview;
pub mod query;
pub mod rivals;
pub mod socket;
pub mod status;
