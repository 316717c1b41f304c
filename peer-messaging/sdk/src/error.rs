//! Errors of client operations, and their exit codes.

use std::path::PathBuf;

use peer_messaging::file::FileError;
use peer_messaging::link::NotALink;
use peer_messaging::{
    ComposeError, KeyError, MessageId, MessengerError, NotAMessageId, StoreError,
};
use telegraph_proto::account::{AccountError, Username};
pub(crate) use telegraph_proto::diagnosis::with_causes as chain;

use crate::account::SaveError;
use crate::account::password::PasswordError;
use crate::directory::managers::error::ManagerError;
use crate::directory::person::VerificationError;
use crate::exit_code::{AUTHENTICATION, CONFLICT, ERROR, NOT_FOUND, TEMPORARY, UNAVAILABLE, USAGE};
use crate::options::OptionsError;
pub use crate::profile::ProfileError;
pub use crate::profile::settings::SettingsError;
pub use crate::profile::vault::VaultError;

/// Error of a client operation.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The settings are incomplete, or contradict each other.
    #[error(transparent)]
    Options(#[from] OptionsError),
    /// The profile cannot be used, or is in use.
    #[error(transparent)]
    Profile(#[from] ProfileError),
    /// No password is available.
    #[error(transparent)]
    Password(#[from] PasswordError),
    /// The text is not a valid name or id.
    #[error(transparent)]
    Name(#[from] AccountError),
    /// The profile has no account yet.
    #[error("no account here: run `telegraph register NAME` or `telegraph login NAME` first")]
    NoAccount,
    /// The text is not a valid message id.
    #[error(transparent)]
    MessageId(#[from] NotAMessageId),
    /// The text is not a contact link.
    #[error(transparent)]
    Link(#[from] NotALink),
    /// A read receipt is awaited, and none will be taken.
    #[error("read receipts are off, in both directions: use --wait delivered")]
    ReceiptsOff,
    /// The message to be answered belongs to another conversation.
    #[error("message #{number} is in the conversation with {with}: reply there, or use --forward")]
    OtherConversation {
        /// Number of the message.
        number: u64,
        /// Other user of its conversation.
        with: String,
    },
    /// The text is not a valid session id.
    #[error("{0:?} is not a session id (32 hexadecimal digits): see `telegraph sessions`")]
    SessionId(String),
    /// The profile already belongs to another account.
    #[error("this profile belongs to {0}: use another with --profile DIR")]
    ProfileTaken(String),
    /// A registration was started and its answer was lost.
    #[error("the registration of {0} is not finished: run `telegraph register {0}` again")]
    Unconfirmed(String),
    /// The password has not been entered yet.
    #[error("the profile is locked: its password is needed first, so unlock it or log in")]
    Locked,
    /// The password does not unlock the profile.
    #[error("wrong password for this profile: check it and try again")]
    WrongPassword,
    /// There is no session.
    #[error("not logged in: `telegraph login` starts a new session")]
    NotLoggedIn,
    /// The managers did not perform the request.
    #[error(transparent)]
    Managers(#[from] ManagerError),
    /// An answer of a manager failed verification.
    #[error(transparent)]
    Verification(#[from] VerificationError),
    /// The message was not accepted.
    #[error(transparent)]
    Compose(#[from] ComposeError),
    /// The message may or may not have been accepted.
    #[error(
        "the message may be sent already: check with `telegraph status {id}`, or repeat the same \
         `send` with --id {id}, which cannot send it twice"
    )]
    MaybeSent {
        /// Id of the message.
        id: MessageId,
        /// Reason why the outcome is unknown.
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// The messenger did not start, or has stopped.
    #[error(transparent)]
    Messenger(#[from] MessengerError),
    /// The message store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The account's key cannot be used.
    #[error(transparent)]
    Key(#[from] KeyError),
    /// The profile's sealed secrets cannot be opened, although the password is right.
    #[error("failed to use the profile's secrets in vault.json")]
    Vault(#[from] VaultError),
    /// A file outside of the profile cannot be read or written.
    #[error("cannot use {path} (check the path and its permissions)")]
    LocalFile {
        /// Path of the file.
        path: PathBuf,
        /// Error of the system.
        source: std::io::Error,
    },
    /// The file to be written exists.
    #[error("{0} exists already, and is not overwritten: choose another name")]
    Exists(PathBuf),
    /// The path is not that of an ordinary file.
    #[error("{0} is not an ordinary file{rest}", rest = match .0.is_dir() {
        true => " but a folder: to send one, pack it first, for example with tar",
        false => ": save its content to a file first",
    })]
    NotAFile(PathBuf),
    /// A request has a path that depends on the working directory.
    #[error("the request has a relative path: it must be absolute")]
    RelativePath,
    /// The file cannot be drawn.
    #[error("not a PNG, JPEG, GIF or WebP picture, or too large to draw: use `files save`")]
    NotAPicture,
    /// The passphrase does not open the export or the backup.
    #[error("wrong passphrase: enter the one that was chosen for this file")]
    WrongPassphrase,
    /// The file is no complete export or backup that this program reads.
    #[error(
        "the file is not an encrypted export or backup of this version, or damaged or cut short: \
         try another copy, or update Telegraph"
    )]
    NotAnArchive,
    /// The file is for this other command.
    #[error("this file is for `telegraph {0}`: use that command instead")]
    OtherArchive(&'static str),
    /// The export is of the account with this name.
    #[error(
        "the export belongs to another account, called {0}: import it in that account's profile"
    )]
    OtherAccount(Username),
    /// The managers know no account with this name and recovery code.
    #[error(
        "wrong name or recovery code: each code works only once, so check the name and use your \
         newest code"
    )]
    WrongRecoveryCode,
    /// The user has a new key, which may not be the one whose number was compared.
    #[error(
        "{0} has a new key, perhaps not the one that you saw: `telegraph verify {0}` shows its \
         safety number. Ask them for their digits, and give those with --number '…'"
    )]
    NumberNeeded(String),
    /// The retention is so short that it is probably a mistake.
    #[error(
        "the time to keep messages is too short: it must be at least 1d (m means minutes; half a \
         year is 26w)"
    )]
    ShortRetention,
    /// A passphrase was given for a format without encryption.
    #[error("jsonl and html are not encrypted: leave out the passphrase, or use --format age")]
    PlainFormat,
    /// The profile has a part of a backup.
    #[error("a restore into this profile was interrupted: repeat `telegraph restore`")]
    Restoring,
    /// Printing or listening failed.
    #[error("terminal input or output failed (check that the terminal or pipe is still open)")]
    Output(#[source] std::io::Error),
    /// The process is ending.
    #[error("the client stopped before the request finished: start it again and check the result")]
    Stopped,
}

impl From<FileError> for ClientError {
    fn from(error: FileError) -> Self {
        Self::Messenger(error.into())
    }
}

impl From<SaveError> for ClientError {
    fn from(error: SaveError) -> Self {
        match error {
            SaveError::Profile(error) => Self::Profile(error),
            SaveError::Vault(error) => Self::Vault(error),
        }
    }
}

/// Kind of the refusal of a new password that would leave the key on another device.
pub(crate) const KEY_SHARED: &str = "key-shared";

impl ClientError {
    /// Returns a refusal that the client makes in the managers' place.
    pub(crate) fn refusal(kind: &str, detail: &str) -> Self {
        ManagerError::Refused { kind: kind.into(), detail: detail.into() }.into()
    }

    /// Returns `true` if a new password was refused because another device may have the key.
    pub fn is_key_shared(&self) -> bool {
        matches!(self, Self::Managers(ManagerError::Refused { kind, .. }) if kind == KEY_SHARED)
    }

    /// Returns `true` if the profile's disk has no room.
    pub fn is_disk_full(&self) -> bool {
        match self {
            Self::Store(it) | Self::Messenger(MessengerError::Store(it)) => {
                matches!(it, StoreError::Full(_))
            }
            Self::Profile(ProfileError::Io { source, .. }) => peer_messaging::is_disk_full(source),
            _ => false,
        }
    }

    /// Returns the exit code of a process that failed with this error.
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Options(_) | Self::Name(_) | Self::SessionId(_) | Self::MessageId(_) => USAGE,
            Self::NoAccount => NOT_FOUND,
            Self::NotAFile(_)
            | Self::RelativePath
            | Self::OtherArchive(_)
            | Self::ShortRetention
            | Self::PlainFormat
            | Self::Key(KeyError::RecoveryCode) => USAGE,
            Self::Exists(_) | Self::Restoring | Self::OtherAccount(_) | Self::NumberNeeded(_) => {
                CONFLICT
            }
            Self::WrongPassphrase | Self::WrongRecoveryCode => AUTHENTICATION,
            Self::LocalFile { .. } | Self::NotAPicture | Self::NotAnArchive => ERROR,
            Self::Password(PasswordError::File { .. }) => ERROR,
            Self::Password(_) => USAGE,
            Self::Profile(ProfileError::InUse(_))
            | Self::ProfileTaken(_)
            | Self::Unconfirmed(_) => CONFLICT,
            Self::Locked | Self::WrongPassword | Self::NotLoggedIn | Self::Verification(_) => {
                AUTHENTICATION
            }
            Self::Managers(error) => manager_exit_code(error),
            Self::MaybeSent { .. } => TEMPORARY,
            Self::Compose(ComposeError::UnknownUser(_)) => NOT_FOUND,
            Self::Link(_) | Self::ReceiptsOff | Self::OtherConversation { .. } => USAGE,
            Self::Messenger(error) => messenger_exit_code(error),
            Self::Compose(ComposeError::DirectoryUnavailable(_)) => UNAVAILABLE,
            Self::Profile(_)
            | Self::Compose(_)
            | Self::Store(_)
            | Self::Key(_)
            | Self::Vault(_)
            | Self::Output(_)
            | Self::Stopped => ERROR,
        }
    }
}

fn messenger_exit_code(error: &MessengerError) -> u8 {
    match error {
        MessengerError::UnknownContact(_)
        | MessengerError::UnknownMessage
        | MessengerError::File(FileError::NotAFile) => NOT_FOUND,
        MessengerError::Ambiguous(_)
        | MessengerError::OwnAccount
        | MessengerError::Query
        | MessengerError::Content(_)
        | MessengerError::ForeignLink => USAGE,
        MessengerError::Amend(_)
        | MessengerError::NotARequest(_)
        | MessengerError::CursorAhead(_)
        | MessengerError::CursorExpired(_)
        | MessengerError::File(
            FileError::NotStored | FileError::NotActive | FileError::NotAContact,
        ) => CONFLICT,
        MessengerError::LinkMismatch(_) | MessengerError::SafetyNumberMismatch(_) => AUTHENTICATION,
        MessengerError::DirectoryUnavailable(_) => UNAVAILABLE,
        _ => ERROR,
    }
}

fn manager_exit_code(error: &ManagerError) -> u8 {
    match error {
        ManagerError::Unavailable(_) | ManagerError::TooMany { .. } => UNAVAILABLE,
        ManagerError::OutcomeUnknown => TEMPORARY,
        ManagerError::NotFound(_) => NOT_FOUND,
        ManagerError::NameTaken(_)
        | ManagerError::StaleSequence(_)
        | ManagerError::StaleCredential(_) => CONFLICT,
        ManagerError::Untrusted { .. }
        | ManagerError::WrongCluster { .. }
        | ManagerError::WrongCredentials(_)
        | ManagerError::SessionEnded(_)
        | ManagerError::Forbidden(_) => AUTHENTICATION,
        ManagerError::Refused { .. } | ManagerError::Malformed(_) => ERROR,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory::managers::unavailability::Cause;

    #[test]
    fn an_error_is_told_with_its_causes_and_none_twice() {
        let source = std::io::Error::other("disk on fire");
        let path = "x".into();
        let error = ClientError::from(ProfileError::Io { doing: "read", path, source });
        assert_eq!(chain(&error), "cannot read x: disk on fire");
    }

    #[test]
    fn what_a_script_has_to_tell_apart_has_its_own_code() {
        let managers = |error| ClientError::Managers(error).exit_code();
        assert_eq!(managers(ManagerError::unavailable(Cause::NoLeader, "")), 69);
        assert_eq!(managers(ManagerError::NotFound(String::new())), 4);
        assert_eq!(managers(ManagerError::NameTaken(String::new())), 5);
        assert_eq!(managers(ManagerError::WrongCredentials(String::new())), 6);
        assert_eq!(managers(ManagerError::OutcomeUnknown), 75);
        assert_eq!(ClientError::from(ProfileError::InUse("x".into())).exit_code(), 5);
        assert_eq!(ClientError::NotLoggedIn.exit_code(), 6);
        assert_eq!(ClientError::NoAccount.exit_code(), 4);
    }
}
