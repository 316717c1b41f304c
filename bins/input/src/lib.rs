//! This library has moved to `peer-messaging/input`.

pub use moved::*;
