//! What a person does without the host's shell: create the account, and pair further browsers.

use std::fs;
use std::net::Ipv4Addr;

use regex::Regex;
use serde_json::json;
use telegraph_service::testing::shown;
use telegraph_system_tests::remote::Host;
use telegraph_system_tests::site::{Site, password};

use super::http::{Caller, URL};
use super::limits::set;

pub(super) fn found(pattern: &str, text: &str) -> String {
    Regex::new(pattern).unwrap().captures(text).expect(text)[1].to_owned()
}

#[test]
fn a_link_creates_one_account_whose_browsers_pair_and_revoke_each_other() {
    let site = Site::at(Ipv4Addr::LOCALHOST, 1, &["bob"]);
    let mut host = Host::start(&site, URL);
    let phone = enrol(&host);
    let code = || found(r#"id="code"[^>]*>([^<]+)"#, &phone.unlock().text("/api/root", &json!({})));
    let shown = code();
    host.program.kill();
    host.restart();
    assert_eq!(code(), shown, "the code stays until it is confirmed");
    assert!(!phone.text("/api/root", &json!({})).contains(&shown), "a locked browser has it");
    let phone = phone.unlock();
    assert_eq!(phone.post("/api/confirm-code", &json!({ "group": "x" })).0, 422);
    assert_eq!(phone.post("/api/confirm-code", &json!({ "group": shown })).0, 200);
    assert!(!phone.text("/api/root", &json!({})).contains(&shown));
    pair_and_revoke(&host, &phone);
}

fn enrol(host: &Host) -> Caller {
    let [replaced, expired] = [(); 2].map(|()| Caller::opening(host, &host.enrolment_link()));
    assert_eq!([&replaced, &expired].map(|it| it.status("GET /api/link")), [401, 200]);
    set(
        host,
        "first browser",
        "created_unix_ms",
        telegraph_sdk::internal::unix_ms() - 24 * 3_600_000,
    );
    assert_eq!(expired.status("GET /api/link"), 401);

    let link = Caller::opening(host, &host.enrolment_link());
    assert!(!host.site.ok("alice", &["browsers"]).to_string().contains("telegraph:"));
    let form = |username| json!({ "username": username, "password": password("alice") });
    assert_eq!(link.post("/api/unlock", &form("<a>")).1["code"], "error-name");
    assert_eq!(link.post("/api/unlock", &form("bob")).1["code"], "error-name-taken");
    // The link does not open an account that has come into the profile in another way.
    let settings = |name| host.site.system.profile(name).join("profile.toml");
    fs::copy(settings("bob"), settings("alice")).unwrap();
    assert_eq!(link.post("/api/unlock", &form("alice")).0, 401);
    fs::remove_file(settings("alice")).unwrap();

    let link = Caller::opening(host, &host.enrolment_link());
    let lost = link.enter(&form("alice"));
    // Until its key is used, the link leads into the account, but only with its password.
    set(host, "first browser", "created_unix_ms", 0);
    let other = json!({ "username": "eve", "password": "another password" });
    assert_eq!(link.post("/api/unlock", &other).1["code"], "error-wrong-password");
    let phone = link.enter(&form("alice"));
    assert_eq!(host.site.ok("alice", &["browsers"])["browsers"].as_array().unwrap().len(), 1);
    assert_eq!([&lost, &phone].map(|it| it.status("GET /api/root")), [401, 200]);
    assert_eq!(link.post("/api/unlock", &form("alice")).0, 401, "a link works once");
    assert_eq!(Caller::local(host).status("GET /api/list"), 423);
    let invitation = host.site.ok("bob", &["invite"]);
    let again = ["browsers", "invite", "eve", "--invitation", invitation["link"].as_str().unwrap()];
    assert!(shown(&host.site.system.command("alice", &again)).contains("error-profile-taken"));
    phone
}

fn pair_and_revoke(host: &Host, phone: &Caller) {
    let wrong = "a wrong one";
    for (path, form) in [
        ("/api/pair-browser", json!({ "browser": "other", "password": wrong })),
        ("/api/password", json!({ "old": wrong, "new": "another password" })),
    ] {
        assert_eq!(phone.post(path, &form).1["code"], "error-wrong-password");
    }
    assert_eq!(host.site.ok("alice", &["browsers"])["browsers"][0]["failed_attempts"], 2);

    let link = |maker: &Caller, name: &str| {
        let form = json!({ "browser": name, "password": password("alice") });
        maker.bearing(&found("#pair=([0-9a-f]+)", &maker.text("/api/pair-browser", &form)))
    };
    let laptop = link(phone, "laptop").unlock();
    let middle = link(phone, "middle").unlock();
    let last = link(&middle, "last").unlock();
    let unused = link(&middle, "unused");
    let revoked = host.site.system.command("alice", &["browsers", "revoke", "middle"]);
    assert!(shown(&revoked).contains("still have access: last"));
    assert_eq!([&middle, &unused, &last].map(|it| it.status("GET /api/link")), [401, 401, 200]);

    // Revoking the browser in the middle has not hidden where the last one comes from.
    let all =
        json!({ "whom": "first browser", "with_paired": true, "password": password("alice") });
    assert_eq!(laptop.post("/api/revoke-browser", &all).0, 200);
    assert_eq!([phone, &last, &laptop].map(|it| it.status("GET /api/list")), [401, 401, 200]);
}
