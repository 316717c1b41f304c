#![expect(dead_code, reason = "the types are only decoded")]

use std::cell::Cell;
use std::collections::BTreeMap;
use std::ffi::CString;

use serde::{Deserialize, Deserializer};
use serde_json::json;
use serde_json::value::RawValue;

use super::*;

#[derive(Deserialize)]
struct Filter {
    #[serde(alias = "name")]
    job: Option<String>,
}

#[derive(Deserialize)]
#[serde(tag = "op", rename_all = "lowercase")]
enum Tagged {
    Cancel { job: Option<String> },
    Find(Filter),
    Clear,
    Store { document: Value, bytes: Option<CString>, by_name: BTreeMap<String, Filter> },
    Batch { steps: Vec<Tagged> },
}

#[derive(Deserialize)]
#[serde(tag = "op", content = "with")]
enum Adjacent {
    Cancel(Filter),
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Untagged {
    One { job: u64 },
    All {},
    Anything(Value),
}

#[derive(Deserialize)]
struct Flattened<T> {
    limit: Option<u8>,
    #[serde(flatten)]
    rest: T,
}

#[derive(Deserialize)]
enum Outer {
    Numbered(BTreeMap<u32, Tagged>),
    Raw { text: Box<RawValue>, then: Tagged },
}

/// Adds a misspelt name to each object of a valid request, in turn. `open` lists the objects that
/// take any name.
#[track_caller]
fn assert_checked<T: DeserializeOwned>(request: &Value, open: &[&str]) {
    let unknown = |request: &Value| {
        let text = request.to_string();
        assert!(serde_json::from_str::<T>(&text).is_ok(), "{text}");
        unknown_name::<T>(request, text.len(), &[])
    };
    assert_eq!(unknown(request), None, "{request}");

    for object in objects(request, String::new()).iter().filter(|it| !open.contains(&it.as_str())) {
        let mut misspelt = request.clone();
        misspelt.pointer_mut(object).unwrap()["job_id"] = json!(7);
        let path = format!("{object}/job_id")[1..].replace('/', ".");
        assert_eq!(unknown(&misspelt), Some(path), "{misspelt}");
    }
}

fn objects(value: &Value, pointer: String) -> Vec<String> {
    let below = |step: String, value| objects(value, format!("{pointer}/{step}"));
    match value {
        Value::Array(all) => {
            (0..).zip(all).flat_map(|(nth, it)| below(format!("{nth}"), it)).collect()
        }
        Value::Object(all) => {
            let inner = all.iter().flat_map(|(name, it)| below(name.clone(), it));
            inner.chain([pointer.clone()]).collect()
        }
        _ => Vec::new(),
    }
}

#[test]
fn an_unknown_name_is_found_in_each_kind_of_type_and_a_known_one_is_not() {
    assert_checked::<Filter>(&json!({"name": "a"}), &[]);
    for tagged in [
        json!({"op": "cancel"}),
        json!({"op": "cancel", "job": null}),
        json!({"op": "find", "name": "a"}),
        json!({"op": "clear"}),
        json!({"op": "batch", "steps": [{"op": "clear"}, {"op": "find", "job": "a"}]}),
    ] {
        assert_checked::<Tagged>(&tagged, &[]);
    }
    assert_checked::<Adjacent>(&json!({"op": "Cancel", "with": {"job": "a"}}), &[]);
    assert_checked::<Untagged>(&json!({"job": 5}), &[]);
    assert_checked::<Untagged>(&json!({}), &[]);
    assert_checked::<Flattened<Filter>>(&json!({"limit": 1, "name": "a"}), &[]);
    assert_checked::<Flattened<Option<Filter>>>(&json!({"job": "a"}), &[]);
    assert_checked::<Flattened<Tagged>>(&json!({"op": "cancel", "job": "a"}), &[]);
    assert_checked::<(Value, Tagged)>(&json!([{"any": 1}, {"op": "clear"}]), &["/0"]);
}

#[test]
fn maps_and_free_json_take_any_name_and_hide_none_beside_them() {
    let store = json!({"op": "store", "document": {"a": {}}, "bytes": [1], "by_name": {"x": {}}});
    assert_checked::<Tagged>(&store, &["/document", "/document/a", "/by_name"]);
    assert_checked::<Flattened<BTreeMap<String, Value>>>(&json!({"limit": 1, "any": 2}), &[""]);

    let numbered = json!({"Numbered": {"1": {"op": "clear"}, "2": {"op": "cancel"}}});
    assert_checked::<Outer>(&numbered, &["", "/Numbered"]);
    let raw = json!({"Raw": {"text": {"a": 1}, "then": {"op": "clear"}}});
    assert_checked::<Outer>(&raw, &["", "/Raw/text"]);
}

#[test]
fn a_long_list_costs_few_probes_and_its_variants_are_told_apart() {
    thread_local!(static DECODED: Cell<usize> = const { Cell::new(0) });
    struct Counted;
    impl<'de> Deserialize<'de> for Counted {
        fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Counted, D::Error> {
            DECODED.update(|count| count + 1);
            Tagged::deserialize(from).map(|_| Counted)
        }
    }

    let mut steps =
        Vec::from_iter((0..500).map(|nth| json!({"op": "cancel", "job": format!("{nth}")})));
    steps.push(json!({"op": "clear", "job": "a"}));
    let batch = json!({"op": "batch", "steps": steps});
    assert_eq!(unknown_name::<Counted>(&batch, 1, &[]).unwrap(), "steps.500.job");
    assert!(DECODED.get() < 30, "{}", DECODED.get());
}
