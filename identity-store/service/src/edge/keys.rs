//! Handlers for the key log, changes of key, and final deletion.

use axum::extract::{ConnectInfo, State};
use prost::Message as _;
use serde::Deserialize;
use telegraph_proto::rest::{self, Base64};

use crate::api::error::ApiError;
use crate::edge::convert;
use crate::edge::extract::{BearerToken, JsonBody, PathParams, QueryParams, parse};
use crate::edge::language::Language;
use crate::edge::problem::Failure;
use crate::edge::rest::{Authenticated, HandlerResult, RemoteAddress, delete, success};
use crate::edge::state::Edge;

/// Query of `GET /keys`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Start {
    #[serde(default)]
    from: u64,
}

pub(super) async fn page(
    State(edge): State<Edge>,
    ConnectInfo(from): RemoteAddress,
    _: Authenticated,
    QueryParams(start): QueryParams<Start>,
) -> HandlerResult<rest::KeyPage> {
    let (page, mut reply) = (edge.api.key_page(start.from, from.ip())?, rest::KeyPage::default());
    (reply.entries, reply.size) = (Base64(page.entries.into_flattened()), page.size);
    success(reply)
}

pub(super) async fn checkpoint(
    State(edge): State<Edge>,
    _: Authenticated,
) -> HandlerResult<rest::KeyCheckpoint> {
    let mut reply = rest::KeyCheckpoint::default();
    let (own, others) = tokio::try_join!(edge.api.checkpoint(), edge.api.other_checkpoints())?;
    reply.checkpoint = Base64(own.encode());
    reply.others = others.iter().map(|it| Base64(it.encode())).collect();
    reply.roster = Base64(edge.api.reader.roster().map_err(ApiError::from)?.unwrap_or_default());
    success(reply)
}

pub(super) async fn handovers(
    State(edge): State<Edge>,
    _: Authenticated,
    PathParams(account_id): PathParams<String>,
) -> HandlerResult<rest::KeyHistory> {
    let found = edge.api.reader.handovers(&parse("account_id", &account_id)?);
    let mut reply = rest::KeyHistory::default();
    reply.handovers = Base64(found.map_err(ApiError::from)?.encode_to_vec());
    success(reply)
}

pub(super) async fn change(
    State(edge): State<Edge>,
    language: Language,
    ConnectInfo(from): RemoteAddress,
    JsonBody(request): JsonBody<rest::NewKeyRequest>,
) -> HandlerResult<&'static str> {
    let handover = convert::statement("handover", &request.handover)?;
    let device_id = parse("device_id", &request.device_id)?;
    let recovery = convert::recovery(rest::RecoveryRequest {
        proof: request.proof,
        new_password: request.new_password,
        sealed_by_password: request.sealed_by_password,
        sealed_by_recovery_code: request.sealed_by_recovery_code,
        statement: request.statement,
    })?;
    edge.api.change_key(recovery, handover, device_id, from.ip()).await?;
    success(language.choose("key changed", "llave cambiada"))
}

pub(super) async fn erase(
    State(edge): State<Edge>,
    language: Language,
    ConnectInfo(from): RemoteAddress,
    token: BearerToken,
    body: Result<JsonBody<rest::EraseRequest>, Failure>,
) -> HandlerResult<&'static str> {
    let parts = body.map(|JsonBody(it)| (it.password, Some(it.proof), it.statement));
    delete(&edge, language, from, token, parts).await
}
