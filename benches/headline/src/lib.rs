//! What the programs of this package share.
//!
//! A program starts [itself](this_program) in other roles, such as that of a member. It calls the
//! members over an [`HttpConnection`], and reads their [metrics](metric). The compared sides take
//! [turns](in_turn).

mod connection;
mod metrics;
mod program;
mod turns;

pub use connection::HttpConnection;
pub use metrics::metric;
pub use program::{output, this_program};
pub use turns::in_turn;
