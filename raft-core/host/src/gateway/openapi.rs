//! The OpenAPI 3.1 document, with the schemas of the application's types.

use schemars::generate::SchemaSettings;
use schemars::transform::transform_subschemas;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde_json::{Map, Value, json};

use crate::gateway::calls::{KEY_BYTES, UnknownFields};
use crate::gateway::problem::KINDS;

const SCHEMAS: &str = "#/components/schemas/";

/// The schemas of the four types, and of the named types to which they refer.
pub(crate) struct Payloads {
    /// Command and query, as they are read.
    requests: [Value; 2],
    /// Reply, answer and command, as they are written.
    responses: [Value; 3],
    named: Map<String, Value>,
}

impl Payloads {
    pub(crate) fn untyped() -> Payloads {
        let any = |()| json!({});
        Payloads { requests: [(); 2].map(any), responses: [(); 3].map(any), named: Map::new() }
    }

    pub(crate) fn of<C: JsonSchema, R: JsonSchema, Q: JsonSchema, F: JsonSchema>(
        unknown_fields: UnknownFields,
    ) -> Payloads {
        let settings =
            SchemaSettings::draft2020_12().with(|it| it.definitions_path = SCHEMAS.into());
        let mut read = settings.clone().for_deserialize();
        if unknown_fields == UnknownFields::Denied {
            read = read.with_transform(close_objects);
        }
        let mut read = read.into_generator();
        let mut written = settings.for_serialize().into_generator();
        let requests = [read.subschema_for::<C>(), read.subschema_for::<Q>()].map(Value::from);
        let responses = [
            written.subschema_for::<R>(),
            written.subschema_for::<F>(),
            written.subschema_for::<C>(),
        ];
        Payloads::merge(requests, responses.map(Value::from), [read, written])
    }

    /// A type can be written otherwise than it is read, as one with defaults is. If any is, those
    /// that occur in both directions get a second name.
    fn merge(
        requests: [Value; 2],
        mut responses: [Value; 3],
        both: [SchemaGenerator; 2],
    ) -> Payloads {
        let [mut named, written] = both.map(|mut generator| generator.take_definitions(true));
        let mut shared =
            Vec::from_iter(named.keys().filter(|it| written.contains_key(*it)).cloned());
        if shared.iter().all(|name| named[name] == written[name]) {
            shared.clear();
        }
        let rename = |name: &str| match shared.iter().any(|it| it == name) {
            true => format!("{name}-AsWritten"),
            false => name.to_owned(),
        };
        responses.iter_mut().for_each(|schema| rename_references(schema, &rename));
        for (name, mut schema) in written {
            rename_references(&mut schema, &rename);
            named.insert(rename(&name), schema);
        }
        name_variants(&mut named);
        Payloads { requests, responses, named }.without_single_choices()
    }

    /// Replaces an enum of one variant by that variant, because some generators fail on it.
    fn without_single_choices(mut self) -> Payloads {
        for (name, schema) in self.named.clone() {
            let Some([only]) = schema["oneOf"].as_array().map(Vec::as_slice) else { continue };
            let Some(only) = only["$ref"].as_str().and_then(|it| it.strip_prefix(SCHEMAS)) else {
                continue;
            };
            self.named.remove(&name);
            for user in self.named.values_mut().chain(&mut self.requests).chain(&mut self.responses)
            {
                rename_references(user, &|used| if used == name { only } else { used }.to_owned());
            }
        }
        self
    }
}

/// Forbids further properties. An object that is composed of several schemas stays open, because
/// each part would forbid the properties of the others.
fn close_objects(schema: &mut Schema) {
    let has = |keyword: &str| schema.get(keyword).is_some();
    if has("allOf") || (has("properties") && ["oneOf", "anyOf", "$ref"].into_iter().any(has)) {
        return;
    }
    if has("properties") {
        schema.ensure_object().entry("additionalProperties").or_insert(false.into());
    }
    transform_subschemas(&mut close_objects, schema);
}

fn rename_references(schema: &mut Value, rename: &dyn Fn(&str) -> String) {
    match schema {
        Value::String(text) if let Some(name) = text.strip_prefix(SCHEMAS) => {
            *text = format!("{SCHEMAS}{}", rename(name));
        }
        Value::Array(parts) => parts.iter_mut().for_each(|it| rename_references(it, rename)),
        Value::Object(parts) => parts.values_mut().for_each(|it| rename_references(it, rename)),
        _ => {}
    }
}

/// Makes each variant with data a named schema, such as `CommandBuy`, after which generators name
/// its class.
fn name_variants(named: &mut Map<String, Value>) {
    for (name, mut schema) in named.clone() {
        for variant in schema.get_mut("oneOf").and_then(Value::as_array_mut).into_iter().flatten() {
            let Some(key) = variant["required"][0].as_str() else { continue };
            let tag = variant["properties"][key]["const"].as_str().unwrap_or(key);
            let mut own = name.clone() + &tag.replace(|it: char| !it.is_ascii_alphanumeric(), "");
            while named.contains_key(&own) {
                own += "Variant";
            }
            let content = std::mem::replace(variant, reference(&own));
            named.insert(own, content);
        }
        named.insert(name, schema);
    }
}

pub(crate) fn document(name: &str, payloads: Payloads) -> Value {
    let Payloads { requests: [command, query], responses, mut named } = payloads;
    named.extend(envelopes(responses).map(|(name, schema)| (name.into(), schema)));
    let key = json!({"type": "string", "minLength": 1, "maxLength": KEY_BYTES});
    let age = json!({"type": "string", "examples": ["500ms"]});
    let commands = json!({
        "operationId": "command",
        "summary": "Applies a command. It needs the scope `commands`.",
        "parameters": [parameter("header", "Idempotency-Key", key, "Makes a retry safe.")],
        "requestBody": body(command),
        "responses": responses_with("application/json", reference("HostReply")),
    });
    let queries = json!({
        "operationId": "query",
        "summary": "Answers a query, by default linearizably. It needs the scope `queries`.",
        "parameters": [
            parameter("query", "at_least", position(), "Accept any state from this position on."),
            parameter("query", "max_age", age, "Accept a state of this age."),
        ],
        "requestBody": body(query),
        "responses": responses_with("application/json", reference("HostAnswer")),
    });
    let changes = json!({
        "operationId": "changes",
        "summary": "Follows the applied commands. It needs the scope `changes`.",
        "description": "Each event is a HostChange. The last is named `end`, and is a HostProblem.",
        "parameters": [
            parameter("query", "after", position(), "Begin after this position, instead of now."),
            parameter("header", "Last-Event-ID", position(), "Overrides `after`."),
        ],
        "responses": responses_with("text/event-stream", json!({"type": "string"})),
    });
    let tokens = json!([{"token": []}]);
    let text = |id: &str, summary: &str, security: &Value| {
        let responses = responses_with("text/plain", json!({"type": "string"}));
        json!({"operationId": id, "summary": summary, "security": security, "responses": responses})
    };
    json!({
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
            "schemas": named,
            "securitySchemes": {"token": {"type": "http", "scheme": "bearer"}},
        },
    })
}

/// Returns the host's own types.
fn envelopes([reply, found, command]: [Value; 3]) -> [(&'static str, Value); 4] {
    let answer =
        |value| object(&["position", "value"], json!({"position": position(), "value": value}));
    let [text, integer, boolean] = ["string", "integer", "boolean"].map(|it| json!({"type": it}));
    let change = json!({
        "position": position(), "time_unix_ms": integer, "command": command, "reply": reply,
    });
    let problem = json!({
        "title": text, "status": integer, "code": text, "detail": text,
        "may_have_happened": boolean, "position": position(),
    });
    [
        ("HostReply", answer(reply)),
        ("HostAnswer", answer(found)),
        ("HostChange", object(&["position", "time_unix_ms", "command"], change)),
        (
            "HostProblem",
            object(&["title", "status", "code", "detail", "may_have_happened"], problem),
        ),
    ]
}

fn responses_with(media_type: &str, schema: Value) -> Value {
    let mut all =
        json!({"200": {"description": "OK", "content": {media_type: {"schema": schema}}}});
    for same in KINDS.chunk_by(|one, next| one.0 == next.0) {
        let codes = Vec::from_iter(same.iter().map(|(_, code)| *code)).join(" or ");
        let content = json!({"application/problem+json": {"schema": reference("HostProblem")}});
        all[same[0].0.as_str()] = json!({"description": codes, "content": content});
    }
    all
}

fn parameter(place: &str, name: &str, schema: Value, description: &str) -> Value {
    json!({"in": place, "name": name, "schema": schema, "description": description})
}

fn body(schema: Value) -> Value {
    json!({"required": true, "content": {"application/json": {"schema": schema}}})
}

fn object(required: &[&str], properties: Value) -> Value {
    json!({"type": "object", "required": required, "properties": properties})
}

fn position() -> Value {
    json!({"type": "string", "pattern": "^T[0-9]+-I[0-9]+$"})
}

fn reference(name: &str) -> Value {
    json!({"$ref": format!("{SCHEMAS}{name}")})
}
