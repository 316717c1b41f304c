//! The public crates use each other's hidden items, so each requires the others in its own version.

use serde_json::{Value, json};

/// Returns the dependencies of public crates on crates of ours that accept another version.
fn loose(metadata: &Value) -> Vec<String> {
    let packages = metadata["packages"].as_array().unwrap().iter();
    let public = Vec::from_iter(
        packages.filter(|package| package["source"].is_null() && package["publish"] != json!([])),
    );
    assert!(!public.is_empty(), "no crate is public");

    let mut found = Vec::new();
    for package in public {
        let pin = format!("={}", package["version"].as_str().unwrap());
        for used in package["dependencies"].as_array().unwrap() {
            // Cargo leaves such a dependency out of the package.
            let is_dropped = used["kind"] == "dev" && used["req"] == "*";
            if used["path"].is_string() && !is_dropped && used["req"] != pin {
                found.push(format!("{} must require {} as {pin}", package["name"], used["name"]));
            }
        }
    }
    found
}

#[test]
fn the_public_crates_pin_each_other() {
    assert_eq!(loose(&crate::crates::metadata(&crate::root())), [""; 0]);
}

#[test]
fn a_dependency_that_accepts_a_later_release_is_found() {
    let dependencies = json!([
        {"name": "pinned", "path": "/w/pinned", "req": "=0.1.4"},
        {"name": "later", "path": "/w/later", "req": "^0.1.4"},
        {"name": "for-tests", "path": "/w/for-tests", "req": "*", "kind": "dev"},
        {"name": "serde", "req": "^1"},
    ]);
    let metadata = json!({"packages": [
        {"name": "public", "version": "0.1.4", "dependencies": dependencies},
        {"name": "private", "version": "0.1.4", "dependencies": dependencies, "publish": []},
    ]});
    assert_eq!(loose(&metadata), [r#""public" must require "later" as =0.1.4"#]);
}
