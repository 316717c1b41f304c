//! Tests of `telegraph run` at a terminal: typing and pasting during other events.

use std::fs::File;
use std::process::Stdio;

use telegraph_test_support::{Terminal, clean_command};

use crate::harness::Site;
use crate::program::{Person, Running, code, person, registered};

/// Sequence that erases the line being typed. The text after it, up to a carriage return, is the
/// new line.
const ERASE: &str = "\x1b[J";
const PASTE: [&str; 2] = ["\x1b[200~", "\x1b[201~"];

/// Starts `telegraph run`, and waits for its prompt.
fn prompt(person: &Person, flags: &[&str]) -> Terminal {
    let mut terminal =
        Terminal::start(&person.command(&[&["run", "--accept-all"], flags].concat()));
    terminal.until("is online at");
    terminal.until(&typed("(nobody chosen)> "));
    terminal
}

/// Returns the output that makes `line` the line being typed.
fn typed(line: &str) -> String {
    format!("{ERASE}{line}\r")
}

fn text_at(person: &Running) -> String {
    person.until("message")["text"].as_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_typed_and_pasted_goes_whole_to_whom_was_chosen() {
    let (site, _manager) = Site::running().await;
    let alice = registered(&site, "alice");
    let bob = registered(&site, "bob").run();
    // This username is also a common first word of a line.
    let yes = registered(&site, "yes");
    let mut at_alice = prompt(&alice, &[]);
    assert_eq!(code(&yes.does(&["send", "alice", "hi there"])), 0);
    at_alice.until("yes: hi there");
    let yes = yes.run();
    at_alice.keys("who gets this?\r");
    at_alice.until("nobody is chosen");
    at_alice.keys("/to bob\r");
    at_alice.until(&typed("to bob> "));

    at_alice.keys("yes the code");
    at_alice.until(&typed("to bob> yes the code"));
    let mut bob = bob;
    bob.types("@alice interrupting");
    at_alice.until("bob: interrupting");
    at_alice.until(&typed("to bob> yes the code"));
    at_alice.keys(" is 4711\r");
    assert_eq!(text_at(&bob), "yes the code is 4711");
    at_alice.until("→ bob: yes the code is 4711");

    let long = format!("/quit\rtwo\r{}", "x".repeat(6000));
    at_alice.keys(format!("{}{long}{}\r", PASTE[0], PASTE[1]));
    assert_eq!(text_at(&bob), long.replace('\r', "\n"));
    at_alice.keys("  typed: ");
    at_alice.keys([b'y'; 5000]);
    at_alice.keys("\r");
    assert_eq!(text_at(&bob), format!("  typed: {}", "y".repeat(5000)));
    at_alice.keys(format!("{}{}{}\r", PASTE[0], "z".repeat(20_000), PASTE[1]));
    at_alice.until("at most 16384 bytes");
    at_alice.keys(b"caf\xe9\r");
    at_alice.until("not UTF-8");
    at_alice.keys("thre\x1b[D\x1b[Dx\x7f\x1b[Fe\r");
    assert_eq!(text_at(&bob), "three");

    at_alice.keys("@yes only this\r@yes /quit\rand this\r");
    assert_eq!(text_at(&yes), "only this");
    assert_eq!(text_at(&yes), "/quit");
    assert_eq!(text_at(&bob), "and this");
    at_alice.keys("/to nobody.there\r");
    at_alice.until(&typed("(nobody chosen)> "));
    at_alice.keys("\x04");
    assert_eq!(at_alice.ends(), Some(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn managers_that_are_away_hold_up_neither_messages_nor_the_end() {
    let (site, manager) = Site::running().await;
    let (alice, mut bob) = tokio::task::block_in_place(|| {
        let (alice, bob) = (registered(&site, "alice"), registered(&site, "bob"));
        assert_eq!(code(&alice.does(&["send", "bob", "later", "--wait", "pending"])), 0);
        (alice, bob.run())
    });
    tokio::task::block_in_place(|| {
        // This timeout is longer than any wait in this test.
        let mut at_alice = prompt(&alice, &["--timeout", "3600"]);
        assert_eq!(text_at(&bob), "later");
        bob.types("@alice hello");
        at_alice.until("bob: hello");
        tokio::runtime::Handle::current().block_on(manager.halt());
        at_alice.keys("/peers\r@somebody.new a question\r/to bob\r");
        at_alice.until(&typed("to bob> "));
        bob.types("@alice still there?");
        at_alice.until("bob: still there?");
        at_alice.keys("yes\rand now\r");
        assert_eq!(text_at(&bob), "yes");
        assert_eq!(text_at(&bob), "and now");
        at_alice.keys("half a li");
        at_alice.until(&typed("to bob> half a li"));
        at_alice.keys("\x03");
        at_alice.until("not sent to somebody.new: \"a question\"");
        at_alice.until("not sent: \"half a li\"");
        assert_eq!(at_alice.ends(), Some(0));
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_that_ends_takes_no_line_to_the_shell() {
    let (site, _manager) = Site::running().await;
    let alice = registered(&site, "alice");
    let mut at_alice = prompt(&alice, &[]);
    at_alice.keys("half a li");
    at_alice.until(&typed("(nobody chosen)> half a li"));
    assert_eq!(code(&alice.does(&["logout"])), 0);
    at_alice.until("not sent: \"half a li\"");
    at_alice.until("another command has ended");
    at_alice.keys("ne\r");
    at_alice.until("not sent");
    assert_eq!(at_alice.child.try_wait().unwrap(), None, "the shell would take the rest");
    at_alice.keys("\r");
    assert_eq!(at_alice.ends(), Some(0));

    assert_eq!(code(&alice.does(&["login"])), 0);
    let mut at_alice = prompt(&alice, &[]);
    let there = person(&site, "there");
    let mut login = there.command(&["login", "alice", "--manager", &there.manager]);
    assert_eq!(code(&login.arg("--ca").arg(&there.ca).output().unwrap()), 0);
    at_alice.until("newer login");
    at_alice.until(&typed("Enter leads back to the shell> "));
    at_alice.keys("\x03");
    assert_eq!(at_alice.ends(), Some(6));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_that_waits_is_said_to_wait_and_has_a_number() {
    let (site, _manager) = Site::running().await;
    let (alice, bob) = (registered(&site, "alice"), registered(&site, "bob"));
    let mut at_alice = prompt(&alice, &[]);
    at_alice.keys("/to bob\rone\rtwo\r");
    at_alice.until("#2 to bob: pending");
    at_alice.keys("/quit\r");
    at_alice.until("not delivered yet: 2 to bob");
    assert_eq!(at_alice.ends(), Some(0));
    let mut at_alice = prompt(&alice, &[]);
    let _bob = bob.run();
    at_alice.until("#2 to bob: read");
    drop(at_alice);
    for signal in ["TERM", "HUP"] {
        let mut at_alice = prompt(&alice, &[]);
        at_alice.keys("begun");
        at_alice.until(&typed("(nobody chosen)> begun"));
        at_alice.child.signal(signal);
        at_alice.until("not sent: \"begun\"");
        assert_eq!(at_alice.ends(), Some(0), "{signal}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn whoever_stops_it_has_the_terminal_as_it_was_and_can_go_on() {
    let (site, _manager) = Site::running().await;
    let alice = registered(&site, "alice");
    let run = alice.command(&["run"]);
    let words = std::iter::once(run.get_program()).chain(run.get_args());
    let line: Vec<&str> = words.map(|word| word.to_str().unwrap()).collect();
    let mut shell = clean_command("sh");
    shell.arg("-i").env("PS1", "shell: ");
    let mut at_alice = Terminal::start(&shell);
    at_alice.until("shell: ");
    at_alice.keys(format!("{}\r", line.join(" ")));
    at_alice.until(&typed("(nobody chosen)> "));
    at_alice.keys("begun\x1a");
    at_alice.until("Stopped");
    at_alice.until("shell: ");
    // Some shells set their own modes for the prompt. Others need the previous ones.
    at_alice.keys("stty -a\r");
    at_alice.until(" icanon");
    at_alice.until("shell: ");
    at_alice.keys("fg\r");
    at_alice.until(&typed("(nobody chosen)> begun"));
    at_alice.keys("\x03");
    at_alice.until("shell: ");
    at_alice.keys("exit 7\r");
    assert_eq!(at_alice.ends(), Some(7));
}

#[tokio::test(flavor = "multi_thread")]
async fn lines_of_a_pipe_are_sent_in_order_and_each_that_is_not_is_named() {
    let (site, _manager) = Site::running().await;
    let (alice, bob) = (registered(&site, "alice"), registered(&site, "bob").run());
    let lines = b"too early\n/to bob\none\r\ntw\xc3\n@nobody.there x\n  three\n/quit\nlate\n";
    let mut command = alice.command(&["run"]);
    command
        .stdin(File::open(site.file("typed", lines)).unwrap())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let ended = command.output().unwrap();
    assert_eq!(code(&ended), 0, "{ended:?}");
    assert_eq!([text_at(&bob), text_at(&bob)], ["one", "  three"]);
    let told = String::from_utf8(ended.stderr).unwrap();
    for unsent in ["\"too early\"", "line 4", "to nobody.there: \"x\"", "\"late\""] {
        assert!(told.contains(unsent), "{unsent}: {told}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_offer_is_notified_and_its_picture_is_drawn_once_accepted_also_without_colour() {
    let (site, _manager) = Site::running().await;
    let [alice, bob] = crate::program::contacts(&site);
    image::RgbImage::from_pixel(2, 2, [255, 0, 0].into()).save(site.profile("red.png")).unwrap();
    let (_at_alice, mut at_bob) =
        (alice.run(), Terminal::start(&bob.command(&["run", "--notify", "desktop"])));
    at_bob.until("is online at");
    alice.ok("files send bob red.png");
    at_bob.until("\x1b]9;Telegraph: message from alice");
    at_bob.until("not accepted yet");
    assert_eq!(bob.error("files show 1"), "error-not-stored");
    at_bob.keys("/files accept 1\r");
    at_bob.until("\x1b[38;2;255;0;0;48;2;255;0;0m▀");
    for (command, words) in [("show", "░░"), ("wait", "complete")] {
        let mut plain = Terminal::start(bob.command(&["files", command, "1"]).env("NO_COLOR", "1"));
        plain.until(words);
        assert!(!plain.has_written("\x1b"));
    }
}
