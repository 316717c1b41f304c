//! Schemas of request bodies, for programs that read `/openapi.json`. A test compares them with
//! `telegraph_proto::rest`.

use identity_store::MAX_DEVICE_NAME;
use serde_json::{Value, json};

use crate::api::directory::MAX_USERS;
use crate::api::passwords::MAX_PASSWORD_BYTES;
use crate::edge::extract::MAX_BODY_BYTES;

/// Schema of a JSON object that a route accepts.
#[derive(Debug, Clone, Copy)]
pub struct Schema {
    /// Name in the OpenAPI document.
    pub name: &'static str,
    /// Fields of the object.
    pub(super) fields: &'static [Field],
}

/// One field of a body.
#[derive(Debug, Clone, Copy)]
pub(super) struct Field {
    pub(super) name: &'static str,
    pub(super) format: ValueFormat,
    pub(super) required: bool,
    pub(super) description: &'static str,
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
    Text,
}

impl Schema {
    /// Returns the schema in the form of OpenAPI 3.1.
    pub(super) fn document(&self) -> Value {
        let required: Vec<&str> =
            self.fields.iter().filter(|field| field.required).map(|field| field.name).collect();
        let properties: serde_json::Map<String, Value> = self
            .fields
            .iter()
            .map(|field| {
                let mut format = field.format.document();
                if !field.required
                    && !matches!(field.format, ValueFormat::Names | ValueFormat::DeviceName)
                {
                    format = or_null(format);
                }
                format["description"] = field.description.into();
                (field.name.to_owned(), format)
            })
            .collect();
        json!({
            "type": "object",
            "additionalProperties": false,
            "required": required,
            "properties": properties,
        })
    }
}

/// Pattern of usernames. They are stored and returned in lower case.
const NAME: &str = "^[A-Za-z0-9][A-Za-z0-9._-]{0,30}[A-Za-z0-9]$";

/// Pattern of accepted Base64: padded, with all unused bits set to zero.
const BASE64: &str = "^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}[AEIMQUYcgkosw048]=|\
                      [A-Za-z0-9+/][AQgw]==)?$";

impl ValueFormat {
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
            ValueFormat::Text => json!({ "type": "string" }),
        }
    }
}

/// Returns a schema that also allows `null`.
pub(super) fn or_null(schema: Value) -> Value {
    json!({ "anyOf": [schema, { "type": "null" }] })
}

const fn required(name: &'static str, format: ValueFormat, description: &'static str) -> Field {
    Field { name, format, required: true, description }
}

const fn optional(name: &'static str, format: ValueFormat, description: &'static str) -> Field {
    Field { name, format, required: false, description }
}

const USERNAME: Field = required("username", ValueFormat::Name, "2 to 32 of a-z 0-9 . _ -");
const PASSWORD: Field =
    required("password", ValueFormat::Password, "What stands for the password.");
const DEVICE: Field = required("device_id", ValueFormat::Id, "32 hexadecimal digits.");

/// `POST /register`.
pub(super) const REGISTER: Schema = Schema {
    name: "RegisterRequest",
    fields: &[
        USERNAME,
        PASSWORD,
        required("public_key", ValueFormat::Key, "The account's Ed25519 key."),
        required(
            "sealed_by_password",
            ValueFormat::SealedKey,
            "The secret key, sealed under the password.",
        ),
        required(
            "sealed_by_recovery_code",
            ValueFormat::SealedKey,
            "The same under the recovery code.",
        ),
        required(
            "statement",
            ValueFormat::Statement,
            "A REGISTER statement over name, key, sealed keys' hash.",
        ),
        DEVICE,
        optional("invitation", ValueFormat::Text, "Code, where registration is by invitation."),
    ],
};

/// `POST /login`.
pub(super) const LOGIN: Schema = Schema {
    name: "LoginRequest",
    fields: &[
        USERNAME,
        PASSWORD,
        DEVICE,
        optional(
            "device_name",
            ValueFormat::DeviceName,
            "For the list of sessions; at most 64 bytes.",
        ),
        optional("ip", ValueFormat::Ip, "Where the client listens; with port and statement."),
        optional("port", ValueFormat::Port, "Port of ip."),
        optional(
            "address_statement",
            ValueFormat::Statement,
            "An ADDRESS statement that names ip and port.",
        ),
    ],
};

/// `POST /heartbeat`.
pub(super) const HEARTBEAT: Schema = Schema {
    name: "HeartbeatRequest",
    fields: &[
        USERNAME,
        optional("watch", ValueFormat::Names, "Whose presence the caller waits for."),
    ],
};

/// `PUT /users/reconnect/{ip}/{username}`.
pub(super) const RECONNECT: Schema = Schema {
    name: "ReconnectRequest",
    fields: &[
        required("port", ValueFormat::Port, "Port of the IP in the path."),
        required(
            "address_statement",
            ValueFormat::Statement,
            "An ADDRESS statement that names ip and port.",
        ),
    ],
};

/// `POST /account/password`.
pub(super) const PASSWORD_CHANGE: Schema = Schema {
    name: "PasswordRequest",
    fields: &[
        required("old_password", ValueFormat::Password, "What stood for the old password."),
        required("new_password", ValueFormat::Password, "What stands for the new one."),
        required(
            "sealed_by_password",
            ValueFormat::SealedKey,
            "The secret key, sealed under the new one.",
        ),
        required(
            "sealed_by_recovery_code",
            ValueFormat::SealedKey,
            "The same under the recovery code.",
        ),
        required(
            "statement",
            ValueFormat::Statement,
            "A PASSWORD statement over the sealed keys' hash.",
        ),
    ],
};

const PROOF: Field = required("proof", ValueFormat::Password, "What stands for the recovery code.");

/// `POST /recovery/key`.
pub(super) const RECOVERY_KEY: Schema =
    Schema { name: "RecoveryKeyRequest", fields: &[USERNAME, PROOF] };

/// `POST /recovery`.
pub(super) const RECOVERY: Schema = Schema {
    name: "RecoveryRequest",
    fields: &[
        PROOF,
        required("new_password", ValueFormat::Password, "What stands for the new password."),
        required("sealed_by_password", ValueFormat::SealedKey, "The secret key, sealed under it."),
        required("sealed_by_recovery_code", ValueFormat::SealedKey, "The same under a new code."),
        required("statement", ValueFormat::Statement, "A PASSWORD statement over their hash."),
    ],
};

/// `DELETE /account`.
pub(super) const DELETE: Schema = Schema {
    name: "DeleteRequest",
    fields: &[PASSWORD, required("statement", ValueFormat::Statement, "A DELETE statement.")],
};

#[cfg(test)]
mod tests {
    use super::*;
    use serde::Serialize;
    use serde::de::DeserializeOwned;
    use telegraph_proto::account::Username;
    use telegraph_proto::rest;

    /// Checks that the fields of a schema are those of the type `T`, and that exactly the required
    /// ones must be present.
    fn holds<T: Serialize + DeserializeOwned>(schema: &Schema) {
        let value = |field: &Field| match field.format {
            ValueFormat::Key | ValueFormat::SealedKey | ValueFormat::Statement => json!("YQ=="),
            ValueFormat::Port | ValueFormat::Limit => json!(1),
            ValueFormat::Names => json!([]),
            _ => json!("a"),
        };
        let all: serde_json::Map<String, Value> =
            schema.fields.iter().map(|field| (field.name.into(), value(field))).collect();
        let read: T = serde_json::from_value(all.clone().into()).unwrap();
        let mut written = serde_json::to_value(read).unwrap();
        assert_eq!(written.as_object_mut().unwrap().len(), all.len(), "{}", schema.name);
        for field in schema.fields {
            let mut without = all.clone();
            without.remove(field.name);
            let read = serde_json::from_value::<T>(without.into());
            assert_eq!(read.is_err(), field.required, "{} {}", schema.name, field.name);
        }
    }

    #[test]
    fn the_described_bodies_are_the_bodies_that_are_read() {
        holds::<rest::RegisterRequest>(&REGISTER);
        holds::<rest::LoginRequest>(&LOGIN);
        holds::<rest::HeartbeatRequest>(&HEARTBEAT);
        holds::<rest::ReconnectRequest>(&RECONNECT);
        holds::<rest::PasswordRequest>(&PASSWORD_CHANGE);
        holds::<rest::DeleteRequest>(&DELETE);
        holds::<rest::RecoveryKeyRequest>(&RECOVERY_KEY);
        holds::<rest::RecoveryRequest>(&RECOVERY);
    }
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
