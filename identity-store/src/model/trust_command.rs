//! Commands of version 5: the key log, the roster, and all that needs the recovery code.

use std::fmt;

use bytes::Bytes;
use prost::Message as _;
use telegraph_proto::identity::trust_command::Command as Wire;
use telegraph_proto::identity::{self as proto, ChangeKey, EraseAccount, FillKeyLog, Recover};

/// Log time for which an account that was deleted by its password can be recovered: 30 days.
pub const RECOVERABLE_MS: u64 = 30 * 86_400_000;

/// An operation that older programs cannot read. All but the first need the key log.
#[derive(Clone, PartialEq)]
#[non_exhaustive]
pub enum TrustCommand {
    /// Begins the key log if necessary, and enters the next 1,024 older accounts.
    FillKeyLog,
    /// Stores an encoded roster. Its readers verify it: replicas may trust different authorities.
    SetRoster(Vec<u8>),
    /// Resets the password, and revives an account that was deleted by its password.
    Recover(Box<Recover>),
    /// Deletes an account beyond recovery.
    Erase(Box<EraseAccount>),
    /// Passes a name to a new account, and ends the old one. Needs a filled key log.
    ChangeKey(Box<ChangeKey>),
}

impl TrustCommand {
    /// Version that an entry with such a command must declare.
    pub const VERSION: u32 = 5;

    /// Encodes the command as the payload of an entry.
    pub fn encode(&self) -> Bytes {
        let wire = match self.clone() {
            Self::FillKeyLog => Wire::FillKeyLog(FillKeyLog {}),
            Self::SetRoster(roster) => Wire::SetRoster(roster),
            Self::Recover(it) => Wire::Recover(*it),
            Self::Erase(it) => Wire::EraseAccount(*it),
            Self::ChangeKey(it) => Wire::ChangeKey(*it),
        };
        proto::TrustCommand { command: Some(wire) }.encode_to_vec().into()
    }

    /// Decodes the output of [`encode`](TrustCommand::encode); `None` for anything else.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        Some(match proto::TrustCommand::decode(bytes).ok()?.command? {
            Wire::FillKeyLog(_) => Self::FillKeyLog,
            Wire::SetRoster(roster) => Self::SetRoster(roster),
            Wire::Recover(it) => Self::Recover(it.into()),
            Wire::EraseAccount(it) => Self::Erase(it.into()),
            Wire::ChangeKey(it) => Self::ChangeKey(it.into()),
        })
    }
}

/// Prints nothing of the contents, which are private.
impl fmt::Debug for TrustCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TrustCommand(…)")
    }
}
