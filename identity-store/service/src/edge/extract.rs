//! Extractors that parse requests, or refuse them with a clear error.

use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{FromRequest, FromRequestParts, Path, Query, Request};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use bytes::Bytes;
use raft_core_ops::internal::http::connection::ActiveRequest;
use serde::de::DeserializeOwned;

use crate::api::token::PresentedToken;
use crate::edge::problem::{Failure, ProblemKind};

/// Maximum size of a body, in bytes. The largest possible registration takes less than a quarter of
/// it.
pub(crate) const MAX_BODY_BYTES: usize = 64 * 1024;

/// Time limit for receiving a body. The largest takes 8 s at 64 kbit/s, or three round trips of a
/// new connection.
const BODY_TIMEOUT: Duration = Duration::from_secs(10);

/// Bounds of the length of an `Idempotency-Key`, in characters. Shorter ones could be guessed.
const MIN_KEY: usize = 16;
const MAX_KEY: usize = 128;

/// Maximum length of a parser's error message in a response, in characters.
const MAX_PARSER_MESSAGE: usize = 160;

/// JSON body of at most [`MAX_BODY_BYTES`].
#[derive(Debug)]
pub(crate) struct JsonBody<T>(pub(crate) T);

impl<T: DeserializeOwned, S: Send + Sync> FromRequest<S> for JsonBody<T> {
    type Rejection = Failure;

    async fn from_request(request: Request, state: &S) -> Result<Self, Failure> {
        if !is_json(request.headers()) {
            let detail = "send uncompressed JSON in UTF-8, with `Content-Type: application/json`";
            return Err(Failure::new(ProblemKind::UnsupportedMediaType, detail));
        }
        let active_request = request.extensions().get::<Arc<ActiveRequest>>().cloned();
        active_request.iter().for_each(|active_request| active_request.mark_waiting());
        let bytes = read(request, state).await?;
        active_request.iter().for_each(|active_request| active_request.mark_processing());
        serde_json::from_slice(&bytes).map(Self).map_err(|error| json_failure(&error))
    }
}

async fn read<S: Send + Sync>(request: Request, state: &S) -> Result<Bytes, Failure> {
    // The body limit of the router aborts this early.
    let read = Bytes::from_request(request, state);
    match tokio::time::timeout(BODY_TIMEOUT, read).await {
        Ok(Ok(bytes)) => Ok(bytes),
        Ok(Err(error)) if error.status() == StatusCode::PAYLOAD_TOO_LARGE => {
            let detail = format!("the request body must have at most {MAX_BODY_BYTES} bytes");
            Err(Failure::new(ProblemKind::TooLarge, detail))
        }
        Ok(Err(_)) => Err(Failure::new(ProblemKind::Malformed, "failed to read the request body")),
        Err(_) => Err(Failure::new(ProblemKind::Timeout, "timed out reading the request body")),
    }
}

/// Returns `true` if the headers declare a body that we can read: JSON in UTF-8, not compressed.
fn is_json(headers: &HeaderMap) -> bool {
    let kind = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok());
    let mut parts = kind.unwrap_or_default().split(';').map(str::trim);
    let declared = parts.next().is_some_and(|kind| kind.eq_ignore_ascii_case("application/json"));
    let is_utf8 = |part: &str| match part.split_once('=') {
        Some((name, value)) if name.trim().eq_ignore_ascii_case("charset") => {
            value.trim().trim_matches('"').eq_ignore_ascii_case("utf-8")
        }
        _ => true,
    };
    let is_plain = |value: &HeaderValue| value.as_bytes().eq_ignore_ascii_case(b"identity");
    declared && parts.all(is_utf8) && headers.get_all(header::CONTENT_ENCODING).iter().all(is_plain)
}

/// Converts a parser's error to a failure without repeating values, because one of them may be a
/// password in the wrong field.
fn json_failure(error: &serde_json::Error) -> Failure {
    let text = error.to_string();
    let names_a_field =
        ["unknown field", "missing field", "duplicate field"].iter().any(|s| text.starts_with(s));
    let detail = if names_a_field {
        text.chars().take(MAX_PARSER_MESSAGE).collect()
    } else {
        let (line, column) = (error.line(), error.column());
        format!("the request body is not the JSON this route takes (line {line}, column {column})")
    };
    Failure::new(ProblemKind::Malformed, detail)
}

/// Session token in a request; `None` if there is no valid token.
#[derive(Debug)]
pub(crate) struct BearerToken(pub(crate) Option<PresentedToken>);

impl<S: Send + Sync> FromRequestParts<S> for BearerToken {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Failure> {
        let authorization =
            parts.headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
        let token = authorization.and_then(|authorization| {
            let (scheme, token) = authorization.split_once(' ')?;
            scheme.eq_ignore_ascii_case("bearer").then_some(token)
        });
        Ok(Self(token.and_then(PresentedToken::parse)))
    }
}

/// Key by which a repeated request is recognised (`Idempotency-Key`); `None` without the header.
#[derive(Debug)]
pub(crate) struct Key(pub(crate) Option<String>);

impl<S: Send + Sync> FromRequestParts<S> for Key {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Failure> {
        let Some(value) = parts.headers.get("idempotency-key") else { return Ok(Self(None)) };
        let text = value.to_str().unwrap_or_default().trim_matches('"');
        if !(MIN_KEY..=MAX_KEY).contains(&text.len()) {
            let detail = format!(
                "the Idempotency-Key header must have {MIN_KEY} to {MAX_KEY} random characters"
            );
            return Err(Failure::new(ProblemKind::Malformed, detail));
        }
        Ok(Self(Some(text.to_owned())))
    }
}

/// Variable parts of the path.
#[derive(Debug)]
pub(crate) struct PathParams<T>(pub(crate) T);

impl<T: DeserializeOwned + Send, S: Send + Sync> FromRequestParts<S> for PathParams<T> {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Failure> {
        let path = Path::<T>::from_request_parts(parts, state).await;
        let Path(value) =
            path.map_err(|_| Failure::new(ProblemKind::Malformed, "the path is malformed"))?;
        Ok(Self(value))
    }
}

/// Query parameters.
#[derive(Debug)]
pub(crate) struct QueryParams<T>(pub(crate) T);

impl<T: DeserializeOwned, S: Send + Sync> FromRequestParts<S> for QueryParams<T> {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Failure> {
        let query = Query::<T>::from_request_parts(parts, state).await;
        let refused = |_| Failure::new(ProblemKind::Malformed, "the query is malformed");
        let Query(value) = query.map_err(refused)?;
        Ok(Self(value))
    }
}

/// Parses a text of the request. The error message names it as `what`.
pub(crate) fn parse<T: FromStr>(what: &str, text: &str) -> Result<T, Failure>
where
    T::Err: std::fmt::Display,
{
    text.parse().map_err(|error| Failure::new(ProblemKind::Malformed, format!("{what}: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use telegraph_proto::rest::LoginRequest;

    #[test]
    fn only_json_is_json() {
        let encoded = |kind: &'static str, encoding: &'static str| {
            let mut headers = HeaderMap::new();
            headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(kind));
            headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static(encoding));
            is_json(&headers)
        };
        let of = |kind| encoded(kind, "identity");
        assert!(of("application/json") && of("Application/JSON; charset=\"UTF-8\"; q=1"));
        assert!(!of("text/plain") && !of("application/jsonp") && !is_json(&HeaderMap::new()));
        assert!(!of("application/json; charset=utf-16") && !encoded("application/json", "gzip"));
    }

    #[test]
    fn complaints_repeat_no_values() {
        let detail = |text: &str| {
            let error = serde_json::from_str::<LoginRequest>(text).unwrap_err();
            json_failure(&error).detail
        };
        let misplaced = detail(r#"{"username":"a","password":"b","port":"hunter2"}"#);
        assert!(!misplaced.contains("hunter2"), "{misplaced}");
        assert!(detail(r#"{"user":"alice"}"#).contains("unknown field `user`"));
        let long = format!(r#"{{"{}":1}}"#, "x".repeat(5000));
        assert!(detail(&long).len() <= MAX_PARSER_MESSAGE);
    }
}
