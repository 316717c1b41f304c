//! The description of one of the application's routes.

use axum::http::{Method, StatusCode};
use schemars::JsonSchema;
use serde_json::{Value, json};

use crate::gateway::openapi::parts::{self, parameter, responses_with, text};
use crate::gateway::openapi::schemas::{Describe, Schemas, describe};

/// One of your routes in the OpenAPI document; see
/// [`HostBuilder::operation`](crate::HostBuilder::operation). The host adds the errors, and the
/// parameters in its path.
#[derive(Clone, Debug)]
#[must_use]
pub struct Operation {
    method: Method,
    path: &'static str,
    id: &'static str,
    summary: &'static str,
    body: Option<Describe>,
    parameters: Vec<Parameter>,
    success: Success,
    empty_responses: Vec<StatusCode>,
    is_public: bool,
}

#[derive(Clone, Debug)]
struct Parameter {
    name: &'static str,
    describe: Describe,
}

#[derive(Clone, Copy, Debug)]
enum Success {
    Json(Describe),
    Reply(Describe),
    Answer(Describe),
    Changes,
}

impl Operation {
    /// Describes a route. Generated clients name their function after `id`.
    pub fn new(method: Method, path: &'static str, id: &'static str) -> Operation {
        Operation {
            method,
            path,
            id,
            summary: "",
            body: None,
            parameters: Vec::new(),
            success: Success::Json(describe::<Value>),
            empty_responses: Vec::new(),
            is_public: false,
        }
    }

    /// Says what the route does.
    pub fn summary(self, summary: &'static str) -> Operation {
        Operation { summary, ..self }
    }

    /// Names the type of the request's body.
    pub fn body<T: JsonSchema>(self) -> Operation {
        Operation { body: Some(describe::<T>), ..self }
    }

    /// Names the type of a parameter in the path, or adds an optional one to the URL.
    pub fn parameter<T: JsonSchema>(mut self, name: &'static str) -> Operation {
        self.parameters.push(Parameter { name, describe: describe::<T> });
        self
    }

    /// The route returns the result of [`Call::command`](crate::Call::command), with a `T`.
    pub fn reply<T: JsonSchema>(self) -> Operation {
        Operation { success: Success::Reply(describe::<T>), ..self }
    }

    /// The route returns the result of [`Call::query`](crate::Call::query), with a `T`.
    pub fn answer<T: JsonSchema>(self) -> Operation {
        Operation { success: Success::Answer(describe::<T>), ..self }
    }

    /// The route returns [`Call::changes`](crate::Call::changes).
    pub fn changes(self) -> Operation {
        Operation { success: Success::Changes, ..self }
    }

    /// The route returns a bare `T`.
    pub fn json<T: JsonSchema>(self) -> Operation {
        Operation { success: Success::Json(describe::<T>), ..self }
    }

    /// The route can also respond with this status and no body.
    pub fn or_empty(mut self, status: StatusCode) -> Operation {
        self.empty_responses.push(status);
        self
    }

    /// The route needs no token.
    pub fn public(self) -> Operation {
        Operation { is_public: true, ..self }
    }

    pub(super) fn insert_into(&self, paths: &mut Value, schemas: &mut Schemas) {
        let json = |schema| responses_with("application/json", schema);
        let (mut parameters, mut responses) = match self.success {
            Success::Json(value) => (Vec::new(), json(schemas.written(value))),
            Success::Reply(value) => {
                (parts::command_parameters(), json(parts::reply(schemas.written(value))))
            }
            Success::Answer(value) => {
                (parts::query_parameters(), json(parts::answer(schemas.written(value))))
            }
            Success::Changes => {
                (parts::feed_parameters(), responses_with("text/event-stream", text()))
            }
        };
        for status in &self.empty_responses {
            let description = status.canonical_reason().unwrap_or_default();
            responses[status.as_str()] = json!({"description": description});
        }
        let path = self.path.replace("{*", "{");
        let in_path = path.split('{').filter_map(|rest| Some(rest.split_once('}')?.0));
        parameters.extend(
            in_path.map(|it| json!({"in": "path", "name": it, "required": true, "schema": text()})),
        );
        for &Parameter { name, describe } in &self.parameters {
            let schema = schemas.read(describe);
            match parameters.iter_mut().find(|known| known["name"] == name) {
                Some(known) => known["schema"] = schema,
                None => parameters.push(parameter("query", name, schema, "")),
            }
        }
        let mut operation = json!({
            "operationId": self.id,
            "summary": self.summary,
            "parameters": parameters,
            "responses": responses,
        });
        if let Some(body) = self.body {
            operation["requestBody"] = parts::body(schemas.read(body));
        }
        if self.is_public {
            operation["security"] = json!([]);
        }
        paths[path][self.method.as_str().to_lowercase()] = operation;
    }
}
