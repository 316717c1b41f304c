//! The menu at a message, emoji, links, names, and the deletion of a conversation.

use serde_json::json;
use telegraph_system_tests::site::Site;
use telegraph_test_support::comes_true;

use super::browser::Browser;

#[test]
#[ignore = "needs Chromium: faces.sh"]
fn a_message_is_handled_by_mouse_touch_and_keyboard() {
    Site::in_both_languages(|site| {
        let (_bob, mut program) = (site.online("bob"), site.web("alice"));
        let page = Browser::open(&mut program);
        page.click("[data-do=refuse]", "").click("[data-whom=bob]", "").see("#heading", "bob");
        page.say("mouse").see(".message:has(.delivered)", "mouse").point("mouse", 2, ".bubble");
        page.see("#menu", site.word("Forward", "Reenviar")).check_looks("menu");
        page.point("mouse", 0, "nav h2").gone("dialog");
        each_action(site, &page, "mouse", |css| _ = page.click(css, ""));

        page.resize(340, 640);
        page.devtools("Emulation.setTouchEmulationEnabled", json!({ "enabled": true }));
        page.click("#text", "").keys("touch").tap("#composer .primary");
        page.see(".message:has(.delivered)", "touch");
        page.until("$$('.tools').every((it) => getComputedStyle(it).opacity == 1)");
        each_action(site, &page, "touch", |css| _ = page.point("touch", 0, css));

        page.resize(1000, 680);
        page.devtools("Emulation.setTouchEmulationEnabled", json!({ "enabled": false }));
        page.say("keys").see(".message:has(.delivered)", "keys");
        each_action(site, &page, "keys", |css| by_keys(&page, css));
        emoji(site, &page);
        links_and_names(site, &page);
        deletion(site, &page);
    });
}

/// Reaches a control by arrows or Tab, and activates it.
fn by_keys(page: &Browser, css: &str) {
    if css == "[data-do=message]" {
        page.keys("<esc><up>\n");
        return;
    }
    let step = if page.see(css, "").eval("!!$('#menu')") == true { "<down>" } else { "<tab>" };
    let is_there = || page.eval(&format!("$(':focus')?.matches({})", json!(css))) == true;
    for _ in (0..12).take_while(|_| !is_there()) {
        page.keys(step);
    }
    page.see(&format!("{css}:focus"), "").keys(" ");
}

/// Reacts to the newest message, edits, forwards and answers it, and deletes the answer.
fn each_action(site: &Site, page: &Browser, text: &str, press: impl Fn(&str)) {
    let choose = |item: &str| {
        page.gone("dialog");
        press("[data-do=message]");
        press(&format!("#menu {item}"));
    };
    let at_bob = |field, value: &str| {
        assert!(comes_true(|| site.history("bob", "alice", field).pop().unwrap() == value));
    };
    choose(".emoji > :first-child");
    at_bob("their_reaction", "👍");
    choose("[data-do=edit]");
    // On a touch screen, Enter alone begins a line.
    let send = if text == "touch" { "<ctrl>\n" } else { "\n" };
    let edited = format!("{text}!");
    page.see("#context", text)
        .keys("!")
        .keys(send)
        .see(".message:last-child", &edited)
        .gone("#context");
    at_bob("text", &edited);
    choose("[data-do=forward]");
    page.see("#filter:focus", "");
    match text {
        "keys" => _ = page.check_looks("forward").keys("NOT").gone("[value=bob]"),
        _ => press("[value=alice]"),
    }
    press("dialog .primary");
    page.see("#toast", site.word("Forwarded", "Reenviado"));
    assert_eq!(site.history("alice", "alice", "text").pop().unwrap(), edited);
    choose("[data-do=reply]");
    page.see("#context", text)
        .keys("oops")
        .keys(send)
        .see(".message:has(.delivered) .quote", &edited);
    choose("[data-do=delete]");
    press("[data-body*=for_both]");
    at_bob("content", "deleted");
}

fn emoji(site: &Site, page: &Browser) {
    page.click("#text", "").keys("ab<left><ctrl>e").see("#emoji-grid", "😀").check_looks("emoji");
    page.keys("<down><right>\n").until("$('#text:focus').value == 'a😃b'");
    page.dialog("emoji").click("[data-group='3']", "").click("#emoji-grid button", "🍋");
    page.gone("dialog").keys("\n").see(".message:has(.delivered)", "a😃🍋b");
    page.dialog("message").click("#menu [data-do=emoji]", "").see("#picker", "");
    page.choose("#tone", "3").click("#emoji-query", "");
    page.keys(site.word("clapping\n", "APLAUDIENDO\n")).see(".reaction", "👏🏽");
    page.dialog("message").click("[aria-pressed=true]", "👏🏽").gone(".message:last-child .reaction");
    page.keys("<esc><up><del>").see("dialog", "a😃🍋b").check_looks("delete").keys("<esc>");
}

fn links_and_names(site: &Site, page: &Browser) {
    site.ok("bob", &["name", "Bob <i>Müller</i>"]);
    let text = "¿www.example.org? (example.com/a) ann@example.org notes.txt javascript:x <b>y</b>";
    site.ok("bob", &["send", "alice", text]);
    assert_eq!(
        page.see(".text", text).eval("$$('.text a').map((it) => it.href)"),
        json!(["https://www.example.org/", "https://example.com/a", "mailto:ann@example.org"])
    );
    page.dialog("settings").click("[name=display_name]", "").fill(&["Alicia"]);
    page.see("[data-do=account]", "alice Alicia");
    for place in ["#heading", "#list"] {
        page.see(place, "bob Bob <i>Müller</i>");
    }
    page.gone("i, .text b").check_looks("names");
}

fn deletion(site: &Site, page: &Browser) {
    page.click("#text", "").keys("unsent").dialog("contact").click("#erasure summary", "");
    let second_click = "new MouseEvent('click', { detail: 2, cancelable: true })";
    assert_eq!(page.eval(&format!("$('#erasure button').dispatchEvent({second_click})")), false);
    page.check_looks("erase").press(site.word("Delete the conv", "Eliminar la conv"));
    page.see("#welcome", "").gone("#list [data-whom=bob]");
    page.until("!document.body.innerHTML.includes('example.org')").reload();
    page.see("#list [data-whom=alice]", "").gone("#list [data-whom=bob]");
    assert!(site.history("alice", "bob", "text").is_empty());
    site.ok("bob", &["send", "alice", "Again"]);
    page.click("#list [data-whom=bob]", "Again").see(".message", "Again");
    page.until("$$('#messages .message').length == 1 && !$('#text').value");

    // Other faces change the draft, and delete too.
    site.ok("alice", &["conversation", "bob", "--draft=elsewhere"]);
    page.click("#list [data-whom=bob]", "").until("$('#text').value == 'elsewhere'");
    site.ok("alice", &["delete-conversation", "bob", "--yes"]);
    page.see("#welcome", "").gone("#list [data-whom=bob]").click("#list [data-whom=alice]", "");
    page.dialog("message").click("[data-do=forward]", "").see("#recipients", "bob");
}
