//! Replies to proposals and their wire format.

use telegraph_proto::raft;
use telegraph_proto::raft::proposal_refused::Reason;
use telegraph_proto::raft::propose_reply::Result as Reply;
use thiserror::Error;

use crate::applied::Applied;
use crate::error::ProposeError;
use crate::position::Position;

/// Outcome of a command.
pub type Outcome = Result<Applied, ProposeError>;

/// Reason why a member certainly did not process a call. It can be sent again, to this member or to
/// another one. Complete on purpose: every caller has to decide where to ask next.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum NotProcessed {
    /// The member is not the leader. Contains the leader as far as the member knows it. If that is
    /// the member itself, it cannot process calls yet.
    #[error("the member is not the leader, or not confirmed as such; retry at the leader")]
    NotLeader(raft::NotLeader),
    /// The member was not reached, refused the caller, or has stopped.
    #[error("{0}")]
    Unavailable(String),
}

/// Result of a command that was sent to a member: its outcome, or the reason why the member
/// certainly did not process it.
pub type CallResult = Result<Outcome, NotProcessed>;

/// Decodes the reply to a command of `bytes` bytes and the given version. After a reply without
/// content, the outcome is unknown.
pub fn read_reply(reply: Option<Reply>, bytes: usize, version: u32) -> CallResult {
    let unknown = |detail: &str| ProposeError::Timeout { detail: detail.to_owned() };
    Ok(match reply {
        Some(Reply::Applied(raft::Applied {
            position: Some(at),
            reply,
            replayed,
            is_same_request,
        })) => {
            let position = Position { term: at.term, index: at.index };
            let mut applied = Applied::new(position, reply, replayed);
            applied.is_same_request = is_same_request;
            Ok(applied)
        }
        Some(Reply::NotLeader(hint)) => return Err(NotProcessed::NotLeader(hint)),
        Some(Reply::Refused(refused)) => Err(match refused.reason() {
            // Returned only for commands that were not proposed before the member stopped.
            Reason::Stopped => return Err(NotProcessed::Unavailable(refused.detail)),
            Reason::Overloaded => ProposeError::Overloaded,
            Reason::LowDisk => ProposeError::LowDisk,
            Reason::TooLarge if refused.limit_levels > 0 => {
                ProposeError::TooDeep { limit: refused.limit_levels }
            }
            Reason::TooLarge => {
                let limit = usize::try_from(refused.limit_bytes).unwrap_or(usize::MAX);
                ProposeError::TooLarge { bytes, limit }
            }
            Reason::VersionNotReadable => {
                ProposeError::VersionNotReadable { version, by: refused.node_ids }
            }
            Reason::SessionExpired => ProposeError::SessionExpired { proposed: false },
            Reason::ReplyForgotten => match refused.applied_at {
                Some(raft::Position { term, index }) => {
                    ProposeError::ReplyNotKept { position: Position { term, index } }
                }
                None => ProposeError::ReplyForgotten,
            },
            Reason::Unspecified | Reason::OutcomeUnknown => unknown(&refused.detail),
        }),
        Some(Reply::Applied(_)) | None => Err(unknown("the member sent an empty reply")),
    })
}

/// Encodes the answer to a command: its outcome, or the leader to ask instead.
#[must_use]
pub fn write_reply(answer: Result<Outcome, raft::NotLeader>) -> raft::ProposeReply {
    let result = match answer {
        Ok(Ok(Applied {
            position: Position { term, index },
            reply,
            replayed,
            is_same_request,
            ..
        })) => {
            let position = Some(raft::Position { term, index });
            Reply::Applied(raft::Applied { position, reply, replayed, is_same_request })
        }
        Ok(Err(error)) => Reply::Refused(refused(&error)),
        Err(hint) => Reply::NotLeader(hint),
    };
    raft::ProposeReply { result: Some(result) }
}

fn refused(error: &ProposeError) -> raft::ProposalRefused {
    let mut refused = raft::ProposalRefused { detail: error.to_string(), ..Default::default() };
    let reason = match error {
        ProposeError::TooLarge { limit, .. } => {
            refused.limit_bytes = *limit as u64;
            Reason::TooLarge
        }
        // Older clients would take an unknown reason for an unknown outcome.
        ProposeError::TooDeep { limit } => {
            refused.limit_levels = *limit;
            Reason::TooLarge
        }
        ProposeError::VersionNotReadable { by, .. } => {
            refused.node_ids.clone_from(by);
            Reason::VersionNotReadable
        }
        ProposeError::Overloaded => Reason::Overloaded,
        ProposeError::LowDisk => Reason::LowDisk,
        ProposeError::SessionExpired { .. } => Reason::SessionExpired,
        ProposeError::ReplyForgotten => Reason::ReplyForgotten,
        &ProposeError::ReplyNotKept { position: Position { term, index } } => {
            refused.applied_at = Some(raft::Position { term, index });
            Reason::ReplyForgotten
        }
        ProposeError::Stopped { proposed: false, .. } => Reason::Stopped,
        // After any other error, the command may have been proposed.
        _ => Reason::OutcomeUnknown,
    };
    refused.set_reason(reason);
    refused
}

#[cfg(test)]
mod tests {
    use crate::stop_reason::StopReason;

    use super::*;

    fn over_the_wire(outcome: Outcome) -> CallResult {
        read_reply(write_reply(Ok(outcome)).result, 9, 2)
    }

    #[test]
    fn an_outcome_arrives_as_it_was_sent() {
        let applied = Applied::new(Position { term: 3, index: 7 }, "reply".into(), true);
        assert_eq!(over_the_wire(Ok(applied.clone())).unwrap().unwrap(), applied);
        let errors = [
            ProposeError::TooLarge { bytes: 9, limit: 8 },
            ProposeError::Overloaded,
            ProposeError::LowDisk,
            ProposeError::VersionNotReadable { version: 2, by: vec![1, 3] },
            ProposeError::SessionExpired { proposed: false },
            ProposeError::ReplyForgotten,
            ProposeError::ReplyNotKept { position: applied.position },
        ];
        for error in errors {
            let sent = format!("{error:?}");
            assert_eq!(format!("{:?}", over_the_wire(Err(error)).unwrap().unwrap_err()), sent);
        }
    }

    #[test]
    fn what_was_not_proposed_is_told_from_what_may_have_been() {
        let stopped = |proposed| ProposeError::Stopped { reason: StopReason::Halted, proposed };
        let detail = String::new();
        assert!(matches!(over_the_wire(Err(stopped(false))), Err(NotProcessed::Unavailable(_))));
        let hint = raft::NotLeader { leader_node_id: 2, leader_address: "b:1".to_owned() };
        let elsewhere = read_reply(write_reply(Err(hint.clone())).result, 9, 2);
        assert_eq!(elsewhere.unwrap_err(), NotProcessed::NotLeader(hint));
        for unknown in [stopped(true), ProposeError::Timeout { detail }] {
            assert!(over_the_wire(Err(unknown)).unwrap().unwrap_err().may_have_happened());
        }
        let nowhere = Reply::Applied(raft::Applied::default());
        for empty in [None, Some(nowhere)] {
            assert!(read_reply(empty, 0, 1).unwrap().unwrap_err().may_have_happened());
        }
    }
}
