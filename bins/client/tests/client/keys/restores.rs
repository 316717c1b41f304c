//! People whose session, account, password or key is newer than the managers' backup.

use raft_core::offline::restore::{Restore, restore};
use telegraph_interface::text::language::phrase;
use telegraph_interface::view::online::Online;
use telegraph_proto::admin::ChangeAccountRequest;
use telegraph_proto::admin::change_account_request::Action;
use telegraph_proto::rest::EndReason;
use telegraph_sdk::keys::KeyWarning;
use telegraph_sdk::managers::error::LOST_BY_RESTORE;
use telegraph_sdk::{Client, ClientError, ClientEvent};
use telegraph_service::{Manager, RegistrationPolicy};
use tokio::sync::broadcast::Receiver;

use crate::harness::{PASSWORD, Site, TIMEOUT, anywhere, name, password};
use crate::keys::{
    SECOND, THIRD, assert_shut_out, change, deliver, enrol, enter, follows, id, new_key, signed,
    texts, until,
};
use crate::program::{person, registered};

async fn back_up(site: &Site, manager: &Manager) {
    manager.node().backup(&site.profile("backup")).await.unwrap();
}

async fn restored(site: &Site, manager: Manager, attempt: u64) -> Manager {
    manager.halt().await;
    drop(manager);
    let (data_dir, members) = (site.data_dir(1), site.configs[0].node.members.clone());
    std::fs::remove_dir_all(&data_dir).unwrap();
    restore(&site.profile("backup"), &Restore { data_dir, node_id: 1, members, attempt }).unwrap();
    signed(site).await
}

async fn told(events: &mut Receiver<ClientEvent>, expected: ClientEvent) {
    let found = async { while events.recv().await.unwrap() != expected {} };
    tokio::time::timeout(TIMEOUT, found).await.unwrap();
}

async fn refusal(client: &Client, secret: &str) -> String {
    client.login(None, &password(secret)).await.unwrap_err().to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_has_met_an_empty_cluster_returns_after_the_restore() {
    // The same list of members leads to the same cluster id, and another list to another.
    for (node_id, words) in [(1, "set up anew"), (2, "another cluster")] {
        let (site, manager) = Site::running().await;
        let alice = site.online("alice").await;
        back_up(&site, &manager).await;
        manager.halt().await;
        drop(manager);
        std::fs::remove_dir_all(site.data_dir(1)).unwrap();
        let mut config = site.configs[0].clone();
        config.node.node_id = node_id;
        config.node.members[0].id = node_id;
        let empty = Manager::bind(config).await.unwrap();
        until("the client says why it waits", async || {
            let error = alice.peers().await.unwrap_err().to_string();
            assert!(error.contains("no server is available"), "{error}");
            error.contains(words)
        })
        .await;

        let mut events = alice.events();
        let _manager = restored(&site, empty, 0).await;
        told(&mut events, ClientEvent::ManagersRestored).await;
        deliver(&site.online("bob").await, "alice", "welcome back").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_gives_one_banner_which_does_not_come_back() {
    let site = Site::new();
    let manager = signed(&site).await;
    let alice = site.online("alice").await;
    until("confirmation", async || alice.check_keys().await.unwrap().confirmed == 1).await;
    alice.go_offline().await.unwrap();
    back_up(&site, &manager).await;
    let _manager = restored(&site, manager, 0).await;

    let online = Box::pin(Online::start(alice.clone(), anywhere(), None)).await.unwrap();
    let codes = || Vec::from_iter(online.warnings().into_iter().map(|it| it.code));
    let is_noticed = async || {
        alice.check_keys().await.unwrap().warnings == [KeyWarning::Restarted]
            && codes().contains(&"managers-restored".into())
    };
    until("both signs of the restore", is_noticed).await;
    assert_eq!(codes(), ["managers-restored"]);

    online.dismiss_warnings();
    online.warn("late", phrase!("key-restarted"));
    assert!(codes().is_empty(), "{:?}", codes());
    online.stop().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_login_comes_back_by_itself_and_a_lost_password_is_named_and_set_again() {
    let (site, manager) = Site::running().await;
    let (old, bob) = (site.person("alice").await, site.person("bob").await);
    back_up(&site, &manager).await;
    let alice = site.client("newer");
    enter(&alice, "alice", PASSWORD).await;
    bob.change_password(&password(PASSWORD), &password(SECOND)).await.unwrap();
    let _manager = restored(&site, manager, 0).await;

    // The backup has the session of the older device, and the newer one replaces it again.
    until("the newer device is back", async || old.peers().await.is_err()).await;
    let port = alice.address().await.map(|it| it.port());
    until("its address is known", async || {
        bob.peers().await.unwrap().iter().any(|it| it.port == port)
    })
    .await;

    let mut events = bob.events();
    bob.go_online(anywhere(), None).await.unwrap();
    told(&mut events, ClientEvent::SecretsRestored).await;
    let refused = bob.change_password_keeping_key(&password(SECOND), &password(THIRD)).await;
    assert_eq!(refused.unwrap_err().to_string(), LOST_BY_RESTORE);
    assert_eq!(refusal(&bob, SECOND).await, LOST_BY_RESTORE);
    assert_ne!(refusal(&bob, "a typing error").await, LOST_BY_RESTORE);
    enter(&bob, "bob", PASSWORD).await;
    bob.change_password_keeping_key(&password(PASSWORD), &password(SECOND)).await.unwrap();
    enter(&bob, "bob", SECOND).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_that_is_older_than_a_restore_counts_as_shared_and_a_younger_one_does_not() {
    let (site, manager) = Site::running().await;
    let alice = site.client("alice");
    let code = enrol(&alice, "alice").await;
    alice.go_offline().await.unwrap();
    back_up(&site, &manager).await;
    site.client("laptop").login(Some(&name("alice")), &password(PASSWORD)).await.unwrap();
    let _manager = restored(&site, manager, 0).await;

    enter(&alice, "alice", PASSWORD).await;
    assert_eq!(alice.managers().account().await.unwrap().devices.len(), 1);
    let refused = alice.change_password(&password(PASSWORD), &password(SECOND)).await;
    assert!(refused.unwrap_err().is_key_shared());
    assert!(alice.recovery_replaces_key(None, &code).await.unwrap());

    change(&alice, &code, SECOND).await;
    alice.change_password(&password(SECOND), &password(THIRD)).await.unwrap();
    let newcomer = site.person("bob").await;
    newcomer.change_password(&password(PASSWORD), &password(SECOND)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_account_is_registered_again_under_the_rules_for_any_other() {
    let (mut site, mut manager) = Site::running().await;
    let (alice, dave) = (site.online("alice").await, registered(&site, "dave"));
    let mut operator =
        telegraph_service::internal::admin::connect(&site.data_dir(1)).await.unwrap();
    let request = ChangeAccountRequest {
        account: "dave".into(),
        action: Action::Disable.into(),
        reason: "a test".into(),
    };
    operator.change_account(request).await.unwrap();
    back_up(&site, &manager).await;
    let (carol, erin) = (person(&site, "carol"), registered(&site, "erin"));
    let enrolled = carol.register("carol");
    carol.ok("send alice before");
    assert_eq!(carol.error("register carol"), "error-profile-taken");
    for (attempt, policy, code) in [
        (0, RegistrationPolicy::Closed, "error-refused"),
        (1, RegistrationPolicy::Invite, "error-invitation-needed"),
    ] {
        site.config().registration = policy;
        manager = restored(&site, manager, attempt).await;
        assert_eq!(carol.error("register carol"), code);
    }
    site.config().registration = RegistrationPolicy::Open;
    let _manager = restored(&site, manager, 2).await;
    for line in ["login", "peers"] {
        assert_eq!(carol.error(line), "error-lost-by-restore", "{line}");
    }
    assert_eq!(carol.ok("register carol")["code"], "registered-again");
    carol.ok("send alice after");
    assert_eq!(texts(&alice, "carol").await, ["before", "after"]);
    assert_eq!(carol.history().len(), 2);
    site.file("code", enrolled["recovery_code"].as_str().unwrap().as_bytes());
    carol.ok("recover --keep-key --code-file code --new-password-file password");

    assert_eq!(dave.error("register dave"), "error-account-disabled");
    let other = person(&site, "other");
    other.register("erin");
    other.ok("delete-account --yes");
    assert_eq!(erin.error("register erin"), "error-name-taken");
    assert_eq!(erin.ok("status")["username"], "erin");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stolen_laptop_that_runs_through_a_restore_is_shut_out_again_by_the_former_code() {
    let site = Site::new();
    let (manager, [laptop, alice]) =
        (signed(&site).await, ["laptop", "new"].map(|it| site.client(it)));
    let (code, bob) = (enrol(&laptop, "alice").await, site.online("bob").await);
    deliver(&laptop, "bob", "hello").await;
    back_up(&site, &manager).await;
    let next = change(&alice, &code, SECOND).await;
    deliver(&alice, "bob", "before").await;
    follows(&bob, &alice).await;
    let is_logged_out = async || !laptop.whoami().await.unwrap().logged_in;
    until("the laptop's session ends", is_logged_out).await;
    let (key, mut events) = (id(&alice).await, alice.events());
    let _manager = restored(&site, manager, 0).await;

    told(
        &mut events,
        ClientEvent::SessionEnded {
            why: LOST_BY_RESTORE.into(),
            reason: EndReason::Other,
            replaced: false,
        },
    )
    .await;
    laptop.peers().await.expect_err("it does not come back by itself");
    for secret in [SECOND, PASSWORD] {
        assert_eq!(refusal(&alice, secret).await, LOST_BY_RESTORE);
    }
    // The thief's password works again, but the contact remembers the change.
    enter(&laptop, "alice", PASSWORD).await;
    assert_shut_out(&laptop).await;
    enter(&laptop, "alice", PASSWORD).await;
    assert_eq!(alice.register_again(&password(SECOND), None).await.unwrap_err().exit_code(), 5);
    assert!(matches!(new_key(&alice, &next, SECOND).await, Err(ClientError::WrongRecoveryCode)));
    change(&alice, &code, SECOND).await;
    until("the laptop's session ends again", is_logged_out).await;
    assert_eq!(id(&alice).await, key);
    deliver(&bob, "alice", "after").await;
    assert_eq!(texts(&alice, "bob").await, ["before", "after"]);
    assert_eq!(texts(&bob, "alice").await, ["hello", "before", "after"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn of_lost_logins_the_newest_wins_and_none_undoes_an_operators_revocation() {
    let (site, manager) = Site::running().await;
    let ([older, newer, bob], _first) =
        (["older", "newer", "bob"].map(|it| site.client(it)), site.person("alice").await);
    bob.register(&name("bob"), &password(PASSWORD)).await.unwrap();
    back_up(&site, &manager).await;
    for (client, who) in [(&older, "alice"), (&newer, "alice"), (&bob, "bob")] {
        client.login(Some(&name(who)), &password(PASSWORD)).await.unwrap();
    }
    let _manager = restored(&site, manager, 0).await;
    older.peers().await.unwrap();
    newer.peers().await.unwrap();
    assert_eq!(older.peers().await.unwrap_err().exit_code(), 6);

    let mut operator =
        telegraph_service::internal::admin::connect(&site.data_dir(1)).await.unwrap();
    let (account, action) = ("bob".into(), Action::EndSessions.into());
    operator
        .change_account(ChangeAccountRequest { account, action, reason: String::new() })
        .await
        .unwrap();
    assert_eq!(bob.peers().await.unwrap_err().exit_code(), 6);
}
