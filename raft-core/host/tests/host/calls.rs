//! Commands and queries at one node.

use serde_json::{Value, json};

use crate::support::{STORES, Site, ok, refused, send};

#[tokio::test]
async fn an_error_after_apply_says_that_the_command_has_happened() {
    let site = Site::new("memory");
    let node = site.dev("--keep-reply-bytes 0").await;
    let long = json!({"Echo": "x".repeat(600_000)});
    let first = ok(node.keyed("long", &long)).await;
    assert!(ok(node.keyed("long", &long)).await == first);
    // This reply displaces the first one from memory.
    ok(node.keyed("other", &long)).await;
    assert_eq!(send(node.keyed("long", &long)).await.1["position"], first["position"]);
    for (request, expected) in
        [(node.keyed("long", &long), 409), (node.keyed("grid", json!("Grid")), 500)]
    {
        let (status, problem) = send(request).await;
        assert_eq!((status, &problem["may_have_happened"]), (expected, &json!(true)), "{problem}");
    }
}

#[tokio::test]
async fn a_bad_request_is_refused_with_its_cause_and_the_node_goes_on() {
    let nested = |depth| format!(r#"{{"Nest":{}{}}}"#, "[".repeat(depth), "]".repeat(depth));
    for store in STORES {
        let site = Site::new(store);
        let node = site.dev("").await;
        for (path, body, status, words) in [
            ("commands", r#"{"Tag":{"from":"::1","tags":{"x":256}}}"#, 400, "Tag.tags.x"),
            ("commands", r#"{"Tag":{"from":"here"}}"#, 400, "Tag.from"),
            ("commands", r#"{"Tag":{}}"#, 400, "missing field `from`"),
            ("commands", r#"{"add":"a"}"#, 400, "`Add`"),
            ("commands", r#"{"Add":"a"}{"Add":"b"}"#, 400, "trailing"),
            ("commands?dry_run=true", r#"{"Add":"a"}"#, 400, "no parameters"),
            ("commands", "", 400, "EOF"),
            ("commands", &nested(100_000), 400, "recursion limit"),
            ("commands", r#""Internal""#, 403, "may not send"),
            ("queries", &nested(127), 400, "recursion limit"),
            ("queries", &json!({"Like": "x".repeat(70_000)}).to_string(), 413, "too_large"),
            ("queries", r#""Panic""#, 500, "query_failed"),
            ("queries?at_least=5", r#""All""#, 400, "at_least"),
            ("queries?at_least=T99999999999999-I999", r#""All""#, 400, "not reached"),
            ("queries?max_age=soon", r#""All""#, 400, "max_age"),
            ("queries?maxage=1s", r#""All""#, 400, "maxage"),
            ("changes", "", 405, "method"),
            ("other", "", 404, "openapi.json"),
        ] {
            refused(node.post(path, body), status, words).await;
        }
        refused(
            node.client.post(format!("{}/v1/commands", node.url)).body("{}"),
            415,
            "Content-Type",
        )
        .await;
        ok(node.post("commands", nested(126))).await;
        ok(node.post("queries", nested(126))).await;
        assert_eq!(node.notes().await, json!([]));
    }
}

#[tokio::test]
async fn a_backup_that_ends_before_a_panic_restores_the_service() {
    for store in STORES {
        let site = Site::new(store);
        let mut node = site.start(0, 1, "").ready().await;
        node.add("kept").await;
        assert_eq!(send(node.post("commands", json!("Panic"))).await.1["may_have_happened"], true);
        assert_eq!(node.exit_code().await, Some(1));
        let log = node.log();
        let report = log.lines().find(|line| line.starts_with("notes: ")).unwrap();
        assert!(report.contains("a mistake in apply"), "{report}");
        let position = report.split([' ', ':', ',', '.']).find(|word| word.contains("-I")).unwrap();
        site.ok(&format!("backup file --data-dir n0 --before {position}"));
        site.ok(&format!("restore file {}", site.flags(1, 1)));
        assert_eq!(site.start(1, 1, "").ready().await.notes().await, json!(["kept"]));
    }
}

#[test]
fn the_document_describes_types_as_json_reads_and_writes_them() {
    let text = Site::new("memory").ok("openapi");
    let document: Value = serde_json::from_str(&text).unwrap();
    for reference in text.split(r##""$ref":"#"##).skip(1).map(|it| it.split('"').next().unwrap()) {
        assert!(document.pointer(reference).is_some(), "{reference}");
    }
    for (name, required) in
        [("Command", json!(["from"])), ("Command-AsWritten", json!(["from", "tags"]))]
    {
        let tag = &document["components"]["schemas"][format!("{name}Tag")]["properties"]["Tag"];
        assert_eq!(
            (&tag["required"], &tag["properties"]["from"]["type"]),
            (&required, &json!("string"))
        );
    }
}
