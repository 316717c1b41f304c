//! Tests that other users see the correct presence, and that clients know the state of their own
//! session. Errors are corrected.

use std::net::{Ipv4Addr, SocketAddr};
use std::process::Command;
use std::time::{Duration, Instant};

use telegraph_sdk::client::Client;
use telegraph_sdk::event::ClientEvent;
use telegraph_sdk::options::Options;
use telegraph_sdk::session::SessionState;
use telegraph_service::Manager;
use telegraph_test_support::{assert_one_passes, this_test_program, until, wrapped};
use tokio::sync::broadcast::Receiver;
use tokio::time::timeout;

use crate::gateway::{Fault, Gateway};
use crate::harness::{PASSWORD, Site, TIMEOUT, anywhere, name, password};

/// Lease that does not run out during a test.
const LONG: Duration = Duration::from_secs(3600);
/// Shortest wait of a client for the managers: half of the SDK's `SIGN_OFF_TIMEOUT`.
const SHORTEST_LIMIT: Duration = Duration::from_millis(500);

/// Opens a profile of Bob's, as a new process does.
async fn bob_in(site: &Site, profile: &str) -> Client {
    let bob = site.client(profile);
    bob.unlock(&password(PASSWORD)).await.unwrap();
    bob
}

/// Waits for the first event for which `wanted` returns a value, and returns it.
async fn told<T>(
    events: &mut Receiver<ClientEvent>,
    wanted: impl Fn(&ClientEvent) -> Option<T>,
) -> T {
    let first = async {
        loop {
            if let Some(found) = wanted(&events.recv().await.unwrap()) {
                return found;
            }
        }
    };
    timeout(TIMEOUT, first).await.unwrap()
}

/// Returns Bob's addresses on record, and the sequence number of their statement.
fn on_record(manager: &Manager) -> (Vec<SocketAddr>, u64) {
    let bob = manager.reader().account_by_name(&name("bob")).unwrap().unwrap();
    (bob.addresses(), bob.address.unwrap().sequence)
}

/// Takes Bob online with `start`, and then offline. Alice must then see only herself.
async fn assert_signs_off(site: &Site, alice: &Client, bob: &Client, start: impl AsyncFn()) {
    until("a sign-off takes effect", async || {
        let begun = Instant::now();
        start().await;
        bob.go_offline().await.unwrap();

        // The leader commits a sign-off after its reply, and going online again would cancel it.
        // There is another attempt only if this one was slow enough to reach a time limit, as
        // one with a lost heartbeat always is.
        let is_slow = begun.elapsed() >= SHORTEST_LIMIT;
        let wait = if is_slow { Duration::from_secs(10) } else { TIMEOUT };
        timeout(wait, site.peers(alice, &["alice"])).await.is_ok()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_programs_with_one_profile_are_told_and_the_address_is_that_of_one_that_runs() {
    let (site, manager) = Site::running().await;
    drop(site.person("bob").await);
    let profiles = [site.profile("bob"), site.profile("copy")];
    assert!(Command::new("cp").arg("-a").args(profiles).status().unwrap().success());
    let (first, second) = (bob_in(&site, "bob").await, bob_in(&site, "copy").await);
    let (mut of_first, mut of_second) = (first.events(), second.events());
    let old = first.go_online(anywhere(), None).await.unwrap();
    let new = second.go_online(anywhere(), None).await.unwrap();

    let met = |event: &ClientEvent| match event {
        ClientEvent::SecondProgram { address, is_newer } => Some((*address, *is_newer)),
        _ => None,
    };
    assert_eq!(told(&mut of_first, met).await, (Some(new), true));
    assert_eq!(told(&mut of_second, met).await, (Some(old), false));
    let (addresses, number) = on_record(&manager);
    assert_eq!(addresses, [new], "the one that started last keeps it");

    // This stops it like a killed process.
    second.halt().await;
    let restored = told(&mut of_first, |event| match event {
        ClientEvent::AddressRestored { address, abandoned } => Some((*address, *abandoned)),
        _ => None,
    });
    assert_eq!(restored.await, (old, new));
    let (addresses, after) = on_record(&manager);
    assert_eq!((addresses, after), (vec![old], number + 1), "nobody took it in between");
}

#[tokio::test(flavor = "multi_thread")]
async fn who_ends_or_only_logs_in_is_not_listed_as_online() {
    let site = Site::at(Ipv4Addr::LOCALHOST, LONG);
    let manager = site.manager().await;
    let (alice, bob) = (site.online("alice").await, site.online("bob").await);
    let _carol = site.person("carol").await;
    site.peers(&alice, &["alice", "bob"]).await;
    let start = async || {
        bob.go_online(anywhere(), None).await.unwrap();
    };
    assert_signs_off(&site, &alice, &bob, start).await;
    start().await;
    site.peers(&alice, &["alice", "bob"]).await;
    // Without managers, going offline does not wait for them.
    manager.halt().await;
    timeout(TIMEOUT / 2, bob.go_offline()).await.unwrap().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_heartbeat_does_not_undo_a_sign_off_and_a_lost_one_does_not_prevent_it() {
    let mut site = Site::at(Ipv4Addr::LOCALHOST, LONG);
    site.config().presence_interval = Duration::from_secs(1);
    let gateway = Gateway::before(&mut site).await;
    let _manager = site.manager().await;
    // Alice stays listed. She stops first, so that the faults meet Bob's heartbeats and not hers.
    let alice = site.online("alice").await;
    alice.halt().await;
    let bob = site.person("bob").await;

    // The first case ends with one of the leader's rounds. The next round then takes both the
    // sign-off and the slow heartbeat, so Bob cannot be offline for a moment between them.
    for fault in [Fault::RequestLost, Fault::RequestDelayed(Duration::from_millis(100))] {
        assert_signs_off(&site, &alice, &bob, async || {
            gateway.inject("POST /heartbeat", fault);
            bob.go_online(anywhere(), None).await.unwrap();
            gateway.injected().await;
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn whoami_says_what_the_managers_say_of_the_session() {
    let (site, manager) = Site::running().await;
    let alice = site.person("alice").await;
    let state = async |of: &Client| of.whoami_confirmed().await.unwrap().session;
    let SessionState::Live { until_unix_ms } = state(&alice).await else { panic!("not live") };
    assert_eq!(until_unix_ms, alice.sessions().await.unwrap()[0].expires_unix_ms);

    let device_name = "the laptop".to_owned();
    let laptop = Options { device_name, ..site.options("elsewhere") };
    let laptop = Client::open(laptop).unwrap();
    laptop.login(Some(&name("alice")), &password(PASSWORD)).await.unwrap();
    let SessionState::Over { why, .. } = state(&alice).await else { panic!("not over") };
    assert!(why.contains("replaced by a newer login on another device, the laptop"), "{why}");
    assert!(alice.managers().end_reason().unwrap().is_replaced());
    assert!(!alice.whoami_confirmed().await.unwrap().logged_in);

    manager.halt().await;
    let unconfirmed = state(&laptop).await;
    assert!(matches!(unconfirmed, SessionState::Unconfirmed { .. }), "{unconfirmed:?}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs ip and namespaces: .ci/run root-tests"]
async fn who_starts_before_the_network_is_there_is_announced_once_it_is() {
    const INSIDE: &str = "TEST_HAS_OWN_NETWORK";
    if std::env::var_os(INSIDE).is_some() {
        return Box::pin(start_before_the_network()).await;
    }
    let mut inside = this_test_program();
    inside.args(["--ignored", "presence::who_starts_before_the_network"]).env(INSIDE, "1");
    assert_one_passes(wrapped(&["unshare", "--map-root-user", "--net"], &inside));
}

/// Changes the addresses of the machine, so it needs a network of its own.
async fn start_before_the_network() {
    let ip = |what: &str| {
        let done = Command::new("ip").args(what.split(' ')).status().unwrap();
        assert!(done.success(), "ip {what}");
    };
    ip("link set lo up");
    ip("address add 10.9.9.1/24 dev lo");
    let site = Site::at(Ipv4Addr::new(10, 9, 9, 1), Duration::from_secs(3));
    let _manager = site.manager().await;
    let bob = site.person("bob").await;
    ip("address del 10.9.9.1/24 dev lo");
    let mut events = bob.events();
    bob.go_online(raft_core_net::everywhere(0), None).await.unwrap();
    told(&mut events, |event| matches!(event, ClientEvent::NoAddress).then_some(())).await;
    assert_eq!(bob.address().await, None, "nobody is sent to themselves");
    ip("address add 10.9.9.1/24 dev lo");
    let changed = |event: &ClientEvent| match event {
        ClientEvent::AddressChanged { address } => Some(*address),
        _ => None,
    };
    let found = told(&mut events, changed).await;
    assert_eq!(found.ip(), Ipv4Addr::new(10, 9, 9, 1));
    assert_eq!(bob.address().await, Some(found));
    let peers = site.peers(&bob, &["bob"]).await;
    assert_eq!((peers[0].ip.as_deref(), peers[0].port), (Some("10.9.9.1"), Some(found.port())));
    // The managers are now reached from another address. They stay reachable all the time.
    ip("address add 10.9.9.2/24 dev lo");
    ip("route replace local 10.9.9.1 dev lo table local src 10.9.9.2");
    assert_eq!(told(&mut events, changed).await.ip(), Ipv4Addr::new(10, 9, 9, 2));
    assert_eq!(site.peers(&bob, &["bob"]).await[0].ip.as_deref(), Some("10.9.9.2"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_managers_say_of_a_hidden_person_what_they_say_of_one_who_is_offline() {
    let site = Site::at(Ipv4Addr::LOCALHOST, Duration::from_secs(3600));
    let _manager = site.manager().await;
    let alice = site.online("alice").await;
    // The lease of the killed program is still running.
    site.online("bob").await.halt().await;
    let bob = Client::open(Options { hidden: true, ..site.options("bob") }).unwrap();
    bob.unlock(&password(PASSWORD)).await.unwrap();
    bob.go_online(anywhere(), None).await.unwrap();
    site.peers(&alice, &["alice"]).await;
    for (from, to) in [(&bob, "alice"), (&alice, "bob")] {
        let (id, delivered) = (
            from.send(&name(to), "hello").await.unwrap(),
            peer_messaging::DeliveryStage::Delivered,
        );
        assert_eq!(from.wait_for(id, delivered.clone(), TIMEOUT).await.unwrap(), delivered);
    }
    let seen = alice.managers().user(&name("bob")).await.unwrap();
    assert_eq!(seen.status, telegraph_proto::rest::Status::Offline);
    assert_eq!((seen.ip, seen.port, seen.address_statement), (None, None, None));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_pause_counts_for_the_retention_only_once_a_manager_confirms_the_clock() {
    let (site, manager) = Site::running().await;
    let (alice, day) = (site.person("alice").await, Duration::from_hours(24));
    alice.send(&name("alice"), "note").await.unwrap();
    let retention =
        peer_messaging::conversation::Retention { messages_seconds: 86_400, files_seconds: 0 };
    alice.messenger().await.unwrap().set_retention(retention).await.unwrap();
    alice.go_offline().await.unwrap();
    manager.halt().await;
    drop(manager);
    alice.options().clock.advance(35 * day);
    assert_eq!(alice.history(None, 9).await.unwrap().len(), 1);
    let warnings =
        telegraph_interface::response::obstacles::of_machine(&alice.messenger().await.unwrap());
    assert!(warnings[0].to_string().contains("ahead by 35 days"), "{warnings:?}");
    alice.go_offline().await.unwrap();
    let _manager = site.manager().await;
    crate::keys::until("the note is deleted", async || {
        alice.history(None, 9).await.unwrap().is_empty()
    })
    .await;
}
