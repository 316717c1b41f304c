//! Parts of the OpenAPI document that the host's routes and the application's have in common.

use serde_json::{Value, json};

use crate::gateway::commands::KEY_BYTES;
use crate::gateway::openapi::schemas::reference;
use crate::gateway::problem::KINDS;

pub(super) fn command_parameters() -> Vec<Value> {
    let key = json!({"type": "string", "minLength": 1, "maxLength": KEY_BYTES});
    vec![parameter("header", "Idempotency-Key", key, "Makes a retry safe.")]
}

pub(super) fn query_parameters() -> Vec<Value> {
    let time = |example| json!({"type": "string", "examples": [example]});
    vec![
        parameter("query", "at_least", position(), "Accept any state from this position on."),
        parameter("query", "max_age", time("500ms"), "Accept a state of this age."),
        parameter("query", "wait", time("30s"), "Wait this long for an answer with another hash."),
        parameter("query", "hash", text(), "The hash of the answer that you have."),
    ]
}

pub(super) fn feed_parameters() -> Vec<Value> {
    vec![
        parameter("query", "after", position(), "Begin after this position, instead of now."),
        parameter("header", "Last-Event-ID", position(), "Overrides `after`."),
    ]
}

pub(super) fn reply(value: Value) -> Value {
    object(&["position", "value"], json!({"position": position(), "value": value}))
}

pub(super) fn answer(value: Value) -> Value {
    let mut answer = reply(value);
    answer["properties"]["hash"] = text();
    answer
}

pub(super) fn responses_with(media_type: &str, schema: Value) -> Value {
    let mut all =
        json!({"200": {"description": "OK", "content": {media_type: {"schema": schema}}}});
    for same in KINDS.chunk_by(|one, next| one.0 == next.0) {
        let codes = Vec::from_iter(same.iter().map(|(_, code)| *code)).join(" or ");
        let content = json!({"application/problem+json": {"schema": reference("HostProblem")}});
        all[same[0].0.as_str()] = json!({"description": codes, "content": content});
    }
    all
}

pub(super) fn parameter(place: &str, name: &str, schema: Value, description: &str) -> Value {
    json!({"in": place, "name": name, "schema": schema, "description": description})
}

pub(super) fn body(schema: Value) -> Value {
    json!({"required": true, "content": {"application/json": {"schema": schema}}})
}

pub(super) fn object(required: &[&str], properties: Value) -> Value {
    json!({"type": "object", "required": required, "properties": properties})
}

pub(super) fn position() -> Value {
    json!({"type": "string", "pattern": "^T[0-9]+-I[0-9]+$"})
}

pub(super) fn text() -> Value {
    json!({"type": "string"})
}
