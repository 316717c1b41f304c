//! The page over days: notifications, its lock, a bookmark, and other programs on its profile.

use serde_json::json;
use telegraph_service::testing::Process;
use telegraph_system_tests::site::{Site, link, password};
use telegraph_test_support::comes_true;

use super::browser::Browser;

/// Starts alice's page without her password.
fn waiting(site: &Site) -> Process {
    let mut arguments = site.arguments("alice", &["web", "--no-open"]);
    arguments.retain(|it| !it.starts_with("--password-file"));
    site.launch("telegraph", "waiting", arguments)
}

fn follow_bookmark<'a>(page: &'a Browser, address: &str) -> &'a Browser {
    page.go("about:blank");
    page.devtools("Page.navigate", json!({ "url": address, "transitionType": "auto_bookmark" }));
    page
}

fn address(page: &Browser) -> String {
    page.until("localStorage.bookmark").eval("location.href").as_str().unwrap().into()
}

#[test]
#[ignore = "needs Chromium: faces.sh"]
fn the_page_offers_notifications_counts_while_locked_and_opens_from_a_bookmark() {
    Site::in_both_languages(|site| {
        let (_bob, mut program) = (site.online("bob"), site.web("alice"));
        let page = Browser::open(&mut program);
        page.devtools("Browser.grantPermissions", json!({ "permissions": ["notifications"] }));
        page.see("#list", site.word("No messages yet", "no hay mensajes")).check_looks("offer");
        page.press(site.word("Turn on notifications", "Activar las")).gone("#offer");
        let address = address(&page);
        follow_bookmark(&page, &address).see("#text", "").gone("#offer").dialog("settings");
        page.until("$('[data-preference=notify]').value == 'name'").check_looks("settings");
        page.eval(
            "void (Notification = class extends Notification {
            constructor(...all) { super(...all); window.shown = this.body; } })",
        );
        site.ok("bob", &["send", "alice", "Ring"]);
        page.until("shown.endsWith(' bob')");
        site.ok("alice", &["read"]);
        page.choose("[data-preference=notify]", "off").choose("[name=lock_after]", "1h");
        page.click("dialog .primary", "").see("[data-lock-after='3600000'] #text", "");

        page.gone("#offer").click("[data-do=lock]", "").see("#unlock", "").gone("[data-do=quit]");
        for text in ["pineapple", "mango"] {
            site.ok("bob", &["send", "alice", text]);
        }
        page.until("document.title == '(2) Telegraph'").reload();
        page.see("#unread", site.word("2 unread messages", "2 mensajes")).check_looks("count");
        assert_eq!(page.eval("/bob|mango/.test(document.body.innerHTML)"), false);
        site.ok("alice", &["read"]);
        page.until("document.title == 'Telegraph'");

        // Even a page that is open wants the password from a browser of an earlier process.
        program.kill();
        program = site.launch("telegraph", "again", site.arguments("alice", &["web", "--no-open"]));
        link(&mut program);
        follow_bookmark(&page, &address).see("#return", "").check_looks("return");
        let stranger = json!({ "key": "0".repeat(32), "password": password("alice") });
        let status = page.eval(&format!(
            "(await fetch('/return', {{ method: 'POST', body: '{stranger}',
                headers: {{ 'content-type': 'application/json' }} }})).status"
        ));
        assert_eq!(status, 401);
        page.fill(&["a wrong one"]).see(".outcome.bad", "").fill(&[&password("alice")]);
        page.see("[data-lock-after='3600000']", "mango").dialog("account");
        page.click("[data-do=quit]", "").see("#disconnected", "").gone("#app");
        assert!(comes_true(|| program.ended().is_some_and(|it| it.success())));
    });
}

#[test]
#[ignore = "needs Chromium: faces.sh"]
fn the_page_follows_the_program_that_holds_the_profile() {
    Site::in_both_languages(|site| {
        let run = site.arguments("alice", &["run", "--peek"]);
        let (_bob, mut holder) = (site.online("bob"), site.launch("telegraph", "run", run));
        site.ok("bob", &["send", "alice", "one"]);
        let mut program = waiting(site);
        let page = Browser::open(&mut program);
        page.see("#unlock", "").gone("[data-way]").fill(&[&password("alice")]);
        page.see(".message", "one").say("two").see(".message:has(.delivered)", "two");
        page.dialog("settings").see("[name=hidden]:disabled", "").check_looks("attached");
        page.choose("[name=lock_after]", "off").click("dialog .primary", "");
        let address = address(page.see("[data-lock-after='0']", ""));

        let mut after = |change: &mut dyn FnMut()| {
            let old = link(&mut program);
            change();
            assert!(comes_true(|| link(&mut program) != old));
            follow_bookmark(&page, &address).see("#return", "")
        };
        after(&mut || holder.kill());
        after(&mut || holder.start()).fill(&[&password("alice")]);
        page.see("[data-lock-after='0']", "two");
        assert!(program.terminate().success());
        page.see("#disconnected", "");
        assert_eq!(site.ok("bob", &["send", "alice", "three"])["stage"], "delivered");
    });
}
