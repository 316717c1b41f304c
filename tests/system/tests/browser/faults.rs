//! The pages while contacts, managers and their own programs are killed.

use telegraph_service::testing::text;
use telegraph_system_tests::site::{Site, link};
use telegraph_test_support::comes_true;

use super::browser::Browser;

#[test]
#[ignore = "needs Chromium: faces.sh"]
fn banners_distinguish_an_absent_contact_from_absent_managers() {
    let mut site = Site::with_contacts();
    let mut program = site.web("alice");
    let page = Browser::open(&mut program);
    site.ok("bob", &["send", "alice", "Back in an hour"]);
    page.see("#heading", "last seen").say("Call me then").say("Or write").say("Never mind");
    page.see("#delay", "3 messages waiting. bob is offline").see("#delay time", "").gone("#outage");
    page.see(".stage", "queued").see(".bubble button", "Retry").check("waiting");
    page.press("Try now")
        .see("#toast", "trying")
        .dialog("message")
        .press("Cancel")
        .see("#delay", "2 messages")
        .see("#messages > :last-child", "Or write");
    let _bob = site.online("bob");
    page.gone("#delay p")
        .see(".stage", "delivered")
        .see(".presence.good", "online")
        .click("#text", "")
        .keys("Still ");
    // The last manager goes on listing bob.
    site.system.managers[1..].iter_mut().for_each(|it| it.kill());
    page.see("#outage", "1 of 3 nodes answer. Others see you as offline").gone(".presence.good");
    page.until("$$('#warnings .banner').length == 1").check_looks("no-quorum");
    site.system.managers[0].kill();
    page.keys("there?\n").press("Try now").see("#outage", "0 of 3 nodes").see("#outage time", "");
    page.see(".message:has(.delivered)", "Still there?")
        .see("#heading", "status unknown")
        .check("no-managers");
    site.system.managers.iter_mut().for_each(|it| it.start());
    page.gone("#warnings .banner").see(".presence.good", "online");
}

#[test]
#[ignore = "needs Chromium: faces.sh"]
fn no_kill_loses_typed_text_or_sends_it_twice() {
    let site = Site::with_contacts();
    let (_bob, mut program) = (site.online("bob"), site.web("alice"));
    let (page, mut sent) = (Browser::open(&mut program), Vec::new());
    for round in 0..std::env::var("KILLS").map_or(5, |it| it.parse().unwrap()) {
        page.see("#text:focus", "");
        std::thread::scope(|scope| {
            scope.spawn(|| {
                // Any moment is right; these spread over the typing.
                std::thread::park_timeout(std::time::Duration::from_millis(round * 67 % 400));
                program.kill();
            });
            page.keys(&format!("one {round}\ntwo {round}\nunsent"));
        });
        page.see("#disconnected", "not running").gone(".presence").keys(" words");
        if round == 0 {
            page.check("killed");
        }
        assert_eq!(page.eval("/unsent|bob/.test(JSON.stringify(localStorage))"), false);
        program.start();
        page.go(&link(&mut program));
        page.gone("#disconnected").until("$('#text:focus').value == 'unsent words'").keys("\n");
        sent.extend([format!("one {round}"), format!("two {round}"), "unsent words".into()]);
    }
    let received = || {
        site.ok("bob", &["read", "alice", "--peek", "--limit=1000"])["messages"]
            .as_array()
            .unwrap()
            .iter()
            .map(|it| it["text"].clone())
            .collect::<Vec<_>>()
    };
    assert!(comes_true(|| received() == sent), "{:?}", received());

    // The profile has the draft, too, and a refused message stays until it is dealt with.
    page.keys("later");
    assert!(comes_true(
        || site.ok("alice", &["conversations"])["conversations"][0]["draft"] == "later"
    ));
    program.kill();
    page.keys("\n");
    site.ok("alice", &["block", "bob"]);
    program.start();
    page.go(&link(&mut program));
    page.see("#outbox .failed", "failed").see("#outbox", "Unblock them first").check("failed");
    page.press("Unblock").gone("#blocked").press("Retry").see(".message:has(.delivered)", "later");
}

#[test]
#[ignore = "needs Chromium: faces.sh"]
fn the_managers_page_follows_the_cluster() {
    let mut site = Site::start(&["alice"]);
    let data = site.system.data(1);
    let arguments = ["status", "--web", "--no-open", "--timeout=60s", "--data-dir", text(&data)];
    let mut program = site.launch("telegraph-manager", "status", arguments.map(Into::into).into());
    let page = Browser::open(&mut program);
    page.see(".good", "serves its clients")
        .see("#members", "leader")
        .see("#members", " GB")
        .see("#members", " days");
    let _alice = site.online("alice");
    for column in 2..=4 {
        page.see(&format!("#latency td:nth-child({column}) svg"), "");
    }
    site.system.managers[2].kill();
    page.see("#members", "away").see("#events", "is away").see(".good", "").check("managers");
    assert_eq!(page.eval("(await fetch('/api/events')).status"), 401);
    site.system.managers[0].kill();
    page.see(".bad", "does not answer").gone("#members");
    program.kill();
    page.see("#disconnected", "has ended");
}
