//! A person goes on with the account in the page of another device.

use telegraph_service::testing::text;
use telegraph_system_tests::site::{Site, password};

use super::browser::Browser;

const PASSPHRASE: &str = "for the way over";

#[test]
#[ignore = "needs Chromium: faces.sh"]
fn one_login_and_the_export_of_the_ended_page_move_the_history() {
    Site::in_both_languages(|site| {
        // With a stored password, the program would end with its session.
        let mut arguments = site.arguments("alice", &["web", "--no-open"]);
        arguments.retain(|it| !it.starts_with("--password-file"));
        let mut old_program = site.launch("telegraph", "alice", arguments);
        let old = Browser::open(&mut old_program);
        old.see("#unlock", "").fill(&[&password("alice")]).see("#app", "");
        site.ok("bob", &["send", "alice", "Hasta mañana"]);

        let link = site.ok("bob", &["invite"])["link"].take();
        let arguments = site.arguments("laptop", &["web", link.as_str().unwrap(), "--no-open"]);
        let mut new_program = site.launch("telegraph", "laptop", arguments);
        let new = Browser::open(&mut new_program);
        new.click("[data-way=login]", "").see("#login", "").fill(&["alice", &password("alice")]);
        new.click("[data-post=decline]", "").gone("#invited");
        let export = site.word("Export for another device", "Exportar para otro dispositivo");
        new.see("#warnings", export).check_looks("new-device");

        old.see("#ending", site.word("newer login", "se ha iniciado sesión"));
        old.see("#export h2", export).check_looks("moved");
        old.click("[name=password]", "").fill(&["a wrong password", PASSPHRASE, PASSPHRASE]);
        old.see(".outcome.bad", "");
        old.click("[name=password]", "").fill(&[&password("alice"), PASSPHRASE, PASSPHRASE]);
        let file = old.see(".outcome", ": 1").check_looks("exported").downloaded("telegraph.age");

        new.click("[data-do=showImport]", "").see("#import [type=file]", "").check_looks("import");
        new.choose("#import [type=file]", text(&file));
        new.click("#import [name=passphrase]", "").fill(&[PASSPHRASE]).see(".outcome", ": 1");
        new.keys("<esc>").see("#list", "Hasta mañana").gone("[data-do=showImport]");

        // The explanation follows a change of the language.
        old.click("[data-post=language]", "");
        old.see("#ending", site.word("se ha iniciado sesión", "newer login"));
        new.dialog("account").click("[data-do=sessions]", "").see("dialog[data-name=sessions]", "");
    });
}
