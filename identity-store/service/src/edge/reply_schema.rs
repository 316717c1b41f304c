//! Schemas of successful replies, for programs that read `/openapi.json`. A test compares their
//! fields with real replies, and the fuzzer their formats.

use serde_json::{Map, Value, json};

use crate::edge::schema::{ValueFormat, or_null};

/// Returns the content of a successful response, by the name of its type in the table of routes.
pub(super) fn content(reply: &str) -> Value {
    let message = match reply {
        "text" => return json!({ "text/plain": { "schema": text() } }),
        "document" => return json!({ "application/json": { "schema": { "type": "object" } } }),
        "sentence" => text(),
        name => name.strip_suffix("[]").map_or_else(|| named(name), |name| list(named(name))),
    };
    let envelope = object([("message", message), ("status", json!({ "const": 200 }))]);
    json!({ "application/json": { "schema": envelope } })
}

/// Returns the schemas of the messages, by the names of their types in `telegraph_proto::rest`.
pub(super) fn schemas() -> [(&'static str, Value); 10] {
    let [id, account_id, sealed_key] =
        [ValueFormat::Id, ValueFormat::AccountId, ValueFormat::SealedKey].map(|it| it.document());
    let device = [("device_id", id.clone()), ("name", text()), ("added_unix_ms", number())];
    let logged_in = object([
        ("text", text()),
        ("token", json!({ "type": "string", "pattern": "^tg_[A-Za-z0-9_-]{43,64}$" })),
        ("session_id", id.clone()),
        ("expires_unix_ms", number()),
        ("account", named("OwnAccount")),
    ]);
    let own_account = object([
        ("public", named("Peer")),
        ("sealed_by_password", sealed_key.clone()),
        ("sealed_by_recovery_code", sealed_key.clone()),
        ("sequence", number()),
        ("credential_version", number()),
        ("devices", list(named("Device"))),
    ]);
    let heartbeat = object([
        ("text", text()),
        ("lease_ms", number()),
        ("interval_ms", number()),
        ("watched", list(named("Peer"))),
        ("address_sequence", number()),
    ]);
    let recovery_key = object([
        ("sealed_by_recovery_code", sealed_key),
        ("sequence", number()),
        ("credential_version", number()),
    ]);
    let session = object([
        ("session_id", id.clone()),
        ("device_id", id),
        ("device_name", ValueFormat::DeviceName.document()),
        ("created_unix_ms", number()),
        ("expires_unix_ms", number()),
        ("current", json!({ "type": "boolean" })),
    ]);
    let next = or_null(ValueFormat::Name.document());
    [
        ("Registered", object([("account_id", account_id)])),
        ("LoggedIn", logged_in),
        ("OwnAccount", own_account),
        ("Device", object(device)),
        ("Peer", peer()),
        ("Peers", object([("peers", list(named("Peer"))), ("next", next)])),
        ("Heartbeat", heartbeat),
        ("RecoveryKey", recovery_key),
        ("Session", session),
        ("Cluster", cluster()),
    ]
}

fn peer() -> Value {
    object([
        ("username", ValueFormat::Name.document()),
        ("account_id", ValueFormat::AccountId.document()),
        ("public_key", ValueFormat::Key.document()),
        ("register_statement", ValueFormat::Statement.document()),
        ("ip", or_null(ValueFormat::Ip.document())),
        ("port", or_null(ValueFormat::Port.document())),
        ("address_statement", or_null(ValueFormat::Statement.document())),
        ("status", json!({ "enum": ["online", "offline"] })),
        ("last_seen", or_null(json!({ "type": "string", "format": "date-time" }))),
        ("term", number()),
        ("index", number()),
    ])
}

fn cluster() -> Value {
    object([
        ("cluster_id", ValueFormat::Id.document()),
        ("node_id", number()),
        ("leader", number()),
        ("voters", number()),
        ("managers", list(text())),
        ("version", text()),
        ("instance_id", ValueFormat::Id.document()),
        ("authorities", text()),
    ])
}

/// Returns an object with these fields. Later versions may add others.
fn object<const N: usize>(fields: [(&str, Value); N]) -> Value {
    let fields: Map<String, Value> = fields.into_iter().map(|(key, it)| (key.into(), it)).collect();
    json!({ "type": "object", "required": fields.keys().collect::<Vec<_>>(), "properties": fields })
}

fn named(name: &str) -> Value {
    json!({ "$ref": format!("#/components/schemas/{name}") })
}

fn list(items: Value) -> Value {
    json!({ "type": "array", "items": items })
}

fn text() -> Value {
    json!({ "type": "string" })
}

fn number() -> Value {
    json!({ "type": "integer", "minimum": 0 })
}
