//! A browser that was paired with alice's remote web UI still gets in.

use std::fs;

use serde_json::{Value, json};
use telegraph_service::testing::{eventually, free_address};

use crate::site::programs::Programs::New;
use crate::site::{Site, request};
use crate::stored::records::for_each_release_with;

/// The test takes the place of the proxy, so this name occurs only in headers.
const URL: &str = "https://chat.test";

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

/// Pairs a browser, and saves its key as `~/browser.key`.
pub(super) fn pair(site: &Site) {
    let link = site.ask(&format!("alice browsers pair phone --remote-url {URL}"));
    let (_, token) = link["link"].as_str().unwrap().split_once("#pair=").unwrap();
    fs::write(site.root.join("browser.key"), unlock(site, token)["key"].as_str().unwrap()).unwrap();
}

/// Serves the remote web UI until the password is accepted with a link's token or a browser's key.
fn unlock(site: &Site, secret: &str) -> Value {
    let (address, mut arguments) = (free_address().to_string(), site.arguments("alice"));
    arguments.extend(["web", "--no-open", "--remote-url", URL].map(String::from));
    arguments
        .extend([format!("--remote-listen={address}"), format!("--listen={}", free_address())]);
    let mut web = site.programs.process("telegraph", arguments, site.system.log("alice"), 0);
    web.start();
    let password = fs::read_to_string(site.system.password_file("alice")).unwrap();
    let (status, reply) = eventually("the remote web UI answers", || {
        web.assert_running();
        request::send(None, |client| {
            let post = client.post(format!("http://{address}/api/unlock")).bearer_auth(secret);
            let post = post.header("host", "chat.test").header("origin", URL);
            post.json(&json!({ "password": password.trim_end() }))
        })
    });
    assert_eq!(status, 200, "{reply}");
    assert!(web.terminate().success());
    serde_json::from_str(&reply).unwrap()
}
