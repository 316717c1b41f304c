//! Failures of everyday use, as a person reads them in Spanish.

use std::process::{Output, Stdio};

use telegraph_service::RegistrationPolicy;
use telegraph_service::testing::Child;
use telegraph_test_support::comes_true;

use crate::harness::Site;
use crate::program::{person, registered};

/// Words that English sentences rarely lack, and that Spanish does not have.
const ENGLISH: [&str; 12] =
    ["the", "is", "it", "was", "or", "not", "this", "of", "to", "in", "error)", "refused"];

#[track_caller]
fn assert_spanish(said: &str, expected: &str) {
    let english = said.split_whitespace().find(|it| ENGLISH.contains(it));
    assert!(english.is_none() && said.contains(expected), "{english:?} in: {said}");
}

fn stderr(output: Output) -> String {
    String::from_utf8(output.stderr).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_on_another_device_is_reported_in_spanish() {
    let (site, _manager) = Site::running().await;
    let first = registered(&site, "claudia");
    let mut command = first.command(&["run", "--listen=127.0.0.1:0", "--language=es"]);
    let mut child = Child(command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap());
    assert!(comes_true(|| first.profile.join("control.sock").exists()));

    person(&site, "second").ok("login claudia");
    assert_eq!(child.wait_for_exit().code(), Some(6));
    let said = std::io::read_to_string(child.stderr.take().unwrap()).unwrap();
    assert_spanish(&said, "se ha iniciado sesión en otro dispositivo");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_closed_wrong_or_absent_server_and_a_missing_file_are_reported_in_spanish() {
    let (mut site, open) = Site::running().await;
    let alice = registered(&site, "alice");
    open.shutdown().await.unwrap();
    let said = stderr(alice.does(&["peers", "--timeout", "1", "--language=es"]));
    assert_spanish(&said, site.rest_address());

    site.config().registration = RegistrationPolicy::Closed;
    let _closed = site.manager().await;
    let other_authority = "ab".repeat(32);
    for (address, fingerprint, expected) in [
        (site.rest_address(), &site.fingerprint(), "no admite cuentas nuevas"),
        (site.rest_address(), &other_authority, "otra autoridad"),
        (site.raft_address(), &site.fingerprint(), "8000"),
    ] {
        let flags = ["--manager", address, "--ca-fingerprint", fingerprint, "--language=es"];
        // A profile would remember the address of an earlier case.
        let bob = person(&site, expected);
        let refused = bob.does(&[&["register", "bob"], &flags[..]].concat());
        assert_spanish(&stderr(refused), expected);
    }

    let missing = site.profile("missing");
    let flags = ["login", "--language=es", "--ca", missing.to_str().unwrap()];
    assert_spanish(&stderr(alice.does(&flags)), "no existe");
}
