//! Items of earlier releases, kept so that their programs still compile.
//!
//! A conversion from every `Into<Bytes>` would conflict with those that applications have written
//! for their own types.

use bytes::BytesMut;

use crate::command::Command;

#[doc(hidden)]
impl From<Box<[u8]>> for Command {
    fn from(payload: Box<[u8]>) -> Command {
        Command::new(payload)
    }
}

#[doc(hidden)]
impl From<BytesMut> for Command {
    fn from(payload: BytesMut) -> Command {
        Command::new(payload)
    }
}
