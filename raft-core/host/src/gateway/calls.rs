//! Commands and queries as JSON. They are decoded into the application's types, so the log holds
//! the same bytes as for a caller in Rust.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

use axum::Extension;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, RawQuery, State};
use axum::http::HeaderMap;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse as _, Response};
use axum::routing::{MethodRouter, get, post};
use bytes::Bytes;
use raft_core::command::codec::{self, Variants};
use raft_core::command::schema::Checksum;
use raft_core::command::{Handle, IdempotencyKey, KeyedRequest, Protocol};
use raft_core::error::{CommandError, ProposeError};
use raft_core::{Answer, Applied, ReadLevel};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::gateway::canonical::canonical;
use crate::gateway::changes::changes;
use crate::gateway::problem::{Kind, Problem};
use crate::gateway::state::Gateway;
use crate::service::{CommandOf, ReplyOf, Service};
use crate::settings::duration;
use crate::tokens::Caller;

/// Maximum length of an idempotency key, in bytes.
pub(super) const KEY_BYTES: usize = 255;

pub(crate) type Authorize<S> = Arc<dyn Fn(&Caller, &CommandOf<S>) -> bool + Send + Sync>;

/// What happens to a field of a request that its type lacks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum UnknownFields {
    Ignored,
    Denied,
}

pub(crate) struct Calls<S: Service> {
    handle: Handle<S::Protocol>,
    gateway: Arc<Gateway>,
    authorize: Authorize<S>,
    unknown_fields: UnknownFields,
    command_checksum: Checksum,
    query_variants: Variants,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Level {
    at_least: Option<String>,
    max_age: Option<String>,
}

impl<S: Service> Calls<S> {
    pub(crate) fn new(
        handle: &Handle<S::Protocol>,
        gateway: &Arc<Gateway>,
        authorize: Authorize<S>,
        unknown_fields: UnknownFields,
    ) -> Calls<S> {
        let (command_checksum, query_variants) = match handle.schema() {
            Some(_) => (Checksum::for_type::<CommandOf<S>>(), Variants::of::<S::Query>()),
            None => (Checksum::unchecked(), Variants::default()),
        };
        let (handle, gateway) = (handle.clone(), Arc::clone(gateway));
        Calls { handle, gateway, authorize, unknown_fields, command_checksum, query_variants }
    }

    /// Returns the handlers of commands, queries and changes.
    pub(crate) fn routes(self) -> [MethodRouter; 3] {
        let (for_feeds, calls) = ((self.handle.clone(), Arc::clone(&self.gateway)), Arc::new(self));
        [
            post(Self::command).with_state(Arc::clone(&calls)),
            post(Self::query).with_state(calls),
            get(changes::<S::Protocol>).with_state(for_feeds),
        ]
    }

    async fn command(
        State(calls): State<Arc<Self>>,
        Extension(caller): Extension<Caller>,
        RawQuery(parameters): RawQuery,
        headers: HeaderMap,
        body: Bytes,
    ) -> Result<Response, Problem> {
        if parameters.is_some_and(|it| !it.is_empty()) {
            return Err(Kind::BadRequest.because("the URL of a command must have no parameters"));
        }
        let command =
            calls.encode_command(&caller, &parse(&headers, &body, calls.unknown_fields)?)?;
        // The engine would let the command wait until its timeout, and give no reason.
        calls.gateway.replica.takes_writes().map_err(|why| Kind::Unavailable.because(why))?;
        let (node, timeout) = (calls.handle.node(), calls.gateway.timeout);
        let key = idempotency_key(&caller, &headers)?;
        let applied = match key {
            Some(key) => {
                let request = KeyedRequest::new(key, canonical(without_bom(&body)));
                Box::pin(node.try_propose_hashed(request, command.clone(), timeout)).await
            }
            None => Box::pin(node.propose(command.clone(), timeout)).await,
        };
        if let (Err(ProposeError::ReplyForgotten), Some(key)) = (&applied, key)
            && let Some(first) = Box::pin(node.position_of_forgotten_reply(key, timeout)).await
        {
            return Err(calls.explain(ProposeError::ReplyForgotten).at(first));
        }
        let applied = applied.map_err(|error| calls.explain(error))?;
        if applied.replayed && applied.is_same_request != Some(true) {
            calls.check_repetition(&applied, &command).await?;
        }
        respond(&applied.answer::<ReplyOf<S>>().map_err(CommandError::from)?, Kind::UnreadableReply)
    }

    async fn query(
        State(calls): State<Arc<Self>>,
        level: Result<Query<Level>, QueryRejection>,
        headers: HeaderMap,
        body: Bytes,
    ) -> Result<Response, Problem> {
        let query = calls.encode_query(&parse(&headers, &body, calls.unknown_fields)?)?;
        let Query(level) = level.map_err(|error| Kind::BadRequest.because(error.body_text()))?;
        let level = level.resolve(&calls.gateway).await?;
        let found =
            Box::pin(calls.handle.node().query(query, level, calls.gateway.timeout)).await?;
        let value = codec::decode::<S::Found>(&found.value);
        let value = value.map_err(|error| {
            Kind::QueryFailed.because(format!(
                "failed to decode the answer, which is a bug in the service: {error}"
            ))
        })?;
        respond(&Answer { position: found.position, value }, Kind::QueryFailed)
    }

    /// Calls members by their names, as `status` does.
    fn explain(&self, error: ProposeError) -> Problem {
        let ProposeError::VersionNotReadable { version, by } = error else {
            return CommandError::from(error).into();
        };
        let members = self.handle.node().members();
        let name = |id| members.get(id).map_or_else(|| id.to_string(), |it| it.member.name.clone());
        let mut names = Vec::from_iter(by.into_iter().map(name));
        names.sort();
        Kind::Unavailable.because(format!(
            "{} cannot read commands of version {version} yet; upgrade them first",
            names.join(", ")
        ))
    }

    fn encode_command(
        &self,
        caller: &Caller,
        command: &CommandOf<S>,
    ) -> Result<raft_core::Command, Problem> {
        match (self.authorize)(caller, command) {
            true => Ok(self.handle.encode(command)?),
            false => Err(Kind::Forbidden
                .because("this caller may not send this command; ask the operator for access")),
        }
    }

    fn encode_query(&self, query: &S::Query) -> Result<Vec<u8>, Problem> {
        let bytes = self.query_variants.encode(query);
        let bytes = bytes.map_err(|error| {
            Kind::Unprocessable.because(format!("failed to encode the query: {error}"))
        })?;
        let checked = codec::within_limits(|| drop(codec::decode::<S::Query>(&bytes)));
        checked
            .map(|()| bytes)
            .ok_or_else(|| Kind::BadRequest.because("the query is nested too deeply"))
    }

    /// Judges a repeated key whose hash is unknown or differs. While the log has the first command,
    /// the commands decide, because two texts can mean the same.
    async fn check_repetition(
        &self,
        replay: &Applied,
        again: &raft_core::Command,
    ) -> Result<(), Problem> {
        let (node, timeout) = (self.handle.node(), self.gateway.timeout);
        let at = replay.position;
        let reached = node.wait_for_read(ReadLevel::AtLeast(at), timeout).await;
        reached.map_err(|error| Kind::OutcomeUnknown.because(error))?;
        let first = node.command_at(at, timeout).await.filter(|first| !first.is_void());
        let is_same_command = first.and_then(|first| {
            if first.payload == again.payload {
                return Some(true);
            }
            let first = self.identity(first.version, &first.payload)?;
            Some(Some(first) == self.identity(again.version, &again.payload))
        });
        if is_same_command.or(replay.is_same_request) == Some(false) {
            let detail = "a different request was applied under this Idempotency-Key, at \
                          `position`. If this was meant as its retry, the command has already \
                          happened, so do not repeat it under another key";
            return Err(Kind::KeyReused.because(detail).at(at));
        }
        // No typed reply is empty.
        if replay.reply.is_empty() {
            return Err(self.explain(ProposeError::ReplyForgotten).at(at));
        }
        Ok(())
    }

    /// Returns what equal commands have in common, even if hash maps or an earlier release give
    /// them other bytes. The first part tells lists from sets, and the second compares texts.
    fn identity(&self, version: u32, payload: &[u8]) -> Option<(u64, u64)> {
        let command = S::Protocol::read_command(version, payload).ok()?;
        let json = serde_json::to_value(&command).unwrap_or_default();
        Some((self.command_checksum.of(&codec::encode(&command).ok()?), unordered_hash(&json)))
    }
}

impl Level {
    async fn resolve(self, gateway: &Gateway) -> Result<ReadLevel, Problem> {
        match (self.at_least, self.max_age) {
            (None, None) => Ok(ReadLevel::Linearizable),
            (Some(text), None) => gateway.reach("at_least", &text).await.map(ReadLevel::AtLeast),
            (None, Some(text)) => match duration(&text) {
                Ok(max_age) => Ok(ReadLevel::Stale { max_age }),
                Err(why) => Err(Kind::BadRequest.because(format!("`max_age`: {why}"))),
            },
            _ => Err(Kind::BadRequest.because("give `at_least` or `max_age`, but not both")),
        }
    }
}

/// Hashes JSON without regard to the order within objects and arrays.
fn unordered_hash(json: &Value) -> u64 {
    let hasher = BuildHasherDefault::<DefaultHasher>::new();
    let add = |sum: u64, (name, part): (&str, &Value)| {
        sum.wrapping_add(hasher.hash_one((name, unordered_hash(part))))
    };
    match json {
        Value::Array(parts) => parts.iter().map(|part| ("", part)).fold(0, add),
        Value::Object(parts) => parts.iter().map(|(name, part)| (&**name, part)).fold(1, add),
        plain => hasher.hash_one(plain),
    }
}

/// Returns the key of a request. It includes the caller's name, so that callers share no replies.
fn idempotency_key(
    caller: &Caller,
    headers: &HeaderMap,
) -> Result<Option<IdempotencyKey>, Problem> {
    let Some(key) = headers.get("idempotency-key") else { return Ok(None) };
    let ([b'"', key @ .., b'"'] | key) = key.as_bytes().trim_ascii();
    if !(1..=KEY_BYTES).contains(&key.len()) {
        return Err(Kind::BadRequest.because("the Idempotency-Key header must have 1 to 255 bytes"));
    }
    Ok(Some([b"http", caller.name().as_bytes(), key].join(&0)[..].into()))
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
    if body.starts_with(b"\xff\xfe") || body.starts_with(b"\xfe\xff") {
        return Err(Kind::BadRequest.because("the body is in UTF-16; send it in UTF-8"));
    }
    let mut json = serde_json::Deserializer::from_slice(without_bom(body));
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
    if let Some(field) = unknown {
        return Err(Kind::BadRequest.because(format!(
            "unknown field `{field:.200}`; check its spelling, or send it once all nodes run a \
             release that has it"
        )));
    }
    json.end().map(|()| value).map_err(|error| Kind::BadRequest.because(error))
}

fn without_bom(body: &[u8]) -> &[u8] {
    body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body)
}

fn respond(answer: &Answer<impl Serialize>, failure: Kind) -> Result<Response, Problem> {
    let mut body = format!(r#"{{"position":"{}","value":"#, answer.position).into_bytes();
    serde_json::to_writer(&mut body, &answer.value).map_err(|error| {
        failure.because(format!("failed to write the result as JSON: {error}")).at(answer.position)
    })?;
    body.extend_from_slice(b"}\n");
    Ok(([(CONTENT_TYPE, "application/json")], body).into_response())
}
