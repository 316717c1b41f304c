//! A browser that was paired with alice's remote web UI still gets in, and stays subscribed.

use std::net::TcpListener;
use std::{fs, thread};

use serde_json::{Value, json};
use telegraph_service::testing::{Process, eventually, free_address};
use tempfile::TempDir;

use crate::site::programs::Programs::{self, New};
use crate::site::{Site, request};
use crate::stored::records::{check_with_releases, for_each_release_with};

/// The test takes the place of the proxy, so this name occurs only in headers.
const URL: &str = "https://chat.test";

/// The browser's public key in the example of RFC 8291.
const PUSH_KEY: &str =
    "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4";

/// The remote web UI of alice.
struct Web {
    process: Process,
    address: String,
}

#[test]
fn a_paired_browser_unlocks() {
    for_each_release_with("browser", |records| {
        let root = records.unpack("browser");
        let mut site = Site::prepare(root.path(), New);
        site.start(&[]);
        records.compare("browser", |question| site.ask(question));
        let link = site.ask("alice browsers pair tablet");
        assert!(link["link"].as_str().unwrap().starts_with(URL), "the URL was saved: {link}");
        unlock(&site, &fs::read_to_string(site.root.join("browser.key")).unwrap());
    });
}

#[test]
fn a_push_subscription_and_its_key_are_kept() {
    check_with_releases("push", &subscribe(New), |root| {
        let recorded: Value =
            serde_json::from_slice(&fs::read(root.join("push.json")).unwrap()).unwrap();
        let mut site = Site::prepare(root, New);
        site.start(&[]);
        let (mut web, secrets) = enter(&site, recorded["endpoint"].as_str().unwrap());
        assert_eq!(web.post("push", &secrets, &json!({})), recorded);
    });
}

/// Lets a browser subscribe to notifications, and saves what it is then told as `~/push.json`.
pub(super) fn subscribe(programs: Programs) -> TempDir {
    let root = tempfile::tempdir().unwrap();
    let mut site = Site::prepare(root.path(), programs);
    site.start(&[]);
    site.play("alice register alice");
    pair(&site);
    // This service hangs up, which ends no subscription. So do the recorded ports in later runs.
    let service = TcpListener::bind(free_address()).unwrap();
    let endpoint = format!("http://{}", service.local_addr().unwrap());
    thread::spawn(move || service.incoming().for_each(drop));
    let (mut web, secrets) = enter(&site, &endpoint);
    let keys = json!({ "p256dh": PUSH_KEY, "auth": "BTBZMqHH6r4Tts7J_aSIgg" });
    web.post("subscribe", &secrets, &json!({ "endpoint": endpoint, "keys": keys }));
    let state = web.post("push", &secrets, &json!({}));
    assert!(state["endpoint"] == endpoint && state["key"].is_array(), "{state}");
    fs::write(site.root.join("push.json"), state.to_string()).unwrap();
    assert!(web.process.terminate().success());
    // An archive has no certificates either, since each site makes its own.
    fs::remove_dir_all(site.root.join("certs")).unwrap();
    root
}

/// Serves the remote web UI with one push service. Returns it with the paired browser's secrets.
fn enter(site: &Site, push_service: &str) -> (Web, String) {
    let mut web = Web::start(site, &[format!("--push-services={push_service}")]);
    let key = fs::read_to_string(site.root.join("browser.key")).unwrap();
    let secrets = format!("{key}.{}", web.unlock(site, &key)["credential"].as_str().unwrap());
    (web, secrets)
}

/// Pairs a browser, and saves its key as `~/browser.key`.
pub(super) fn pair(site: &Site) {
    let link = site.ask(&format!("alice browsers pair phone --remote-url {URL}"));
    let (_, token) = link["link"].as_str().unwrap().split_once("#pair=").unwrap();
    fs::write(site.root.join("browser.key"), unlock(site, token)["key"].as_str().unwrap()).unwrap();
}

/// Serves the remote web UI until the password is accepted with a link's token or a browser's key.
fn unlock(site: &Site, secret: &str) -> Value {
    let mut web = Web::start(site, &[]);
    let reply = web.unlock(site, secret);
    assert!(web.process.terminate().success());
    reply
}

impl Web {
    fn start(site: &Site, flags: &[String]) -> Web {
        let address = free_address().to_string();
        let mut arguments = site.arguments("alice");
        arguments.extend(["web", "--no-open", "--remote-url", URL].map(String::from));
        arguments
            .extend([format!("--remote-listen={address}"), format!("--listen={}", free_address())]);
        arguments.extend_from_slice(flags);
        let mut process =
            site.programs.process("telegraph", arguments, site.system.log("alice"), 0);
        process.start();
        Web { process, address }
    }

    fn unlock(&mut self, site: &Site, secret: &str) -> Value {
        let password = fs::read_to_string(site.system.password_file("alice")).unwrap();
        self.post("unlock", secret, &json!({ "password": password.trim_end() }))
    }

    /// Calls a route that must succeed. An empty answer becomes `null`.
    fn post(&mut self, route: &str, secret: &str, body: &Value) -> Value {
        let url = format!("http://{}/api/{route}", self.address);
        let (status, reply) = eventually("the remote web UI answers", || {
            self.process.assert_running();
            request::send(None, |client| {
                let post = client.post(&url).bearer_auth(secret);
                post.header("host", "chat.test").header("origin", URL).json(body)
            })
        });
        assert_eq!(status, 200, "{reply}");
        if reply.is_empty() { Value::Null } else { serde_json::from_str(&reply).unwrap() }
    }
}
