//! This library has moved to `peer-messaging/web`.

pub use moved::*;
