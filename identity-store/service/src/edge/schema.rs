//! Schemas of bodies, for programs that read `/openapi.json`. They are derived from
//! `telegraph_proto::rest`, and completed with the limits of this manager.

use identity_store::MAX_DEVICE_NAME;
use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, SchemaGenerator};
use serde_json::{Map, Value, json};
use telegraph_proto::rest;

use crate::api::directory::MAX_USERS;
use crate::api::passwords::MAX_PASSWORD_BYTES;
use crate::edge::extract::MAX_BODY_BYTES;

/// Schema of a JSON object that a route accepts.
#[derive(Debug, Clone, Copy)]
pub struct Schema {
    /// Name in the OpenAPI document.
    pub name: &'static str,
    define: fn(&mut SchemaGenerator) -> schemars::Schema,
}

const fn body<T: JsonSchema>(name: &'static str) -> Schema {
    Schema { name, define: SchemaGenerator::subschema_for::<T> }
}

pub(super) const REGISTER: Schema = body::<rest::RegisterRequest>("RegisterRequest");
pub(super) const LOGIN: Schema = body::<rest::LoginRequest>("LoginRequest");
pub(super) const HEARTBEAT: Schema = body::<rest::HeartbeatRequest>("HeartbeatRequest");
pub(super) const RECONNECT: Schema = body::<rest::ReconnectRequest>("ReconnectRequest");
pub(super) const PASSWORD_CHANGE: Schema = body::<rest::PasswordRequest>("PasswordRequest");
pub(super) const RECOVERY_KEY: Schema = body::<rest::RecoveryKeyRequest>("RecoveryKeyRequest");
pub(super) const RECOVERY: Schema = body::<rest::RecoveryRequest>("RecoveryRequest");
pub(super) const NEW_KEY: Schema = body::<rest::NewKeyRequest>("NewKeyRequest");
pub(super) const ERASE: Schema = body::<rest::EraseRequest>("EraseRequest");
pub(super) const DELETE: Schema = body::<rest::DeleteRequest>("DeleteRequest");

/// Returns the schemas of these requests and of all replies, by the names of their types.
pub(super) fn components(requests: impl Iterator<Item = &'static Schema>) -> Map<String, Value> {
    let place = "/components/schemas";
    let settings = SchemaSettings::draft2020_12().with(|it| it.definitions_path = place.into());
    let mut read = settings.clone().for_deserialize().into_generator();
    for request in requests {
        (request.define)(&mut read);
    }
    // A reply has all its fields, also those that a client can do without.
    let mut written = settings.for_serialize().into_generator();
    written.subschema_for::<(rest::Registered, rest::LoggedIn, rest::Peers, rest::Heartbeat)>();
    written.subschema_for::<(rest::RecoveryKey, rest::Session, rest::Cluster, rest::Problem)>();
    written.subschema_for::<(rest::Relays, rest::KeyPage, rest::KeyCheckpoint, rest::KeyHistory)>();
    let news = written.subschema_for::<rest::KeyNews>();
    let mut schemas = read.take_definitions(false);
    schemas.extend(written.take_definitions(false));
    let objects = schemas.values_mut().filter_map(|it| it["properties"].as_object_mut());
    objects.flatten().for_each(|(name, field)| complete(name, field));
    schemas["Cluster"]["properties"]["registration"] = json!({
        "enum": ["open", "invite", "closed"],
        "description": "Callers who can register at this manager.",
    });
    schemas["Heartbeat"]["properties"]["revision"] = json!({
        "type": ["integer", "null"],
        "description": "While it stays the same, so does `/peers`. Null without a leader.",
    });
    schemas["Heartbeat"]["properties"]["keys"] = news.into();
    schemas["Heartbeat"]["properties"]["keys"]["description"] =
        "End of the key log, once it has begun.".into();
    schemas["Cluster"]["properties"]["published"] = json!({
        "type": "boolean",
        "description": "Whether the operator has chosen the addresses in `managers` for clients.",
    });
    schemas["Cluster"]["properties"]["key_log"] = json!({
        "type": "boolean",
        "description": "Whether the key log has begun, and the rules that come with it.",
    });
    schemas["Cluster"]["properties"]["roster"] =
        schemas["KeyCheckpoint"]["properties"]["roster"].clone();
    schemas["LoggedIn"]["properties"]["handovers"] =
        schemas["KeyHistory"]["properties"]["handovers"].clone();
    schemas["Problem"]["properties"]["reason"] = json!({
        "type": "string",
        "description": "Why a session is refused: expired, unknown, logged-out, revoked, \
                        ended-by-operator, password-changed, replaced, superseded, \
                        account-deleted or other.",
    });
    // Empty without relays.
    schemas["Relays"]["properties"]["public_key"]["minLength"] = 0.into();
    schemas
}

/// Gives a derived field its limits, in a form that does not depend on Rust's types.
fn complete(name: &str, field: &mut Value) {
    let description = field["description"].as_str().unwrap_or_default().replace('\n', " ");
    if let Some(format) = ValueFormat::of(name) {
        *field = match field["type"].is_array() {
            true => json!({ "anyOf": [format.document(), { "type": "null" }] }),
            false => format.document(),
        };
    } else if let Some(variants) = field["oneOf"].as_array() {
        *field = json!({ "enum": Vec::from_iter(variants.iter().map(|it| &it["const"])) });
    } else if let Some(keywords) = field.as_object_mut() {
        keywords.retain(|keyword, _| keyword != "format" && keyword != "default");
    }
    field["description"] = description.into();
}

/// Format of a field, of a part of the path, or of a query parameter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ValueFormat {
    Name,
    Names,
    AccountId,
    /// Id of a device or a session.
    Id,
    DeviceName,
    Password,
    Key,
    SealedKey,
    Statement,
    Ip,
    Port,
    Limit,
    Index,
    Token,
    Time,
    Text,
}

/// Pattern of usernames. They are stored and returned in lower case.
const NAME: &str = "^[A-Za-z0-9][A-Za-z0-9._-]{0,30}[A-Za-z0-9]$";

/// Pattern of accepted Base64: padded, with all unused bits set to zero.
const BASE64: &str = "^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}[AEIMQUYcgkosw048]=|\
                      [A-Za-z0-9+/][AQgw]==)?$";

impl ValueFormat {
    /// Returns the format of a field or a part of a path. A name has the same one in all routes.
    pub(super) fn of(name: &str) -> Option<Self> {
        Some(match name {
            "username" | "next" => Self::Name,
            "watch" => Self::Names,
            "account_id" => Self::AccountId,
            "device_id" | "sole_device_id" | "session_id" | "cluster_id" | "instance_id" => {
                Self::Id
            }
            "device_name" => Self::DeviceName,
            "password" | "old_password" | "new_password" | "proof" => Self::Password,
            "public_key" => Self::Key,
            "sealed_by_password" | "sealed_by_recovery_code" => Self::SealedKey,
            "statement" | "handover" | "address_statement" | "register_statement" => {
                Self::Statement
            }
            "ip" | "seen_ip" => Self::Ip,
            "port" => Self::Port,
            "token" => Self::Token,
            "last_seen" => Self::Time,
            "invitation" => Self::Text,
            _ => return None,
        })
    }

    /// Returns the JSON schema of accepted values, as far as it can be expressed. JSON schemas
    /// count lengths in characters and we count bytes, which is the same for ASCII.
    pub(super) fn document(self) -> Value {
        let text = |pattern: &str| json!({ "type": "string", "pattern": pattern });
        let base64 = |least: usize, most: usize| {
            json!({
                "type": "string",
                "contentEncoding": "base64",
                "pattern": BASE64,
                "minLength": least,
                "maxLength": most,
            })
        };
        match self {
            ValueFormat::Name => {
                json!({ "type": "string", "pattern": NAME, "examples": ["alice"] })
            }
            ValueFormat::Names => {
                json!({ "type": "array", "items": text(NAME), "maxItems": MAX_USERS })
            }
            ValueFormat::AccountId => text("^[0-9a-f]{64}$"),
            ValueFormat::Id => text("^[0-9a-f]{32}$"),
            ValueFormat::DeviceName => json!({
                "type": "string",
                "pattern": "^[^\\u0000-\\u001f\\u007f-\\u009f]*$",
                "maxLength": MAX_DEVICE_NAME,
            }),
            ValueFormat::Password => json!({
                "type": "string",
                "format": "password",
                "pattern": "^[^\\u0000]+$",
                "maxLength": MAX_PASSWORD_BYTES,
            }),
            // 32 bytes.
            ValueFormat::Key => base64(44, 44),
            // At most 1,024 bytes.
            ValueFormat::SealedKey => base64(0, 1368),
            // At least a signature.
            ValueFormat::Statement => base64(88, MAX_BODY_BYTES),
            ValueFormat::Ip => json!({
                "type": "string",
                "anyOf": [{ "format": "ipv4" }, { "format": "ipv6" }],
            }),
            ValueFormat::Port => json!({ "type": "integer", "minimum": 1, "maximum": 65535 }),
            ValueFormat::Limit => json!({ "type": "integer", "minimum": 1, "maximum": MAX_USERS }),
            ValueFormat::Index => json!({ "type": "integer", "minimum": 0, "maximum": u64::MAX }),
            ValueFormat::Token => text("^tg_[A-Za-z0-9_-]{43,64}$"),
            ValueFormat::Time => json!({ "type": "string", "format": "date-time" }),
            ValueFormat::Text => json!({ "type": "string" }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use telegraph_proto::account::Username;

    /// Returns all texts of up to four of these characters.
    fn texts(of: &str) -> Vec<String> {
        let (mut all, mut last) = (vec![String::new()], vec![String::new()]);
        for _ in 0..4 {
            last = last
                .iter()
                .flat_map(|text| of.chars().map(move |c| format!("{text}{c}")))
                .collect();
            all.extend(last.iter().cloned());
        }
        all
    }

    #[test]
    fn the_patterns_accept_what_is_accepted() {
        let name = regex::Regex::new(NAME).unwrap();
        for text in texts("aZ9._-$") {
            assert_eq!(name.is_match(&text), Username::parse(&text).is_ok(), "{text:?}");
        }
        for (length, fits) in [(32, true), (33, false)] {
            assert_eq!(name.is_match(&"a".repeat(length)), fits, "{length}");
            assert_eq!(Username::parse(&"a".repeat(length)).is_ok(), fits, "{length}");
        }
        let base64 = regex::Regex::new(BASE64).unwrap();
        for text in texts("ABQg4+=-") {
            let read = serde_json::from_value::<rest::Base64>(json!(text));
            assert_eq!(base64.is_match(&text), read.is_ok(), "{text:?}");
        }
    }
}
