//! OpenAPI document, generated from the table of routes.

use serde_json::{Map, Value, json};

use crate::edge::problem::ProblemKind;
use crate::edge::route::{Access, Route};
use crate::edge::routes::routes;
use crate::edge::schema::{ValueFormat, components};

/// Creates the OpenAPI 3.1 document of this interface.
pub(crate) fn document() -> Value {
    let mut paths = Map::new();
    for route in routes() {
        let path = paths.entry(route.path).or_insert_with(|| json!({}));
        path[route.method.to_ascii_lowercase()] = operation(route);
    }
    let mut schemas = components(routes().iter().filter_map(|route| route.request));
    let kinds = ProblemKind::ALL.iter().map(|kind| format!("/problems/{}", kind.slug()));
    schemas["Problem"]["properties"]["type"]["enum"] = kinds.collect();
    json!({
        "openapi": "3.1.0",
        "info": {
            "title": "Telegraph identity manager",
            "version": env!("CARGO_PKG_VERSION"),
            "description": "Accounts, keys, addresses and presence. Managers never see messages. \
                            Successes are {\"message\": …, \"status\": 200}. Sentences and the \
                            titles of problems are English or Spanish, by Accept-Language.",
        },
        "paths": paths,
        "components": {
            "schemas": schemas,
            "securitySchemes": { "session": { "type": "http", "scheme": "bearer" } },
        },
    })
}

fn operation(route: &Route) -> Value {
    let mut operation = json!({
        "summary": route.summary,
        "parameters": parameters(route),
        "responses": responses(route),
    });
    // A resumption needs a token, although its session is no longer valid.
    if route.access == Access::Session || route.path == "/login/resume" {
        operation["security"] = json!([{ "session": [] }]);
    }
    if let Some(schema) = route.request {
        operation["requestBody"] = json!({
            "required": true,
            "content": { "application/json": { "schema": named(schema.name) } },
        });
    }
    operation
}

fn parameters(route: &Route) -> Vec<Value> {
    let parameter = |name: &str, location: &str, format: ValueFormat| {
        let (required, schema) = (location == "path", format.document());
        json!({ "name": name, "in": location, "required": required, "schema": schema })
    };
    let in_path =
        route.path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'));
    let in_path = in_path
        .map(|name| parameter(name, "path", ValueFormat::of(name).unwrap_or(ValueFormat::Name)));
    let in_query = route.query.iter().map(|(name, format)| parameter(name, "query", *format));
    let key = route.path.starts_with("/login").then(|| {
        json!({
            "name": "Idempotency-Key",
            "in": "header",
            "required": false,
            "description": "Random and secret. The same login with the same key, at any manager, \
                            leads to the same session.",
            "schema": { "type": "string", "minLength": 16, "maxLength": 128 },
        })
    });
    in_path.chain(in_query).chain(key).collect()
}

/// Returns one response per status. Problems with the same status share it, and differ in `type`.
fn responses(route: &Route) -> Value {
    let mut responses = Map::new();
    let mut content = content_of(route.reply);
    if route.query.iter().any(|(name, _)| *name == "verbose") {
        content["text/plain"] = content_of("text")["text/plain"].take();
    }
    responses.insert("200".into(), json!({ "description": route.reply, "content": content }));
    // Sent before there is a request id, which a problem would contain.
    let head = "The request's head is larger than 16 KiB; without a body.";
    responses.insert("431".into(), json!({ "description": head }));
    let problems = route.problems();
    let mut statuses: Vec<u16> = problems.iter().map(|kind| kind.status().as_u16()).collect();
    statuses.dedup();
    for status in statuses {
        let kinds: Vec<&str> = problems
            .iter()
            .filter(|kind| kind.status().as_u16() == status)
            .map(|kind| kind.slug())
            .collect();
        let problem = json!({ "schema": named("Problem") });
        responses.insert(
            status.to_string(),
            json!({
                "description": kinds.join(", "),
                "content": { "application/problem+json": problem },
            }),
        );
    }
    responses.into()
}

/// Returns the content of a successful response, by the name of its type in the table of routes.
fn content_of(reply: &str) -> Value {
    let message = match (reply, reply.strip_suffix("[]")) {
        ("text", _) => return json!({ "text/plain": { "schema": { "type": "string" } } }),
        ("document", _) => return json!({ "application/json": { "schema": { "type": "object" } } }),
        ("sentence", _) => json!({ "type": "string" }),
        (_, Some(element)) => json!({ "type": "array", "items": named(element) }),
        (name, None) => named(name),
    };
    json!({ "application/json": { "schema": {
        "type": "object",
        "required": ["message", "status"],
        "properties": { "message": message, "status": { "const": 200 } },
    } } })
}

fn named(name: &str) -> Value {
    json!({ "$ref": format!("#/components/schemas/{name}") })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_route_and_every_schema_it_names_is_in_the_document() {
        let document = document();
        for route in routes() {
            let operation = &document["paths"][route.path][route.method.to_ascii_lowercase()];
            assert!(operation["summary"].is_string(), "{} {}", route.method, route.path);
            let secured = operation["security"].is_array();
            let needs_token = route.access == Access::Session || route.path == "/login/resume";
            assert_eq!(secured, needs_token, "{}", route.path);
            if let Some(schema) = route.request {
                let fields = &document["components"]["schemas"][schema.name]["properties"];
                for name in fields.as_object().unwrap().keys() {
                    assert!(ValueFormat::of(name).is_some(), "{name} has no limits");
                }
            }
        }
        let reconnect = &document["paths"]["/users/reconnect/{ip}/{username}"]["put"];
        assert_eq!(reconnect["parameters"].as_array().map(Vec::len), Some(2));
        let peers = &document["paths"]["/peers"]["get"]["parameters"];
        assert_eq!((&peers[1]["name"], &peers[1]["in"]), (&json!("limit"), &json!("query")));
        assert!(reconnect["responses"]["409"]["description"].is_string());
    }
}
