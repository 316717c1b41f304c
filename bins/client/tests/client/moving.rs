//! A person goes on with the account on another device.

use crate::harness::Site;
use crate::program::{code, contacts, person};

#[tokio::test(flavor = "multi_thread")]
async fn one_login_by_a_link_and_an_export_move_the_history() {
    let (site, _manager) = Site::running().await;
    let [old, bob] = contacts(&site);
    let link = bob.ok("invite")["link"].take();
    old.ok("send alice remember --wait pending");

    let new = person(&site, "new");
    let login = new.does(&["login", "alice", "--invitation", link.as_str().unwrap()]);
    assert_eq!(code(&login), 0, "{login:?}");
    assert!(String::from_utf8_lossy(&login.stderr).contains("telegraph export"), "{login:?}");

    site.file("phrase", b"a long passphrase");
    old.ok("export moved --passphrase-file phrase");
    new.ok("import moved --passphrase-file phrase");
    assert_eq!(new.history()[0]["text"], "remember");

    // The profile has kept the server of the link, and the export has taken no session back.
    assert_eq!(code(&new.does(&["sessions"])), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_kept_recovery_command_names_a_new_authority_as_its_obstacle() {
    let (site, _manager) = Site::running().await;
    contacts(&site);
    let new = person(&site, "new");
    let code_file = site.profile("alice.code");
    let password_file = site.file("new-password", b"another password");
    let recover = |fingerprint: &str| {
        let mut command = new.command(&["recover", "alice", "--new-key"]);
        command.args(["--manager", site.rest_address(), "--ca-fingerprint", fingerprint]);
        command.arg("--code-file").arg(&code_file).arg("--new-password-file").arg(&password_file);
        command.output().unwrap()
    };

    let refused = recover(&"ab".repeat(32));
    let said = String::from_utf8_lossy(&refused.stderr);
    assert_eq!((code(&refused), said.lines().count()), (6, 1), "{said}");
    assert!(said.contains("new fingerprint") && !said.contains("login"), "{said}");

    let recovered = recover(&site.fingerprint());
    assert_eq!(code(&recovered), 0, "{recovered:?}");
}
