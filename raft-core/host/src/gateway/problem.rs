//! Errors as problem documents (RFC 9457).

use std::time::Duration;

use axum::Extension;
use axum::http::header::{CONTENT_TYPE, RETRY_AFTER, WWW_AUTHENTICATE};
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use raft_core::Position;
use raft_core::error::{CommandError, ProposeError, ReadError, ReplyError};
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
    TooManyRequests TOO_MANY_REQUESTS "too_many_requests";
    UnreadableReply INTERNAL_SERVER_ERROR "unreadable_reply";
    QueryFailed INTERNAL_SERVER_ERROR "query_failed";
    Unavailable SERVICE_UNAVAILABLE "unavailable";
    OutcomeUnknown GATEWAY_TIMEOUT "outcome_unknown";
}

impl Kind {
    pub(super) fn because(self, detail: impl ToString) -> Problem {
        let (status, code) = KINDS[self as usize];
        let applied = [Kind::ReplyForgotten, Kind::UnreadableReply, Kind::OutcomeUnknown];
        Problem { may_have_happened: applied.contains(&self), ..Problem::new(status, code, detail) }
    }
}

/// An error of a route, which callers receive as a [problem document](mod@crate::reference#errors).
#[derive(Clone, Debug, thiserror::Error)]
#[error("{code}: {detail}")]
pub struct Problem {
    status: StatusCode,
    code: &'static str,
    detail: String,
    position: Option<Position>,
    may_have_happened: bool,
    retry_after: Duration,
}

impl Problem {
    /// Creates a problem with a `code` for programs and a `detail` for people. The host sets
    /// `may_have_happened` if the request has sent a command through its [`Call`](crate::Call).
    pub fn new(status: StatusCode, code: &'static str, detail: impl ToString) -> Problem {
        Problem {
            status,
            code,
            detail: detail.to_string().chars().take(DETAIL_CHARS).collect(),
            position: None,
            may_have_happened: false,
            retry_after: Duration::ZERO,
        }
    }

    /// Creates a problem with status 400.
    pub fn bad_request(detail: impl ToString) -> Problem {
        Kind::BadRequest.because(detail)
    }

    /// Creates a problem with status 403.
    pub fn forbidden(detail: impl ToString) -> Problem {
        Kind::Forbidden.because(detail)
    }

    /// Creates a problem with status 404.
    pub fn not_found(detail: impl ToString) -> Problem {
        Kind::NotFound.because(detail)
    }

    /// Returns the HTTP status.
    #[must_use]
    pub fn status(&self) -> StatusCode {
        self.status
    }

    /// Returns the code, such as `unavailable`.
    #[must_use]
    pub fn code(&self) -> &str {
        self.code
    }

    /// Returns `false` if the failed step has certainly changed nothing.
    #[must_use]
    pub fn may_have_happened(&self) -> bool {
        self.may_have_happened
    }

    pub(super) fn at(self, position: Position) -> Problem {
        Problem { position: Some(position), ..self }
    }

    pub(super) fn retry_after(self, pause: Duration) -> Problem {
        Problem { retry_after: pause, ..self }
    }

    /// Adapts the problem of a later step to a request that has already changed something. Callers
    /// and proxies repeat a request after 429 or 503, also without a key.
    pub(super) fn after_a_command(self) -> Problem {
        if !self.invites_retry() {
            return Problem { may_have_happened: true, ..self };
        }
        // The advice to retry follows the cause, as a clause or a sentence of its own.
        let end = ["; ", ". "].iter().filter_map(|mark| self.detail.find(mark)).min();
        let (cause, _) = self.detail.split_at(end.unwrap_or(self.detail.len()));
        Kind::OutcomeUnknown.because(format!(
            "a part of the request may have been applied before it failed: {cause}; check before \
             repeating it"
        ))
    }

    pub(super) fn to_json(&self) -> Value {
        let mut document = json!({
            "title": self.status.canonical_reason().unwrap_or(self.code),
            "status": self.status.as_u16(),
            "code": self.code,
            "detail": self.detail,
            "may_have_happened": self.may_have_happened,
        });
        if let Some(position) = self.position {
            document["position"] = position.to_string().into();
        }
        document
    }

    fn invites_retry(&self) -> bool {
        matches!(self.status, StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE)
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let advice = if self.status == StatusCode::UNAUTHORIZED {
            Some([(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"))])
        } else {
            let seconds = (self.retry_after.as_secs_f64().ceil() as u64).max(1);
            self.invites_retry().then(|| [(RETRY_AFTER, HeaderValue::from(seconds))])
        };
        let kind = [(CONTENT_TYPE, "application/problem+json")];
        let body = format!("{}\n", self.to_json());
        // The guard finds the problem again in the extension.
        (self.status, advice, kind, Extension(self), body).into_response()
    }
}

impl From<ReadError> for Problem {
    fn from(error: ReadError) -> Problem {
        match error {
            ReadError::LostPosition(_) => Kind::Gap.because(error),
            _ => Kind::Unavailable.because(error),
        }
    }
}

#[cfg(feature = "tables")]
impl From<raft_core_redb::TableReadError> for Problem {
    fn from(error: raft_core_redb::TableReadError) -> Problem {
        match error {
            raft_core_redb::TableReadError::Node(error) => error.into(),
            _ => Kind::QueryFailed.because(error),
        }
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
                "the command, or an earlier one under its key, was applied, but its reply was too \
                 long to keep or send; query the state to learn the result",
            ),
            CommandError::Propose(ProposeError::ReplyNotKept { position }) => {
                Problem::from(CommandError::Propose(ReplyForgotten)).at(*position)
            }
            CommandError::Propose(ProposeError::KeyReused { position }) => {
                Kind::KeyReused.because(&error).at(*position)
            }
            _ if error.may_have_happened() => Kind::OutcomeUnknown.because(error),
            CommandError::Propose(TooLarge { .. }) => Kind::TooLarge.because(error),
            CommandError::Propose(TooDeep { .. }) => Kind::BadRequest.because(error),
            CommandError::Propose(Overloaded) => Kind::Unavailable.because(
                "the cluster has more commands than it can apply in time, or no room for a new \
                 Idempotency-Key; retry later. If keys run out, the operator can set both \
                 --idempotency-keys and --idempotency-ttl: the first divided by the second is the \
                 rate of new keys",
            ),
            CommandError::Propose(_) | CommandError::NotMigrated { .. } => {
                Kind::Unavailable.because(error)
            }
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
