//! Commands that an application proposes.

use bytes::Bytes;

/// A command: bytes that the application's state machines understand, and the version of their
/// format. A command created from bytes alone has version 1.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Command {
    /// The bytes that every state machine receives; at most `Config::max_entry_bytes`.
    pub payload: Bytes,
    /// Minimum `Config::readable_version` of a state machine that can read the command. The leader
    /// does not accept the command until every voter can. 0 counts as 1.
    pub version: u32,
}

impl Command {
    /// Creates a command of version 1.
    pub fn new(payload: impl Into<Bytes>) -> Command {
        Command { payload: payload.into(), version: 1 }
    }

    /// Sets the version of the command's format.
    #[must_use]
    pub fn with_version(self, version: u32) -> Command {
        Command { version, ..self }
    }
}

impl From<Bytes> for Command {
    fn from(payload: Bytes) -> Command {
        Command::new(payload)
    }
}

impl From<Vec<u8>> for Command {
    fn from(payload: Vec<u8>) -> Command {
        Command::new(payload)
    }
}

impl From<&'static [u8]> for Command {
    fn from(payload: &'static [u8]) -> Command {
        Command::new(payload)
    }
}

impl From<String> for Command {
    fn from(payload: String) -> Command {
        Command::new(payload)
    }
}

impl From<&'static str> for Command {
    fn from(payload: &'static str) -> Command {
        Command::new(payload)
    }
}
