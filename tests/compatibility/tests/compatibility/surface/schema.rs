//! Facts from the schemas that the programs publish. References are followed, so that the names of
//! types do not matter.

use std::path::Path;
use std::slice;

use serde_json::Value;
use telegraph_service::testing::built;

use crate::surface::facts::{Facts, assert_edits};
use crate::surface::scenario::Scenario;

/// Returns the schema of the client's socket.
pub(super) fn printed(programs: &Path) -> String {
    String::from_utf8(Scenario::new(programs).run("telegraph schema").stdout).unwrap()
}

pub(super) fn socket(schema: &str) -> Facts {
    let (root, mut facts) = (&serde_json::from_str(schema).unwrap(), Facts::default());
    for (index, name) in ["request", "reply", "event"].into_iter().enumerate() {
        Walk { root, facts: &mut facts, is_request: index == 0 }.visit(
            name,
            &root["anyOf"][index],
            &[],
        );
    }
    facts
}

pub(super) fn add_openapi(facts: &mut Facts, document: &str) {
    let root: &Value = &serde_json::from_str(document).unwrap();
    for (path, methods) in fields(&root["paths"]) {
        let path = without_names(path);
        for (method, operation) in fields(methods) {
            facts.add(&format!("route REST {path}"), [method.to_uppercase()]);
            add_operation(facts, &format!("{} {path}", method.to_uppercase()), operation, root);
        }
    }
}

/// Replaces each parameter of a route with `_`.
pub(super) fn without_names(path: &str) -> String {
    let parts = path.split('/').map(|part| if part.starts_with('{') { "_" } else { part });
    parts.collect::<Vec<_>>().join("/")
}

fn add_operation(facts: &mut Facts, route: &str, operation: &Value, root: &Value) {
    let (required, body) = (format!("required {route}"), &operation["requestBody"]);
    facts.add(&required, operation.get("security").map(|_| "session"));
    facts.add(&required, (body["required"] == true).then_some("body"));
    for parameter in list(&operation["parameters"]).iter().filter(|it| it["in"] != "path") {
        let name = format!("{}:{}", word(&parameter["in"]), word(&parameter["name"]));
        facts.add(&required, (parameter["required"] == true).then_some(&name));
        facts.add(&format!("parameter {route}"), [name]);
    }
    let mut bodies = vec![(format!("{route} request"), body, true)];
    for (status, response) in fields(&operation["responses"]) {
        if response["content"]["application/problem+json"].is_object() {
            facts.add(&format!("problem {status}"), word(&response["description"]).split(", "));
            bodies.push(("problem".into(), response, false));
        } else {
            bodies.push((format!("{route} {status}"), response, false));
        }
    }
    for (path, body, is_request) in bodies {
        for (media_type, content) in fields(&body["content"]) {
            facts.add(&format!("content {path}"), [media_type]);
            Walk { root, facts, is_request }.visit(&path, &content["schema"], &[]);
        }
    }
}

/// Walk through a schema. A request may come to need fewer keys, and a reply to promise more.
struct Walk<'a> {
    root: &'a Value,
    facts: &'a mut Facts,
    is_request: bool,
}

impl Walk<'_> {
    /// `followed` are the references that lead here; a recursive type ends at them.
    fn visit(&mut self, path: &str, schema: &Value, followed: &[&str]) {
        let properties = || fields(&schema["properties"]);
        let tag = properties().find_map(|(_, it)| it["const"].as_str());
        let path = &tag.map_or_else(|| path.to_owned(), |tag| format!("{path}[{tag}]"));
        if let Some(reference) = schema["$ref"].as_str().filter(|it| !followed.contains(it)) {
            let target = self.root.pointer(&reference[1..]).unwrap();
            self.visit(path, target, &[followed, &[reference]].concat());
        }
        if let Some((parent, key)) = path.rsplit_once('.').filter(|(_, key)| !key.contains(' ')) {
            let types = list(&schema["type"]).iter().filter(|it| self.is_request || *it != "null");
            let types = types.map(|it| format!("{key}:{}", word(it)));
            let values = list(&schema["const"]).iter().chain(list(&schema["enum"]));
            let values = values.map(|it| format!("{key}={}", word(it)));
            self.facts.add(&format!("key {parent}"), types.chain(values));
        }
        if schema["properties"].is_object() {
            let kind = if self.is_request { "required" } else { "always" };
            self.facts.add(&format!("{kind} {path}"), list(&schema["required"]).iter().map(word));
        }
        for (key, inner) in properties() {
            self.visit(&format!("{path}.{key}"), inner, followed);
        }
        for inner in list(&schema["items"]) {
            self.visit(&format!("{path}[]"), inner, followed);
        }
        for variant in ["oneOf", "anyOf", "allOf"].into_iter().flat_map(|it| list(&schema[it])) {
            match fields(&variant["properties"]).collect::<Vec<_>>()[..] {
                // The only key names the variant, so a new variant demands nothing of the others.
                [(key, inner)] if inner["const"].is_null() => {
                    self.visit(&format!("{path}.{key}"), inner, followed)
                }
                _ => self.visit(path, variant, followed),
            }
        }
    }
}

fn fields(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

fn list(value: &Value) -> &[Value] {
    match value {
        Value::Null => &[],
        Value::Array(all) => all,
        one => slice::from_ref(one),
    }
}

fn word(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), String::from)
}

#[test]
fn a_lost_request_or_key_of_the_socket_fails_and_so_does_a_newly_required_key() {
    let schema: String = printed(&built("")).split_whitespace().collect();
    let variant = r#""oneOf":[{"properties":{"new":{"type":"string"}},"required":["new"]},"#;
    assert_edits(
        &schema,
        socket,
        &[
            ["MessageRow", "Renamed", ""],
            [r#""oneOf":["#, variant, ""],
            [r#""words":{"#, r#""new":{"type":"string"},"words":{"#, ""],
            [r#","words"]"#, "]", ""],
            [r#""words"]"#, r#""words","limit"]"#, "newly required request[search]: limit"],
            [
                r#""logout""#,
                r#""leave""#,
                "lost key request[logout]: command:string command=logout",
            ],
            ["for_both", "both", "lost key request[delete]: for_both:boolean"],
            ["more_unread", "more", "lost key reply.ok[messages]: more_unread:integer"],
            [r#","more_unread"]"#, "]", "lost always reply.ok[messages]: more_unread"],
            [r#""cursor""#, r#""place""#, "lost key event: cursor:integer"],
        ],
    );
}

#[test]
fn a_lost_route_parameter_problem_or_key_of_rest_fails() {
    let document = r#"{"paths": {"/users/{who}": {"get": {
        "parameters": [{"name": "limit", "in": "query", "required": false}],
        "responses": {
            "200": {"content": {"application/json":
                {"schema": {"properties": {"port": {"type": "integer"}}}}}},
            "404": {"description": "gone, unknown", "content": {"application/problem+json": {}}}
        }}}}}"#;
    let extract = |document: &str| {
        let mut facts = Facts::default();
        add_openapi(&mut facts, document);
        facts
    };
    assert_edits(
        document,
        extract,
        &[
            ["{who}", "{username}", ""],
            ["gone", "gone, new", ""],
            ["/users", "/people", "lost route REST /users/_: GET"],
            ["limit", "count", "lost parameter GET /users/_: query:limit"],
            ["false", "true", "newly required GET /users/_: query:limit"],
            ["gone, ", "", "lost problem 404: gone"],
            ["integer", "string", "lost key GET /users/_ 200: port:integer"],
        ],
    );
}
