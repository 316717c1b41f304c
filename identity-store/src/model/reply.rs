//! Replies to commands.

use bytes::Bytes;
use prost::Message as _;
use telegraph_proto::account::AccountId;
use telegraph_proto::identity as proto;
use telegraph_proto::identity::rejected::Reason as WireReason;
use telegraph_proto::identity::reply::Reply as Wire;

use crate::model::command::MalformedCommand;

/// Reply to a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    /// The account is registered.
    Registered {
        /// Id of the account.
        account_id: AccountId,
        /// Whether the same key had registered the same username before.
        repeated: bool,
    },
    /// The session was created.
    SessionCreated {
        /// Log time at which the session expires, in milliseconds since 1970.
        expires_unix_ms: u64,
        /// Number of sessions of other devices that the login ended.
        ended_sessions: u32,
    },
    /// The command was applied.
    Done,
    /// The presence transitions were processed.
    PresenceChanged {
        /// Number of transitions that were applied.
        applied: u32,
        /// Number of transitions that were outdated or named an unknown account.
        refused: u32,
    },
    /// The command was refused and changed nothing.
    Rejected(Rejection),
}

/// Refusal of a command.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{detail}")]
pub struct Rejection {
    /// Reason for programs.
    pub reason: RejectionReason,
    /// Explanation for people.
    pub detail: String,
}

impl Rejection {
    pub(crate) fn new(reason: RejectionReason, detail: impl Into<String>) -> Rejection {
        Rejection { reason, detail: detail.into() }
    }
}

impl From<MalformedCommand> for Rejection {
    fn from(error: MalformedCommand) -> Rejection {
        // The reply is replicated, so its text must be the same in every release.
        Rejection::new(RejectionReason::Malformed, format!("not a command: {}", error.0))
    }
}

/// Reason of a refusal, by what the proposer can do about it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RejectionReason {
    /// Another key has registered the username.
    UsernameTaken,
    /// The account does not exist, or was deleted.
    UnknownAccount,
    /// The password was changed after it was checked.
    StaleCredential,
    /// The session does not exist, or is not live.
    UnknownSession,
    /// The statement's sequence number is not above the last one.
    StaleSequence,
    /// The signed statement is invalid.
    BadStatement,
    /// A leader of another term decided the presence change.
    StaleTerm,
    /// The account has the maximum number of live sessions.
    TooManySessions,
    /// The data is not a command, or a field is out of bounds.
    Malformed,
    /// The username belonged to an account that was deleted.
    UsernameRetired,
    /// The key has, or had, another username.
    KeyInUse,
    /// An operator has disabled the account.
    AccountDisabled,
    /// The invitation was never made, or is used, revoked or expired.
    UnknownInvitation,
}

/// Every reason with its counterpart on the wire.
const REASONS: [(RejectionReason, WireReason); 13] = [
    (RejectionReason::UsernameTaken, WireReason::UsernameTaken),
    (RejectionReason::UnknownAccount, WireReason::UnknownAccount),
    (RejectionReason::StaleCredential, WireReason::StaleCredential),
    (RejectionReason::UnknownSession, WireReason::UnknownSession),
    (RejectionReason::StaleSequence, WireReason::StaleSequence),
    (RejectionReason::BadStatement, WireReason::BadStatement),
    (RejectionReason::StaleTerm, WireReason::StaleTerm),
    (RejectionReason::TooManySessions, WireReason::TooManySessions),
    (RejectionReason::Malformed, WireReason::Malformed),
    (RejectionReason::UsernameRetired, WireReason::UsernameRetired),
    (RejectionReason::KeyInUse, WireReason::KeyInUse),
    (RejectionReason::AccountDisabled, WireReason::AccountDisabled),
    (RejectionReason::UnknownInvitation, WireReason::UnknownInvitation),
];

/// Error of bytes that are not a reply.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "failed to decode the account store's result, which is not a reply: {0}; report this as a bug"
)]
pub struct MalformedReply(&'static str);

impl Reply {
    /// Encodes the reply for the proposer.
    pub fn encode(&self) -> Bytes {
        let wire = match self {
            Reply::Registered { account_id, repeated } => Wire::Registered(proto::Registered {
                account_id: account_id.as_bytes().to_vec(),
                repeated: *repeated,
            }),
            Reply::SessionCreated { expires_unix_ms, ended_sessions } => {
                Wire::SessionCreated(proto::SessionCreated {
                    expires_unix_ms: *expires_unix_ms,
                    ended_sessions: *ended_sessions,
                })
            }
            Reply::Done => Wire::Done(proto::Done {}),
            Reply::PresenceChanged { applied, refused } => {
                Wire::PresenceChanged(proto::PresenceChanged {
                    applied: *applied,
                    refused: *refused,
                })
            }
            Reply::Rejected(rejection) => {
                let known = REASONS.iter().find(|(reason, _)| *reason == rejection.reason);
                let reason = known.map_or(WireReason::Unspecified, |(_, wire)| *wire);
                assert!(reason != WireReason::Unspecified, "every reason has its number");
                Wire::Rejected(proto::Rejected {
                    reason: reason.into(),
                    detail: rejection.detail.clone(),
                })
            }
        };
        proto::Reply { reply: Some(wire) }.encode_to_vec().into()
    }

    /// Decodes the output of [`encode`](Reply::encode). Fails on anything else.
    pub fn decode(bytes: &[u8]) -> Result<Reply, MalformedReply> {
        let wire = proto::Reply::decode(bytes).map_err(|_| MalformedReply("it does not decode"))?;
        Ok(match wire.reply.ok_or(MalformedReply("it is empty"))? {
            Wire::Registered(wire) => Reply::Registered {
                account_id: AccountId::from_slice(&wire.account_id)
                    .map_err(|_| MalformedReply("an account id must have 32 bytes"))?,
                repeated: wire.repeated,
            },
            Wire::SessionCreated(wire) => Reply::SessionCreated {
                expires_unix_ms: wire.expires_unix_ms,
                ended_sessions: wire.ended_sessions,
            },
            Wire::Done(_) => Reply::Done,
            Wire::PresenceChanged(wire) => {
                Reply::PresenceChanged { applied: wire.applied, refused: wire.refused }
            }
            Wire::Rejected(wire) => {
                let known = REASONS.iter().find(|(_, number)| i32::from(*number) == wire.reason);
                let (reason, _) = known.ok_or(MalformedReply("its rejection reason is unknown"))?;
                Reply::Rejected(Rejection { reason: *reason, detail: wire.detail })
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_reply_survives_its_bytes() {
        let account_id = AccountId::from_slice(&[7; 32]).unwrap();
        let mut replies = vec![
            Reply::Registered { account_id, repeated: true },
            Reply::SessionCreated { expires_unix_ms: 8, ended_sessions: 9 },
            Reply::Done,
            Reply::PresenceChanged { applied: 1, refused: 2 },
        ];
        let rejected = REASONS.iter().map(|(reason, _)| Rejection::new(*reason, "why"));
        replies.extend(rejected.map(Reply::Rejected));
        for reply in replies {
            assert_eq!(Reply::decode(&reply.encode()), Ok(reply));
        }
    }

    #[test]
    fn what_is_no_reply_is_an_error() {
        for bad in [vec![], vec![0xff], vec![0x0a, 0], vec![0x22, 0], vec![0x22, 2, 8, 99]] {
            assert!(Reply::decode(&bad).is_err(), "{bad:?}");
        }
    }
}
