//! Words, and where they may stand.

use crate::source::{Source, Violation, line_of};

/// Words of the code, below which folders they are looked for, and where alone they may be found.
struct Named {
    words: &'static [&'static str],
    below: &'static [&'static str],
    allowed: &'static [&'static str],
    why: &'static str,
}

const EVERYWHERE: &[&str] = &[""];

const NAMED: [Named; 10] = [
    Named {
        words: &["target_os", "target_vendor"],
        below: &["bins/", "identity-store/", "peer-messaging/", "proto/", "raft-core/"],
        allowed: &[
            "peer-messaging/web/src/browser.rs",
            "identity-store/service/src/limits/system.rs",
            "peer-messaging/interface/src/memory/system.rs",
            "peer-messaging/sdk/src/system.rs",
            "raft-core/base/src/disk/system",
            "raft-core/ops/src/http/system.rs",
            "raft-core/sim/src/system.rs",
        ],
        why: "one module of a crate knows the operating system",
    },
    Named {
        words: &["unix", "rustix"],
        below: &["proto/", "raft-core/"],
        allowed: &[
            "raft-core/base/src/disk/system",
            "raft-core/examples/kv_service/system.rs",
            "raft-core/net/src/lib.rs",
            "raft-core/net/src/system",
            // The host and its parts are for Unix alone.
            "raft-core/host/examples/ledger/",
            "raft-core/ops/",
            "raft-core/sim/src/system.rs",
            "raft-core/sqlite/examples/",
            "raft-core/sqlite/src/system.rs",
        ],
        why: "these crates also build for Windows",
    },
    Named {
        words: &["dial", "connect", "resolve", "UdpSocket", "fs"],
        below: &["peer-messaging/relay/src/"],
        allowed: &["peer-messaging/relay/src/tests"],
        why: "a relay calls no address, and stores nothing",
    },
    Named {
        words: &["unsafe"],
        below: EVERYWHERE,
        allowed: &[
            "raft-core/base/src/disk/real.rs",
            "raft-core/sim/src/system.rs",
            "raft-core/sqlite/src/raw.rs",
        ],
        why: "only mapped files, simulations and the calls of SQLite that rusqlite lacks need it",
    },
    Named {
        words: &["sled"],
        below: EVERYWHERE,
        allowed: &[
            "identity-store/src/database/on_disk.rs",
            "tests/system/tests/faults/power_loss/calibration.rs",
        ],
        why: "one file",
    },
    Named {
        words: &["redb"],
        below: EVERYWHERE,
        allowed: &[
            "peer-messaging/src/store",
            "raft-core/examples/kv_service",
            "raft-core/redb/",
            "tests/compatibility/tests/compatibility/stored/formats.rs",
        ],
        why: "the store, and an example of one",
    },
    Named {
        words: &["openraft"],
        below: EVERYWHERE,
        allowed: &[
            "raft-core/src/consensus.rs",
            "raft-core/src/consensus/adapter/",
            "raft-core/src/consensus/apply",
            "raft-core/src/consensus/fuzzing.rs",
            "raft-core/src/consensus/leadership/",
            "raft-core/src/consensus/membership",
            "raft-core/src/consensus/propose.rs",
            "raft-core/src/consensus/replication/",
            "raft-core/src/consensus/snapshot/",
            "raft-core/src/consensus/start/",
            "raft-core/src/consensus/status.rs",
            "raft-core/src/consensus/tests",
        ],
        why: "only the parts of consensus that adapt it",
    },
    Named {
        words: &["SystemTime", "Instant", "getrandom", "rand", "tonic", "axum"],
        below: &["identity-store/src/"],
        allowed: &[],
        why: "applying is the same on every replica, and knows no transport",
    },
    Named {
        words: &["axum", "serde_json", "http", "StatusCode", "tonic"],
        below: &["identity-store/service/src/api"],
        allowed: &[],
        why: "nothing below the edge knows JSON, HTTP or gRPC status",
    },
    Named {
        words: &["unwrap", "unwrap_err", "todo", "unimplemented", "dbg"],
        below: &["benches/peers/", "tests/fuzz/", "raft-core/sim/"],
        allowed: &[],
        why: "clippy denies it in the other crates",
    },
];

/// Libraries and clocks outside their place.
pub(crate) fn check_named(source: &Source) -> Vec<Violation> {
    let is_in = |places: &[&str]| places.iter().any(|place| source.path.starts_with(place));
    let mut violations = Vec::new();
    for named in NAMED.iter().filter(|named| is_in(named.below) && !is_in(named.allowed)) {
        // Where a library may not be named, neither may its tests; a clock is theirs to use.
        let everywhere = named.below == EVERYWHERE;
        if source.is_test() && !everywhere {
            continue;
        }
        let code = if everywhere { &source.code } else { &source.production };
        for word in named.words {
            let what = format!("`{word}` is named here: {}", named.why);
            violations.extend(lines_with_word(code, word).map(|it| source.violation(it, &what)));
        }
    }
    if source.path == "raft-core/src/lib.rs" {
        for (index, line) in source.code.lines().enumerate() {
            if ["pub mod consensus", "pub use consensus"].iter().any(|text| line.contains(text)) {
                violations.push(source.violation(index + 1, "consensus is nobody else's business"));
            }
        }
    }
    violations
}

/// Reports a gauge or a counter that the engine reads outside its telemetry.
pub(crate) fn check_metrics(source: &Source) -> Vec<Violation> {
    let is_engine = source.path.starts_with("raft-core/src/") && !source.is_test();
    if !is_engine || source.path.starts_with("raft-core/src/telemetry/") {
        return Vec::new();
    }

    let code = &source.production;
    let reads = code.match_indices("metrics.").filter(|(at, word)| {
        let statement = code[at + word.len()..].split(';').next().unwrap_or_default();
        // `metrics.get()` alone unpacks the table, and reads no metric.
        statement.split('.').skip(1).take(2).any(|call| call.starts_with("get()"))
    });
    let why =
        "a metric is read here: keep the state where it belongs, and let the metric mirror it";
    reads.map(|(at, _)| source.violation(line_of(code, at), why)).collect()
}

/// Reports packages in a lock file that do not come from the public registry.
pub(crate) fn check_lock(source: &Source) -> Vec<Violation> {
    let public = r#"source = "registry+https://github.com/rust-lang/crates.io-index""#;
    let lines = source.text.lines().enumerate();
    let foreign = lines.filter(|(_, line)| line.starts_with("source = ") && *line != public);
    foreign.map(|(index, _)| source.violation(index + 1, "not the public registry")).collect()
}

fn lines_with_word<'a>(code: &'a str, word: &'a str) -> impl Iterator<Item = usize> + 'a {
    let separates = |c: char| !(c.is_alphanumeric() || c == '_');
    let lines = code.lines().enumerate();
    let with_word = lines.filter(move |(_, line)| line.split(separates).any(|part| part == word));
    with_word.map(|(index, _)| index + 1)
}

#[cfg(test)]
fn found(check: fn(&Source) -> Vec<Violation>, path: &str, text: &str) -> Vec<String> {
    check(&Source::new(path, text)).iter().map(ToString::to_string).collect()
}

#[test]
fn a_library_outside_its_place_is_found_and_a_comment_is_not() {
    let text = "// sled is fine here\nuse sled::Db;\n";
    assert_eq!(
        found(check_named, "identity-store/src/database/on_disk.rs", text),
        Vec::<String>::new()
    );
    let elsewhere = found(check_named, "identity-store/src/store.rs", text);
    assert_eq!(elsewhere, ["identity-store/src/store.rs:2 `sled` is named here: one file"]);
    let text = "use openraft::Raft;\n";
    assert_eq!(
        found(check_named, "raft-core/src/consensus/adapter/log.rs", text),
        Vec::<String>::new()
    );
    assert_eq!(found(check_named, "raft-core/src/node.rs", text).len(), 1);
    assert_eq!(found(check_named, "raft-core/src/lib.rs", "pub use consensus::Log;\n").len(), 1);
    assert_eq!(found(check_named, "bins/client/src/a.rs", "fn f(d: redb::Database) {}").len(), 1);
}

#[test]
fn a_metric_that_the_engine_reads_is_found() {
    let text =
        "fn f() {\n metrics.keys.set(1);\n metrics.keys.get();\n metrics.peer(1).lag.get(); }";
    assert_eq!(found(check_metrics, "raft-core/src/node.rs", text).len(), 2);
    assert_eq!(found(check_metrics, "raft-core/src/telemetry/page.rs", text), [""; 0]);
}

#[test]
fn a_clock_or_a_transport_in_what_must_be_pure_is_found() {
    let clock = "fn f() { std::time::SystemTime::now(); }\n";
    assert_eq!(found(check_named, "identity-store/src/apply.rs", clock).len(), 1);
    assert_eq!(found(check_named, "identity-store/service/src/a.rs", clock), Vec::<String>::new());
    let tested = format!("#[cfg(test)]\nmod tests {{ {clock} }}\n");
    assert_eq!(found(check_named, "identity-store/src/apply.rs", &tested), Vec::<String>::new());
    let text = "use axum::Json;\nuse http::StatusCode;\n";
    assert_eq!(found(check_named, "identity-store/service/src/api/users.rs", text).len(), 3);
    assert_eq!(
        found(check_named, "identity-store/service/src/edge/rest.rs", text),
        Vec::<String>::new()
    );
}

#[test]
fn every_place_of_a_rule_exists() {
    for place in NAMED.iter().flat_map(|named| [named.below, named.allowed].concat()) {
        assert!(crate::root().join(place).exists(), "{place} is not there");
    }
}

#[test]
fn another_registry_is_found() {
    let lock = "source = \"registry+https://mirror.example/index\"\n";
    assert_eq!(found(check_lock, "Cargo.lock", lock).len(), 1);
}
