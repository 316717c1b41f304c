//! When the client calls a push service, and what it makes of the answers.

use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use telegraph_service::testing::text;
use telegraph_system_tests::push::PushService;
use telegraph_system_tests::remote::Host;
use telegraph_system_tests::site::Site;
use telegraph_test_support::comes_true;

use super::http::{Caller, URL};

/// The browser's public key in the example of RFC 8291.
const KEY: &str =
    "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4";
const TAKEN: &str = "201 Created";

fn start<'a>(site: &'a Site, service: &PushService) -> Host<'a> {
    Host::start_with(site, URL, &[&format!("--push-services=http://{}", service.address)])
}

/// Returns the code of the error, if there is one.
fn subscribe(browser: &Caller, service: &PushService, path: &str) -> Value {
    let endpoint = format!("http://{}{path}", service.address);
    let keys = json!({ "p256dh": KEY, "auth": "BTBZMqHH6r4Tts7J_aSIgg" });
    browser.post("/api/subscribe", &json!({ "endpoint": endpoint, "keys": keys })).1["code"].take()
}

#[test]
#[ignore = "waits for pauses: faces.sh"]
fn only_a_listed_push_service_is_called_and_its_answers_are_honoured() {
    let site = Site::at(Ipv4Addr::LOCALHOST, 1, &["alice"]);
    let [service, unlisted] = [(); 2].map(|()| PushService::start());
    let mut host = start(&site, &service);
    let phone = Caller::pair(&host, "phone");
    assert_eq!(subscribe(&phone, &unlisted, "/a"), "error-push-service");
    subscribe(&phone, &service, "/secret");
    service.take().answer(&format!("307 Elsewhere\r\nlocation: http://{}/", unlisted.address));
    unlisted.assert_silence();
    assert!(comes_true(|| phone.text("/api/dialog/settings", &json!({})).contains("HTTP 307")));
    assert!(!site.ok("alice", &["browsers"]).to_string().contains("/secret"));

    let listed = || site.ok("alice", &["browsers"])["browsers"][0]["push_problem"].to_string();
    subscribe(&phone, &service, "/refused");
    service.take().answer_with("403 Forbidden", r#"{"reason":"BadJwtToken"}"#);
    assert!(comes_true(|| listed().contains("BadJwtToken")));
    assert!(phone.text("/api/dialog/settings", &json!({})).contains("BadJwtToken"));

    for status in ["404 Not Found", "410 Gone"] {
        subscribe(&phone, &service, "/ended");
        assert_eq!(service.take().answer(status), "/ended");
        assert!(comes_true(|| phone.post("/api/push", &json!({})).1["endpoint"].is_null()));
        assert!(listed().contains(status));
    }

    subscribe(&phone, &service, "/busy");
    service.take().answer("500 Internal Server Error");
    let repeated = service.take();
    let paused = Instant::now();
    repeated.answer("429 Too Many Requests\r\nretry-after: 20");
    assert!(comes_true(|| phone.text("/api/dialog/settings", &json!({})).contains("HTTP 429")));
    // A host that waits for its password has a notice to send, but the pause outlasts the restart.
    host.program.kill();
    host.restart();
    assert_eq!(service.take().answer(TAKEN), "/busy");
    assert!(paused.elapsed() > Duration::from_secs(19));
}

#[test]
#[ignore = "waits for pauses: faces.sh"]
fn a_push_holds_up_nothing_respects_muting_and_ends_with_the_pairing() {
    let site = Site::at(Ipv4Addr::LOCALHOST, 1, &["alice", "bob"]);
    let service = PushService::start();
    let host = start(&site, &service);
    let _bob = site.online("bob");
    let send = || assert_eq!(site.ok("bob", &["send", "alice", "Hello"])["stage"], "delivered");
    let [phone, tablet] = ["phone", "tablet"].map(|name| Caller::pair(&host, name));
    subscribe(&phone, &service, "/phone");
    service.take().answer(TAKEN);
    // A stranger's request rings, too.
    send();
    let refused = service.take();
    site.ok("alice", &["conversation", "bob", "--mute=on"]);
    // That notice is not repeated after the muting.
    refused.answer("500 Internal Server Error");
    service.assert_silence();
    site.ok("alice", &["accept", "bob"]);
    send();
    service.assert_silence();

    site.ok("alice", &["conversation", "bob", "--mute=off"]);
    subscribe(&tablet, &service, "/tablet");
    let unanswered = service.take();
    assert_eq!(phone.status("POST /api/lock"), 200);
    send();
    let ringing = service.take();
    assert_eq!(ringing.body.len(), unanswered.body.len(), "the size shows the kind of notice");
    assert_eq!(ringing.answer(TAKEN), "/phone");

    // Not even the notice that waits for the tablet goes out.
    site.ok("alice", &["browsers", "revoke", "--all"]);
    drop(unanswered);
    send();
    service.assert_silence();
}

#[test]
#[ignore = "waits for pauses: faces.sh"]
fn whatever_raises_the_badge_rings_once_also_across_a_restart() {
    let site = Site::at(Ipv4Addr::LOCALHOST, 1, &["alice", "carol"]);
    site.system.write_password("bob");
    let code = site.ok("bob", &["register", "bob"])["recovery_code"].take();
    let service = PushService::start();
    let mut host = start(&site, &service);
    let phone = Caller::pair(&host, "phone");
    let rings_with_badge = |count: u64| {
        service.take().answer(TAKEN);
        let list = phone.text("/api/list", &json!({}));
        assert!(list.contains(&format!(r#"id="list" data-unread="{count}""#)), "{list}");
    };
    subscribe(&phone, &service, "/phone");
    rings_with_badge(0);

    site.ok("bob", &["send", "alice", "Welcome"]);
    rings_with_badge(1);
    site.ok("alice", &["read", "bob"]);
    site.ok("alice", &["accept", "bob"]);
    site.ok("carol", &["send", "alice", "Welcome"]);
    rings_with_badge(1);

    site.ok("alice", &["verify", "bob", "--confirm"]);
    let code = site.file("code", code.as_str().unwrap().as_bytes());
    let new = site.system.password_file("bob");
    std::fs::write(&new, "another password").unwrap();
    site.ok(
        "bob",
        &["recover", "--new-key", "--code-file", text(&code), "--new-password-file", text(&new)],
    );
    assert!(comes_true(|| phone.text("/api/list", &json!({})).contains("Safety number changed")));
    site.ok("bob", &["send", "alice", "My laptop was stolen"]);
    rings_with_badge(2);

    // A restart repeats only a notice that the service has not taken.
    site.ok("bob", &["send", "alice", "Please call me"]);
    let unanswered = service.take();
    host.program.kill();
    drop(unanswered);
    let mut host = start(&site, &service);
    service.take().answer(TAKEN);
    service.assert_silence();
    host.program.kill();
    let _host = start(&site, &service);
    service.assert_silence();
}
