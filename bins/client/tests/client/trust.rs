//! Tests of what the program shows of new keys, unconfirmed keys and deletions.

use std::fs::File;

use peer_messaging::AccountKey;
use telegraph_proto::identity::RosterEntry;
use telegraph_test_support::comes_true;

use crate::harness::Site;
use crate::program::{Person, contacts, person, registered};

impl Person {
    /// Checks that a command for people prints a text exactly once.
    #[track_caller]
    fn says_once(&self, line: &str, expected: &str) {
        let mut command = self.command(&Vec::from_iter(line.split(' ')));
        let output = command.current_dir(self.ca.parent().unwrap()).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(text.matches(expected).count(), 1, "{line}: {text}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_key_keeps_history_and_archives_and_the_contact_sees_a_line() {
    let (site, manager) = Site::running().await;
    manager.wait_until_ready().await;
    manager.renew_roster(&site.authority).await.unwrap();
    let [alice, bob] = contacts(&site);
    let at_alice = alice.run();
    site.file("phrase", b"a long passphrase");
    bob.ok("send alice before");
    bob.ok("export export --passphrase-file phrase");
    bob.ok("backup older --passphrase-file phrase");

    let recover = "recover --new-key --code-file bob.code --new-password-file password";
    bob.says_once(recover, "choose one that you have never used");
    site.file("password", b"the new password");
    // The first attempt changes the key, and ends before it shows the code.
    let full = File::create("/dev/full").unwrap();
    assert!(!bob.line(recover).stdout(full).output().unwrap().status.success());
    assert_eq!(bob.ok(recover)["new_key"], true);
    bob.ok("send alice after");
    assert_eq!(at_alice.until("contact-rekeyed")["with"], "bob");
    assert!(comes_true(|| alice.history().len() == 2));
    alice.says_once("read bob", ", as can happen with a new password. You can go on");
    alice.says_once("read --language es", "bob tiene una llave nueva desde el ");
    let listed = alice.ok("contacts")["contacts"].take();
    assert_eq!(listed[0]["account_id"], bob.ok("whoami")["account_id"]);
    assert!(listed[0]["new_key_since_unix_ms"].is_u64() && listed[1].is_null(), "{listed}");
    bob.ok("backup newer --passphrase-file phrase");

    for (archive, count) in [("older", 1), ("newer", 2), ("export", 1)] {
        let new = person(&site, &format!("from-{archive}"));
        site.file("password", b"the new password");
        if archive == "export" {
            new.ok("login bob");
            new.ok("import export --passphrase-file phrase");
        } else {
            new.ok(&format!("restore {archive} --passphrase-file phrase"));
            new.says_once("login", "logged in as bob");
        }
        let history = new.history();
        assert!(history.len() == count && history[0]["text"] == "before", "{archive}: {history:?}");
        assert!(new.ok(&format!("send alice {archive}"))["warnings"].is_null());
    }
    assert_eq!(alice.history().len(), 5);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deletion_is_undone_by_the_code_unless_that_was_given() {
    let (site, _manager) = Site::running().await;
    let alice = person(&site, "alice");
    let enrolled = alice.register("alice");
    site.file("first", enrolled["recovery_code"].as_str().unwrap().as_bytes());
    alice.ok("send alice note");
    alice.says_once("status", "a single server could forge a first contact");
    alice.says_once("delete-account --yes", "For 30 days");
    let recover =
        |file| format!("recover alice --keep-key --new-password-file password --code-file {file}");
    let second = alice.ok(&recover("first"))["recovery_code"].take();
    let second = format!("\u{feff}{}\r\n", second.as_str().unwrap());
    site.file("second", second.as_bytes());
    assert_eq!(alice.ok("whoami")["account_id"], enrolled["account_id"]);
    assert!(alice.history().is_empty());

    assert_eq!(alice.error("delete-account --yes --code-file password"), "error-recovery-code");
    assert_eq!(alice.error("delete-account --yes --code-file first"), "error-wrong-code");
    alice.says_once("delete-account --yes --code-file second --language es", "para siempre");
    assert_eq!(alice.error(&recover("second")), "error-wrong-code");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_with_too_few_signatures_is_refused_or_marked_until_it_is_confirmed() {
    let (site, manager) = Site::running().await;
    let (alice, _) = (registered(&site, "alice"), registered(&site, "bob"));
    let add_absent_manager = async |is_strict| {
        let mut body = manager.draft_roster().await.unwrap();
        let public_key = AccountKey::generate().unwrap().public_key().as_bytes().into();
        body.managers.push(RosterEntry { name: "absent".into(), public_key });
        body.is_strict = is_strict;
        manager.set_roster(&site.authority.sign_roster(body).unwrap()).await.unwrap();
    };
    let send = "send bob hello --wait pending";
    add_absent_manager(true).await;
    alice.says_once(send, "try again later, or ask that person for their contact link");
    add_absent_manager(false).await;
    alice.says_once(send, "compare safety numbers");

    let mut running = alice.run();
    assert_eq!(running.until("contact-unconfirmed")["with"], "bob");
    alice.says_once(send, "compare safety numbers");
    alice.says_once("read bob --language es", "comparad los números de seguridad");
    alice.says_once("conversations", "key not confirmed");
    assert_eq!(alice.ok("contacts")["contacts"][0]["unconfirmed"], true);
    running.kill();

    manager.renew_roster(&site.authority).await.unwrap();
    assert!(comes_true(|| alice.ok(send)["warnings"].is_null()));
    assert!(alice.ok("contacts")["contacts"][0]["unconfirmed"].is_null());
}
