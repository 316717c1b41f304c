//! Errors as problem documents (RFC 9457).

use axum::http::header::{CONTENT_TYPE, RETRY_AFTER, WWW_AUTHENTICATE};
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use raft_core::Position;
use raft_core::error::{CommandError, ProposeError, ReplyError};
use raft_core::query::QueryError;
use serde_json::{Value, json};

/// Maximum length of a detail, in characters. It can quote what the caller has sent.
const DETAIL_CHARS: usize = 1024;

macro_rules! kinds {
    ($($kind:ident $status:ident $code:literal;)*) => {
        #[derive(Clone, Copy, PartialEq, Eq)]
        pub(super) enum Kind { $($kind),* }

        /// Status and code of each kind, in their order.
        pub(super) const KINDS: &[(StatusCode, &str)] = &[$((StatusCode::$status, $code)),*];
    };
}

kinds! {
    BadRequest BAD_REQUEST "bad_request";
    Unauthorized UNAUTHORIZED "unauthorized";
    Forbidden FORBIDDEN "forbidden";
    NotFound NOT_FOUND "not_found";
    MethodNotAllowed METHOD_NOT_ALLOWED "method_not_allowed";
    SlowBody REQUEST_TIMEOUT "slow_body";
    ReplyForgotten CONFLICT "reply_forgotten";
    Gap GONE "gap";
    TooLarge PAYLOAD_TOO_LARGE "too_large";
    NotJson UNSUPPORTED_MEDIA_TYPE "not_json";
    KeyReused UNPROCESSABLE_ENTITY "key_reused";
    Unprocessable UNPROCESSABLE_ENTITY "unprocessable";
    UnreadableReply INTERNAL_SERVER_ERROR "unreadable_reply";
    QueryFailed INTERNAL_SERVER_ERROR "query_failed";
    Unavailable SERVICE_UNAVAILABLE "unavailable";
    OutcomeUnknown GATEWAY_TIMEOUT "outcome_unknown";
}

impl Kind {
    pub(super) fn because(self, detail: impl ToString) -> Problem {
        let detail = detail.to_string().chars().take(DETAIL_CHARS).collect();
        Problem { kind: self, detail, position: None }
    }
}

pub(super) struct Problem {
    kind: Kind,
    detail: String,
    position: Option<Position>,
}

impl Problem {
    pub(super) fn at(self, position: Position) -> Problem {
        Problem { position: Some(position), ..self }
    }

    pub(super) fn to_json(&self) -> Value {
        let (status, code) = KINDS[self.kind as usize];
        let applied = [Kind::ReplyForgotten, Kind::UnreadableReply, Kind::OutcomeUnknown];
        let mut document = json!({
            "title": status.canonical_reason(),
            "status": status.as_u16(),
            "code": code,
            "detail": self.detail,
            "may_have_happened": applied.contains(&self.kind),
        });
        if let Some(position) = self.position {
            document["position"] = position.to_string().into();
        }
        document
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let advice = match self.kind {
            Kind::Unauthorized => Some([(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"))]),
            Kind::Unavailable => Some([(RETRY_AFTER, HeaderValue::from(1))]),
            _ => None,
        };
        let (kind, body) = ([(CONTENT_TYPE, "application/problem+json")], self.to_json());
        (KINDS[self.kind as usize].0, advice, kind, format!("{body}\n")).into_response()
    }
}

impl From<CommandError> for Problem {
    fn from(error: CommandError) -> Problem {
        use ProposeError::{Overloaded, ReplyForgotten, TooDeep, TooLarge};
        match &error {
            CommandError::Reply(ReplyError::Unreadable { position, .. }) => {
                Kind::UnreadableReply.because(&error).at(*position)
            }
            CommandError::Propose(ReplyForgotten) => Kind::ReplyForgotten.because(
                "a command was applied under this key, but its reply was too long to keep; \
                 query the state to learn the result",
            ),
            _ if error.may_have_happened() => Kind::OutcomeUnknown.because(error),
            CommandError::Propose(TooLarge { .. }) => Kind::TooLarge.because(error),
            CommandError::Propose(TooDeep { .. }) => Kind::BadRequest.because(error),
            CommandError::Propose(Overloaded) => Kind::Unavailable.because(
                "the cluster has too many pending commands, or no room for a new \
                 Idempotency-Key; retry later. If keys run out, the operator can raise \
                 --idempotency-keys",
            ),
            CommandError::Propose(_) => Kind::Unavailable.because(error),
            _ => Kind::Unprocessable.because(error),
        }
    }
}

impl From<QueryError> for Problem {
    fn from(error: QueryError) -> Problem {
        let kind = match error {
            QueryError::TooLarge => Kind::TooLarge,
            QueryError::AnswerTooLarge => Kind::Unprocessable,
            QueryError::Unavailable(_) => Kind::Unavailable,
            _ => Kind::QueryFailed,
        };
        kind.because(error)
    }
}
