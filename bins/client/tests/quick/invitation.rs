//! Invitation links at the command line.

use std::collections::BTreeMap;
use std::path::PathBuf;

use telegraph_proto::admin::InviteRequest;
use telegraph_service::RegistrationPolicy;
use telegraph_service::testing::{files_below, free_address};

use crate::harness::Site;
use crate::program::{Person, code, json, person, registered};

fn link(inviter: &Person, flags: &[&str]) -> String {
    let made = json(&inviter.does(&[&["invite", "--json"], flags].concat()));
    made["link"].as_str().unwrap_or_else(|| panic!("{made}")).into()
}

fn files(of: &Person) -> BTreeMap<PathBuf, Vec<u8>> {
    let all = if of.profile.exists() { files_below(&of.profile) } else { Vec::new() };
    let all = all.into_iter().filter(|it| !it.ends_with("lock"));
    all.map(|it| (it.clone(), std::fs::read(it).unwrap())).collect()
}

/// Checks that a command fails with one line, and leaves the profile as it was.
#[track_caller]
fn is_refused(who: &Person, arguments: &[&str], words: &str) {
    let (before, output) = (files(who), who.does(arguments));
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(code(&output) != 0 && said.contains(words) && said.lines().count() == 1, "{output:?}");
    assert!(files(who) == before, "{:?}", files(who).keys());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_with_a_code_admits_one_person_who_then_has_the_inviters_key() {
    let (mut site, open) = Site::running().await;
    let (alice, bob) = (registered(&site, "alice"), person(&site, "bob"));
    assert!(String::from_utf8_lossy(&alice.does(&["invite"]).stdout).contains("Anybody who"));
    open.shutdown().await.unwrap();
    let without_code = link(&alice, &["--timeout", "1"]);
    is_refused(&bob, &["web", &without_code, "--timeout", "1"], "does not answer");
    site.config().registration = RegistrationPolicy::Invite;
    let manager = site.manager().await;
    manager.wait_until_ready().await;
    let _alice = alice.run();
    assert_eq!(json(&alice.does(&["invite", "--json"]))["code"], "error-code-needed");
    let mut operator =
        telegraph_service::internal::admin::connect(&site.data_dir(1)).await.unwrap();
    let request = InviteRequest { lifetime_ms: 3_600_000, reason: String::new() };
    let secret = operator.invite(request).await.unwrap().into_inner().code;
    let addresses = format!("{},{}", free_address(), site.rest_address());
    let printed = alice.does(&["invite", "--invitation", &secret, "--address", &addresses]).stdout;
    let printed = String::from_utf8(printed).unwrap();
    assert!(printed.contains("█▀▀▀▀▀█") && printed.contains("only on this machine"), "{printed}");
    assert!(!printed.contains("Anybody who"), "{printed}");

    is_refused(&bob, &["register", "alice", "--invitation", &printed], "taken");
    let joined = bob.does(&["register", "bob", "--invitation", &printed]);
    assert_eq!(code(&joined), 0, "{joined:?}");
    let contact = &json(&bob.does(&["contacts", "--json"]))["contacts"][0];
    assert_eq!(contact["account_id"], json(&alice.does(&["whoami", "--json"]))["account_id"]);
    assert_eq!(contact["standing"], "known");
    assert_eq!(code(&bob.does(&["login"])), 0);
    let settings = std::fs::read_to_string(bob.profile.join("profile.toml")).unwrap();
    assert!(addresses.split(',').all(|it| settings.contains(it)), "{settings}");
    assert!(settings.contains("voters = 1"), "two addresses of one manager: {settings}");
    is_refused(
        &person(&site, "carol"),
        &["register", "carol", "--invitation", &printed],
        "used up",
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_or_foreign_link_gets_one_sentence_and_changes_nothing() {
    let ((site, _manager), (other, _other)) = (Site::running().await, Site::running().await);
    let (alice, zoe) = (registered(&site, "alice"), registered(&other, "zoe"));
    let (whole, new) = (link(&alice, &[]), person(&other, "new"));
    for who in [&zoe, &new] {
        is_refused(who, &["web", &whole[..whole.len() - 1]], "incomplete or damaged");
        is_refused(who, &["web", &whole[..40], "--language=es"], "incompleto o dañado");
    }
    is_refused(&zoe, &["web", &whole[..70], &whole[70..]], "different server");
    is_refused(&zoe, &["register", "zoe", "--invitation", &whole], "different server");
    is_refused(
        &new,
        &["web", &whole, "--ca-fingerprint", &other.fingerprint()],
        "different server",
    );
    let misled = link(&alice, &["--address", other.rest_address()]);
    is_refused(&new, &["web", &misled], "Other servers answer");
    assert!(!new.profile.exists());
    assert_eq!(json(&zoe.does(&["add", &whole, "--json"]))["code"], "error-foreign-link");

    // A refusal by other managers does not tie a profile to them.
    let flags = ["--manager", other.rest_address(), "--ca-fingerprint", &other.fingerprint()];
    assert_eq!(code(&new.does(&[&["register", "zoe"], &flags[..]].concat())), 5);
    let joined = new.does(&["register", "zoe", "--invitation", &whole]);
    assert_eq!(code(&joined), 0, "{joined:?}");
    assert_eq!(json(&alice.does(&["add", &link(&new, &[]), "--json"]))["code"], "added");
    assert_eq!(code(&new.does(&["block", "alice"])), 0);
    assert_eq!(json(&new.does(&["add", &whole, "--json"]))["code"], "error-blocked");
}
