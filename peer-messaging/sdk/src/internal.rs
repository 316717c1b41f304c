//! What only this project's own programs and tests need. Any release may change it.

pub use telegraph_proto::diagnosis::with_causes as chain;

pub use crate::account::unix_ms;
pub use crate::client::ClientInternals;
pub use crate::directory::managers::ManagerInternals;
pub use crate::directory::managers::distance::Distance;
pub use crate::presence::port_mapping::PortMapping;

/// Exit codes of `telegraph`.
pub mod exit_code {
    pub use crate::exit_code::*;
}

/// Entry points for `tests/fuzz`.
#[cfg(feature = "fuzzing")]
pub mod fuzzing {
    pub use crate::fuzzing::*;
}

/// Files that the user names.
pub mod local_file {
    pub use crate::local_file::*;
}

/// The directory of one user.
pub mod profile {
    pub use crate::profile::*;
}

/// What heartbeats report about other users.
pub mod pulse {
    pub use crate::directory::managers::pulse::*;
}
