//! A new password takes a new key if another device may have the present one.

use std::fs::File;

use peer_messaging::RecoveryCode;
use telegraph_proto::handover::MAX_HANDOVERS;
use telegraph_sdk::client::recovery::KeyChoice;

use crate::harness::{PASSWORD, Site, password};
use crate::keys::{
    SECOND, THIRD, assert_shut_out, deliver, enrol, enter, id, new_key, signed, texts, until,
};
use crate::program::{json, person};

#[tokio::test(flavor = "multi_thread")]
async fn passwd_shuts_out_a_laptop_that_had_the_old_password() {
    let site = Site::new();
    let _manager = signed(&site).await;
    let alice = person(&site, "alice");
    site.file("code", alice.register("alice")["recovery_code"].as_str().unwrap().as_bytes());
    site.file("new", SECOND.as_bytes());
    let bob = site.online("bob").await;
    let laptop = site.client("laptop");
    enter(&laptop, "alice", PASSWORD).await;
    deliver(&bob, "alice", "hello").await;
    deliver(&laptop, "bob", "from the laptop").await;
    laptop.go_offline().await.unwrap();
    alice.ok("login");
    alice.ok("sessions revoke-others");

    let refusal = json(&alice.line("passwd --new-password-file new").output().unwrap());
    assert_eq!(refusal["code"], "error-key-shared");
    assert!(refusal["message"].as_str().unwrap().contains("--keep-key"), "{refusal}");
    let passwd = "passwd --new-password-file new --code-file code";
    let mut running = alice.run();
    assert_eq!(alice.error(passwd), "error-key-in-use");
    running.kill();

    // The first attempt changes the key, and ends before it shows the code.
    let first = alice.line(passwd).stdout(File::create("/dev/full").unwrap()).output().unwrap();
    let said = String::from_utf8(first.stderr).unwrap();
    assert!(!first.status.success() && said.contains("Your contacts will see"), "{said}");
    assert_eq!(alice.ok(passwd)["new_key"], true);

    let old = id(&laptop).await;
    let his = bob.messenger().await.unwrap();
    let is_retired =
        async || bob.check_keys().await.is_ok() && his.pinned_key(&old).unwrap().is_retired;
    until("the old key is retired", is_retired).await;
    assert_shut_out(&laptop).await;
    assert_eq!(texts(&bob, "alice").await, ["hello", "from the laptop"]);

    // Only this device has had the new key.
    site.file("password", SECOND.as_bytes());
    site.file("new", THIRD.as_bytes());
    assert_eq!(alice.ok("passwd --new-password-file new")["code"], "password-changed");
}

#[tokio::test(flavor = "multi_thread")]
async fn one_device_keeps_its_key_until_a_deletion_has_erased_the_list_of_devices() {
    let (site, _manager) = Site::running().await;
    let alice = site.client("alice");
    let code = enrol(&alice, "alice").await;
    alice.go_offline().await.unwrap();
    alice.change_password(&password(PASSWORD), &password(SECOND)).await.unwrap();
    alice.change_password(&password(SECOND), &password(THIRD)).await.unwrap();
    let kept = alice.recover(None, &code, &password(PASSWORD)).await.unwrap();
    assert!(!kept.is_key_replaced);
    alice.finish_recovery().unwrap();

    let thief = site.client("thief");
    enter(&thief, "alice", PASSWORD).await;
    Box::pin(thief.delete_account(&password(PASSWORD))).await.unwrap();
    let code: RecoveryCode = kept.recovery_code.parse().unwrap();
    assert!(alice.recovery_replaces_key(None, &code).await.unwrap());
    let kept = alice.recover_with(None, &code, &password(SECOND), KeyChoice::Keep).await.unwrap();
    alice.finish_recovery().unwrap();
    alice.login(None, &password(SECOND)).await.unwrap();

    assert_eq!(alice.managers().account().await.unwrap().devices.len(), 1);
    let refused = alice.change_password(&password(SECOND), &password(THIRD)).await;
    assert!(refused.unwrap_err().is_key_shared());
    let code: RecoveryCode = kept.recovery_code.parse().unwrap();
    assert!(alice.recover(None, &code, &password(THIRD)).await.unwrap().is_key_replaced);
}

#[tokio::test(flavor = "multi_thread")]
async fn after_the_last_change_of_key_the_password_changes_with_keep_key() {
    let (site, _manager) = Site::running().await;
    let first = site.client("first");
    let mut code = enrol(&first, "alice").await;
    first.go_offline().await.unwrap();
    for secret in [SECOND, THIRD].into_iter().cycle().take(MAX_HANDOVERS) {
        code = new_key(&first, &code, secret).await.unwrap();
        first.finish_recovery().unwrap();
    }

    let alice = person(&site, "alice");
    site.file("code", code.to_string().as_bytes());
    let recover = "recover alice --code-file code --new-password-file password";
    assert_eq!(alice.error(recover), "error-too-many-keys");
    let kept = alice.ok(&format!("{recover} --keep-key"));
    assert_eq!(kept["new_key"], false);

    site.file("code", kept["recovery_code"].as_str().unwrap().as_bytes());
    site.file("new", SECOND.as_bytes());
    let passwd = "passwd --code-file code --new-password-file new";
    let refusal = json(&alice.line(passwd).output().unwrap());
    assert_eq!(refusal["code"], "error-too-many-keys");
    assert!(refusal["message"].as_str().unwrap().contains("--keep-key"), "{refusal}");
    assert_eq!(alice.ok(&format!("{passwd} --keep-key"))["code"], "password-changed");
}
