//! The body of a request: it is read within limits, and decoded from JSON.

use std::sync::Arc;

use axum::body::{BodyDataStream, HttpBody};
use axum::http::HeaderMap;
use axum::http::header::CONTENT_TYPE;
use bytes::Bytes;
use encoding_rs::UTF_8;
use futures_util::StreamExt as _;
use raft_core_ops::internal::http::connection::ActiveRequest;
use raft_core_ops::internal::http::refused_body::drain;
use serde::de::DeserializeOwned;

use crate::gateway::hidden_names::unknown_name;
use crate::gateway::problem::{Kind, Problem};

/// Maximum size of a body, in bytes: that of a log entry.
const BODY_BYTES: usize = 1 << 20;

/// What happens to a field of a request that its type lacks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum UnknownFields {
    Ignored,
    Denied,
}

pub(super) async fn read(body: &mut BodyDataStream) -> Result<Bytes, Problem> {
    let too_large = || Kind::TooLarge.because("the request body must be at most 1 MiB");
    if HttpBody::size_hint(body).lower() > BODY_BYTES as u64 {
        return Err(too_large());
    }
    let mut bytes = Vec::new();
    while let Some(chunk) = body.next().await {
        let chunk = chunk.map_err(|error| Kind::BadRequest.because(error))?;
        if bytes.len() + chunk.len() > BODY_BYTES {
            return Err(too_large());
        }
        bytes.extend_from_slice(&chunk);
    }
    Ok(bytes.into())
}

/// Reads the rest of a refused body in the background, and holds its slot meanwhile.
pub(super) fn discard(body: BodyDataStream, slot: Arc<ActiveRequest>) {
    if body.is_end_stream() {
        return;
    }
    tokio::spawn(async move {
        let _slot = slot;
        drain(body).await;
    });
}

pub(super) fn parse<T: DeserializeOwned>(
    headers: &HeaderMap,
    body: &[u8],
    unknown_fields: UnknownFields,
) -> Result<T, Problem> {
    let kind = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()?.split(';').next());
    if !kind.is_some_and(|kind| kind.trim().eq_ignore_ascii_case("application/json")) {
        return Err(Kind::NotJson.because("send the header `Content-Type: application/json`"));
    }
    let (text, _, is_malformed) = UTF_8.decode(body);
    if is_malformed {
        return Err(Kind::BadRequest.because("the body is not valid text; send it in UTF-8"));
    }

    let mut json = serde_json::Deserializer::from_str(&text);
    let mut unknown = None;
    let mut note = |path: serde_ignored::Path<'_>| {
        // The path also has a question mark for each option and newtype.
        unknown.get_or_insert_with(|| path.to_string().replace("?.", ""));
    };
    let value = match unknown_fields {
        UnknownFields::Ignored => serde_path_to_error::deserialize(&mut json),
        UnknownFields::Denied => {
            serde_path_to_error::deserialize(serde_ignored::Deserializer::new(&mut json, &mut note))
        }
    };
    let value = value.map_err(|error| {
        Kind::BadRequest.because(format!(
            "invalid request body in `{:.200}`: {}",
            error.path().to_string(),
            error.inner()
        ))
    })?;
    json.end().map_err(|error| Kind::BadRequest.because(error))?;

    if unknown_fields == UnknownFields::Denied && unknown.is_none() {
        let request = serde_json::from_str(&text).ok();
        unknown = request.and_then(|it| unknown_name::<T>(&it, text.len(), &[]));
    }
    unknown.map_or(Ok(value), |field| Err(unknown_field(&field, "")))
}

/// Refuses a name. `place` says where it stands, unless that is the body.
pub(super) fn unknown_field(name: &str, place: &str) -> Problem {
    Kind::BadRequest.because(format!(
        "unknown field `{name:.200}`{place}; check its spelling, or send it once all nodes run a \
         release that has it"
    ))
}
