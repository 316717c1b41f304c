//! Completion, and commands about the open conversation.

use std::fs;

use telegraph_system_tests::site::Site;

#[test]
fn tab_completes_commands_names_paths_and_emoji() {
    let site = Site::with_contacts();
    fs::create_dir(site.root.path().join("mis años")).unwrap();
    for name in ["el \"plan\".txt", "el mapa.txt", "x\x1b]0;title\x07\n"] {
        site.file(&format!("mis años/{name}"), b"north");
    }
    let _holder = site.online("alice");
    for (number, language, folder, none) in [(1, "en", "", "Nothing to"), (2, "es", "~/", "Nada")] {
        let alice = site.attach(language);
        alice.see("╭ bob").keys("a\tb @b\t!").see("│a   b @bob !");
        alice.keys("\x15/fi\t").see(" file  files").keys("s se\t").see_no(" file  files");
        alice.keys(format!("{folder}mis\tx\t")).see("x\\u{1b}]0;title").see("años/x ");
        assert!(!alice.has_written("\x1b]0;"));
        alice.keys("\x7fe\t").see(" el \"plan\".txt  el mapa.txt").keys("\"\"\t--ca\tLook\r");
        alice.see(&format!("#{number}")).keys(format!("\x18rea\tc\t{number} :tad\t\r")).see("🎉");
        alice.keys("/zz\t").see(none).keys("\x15/VERI x\x1b[D\x1b[D\t").see("│/verify  x");
        alice.keys("\x05\x15").see_no("│/");
    }
    assert_eq!(site.history("alice", "bob", "own_reaction"), ["🎉"; 2]);
    assert_eq!(site.history("alice", "bob", "text"), ["Look"; 2]);
    let alice = site.attach("es");
    alice.see("Salir").keys("/to alice\r/\t").see(" accept-key ").see(" whoami");
    alice.resize(40, 14).see(" más\n╭ Notas").see_no("whoami");
    fs::write(site.system.profile("alice").join("keys.toml"), "help = ['tab']").unwrap();
    site.attach("en").see("Quit").keys("/fi\t").see("╭ Help");
}

#[test]
fn a_deleted_conversation_gives_way_to_the_notes_unless_text_is_typed() {
    let site = Site::with_contacts();
    let alice = site.chat("alice", &[]);
    let spanish = site.attach("es");
    alice.keys("Secret\r/delete-c\t\r").see("--yes").see("▎ Secret");
    spanish.see("▎ Secret");
    alice.keys("/delete-conversation --yes\r").see("╭ Notes").see_no("  bob  ");
    spanish.see("╭ Notas").see("Conversación eliminada: bob").see_no("  bob  ");
    spanish.keys("\x0f").see("│  bob");
    alice.keys("/to b\t\rAgain\rhalf").see("▎ Again").see("│half");
    site.ok("alice", &["delete-conversation", "bob", "--yes"]);
    alice.see("Conversation deleted: bob").see_no("Again").keys(" done\r").see("▎ half done");
    assert_eq!(site.history("alice", "bob", "text"), ["half done"]);
}

#[test]
fn a_friend_is_no_stranger_and_has_a_display_name_beside_the_username() {
    let site = Site::start(&["alice", "bob"]);
    let alice = site.chat("alice", &[]);
    let spanish = site.attach("es");
    spanish.see("Salir");
    for (screen, state) in [(&alice, "No messages yet"), (&spanish, "Aún no hay mensajes")] {
        screen.keys("/to bob\rHi").see("│Hi").keys("\x0f").see(state).keys("bo\r");
        // Only the draft has listed bob. Erasing it is no deletion.
        screen.see("› bob").keys("\x15").see_no("│Hi");
    }
    alice.keys("/accept\r").see("bob may write");
    site.ok("bob", &["name", "Bob Müller"]);
    site.ok("bob", &["send", "alice", "Hello"]);
    for screen in [&alice, &spanish] {
        screen.see("› bob \"Bob Müller\"").see("│ bob \"Bob Müller\"");
    }
    alice.keys("/conversation --nickname Bobby\r").see("› Bobby (bob)");
}
