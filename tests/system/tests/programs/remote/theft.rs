//! What a stolen phone cannot do.

use serde_json::{Value, json};
use telegraph_sdk::internal::profile::Profile;
use telegraph_service::testing::{shown, text};
use telegraph_system_tests::remote::Host;
use telegraph_system_tests::site::password;

use super::http::Caller;

pub(super) fn a_weaker_lock_and_a_revocation_need_the_password(host: &Host, owner: &Caller) {
    let stolen = Caller::pair(host, "stolen");
    let lock = |time| json!({ "display_name": "", "lock_after": time });
    for (path, mut form) in [
        ("/api/settings", lock("off")),
        ("/api/settings", lock("1h")),
        ("/api/revoke-browser", json!({ "whom": "phone" })),
        ("/api/revoke-browser", json!({ "whom": "stolen", "with_paired": true })),
    ] {
        assert_eq!(stolen.post(path, &form).1["code"], "error-needs-password", "{form}");
        form["password"] = "a wrong one".into();
        assert_eq!(stolen.post(path, &form).1["code"], "error-wrong-password", "{form}");
    }
    let list = host.site.ok("alice", &["browsers"]);
    let record = list["browsers"].as_array().unwrap().last().unwrap();
    assert!(record["failed_attempts"] == 4 && record["lock_after_seconds"].is_null(), "{record}");

    // It can give up rights of its own.
    assert_eq!(stolen.post("/api/settings", &lock("10min")).0, 200);
    let revocation = json!({ "whom": "stolen" });
    assert_eq!(stolen.post("/api/revoke-browser", &revocation).0, 200);
    assert_eq!([&stolen, owner].map(|it| it.status("GET /api/list")), [401, 200]);

    // A link ends with its key, also if that was never used.
    let link = Caller::with_link(host, "stolen");
    let unused = link.unlock();
    let revocation = json!({ "whom": "stolen", "password": password("alice") });
    assert_eq!(owner.post("/api/revoke-browser", &revocation).0, 200);
    assert_eq!([&link, &unused].map(|it| it.status("GET /api/link")), [401, 401]);
}

pub(super) fn a_new_key_revokes_the_browsers(host: &mut Host, owner: &Caller, code: &Value) {
    // After a change on another device, the browser that brings the new password stays.
    let stolen = Caller::pair(host, "stolen");
    // The host has just been upgraded from 0.1.2, which did not write this file, and waits.
    host.program.kill();
    std::fs::remove_file(host.site.system.profile("alice").join("page-browsers/account")).unwrap();
    host.restart();
    let (code, _) = change_key(host, "laptop", code, "a second password");
    let owner = owner.enter(&json!({ "password": "a second password" }));
    assert_eq!(stolen.status("GET /api/root"), 401);
    assert!(owner.text("/api/list", &json!({})).contains("new pairing link: stolen."));

    host.program.kill();
    let (_, printed) = change_key(host, "alice", &code, "a third password");
    assert!(printed.contains("new pairing link: phone."), "{printed}");
    host.restart();
    let [first, second] = ["first", "second"].map(|name| Caller::with_link(host, name));
    first.enter(&json!({ "password": "a third password" }));
    assert_eq!([&owner, &second].map(|it| it.status("GET /api/link")), [401, 200]);
}

/// Changes the key of the host's account in a profile. Returns the next code, and all output.
pub(super) fn change_key(host: &Host, profile: &str, code: &Value, new: &str) -> (Value, String) {
    let code = host.site.file("code", code.as_str().unwrap().as_bytes());
    let new = host.site.file("new", new.as_bytes());
    let files = ["--code-file", text(&code), "--new-password-file", text(&new)];
    let owner = Profile::settings_of(&host.site.system.profile("alice")).unwrap().username.unwrap();
    let command = [&["recover", owner.as_str(), "--new-key"], &files[..]].concat();
    let output = host.site.system.command(profile, &command);
    assert!(output.status.success(), "{}", shown(&output));
    let mut reply: Value = serde_json::from_slice(&output.stdout).unwrap();
    (reply["recovery_code"].take(), shown(&output))
}
