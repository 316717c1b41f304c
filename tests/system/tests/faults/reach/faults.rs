//! Conversations across routers while networks and programs fail, or the relay listens in.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use telegraph_relay::{Relay, RelayConfig, RelayKey};
use telegraph_service::testing::{PATIENCE, wait_until};
use telegraph_system_tests::network::isolated;

use super::internet::Access::{self, Firewall, Masqueraded, Public, RandomPorts};
use super::internet::{Probe, Uplink, host, set_address};
use super::lab::{CANARY, FILE_BYTES, Lab, Person};

#[derive(Debug, Clone, Copy)]
enum Fault {
    ForgottenMappings,
    NewPublicAddress,
    NewPrivateAddress,
    BlackHole,
}

#[test]
#[ignore = "needs a network of its own"]
fn circuits_and_ways_back_recover_from_faults_of_a_router() {
    if !isolated("reach::faults::circuits_and_ways_back_recover_from_faults_of_a_router") {
        return;
    }
    use Fault::{BlackHole, ForgottenMappings, NewPrivateAddress, NewPublicAddress};
    let (lab, _manager) = &Lab::new(true);
    let _relay = lab.relay();
    thread::scope(|scope| {
        for fault in [ForgottenMappings, NewPublicAddress, NewPrivateAddress, BlackHole] {
            scope.spawn(move || recover(lab, fault, Public, "--relay=off"));
            scope.spawn(move || recover(lab, fault, Masqueraded, "--relay=on"));
        }
    });
}

/// Ann's router fails, and she sends nothing that would make her notice.
fn recover(lab: &Lab, fault: Fault, other: Access, flag: &str) {
    let router = Uplink::router("masquerade fully-random", 1);
    let [ann, ben] = contacts(lab, [router.host(1, 20), host(other, 2)], &[flag]);
    let (mut expected, mut probe) = (vec!["hello"], Probe::open(&ann.name));
    match fault {
        Fault::ForgottenMappings => router.reconnect(2),
        Fault::NewPublicAddress => router.reconnect(3),
        Fault::NewPrivateAddress => set_address(&ann.name, "192.168.1", 21),
        Fault::BlackHole => router.black_hole(|| {
            ben.is_held_up(&ben.send(&ann, "during"), "obstacle-");
            probe.assert_cut();
            expected.push("during");
        }),
    }
    let began = Instant::now();
    ben.tell(&ann, "after");
    println!("{fault:?}, {flag}: read after {:.0?}", began.elapsed());
    if !matches!(fault, Fault::BlackHole) {
        probe.assert_cut();
    }
    expected.push("after");
    assert_eq!(ann.received(&ben), expected);
    assert_eq!(ben.path(), if other == Public { "direct" } else { "relayed" });
}

#[test]
#[ignore = "needs a network of its own"]
fn the_way_back_outlives_restarts_at_new_ports() {
    if !isolated("reach::faults::the_way_back_outlives_restarts_at_new_ports") {
        return;
    }
    let (lab, _manager) = Lab::new(false);
    for access in [Masqueraded, Firewall] {
        let [ann, ben] = contacts(&lab, [host(access, 1), host(Public, 2)], &[]);
        for restarted in [&[&ann][..], &[&ben], &[&ann, &ben], &[&ben, &ann]] {
            restarted.iter().for_each(|person| person.kill());
            restarted.iter().for_each(|person| person.start());
            ben.tell(&ann, "again");
        }
        ann.hand_over_file(&ben);
        assert_eq!(ann.received(&ben), ["hello", "again", "again", "again", "again"]);
    }
}

#[test]
#[ignore = "needs a network of its own"]
fn the_relay_serves_without_managers_and_nobody_who_declines() {
    if !isolated("reach::faults::the_relay_serves_without_managers_and_nobody_who_declines") {
        return;
    }
    let (lab, mut manager) = Lab::new(true);
    let mut relay = lab.relay();
    let [ann, ben] = in_two_homes(&lab);
    let cleo = lab.person(host(Masqueraded, 3), 0, &["--relay=off"]);
    let (to, from) = (ann.send(&cleo, "hello"), cleo.send(&ann, "hello"));
    ann.is_held_up(&to, "obstacle-not-at-relay");
    cleo.is_held_up(&from, "obstacle-no-relay");

    // A command without a running program has the relay, too.
    ann.kill();
    assert_ne!(ann.ask(&["send", &ben.name, "one command"])["stage"], "pending");

    manager.kill();
    relay.kill();
    ben.kill();
    relay.start();
    ann.start();
    ben.start();
    ann.hand_over_file(&ben);
}

#[test]
#[ignore = "needs a network of its own"]
fn no_text_name_or_file_is_seen_by_relay_or_manager() {
    if !isolated("reach::faults::no_text_name_or_file_is_seen_by_relay_or_manager") {
        return;
    }
    let (lab, _manager) = Lab::new(true);
    // Only the library shows what a relay has after its own TLS.
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let (_entered, key) = (runtime.enter(), RelayKey::read(&lab.relay_key()).unwrap());
    let relay = Relay::bind(RelayConfig::at(Lab::relay_address()), &key).unwrap();
    let seen = Arc::new(Mutex::new(Vec::new()));
    let record = seen.clone();
    relay.intercept(move |bytes| {
        record.lock().unwrap().extend_from_slice(bytes);
        true
    });
    let [ann, ben] = in_two_homes(&lab);
    ann.hand_over_file(&ben);
    let seen = seen.lock().unwrap().clone();
    assert!(seen.len() > FILE_BYTES && !String::from_utf8_lossy(&seen).contains(CANARY));
    lab.assert_no_canary();
}

/// `REACH_KILLS` sets the number of kills.
#[test]
#[ignore = "needs a network of its own"]
fn kills_of_sender_relay_and_recipient_lose_and_double_nothing() {
    if !isolated("reach::faults::kills_of_sender_relay_and_recipient_lose_and_double_nothing") {
        return;
    }
    let kills: u64 = std::env::var("REACH_KILLS").map_or(12, |it| it.parse().unwrap());
    let (lab, _manager) = Lab::new(true);
    let mut relay = lab.relay();
    let [ann, ben] = in_two_homes(&lab);
    let mut total = 0;
    for kill in 0..kills {
        let is_killed = AtomicBool::new(false);
        let victim = [Some(&ann), None, Some(&ben)][kill as usize % 3];
        let mut accepted = thread::scope(|scope| {
            let sending = scope.spawn(|| send_until(&ann, &ben, kill, &is_killed));
            let first = format!("round-{kill:06}");
            wait_until("messages flow", PATIENCE, || ben.received(&ann).last() > Some(&first));
            // A different moment in each round.
            thread::sleep(Duration::from_millis(13 * (kill % 17)));
            victim.map_or_else(|| relay.kill(), Person::kill);
            is_killed.store(true, Ordering::Relaxed);
            sending.join().unwrap()
        });
        victim.map_or_else(|| relay.start(), Person::start);
        let last = format!("round-{kill:06}-last");
        ann.tell(&ben, &last);
        accepted.push(last);
        let received = ben.received(&ann);
        assert!(received.is_sorted_by(|a, b| a < b), "once and in order: {received:?}");
        assert!(accepted.iter().all(|it| received.contains(it)), "{accepted:?}: {received:?}");
        total += accepted.len();
    }
    println!("{kills} kills, {total} messages");
    ann.hand_over_file(&ben);
    assert_eq!(ann.path(), "relayed");
    lab.assert_no_canary();
}

/// Sends words in ascending order, and returns those that were accepted.
fn send_until(from: &Person, to: &Person, round: u64, stop: &AtomicBool) -> Vec<String> {
    let words = (0..500).map(|number| format!("round-{round:06}-{number:03}"));
    let is_accepted = |word: &String| {
        let text = format!("{CANARY} {word}");
        from.command(&["send", &to.name, &text, "--wait", "pending"]).status.success()
    };
    words.take_while(|_| !stop.load(Ordering::Relaxed)).filter(is_accepted).collect()
}

fn in_two_homes(lab: &Lab) -> [Person<'_>; 2] {
    contacts(lab, [host(Masqueraded, 1), host(RandomPorts, 2)], &[])
}

/// Returns two people who have said "hello", the first one first.
fn contacts<'a>(lab: &'a Lab, hosts: [String; 2], flags: &[&str]) -> [Person<'a>; 2] {
    let [ann, ben] = hosts.map(|host| lab.person(host, 0, flags));
    ann.send(&ben, "hello");
    ben.tell(&ann, "hello");
    [ann, ben]
}
