//! Errors of a messenger.

use crate::model::content::ContentError;
use crate::model::file::FileError;
use crate::model::message::MessageId;
use crate::store::amendment::AmendError;
use crate::store::error::StoreError;

/// Error of a messenger that did not start, or of a failed request to it.
#[derive(Debug, thiserror::Error)]
pub enum MessengerError {
    /// A setting is invalid.
    #[error("{0}")]
    Config(String),
    /// The address to listen at is not available.
    #[error("cannot listen at {address} (choose another address with --listen)")]
    Listen {
        /// Address to listen at.
        address: std::net::SocketAddr,
        /// Cause of the error.
        #[source]
        source: std::io::Error,
    },
    /// The account's key cannot be used for TLS: a bug in this program.
    #[error("failed to set up TLS with the account's key, which is a bug to report")]
    Tls(#[from] rustls::Error),
    /// No message has that id.
    #[error("there is no such message: `telegraph read` shows the message numbers")]
    UnknownMessage,
    /// No known user has that name or account id.
    #[error("{0} is not known here: `telegraph contacts` lists the people you know")]
    UnknownContact(String),
    /// Several users match the name or account id.
    #[error("{0} may be more than one person: give the whole account id")]
    Ambiguous(String),
    /// The user was never met, and the directory cannot identify the user now.
    #[error("failed to look up the user: {0}")]
    DirectoryUnavailable(String),
    /// A text, a name or a reaction is invalid.
    #[error(transparent)]
    Content(#[from] ContentError),
    /// The message cannot be changed in this way.
    #[error(transparent)]
    Amend(#[from] AmendError),
    /// The query has no word, or is too long.
    #[error("invalid search text: it must have at least one word and at most 512 bytes")]
    Query,
    /// The cursor is ahead of the journal, which ends at this one. It belongs to another profile,
    /// or this one was restored from a backup.
    #[error(
        "the cursor is too high, as the events of this profile end at cursor {0}: read the \
         history, and subscribe again after that cursor"
    )]
    CursorAhead(u64),
    /// A compaction has dropped the updates up to this cursor.
    #[error(
        "the events up to cursor {0} are no longer kept: take the current cursor from `status`, \
         then read the history, and subscribe again after that cursor"
    )]
    CursorExpired(u64),
    /// The request about a file cannot be performed.
    #[error(transparent)]
    File(#[from] FileError),
    /// The bytes are not a page of an export.
    #[error("import failed: the export has invalid records; export the history again")]
    NotAnExport,
    /// The safety number is not the one that this device has for the user.
    #[error(
        "the safety numbers differ: check all 60 digits; if you typed them right, send {0} nothing \
         secret"
    )]
    SafetyNumberMismatch(String),
    /// The user is our own, who cannot be blocked or ignored.
    #[error("that is your own account: name another user")]
    OwnAccount,
    /// Only a request can be ignored.
    #[error("cannot ignore {0}, who is a contact: mute or block them instead")]
    NotARequest(String),
    /// The contact link belongs to another cluster of managers.
    #[error(
        "the link is for a different server: use --profile to choose a profile with an account on \
         that server"
    )]
    ForeignLink,
    /// The contact link has another key for the name than the pinned one.
    #[error(
        "the key in the link differs from the known key of {0}: ask {0} in person or by phone \
         which is right"
    )]
    LinkMismatch(String),
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// Error of a message that was not accepted. Nothing was stored, unless the store failed amid the
/// write.
#[derive(Debug, thiserror::Error)]
pub enum ComposeError {
    /// The content is invalid.
    #[error(transparent)]
    Content(#[from] ContentError),
    /// No account has that name. The directory is certain of it.
    #[error("nobody here is called {0}: check the spelling of the username")]
    UnknownUser(String),
    /// The recipient was never met, and the directory cannot identify the recipient now.
    #[error("failed to look up the user: {0}")]
    DirectoryUnavailable(String),
    /// The id belongs to a message with another text or another recipient.
    #[error("{0} is the id of another message: send this one with a new id")]
    IdTaken(MessageId),
    /// The recipient is blocked, and is sent no messages.
    #[error("{0} is blocked: `telegraph unblock {0}` first")]
    Blocked(String),
    /// Too many messages are waiting already.
    #[error("the outbox is full: {waiting} messages wait already; cancel some or try later")]
    OutboxFull {
        /// Number of waiting messages, for this recipient or in total.
        waiting: u64,
    },
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}
