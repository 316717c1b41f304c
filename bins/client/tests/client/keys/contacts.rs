//! A change of key as contacts, strangers and a thief see it.

use std::fs;

use peer_messaging::conversation::{ContactStanding, Preferences};
use peer_messaging::{DeliveryStage, Event};
use raft_core::offline::restore::{Restore, restore};
use telegraph_sdk::keys::KeyWarning;
use telegraph_sdk::{Client, Options, Trust};
use telegraph_service::testing::{Cluster, files_below, free_address};

use crate::harness::{PASSWORD, Site, anywhere, name, password};
use crate::keys::{
    SECOND, THIRD, arrives, assert_shut_out, change, deliver, enrol, enter, follows, id, new_key,
    reopen, send, signed, texts, until,
};

/// Alice changes her key while messages wait in both directions.
async fn nothing_is_lost_or_doubled(alice: &Client, bob: &Client) {
    let (code, _) = (enrol(alice, "alice").await, enrol(bob, "bob").await);
    deliver(alice, "bob", "1").await;
    deliver(bob, "alice", "2").await;
    send(alice, "alice", "old note").await;
    let old = id(alice).await;
    let [nickname, draft] = ["Al", "unsent"].map(|it| Some(it.to_owned()));
    let wished = Preferences { nickname, draft, ..Preferences::default() };
    bob.messenger().await.unwrap().set_preferences("alice", wished.clone()).await.unwrap();
    bob.go_offline().await.unwrap();
    let third = send(alice, "bob", "3").await;
    alice.go_offline().await.unwrap();
    let fourth = send(bob, "alice", "4").await;
    bob.go_offline().await.unwrap();

    change(alice, &code, SECOND).await;
    let hers = alice.messenger().await.unwrap();
    let her_events = hers.events();
    Box::pin(bob.go_online(anywhere(), None)).await.unwrap();
    let his = bob.messenger().await.unwrap();
    let his_events = his.events();
    until("the old key ends", async || his.pinned_key(&old).unwrap().is_retired).await;
    if bob.managers().roster().is_none() {
        assert!(matches!(his.stage(fourth).await.unwrap(), DeliveryStage::Held(_)));
        his.accept_new_key(&name("alice")).await.unwrap();
    }
    let followed = follows(bob, alice).await;
    assert_eq!((followed.with.nickname, followed.draft), (wished.nickname, wished.draft));
    assert!(his.pinned_key(&id(alice).await).unwrap().new_since_unix_ms.is_some());
    arrives(alice, third).await;
    arrives(bob, fourth).await;

    send(alice, "alice", "new note").await;
    deliver(alice, "bob", "5").await;
    assert_eq!(texts(alice, "bob").await, ["1", "2", "3", "4", "5"]);
    assert_eq!(texts(bob, "alice").await, ["1", "2", "4", "3", "5"]);
    assert_eq!(texts(alice, "alice").await, ["old note", "new note"]);
    assert_eq!(hers.conversations().await.unwrap().len(), 2);
    let first = alice.history(Some(&name("bob")), 9).await.unwrap()[0].number;
    assert!(hers.delete_for_both(first).await.unwrap_err().to_string().contains("former key"));
    for (client, mut events) in [(alice, her_events), (bob, his_events)] {
        assert_eq!(client.check_keys().await.unwrap().warnings, []);
        while let Some(event) = events.try_recv() {
            assert!(!matches!(event, Event::ProfileOutdated { .. }), "{event:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_conversation_outlives_a_change_of_key_and_then_all_managers() {
    let (site, mut cluster) = (Site::new(), Cluster::start(3).await.unwrap());
    let [alice, bob] = ["alice", "bob"].map(|who| {
        let trust = Some(Trust::Authority(cluster.ca_pem().into()));
        Client::open(Options { managers: cluster.addresses(), trust, ..site.options(who) }).unwrap()
    });
    Box::pin(nothing_is_lost_or_doubled(&alice, &bob)).await;
    cluster.halt(&[1, 2, 3]).await;
    let bob = reopen(bob).await;
    bob.unlock(&password(PASSWORD)).await.unwrap();
    bob.go_online(anywhere(), None).await.unwrap();
    assert_eq!(bob.key_status().await.unwrap().confirmed, 3);
    deliver(&bob, "alice", "6").await;
    deliver(&alice, "bob", "7").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_roster_a_conversation_goes_on_once_the_new_key_is_accepted() {
    let (site, _manager) = Site::running().await;
    let (alice, bob) = (site.client("alice"), site.client("bob"));
    Box::pin(nothing_is_lost_or_doubled(&alice, &bob)).await;
    assert_eq!(bob.key_status().await.unwrap().roster_version, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_whose_answer_was_lost_does_not_come_again_under_the_new_key() {
    let site = Site::new();
    let (_manager, alice) = (signed(&site).await, site.client("alice"));
    let (code, others) =
        (enrol(&alice, "alice").await, [site.person("bob").await, site.person("carol").await]);
    let sent = [send(&alice, "bob", "once").await, send(&alice, "carol", "once").await];
    alice.go_offline().await.unwrap();
    let before = files_below(alice.directory()).into_iter().map(|it| (fs::read(&it).unwrap(), it));
    let before = Vec::from_iter(before);
    alice.go_online(anywhere(), None).await.unwrap();
    for other in &others {
        other.go_online(anywhere(), None).await.unwrap();
        follows(other, &alice).await;
    }
    let alice = reopen(alice).await;
    before.into_iter().for_each(|(bytes, file)| fs::write(file, bytes).unwrap());
    new_key(&alice, &code, SECOND).await.unwrap();
    // Bob knows the new key before it calls, and carol does not.
    others[0].check_keys().await.unwrap();
    enter(&alice, "alice", SECOND).await;
    for (other, id) in others.iter().zip(sent) {
        arrives(&alice, id).await;
        assert_eq!(follows(other, &alice).await.unread, 1);
        assert_eq!(texts(other, "alice").await, ["once"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_contact_shuts_the_thief_out_by_itself_and_no_restart_or_restore_lets_him_in() {
    let (mut site, address) = (Site::new(), free_address());
    let (manager, [alice, thief]) =
        (signed(&site).await, ["alice", "thief"].map(|it| site.client(it)));
    let (code, bob) = (enrol(&alice, "alice").await, site.person("bob").await);
    bob.go_online(address, None).await.unwrap();
    deliver(&bob, "alice", "hello").await;
    deliver(&alice, "bob", "mine").await;
    enter(&thief, "alice", PASSWORD).await;
    deliver(&thief, "bob", "posing").await;
    let file = site.profile("backup");
    manager.node().backup(&file).await.unwrap();

    change(&alice, &code, SECOND).await;
    let new = follows(&bob, &alice).await.with.account_id;
    assert_shut_out(&thief).await;
    let bob = reopen(bob).await;
    bob.unlock(&password(PASSWORD)).await.unwrap();
    bob.go_online(address, None).await.unwrap();
    assert_shut_out(&thief).await;
    assert_eq!(thief.login(None, &password(PASSWORD)).await.unwrap_err().exit_code(), 6);

    alice.go_offline().await.unwrap();
    manager.shutdown().await.unwrap();
    drop(manager);
    site.config().node.data_dir = site.profile("restored");
    let members = site.config().node.members.clone();
    let wanted = Restore { data_dir: site.profile("restored"), node_id: 1, members, attempt: 0 };
    restore(&file, &wanted).unwrap();
    let _manager = signed(&site).await;
    enter(&thief, "alice", PASSWORD).await;
    assert_eq!(bob.check_keys().await.unwrap().warnings, [KeyWarning::Restarted]);
    let secret = send(&bob, "alice", "secret").await;
    assert_shut_out(&thief).await;
    assert_eq!(follows(&bob, &alice).await.new_account_id, None);

    let refused = new_key(&alice, &code, THIRD).await.unwrap_err();
    assert!(format!("{refused:?}").contains("other-password"), "{refused:?}");
    change(&alice, &code, SECOND).await;
    assert_eq!(id(&alice).await, new);
    arrives(&bob, secret).await;
    assert_eq!(texts(&bob, "alice").await, ["hello", "mine", "posing", "secret"]);
    assert!(!texts(&thief, "bob").await.contains(&"secret".into()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_verified_contact_is_held_and_the_old_key_is_refused_meanwhile() {
    let site = Site::new();
    let (_manager, [alice, thief]) =
        (signed(&site).await, ["alice", "thief"].map(|it| site.client(it)));
    let (code, bob) = (enrol(&thief, "alice").await, site.online("bob").await);
    deliver(&thief, "bob", "posing").await;
    let his = bob.messenger().await.unwrap();
    his.accept("alice").await.unwrap();
    let verify = async |with: &Client| {
        let (number, _) = with.messenger().await.unwrap().safety_number("bob").await.unwrap();
        his.verify("alice", &number.digits()).await.unwrap();
    };
    Box::pin(verify(&thief)).await;
    change(&alice, &code, SECOND).await;
    let old = id(&thief).await;
    let is_retired =
        async || bob.check_keys().await.is_ok() && his.pinned_key(&old).unwrap().is_retired;
    until("the old key is retired", is_retired).await;
    assert_eq!(his.conversation("alice").await.unwrap().new_account_id, Some(id(&alice).await));
    let secret = send(&bob, "alice", "secret").await;
    assert_shut_out(&thief).await;
    assert!(matches!(his.stage(secret).await.unwrap(), DeliveryStage::Held(_)));
    deliver(&alice, "bob", "it is me").await;
    let all = his.conversations().await.unwrap();
    assert!(matches!(&all[..], [it] if his.messages_of_new_key(it) == Some(1)), "{all:?}");
    Box::pin(verify(&alice)).await;
    arrives(&bob, secret).await;
    assert!(follows(&bob, &alice).await.is_verified);
    assert_eq!(texts(&alice, "bob").await, ["it is me", "secret"]);
    assert_eq!(texts(&bob, "alice").await, ["posing", "secret", "it is me"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stranger_stays_a_stranger_and_a_blocked_user_blocked() {
    let site = Site::new();
    let (_manager, alice) = (signed(&site).await, site.client("alice"));
    let bob = Client::open(Options { accept_all: false, ..site.options("bob") }).unwrap();
    let (code, _) = (enrol(&alice, "alice").await, enrol(&bob, "bob").await);
    send(&alice, "bob", "hello").await;
    follows(&bob, &alice).await;
    let code = change(&alice, &code, SECOND).await;
    let request = follows(&bob, &alice).await;
    assert_eq!(request.standing, ContactStanding::Stranger);
    assert!(request.request_messages > 0);
    assert_eq!(texts(&bob, "alice").await, ["hello"]);
    bob.messenger().await.unwrap().block("alice").await.unwrap();
    change(&alice, &code, THIRD).await;
    assert_eq!(follows(&bob, &alice).await.standing, ContactStanding::Blocked);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_conversation_follows_a_confirmed_key_and_returns_with_a_message() {
    let site = Site::new();
    let (_manager, alice) = (signed(&site).await, site.client("alice"));
    let (code, bob) = (enrol(&alice, "alice").await, site.online("bob").await);
    deliver(&bob, "alice", "before").await;
    let his = bob.messenger().await.unwrap();
    his.delete_conversation("alice").await.unwrap();
    change(&alice, &code, SECOND).await;
    bob.check_keys().await.unwrap();
    let key = id(&alice).await;
    until("the deletion follows", async || his.is_conversation_deleted(&key)).await;
    deliver(&alice, "bob", "after").await;
    follows(&bob, &alice).await;
    assert_eq!(texts(&bob, "alice").await, ["after"]);
}
