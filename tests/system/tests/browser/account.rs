//! First run, the account and the settings in the page.

use std::fs;
use std::net::Ipv4Addr;

use serde_json::json;
use telegraph_service::testing::{run, text};
use telegraph_system_tests::site::{Site, link, password};

use super::browser::Browser;

fn confirm_code(page: &Browser) -> String {
    let code = page.text("#code");
    page.fill(&["nope"]).see(".outcome", "not the end of the recovery code");
    page.fill(&[code.rsplit('-').next().unwrap()]).see("#app", "");
    code
}

#[test]
#[ignore = "needs Chromium: faces.sh"]
fn a_fresh_profile_registers_writes_restarts_and_recovers() {
    let site = Site::start(&["bob"]);
    let (_bob, mut program) = (site.online("bob"), site.web("alice"));
    let fingerprint =
        run("telegraph-manager", &["certs", "fingerprint", text(&site.system.authority())]).stdout;
    let (fingerprint, manager) =
        (String::from_utf8(fingerprint).unwrap(), &site.system.addresses()[0]);
    let (page, old, new) = (Browser::open(&mut program), "first secret", "second secret");
    page.see("#register", "").fill(&["bob", old, old, manager, fingerprint.trim()]);
    page.see("label:has([name=username]) + .outcome", "taken. Choose another").check("errors");
    page.click("[name=username]", "").fill(&["alice"]);
    let code = page.text("#code");
    page.check("recovery-code");
    let mut restart = || {
        program.kill();
        program.start();
        page.go(&link(&mut program));
        page.see("#unlock", "").fill(&[old]);
    };
    restart();
    assert_eq!(confirm_code(&page), code);
    page.see("#list", "No conversations yet").see("#people", "bob").check("first-run");
    page.dialog("begin")
        .fill(&["bo"])
        .see(".outcome", "no user called bo")
        .check("begin")
        .keys("<esc>");
    page.click("#people button", "bob")
        .see("#list", "No messages yet")
        .say("Hello Bob")
        .see(".message", "delivered");
    assert_eq!(site.history("bob", "alice", "text"), ["Hello Bob"]);
    page.dialog("begin").press("Notes to yourself").see("#heading", "Notes");
    restart();
    page.see("#heading", "Notes").click("#list button", "bob").see("#heading", "bob").reload();
    page.see(".message", "Hello Bob").dialog("account").press("Log out");
    page.see("#unlock", "Log in")
        .press("Reset a forgotten")
        .see("#recover", "")
        .fill(&[&code, new, new]);
    let next_code = confirm_code(&page);
    assert_ne!(next_code, code);
    page.see(".message", "Hello Bob")
        .dialog("account")
        .click("summary", "Export")
        .keys("<tab>")
        .fill(&[old, old]);
    let export = page.see(".outcome", "Messages: 1").check("account").downloaded("telegraph.age");

    let mut laptop = site.web("laptop");
    let other = Browser::open(&mut laptop);
    other.press("Log in").see("#login", "").fill(&["alice", new, manager, fingerprint.trim()]);
    other.see("#warnings", "on your other device").click("#warnings button", "Close");
    other.dialog("account").click("summary", "Import").choose("#import [type=file]", text(&export));
    other.click("#import [name=passphrase]", "").fill(&[old]).see(".outcome", "New messages: 1");
    other
        .press("Sessions and devices")
        .see(".panel", "logged out")
        .see(".panel", "now, by this page")
        .check("sessions");
    page.see("#ending", "newer login on another device")
        .press("Log in")
        .see("#unlock", "logs your other device out");
    change_and_delete(&other, new, old, &next_code);
}

#[test]
#[ignore = "needs Chromium: faces.sh"]
fn a_stolen_password_gets_a_new_key_and_the_open_conversation_follows() {
    let site = Site::at(Ipv4Addr::LOCALHOST, 1, &["alice"]);
    let (data, ca) = (site.system.data(1), site.system.authority());
    let renew = ["roster", "renew", "--data-dir", text(&data), "--dir", text(ca.parent().unwrap())];
    assert!(run("telegraph-manager", &renew).status.success());
    site.system.write_password("bob");
    let code = site.ok("bob", &["register", "bob"])["recovery_code"].take();
    site.ok("alice", &["accept", "bob"]);
    site.ok("bob", &["accept", "alice"]);
    let (mut at_alice, mut at_bob) = (site.web("alice"), site.web("bob"));
    let (alice, bob) = (Browser::open(&mut at_alice), Browser::open(&mut at_bob));
    bob.say("Can you lend me some money?");
    alice.see(".message", "lend me");

    let (old, new) = (password("bob"), "known to bob alone");
    bob.click("[data-do=lock]", "").see("#unlock", "").press("stolen password");
    bob.see("#recover", "Could somebody else know your password?").click("[name=new_key]", "");
    bob.click("[name=code]", "").fill(&[code.as_str().unwrap(), &old, &old]);
    bob.see(".outcome", "never used").check("stolen-password");
    confirm_code(bob.click("[name=password]", "").fill(&[new, new]));
    bob.see("#warnings", "You have a new key").see(".message", "lend me").say("That was not me.");
    alice.see("#key-change", "bob has a new key since").see(".message", "not me").say("I see.");
    bob.see(".message", "I see.");
    alice.until("$$('#list .entry').length == 1").check_looks("new-key");
    assert!(at_alice.terminate().success());
    site.chat("alice", &[]).see("bob has a new key since").see("odd");
}

fn change_and_delete(page: &Browser, old: &str, new: &str, code: &str) {
    page.press("End all other").see("#toast", "have ended").see("#list", "Hello Bob");
    page.dialog("account")
        .click("summary", "Change the")
        .keys("<tab>")
        .fill(&[old, new, new])
        .see("#key-shared", "Your contacts will see")
        .check("shared-key");
    confirm_code(page.click("#key-shared [name=code]", "").fill(&[code]));
    page.see("#warnings", "You have a new key");

    // Only this device has had the new key.
    page.dialog("account")
        .click("summary", "Change the")
        .keys("<tab>")
        .fill(&[new, new, new])
        .see("#toast", "password changed");
    page.dialog("account")
        .press("Sessions and")
        .press("End this session")
        .see("#unlock", "")
        .fill(&[new]);
    page.dialog("account")
        .click("summary", "Delete")
        .keys("<tab>")
        .fill(&["alic", new])
        .see("#deletion input:invalid:focus", "")
        .check("deletion");
    page.fill(&["alice"]).see("#register", "");
}

#[test]
#[ignore = "needs Chromium: faces.sh"]
fn settings_change_looks_language_and_privacy_at_any_width() {
    let site = Site::with_contacts();
    let (_bob, mut program) = (site.online("bob"), site.web("alice"));
    let page = Browser::open(&mut program);
    page.say("¿Nos vemos mañana en la estación?").see(".message", "delivered");
    site.ok("bob", &["send", "alice", "Sí, a las nueve. Llevo el mapa.", "--wait=read"]);
    let paper = |it: &str| {
        page.until(&format!("getComputedStyle(document.body).backgroundColor == '{it}'"))
    };
    let system = |features: &[(&str, &str)]| {
        let features: Vec<_> =
            features.iter().map(|it| json!({ "name": it.0, "value": it.1 })).collect();
        page.devtools("Emulation.setEmulatedMedia", json!({ "features": features }));
    };
    system(&[("prefers-color-scheme", "dark")]);
    paper("rgb(22, 25, 30)").check("dark");
    system(&[("prefers-color-scheme", "dark"), ("prefers-contrast", "more")]);
    paper("rgb(0, 0, 0)").check("contrast");
    for (motion, count) in [("no-preference", 1), ("reduce", 0)] {
        system(&[("prefers-reduced-motion", motion)]);
        page.until(&format!(
            "$('#composer').ariaBusy = true, document.getAnimations().length == {count}"
        ));
    }
    page.dialog("settings")
        .choose("[data-preference=theme]", "dark")
        .choose("[name=language]", "es");
    page.click("[name=receipts]", "")
        .click("[name=typing]", "")
        .press("Save")
        .see(":root:lang(es) .message", "entregado");
    let status = site.ok("alice", &["status"]);
    assert_eq!([&status["receipts"], &status["typing"]], [false, false]);
    let saved = fs::read_to_string(site.system.profile("alice").join("config.toml")).unwrap();
    assert_eq!(saved, "receipts = false\ntyping = false\nlanguage = \"es\"\n");
    paper("rgb(22, 25, 30)").dialog("settings").check("settings");
    page.choose("[data-preference=size]", "largest")
        .until("getComputedStyle($('#text')).fontSize == '24px'");
    page.choose("[data-preference=size]", "normal")
        .choose("[data-preference=theme]", "light")
        .keys("<esc>")
        .resize(320, 640);
    page.gone("nav").check("phone").dialog("verify").check("phone-dialog").keys("<esc>");
    page.click("[data-do=back]", "").gone("#text").check("phone-list");

    page.devtools("Browser.grantPermissions", json!({ "permissions": ["notifications"] }));
    let observe = "{ window.shown = []; Notification = class extends Notification {
        constructor(...all) { super(...all); shown.push(this.body); } } }";
    page.eval(observe);
    for (content, expected) in [("name", "Mensaje de bob"), ("text", "bob: hola")] {
        page.dialog("settings").choose("[data-preference=notify]", content).keys("<esc>");
        site.ok("bob", &["send", "alice", "hola"]);
        page.until(&format!("shown.at(-1) == '{expected}'"));
    }
    page.until("document.title == '(2) Telegraph'")
        .click("[data-do=lock]", "")
        .see("#unlock", "")
        .eval(observe);
    site.ok("bob", &["send", "alice", "hola"]);
    page.until("shown == 'Mensaje nuevo'").fill(&[&password("alice")]).see("#list", "hola");
}
