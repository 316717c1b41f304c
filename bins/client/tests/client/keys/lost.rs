//! A lost laptop, whose owner starts again with an empty profile.

use std::net::Ipv4Addr;
use std::time::Duration;

use peer_messaging::DeliveryStage;
use peer_messaging::message::TAKEN_BY_OLD_KEY;
use telegraph_proto::admin::InviteRequest;
use telegraph_sdk::Client;
use telegraph_sdk::client::invitation::ClusterLink;
use telegraph_service::Manager;
use telegraph_service::internal::admin;
use telegraph_service::testing::{Plan, renew_roster};

use crate::harness::{PASSWORD, Site, TIMEOUT, name, password};
use crate::keys::{SECOND, arrives, change, deliver, enrol, enter, follows, signed, texts, until};
use crate::program::{Person, json, person};

#[tokio::test(flavor = "multi_thread")]
async fn one_published_manager_of_three_confirms_keys_and_shuts_the_laptop_out() {
    let mut plan = Plan::new(3, Ipv4Addr::LOCALHOST, tempfile::tempdir().unwrap()).unwrap();
    let (site, mut managers) = (Site::new(), Vec::new());
    let published = vec![plan.configs[0].rest_listen.to_string()];
    for config in &mut plan.configs {
        config.lease = Duration::from_secs(3);
        config.client_addresses.clone_from(&published);
        managers.push(Manager::bind(config.clone()).await.unwrap());
    }
    renew_roster(&managers[1], &plan.authority).await.unwrap();
    let mut operator = admin::connect(&plan.data_dir(2)).await.unwrap();
    let request = InviteRequest { lifetime_ms: 3_600_000, reason: String::new() };
    let link: ClusterLink = operator.invite(request).await.unwrap().get_ref().link.parse().unwrap();
    let open = async |who| {
        let mut options = site.options(who);
        (options.managers, options.trust) = (Vec::new(), None);
        Client::open(Box::pin(link.locate(options)).await.unwrap()).unwrap()
    };
    let (laptop, alice, bob) = (open("laptop").await, open("alice").await, open("bob").await);
    let code = enrol(&laptop, "alice").await;
    Box::pin(bob.register_at(&name("bob"), &password(PASSWORD), &link)).await.unwrap();
    enter(&bob, "bob", PASSWORD).await;
    deliver(&bob, "alice", "hello").await;
    until("confirmation", async || bob.check_keys().await.unwrap().confirmed == 2).await;
    assert_eq!(bob.managers().addresses(), published);

    // Nobody calls bob, so only his heartbeats tell him.
    let lost = laptop.messenger().await.unwrap();
    change(&alice, &code, SECOND).await;
    tokio::time::timeout(TIMEOUT, lost.ended()).await.unwrap();
    follows(&bob, &alice).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_the_old_key_took_since_the_change_is_sent_again_or_marked() {
    // The laptop's next heartbeat is a minute away, and bob sends none.
    let site = Site::at(Ipv4Addr::LOCALHOST, Duration::from_secs(600));
    let (_manager, [laptop, alice]) =
        (signed(&site).await, ["laptop", "new"].map(|it| site.client(it)));
    let (bob, code) = (site.person("bob").await, enrol(&laptop, "alice").await);
    deliver(&bob, "alice", "before").await;
    change(&alice, &code, SECOND).await;
    let older = deliver(&bob, "alice", "older").await;
    bob.options().clock.advance(Duration::from_secs(600));
    let recent = deliver(&bob, "alice", "recent").await;
    assert_eq!(texts(&laptop, "bob").await, ["before", "older", "recent"]);

    bob.check_keys().await.unwrap();
    arrives(&bob, recent).await;
    let marked = bob.own_message(older).await.unwrap();
    assert_eq!(marked.stage, DeliveryStage::Failed(TAKEN_BY_OLD_KEY.into()));
    bob.messenger().await.unwrap().retry(marked.number).await.unwrap();
    arrives(&bob, older).await;
    until("both are there", async || texts(&alice, "bob").await == ["recent", "older"]).await;
    assert_eq!(follows(&bob, &alice).await.pending, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_printed_command_or_any_link_leads_an_empty_profile_to_the_account() {
    let (site, _manager) = Site::running().await;
    let (kept, new) = (person(&site, "lost").register("alice"), person(&site, "new"));
    site.file("second", SECOND.as_bytes());
    site.file("code", kept["recovery_code"].as_str().unwrap().as_bytes());
    let command =
        kept["recovery_command"].as_str().unwrap().replace("telegraph ", "").replace('\'', "");
    // Unlike `ok`, this adds neither the managers nor their authority.
    let recover = |who: &Person, command: &str| {
        let line = format!("{command} --json --code-file code --new-password-file second");
        let mut command = who.command(&Vec::from_iter(line.split(' ')));
        let output = command.current_dir(who.ca.parent().unwrap()).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        json(&output)
    };
    let kept = recover(&new, &command);

    site.file("password", SECOND.as_bytes());
    let link = new.ok("invite")["link"].take();
    site.file("code", kept["recovery_code"].as_str().unwrap().as_bytes());
    let command = format!("recover alice --invitation {}", link.as_str().unwrap());
    site.file("second", b"a password for the next key");
    assert_eq!(recover(&person(&site, "third"), &command)["new_key"], true);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_printed_command_names_all_managers_but_no_more_than_there_are_voters() {
    let plan = Plan::new(3, Ipv4Addr::LOCALHOST, tempfile::tempdir().unwrap()).unwrap();
    let (site, mut managers) = (Site::new(), Vec::new());
    for config in &plan.configs {
        managers.push(Manager::bind(config.clone()).await.unwrap());
    }
    renew_roster(&managers[0], &plan.authority).await.unwrap();
    let printed = |who: &str, given: &str| {
        let mut user = person(&site, who);
        (user.manager, user.ca) = (given.into(), site.file("three.pem", plan.authority.ca_pem()));
        let kept = user.register(who);
        let list = kept["recovery_command"].as_str().unwrap().split('\'').nth(1).unwrap();
        Vec::from_iter(list.split(',').map(String::from))
    };
    let all = Vec::from_iter(plan.configs.iter().map(|it| it.rest_listen.to_string()));
    let named = printed("alice", &all[0]);
    assert!(all.iter().all(|it| named.contains(it)), "{named:?}");

    // A new profile would take a fourth address for a fourth voter.
    let alias = format!("localhost:{}", plan.configs[0].rest_listen.port());
    let named = printed("bob", &alias);
    assert_eq!((named.len(), &named[0]), (3, &alias), "{named:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edit_that_a_thief_has_taken_reaches_the_owners_history() {
    let site = Site::new();
    let (_manager, [thief, alice]) =
        (signed(&site).await, ["thief", "alice"].map(|it| site.client(it)));
    let (bob, code) = (site.online("bob").await, enrol(&alice, "alice").await);
    deliver(&alice, "bob", "when?").await;
    let sent = bob.own_message(deliver(&bob, "alice", "at six").await).await.unwrap();
    alice.go_offline().await.unwrap();
    enter(&thief, "alice", PASSWORD).await;
    bob.messenger().await.unwrap().edit(sent.number, "at ten".into()).await.unwrap();
    deliver(&bob, "alice", "this follows the edit").await;

    change(&alice, &code, SECOND).await;
    follows(&bob, &alice).await;
    deliver(&alice, "bob", "I am back").await;
    until("the edit arrives", async || texts(&alice, "bob").await[1] == "at ten").await;
}
