//! The remote web UI on a laptop and an emulated phone, behind real proxies.

use std::fs;
use std::net::Ipv4Addr;

use serde_json::json;
use telegraph_service::testing::{free_port, text};
use telegraph_system_tests::remote::Host;
use telegraph_system_tests::site::{Site, password};
use telegraph_test_support::comes_true;

use super::browser::Browser;
use super::proxies::{caddy, nginx};

pub(crate) fn site(language: &'static str) -> Site {
    let site = Site { language, ..Site::at(Ipv4Addr::LOCALHOST, 1, &["alice", "bob"]) };
    site.ok("alice", &["accept", "bob"]);
    site.ok("bob", &["accept", "alice"]);
    site
}

pub(crate) fn open(site: &Site, name: &str, address: &str) -> Browser {
    let browser = Browser::with_profile(&site.root.path().join(name), name == "phone");
    browser.go(address);
    browser
}

/// Unlocks a phone, and opens the conversation with bob.
pub(crate) fn unlock(page: &Browser) -> &Browser {
    page.see("[name=password]:focus", "").fill(&[&password("alice")]);
    page.click("#list [data-whom=bob]", "").see("#text", "")
}

pub(crate) fn write<'a>(phone: &'a Browser, text: &str) -> &'a Browser {
    phone.tap("#text").see("#text:focus", "").keys(text).tap("#composer .primary")
}

#[test]
#[ignore = "needs Chromium and Caddy: faces.sh"]
fn a_phone_and_a_laptop_pair_and_stay_in_step_behind_caddy() {
    let (site, port) = (site("en"), free_port());
    let url = format!("https://localhost:{port}");
    let (_bob, host) = (site.online("bob"), Host::start(&site, &url));
    let (_proxy, link) = (caddy(&host, port), host.link("phone"));
    let phone = open(&site, "phone", &link);
    phone.see("[name=password]:focus", "").check("remote-pair");
    unlock(phone.fill(&["a wrong one"]).see(".outcome.bad", "Wrong password")).gone("#offer");
    phone.until("!location.hash");
    let installability = phone.devtools("Page.getInstallabilityErrors", json!({}));
    assert_eq!(installability["installabilityErrors"], json!([]));

    let laptop = open(&site, "laptop", &url);
    laptop.see("[name=link]:focus", "").fill(&[&link, &password("alice")]);
    laptop.see(".outcome.bad", "works once").check("remote-paste").click("[name=link]", "");
    laptop.fill(&[&host.link("laptop"), &password("alice")]).see("#text:focus", "").keys("Dinner?");
    phone.until("$('#text').value == 'Dinner?'").tap("#composer .primary");
    laptop.see(".message:has(.delivered)", "Dinner?").until("!$('#text').value");
    site.ok("bob", &["send", "alice", "Yes, on Sunday at 7"]);
    phone.see("#m2", "Sunday").tap("#m2 [data-do=message]").see("#menu", "").check("remote-menu");
    phone
        .tap("#menu .emoji :nth-child(2)")
        .gone("dialog")
        .see(".reaction", "")
        .check("remote-phone");
    phone.until("innerWidth == 375");
    phone.until("$$('button').every((it) => !it.offsetHeight || it.offsetHeight >= 44)");
    laptop.see("#m2 .reaction", "❤️").check("remote-laptop");

    phone.eval("history.back()");
    phone.see("nav", "").check("remote-list").tap("nav [data-do=lock]").see("#unlock", "");
    laptop.say("Still open").see(".message:has(.delivered)", "Still open");
    drop((phone, laptop));
    assert_eq!(site.ok("bob", &["send", "alice", "While closed"])["stage"], "delivered");
    let phone = open(&site, "phone", &url);
    unlock(phone.see("#unread", "1 unread").check("remote-locked")).see(".message", "While closed");

    let laptop = open(&site, "laptop", &url);
    laptop.see(".message", "While closed").dialog("account").check("remote-browsers");
    laptop.click("summary", "phone").press("Revoke phone").see("#mistake", "Type your password");
    laptop
        .click("[name=password]", "")
        .fill(&[&password("alice")])
        .see("#toast", "phone is revoked");
    phone.see("#pair", "").until("!document.body.innerHTML.includes('bob')");
    assert_eq!(site.history("bob", "alice", "text").len(), 4);
}

#[test]
#[ignore = "needs Chromium and nginx: faces.sh"]
fn sleep_outages_and_restarts_lose_and_repeat_nothing_behind_nginx() {
    let (site, port) = (site("es"), free_port());
    let (_bob, mut host) =
        (site.online("bob"), Host::start(&site, &format!("https://localhost:{port}")));
    let (mut proxy, phone) = (nginx(&host, port, "4m"), open(&site, "phone", &host.link("phone")));
    // The program gets this message, but its answer never comes. Then the phone sleeps.
    unlock(&phone).eval(
        r#"{ const real = fetch; window.fetch = async (path, options) => {
        const answer = await real(path, options);
        if (window.isLost || !options.body?.includes('"send"')) return answer;
        window.isLost = true;
        return new Promise((_, fail) => options.signal.addEventListener('abort', fail)); } }"#,
    );
    write(write(&phone, "one").until("isLost"), "three").see("#outbox", "three");
    assert!(comes_true(|| site.history("bob", "alice", "text") == ["one"]));
    phone.devtools("Emulation.setFocusEmulationEnabled", json!({ "enabled": false }));
    phone.devtools("Page.setWebLifecycleState", json!({ "state": "frozen" }));
    site.ok("bob", &["send", "alice", "two"]);
    let start = std::time::Instant::now();
    phone.devtools("Page.setWebLifecycleState", json!({ "state": "active" }));
    phone.devtools("Emulation.setFocusEmulationEnabled", json!({ "enabled": true }));
    phone.see("#messages", "two").see(".message:has(.delivered)", "three");
    println!("in step {:?} after waking", start.elapsed());

    proxy.kill();
    write(phone.see("#disconnected", ""), "four").see("#outbox", "four").check("remote-away");
    // Neither a newer draft from elsewhere nor a file that is picked meanwhile may get lost.
    site.ok("alice", &["conversation", "bob", "--draft=fi"]);
    phone.choose("#files", text(&site.file("picked.txt", b"x")));
    phone.eval("{ const now = Date.now; Date.now = () => now() + 2000; }");
    proxy.start();
    phone.see("#chosen", "picked.txt").tap("dialog [data-do=close]").gone("dialog");
    phone.see(".message:has(.delivered)", "four").until("$('#text').value == 'fi'");
    host.program.kill();
    write(phone.see("#disconnected", "502"), "ve").see("#outbox", "five");
    host.restart();
    unlock(phone.see("main.card", "sin conexión")).see(".message:has(.delivered)", "five");
    assert_eq!(site.history("bob", "alice", "text"), ["one", "two", "three", "four", "five"]);

    // This is more than nginx takes by default.
    let content = vec![7; 3 << 20];
    phone.choose("#files", text(&site.file("large.bin", &content))).tap("dialog .primary");
    phone.gone("dialog").tap("[data-do=save]");
    assert!(fs::read(phone.downloaded("large.bin")).unwrap() == content);
    phone
        .choose("#files", text(&site.file("larger.bin", &vec![7; 5 << 20])))
        .tap("dialog .primary");
    phone.see(".outcome.bad", "demasiado grande").check("remote-too-large");
    phone.tap("dialog [data-do=close]").gone("dialog");
    phone.tap("[data-do=back]").tap("nav [data-do=settings]").see("dialog", "no suena");
    phone
        .gone("[data-preference=notify]")
        .check("remote-settings")
        .choose("[name=lock_after]", "1h");
    phone.click("dialog .primary", "").see("#mistake", "contraseña").click("[name=password]", "");
    phone.fill(&[&password("alice")]).see("[data-lock-after='3600000'] nav", "");

    // A lock needs no connection.
    proxy.kill();
    phone.see("#disconnected", "").tap("nav [data-do=lock]").gone("#app");
    phone.until("JSON.parse(localStorage.secrets).credential.endsWith('.')");
    proxy.start();
    phone.see("#unlock", "");
}
