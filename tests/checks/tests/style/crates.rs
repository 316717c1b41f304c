//! Permitted dependencies between crates.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use crate::source::Violation;

/// A crate of ours: which others of ours it may use, what it must not depend on itself, and what
/// must not be linked into it by any way. Names are separated by spaces.
struct Rule {
    name: &'static str,
    uses: &'static str,
    not_itself: &'static str,
    not_at_all: &'static str,
}

/// The only crates that may link SQLite. No crate depends on the last two.
const WITH_SQLITE: &str = "raft-core-sqlite raft-core-headline telegraph-features";

const RULES: &[Rule] = &[
    Rule { name: "telegraph-test-support", uses: "", not_itself: "", not_at_all: "" },
    Rule { name: "telegraph-version", uses: "", not_itself: "", not_at_all: "" },
    Rule {
        name: "telegraph-features",
        uses: "raft-core raft-core-host raft-core-redb raft-core-sqlite telegraph-relay \
               telegraph-test-support",
        not_itself: "",
        not_at_all: "",
    },
    Rule {
        name: "telegraph-system-tests",
        uses: "identity-store raft-core telegraph-relay telegraph-sdk telegraph-service \
               telegraph-test-support",
        not_itself: "",
        not_at_all: "",
    },
    Rule { name: "telegraph-checks", uses: "", not_itself: "", not_at_all: "" },
    Rule { name: "telegraph-compatibility", uses: "", not_itself: "", not_at_all: "" },
    Rule {
        name: "telegraph-web",
        uses: "raft-core-net",
        not_itself: "",
        not_at_all: "openraft sled redb",
    },
    Rule {
        name: "telegraph-proto",
        uses: "",
        not_itself: "openraft axum reqwest sled redb",
        not_at_all: "openraft sled redb",
    },
    Rule {
        name: "raft-core-base",
        uses: "",
        not_itself: "",
        not_at_all: "openraft tokio tonic prost rustls",
    },
    Rule {
        name: "raft-core-net",
        uses: "raft-core-base",
        not_itself: "tonic axum rustls",
        not_at_all: "openraft sled redb tonic",
    },
    Rule {
        name: "raft-core-wire",
        uses: "telegraph-proto raft-core-base",
        not_itself: "axum reqwest",
        not_at_all: "openraft sled redb",
    },
    Rule {
        name: "raft-core",
        uses: "telegraph-proto raft-core-net raft-core-base raft-core-wire",
        not_itself: "axum reqwest serde_json",
        not_at_all: "sled redb bcrypt",
    },
    Rule {
        name: "raft-core-redb",
        uses: "raft-core raft-core-base raft-core-wire",
        not_itself: "openraft axum serde_json",
        not_at_all: "sled",
    },
    Rule {
        name: "raft-core-sqlite",
        uses: "raft-core raft-core-base raft-core-ops",
        not_itself: "openraft axum",
        not_at_all: "sled redb",
    },
    Rule {
        name: "raft-core-ops",
        uses: "raft-core raft-core-net raft-core-base raft-core-wire telegraph-proto",
        not_itself: "openraft",
        not_at_all: "sled redb",
    },
    Rule {
        name: "raft-core-host",
        uses: "raft-core raft-core-base raft-core-net raft-core-ops raft-core-redb raft-core-wire",
        not_itself: "openraft redb",
        not_at_all: "sled",
    },
    Rule {
        name: "raft-core-sim",
        uses: "raft-core raft-core-client identity-store telegraph-proto",
        not_itself: "openraft sled",
        not_at_all: "redb",
    },
    Rule {
        name: "raft-core-client",
        uses: "telegraph-proto raft-core-net raft-core-wire",
        not_itself: "axum reqwest serde_json",
        not_at_all: "openraft raft-core sled redb",
    },
    Rule {
        name: "identity-store",
        uses: "raft-core raft-core-base telegraph-proto",
        not_itself: "tonic axum tokio serde_json getrandom rand openraft",
        not_at_all: "redb bcrypt",
    },
    Rule {
        name: "telegraph-circuit",
        uses: "raft-core-base raft-core-net telegraph-proto",
        not_itself: "",
        not_at_all: "peer-messaging raft-core sled redb reqwest",
    },
    Rule {
        name: "telegraph-relay",
        uses: "raft-core-base raft-core-net telegraph-circuit telegraph-proto",
        not_itself: "",
        not_at_all: "peer-messaging raft-core sled redb reqwest",
    },
    Rule {
        name: "telegraph-relay-program",
        uses: "raft-core-net raft-core-base telegraph-relay telegraph-version",
        not_itself: "",
        not_at_all: "peer-messaging raft-core sled redb reqwest",
    },
    Rule {
        name: "peer-messaging",
        uses: "raft-core-base raft-core-net telegraph-circuit telegraph-proto",
        not_itself: "axum reqwest serde_json",
        not_at_all: "openraft raft-core identity-store sled reqwest",
    },
    Rule {
        name: "telegraph-service",
        uses: "raft-core raft-core-net raft-core-base raft-core-ops identity-store telegraph-proto \
               telegraph-circuit telegraph-test-support",
        not_itself: "openraft sled",
        not_at_all: "peer-messaging redb maud telegraph-relay",
    },
    Rule {
        name: "telegraph-manager",
        uses: "telegraph-service raft-core raft-core-net raft-core-base raft-core-ops \
               telegraph-proto telegraph-web telegraph-version",
        not_itself: "openraft sled",
        not_at_all: "peer-messaging redb telegraph-relay",
    },
    Rule {
        name: "telegraph-sdk",
        uses: "peer-messaging raft-core-base telegraph-proto raft-core-net",
        not_itself: "",
        not_at_all: "openraft raft-core identity-store sled ratatui maud image",
    },
    Rule {
        name: "telegraph-interface",
        uses: "telegraph-sdk peer-messaging raft-core-base telegraph-proto raft-core-net",
        not_itself: "",
        not_at_all: "openraft raft-core identity-store sled ratatui",
    },
    Rule {
        name: "telegraph-page",
        uses: "telegraph-interface telegraph-sdk peer-messaging raft-core-base telegraph-proto \
               telegraph-web raft-core-net",
        not_itself: "",
        not_at_all: "openraft raft-core identity-store sled ratatui",
    },
    Rule {
        name: "telegraph-screen",
        uses: "telegraph-interface telegraph-sdk peer-messaging raft-core-base telegraph-proto \
               raft-core-net",
        not_itself: "",
        not_at_all: "openraft raft-core identity-store sled maud",
    },
    Rule {
        name: "telegraph-client",
        uses: "telegraph-page telegraph-screen telegraph-interface telegraph-sdk peer-messaging \
               raft-core-base telegraph-proto raft-core-net telegraph-version",
        not_itself: "",
        not_at_all: "openraft raft-core identity-store sled",
    },
    Rule {
        name: "telegraph-demo",
        uses: "telegraph-service telegraph-sdk raft-core identity-store telegraph-relay",
        not_itself: "openraft sled redb",
        not_at_all: "",
    },
    Rule {
        name: "telegraph-benches",
        uses: "raft-core raft-core-net raft-core-base identity-store peer-messaging \
               telegraph-proto telegraph-service telegraph-sdk telegraph-circuit telegraph-relay \
               raft-core-benches",
        not_itself: "openraft sled redb",
        not_at_all: "",
    },
    Rule {
        name: "raft-core-benches",
        uses: "raft-core telegraph-proto telegraph-test-support",
        not_itself: "openraft",
        not_at_all: "peer-messaging identity-store sled redb reqwest",
    },
    Rule {
        name: "raft-core-headline",
        uses: "raft-core raft-core-client raft-core-host raft-core-redb raft-core-sqlite \
               raft-core-benches telegraph-test-support",
        not_itself: "openraft redb",
        not_at_all: "peer-messaging identity-store sled",
    },
];

/// Metadata of the workspace from cargo, without network access: hence only of what is built for
/// this machine, for the rest need never have been fetched.
pub(crate) fn metadata(root: &Path) -> Value {
    let version = cargo(root, "-vV");
    let host = version.lines().find_map(|line| line.strip_prefix("host: ")).unwrap();
    let line = format!("metadata --format-version 1 --offline --locked --filter-platform {host}");
    serde_json::from_str(&cargo(root, &line)).unwrap()
}

fn cargo(root: &Path, arguments: &str) -> String {
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let output = Command::new(cargo).args(arguments.split(' ')).current_dir(root).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// Checks every member of the workspace against its rule; a member without one is a violation.
pub(crate) fn check(metadata: &Value) -> Vec<Violation> {
    let graph = Graph::new(metadata);
    let has = |names: &str, name: &str| names.split(' ').any(|it| it == name);
    let mut violations = Vec::new();
    for member in &graph.members {
        let mut wrong = |what: String| {
            violations.push(Violation { path: graph.manifest(member), line: 1, what });
        };
        let name = graph.name(member);
        let Some(rule) = RULES.iter().find(|rule| rule.name == name) else {
            wrong(format!("`{name}` has no rule of what it may use"));
            continue;
        };
        for used in graph.direct(member) {
            let name = graph.name(used);
            if graph.members.contains(used) && !has(rule.uses, name) {
                wrong(format!("`{}` must not use `{name}`", rule.name));
            }
            if has(rule.not_itself, name) {
                wrong(format!("`{}` must not depend on `{name}` itself", rule.name));
            }
        }
        let is_engine = graph.manifest(member).starts_with("raft-core/");
        for linked in graph.linked(member) {
            if is_engine && graph.manifest(linked).starts_with("peer-messaging/") {
                wrong(format!("`{}` must not link `{}`", rule.name, graph.name(linked)));
            }
            let is_unwanted = graph.name(linked) == "libsqlite3-sys" && !has(WITH_SQLITE, name);
            if is_unwanted || has(rule.not_at_all, graph.name(linked)) {
                wrong(format!("`{}` must not link `{}`", rule.name, graph.name(linked)));
            }
        }
    }
    violations
}

/// Every member with code says `[lints] workspace = true`.
pub(crate) fn check_lints(root: &Path) -> Vec<Violation> {
    let metadata = metadata(root);
    let graph = Graph::new(&metadata);
    let manifests = graph.members.iter().map(|member| graph.manifest(member));
    manifests
        .filter(|path| !path.starts_with("tests/features"))
        .filter(|path| !takes_lints(&fs::read_to_string(root.join(path)).unwrap()))
        .map(|path| Violation { path, line: 1, what: "does not take the lints".to_owned() })
        .collect()
}

fn takes_lints(manifest: &str) -> bool {
    let mut lines = manifest.lines().skip_while(|line| line.trim() != "[lints]").skip(1);
    lines.next().is_some_and(|line| line.replace(' ', "") == "workspace=true")
}

/// The resolved graph without what only tests need. Packages go by cargo's ids.
struct Graph<'a> {
    root: &'a str,
    members: BTreeSet<&'a str>,
    packages: BTreeMap<&'a str, &'a Value>,
    edges: BTreeMap<&'a str, BTreeSet<&'a str>>,
}

impl<'a> Graph<'a> {
    fn new(metadata: &'a Value) -> Graph<'a> {
        let list = |value: &'a Value| value.as_array().unwrap().iter();
        let edges = list(&metadata["resolve"]["nodes"]).map(|node| {
            let kept = list(&node["deps"]).filter(|dependency| {
                let mut kinds = list(&dependency["dep_kinds"]);
                kinds.any(|kind| kind["kind"].as_str() != Some("dev"))
            });
            let used = kept.map(|dependency| dependency["pkg"].as_str().unwrap()).collect();
            (node["id"].as_str().unwrap(), used)
        });
        let packages = list(&metadata["packages"]);
        Graph {
            root: metadata["workspace_root"].as_str().unwrap(),
            members: list(&metadata["workspace_members"]).filter_map(Value::as_str).collect(),
            packages: packages.map(|package| (package["id"].as_str().unwrap(), package)).collect(),
            edges: edges.collect(),
        }
    }

    fn name(&self, id: &str) -> &'a str {
        self.packages[id]["name"].as_str().unwrap()
    }

    fn manifest(&self, id: &str) -> String {
        let path = self.packages[id]["manifest_path"].as_str().unwrap();
        path.trim_start_matches(self.root).trim_start_matches('/').to_owned()
    }

    fn direct(&self, id: &str) -> &BTreeSet<&'a str> {
        &self.edges[id]
    }

    fn linked(&self, id: &str) -> BTreeSet<&'a str> {
        let mut seen = BTreeSet::new();
        let mut open: Vec<&str> = self.direct(id).iter().copied().collect();
        while let Some(next) = open.pop() {
            if seen.insert(next) {
                open.extend(self.direct(next));
            }
        }
        seen
    }
}

/// A workspace in which the first `members` packages are ours; edges as `from to kind`.
#[cfg(test)]
fn workspace(names: &[&str], members: usize, edges: &[(&str, &str, Option<&str>)]) -> Value {
    let package = |name: &&str| {
        let manifest = format!("/w/{name}/Cargo.toml");
        serde_json::json!({"id": name, "name": name, "manifest_path": manifest})
    };
    let node = |name: &&str| {
        let deps: Vec<Value> = edges
            .iter()
            .filter(|(from, _, _)| from == name)
            .map(|(_, to, kind)| serde_json::json!({"pkg": to, "dep_kinds": [{"kind": kind}]}))
            .collect();
        serde_json::json!({"id": name, "deps": deps})
    };
    serde_json::json!({
        "workspace_root": "/w",
        "workspace_members": names[..members],
        "packages": names.iter().map(package).collect::<Vec<_>>(),
        "resolve": {"nodes": names.iter().map(node).collect::<Vec<_>>()},
    })
}

#[cfg(test)]
fn found(names: &[&str], members: usize, edges: &[(&str, &str, Option<&str>)]) -> Vec<String> {
    check(&workspace(names, members, edges)).iter().map(ToString::to_string).collect()
}

#[test]
fn an_edge_against_the_direction_is_found() {
    let names = ["telegraph-proto", "raft-core"];
    let right = [("raft-core", "telegraph-proto", None)];
    assert_eq!(found(&names, 2, &right), Vec::<String>::new());
    let wrong = [("telegraph-proto", "raft-core", None)];
    let what = "telegraph-proto/Cargo.toml:1 `telegraph-proto` must not use `raft-core`";
    assert_eq!(found(&names, 2, &wrong), [what]);
}

#[test]
fn what_is_linked_by_a_detour_is_found_and_what_tests_need_is_not() {
    let names = ["telegraph-client", "between", "sled"];
    let linked = [("telegraph-client", "between", None), ("between", "sled", None)];
    let what = "telegraph-client/Cargo.toml:1 `telegraph-client` must not link `sled`";
    assert_eq!(found(&names, 1, &linked), [what]);
    let built = [("telegraph-client", "between", Some("build")), ("between", "sled", None)];
    assert_eq!(found(&names, 1, &built), [what]);
    let tested = [("telegraph-client", "between", Some("dev")), ("between", "sled", None)];
    assert_eq!(found(&names, 1, &tested), Vec::<String>::new());
}

#[test]
fn a_library_of_the_engine_that_links_the_messenger_is_found() {
    let edges = [("raft-core", "peer-messaging", None)];
    let what = "raft-core/Cargo.toml:1 `raft-core` must not link `peer-messaging`";
    assert_eq!(found(&["raft-core", "peer-messaging"], 1, &edges), [what]);
}

#[test]
fn a_direct_dependency_is_told_from_an_inherited_one() {
    let names = ["identity-store", "raft-core", "tonic"];
    let inherited = [("identity-store", "raft-core", None), ("raft-core", "tonic", None)];
    assert_eq!(found(&names, 2, &inherited), Vec::<String>::new());
    let direct = [("identity-store", "tonic", None)];
    assert_eq!(found(&names, 2, &direct).len(), 1);
}

/// The metadata cannot show this: it has the features that any crate of the workspace enables.
#[test]
fn the_sdk_alone_links_no_clap() {
    let arguments = "tree --offline --locked --edges no-dev --prefix none --package telegraph-sdk";
    let tree = cargo(&crate::root(), arguments);
    assert!(tree.contains("\nraft-core-base ") && !tree.contains("\nclap"), "{tree}");
}

#[test]
fn the_relay_alone_links_no_write_ahead_log() {
    let has_log = |package: &str| {
        let arguments = "tree --offline --locked --edges no-dev --prefix none --format {p},{f}";
        let tree = cargo(&crate::root(), &format!("{arguments} --package {package}"));
        let base = tree.lines().find(|line| line.starts_with("raft-core-base ")).unwrap();
        base.split([',', ' ']).any(|feature| feature == "log")
    };
    assert!(!has_log("telegraph-relay-program") && has_log("raft-core"));
}

#[test]
fn the_types_link_json_only_on_request() {
    let arguments = "tree --offline --locked --edges normal --prefix none --package raft-core-wire";
    let links_it =
        |more| cargo(&crate::root(), &format!("{arguments}{more}")).contains("serde_json");
    assert!(!links_it("") && links_it(" --features json"));
}

#[test]
fn sqlite_is_linked_only_by_its_crate_which_leaves_bundling_to_the_service() {
    let edges = [("raft-core-host", "rusqlite", None), ("rusqlite", "libsqlite3-sys", None)];
    let what = "raft-core-host/Cargo.toml:1 `raft-core-host` must not link `libsqlite3-sys`";
    assert_eq!(found(&["raft-core-host", "rusqlite", "libsqlite3-sys"], 1, &edges), [what]);

    let arguments = "tree --offline --locked --edges no-dev --format {p}{f} -p raft-core-sqlite";
    let tree = cargo(&crate::root(), arguments);
    let bindings = tree.lines().find(|line| line.contains("libsqlite3-sys")).unwrap();
    assert!(!bindings.split([',', ' ']).any(|feature| feature == "bundled"), "{bindings}");
}

#[test]
fn shipped_programs_have_no_test_features() {
    let script = fs::read_to_string(crate::root().join("deploy/compile.sh")).unwrap();
    let packages = script.split("--package ").skip(1).map(|it| it.split(' ').next().unwrap());
    let packages = String::from_iter(packages.map(|name| format!(" --package {name}")));
    let test_features = |packages: &str| {
        let arguments = "tree --offline --locked --edges no-dev --prefix none --format {f}";
        let tree = cargo(&crate::root(), &format!("{arguments}{packages}"));
        let names = ["fuzzing", "memory", "planted-bugs", "test-util", "testing"].into_iter();
        Vec::from_iter(names.filter(|name| tree.split([',', ' ', '\n']).any(|it| it == *name)))
    };
    assert_eq!(test_features(&packages), [""; 0]);
    assert!(test_features(" --workspace").contains(&"planted-bugs"));
}

/// Cargo does not cap the lints of a path dependency, and a newer compiler may find more.
#[test]
fn no_lint_of_style_stops_a_build_outside_the_gate() {
    for manifest in ["Cargo.toml", "benches/peers/Cargo.toml"] {
        let text = fs::read_to_string(crate::root().join(manifest)).unwrap();
        let lints = text.split_once("lints.rust]\n").unwrap().1.split("\n\n").next().unwrap();
        let errors = Vec::from_iter(lints.lines().filter(|it| !it.ends_with(r#"= "warn""#)));
        assert_eq!(errors, [r#"unsafe_code = "deny""#], "{manifest}");
    }
}

#[test]
fn a_new_crate_needs_a_rule() {
    assert_eq!(found(&["telegraph-novelty"], 1, &[]).len(), 1);
}

#[test]
fn a_manifest_without_the_lints_is_found() {
    assert!(takes_lints("[package]\nname = \"a\"\n\n[lints]\nworkspace = true\n"));
    assert!(!takes_lints("[package]\nworkspace = true\n"));
    assert!(!takes_lints("[lints]\nworkspace = false\n"));
}
