//! The schemas of the application's types, in a form that generators of clients understand.

use schemars::generate::SchemaSettings;
use schemars::transform::transform_subschemas;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde_json::{Map, Value, json};

use crate::gateway::body::UnknownFields;

const SCHEMAS: &str = "#/components/schemas/";

/// Where the types that are written are kept, until [`Schemas::insert_into`] gives them names.
const WRITTEN: &str = "#/written/";

/// A type, as far as the document needs it.
pub(crate) type Describe = fn(&mut SchemaGenerator) -> Schema;

/// Collects the named types to which a document refers.
pub(super) struct Schemas {
    read: SchemaGenerator,
    written: SchemaGenerator,
}

pub(crate) fn describe<T: JsonSchema>(generator: &mut SchemaGenerator) -> Schema {
    let mut schema = generator.subschema_for::<T>();
    suit_generators(&mut schema);
    schema
}

impl Schemas {
    pub(super) fn new(unknown_fields: UnknownFields) -> Schemas {
        let below = |path: &'static str| {
            let settings = SchemaSettings::draft2020_12().with_transform(suit_generators);
            settings.with(|it| it.definitions_path = path.into())
        };
        let mut read = below(SCHEMAS).for_deserialize();
        if unknown_fields == UnknownFields::Denied {
            read = read.with_transform(close_objects);
        }
        let written = below(WRITTEN).for_serialize().into_generator();
        Schemas { read: read.into_generator(), written }
    }

    /// Returns the schema of a type in a request.
    pub(super) fn read(&mut self, describe: Describe) -> Value {
        describe(&mut self.read).into()
    }

    /// Returns the schema of a type in a response.
    pub(super) fn written(&mut self, describe: Describe) -> Value {
        describe(&mut self.written).into()
    }

    /// A type can be written otherwise than it is read, as one with defaults is. If any is, those
    /// that occur in both directions get a second name.
    pub(super) fn insert_into(mut self, document: &mut Value) {
        let mut named = self.read.take_definitions(true);
        let written = self.written.take_definitions(true);
        let mut shared =
            Vec::from_iter(named.keys().filter(|it| written.contains_key(*it)).cloned());
        let mut plain = Value::from(written.clone());
        rename_references(&mut plain, WRITTEN, &str::to_owned);
        if shared.iter().all(|name| named[name] == plain[name]) {
            shared.clear();
        }
        let rename = |name: &str| match shared.iter().any(|it| it == name) {
            true => format!("{name}-AsWritten"),
            false => name.to_owned(),
        };
        named.extend(written.into_iter().map(|(name, schema)| (rename(&name), schema)));
        name_variants(&mut named);
        let single_choices = remove_single_choices(&mut named);
        if let Value::Object(all) = &mut document["components"]["schemas"] {
            named.append(all);
            *all = named;
        }
        rename_references(document, WRITTEN, &rename);
        let variant = |name: &str| single_choices[name].as_str().unwrap_or(name).to_owned();
        rename_references(document, SCHEMAS, &variant);
    }
}

/// Removes each enum of one variant, because some generators fail on it. Returns the names of the
/// variants that replace them.
fn remove_single_choices(named: &mut Map<String, Value>) -> Value {
    let mut replaced = json!({});
    named.retain(|name, schema| {
        let Some([only]) = schema.get("oneOf").and_then(Value::as_array).map(Vec::as_slice) else {
            return true;
        };
        let only = only["$ref"].as_str().and_then(|it| it.strip_prefix(SCHEMAS));
        only.map(|only| replaced[name] = only.into()).is_none()
    });
    replaced
}

/// Generators fail on the schema `true`, and give 32 signed bits to a format that they do not know.
fn suit_generators(schema: &mut Schema) {
    if schema.as_bool() == Some(true) {
        *schema = Schema::default();
    }
    let format = schema.get("format").and_then(Value::as_str);
    if matches!(format, Some("uint32" | "uint64" | "uint" | "int" | "uint128" | "int128")) {
        schema.insert("format".into(), "int64".into());
    }
    transform_subschemas(&mut suit_generators, schema);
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

fn rename_references(schema: &mut Value, below: &str, rename: &dyn Fn(&str) -> String) {
    match schema {
        Value::String(text) if let Some(name) = text.strip_prefix(below) => {
            *text = format!("{SCHEMAS}{}", rename(name));
        }
        Value::Array(parts) => parts.iter_mut().for_each(|it| rename_references(it, below, rename)),
        Value::Object(parts) => {
            parts.values_mut().for_each(|it| rename_references(it, below, rename))
        }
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

pub(super) fn reference(name: &str) -> Value {
    json!({"$ref": format!("{SCHEMAS}{name}")})
}
