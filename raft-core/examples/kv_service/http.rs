//! HTTP interface: translates requests to commands and reads.

use std::fmt::Display;
use std::time::Duration;

use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, Path, Query, State};
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{any, get, put};
use axum::{Json, Router};
use raft_core::error::{ChangeError, ProposeError, ReadError, Unsuitable};
use raft_core::membership::{Member, NodeId};
use raft_core::{Node, Position, ReadLevel};
use serde::Deserialize;
use serde_json::json;
use sha2::{Digest as _, Sha256};

use super::command::{KvCommand, Outcome};
use super::store::Reader;

/// Timeout of a request, longer than an election.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Timeout of a membership change, during which a new member must receive the complete state.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum length of a value, in bytes. Together with its key, it fits into a log entry.
const VALUE_MAX_BYTES: usize = 512 << 10;

/// Maximum length of a key, in bytes.
const KEY_MAX_BYTES: usize = 4 << 10;

/// Log position that a reply reflects.
const POSITION: HeaderName = HeaderName::from_static("raft-position");

/// Name that a client gives to a change so that repeating it is safe.
const IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");

/// State shared by all request handlers.
#[derive(Clone)]
pub(crate) struct Service {
    pub(crate) node: Node,
    pub(crate) reader: Reader,
}

/// Creates the router.
pub(crate) fn routes(service: Service) -> Router {
    Router::new()
        .route("/kv/{*key}", get(read).put(write).delete(delete))
        .route("/kv/", any((StatusCode::BAD_REQUEST, "the key is empty\n")))
        .route("/members/{id}", put(join).delete(leave))
        .route("/status", get(status))
        .layer(DefaultBodyLimit::max(VALUE_MAX_BYTES))
        .with_state(service)
}

/// Consistency of a read: linearizable by default.
#[derive(Debug, Deserialize)]
struct Reading {
    /// Maximum age of the value, in milliseconds.
    max_age_ms: Option<u64>,
    /// Reads the local state without asking other members.
    #[serde(default)]
    local: bool,
}

async fn read(
    State(service): State<Service>,
    Path(key): Path<String>,
    Query(reading): Query<Reading>,
) -> Result<Response, Refusal> {
    let level = match reading.max_age_ms {
        Some(age) => ReadLevel::Stale { max_age: Duration::from_millis(age) },
        None => ReadLevel::Linearizable,
    };
    let position = match reading.local {
        true => service.node.applied(),
        false => service.node.wait_for_read(level, TIMEOUT).await?,
    };
    // This reads only a few pages, most of them cached, so a separate thread is not worthwhile.
    let value = service.reader.get(&key).map_err(Refusal::failed)?;
    let at = [(POSITION, position.to_string())];
    Ok(match value {
        Some(value) => (at, value).into_response(),
        None => (StatusCode::NOT_FOUND, at).into_response(),
    })
}

async fn write(
    State(service): State<Service>,
    Path(key): Path<String>,
    headers: HeaderMap,
    value: Bytes,
) -> Result<Response, Refusal> {
    let change = KvCommand::Put { key: &key, value: &value };
    let (position, outcome) = propose(&service, &change, &headers).await?;
    let status = match outcome {
        Outcome::Known => StatusCode::NO_CONTENT,
        _ => StatusCode::CREATED,
    };
    Ok((status, [(POSITION, position.to_string())]).into_response())
}

async fn delete(
    State(service): State<Service>,
    Path(key): Path<String>,
    headers: HeaderMap,
) -> Result<Response, Refusal> {
    let (position, outcome) = propose(&service, &KvCommand::Delete { key: &key }, &headers).await?;
    let status = match outcome {
        Outcome::Known => StatusCode::NO_CONTENT,
        _ => StatusCode::NOT_FOUND,
    };
    Ok((status, [(POSITION, position.to_string())]).into_response())
}

/// Proposes a change. Under the same `Idempotency-Key`, it is applied only once.
async fn propose(
    service: &Service,
    change: &KvCommand<'_>,
    headers: &HeaderMap,
) -> Result<(Position, Outcome), Refusal> {
    let (KvCommand::Put { key, .. } | KvCommand::Delete { key }) = change;
    if key.len() > KEY_MAX_BYTES {
        return Err(Refusal(StatusCode::URI_TOO_LONG, "the key is too long".into()));
    }
    let command = change.encode().map_err(Refusal::failed)?;
    let applied = match headers.get(IDEMPOTENCY_KEY) {
        Some(name) => service.node.propose_once(session(name, &command), command, TIMEOUT).await?,
        None => service.node.propose(command, TIMEOUT).await?,
    };
    match Outcome::decode(&applied.reply) {
        Some(outcome) if outcome != Outcome::Refused => Ok((applied.position, outcome)),
        _ => Err(Refusal::failed("the members did not understand the change")),
    }
}

/// Derives a session id from the name and the command, so that another change under the same name
/// has another session.
fn session(name: &HeaderValue, command: &[u8]) -> [u8; 16] {
    let hash = Sha256::new()
        .chain_update((name.len() as u64).to_be_bytes())
        .chain_update(name)
        .chain_update(command)
        .finalize();
    let mut id = [0; 16];
    id.copy_from_slice(&hash[..16]);
    id
}

/// Adds a node, if this member is the leader. The node receives the state, and gets a vote once it
/// keeps up. May be repeated when a reply was lost (RFC 9110, section 9.2.2), and to correct the
/// address of a node that has never answered.
async fn join(
    State(service): State<Service>,
    Path(id): Path<NodeId>,
    address: String,
) -> Result<StatusCode, Refusal> {
    let known = service.node.members().get(id).cloned();
    if known.is_none_or(|it| it.incarnation.is_none() && it.member.address != address.trim()) {
        service.node.add_learner(Member::new(id, address.trim()), CHANGE_TIMEOUT).await?;
    }
    match service.node.promote(id, CHANGE_TIMEOUT).await {
        Err(ChangeError::Unsuitable { why: Unsuitable::IsVoter, .. }) => {}
        promoted => drop(promoted?),
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Removes a node permanently, if this member is the leader. May be repeated like [`join`].
async fn leave(
    State(service): State<Service>,
    Path(id): Path<NodeId>,
) -> Result<StatusCode, Refusal> {
    match service.node.remove(id, CHANGE_TIMEOUT).await {
        Err(ChangeError::Removed(_)) => {}
        removed => drop(removed?),
    }
    Ok(StatusCode::NO_CONTENT)
}

async fn status(State(service): State<Service>) -> Response {
    let status = service.node.status();
    Json(json!({
        "cluster": status.cluster_id.to_string(),
        "id": status.node_id,
        "role": format!("{:?}", status.role),
        "term": status.term,
        "leader": status.leader,
        "committed": status.committed.index,
        "applied": status.applied.index,
        "snapshot": status.snapshot.map(|snapshot| snapshot.index),
        "voters": status.voters.iter().map(|member| member.id).collect::<Vec<_>>(),
        "rebuilds": status.rebuilds,
    }))
    .into_response()
}

/// Error reply to a request: status code and message.
struct Refusal(StatusCode, String);

impl Refusal {
    fn failed(why: impl Display) -> Refusal {
        Refusal(StatusCode::INTERNAL_SERVER_ERROR, why.to_string())
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        (self.0, self.1 + "\n").into_response()
    }
}

impl From<ProposeError> for Refusal {
    /// 504 means that the change may have been applied; with every other code, it was not. In both
    /// cases the client can safely repeat it under the same `Idempotency-Key`.
    fn from(error: ProposeError) -> Refusal {
        let status = match &error {
            error if error.may_have_happened() => StatusCode::GATEWAY_TIMEOUT,
            ProposeError::TooLarge { .. } => StatusCode::PAYLOAD_TOO_LARGE,
            ProposeError::Overloaded => StatusCode::TOO_MANY_REQUESTS,
            ProposeError::LowDisk => StatusCode::INSUFFICIENT_STORAGE,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        Refusal(status, error.to_string())
    }
}

impl From<ChangeError> for Refusal {
    /// 421 names the leader, which the client should ask instead. After a 504, the client must
    /// check the member list.
    fn from(error: ChangeError) -> Refusal {
        let status = match &error {
            error if error.may_have_happened() => StatusCode::GATEWAY_TIMEOUT,
            ChangeError::NotLeader { .. } => StatusCode::MISDIRECTED_REQUEST,
            ChangeError::NotNow | ChangeError::Busy | ChangeError::Behind { .. } => {
                StatusCode::SERVICE_UNAVAILABLE
            }
            _ => StatusCode::CONFLICT,
        };
        Refusal(status, error.to_string())
    }
}

impl From<ReadError> for Refusal {
    fn from(error: ReadError) -> Refusal {
        Refusal(StatusCode::SERVICE_UNAVAILABLE, error.to_string())
    }
}
