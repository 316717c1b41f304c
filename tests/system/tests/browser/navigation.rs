//! Long histories, the keyboard and screen readers.

use telegraph_system_tests::site::Site;

use super::browser::Browser;

#[test]
#[ignore = "needs Chromium: faces.sh"]
fn history_scrolls_both_ways_without_moving_the_view() {
    let mut site = Site::start(&[]);
    site.fill(&[260]);
    let (_user, mut program) = (site.online("user0"), site.web("alice"));
    let page = Browser::open(&mut program);
    page.see("#m260", "").gone("#m1, #to-end");
    let found = page.eval(include_str!("scroll.js"));
    assert_eq!([&found["seen"], &found["held"]], [260, 100], "{found}");
    assert!(found["shift"].as_f64().unwrap() <= 1.0, "{found}");
    page.dialog("search")
        .keys("N77X")
        .see("#hits mark", "n77x")
        .check("search")
        .keys("\n")
        .see(".target:focus mark", "n77x");
    page.eval("location.hash = 'm30'");
    let top = || page.eval("Math.round($('#m30').getBoundingClientRect().top)");
    page.see("#m30.target:focus", "").eval("frame()");
    let before = top();
    for text in ["Are you there?", "The train is late"] {
        site.ok("user0", &["send", "alice", text]);
    }
    page.see("#to-end .badge", "2")
        .see("#list .badge", "2")
        .until("document.title == '(2) Telegraph'")
        .check("unread");
    assert_eq!(top(), before);
    page.press("Latest message")
        .until("document.title == 'Telegraph'")
        .see("#new + .message", "Are you there?");
    page.until("$$('.day').length >= 2 && $('#m262 time').title").keys("<up>").check("days");

    let unmoved = go_to(page.gone("#outage"), 130);
    site.system.managers.iter_mut().for_each(|it| it.kill());
    page.see("#outage", "").until(&unmoved);
    let unmoved = go_to(&page, 140);
    program.kill();
    page.see("#disconnected", "").until(&unmoved);
    // No refresh can restore the position now.
    page.eval("$('#outage').remove()");
    page.until(&unmoved);
}

/// Shows a message, and returns the condition that it still has its place in the window.
fn go_to(page: &Browser, number: u64) -> String {
    page.eval(&format!("location.hash = 'm{number}'"));
    page.see(&format!("#m{number}.target:focus"), "");
    let top = format!("$('#m{number}').getBoundingClientRect().top");
    let before = page.eval(&format!("(await (await import('/history.js')).refresh(), {top})"));
    format!("Math.abs({top} - {before}) <= 1")
}

#[test]
#[ignore = "needs Chromium: faces.sh"]
fn the_keyboard_alone_is_enough_and_a_message_is_announced_once() {
    let site = Site::with_contacts();
    let (_bob, mut program) = (site.online("bob"), site.web("alice"));
    let page = Browser::open(&mut program);
    page.see("#text:focus", "")
        .keys("One<shift>\n")
        .keys("two\n")
        .see(".message:has(.delivered)", "One\ntwo");
    page.eval(
        "new MutationObserver((all) => (window.heard ??= []).push(
        ...all.flatMap((it) => [...it.addedNodes]).map((it) => it.textContent)
    )).observe($('[aria-live]'), { childList: true, subtree: true })",
    );
    site.ok("bob", &["send", "alice", "Three", "--wait=read"]);
    site.ok("bob", &["react", "2", "👍"]);
    assert_eq!(page.see(".reaction", "").eval("heard.join()"), "bob: Three");
    let tree = page.accessible();
    for wanted in [
        "navigation: Conversations",
        "main: ",
        "list: Messages",
        "textbox: Message",
        "log: ",
        "heading: bob",
    ] {
        assert!(tree.contains(&wanted.into()), "{wanted} in {tree:#?}");
    }
    let name = regex::Regex::new("^listitem: You: One[ \n]two [0-9]+:[0-9]+.* delivered$").unwrap();
    assert!(
        tree.iter().any(|it| name.is_match(it)) && !tree.contains(&"button: ".into()),
        "{tree:#?}"
    );
    let stop = |_| page.keys("<shift><tab>").eval("$(':focus').dataset.do ?? $(':focus').id");
    let order = [
        "attach", "message", "reply", "m2", "contact", "verify", "lock", "help", "settings",
        "account", "open", "begin", "search",
    ];
    assert_eq!(order.map(stop), order);
    shortcuts(&site, &page);
}

fn shortcuts(site: &Site, page: &Browser) {
    page.keys("<esc><up><up>").see("#m1:focus-visible", "").check("keyboard");
    page.keys("<ctrl>d").see("dialog", "You: One").keys("<esc>").see("#m1:focus", "");
    page.keys("<down><ctrl><shift>r")
        .see("#context", "Three")
        .keys("Four\n")
        .see(".quote", "Three");
    page.keys("<ctrl>k")
        .see("[name=whom]:focus", "")
        .keys("alice\n")
        .see("#heading", "Notes")
        .see("[aria-current]", "Notes")
        .keys("milk");
    site.ok("bob", &["send", "alice", "Five"]);
    page.see("#list .badge", "1")
        .keys("<alt><shift><down>")
        .see("[aria-current]", "bob")
        .until("!$('#text').value");
    page.keys("<alt><down>")
        .until("$('#text').value == 'milk'")
        .keys("<ctrl>1")
        .see("#heading", "bob");
    page.keys("<ctrl><shift>f")
        .see("#query:focus", "")
        .keys("thr\n")
        .see("#m2:focus mark", "Three");
    page.keys("<ctrl>j")
        .see("#text:focus", "")
        .keys("<up>Hi")
        .until("$('#text').value == 'Hi'")
        .keys("<ctrl>f")
        .see("#query:focus", "")
        .keys("x<esc>!")
        .until("$('#text').value == 'Hi!'")
        .keys("<ctrl>/")
        .see("dialog", "Shift+Enter");
    for stage in ["queued", "sent", "delivered", "read", "failed"] {
        page.see("dialog .stage:has(svg)", stage);
    }
    page.check("help").keys("<ctrl><shift>l").see("#unlock", "");
}
