//! Messages, files, requests and keys in the page.

use std::fs;

use serde_json::json;
use telegraph_sdk::messaging::AccountKey;
use telegraph_sdk::messaging::link::ContactLink;
use telegraph_service::testing::text;
use telegraph_system_tests::site::Site;
use telegraph_test_support::comes_true;

use super::browser::Browser;

#[test]
#[ignore = "needs Chromium: faces.sh"]
fn two_people_write_reply_edit_react_and_delete() {
    let site = Site::with_contacts();
    let mut programs = ["alice", "bob"].map(|it| site.web(it));
    let alice = Browser::open(&mut programs[0]);
    alice
        .press("No, thanks")
        .say("Are we still on for Saturday?")
        .see(".stage", "delivered")
        .see("#heading .presence.good", "online");
    let bob = Browser::open(&mut programs[1]);
    alice.see(".stage.read", "read");
    bob.click("[data-do=reply]", "")
        .see("#context", "Saturday")
        .say("Yes! The train leaves at 9:15.");
    alice.see(".quote", "You: Are we").dialog("message").press("👍");
    bob.see(".reaction", "👍").say("I will bring the nap").see("#messages", "the nap").keys("half");
    bob.dialog("message")
        .press("Edit")
        .say("I will bring the map")
        .until("$('#text').value == 'half'");
    alice.see(".message", "the mapedited").say("Wrong chat").see("#messages", "Wrong chat");
    bob.see(".message", "Wrong chat").until("$('#text').value == 'half'").dialog("message");
    alice.dialog("message").press("Delete…").press("Delete for both");
    bob.see(".remark", "deleted").until("!document.body.innerHTML.includes('Wrong chat')");
    alice.dialog("message").press("Delete…").press("Delete for me").gone(".remark");
    site.ok("alice", &["send", "bob", "--markdown", "Forecast: **sunny**, 21 °C", "--wait=read"]);
    alice
        .see(".bold", "sunny")
        .say("Then I will bring the sandwiches 🥪")
        .see("#messages > :last-child", "🥪");
    alice.see("#messages > :last-child .read", "").see(".grouped", "").check("chat");
    alice.dialog("message").press("Details").see("dl", "attempts").see("dl", "delivered");
    alice
        .see("dl code", site.ok("bob", &["whoami"])["account_id"].as_str().unwrap())
        .check("details")
        .keys("<esc>");
    assert!(comes_true(|| {
        bob.click("#text", "").keys("a");
        alice.text("#heading").contains("typing…")
    }));

    assert_eq!(alice.dialog("verify").text("#emoji"), bob.dialog("verify").text("#emoji"));
    alice
        .see(".qr", "")
        .check("verify")
        .click("[name=number]", "")
        .fill(&["12345"])
        .see(".outcome.bad", "bob");
    alice.see("#trust", "Not verified").fill(&[&bob.text("#digits")]).see("#trust", "Verified");
    bob.press("Mark as verified").see("#trust", "Verified");
    files(&site, &alice, &bob);
    bob.dialog("settings").click("[name=hidden]", "").press("Save").see("nav", "hidden");
    alice.see("#heading", "offline · last seen").gone(".presence.good");
}

fn files(site: &Site, alice: &Browser, bob: &Browser) {
    let content = "<h1>Not a page</h1>\n".repeat(60_000);
    let file = site.file("plan.html", content.as_bytes());
    let data = json!({ "items": [], "dragOperationsMask": 1, "files": [file] });
    for kind in ["dragEnter", "dragOver", "drop"] {
        alice.devtools(
            "Input.dispatchDragEvent",
            json!({ "type": kind, "x": 600, "y": 300, "data": data }),
        );
    }
    alice.see("#chosen", "plan.html").check("attach").keys("\n").see(".file", "not accepted yet");
    let number = site.history("alice", "bob", "number").pop().unwrap().to_string();
    site.ok("alice", &["files", "pause", &number]);
    bob.press("Accept").see(".file progress", "");
    alice.press("Resume");
    assert!(fs::read_to_string(bob.press("Download").downloaded("plan.html")).unwrap() == content);
    let picture = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join("screenshots/chat.png");
    alice.choose("#files", text(&picture)).see("#chosen", "chat.png").keys("\n");
    bob.see(".file", "chat.png").until("$('img').naturalWidth == 1000");
    let markup = "<b>not bold</b> <img src=x> https://example.org/a?b=\"c\"&d";
    alice.say(markup);
    bob.see(".text", markup)
        .gone(".text b, .text img")
        .until("$('.text a').getAttribute('href') == $('.text a').text")
        .check("files");
    bob.until("performance.getEntriesByType('resource').every((it) => it.name.startsWith(origin))");
}

#[test]
#[ignore = "needs Chromium: faces.sh"]
fn strangers_and_new_keys_wait_for_a_decision() {
    let site = Site::start(&["alice", "bob", "carol"]);
    let (_others, mut program) = (["bob", "carol"].map(|it| site.online(it)), site.web("alice"));
    let page = Browser::open(&mut program);
    site.ok("bob", &["send", "alice", "pineapple", "--wait=pending"]);
    page.click("#list button", "bob")
        .see("#stranger", "wants to write")
        .gone("#text")
        .check("request");
    page.dialog("search").keys("pineapple").see("#hits", "0 messages").keys("<esc>");
    assert_eq!(page.eval("document.body.innerHTML.includes('pineapple')"), false);
    page.press("Ignore")
        .see("#ignored", "")
        .press("Block")
        .see("#blocked", "")
        .gone("#list [data-whom]");
    assert_eq!(site.ok("alice", &["block"])["contacts"][0]["username"], "bob");
    page.dialog("others")
        .check("blocked")
        .press("Unblock")
        .gone("#blocked")
        .press("Show messages")
        .see(".message", "pineapple");
    page.press("Accept")
        .see("#beginning", "compare your safety number")
        .say("Welcome")
        .see(".stage", "delivered");
    page.dialog("contact")
        .check("contact")
        .click("[name=nickname]", "")
        .fill(&["Bobby"])
        .see("#heading", "Bobby (bob)");

    let link: ContactLink = site.ok("carol", &["link"])["link"].as_str().unwrap().parse().unwrap();
    let former = ContactLink { public_key: AccountKey::generate().unwrap().public_key(), ..link };
    page.dialog("begin").fill(&[&former.to_string()]).see("#heading", "carol").say("Hello?");
    page.see("#new-key", "impostor").see(".stage", "held").dialog("message").press("Cancel");
    page.say("Is that you?").see(".stage", "held").check("new-key");
    assert!(site.history("carol", "alice", "text").is_empty());
    let number = site.ok("carol", &["verify", "alice"]);
    page.press("Compare").click("[name=number]", "").fill(&[number["digits"].as_str().unwrap()]);
    page.see("#key-change", "Safety number changed")
        .see(".stage", "delivered")
        .see("#trust", "Verified")
        .check("key-change");
}
