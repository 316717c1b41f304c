//! Typed replies and their errors.

use serde::de::DeserializeOwned;
use thiserror::Error;

use crate::applied::Applied;
use crate::codec::Undecodable;
use crate::position::Position;
use crate::typed_reply::TypedReply;

/// A value, and the log position it belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Answer<T> {
    /// For a command: the position of its entry. For a read: every command up to this position is
    /// reflected in the value, and none after it.
    pub position: Position,
    /// The reply, or the value read.
    pub value: T,
}

/// Error of a command that is in the log but has no readable reply.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum ReplyError {
    /// The command changed nothing, on any member. Either the members could not decode it, or it
    /// tried to store a row that a table cannot read back.
    #[error(
        "the command at {position} changed nothing: it cannot be decoded, or one of its rows \
         cannot be stored; the log output of the members says why"
    )]
    Undecodable {
        /// Position of the command in the log.
        position: Position,
    },
    /// The command was applied, but its reply cannot be read: it has no encoding, it comes from a
    /// newer build, or it belongs to another service.
    #[error(
        "the command was applied at {position}, so do not repeat it; failed to read its reply: \
         {source}"
    )]
    Unreadable {
        /// Position of the command in the log.
        position: Position,
        /// Decoding error of the reply.
        source: Undecodable,
    },
}

impl ReplyError {
    /// Returns whether the command was applied.
    #[must_use]
    pub fn may_have_happened(&self) -> bool {
        matches!(self, ReplyError::Unreadable { .. })
    }
}

impl Applied {
    /// Decodes the reply of a typed service (`StateMachine`) with replies of type `R`.
    ///
    /// # Errors
    ///
    /// [`ReplyError`] if the service could not decode the command, or if its reply cannot be read.
    pub fn answer<R: DeserializeOwned>(&self) -> Result<Answer<R>, ReplyError> {
        let position = self.position;
        let source = match TypedReply::decode(&self.reply) {
            Ok(TypedReply::Reply(value)) => return Ok(Answer { position, value }),
            Ok(TypedReply::Undecodable) => return Err(ReplyError::Undecodable { position }),
            Ok(TypedReply::Unencodable) => Undecodable::new(
                "the member could not encode the reply; check its type for `flatten`, \
                 `skip_serializing_if` or a skipped variant",
            ),
            Err(source) => source,
        };
        Err(ReplyError::Unreadable { position, source })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn applied(reply: &'static [u8]) -> Applied {
        let position = Position { term: 2, index: 7 };
        Applied::new(position, reply.into(), false)
    }

    #[test]
    fn a_reply_comes_with_its_place_and_what_hides_it_says_what_happened() {
        let position = Position { term: 2, index: 7 };
        assert_eq!(applied(&[0, 0xac, 2]).answer(), Ok(Answer { position, value: 300_u64 }));
        let refused = applied(&[1]).answer::<u64>().unwrap_err();
        assert!(!refused.may_have_happened(), "{refused}");
        for reply in [&[][..], &[0], &[2], &[0xac, 2]] {
            let hidden = applied(reply).answer::<u64>().unwrap_err();
            assert!(hidden.may_have_happened(), "{hidden}");
        }
    }
}
