//! The result of a command or query, as callers receive it.

use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use raft_core::{Answer, Position};
use serde::Serialize;

use crate::gateway::problem::Kind;

/// A reply or an answer. As a response, it has the form `{"position": "T2-I5", "value": …}`.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Answered<T> {
    /// Position of the command, or of the state that was read.
    pub position: Position,
    /// The reply or the answer.
    pub value: T,
    /// Whether an earlier attempt had applied the command.
    pub replayed: bool,
    /// Set for a caller that waits for changes of the answer.
    pub(super) hash: Option<String>,
    pub(super) is_reply: bool,
}

impl<T> Answered<T> {
    /// Converts the value, and keeps the rest.
    pub fn map<U>(self, convert: impl FnOnce(T) -> U) -> Answered<U> {
        let Answered { position, value, replayed, hash, is_reply } = self;
        Answered { position, value: convert(value), replayed, hash, is_reply }
    }
}

impl<T> From<Answer<T>> for Answered<T> {
    fn from(Answer { position, value }: Answer<T>) -> Answered<T> {
        Answered { position, value, replayed: false, hash: None, is_reply: false }
    }
}

impl<T: Serialize> IntoResponse for Answered<T> {
    fn into_response(self) -> Response {
        let Answered { position, value, hash, is_reply, .. } = self;
        let hash = hash.map(|hash| format!(r#""hash":"{hash}","#)).unwrap_or_default();
        let mut body = format!(r#"{{"position":"{position}",{hash}"value":"#).into_bytes();
        if let Err(error) = serde_json::to_writer(&mut body, &value) {
            let kind = if is_reply { Kind::UnreadableReply } else { Kind::QueryFailed };
            let detail = format!("failed to write the result as JSON: {error}");
            return kind.because(detail).at(position).into_response();
        }
        body.extend_from_slice(b"}\n");
        ([(CONTENT_TYPE, "application/json")], body).into_response()
    }
}
