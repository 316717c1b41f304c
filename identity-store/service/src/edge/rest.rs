//! Handlers of the user-facing routes. They parse the request, call the `Api` and return its
//! result, without logic of their own.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use axum::Json;
use axum::extract::{ConnectInfo, FromRequestParts, State};
use axum::http::request::Parts;
use prost::Message as _;
use serde::Deserialize;
use telegraph_proto::account::Username;
use telegraph_proto::rest;

use crate::api::authentication::AuthenticatedUser;
use crate::api::directory::MAX_USERS;
use crate::api::error::ApiError;
use crate::api::sessions::Login;
use crate::edge::convert;
use crate::edge::extract::{BearerToken, JsonBody, Key, PathParams, QueryParams, parse};
use crate::edge::language::Language;
use crate::edge::problem::{Failure, ProblemKind};
use crate::edge::state::Edge;

/// Result of a handler. A success is sent as `{"message": …, "status": 200}`.
pub(super) type HandlerResult<T> = Result<Json<rest::Reply<T>>, Failure>;

pub(super) fn success<T>(message: T) -> HandlerResult<T> {
    Ok(Json(rest::Reply { message, status: 200 }))
}

/// Caller with a live session. As an extractor, it authenticates the caller before path, query and
/// body are parsed.
#[derive(Debug)]
pub(super) struct Authenticated(AuthenticatedUser);

impl FromRequestParts<Edge> for Authenticated {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, edge: &Edge) -> Result<Self, Failure> {
        let BearerToken(token) = BearerToken::from_request_parts(parts, edge).await?;
        Ok(Self(edge.api.authenticate(token).await?))
    }
}

pub(super) type RemoteAddress = ConnectInfo<SocketAddr>;

pub(super) async fn register(
    State(edge): State<Edge>,
    ConnectInfo(from): RemoteAddress,
    JsonBody(request): JsonBody<rest::RegisterRequest>,
) -> HandlerResult<rest::Registered> {
    let account_id = edge.api.register(convert::registration(request)?, from.ip()).await?;
    success(rest::Registered { account_id: account_id.to_string() })
}

/// Reply to `POST /login`. The released `rest::LoggedIn` takes no further field.
#[derive(serde::Serialize)]
pub(super) struct Admitted {
    #[serde(flatten)]
    logged_in: rest::LoggedIn,
    handovers: rest::Base64,
}

pub(super) async fn login(
    State(edge): State<Edge>,
    language: Language,
    ConnectInfo(from): RemoteAddress,
    Key(key): Key,
    body: Result<JsonBody<rest::LoginRequest>, Failure>,
) -> HandlerResult<Admitted> {
    let JsonBody(request) = body.map_err(explain_login)?;
    let secret = &request.password.0;
    let is_derived = secret.len() == 64 && secret.bytes().all(|it| it.is_ascii_hexdigit());
    let login = convert::login(request, from.ip(), key).map_err(explain_login)?;
    // Another client may have registered any text as its secret, so every one is tried.
    admit(&edge, language, login)
        .await
        .map_err(|it| if is_derived { it } else { explain_login(it) })
}

/// Tells somebody who calls `/login` by hand what it takes. This reveals nothing of the account.
fn explain_login(mut failure: Failure) -> Failure {
    const ADVICE: &str = "the field `password` takes a secret that is derived from the password, \
        never the password itself; `telegraph rest-body login` prints the whole body";
    match failure.kind {
        ProblemKind::WrongCredentials => failure.detail = ADVICE.into(),
        ProblemKind::Malformed => failure.detail += &format!("; note that {ADVICE}"),
        _ => {}
    }
    failure
}

pub(super) async fn resume(
    State(edge): State<Edge>,
    language: Language,
    ConnectInfo(from): RemoteAddress,
    Key(key): Key,
    BearerToken(token): BearerToken,
    JsonBody(request): JsonBody<rest::LoginRequest>,
) -> HandlerResult<Admitted> {
    let resumes = Some(token.ok_or(ApiError::Unauthenticated)?);
    admit(&edge, language, Login { resumes, ..convert::login(request, from.ip(), key)? }).await
}

async fn admit(edge: &Edge, language: Language, login: Login) -> HandlerResult<Admitted> {
    let new_session = edge.api.login(login).await?;
    let text = language.choose("logged in", "Login exitoso");
    let handovers = edge.api.reader.handovers(&new_session.account.account_id);
    let handovers = rest::Base64(handovers.map_err(ApiError::from)?.encode_to_vec());
    success(Admitted {
        logged_in: convert::logged_in(text, new_session, &edge.api.reader),
        handovers,
    })
}

pub(super) async fn logout(
    State(edge): State<Edge>,
    language: Language,
    Authenticated(user): Authenticated,
) -> HandlerResult<&'static str> {
    edge.api.logout(&user).await?;
    success(language.choose("logged out", "sesión cerrada"))
}

pub(super) async fn user(
    State(edge): State<Edge>,
    Authenticated(_): Authenticated,
    PathParams(username): PathParams<String>,
) -> HandlerResult<rest::Peer> {
    let account = edge.api.look_up(&parse("username", &username)?)?;
    success(convert::peer(&account, &edge.api.reader))
}

pub(super) async fn account_by_id(
    State(edge): State<Edge>,
    Authenticated(_): Authenticated,
    PathParams(account_id): PathParams<String>,
) -> HandlerResult<rest::Peer> {
    let account = edge.api.look_up_id(&parse("account_id", &account_id)?)?;
    success(convert::peer(&account, &edge.api.reader))
}

/// Query of `GET /peers`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct PageQuery {
    after: Option<String>,
    limit: Option<usize>,
}

pub(super) async fn peers(
    State(edge): State<Edge>,
    Authenticated(_): Authenticated,
    QueryParams(page): QueryParams<PageQuery>,
) -> HandlerResult<rest::Peers> {
    let after = page.after.map(|after| parse::<Username>("after", &after)).transpose()?;
    let limit = page.limit.unwrap_or(MAX_USERS);
    if !(1..=MAX_USERS).contains(&limit) {
        return Err(Failure::new(
            ProblemKind::Malformed,
            format!("limit: must be from 1 to {MAX_USERS}"),
        ));
    }
    let (accounts, more) = edge.api.online(after.as_ref(), limit)?;
    let next = accounts.last().filter(|_| more).map(|last| last.username.to_string());
    let peers = accounts.iter().map(|a| convert::peer(a, &edge.api.reader)).collect();
    success(rest::Peers { peers, next })
}

/// Reply to `POST /heartbeat`. The released `rest::Heartbeat` takes no further field.
#[derive(serde::Serialize)]
pub(super) struct Renewed {
    #[serde(flatten)]
    heartbeat: rest::Heartbeat,
    revision: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    keys: Option<rest::KeyNews>,
}

pub(super) async fn heartbeat(
    State(edge): State<Edge>,
    language: Language,
    Authenticated(user): Authenticated,
    JsonBody(request): JsonBody<rest::HeartbeatRequest>,
) -> HandlerResult<Renewed> {
    if request.watch.len() > MAX_USERS {
        return Err(Failure::new(
            ProblemKind::Malformed,
            format!("watch: must have at most {MAX_USERS} names"),
        ));
    }
    // Removes duplicate names.
    let watch: Result<BTreeSet<Username>, Failure> =
        request.watch.iter().map(|name| parse("watch", name)).collect();
    let username = parse("username", &request.username)?;
    let revision =
        edge.api.node.internal().reaches_leader().then(|| edge.api.reader.position().index);
    let found = edge.api.heartbeat(&user, &username, &watch?)?;
    edge.api.extend_session(&user).await;
    let lease_ms = u64::try_from(edge.api.presence.lease().as_millis()).unwrap_or(u64::MAX);
    let heartbeat = rest::Heartbeat {
        text: language.choose("heartbeat received", "heartbeat recibido").into(),
        lease_ms,
        // The lease outlasts two lost heartbeats, if the client repeats them early.
        interval_ms: (lease_ms / 3).max(1),
        watched: found.iter().map(|a| convert::peer(a, &edge.api.reader)).collect(),
        address_sequence: Some(user.owner.address_sequence),
    };
    success(Renewed { heartbeat, revision, keys: edge.api.key_news() })
}

pub(super) async fn leave(
    State(edge): State<Edge>,
    language: Language,
    Authenticated(user): Authenticated,
) -> HandlerResult<&'static str> {
    edge.api.leave(&user).await?;
    // A hidden client repeats this instead of heartbeats.
    edge.api.extend_session(&user).await;
    success(language.choose("gone", "desconectado"))
}

pub(super) async fn reconnect(
    State(edge): State<Edge>,
    language: Language,
    Authenticated(user): Authenticated,
    PathParams((ip, username)): PathParams<(String, String)>,
    JsonBody(request): JsonBody<rest::ReconnectRequest>,
) -> HandlerResult<&'static str> {
    let username = parse("username", &username)?;
    let address = convert::address(&ip, request.port, &request.address_statement)?;
    edge.api.reconnect(&user, &username, address).await?;
    success(language.choose("address announced", "IP actualizada exitosamente"))
}

pub(super) async fn account(
    State(edge): State<Edge>,
    Authenticated(user): Authenticated,
) -> HandlerResult<rest::OwnAccount> {
    let account = edge.api.own_account(&user).await?;
    success(convert::own_account(&account, &edge.api.reader))
}

pub(super) async fn change_password(
    State(edge): State<Edge>,
    language: Language,
    ConnectInfo(from): RemoteAddress,
    Authenticated(user): Authenticated,
    JsonBody(request): JsonBody<rest::PasswordRequest>,
) -> HandlerResult<&'static str> {
    let change = convert::password_change(request)?;
    edge.api.change_password(&user, change, from.ip()).await?;
    success(language.choose("password changed", "contraseña cambiada"))
}

pub(super) async fn recovery_key(
    State(edge): State<Edge>,
    ConnectInfo(from): RemoteAddress,
    JsonBody(request): JsonBody<rest::RecoveryKeyRequest>,
) -> HandlerResult<rest::RecoveryKey> {
    let username = parse("username", &request.username)?;
    let account = edge.api.account_to_recover(&username, &request.proof, from.ip()).await?;
    success(rest::RecoveryKey {
        sole_device_id: account.sole_device().map(|it| it.to_string()),
        sealed_by_recovery_code: rest::Base64(account.sealed_keys.by_recovery_code),
        sequence: account.sequence,
        credential_version: account.credential_version,
    })
}

pub(super) async fn recover(
    State(edge): State<Edge>,
    language: Language,
    ConnectInfo(from): RemoteAddress,
    JsonBody(request): JsonBody<rest::RecoveryRequest>,
) -> HandlerResult<&'static str> {
    edge.api.recover(convert::recovery(request)?, from.ip()).await?;
    success(language.choose("account recovered", "cuenta recuperada"))
}

pub(super) async fn delete_account(
    State(edge): State<Edge>,
    language: Language,
    ConnectInfo(from): RemoteAddress,
    token: BearerToken,
    body: Result<JsonBody<rest::DeleteRequest>, Failure>,
) -> HandlerResult<&'static str> {
    delete(&edge, language, from, token, body.map(|JsonBody(it)| (it.password, None, it.statement)))
        .await
}

/// Deletes an account. `body` has the password, any proof of the code, and the statement.
pub(super) async fn delete(
    edge: &Edge,
    language: Language,
    from: SocketAddr,
    BearerToken(token): BearerToken,
    body: Result<(rest::Secret, Option<rest::Secret>, rest::Base64), Failure>,
) -> HandlerResult<&'static str> {
    let user = edge.api.authenticate(token).await;
    let parsed = body.and_then(|(password, proof, statement)| {
        let password = convert::password("password", password)?;
        Ok((password, proof, convert::statement("statement", &statement)?))
    });
    let (password, proof, statement) = match parsed {
        Ok(parsed) => parsed,
        // As at all routes, a missing session comes before a malformed body.
        Err(failure) => return Err(user.err().map_or(failure, Failure::from)),
    };
    edge.api.delete_account(user, password, proof, statement, from.ip()).await?;
    success(language.choose("account deleted", "cuenta eliminada"))
}

pub(super) async fn relays(
    State(edge): State<Edge>,
    ConnectInfo(from): RemoteAddress,
    Authenticated(user): Authenticated,
) -> HandlerResult<rest::Relays> {
    let mut reply = rest::Relays::default();
    // The address of a gateway that all callers share says nothing about this caller's router.
    let caller = edge.api.caller_limits.caller(from.ip());
    reply.seen_ip = caller.is_limited.then_some(caller.address);
    if let Some((relays, pass)) = edge.api.issue_pass(&user)? {
        reply.public_key = rest::Base64(relays.key.public_key().as_bytes().to_vec());
        (reply.addresses, reply.pass) = (relays.addresses, rest::Base64(pass));
    }
    success(reply)
}

pub(super) async fn sessions(
    State(edge): State<Edge>,
    Authenticated(user): Authenticated,
) -> HandlerResult<Vec<rest::Session>> {
    let sessions = edge.api.sessions(&user).await?;
    success(sessions.iter().map(|session| convert::session(session, &user)).collect())
}

pub(super) async fn revoke(
    State(edge): State<Edge>,
    language: Language,
    Authenticated(user): Authenticated,
    PathParams(session_id): PathParams<String>,
) -> HandlerResult<&'static str> {
    edge.api.revoke(&user, convert::session_id(&session_id)?).await?;
    success(language.choose("session ended", "sesión terminada"))
}

pub(super) async fn revoke_others(
    State(edge): State<Edge>,
    language: Language,
    Authenticated(user): Authenticated,
) -> HandlerResult<&'static str> {
    edge.api.revoke_others(&user).await?;
    success(language.choose("the other sessions ended", "las demás sesiones terminaron"))
}
