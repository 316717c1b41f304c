//! From an invitation link to an answered message, in the page.

use telegraph_service::testing::{run, text};
use telegraph_system_tests::site::{Site, link};

use super::browser::Browser;

const SECRET: &str = "a new secret";

#[test]
#[ignore = "needs Chromium: faces.sh"]
fn a_link_leads_one_friend_to_an_answered_message() {
    let mut site = Site::at([127, 0, 0, 1].into(), 1, &["alice", "dave"]);
    site.restart_managers(&["--registration=invite"]);
    let data = site.system.data(1);
    let code = run("telegraph-manager", &["account", "invite", "--data-dir", text(&data)]).stdout;
    let mut inviter = site.web("alice");
    let alice = Browser::open(&mut inviter);
    alice.dialog("invite").see("dialog", "only with an invitation").check("invite-code");
    alice.click("[name=code]", "").fill(&["no code"]).see(".outcome", "32 characters");
    alice.click("[name=code]", "").fill(&[String::from_utf8(code).unwrap().trim()]);
    let line = alice.text("#invitation code");
    alice.see("#invitation .qr", "").check("invite").keys("<esc>");
    let words = Vec::from_iter(line.split(' ').skip(1).chain(["--no-open"]));

    let mut friend = site.launch("telegraph", "bob", site.arguments("bob", &words));
    let page = Browser::open(&mut friend);
    page.see("#invited", "alice invites you").until("$$('#register input').length == 3");
    page.check("invited").fill(&["bob", SECRET, SECRET]);
    let recovery = page.text("#code");
    page.fill(&[recovery.rsplit('-').next().unwrap()]).see("#heading", "alice").say("Here I am");
    alice.click("#list button", "bob").press("Accept").see(".message", "Here I am").say("Welcome");
    page.see(".message", "Welcome").see("#path", "direct").gone("#invited").check("answered");

    let mut late = site.web("carol");
    page.go(&link(&mut late));
    page.click("summary", "I have an invitation").keys("<tab>").fill(&[&line[..99]]);
    page.see(".outcome", "incomplete or damaged").check("link-damaged");
    page.fill(&[&format!("Try “{line}”, see you")]).see("#invited", "alice invites you");
    page.fill(&["carol", SECRET, SECRET]).see(".outcome", "used up").check("link-used");
    assert!(!site.system.profile("carol").join("profile.toml").exists());

    // The owner of an account is asked, also by a page that runs already.
    let mut running = site.online("dave");
    assert!(run("telegraph", &site.arguments("dave", &words)).status.success());
    page.go(&link(&mut running));
    page.see("#invited", "alice invites you").see("#list", "No conversations").check("link-offer");
    page.press("Open the conversation").see("#heading", "alice").gone("#invited");
}

#[test]
#[ignore = "needs Chromium: faces.sh"]
fn the_form_notices_a_mistyped_code_and_takes_the_operators_link() {
    for language in ["en", "es"] {
        let mut site = Site { language, ..Site::at([127, 0, 0, 1].into(), 1, &["alice"]) };
        site.restart_managers(&["--registration=invite"]);
        let data = site.system.data(1);
        let arguments = ["account", "invite", "--link", "--data-dir", text(&data)];
        let link = String::from_utf8(run("telegraph-manager", &arguments).stdout).unwrap();

        let mut program = site.web("alice");
        let page = Browser::open(&mut program);
        page.dialog("invite").click("[name=code]", "").fill(&[&"0".repeat(32)]);
        page.see(".outcome", site.word("mistyped", "mal escrita")).check_looks("invite-mistyped");
        page.click("[name=code]", "").fill(&[link.trim()]).see("#invitation .qr", "");
    }
}
