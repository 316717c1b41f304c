//! Limits on links, guesses, bodies and connections.

use std::fs;
use std::io::BufRead;
use std::net::TcpStream;

use serde_json::{Value, json};
use telegraph_service::testing::shown;
use telegraph_system_tests::remote::Host;
use telegraph_system_tests::site::password;
use telegraph_test_support::comes_true;

use super::http::{Caller, rest, status};

/// Changes a field of a stored browser, in place of minutes of waiting or guessing.
pub(super) fn set(host: &Host, name: &str, field: &str, value: impl Into<Value>) {
    let folder = host.site.system.profile("alice").join("page-browsers");
    let lock = fs::File::open(&folder).unwrap();
    lock.lock().unwrap();
    let found = Vec::from_iter(fs::read_dir(&folder).unwrap().flatten().filter_map(|it| {
        let record: Value = fs::read_to_string(it.path()).ok()?.parse().ok()?;
        (record["name"] == name).then(|| (it.path(), record))
    }));
    assert!(!found.is_empty());
    let value = value.into();
    for (file, mut record) in found {
        record[field] = value.clone();
        fs::rename(host.site.file("record", record.to_string().as_bytes()), file).unwrap();
    }
}

pub(super) fn links_expire_and_are_few(host: &Host) {
    let is_void = |link: &Caller| link.try_password(&password("alice")).0 == 401;
    let (replaced, old) = (Caller::with_link(host, "new"), Caller::with_link(host, "new"));
    set(host, "new", "created_unix_ms", telegraph_sdk::internal::unix_ms() - 600_000);
    assert!(is_void(&replaced) && is_void(&old));
    let foreign = Caller::with_link(host, "new");
    set(host, "new", "username", "former");
    assert!(is_void(&foreign));
    let guessed = Caller::with_link(host, "new");
    set(host, "new", "failed_attempts", 4);
    assert_eq!(guessed.try_password("a wrong one").1["code"], "error-wrong-password");
    assert!(is_void(&guessed));

    let pair = |name: &str| shown(&host.site.system.command("alice", &["browsers", "pair", name]));
    assert!(pair("PHONE").contains("error-browser-taken"));
    assert!(pair("a\x1b[2J").contains("error-browser-name"));
    let unanswered = Caller::with_link(host, "3").unlock();
    // Two are paired already.
    (3..=16).for_each(|number| drop(host.link(&number.to_string())));
    assert_eq!(unanswered.status("GET /api/root"), 401, "a key that was never used is replaced");
    assert!(pair("17").contains("error-browsers-full"));
    for name in ["15", "16"] {
        host.site.ok("alice", &["browsers", "revoke", name]);
    }
}

pub(super) fn bodies_streams_and_connections_are_bounded(open: &Caller) {
    for (path, length) in [("unlock", 4097), ("request", 2 << 20), ("file", 258 << 20)] {
        assert_eq!(status(&mut open.send(&format!("POST /api/{path}"), length, "")), 413);
    }
    let [first, _second, third] = [(); 3].map(|()| open.events());
    assert!(!rest(first).contains("locked"));
    let _idle = Vec::from_iter((0..140).map(|_| TcpStream::connect(open.address).unwrap()));
    let settings =
        json!({ "display_name": "Alice", "lock_after": "1h", "password": password("alice") });
    assert_eq!(open.post("/api/settings", &settings).0, 200);
    assert!(third.lines().any(|it| it.unwrap().contains(r#"{"epoch":1}"#)));
}

/// Returns the owner's browser, which neither strangers nor another browser have locked out.
pub(super) fn guesses_are_counted_across_a_kill(host: &mut Host, owner: &Caller) -> Caller {
    let (stolen, right) = (Caller::pair(host, "stolen"), password("alice"));
    let guess =
        |password: &str| stolen.bearing(stolen.key()).try_password(password).1["code"].take();
    (0..25).for_each(|_| assert_eq!(owner.bearing("stranger").try_password(&right).0, 401));
    (0..5).for_each(|_| assert_eq!(guess("a wrong one"), "error-wrong-password"));
    host.program.kill();
    host.restart();
    assert_eq!(guess(&right), "error-browser-wait");
    set(host, "stolen", "failed_attempts", 19);
    set(host, "stolen", "last_attempt_unix_ms", telegraph_sdk::internal::unix_ms() - 60_000);
    assert_eq!(guess("a wrong one"), "error-wrong-password");
    assert_eq!(stolen.try_password(&right).0, 401);

    assert_eq!(owner.status("GET /api/list"), 423);
    // An attempt that fails for another reason than its password is no guess.
    let run = host.site.arguments("alice", &["run"]);
    let mut holder = host.site.launch("telegraph", "holder", run);
    assert!(comes_true(|| host.site.system.profile("alice").join("page.sock").exists()));
    (0..6).for_each(|_| assert_eq!(owner.try_password(&right).0, 422));
    holder.kill();
    let owner = owner.unlock();
    assert_eq!([&owner, &Caller::local(host)].map(|it| it.status("GET /api/list")), [200, 423]);
    owner
}
