//! A change of key in its owner's profiles, its interruptions, and deletions.

use std::net::Ipv4Addr;

use peer_messaging::RecoveryCode;
use serde_json::Value;
use telegraph_circuit::{Pass, RelayKey};
use telegraph_proto::rest;
use telegraph_sdk::client::recovery::KeyChoice;
use telegraph_sdk::{Client, ClientError};
use telegraph_service::relays::Relays;
use telegraph_service::testing::reserve;

use crate::gateway::{Fault, Gateway};
use crate::harness::{PASSWORD, Site, anywhere, name, password};
use crate::keys::{
    SECOND, THIRD, change, deliver, enrol, enter, follows, id, new_key, reopen, send, signed,
    texts, until,
};

/// Last step of a change of key before its program is killed.
#[derive(Debug, Clone, Copy, PartialEq, PartialOrd)]
enum Step {
    RequestLost,
    ReplyLost,
    Changed,
    HandoversSaved,
    LoggedIn,
    StoreTakenOver,
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_that_is_interrupted_at_any_step_is_finished_with_the_same_code() {
    use Step::*;
    let mut site = Site::new();
    let gateway = Gateway::before(&mut site).await;
    let (_manager, mut alice) = (signed(&site).await, site.client("alice"));
    let (mut code, bob) = (enrol(&alice, "alice").await, site.online("bob").await);
    let mut expected = vec!["hello".to_owned()];
    deliver(&bob, "alice", "hello").await;
    for step in [RequestLost, ReplyLost, Changed, HandoversSaved, LoggedIn, StoreTakenOver] {
        alice = reopen(alice).await;
        let (secret, vault) =
            (format!("password of {step:?}"), alice.internal().profile().vault().unwrap());
        match step {
            RequestLost => gateway.inject("POST /recovery/new-key", Fault::RequestLost),
            ReplyLost => gateway.inject("POST /recovery/new-key", Fault::ReplyLost),
            _ => {}
        }
        let shown = tokio::select! {
            next = new_key(&alice, &code, &secret) => Some(next.unwrap().to_string()),
            () = gateway.injected() => None,
        };
        assert_eq!(shown.is_some(), step >= Changed);
        if step > Changed {
            alice.login(None, &password(&secret)).await.unwrap();
        }
        match step {
            HandoversSaved => alice.internal().profile().save_vault(&vault.unwrap()).unwrap(),
            StoreTakenOver => drop(alice.messenger().await.unwrap()),
            _ => {}
        }
        alice = reopen(alice).await;
        code = change(&alice, &code, &secret).await;
        assert!(shown.is_none_or(|it| it == code.to_string()), "{step:?}");
        expected.push(format!("{step:?}"));
        assert_eq!(alice.own_accounts().await.unwrap().len(), expected.len(), "{step:?}");
        deliver(&alice, "bob", &format!("{step:?}")).await;
        follows(&bob, &alice).await;
        assert_eq!(texts(&alice, "bob").await, expected);
        assert_eq!(texts(&bob, "alice").await, expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_profile_a_contact_and_the_relay_pass_catch_up_with_two_changes() {
    let site = Site::new();
    let (manager, [old, other]) = (signed(&site).await, ["old", "other"].map(|it| site.client(it)));
    let (code, bob) = (enrol(&old, "alice").await, site.online("bob").await);
    deliver(&bob, "alice", "before").await;
    send(&old, "alice", "note").await;
    bob.go_offline().await.unwrap();
    let (first, old) = (id(&old).await, reopen(old).await);
    // A thief's statements can drive the numbers of a profile to their end.
    let vault = old.internal().profile().read("vault.json").unwrap().unwrap();
    let mut vault: Value = serde_json::from_slice(&vault).unwrap();
    *vault.get_mut("sequence").unwrap() = u64::MAX.into();
    old.internal().profile().write("vault.json", vault.to_string().as_bytes()).unwrap();
    for client in [&old, &other] {
        let refused = new_key(client, &code, PASSWORD).await.unwrap_err();
        assert!(format!("{refused:?}").contains("same-password"), "{refused:?}");
    }
    let (next, second) = (change(&other, &code, SECOND).await, id(&other).await);
    assert!(matches!(new_key(&other, &code, THIRD).await, Err(ClientError::WrongRecoveryCode)));
    change(&other, &next, THIRD).await;
    other.go_offline().await.unwrap();

    let (port, key) =
        (reserve(Ipv4Addr::LOCALHOST, 0).unwrap(), || RelayKey::from_secret(&[1; 32]));
    manager.set_relays(Relays::new(vec![port.local_addr().unwrap().to_string()], key()).unwrap());
    enter(&old, "alice", THIRD).await;
    assert_eq!(old.own_accounts().await.unwrap(), [first, second, id(&other).await]);
    bob.go_online(anywhere(), None).await.unwrap();
    follows(&bob, &old).await;
    deliver(&bob, "alice", "after").await;
    deliver(&old, "bob", "answer").await;
    assert_eq!(texts(&old, "bob").await, ["before", "after", "answer"]);
    assert_eq!(texts(&old, "alice").await, ["note"]);

    let saved = || old.internal().profile().read("relays.json").unwrap();
    until("a pass", async || saved().is_some()).await;
    let relays: rest::Relays = serde_json::from_slice(&saved().unwrap()).unwrap();
    assert_eq!(
        Pass::verify(&relays.pass.0, &key().public_key()).unwrap().predecessors,
        [first, second]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_code_undoes_a_deletion_by_password_and_makes_one_final() {
    let site = Site::new();
    let (_manager, [alice, thief]) =
        (signed(&site).await, ["alice", "thief"].map(|it| site.client(it)));
    let (used, first) = (enrol(&alice, "alice").await, id(&alice).await);
    send(&alice, "alice", "note").await;
    let delete = async |secret| {
        enter(&thief, "alice", secret).await;
        Box::pin(thief.delete_account(&password(secret))).await.unwrap();
        Box::pin(alice.login(None, &password(secret))).await.unwrap_err();
    };
    delete(PASSWORD).await;
    let code = recover(&alice, &used).await.unwrap();
    enter(&alice, "alice", SECOND).await;
    assert_eq!(id(&alice).await, first);
    delete(SECOND).await;
    let code = change(&alice, &code, THIRD).await;
    assert_eq!(texts(&alice, "alice").await, ["note"]);

    let refused = alice.erase_account(&password(THIRD), &used).await;
    assert!(matches!(refused, Err(ClientError::WrongRecoveryCode)), "{refused:?}");
    alice.erase_account(&password(THIRD), &code).await.unwrap();
    for refused in [recover(&alice, &code).await, new_key(&alice, &code, SECOND).await] {
        assert!(matches!(refused, Err(ClientError::WrongRecoveryCode)), "{refused:?}");
    }
    assert_eq!(alice.internal().profile().read("handovers").unwrap(), None);
}

async fn recover(alice: &Client, code: &RecoveryCode) -> Result<RecoveryCode, ClientError> {
    let who = name("alice");
    let new = alice.recover_with(Some(&who), code, &password(SECOND), KeyChoice::Keep).await?;
    alice.finish_recovery()?;
    Ok(new.recovery_code.parse()?)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unfinished_recovery_does_not_pass_for_a_change_of_key() {
    let (site, _manager) = Site::running().await;
    let alice = site.client("alice");
    let code = new_key(&alice, &enrol(&alice, "alice").await, SECOND).await.unwrap();
    alice.recover(None, &code, &password(SECOND)).await.unwrap();
    change(&alice, &code, THIRD).await;
    assert_eq!(alice.own_accounts().await.unwrap().len(), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recovery_leaves_a_code_that_is_saved_in_the_profile_alone() {
    let (site, _manager) = Site::running().await;
    let alice = site.client("alice");
    let (code, saved) = (enrol(&alice, "alice").await, alice.directory().join("recovery-code"));
    std::fs::write(&saved, code.to_string()).unwrap();
    let new = Box::pin(alice.recover(None, &code, &password(SECOND))).await.unwrap();
    Box::pin(alice.login(None, &password(SECOND))).await.unwrap();
    alice.internal().keep_recovery_code(&new).await.unwrap();
    let kept = alice.internal().kept_recovery_code().await.unwrap().unwrap();
    assert_eq!(kept.as_str(), new.recovery_code.as_str());
    alice.finish_recovery().unwrap();
    assert!(alice.internal().kept_recovery_code().await.unwrap().is_none());
    assert_eq!(std::fs::read_to_string(saved).unwrap(), code.to_string());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unconfirmed_code_is_not_shown_after_a_second_recovery_has_replaced_it() {
    let (site, _manager) = Site::running().await;
    let alice = site.client("alice");
    let code = enrol(&alice, "alice").await;
    let new = Box::pin(alice.recover(None, &code, &password(THIRD))).await.unwrap();
    enter(&alice, "alice", THIRD).await;
    assert_eq!(
        alice.internal().kept_recovery_code().await.unwrap().as_ref(),
        Some(&new.recovery_code)
    );
    recover(&site.client("other"), &new.recovery_code.parse().unwrap()).await.unwrap();
    enter(&alice, "alice", SECOND).await;
    assert_eq!(alice.internal().kept_recovery_code().await.unwrap(), None);
}
