//! A released feature exists, and enables the features of its crate that it enabled.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

use serde::Deserialize;
use serde_json::json;

use crate::api::records;

/// The table `[features]` of a manifest.
type Features = BTreeMap<String, Vec<String>>;
type Packages = BTreeMap<String, Features>;

#[derive(Deserialize)]
struct Metadata {
    packages: Vec<Package>,
}

#[derive(Deserialize)]
struct Package {
    name: String,
    features: Features,
}

#[test]
fn every_released_feature_is_offered() {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--no-deps", "--offline", "--format-version=1"])
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let Metadata { packages } = serde_json::from_slice(&output.stdout).unwrap();
    let present = packages.into_iter().map(|package| (package.name, package.features)).collect();
    for (release, record) in records("features.json") {
        let lost = lost(&serde_json::from_slice(&record).unwrap(), &present);
        assert!(lost.is_empty(), "{release} offered {lost:#?}");
    }
}

#[test]
fn a_removal_is_found_and_an_addition_passes() {
    let package = |features| serde_json::from_value(json!({ "p": features })).unwrap();
    let released = package(json!({ "a": ["b", "dep:x"], "b": [], "c": [] }));
    let after = |features| lost(&released, &package(features));
    assert_eq!(after(json!({ "a": ["b"], "b": [] })), ["p/c"]);
    assert_eq!(after(json!({ "a": [], "b": [], "c": [] })), ["p/a enables b"]);
    assert_eq!(after(json!({ "a": ["new"], "new": ["b"], "b": [], "c": ["a"] })), [""; 0]);
}

fn lost(released: &Packages, present: &Packages) -> Vec<String> {
    offers(released).difference(&offers(present)).cloned().collect()
}

fn offers(packages: &Packages) -> BTreeSet<String> {
    let mut offers = BTreeSet::new();
    for (package, features) in packages {
        for (feature, enabled) in features {
            offers.insert(format!("{package}/{feature}"));
            let mut pending: Vec<&String> = enabled.iter().collect();
            while let Some(other) = pending.pop() {
                if let Some(further) = features.get(other)
                    && offers.insert(format!("{package}/{feature} enables {other}"))
                {
                    pending.extend(further);
                }
            }
        }
    }
    offers
}
