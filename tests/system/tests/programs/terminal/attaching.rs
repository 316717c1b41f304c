//! `telegraph chat` beside the program that holds the profile.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::UnixListener;

use serde_json::json;
use telegraph_system_tests::site::{Site, link};
use telegraph_system_tests::terminal::Golden as _;
use telegraph_test_support::{Terminal, comes_true};

#[test]
fn an_attached_screen_chats_in_its_own_language_and_folder_and_leaves_the_holder_online() {
    let site = Site::with_contacts();
    let (mut holder, bob) = (site.online("alice"), site.chat("bob", &[]));
    let mut alice = site.attach("es");
    alice.see("● en línea").keys("¿Vienes?\r").see("✓✓ leído");
    bob.see("▎ ¿Vienes?").keys("/reply 1 Yes\r").see("✓✓ read");
    alice.see("↪ Tú: ¿Vienes?");
    for (writer, reader, sign) in [(&alice, &bob, "typing…"), (&bob, &alice, "escribiendo…")] {
        assert!(comes_true(|| {
            writer.keys("x\x7f");
            reader.text().contains(sign)
        }));
    }
    site.file("plan.txt", b"north");
    alice.keys("/files send plan.txt\r").see("#3").keys("/files save 3 copy.txt\r");
    assert!(comes_true(|| site.root.path().join("copy.txt").exists()));
    assert_eq!(fs::read(site.root.path().join("copy.txt")).unwrap(), b"north");
    alice.keys("\x06vien\r").see("› 2026").keys("\r").see("▶ ¿Vienes?");
    alice.keys("/to alice\r").see("╭ Notas");
    assert!(!alice.has_written("\x07"));
    bob.see("plan.txt").keys("Ring\r");
    assert!(comes_true(|| alice.has_written("\x07")));
    alice.see("(1) bob").keys("\x1buluego").see("│luego").keys("\x03");
    assert!(alice.child.wait_for_exit().success());
    site.ok("bob", &["send", "alice", "Still there?", "--wait=delivered"]);
    holder.assert_running();
    site.attach("en").see("▎ Still there?").see("│luego");
}

/// Sends the composer's text to a suspended holder, which resumes once the screen has given up.
fn send_unanswered(screen: &Terminal, holder: &Terminal, text: &str) {
    // A screen that was reloading notices the silence before it takes the key, and sends nothing.
    assert!(comes_true(|| {
        holder.child.signal("STOP");
        screen.keys("\r!").see("does not answer").see(&format!("│{text}!"));
        screen.keys("\x7f").see_no(&format!("│{text}!"));
        holder.child.signal("CONT");
        screen.see_no("does not answer").text().contains("it ended before")
    }));
}

#[test]
fn typed_text_outlasts_each_kind_of_holder() {
    let site = Site::with_contacts();
    let mut web = site.online("alice");
    let (mut alice, spanish) = (site.attach("en"), site.attach("es"));
    spanish.see("Salir").resize(40, 24);
    alice.see("Quit").keys("one").see("│one");
    assert!(web.terminate().success());
    spanish.see("reconecta").matches("holder-gone");
    alice.see("has ended").keys(" two\r three").see("│one two three");

    let mut run = site.launch("telegraph", "alice", site.arguments("alice", &["run"]));
    alice.see_no("has ended").keys("\r").see("▎ one two three");
    spanish.see("▎ one two three");
    run.kill();
    alice.see("has ended");

    let chat = site.chat("alice", &[]);
    alice.see_no("has ended").keys("four").see("│four");
    send_unanswered(&alice, &chat, "four");
    alice.keys("\rfive").see("│five");
    // An erased message is not taken for the next one with the same text.
    send_unanswered(&alice, &chat, "five");
    alice.see("▎ five").keys("\x15five\rand").see("│and");
    chat.see("▎ four").keys("\x03");
    alice.see("has ended").keys(" six\x03").see("draft: and six");
    assert!(!alice.child.wait_for_exit().success());
    assert_eq!(site.history("alice", "bob", "text"), ["one two three", "four", "five", "five"]);
}

#[test]
fn an_attached_screen_is_as_private_as_it_is_asked_to_be() {
    let site = Site::with_contacts();
    let (_holder, bob) = (site.online("alice"), site.chat("bob", &[]));
    let mut hidden = site.at_terminal(&site.arguments("alice", &["chat", "--hidden"]), &[]);
    hidden.see("--hidden");
    assert!(!hidden.child.wait_for_exit().success());
    site.ok("alice", &["send", "bob", "Connected", "--wait=read"]);
    let alice = site.chat("alice", &[("TELEGRAPH_TYPING", "off")]);
    alice.keys("Quietly").see("│Quietly");
    bob.keys("Hello").see("│Hello").keys("\r");
    alice.see("▎ Hello").keys("\r");
    bob.see("▎ Quietly");
    assert!(!alice.has_written("g…") && !bob.has_written("g…"), "typing… was shown");
}

#[test]
fn the_end_of_the_session_is_told_from_that_of_the_holder() {
    let site = Site::start(&["alice"]);
    let (_holder, alice) = (site.chat("alice", &[]), site.attach("en"));
    alice.see("Quit").keys("kept\x18logout\r").see("the session has ended").see("│kept");
}

#[test]
fn an_older_holder_is_named_as_the_obstacle() {
    let site = Site::start(&["alice"]);
    let listener = UnixListener::bind(site.system.profile("alice").join("control.sock")).unwrap();
    std::thread::spawn(move || {
        let refusal = json!({ "err": { "exit_code": 2, "message": "", "code": "error-request" } });
        for mut stream in listener.incoming().flatten() {
            if BufReader::new(&stream).lines().next().is_some() {
                writeln!(stream, "{refusal}").unwrap();
            }
        }
    });
    for (language, text) in [("en", "another version"), ("es", "otra versión")] {
        let mut alice = site.attach(language);
        alice.see(text);
        assert!(!alice.child.wait_for_exit().success());
    }
}

#[test]
fn a_page_with_the_password_stays_online_when_the_screen_is_closed() {
    let site = Site::with_contacts();
    let mut screen = site.chat("alice", &[]);
    let hidden = site.system.command("alice", &["web", "--no-open", "--hidden"]);
    assert!(String::from_utf8_lossy(&hidden.stdout).contains("error-less-private"), "{hidden:?}");
    let mut program = site.web("alice");
    let first = link(&mut program);
    let said = fs::read_to_string(site.system.log("alice")).unwrap();
    assert!(said.contains("Another Telegraph holds this profile"), "{said}");
    screen.keys("\x03");
    assert!(screen.child.wait().unwrap().success());
    assert!(comes_true(|| link(&mut program) != first));
    assert_eq!(link(&mut program).split('#').next(), first.split('#').next());
    assert_eq!(site.ok("bob", &["send", "alice", "Still there?"])["stage"], "delivered");
}

#[test]
fn a_page_does_not_reveal_a_user_whose_hidden_screen_is_closed() {
    let site = Site::with_contacts();
    let screen = site.chat("alice", &[("TELEGRAPH_HIDDEN", "on")]);
    let mut program = site.web("alice");
    let first = link(&mut program);
    screen.keys("\x03");
    assert!(comes_true(|| link(&mut program) != first));
    assert!(!site.system.profile("alice").join("control.sock").exists());
}
