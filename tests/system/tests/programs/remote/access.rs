//! Rights of each kind of caller. Routes, dialogs and requests are read from the sources, so a new
//! one is tested without a change here, and is expected to be refused.

use std::collections::BTreeSet;

use regex::Regex;
use serde_json::{Value, json};
use telegraph_service::testing::text;
use telegraph_system_tests::remote::Host;

use super::http::{Caller, rest};

macro_rules! page_source {
    ($file:literal) => {
        include_str!(concat!("../../../../../peer-messaging/page/src/", $file))
    };
}

const ROUTES: &str = "begin conversation decline dismiss events file file/1 focus input list lock \
    picture/1 request revoke-browser root settings survey unlock link preview/1 pair-browser \
    password confirm-code push subscribe unsubscribe";
const DIALOGS: &str = "account attach begin contact delete details emoji emoji-grid enlarge \
    forward help hits invite message others search settings verify";
const REQUESTS: &str = "accept accept-key block cancel connect conversation delete \
    delete-conversation edit ignore react retry send shown timer typing unblock verify";

fn is_in(list: &str, name: &str) -> bool {
    list.split(' ').any(|it| it == name)
}

/// Returns method and path of each local and remote route below `/api`.
fn routes() -> BTreeSet<(String, String)> {
    let sources = concat!(page_source!("routes.rs"), page_source!("remote.rs"));
    let route = Regex::new(r#"\.route\(\s*"/([^"]+)",\s*([a-z]+)\("#).unwrap();
    let dialog = Regex::new(r#""([a-z-]+)" =>"#).unwrap();
    assert_eq!(route.find_iter(sources).count(), sources.matches(".route(").count());
    let routes = route.captures_iter(sources).map(|it| {
        (it[2].to_uppercase(), it[1].replace("{number}", "1").replace("{name}", "unknown"))
    });
    let dialogs = dialog.captures_iter(page_source!("view.rs"));
    routes.chain(dialogs.map(|it| ("GET".into(), format!("dialog/{}", &it[1])))).collect()
}

pub(super) fn every_route_checks_its_caller(host: &Host, open: &Caller, revoked: &Caller) {
    let (local, link, routes) = (Caller::local(host), Caller::with_link(host, "new"), routes());
    let (key, credential) = open.secrets.split_once('.').unwrap();
    let other = Caller::pair(host, "other");
    let strangers = ["", "../vault", credential, &local.secrets, &revoked.secrets, revoked.key()];
    let locked = [key.to_owned(), format!("{key}.{key}"), format!("{}.{credential}", other.key())];
    let misplaced = [
        ("host: other.test\r\nx-forwarded-host: chat.test\r\norigin: https://chat.test", 421),
        ("host: chat.test\r\norigin: https://other.test", 403),
        ("host: chat.test\r\norigin: http://chat.test", 403),
        ("host: chat.test\r\norigin: null", 403),
    ];
    let from = |headers: &str| Caller { headers: headers.into(), ..open.clone() };
    assert!(routes.len() > 45);
    for (method, path) in &routes {
        let route = &format!("{method} /api/{path}");
        let expect =
            |who: &Caller, status| assert_eq!(who.status(route), status, "{route} {who:?}");
        strangers.iter().for_each(|it| expect(&open.bearing(it), 401));
        misplaced.iter().for_each(|(headers, status)| expect(&from(headers), *status));
        if method == "POST" {
            expect(&from("host: chat.test"), 403);
        }
        // 400 is the handler's answer to the empty body.
        let (with_link, with_key) = match &**path {
            "unlock" => (400, 400),
            "link" => (200, 200),
            "root" | "events" => (401, 200),
            _ => (401, 423),
        };
        expect(&link, with_link);
        locked.iter().for_each(|it| expect(&open.bearing(it), with_key));
        match path.strip_prefix("dialog/") {
            Some(name) if !is_in(DIALOGS, name) => {
                expect(open, 403);
                assert_eq!(open.post(&format!("/api/{path}"), &json!({})).0, 403);
            }
            None if !is_in(ROUTES, path) => expect(open, 404),
            _ if path == "lock" => expect(&other, 200),
            _ => assert!([200, 400, 422].contains(&open.status(route)), "{route}"),
        }
    }
    for route in ["POST /return", "POST /credential", "GET /../vault.json", "GET //api/list"] {
        assert_eq!(open.status(route), 404, "{route}");
    }
    for route in ["GET /", "GET /pairing", "GET /manifest.json", "GET /api/root"] {
        let answer = rest(open.bearing(key).send(route, 0, ""));
        assert!(answer.contains("200 OK") && answer.contains("strict-transport-security"));
        assert!(!answer.contains("alice") && !answer.contains("data-key"), "{answer}");
        misplaced.iter().for_each(|(it, status)| assert_eq!(from(it).status(route), *status));
    }
    assert!(rest(from(misplaced[0].0).send("GET /", 0, "")).contains("--remote-url"));
    assert!(rest(from(misplaced[1].0).send("GET /", 0, "")).contains("header Origin"));
    assert_eq!(from("host: chat.test").status("HEAD /"), 200);

    // Each has its own lock, and its own listener.
    assert_eq!([&other, open, &local].map(|it| it.status("GET /api/list")), [423, 200, 200]);
    assert_eq!(local.status("POST /api/lock"), 200);
    assert_eq!([open, &local].map(|it| it.status("GET /api/list")), [200, 423]);
    assert_eq!(local.bearing(&open.secrets).status("GET /api/root"), 401);
}

pub(super) fn only_listed_requests_are_performed(host: &Host, open: &Caller) {
    let schema: Value = include_str!("../../../../../docs/schema.json").parse().unwrap();
    let (secret, target) = (host.site.file("secret", b"x"), host.site.root.path().join("target"));
    for kind in schema["$defs"]["Request"]["oneOf"].as_array().unwrap() {
        let mut request = json!({});
        for field in kind["required"].as_array().unwrap().iter().filter_map(Value::as_str) {
            request[field] = match field {
                "command" => kind["properties"]["command"]["const"].clone(),
                "words" | "numbers" => json!([]),
                "message" | "seconds" => json!(60),
                "format" => json!("jsonl"),
                "path" => json!(target),
                _ => json!("?"),
            };
        }
        let (status, answer) = open.post("/api/request", &request);
        let is_allowed = is_in(REQUESTS, request["command"].as_str().unwrap());
        assert!(answer.is_object() && (status != 403) == is_allowed, "{request}: {status}");
    }
    for request in [
        json!({ "command": "send", "to": "alice", "file": secret }),
        json!({ "command": "files", "action": { "save": { "message": 1, "path": target } } }),
    ] {
        assert_eq!(open.post("/api/request", &request).0, 403, "{request}");
    }
    let settings = json!({ "display_name": "", "lock_after": "1h", "port_mapping": true });
    assert_eq!(open.post("/api/settings", &settings).0, 422);
    assert!(!target.exists() && !host.site.system.profile("alice").join("config.toml").exists());
}

pub(super) fn revocation_ends_streams_and_uploads(host: &Host, lost: &Caller) {
    let upload = lost.send("POST /api/file", 1000, "{");
    let streams = [lost.events(), lost.bearing(lost.key()).events()];
    host.site.ok("alice", &["browsers", "revoke", "Lost"]);
    assert_eq!(lost.status("GET /api/list"), 401);
    let start = std::time::Instant::now();
    assert!(streams.map(rest).iter().all(|it| it.contains("epoch")));
    assert!(!rest(upload).contains("200 OK"));
    println!("all requests ended {:?} after the revocation", start.elapsed());
}

pub(super) fn a_credential_ends_with_lock_time_and_password(host: &Host, open: &Caller) {
    let (idle, stream) = (Caller::pair(host, "idle"), open.events());
    let idle_stream = idle.events();
    let settings = json!({ "display_name": "", "lock_after": "1s" }).to_string();
    rest(idle.send("POST /api/settings", settings.len(), &settings));
    rest(idle_stream);
    assert_eq!([&idle, open].map(|it| it.status("GET /api/list")), [423, 200]);

    let new = host.site.file("new-password", b"another password");
    host.site.ok("alice", &["passwd", "--new-password-file", text(&new)]);
    rest(stream);
    assert_eq!(open.status("GET /api/list"), 423);
    assert_eq!(open.try_password("another password").0, 200);
    assert_eq!(open.status("GET /api/list"), 423, "the old credential does not return");
    host.site.ok("alice", &["browsers", "revoke", "--all"]);
    assert_eq!([&idle, open].map(|it| it.status("GET /api/root")), [401, 401]);
}
