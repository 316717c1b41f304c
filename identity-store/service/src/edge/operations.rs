//! Operational routes: liveness, readiness, metrics, cluster information and the OpenAPI document.

use std::sync::{Arc, PoisonError};
use std::time::{Duration, Instant};

use axum::Extension;
use axum::extract::{RawQuery, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use raft_core_base::metrics::{Family, Page};
use raft_core_ops::internal::admin::status;
use raft_core_ops::internal::cli::output::check_line;
use raft_core_ops::internal::http::connection::{Connection, Purpose};
use telegraph_proto::admin::Check;
use telegraph_proto::rest;
use tokio::time::{sleep, timeout};

use crate::api::error::ApiError;

use crate::config::RegistrationPolicy;
use crate::config::program::PROGRAM;
use crate::edge::language::Language;
use crate::edge::problem::{Failure, ProblemKind};
use crate::edge::rest::{HandlerResult, success};
use crate::edge::state::Edge;
use crate::storage::data_dir;
use crate::telemetry;

/// Pause between two looks at the state of a manager that is not ready.
const READY_PAUSE: Duration = Duration::from_millis(50);

pub(super) async fn livez(language: Language) -> HandlerResult<&'static str> {
    success(language.choose("alive", "vivo"))
}

pub(super) async fn readyz(
    State(edge): State<Edge>,
    language: Language,
    RawQuery(query): RawQuery,
) -> Response {
    let query = query.unwrap_or_default();
    let has = |name| query.split('&').any(|part| part.split('=').next() == Some(name));
    // Beyond the places, a request is answered at once.
    if has("sync")
        && let Ok(_place) = edge.readiness_places.try_acquire()
    {
        // After the time limit, the answer says what is missing.
        let _ = timeout(edge.api.deadline, wait_until(&edge, is_ready)).await;
    }
    let checks = with_hold(&edge);
    let lines = Vec::from_iter(checks.iter().map(check_line));
    if !checks.iter().all(|check| check.is_met) {
        return Failure::new(ProblemKind::NoLeader, lines.join("; ")).into_response();
    }
    match has("verbose") {
        true => text("text/plain; charset=utf-8", lines.join("\n") + "\n"),
        false => success(language.choose("ready", "listo")).into_response(),
    }
}

/// Waits until this manager passes its checks or stops. The hold after a restore does not count,
/// because operators start the other managers only after this one.
pub(crate) async fn wait_until_ready(edge: &Edge) {
    wait_until(edge, |edge| edge.life.checks().iter().all(|check| check.is_met)).await;
}

async fn wait_until(edge: &Edge, holds: fn(&Edge) -> bool) {
    while !holds(edge) && !edge.is_stopping() {
        sleep(READY_PAUSE).await;
    }
}

/// Returns the conditions under which clients should use this manager.
fn with_hold(edge: &Edge) -> Vec<Check> {
    edge.life
        .checks()
        .into_iter()
        .chain(status::wait_after_start(&edge.api.node, PROGRAM))
        .collect()
}

/// Time for which a rendered metrics page is reused. A client that requests thousands of pages and
/// reads none can therefore occupy only the memory of those rendered within the idle timeout of its
/// connection.
const PAGE_LIFETIME: Duration = Duration::from_millis(250);

/// Returns `true` if this manager is ready, as reported by gRPC health checks.
pub(crate) fn is_ready(edge: &Edge) -> bool {
    with_hold(edge).iter().all(|check| check.is_met)
}

/// Reply to `GET /cluster`. The released `rest::Cluster` takes no further field.
#[derive(serde::Serialize)]
pub(super) struct Described {
    #[serde(flatten)]
    cluster: rest::Cluster,
    registration: &'static str,
    key_log: bool,
    published: bool,
    roster: rest::Base64,
}

pub(super) async fn cluster(
    State(edge): State<Edge>,
    Extension(connection): Extension<Arc<Connection>>,
) -> HandlerResult<Described> {
    let shows_version =
        edge.limits.operations.is_none() || connection.purpose == Purpose::Operations;
    let status = edge.api.node.status();
    let formed = !status.voters.is_empty();
    let members = if formed { &status.voters } else { &edge.members };
    // Clients sign for the cluster's id and keep it, so they must not get one that will change.
    if members.is_empty() {
        let detail = "this manager does not belong to a cluster yet";
        return Err(Failure::new(ProblemKind::NoLeader, detail));
    }
    let cluster = rest::Cluster {
        // Clients sign for this id, because it stays the same when the managers are restored from a
        // backup.
        cluster_id: edge.api.node.lineage_id().to_string(),
        node_id: status.node_id,
        leader: status.leader.filter(|_| edge.api.node.internal().reaches_leader()).unwrap_or(0),
        voters: u32::try_from(members.len()).unwrap_or(u32::MAX),
        managers: edge.api.addresses_for_clients(members),
        version: if shows_version { raft_core::metric::build() } else { "" }.into(),
        instance_id: edge.api.node.cluster_id().to_string(),
        authorities: edge.api.authorities(),
    };
    let registration = match edge.api.registration {
        RegistrationPolicy::Open => "open",
        RegistrationPolicy::Invite => "invite",
        RegistrationPolicy::Closed => "closed",
    };
    let roster =
        rest::Base64(edge.api.reader.roster().map_err(ApiError::from)?.unwrap_or_default());
    let (key_log, published) = (edge.api.has_key_log()?, !edge.api.client_addresses.is_empty());
    success(Described { cluster, registration, key_log, published, roster })
}

pub(super) async fn metrics(State(edge): State<Edge>) -> Result<Response, Failure> {
    let mut page = edge.metrics_page.lock().unwrap_or_else(PoisonError::into_inner);
    let fresh = page.as_ref().filter(|(made, _)| made.elapsed() < PAGE_LIFETIME);
    let text = match fresh {
        Some((_, text)) => text.clone(),
        None => Bytes::from(render(&edge)?),
    };
    if fresh.is_none() {
        *page = Some((Instant::now(), text.clone()));
    }
    Ok(shared_body("text/plain; version=0.0.4; charset=utf-8", text))
}

/// Returns all metrics in the text format of Prometheus.
pub(crate) fn render(edge: &Edge) -> Result<String, ApiError> {
    Ok(edge.life.node_metrics() + &own_metrics(edge)?.finish())
}

/// Returns all metrics as values.
pub(crate) fn families(edge: &Edge) -> Result<Vec<Family>, ApiError> {
    Ok([edge.life.node_metric_families(), own_metrics(edge)?.into_families()].concat())
}

fn own_metrics(edge: &Edge) -> Result<Page, ApiError> {
    let api = &edge.api;
    let mut page = Page::new("telegraph_");
    let name = format!("name=\"{}\"", api.node.internal().own_member().name);
    page.gauge("manager_info", &name, "1, with the name of the manager.", 1);
    let votes = api.node.members().is_voter(api.node.status().node_id);
    page.gauge("manager_votes", "", "1 if this manager has a vote.", u64::from(votes));
    edge.life.backups.expose(&api.node, &mut page);
    let scheduled = edge.metrics.last_backup.get().max(edge.life.backups.newest());
    if let Some(newest) = data_dir::noted_backup(&edge.life.data_dir).max(scheduled) {
        edge.metrics.last_backup.set(newest);
    }
    edge.metrics.expose(&mut page);
    let (counts, size) = (api.reader.counts()?, api.reader.size()?);
    let limits = &edge.limits;
    let (connections, requests) = (limits.connections.counts(), limits.requests.counts());
    let (hashes, suppressed) = (api.passwords.counts(), telemetry::SUPPRESSED.get());
    for (name, help, value) in [
        ("accounts", "Accounts.", counts.accounts),
        ("accounts_online", "Accounts that are online.", counts.online),
        ("sessions", "Stored sessions, including ended ones.", counts.sessions),
        ("view_rebuilds", "Rebuilds of the account database since startup.", api.reader.rebuilds()),
        ("view_disk_bytes", "Size of the account database on disk.", size.disk_bytes),
        ("view_live_bytes", "Size of the live data in the account database.", size.live_bytes),
        ("connections", "Open client connections.", connections.taken as u64),
        ("requests", "Requests in flight.", requests.taken as u64),
        (
            "passwords_queued",
            "Password hashes waiting or running.",
            (hashes.in_use + hashes.waiting) as u64,
        ),
        ("passwords_networks", "Networks with queued password hashes.", hashes.networks as u64),
    ] {
        page.gauge(name, "", help, value);
    }
    for (name, help, value) in [
        (
            "connections_displaced_total",
            "Idle connections evicted at the connection limit.",
            connections.displaced,
        ),
        (
            "connections_refused_total",
            "Connections refused at the limit, except for health checks.",
            connections.refused,
        ),
        (
            "requests_displaced_total",
            "Requests of slow clients evicted at the request limit.",
            requests.displaced,
        ),
        ("requests_shed_total", "Requests refused due to overload.", requests.refused),
        ("passwords_shed_total", "Password hashes refused due to overload.", hashes.refused),
        ("log_lines_suppressed_total", "Repeated lines left out of the log.", suppressed),
    ] {
        page.counter(name, "", help, value);
    }
    expose_trust(edge, &mut page)?;
    Ok(page)
}

fn expose_trust(edge: &Edge, page: &mut Page) -> Result<(), ApiError> {
    let (log, roster) =
        (edge.api.reader.key_log(0, 0)?.unwrap_or_default(), edge.api.roster_health());
    let has_diverged = edge.api.notary.standing().has_diverged;
    for (name, help, value) in [
        ("upgrade_finished", "1 if the key log has all accounts.", log.is_filled.into()),
        ("key_log_entries", "Entries of the key log.", log.size),
        (
            "key_log_diverged",
            "1 if the key log contradicts what this manager signed earlier.",
            has_diverged.into(),
        ),
        ("roster_managers", "Managers on the roster; 0 without one.", roster.size as u64),
        (
            "roster_confirming",
            "1 if this manager is a voter on the roster and confirms keys.",
            roster.confirms.into(),
        ),
        ("roster_outdated", "1 if a new roster is needed.", roster.outdated.is_some().into()),
    ] {
        page.gauge(name, "", help, value);
    }
    Ok(())
}

pub(super) async fn openapi(State(edge): State<Edge>) -> Response {
    shared_body("application/json", edge.document.clone())
}

/// Creates a response whose bytes are shared with all others, however slowly clients read them.
fn shared_body(kind: &'static str, body: Bytes) -> Response {
    ([(header::CONTENT_TYPE, kind)], body).into_response()
}

fn text(kind: &'static str, body: String) -> Response {
    ([(header::CONTENT_TYPE, kind)], body).into_response()
}
