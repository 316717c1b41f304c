//! `log`, `dump` and the access log.

use serde_json::{Value, json};
use telegraph_test_support::until;

use crate::support::{STORES, Site, patiently, send};

fn lines(site: &Site, arguments: &str) -> Vec<Value> {
    let output = site.ok(arguments);
    // A busy machine can add warnings.
    let json = output.lines().filter(|line| line.starts_with(['{', '[']));
    json.map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn commands(site: &Site, arguments: &str) -> Value {
    lines(site, arguments).iter().map(|line| line["command"].clone()).collect()
}

#[tokio::test]
async fn log_and_dump_show_a_node_a_backup_and_the_state_before_a_command() {
    for store in STORES {
        let state = |notes: &[&str]| match store {
            "memory" => vec![json!(notes)],
            _ => Vec::from_iter(
                (1..)
                    .zip(notes)
                    .map(|(nth, it)| json!({"table": "notes", "key": nth, "value": it})),
            ),
        };
        let site = Site::new(store);
        let mut node = site.start(0, 1, "").ready().await;
        assert_eq!(site.ok("log --data-dir n0"), "");
        node.add("a").await;
        site.ok("backup early --snapshot --data-dir n0");
        let second = node.add("b").await;
        let third = node.add("c").await;
        node.add("c").await;
        site.ends("backup whole --with-log --data-dir n0", 0, "the last snapshot and the log");
        site.ends("backup image --json --data-dir n0", 0, r#""entries":0"#);
        site.ends("log --backup image", 0, "--with-log");
        assert_eq!(lines(&site, "dump --backup image"), state(&["a", "b", "c"]));
        assert_eq!(lines(&site, "log --data-dir n0").len(), 3);
        assert_eq!(commands(&site, "log --backup whole"), json!([{"Add": "b"}, {"Add": "c"}]));
        for source in ["--data-dir n0", "--backup whole"] {
            let [last] =
                lines(&site, &format!("log --after {second} {source}")).try_into().unwrap();
            assert_eq!((&last["position"], &last["reply"]), (&json!(third), &json!({"Count": 3})));
            assert_eq!(lines(&site, &format!("dump {source}")), state(&["a", "b", "c"]));
        }
        site.ends("dump other --data-dir n0", 1, "no table");
        site.ends("log --after T1-I999 --data-dir n0", 1, "this log ends at");
        if store == "tables" {
            assert_eq!(lines(&site, "dump notes --backup early"), state(&["a"]));
        }

        let _ = node.post("commands", json!("Panic")).send().await;
        node.exit_code().await;
        site.ends("dump --data-dir n0", 69, "no node runs");
        site.ok(&format!("backup before --before {third} --data-dir n0"));
        assert_eq!(lines(&site, "dump --backup before"), state(&["a", "b"]));
        site.ok("backup broken --data-dir n0");
        site.ends("log --backup broken", 1, "--proposed");
        assert_eq!(
            lines(&site, "log --backup broken --proposed").pop().unwrap()["command"],
            "Panic"
        );
        let mut files = std::fs::read_dir(site.path("")).unwrap();
        assert!(!files.any(|it| it.unwrap().file_name().to_string_lossy().starts_with(".tmp")));
    }
}

#[tokio::test]
async fn no_timer_fires_in_a_backup_that_is_dumped() {
    let mut site = Site::new("tables");
    site.variables = vec![("RELEASE", "first")];
    let node = site.start(0, 1, "").ready().await;
    patiently(node.keyed("k", json!({"armed": true}))).await;
    until("the timer", async || node.notes().await == false).await;
    let fired = lines(&site, "log --data-dir n0")[1]["position"].take();
    drop(node);
    site.ok(&format!("backup armed --before {} --data-dir n0", fired.as_str().unwrap()));
    assert_eq!(lines(&site, "dump --backup armed")[0]["value"], true);
}

#[tokio::test]
async fn the_access_log_names_the_caller_and_nothing_that_it_has_sent() {
    let site = Site::new("memory");
    let flags = "--tokens tokens --access-log --log warn --log-format json --request-timeout 1h";
    let node = site.dev(flags).await;
    let position = node.add("secret").await;
    send(node.post("commands", json!("Internal"))).await;
    send(node.get("/secret?secret")).await;
    node.until_metric("host_http_requests 0\n").await;
    let impatient = tokio::spawn(node.get("/hang").send());
    node.until_metric("host_http_requests 1\n").await;
    impatient.abort();
    for wanted in [
        json!({"caller": "all", "route": "/v1/commands", "status": 200, "position": position}),
        json!({"caller": "all", "route": "/v1/commands", "status": 403, "position": null}),
        json!({"caller": "all", "route": "/hang", "status": 499}),
        json!({"route": "unknown", "status": 404}),
    ] {
        let is_wanted = |line: &str| {
            let fields = &serde_json::from_str::<Value>(line).unwrap_or_default()["fields"];
            let mut wanted = wanted.as_object().unwrap().iter();
            fields["duration_ms"].is_number() && wanted.all(|(name, value)| fields[name] == *value)
        };
        until(&wanted.to_string(), async || node.log().lines().any(is_wanted)).await;
    }
    assert!(!node.log().contains("secret") && !node.log().contains(&site.token));
}
