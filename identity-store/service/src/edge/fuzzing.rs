//! The extractors and conversions of the edge without a manager behind them, for `tests/fuzz`.

use std::net::Ipv4Addr;

use axum::body::Body;
use axum::extract::{FromRequest as _, FromRequestParts as _, Request};
use axum::response::IntoResponse as _;
use serde::de::DeserializeOwned;
use telegraph_proto::account::{AccountId, Username};
use telegraph_proto::rest;

use crate::edge::convert;
use crate::edge::extract::{BearerToken, JsonBody, Key, QueryParams, parse};
use crate::edge::language::Language;
use crate::edge::problem::Failure;
use crate::edge::rest::PageQuery;

/// Reads a request with a body of the `kind`-th type; returns `true` if it is accepted. `head` has
/// the target in its first line, and then the headers. A refusal blames the client.
pub async fn request(kind: u32, head: &[u8], body: &[u8]) -> bool {
    let mut lines = head.split(|byte| *byte == b'\n');
    let mut request = Request::builder().uri(lines.next().unwrap_or_default());
    for line in lines {
        let mut halves = line.splitn(2, |byte| *byte == b':');
        request =
            request.header(halves.next().unwrap_or_default(), halves.next().unwrap_or_default());
    }
    let Ok(request) = request.body(Body::from(body.to_vec())) else { return false };
    let refusal = read(kind, request).await.err().map(|it| it.into_response().status());
    assert!(refusal.is_none_or(|status| status.is_client_error()), "{refusal:?}");
    refusal.is_none()
}

async fn read(kind: u32, request: Request) -> Result<(), Failure> {
    let (mut parts, body) = request.into_parts();
    Language::of(&parts.headers);
    if let BearerToken(Some(token)) = BearerToken::from_request_parts(&mut parts, &()).await? {
        assert!(!token.is_made_since(&[7; 32], 0), "a token is forged");
    }
    let Key(key) = Key::from_request_parts(&mut parts, &()).await?;
    QueryParams::<PageQuery>::from_request_parts(&mut parts, &()).await?;
    let last = parts.uri.path().rsplit('/').next().unwrap_or_default().to_owned();
    let request = Request::from_parts(parts, body);
    match kind {
        0 => convert::registration(json(request).await?).map(drop),
        1 => convert::login(json(request).await?, Ipv4Addr::LOCALHOST.into(), key).map(drop),
        2 => convert::password_change(json(request).await?).map(drop),
        3 => convert::recovery(json(request).await?).map(drop),
        4 => {
            let rest::ReconnectRequest { port, address_statement } = json(request).await?;
            convert::address(&last, port, &address_statement).map(drop)
        }
        5 => {
            let rest::HeartbeatRequest { watch, .. } = json(request).await?;
            watch.iter().try_for_each(|name| parse::<Username>("watch", name).map(drop))
        }
        6 => json::<rest::RecoveryKeyRequest>(request).await.map(drop),
        7 => json::<rest::DeleteRequest>(request).await.map(drop),
        8 => convert::session_id(&last).map(drop),
        _ => parse::<AccountId>("account_id", &last).map(drop),
    }
}

async fn json<T: DeserializeOwned>(request: Request) -> Result<T, Failure> {
    JsonBody::from_request(request, &()).await.map(|JsonBody(body)| body)
}
