//! Other sites and other local servers against the page, and its lock.

use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

use serde_json::json;
use telegraph_system_tests::site::{Site, link, password};
use telegraph_test_support::comes_true;

use super::browser::Browser;

/// Answers every request with an empty page. Returns its port, and the heads of the requests.
fn other_server(port: u64) -> (u16, Arc<Mutex<String>>) {
    let (listener, heads) =
        (TcpListener::bind(format!("127.0.0.1:{port}")).unwrap(), Arc::<Mutex<String>>::default());
    let result = (listener.local_addr().unwrap().port(), heads.clone());
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let heads = heads.clone();
            std::thread::spawn(move || {
                let head: String = BufReader::new(&stream)
                    .lines()
                    .map_while(Result::ok)
                    .take_while(|it| !it.is_empty())
                    .collect();
                heads.lock().unwrap().push_str(&head);
                stream.write_all(
                    b"HTTP/1.0 200 OK\r\ncontent-type: text/html\r\n\r\ndata: {\"epoch\":99}\n\n",
                )
            });
        }
    });
    result
}

#[test]
#[ignore = "needs Chromium: faces.sh"]
fn another_page_can_neither_read_nor_send_nor_mark() {
    let site = Site::with_contacts();
    let mut program = site.web("alice");
    let (used, page) = (link(&mut program), Browser::open(&mut program));
    let (origin, token) = used.split_once("/#token=").unwrap();
    let secrets = page.see("#text", "").eval("JSON.parse(localStorage.secrets)");
    let own = page.eval(&format!("({})('{token}')", include_str!("own_origin.js")));
    assert!(own["bytes"].as_u64().is_some_and(|it| (30_000..200_000).contains(&it)), "{own}");
    assert_eq!(
        own["outcomes"],
        json!({ "token": 401, "bare": 401, "get": 405, "path": 422, "inline": false })
    );
    let (port, heads) = other_server(0);
    page.go("about:blank");
    site.ok("bob", &["send", "alice", "private"]);
    for host in ["other.test", "127.0.0.1"] {
        page.go(&format!("http://{host}:{port}/"));
        assert_eq!(
            page.eval(&format!("({})('{origin}')", include_str!("other_origin.js"))),
            json!([])
        );
        assert!(page.console().contains("frame-ancestors"));
    }
    // DNS rebinding leads here: another name for our address.
    let rebound = origin.replace("127.0.0.1", "other.test");
    page.devtools("Page.navigate", json!({ "url": rebound }));
    page.see("body", "served only at the address").go(&format!("http://127.0.0.1:{port}/"));
    page.eval(&format!("void (window.opened = open('{origin}/#token=0'))"));
    page.until("opened.closed").switch_window();
    page.see("#elsewhere", "").keys("\n").gone("#app");
    assert_eq!(site.history("alice", "bob", "stage"), ["unread"]);
    assert_eq!(page.eval("JSON.parse(localStorage.secrets)"), secrets);
    assert!(!heads.lock().unwrap().contains(secrets["credential"].as_str().unwrap()));
    page.gone("#elsewhere p")
        .press("Open Telegraph")
        .see(".message:not(.unread)", "private")
        .keys("x");

    // Idle connections do not keep a new tab out, which takes over.
    let _idle: Vec<_> = (0..200).map(|_| TcpStream::connect(&origin[7..]).unwrap()).collect();
    page.switch_window();
    page.go(origin);
    page.until("$('#text').value == 'x'").switch_window();
    page.see("#elsewhere", "one tab").press("Open Telegraph").see("#text:focus", "");

    // A server that takes over the port gets no text, and is not believed.
    program.kill();
    let (_, heads) =
        other_server(page.see("#disconnected", "").eval("+location.port").as_u64().unwrap());
    page.keys("secret\n");
    assert!(comes_true(|| heads.lock().unwrap().matches("/api/events").count() >= 2));
    assert!(!heads.lock().unwrap().contains("POST"));
    page.see("#disconnected", "").see("#outbox", "secret").keys("<ctrl><shift>l").gone("#app");
}

#[test]
#[ignore = "needs Chromium: faces.sh"]
fn the_page_locks_on_request_with_the_profile_and_after_a_time() {
    let site = Site::with_contacts();
    let mut program = site.web("alice");
    let page = Browser::open(&mut program);
    page.see("#text:focus", "").keys("kept<ctrl><shift>l").see("#unlock", "").check("locked");
    // A second command leads to the same page, which stays locked.
    let again = site.ok("alice", &["web", "--no-open"]);
    page.eval("(delete localStorage.secrets, delete localStorage.bookmark)");
    page.reload();
    page.see("#needs-link", "").go(again["link"].as_str().unwrap());
    page.see("#unlock", "");
    let status = "(await fetch('/api/list', { headers: {
        authorization: 'Bearer ' + JSON.parse(localStorage.secrets).credential } })).status";
    assert_eq!(page.eval(status), 423);
    assert_eq!(page.eval(&status.replace("list', {", "quit', { method: 'POST',")), 423);
    page.fill(&["a wrong one"])
        .see(".outcome", "Wrong password")
        .fill(&[&password("alice")])
        .until("$('#text').value == 'kept'");
    assert_eq!(page.eval(status), 200);
    site.ok("alice", &["logout"]);
    assert_eq!(page.see("main", "session has ended").eval(status), 423);
    assert!(program.terminate().success());
    let mut program = site.launch(
        "telegraph",
        "alice",
        site.arguments("alice", &["web", "--no-open", "--lock-after=3s"]),
    );
    page.go(&link(&mut program));
    assert_eq!(page.see("main", "is locked").eval(status), 423);
}
