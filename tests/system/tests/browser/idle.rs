//! A page that is left open.

use telegraph_service::testing::free_port;
use telegraph_system_tests::remote::Host;
use telegraph_system_tests::site::password;
use telegraph_test_support::comes_true;

use super::proxies::caddy;
use super::remote::{open, site};

/// Returns the bytes of all answers and events in 30 seconds. The page's own stream of events does
/// not show its size, so a second one stands in for it.
const TRAFFIC: &str = "{
    const headers = { authorization: `Bearer ${JSON.parse(localStorage.secrets).credential}` };
    const events = await fetch('/api/events', { headers, signal: AbortSignal.timeout(30000) });
    performance.clearResourceTimings();
    let bytes = 0;
    const counter = new WritableStream({ write(chunk) { bytes += chunk.length; } });
    await events.body.pipeTo(counter).catch(() => {});
    const answers = performance.getEntriesByType('resource');
    return answers.reduce((sum, it) => sum + it.transferSize, bytes);
}";

#[test]
#[ignore = "needs Chromium and Caddy: faces.sh"]
fn an_idle_page_downloads_little_and_reads_nothing() {
    let site = site("en");
    let port = free_port();
    let host = Host::start(&site, &format!("https://localhost:{port}"));
    let _bob = site.online("bob");
    let _proxy = caddy(&host, port);
    for number in 1..=60 {
        site.ok("alice", &["send", "bob", &format!("Note {number}")]);
    }
    let laptop = open(&site, "laptop", &host.link("laptop"));
    laptop.see("[name=password]:focus", "").fill(&[&password("alice")]).see("#m60", "");

    // The first period may include the end of the page's start.
    let is_quiet = (0..3).any(|_| {
        let hourly = 120 * laptop.eval(TRAFFIC).as_u64().unwrap();
        println!("an idle page downloads {hourly} bytes an hour");
        hourly < 1_000_000
    });
    assert!(is_quiet);

    laptop.eval("{ const now = Date.now; Date.now = () => now() + 120000; }");
    for text in ["Pick me up", "At five"] {
        site.ok("bob", &["send", "alice", text]);
        laptop.see(".message.unread", text);
    }
    // A reload by the page itself is no sign of the user. It also ends the shift of the clock.
    laptop.eval("{ onpagehide = () => sessionStorage.lastSign -= 120000; window.isOld = true; }");
    laptop.eval("dispatchEvent(new Event('outdated'))");
    laptop.until("!window.isOld").see(".message.unread", "At five");
    let unread = || site.ok("alice", &["conversations"])["conversations"][0]["unread"].take();
    assert_eq!(unread(), 2);
    laptop.keys("<shift>");
    assert!(comes_true(|| unread() == 0));
}
