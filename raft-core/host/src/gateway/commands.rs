//! Proposes a caller's command, and applies it once if the request has an idempotency key.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::time::Duration;

use axum::http::HeaderMap;
use raft_core::command::{IdempotencyKey, KeyedRequest, Protocol, codec};
use raft_core::error::{CommandError, ProposeError};
use raft_core::{Applied, Command, Node, Position, ReadLevel};
use serde_json::Value;

use crate::gateway::answered::Answered;
use crate::gateway::backend::Backend;
use crate::gateway::exchange::Exchange;
use crate::gateway::problem::{Kind, Problem};
use crate::service::{CommandOf, ReplyOf, Service};
use crate::tokens::Caller;

/// Maximum length of an idempotency key, in bytes.
pub(super) const KEY_BYTES: usize = 255;

/// Age from which a key gives way to new ones, unless the cluster has other limits.
const SHORTEST_KEY_LIFE: Duration = Duration::from_mins(5);

impl<S: Service> Backend<S> {
    pub(super) async fn propose(
        &self,
        exchange: &Exchange,
        command: &CommandOf<S>,
        request: Option<KeyedRequest>,
        is_whole_request: bool,
    ) -> Result<Answered<ReplyOf<S>>, Problem> {
        let gateway = &exchange.gateway;
        let command = self.encode_command(exchange, command)?;
        // The engine would let the command wait until its timeout, and give no reason.
        gateway.replica.takes_writes().map_err(|why| Kind::Unavailable.because(why))?;
        let node = &gateway.replica.node;
        let applied = match request {
            Some(request) => Box::pin(propose_once(exchange, request, command.clone())).await?,
            None => Box::pin(node.propose(command.clone(), gateway.timeout))
                .await
                .map_err(|error| explain(node, error))?,
        };
        exchange.progress().position = Some(applied.position);
        // On an application's route, two different requests can begin with the same command.
        if applied.is_same_request == Some(false) && !is_whole_request {
            return Err(key_reused(applied.position));
        }
        if applied.replayed && applied.is_same_request != Some(true) {
            self.check_repetition(&applied, &command, gateway.timeout).await?;
        }
        let answer = applied.answer().map_err(CommandError::from)?;
        Ok(Answered { replayed: applied.replayed, is_reply: true, ..answer.into() })
    }

    /// Judges a repeated key whose hash is unknown or differs. While the log has the first command,
    /// the commands decide, because two texts can mean the same.
    async fn check_repetition(
        &self,
        replay: &Applied,
        again: &Command,
        timeout: Duration,
    ) -> Result<(), Problem> {
        let node = self.node.node();
        let at = replay.position;
        let reached = node.wait_for_read(ReadLevel::AtLeast(at), timeout).await;
        reached.map_err(|error| Kind::OutcomeUnknown.because(error))?;
        let first = node.internal().command_at(at, timeout).await.filter(|first| !first.is_void());
        let is_same_command = first.and_then(|first| {
            if first.payload == again.payload {
                return Some(true);
            }
            let first = self.identity(first.version, &first.payload)?;
            Some(Some(first) == self.identity(again.version, &again.payload))
        });
        if is_same_command.or(replay.is_same_request) == Some(false) {
            return Err(key_reused(at));
        }
        // No typed reply is empty.
        if replay.reply.is_empty() {
            return Err(explain(node, ProposeError::ReplyForgotten).at(at));
        }
        Ok(())
    }

    /// Returns what equal commands have in common, even if hash maps or an earlier release give
    /// them other bytes. The first part tells lists from sets, and the second compares texts.
    fn identity(&self, version: u32, payload: &[u8]) -> Option<(u64, u64)> {
        let command = S::Protocol::decode_command(version, payload).ok()?;
        let json = serde_json::to_value(&command).unwrap_or_default();
        Some((self.command_checksum.of(&codec::encode(&command).ok()?), unordered_hash(&json)))
    }
}

async fn propose_once(
    Exchange { gateway, caller, .. }: &Exchange,
    request: KeyedRequest,
    command: Command,
) -> Result<Applied, Problem> {
    let node = &gateway.replica.node;
    let timeout = gateway.timeout;
    let life = node.key_limits().map_or(SHORTEST_KEY_LIFE, |limits| limits.keep_for);
    let counted = gateway.quotas.count_key(caller, life);
    // A retry needs no room, and must not be put off until its key has expired.
    if let Err(pause) = counted
        && !Box::pin(is_known(node, request.key, command.clone(), timeout)).await?
    {
        return Err(gateway.quotas.refuse_key(life, pause));
    }
    let applied = node.internal().try_propose_hashed(request, command, timeout).await;
    let may_be_new = match &applied {
        Ok(applied) => !applied.replayed,
        Err(ProposeError::ReplyForgotten | ProposeError::ReplyNotKept { .. }) => false,
        Err(error) => error.may_have_happened(),
    };
    if counted.is_ok() && !may_be_new {
        gateway.quotas.refund_key(caller);
    }
    if let Err(ProposeError::ReplyForgotten) = applied
        && let Some(first) = Box::pin(node.position_of_forgotten_reply(request.key, timeout)).await
    {
        return Err(explain(node, ProposeError::ReplyForgotten).at(first));
    }
    applied.map_err(|error| explain(node, error))
}

/// Asks the cluster whether it has a key. To the engine, a key is a session with one command, and
/// resuming a session never creates it.
async fn is_known(
    node: &Node,
    key: IdempotencyKey,
    command: Command,
    timeout: Duration,
) -> Result<bool, Problem> {
    match node.resume_session(key.session_id(), 1).propose(command, timeout).await {
        Ok(_) | Err(ProposeError::ReplyForgotten) => Ok(true),
        Err(ProposeError::SessionExpired { .. }) => Ok(false),
        Err(error) => Err(explain(node, error)),
    }
}

fn key_reused(first: Position) -> Problem {
    let detail = "a different request was applied under this Idempotency-Key, at \
                  `position`. If this was meant as its retry, the command has already \
                  happened, so do not repeat it under another key";
    Kind::KeyReused.because(detail).at(first)
}

/// Calls members by their names, as `status` does.
fn explain(node: &Node, error: ProposeError) -> Problem {
    let ProposeError::VersionNotReadable { version, by } = error else {
        return CommandError::from(error).into();
    };
    let members = node.members();
    let name = |id| members.get(id).map_or_else(|| id.to_string(), |it| it.member.name.clone());
    let mut names = Vec::from_iter(by.into_iter().map(name));
    names.sort();
    Kind::Unavailable.because(format!(
        "{} cannot read commands of version {version} yet; upgrade them first",
        names.join(", ")
    ))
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

/// Returns the key of the `nth` command of a request, from 1. It includes the caller's name, so
/// that callers share no replies. No header has a zero byte, so the keys of later commands are
/// unlike any first one.
pub(super) fn idempotency_key(
    caller: &Caller,
    headers: &HeaderMap,
    nth: u32,
) -> Result<Option<IdempotencyKey>, Problem> {
    let Some(key) = headers.get("idempotency-key") else { return Ok(None) };
    let ([b'"', key @ .., b'"'] | key) = key.as_bytes().trim_ascii();
    if !(1..=KEY_BYTES).contains(&key.len()) {
        return Err(Kind::BadRequest.because("the Idempotency-Key header must have 1 to 255 bytes"));
    }
    let mut key = [b"http", caller.name().as_bytes(), key].join(&0);
    if nth > 1 {
        key.extend(format!("\0{nth}").bytes());
    }
    Ok(Some(key[..].into()))
}
