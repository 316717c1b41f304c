//! The name under which [`telegraph_service`] was first released.

pub use telegraph_service::*;
