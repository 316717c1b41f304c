//! Entry points for `tests/fuzz`. Each panics if a property is violated.

use std::path::Path;

use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, HeaderValue};
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::gateway::body::{UnknownFields, parse};
use crate::gateway::canonical::canonical;
use crate::tokens::{SCOPES, Tokens, list, revoke};

/// Reads the body of a command or a query. A refusal blames the caller.
#[must_use]
pub fn body<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    let mut headers = HeaderMap::new();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    let [lenient, strict] = [UnknownFields::Ignored, UnknownFields::Denied].map(|fields| {
        parse::<T>(&headers, bytes, fields)
            .inspect_err(|it| assert_eq!(it.to_json()["status"], 400))
            .ok()
    });
    assert!(lenient.is_some() || strict.is_none(), "only the strict reader accepts a body");
    lenient
}

/// Checks that the canonical form of a request means the same, and is its own canonical form.
pub fn canonical_form(bytes: &[u8]) {
    let once = canonical(bytes);
    assert_eq!(canonical(&once), once);
    if let Ok(value) = serde_json::from_slice::<Value>(bytes) {
        assert_eq!(serde_json::from_slice::<Value>(&once).ok(), Some(value));
    }
}

/// Reads a token file, and revokes its first caller. Returns `true` if there was one.
#[must_use]
pub fn token_file(file: &Path) -> bool {
    let Ok(tokens) = Tokens::open(Some(file.into()), &SCOPES) else { return false };
    assert!(tokens.find("never issued").is_none(), "a file lets a stranger in");
    let callers = list(file, &SCOPES).unwrap_or_default();
    let Some(first) = callers.first() else { return false };
    assert!(revoke(file, first.name(), false).is_ok(), "a caller cannot be revoked");
    // A name loses a byte order mark when its line becomes the first.
    if !callers.iter().any(|it| it.name().starts_with('\u{feff}')) {
        let left = list(file, &SCOPES).unwrap_or_default();
        assert!(left.iter().all(|it| it.name() != first.name()), "a revoked caller remains");
    }
    true
}
