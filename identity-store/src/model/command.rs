//! Commands: the operations on accounts. A command is plain data: its proposer has already made
//! every hash, id and random number in it.

mod wire;

use std::fmt;

use telegraph_proto::account::{AccountId, DeviceId};
use telegraph_proto::identity::{SealedKeys, SignedStatement};

/// Version of the command format, as entries declare it. It rises when a command changes its
/// meaning, or gains a field that older programs must not ignore.
pub(crate) const COMMAND_VERSION: u32 = 5;

/// Maximum number of transitions in one [`Command::ChangePresence`]; some 300 KiB.
pub const MAX_TRANSITIONS: usize = 4096;

/// An operation on the accounts, with the same effect on every replica.
#[derive(Clone, PartialEq)]
pub enum Command {
    /// Creates an account. Repeating the registration is not an error.
    Register {
        /// A `RegisterBody`, signed by the new account's key.
        statement: SignedStatement,
        /// bcrypt hash of the password, in modular crypt format.
        password_hash: String,
        /// The account's first device.
        device_id: DeviceId,
        /// Sealed keys whose hash the statement contains; at most 1,024 bytes each.
        sealed_keys: SealedKeys,
        /// SHA-256 of an invitation that this uses up, which requires version 4.
        invitation_hash: Option<[u8; 32]>,
    },
    /// Logs in. Ends the sessions of other devices.
    CreateSession {
        /// Owner of the session.
        account_id: AccountId,
        /// Version of the password that was checked.
        credential_version: u64,
        /// SHA-256 of the token.
        token_hash: [u8; 32],
        /// Public identifier of the session. Does not grant access.
        session_id: [u8; 16],
        /// Device that logs in.
        device_id: DeviceId,
        /// Name that the user gave the device; at most 64 bytes without control characters.
        device_name: String,
        /// Maximum lifetime, in milliseconds of log time; 1 s to 400 days.
        lifetime_ms: u64,
        /// An `AddressBody` of that device; `None` keeps the last address.
        address: Option<SignedStatement>,
        /// A hash of the same password at a higher cost; `None` keeps the hash.
        password_hash: Option<String>,
    },
    /// Ends sessions.
    EndSession {
        /// Owner of the sessions.
        account_id: AccountId,
        /// Sessions to end.
        sessions: SessionSelector,
    },
    /// Announces the addresses of an account.
    ChangeAddress {
        /// An `AddressBody` of the session's device.
        statement: SignedStatement,
        /// Session that sends the statement.
        token_hash: [u8; 32],
    },
    /// Reports accounts that came online or went offline, as observed by the leader of one term.
    ChangePresence {
        /// Term of that leader.
        term: u64,
        /// At most [`MAX_TRANSITIONS`].
        transitions: Vec<PresenceTransition>,
    },
    /// Changes the password. Ends all sessions except the calling one.
    ChangePassword {
        /// A `PasswordBody`.
        statement: SignedStatement,
        /// bcrypt hash of the new password, in modular crypt format.
        password_hash: String,
        /// The calling session, which stays live.
        token_hash: [u8; 32],
        /// Sealed keys whose hash the statement contains; at most 1,024 bytes each.
        sealed_keys: SealedKeys,
    },
    /// Changes the password of a user who has shown the recovery code. Ends all sessions. Requires
    /// version 3. Once the key log has begun, only [`crate::TrustCommand::Recover`] does this.
    ResetPassword {
        /// A `PasswordBody`.
        statement: SignedStatement,
        /// bcrypt hash of the new password, in modular crypt format.
        password_hash: String,
        /// Sealed keys whose hash the statement contains; at most 1,024 bytes each.
        sealed_keys: SealedKeys,
    },
    /// Deletes an account. Its username stays reserved. Once the key log has begun, it can be
    /// recovered for 30 days.
    DeleteAccount {
        /// A `DeleteBody`.
        statement: SignedStatement,
    },
    /// Extends a session that is in use. Requires version 2.
    ExtendSession {
        /// Owner of the session.
        account_id: AccountId,
        /// The calling session.
        token_hash: [u8; 32],
        /// New lifetime, starting now, in milliseconds of log time; 1 s to 400 days.
        lifetime_ms: u64,
    },
    /// Carries out a decision of an operator or a manager. Requires version 4.
    Administer(AdminAction),
}

/// Decision of an operator or a manager.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AdminAction {
    /// Ends the sessions of an account, and refuses its logins and recoveries.
    Disable(AccountId),
    /// Allows them again.
    Enable(AccountId),
    /// Ends all sessions of an account.
    EndSessions(AccountId),
    /// Deletes an account. Its username stays reserved.
    Delete(AccountId),
    /// Allows one registration. At most 10,000 invitations are open.
    Invite {
        /// SHA-256 of the code.
        code_hash: [u8; 32],
        /// Lifetime, in milliseconds of log time; 1 s to 400 days.
        lifetime_ms: u64,
    },
    /// Removes the open invitation with this hash.
    RevokeInvitation([u8; 32]),
    /// Stores the key by which managers recognise each other's tokens, unless there is one.
    SetTokenKey([u8; 32]),
}

/// Selects the sessions of an account that [`Command::EndSession`] ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SessionSelector {
    /// Logs out the session with this token hash.
    Token([u8; 32]),
    /// Revokes the session with this id.
    Id([u8; 16]),
    /// Revokes all sessions except the one with this id.
    AllExcept([u8; 16]),
}

/// A change of one account's presence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PresenceTransition {
    /// The account.
    pub account_id: AccountId,
    /// Whether the account came online (true) or went offline (false).
    pub online: bool,
    /// Presence version that the decision is based on.
    pub presence_version: u64,
    /// Time of the last heartbeat, in milliseconds since 1970; 0 if unknown.
    pub last_seen_unix_ms: u64,
}

/// Error of bytes that are not a command, or a command with a field out of bounds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "failed to decode a command for the account store: {0}; it changes nothing, so report this as \
     a bug in the program that proposed it"
)]
pub struct MalformedCommand(pub(crate) &'static str);

impl Command {
    /// Highest command version that this program reads. Managers announce it to each other.
    pub const NEWEST_VERSION: u32 = COMMAND_VERSION;

    /// Lowest command version that a program must support to read this command.
    pub fn version(&self) -> u32 {
        match self {
            Command::ExtendSession { .. } => 2,
            Command::ResetPassword { .. } => 3,
            Command::Administer(_) | Command::Register { invitation_hash: Some(_), .. } => 4,
            _ => 1,
        }
    }

    /// Name of the command, for logs and metrics.
    pub fn name(&self) -> &'static str {
        match self {
            Command::Register { .. } => "register",
            Command::CreateSession { .. } => "create-session",
            Command::EndSession { .. } => "end-session",
            Command::ChangeAddress { .. } => "change-address",
            Command::ChangePresence { .. } => "change-presence",
            Command::ChangePassword { .. } => "change-password",
            Command::ResetPassword { .. } => "reset-password",
            Command::DeleteAccount { .. } => "delete-account",
            Command::ExtendSession { .. } => "extend-session",
            Command::Administer(_) => "administer",
        }
    }
}

/// Prints only the name, because the contents are private.
impl fmt::Debug for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Command({})", self.name())
    }
}
