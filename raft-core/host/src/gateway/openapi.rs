//! The OpenAPI 3.1 document.

pub(crate) mod operation;
mod parts;
mod schemas;

use schemars::JsonSchema;
use serde_json::{Value, json};

use crate::gateway::body::UnknownFields;
use crate::gateway::openapi::operation::Operation;
use crate::gateway::openapi::parts::{body, object, position, responses_with, text};
use crate::gateway::openapi::schemas::{Describe, Schemas, describe, reference};

/// The four types of a service.
pub(crate) struct Payloads {
    command: Describe,
    reply: Describe,
    query: Describe,
    found: Describe,
}

impl Payloads {
    pub(crate) fn untyped() -> Payloads {
        Payloads::of::<Value, Value, Value, Value>()
    }

    pub(crate) fn of<C: JsonSchema, R: JsonSchema, Q: JsonSchema, F: JsonSchema>() -> Payloads {
        Payloads {
            command: describe::<C>,
            reply: describe::<R>,
            query: describe::<Q>,
            found: describe::<F>,
        }
    }
}

pub(crate) fn document(
    name: &str,
    payloads: &Payloads,
    unknown_fields: UnknownFields,
    operations: &[Operation],
) -> Value {
    let mut schemas = Schemas::new(unknown_fields);
    let commands = json!({
        "operationId": "command",
        "summary": "Applies a command. It needs the scope `commands`.",
        "parameters": parts::command_parameters(),
        "requestBody": body(schemas.read(payloads.command)),
        "responses": responses_with("application/json", reference("HostReply")),
    });
    let queries = json!({
        "operationId": "query",
        "summary": "Answers a query, by default linearizably. It needs the scope `queries`.",
        "parameters": parts::query_parameters(),
        "requestBody": body(schemas.read(payloads.query)),
        "responses": responses_with("application/json", reference("HostAnswer")),
    });
    let changes = json!({
        "operationId": "changes",
        "summary": "Follows the applied commands. It needs the scope `changes`.",
        "description": "Each event is a HostChange. The last is named `end`, and is a HostProblem.",
        "parameters": parts::feed_parameters(),
        "responses": responses_with("text/event-stream", text()),
    });
    let tokens = json!([{"token": []}]);
    let text = |id: &str, summary: &str, security: &Value| {
        let responses = responses_with("text/plain", text());
        json!({"operationId": id, "summary": summary, "security": security, "responses": responses})
    };
    let mut document = json!({
        "openapi": "3.1.0",
        "info": {"title": name, "version": "1"},
        "security": tokens,
        "paths": {
            "/v1/commands": {"post": commands},
            "/v1/queries": {"post": queries},
            "/v1/changes": {"get": changes},
            "/metrics": {"get": text("metrics", "Needs the scope `metrics`.", &tokens)},
            "/livez": {"get": text("livez", "Succeeds while the process answers.", &json!([]))},
            "/readyz": {"get": text("readyz", "Succeeds while the node can serve.", &json!([]))},
        },
        "components": {
            "schemas": envelopes(payloads, &mut schemas),
            "securitySchemes": {"token": {"type": "http", "scheme": "bearer"}},
        },
    });
    for operation in operations {
        operation.insert_into(&mut document["paths"], &mut schemas);
    }
    schemas.insert_into(&mut document);
    document
}

/// Returns the host's own types.
fn envelopes(payloads: &Payloads, schemas: &mut Schemas) -> Value {
    let reply = schemas.written(payloads.reply);
    let found = schemas.written(payloads.found);
    let change = json!({
        "position": position(),
        "time_unix_ms": {"type": "integer", "format": "int64"},
        "command": schemas.written(payloads.command),
        "reply": reply,
    });
    let problem = json!({
        "title": text(), "status": {"type": "integer"}, "code": text(), "detail": text(),
        "may_have_happened": {"type": "boolean"}, "position": position(),
    });
    json!({
        "HostReply": parts::reply(reply),
        "HostAnswer": parts::answer(found),
        "HostChange": object(&["position", "time_unix_ms", "command"], change),
        "HostProblem": object(&["title", "status", "code", "detail", "may_have_happened"], problem),
    })
}
