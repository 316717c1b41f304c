//! Failure drills: managers as real processes on hosts of a network that can be cut. They take
//! minutes, so they run on demand, on Linux with `unshare`, `setpriv` and `ip`:
//!
//! ```sh
//! cargo test --test drills -- --ignored
//! ```

#![cfg(target_os = "linux")]

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use telegraph_service::testing::{PATIENCE, wait_until};
use telegraph_system_tests::managers::{Addressing, Assignment, Managers};
use telegraph_system_tests::network::isolated;

/// Managers 1 to 5, each at the host of its number.
const FIVE: [Assignment; 5] = [(1, 1), (2, 2), (3, 3), (4, 4), (5, 5)];

/// Ends the load, also when the drill fails.
struct StopAtEnd<'a>(&'a AtomicBool);

impl Drop for StopAtEnd<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Maximum time until managers that were all restarted have a leader.
const RESTART: Duration = Duration::from_secs(10);

/// Time for which a silent client stays online by default.
const LEASE: Duration = Duration::from_secs(15);

#[test]
#[ignore = "takes minutes, and a network of its own"]
fn five_managers_started_at_once_form_one_cluster_every_time() {
    if !isolated("five_managers_started_at_once_form_one_cluster_every_time") {
        return;
    }
    let mut managers = Managers::new();
    let mut clusters = Vec::new();
    for round in 0..20 {
        for (number, host) in FIVE.into_iter().cycle().skip(round % 5).take(5) {
            managers.start(number, host);
        }
        clusters.push(managers.cluster_at(&FIVE));
        for (number, host) in FIVE {
            managers.kill(host);
            managers.wipe(number);
        }
    }
    clusters.sort();
    clusters.dedup();
    assert_eq!(clusters.len(), 20, "each time another cluster: {clusters:?}");
}

#[test]
#[ignore = "takes minutes, and a network of its own"]
fn a_cluster_survives_new_addresses_and_lost_disks_up_to_the_majority() {
    if !isolated("a_cluster_survives_new_addresses_and_lost_disks_up_to_the_majority") {
        return;
    }
    let mut managers = Managers::new();
    for (number, host) in &FIVE[..4] {
        managers.start(*number, *host);
    }
    managers.await_log(1, "4/5 nodes seen");
    assert!(managers.overview(1)["cluster_id"].as_str().is_none_or(str::is_empty));
    managers.start(5, 5);
    let cluster = managers.cluster_at(&FIVE);

    FIVE.iter().for_each(|(_, host)| managers.kill(*host));
    let moved = FIVE.map(|(number, host)| (number, host + 5));
    let restarted = Instant::now();
    moved.iter().for_each(|(number, host)| managers.start(*number, *host));
    managers.await_leader(1);
    assert!(restarted.elapsed() < RESTART, "a leader after {:?}", restarted.elapsed());
    assert_eq!(managers.cluster_at(&moved), cluster);

    managers.kill(9);
    managers.wipe(4);
    managers.start(4, 9);
    assert_eq!(managers.cluster_at(&moved), cluster);

    // The first two go on alone, and three empty ones do not form another cluster.
    for (number, host) in &moved[2..] {
        managers.kill(*host);
        managers.wipe(*number);
    }
    moved[2..].iter().for_each(|(number, host)| managers.start(*number, *host));
    assert!(!managers.register("late"), "two of five acknowledge nothing");
    assert_eq!(managers.overview(1)["ready"], false);
    assert!(managers.overview(3)["cluster_id"].as_str().is_none_or(str::is_empty));
    moved.iter().for_each(|(_, host)| managers.kill(*host));
    managers.recover(1, 6);
    moved.iter().for_each(|(number, host)| managers.start(*number, *host));
    assert_ne!(managers.cluster_at(&moved), cluster, "a new cluster, with the old accounts");
}

#[test]
#[ignore = "takes minutes, and a network of its own"]
fn a_cut_network_stops_only_the_minority_and_heals() {
    if !isolated("a_cut_network_stops_only_the_minority_and_heals") {
        return;
    }
    let mut managers = Managers::new();
    FIVE.iter().for_each(|(number, host)| managers.start(*number, *host));
    let cluster = managers.cluster_at(&FIVE);
    // Managers 4 and 5 are at the other switch. The leader is first on this side, then on that.
    for (leader, name) in [("manager-1", "alice"), ("manager-5", "bob")] {
        managers.command(2, &["transfer", leader]);
        managers.network.cut();
        assert!(managers.register(name), "a majority serves its clients");
        managers.await_unready(4);
        managers.network.heal();
        assert_eq!(managers.cluster_at(&FIVE), cluster);
        managers.await_same_state(&FIVE);
    }
}

#[test]
#[ignore = "takes minutes, and a network of its own"]
fn an_idle_client_leaves_a_manager_that_is_cut_off_and_stays_online() {
    if !isolated("an_idle_client_leaves_a_manager_that_is_cut_off_and_stays_online") {
        return;
    }
    let mut managers = Managers::new();
    managers.size = 3;
    let places = &FIVE[..3];
    places.iter().for_each(|(number, host)| managers.start(*number, *host));
    managers.cluster_at(places);

    // Clients begin at the first host. Its manager is first a follower, and then the leader.
    for (leader, name) in [("manager-2", "alice"), ("manager-1", "bob")] {
        managers.command(2, &["transfer", leader]);
        assert!(managers.register(name));
        let _client = managers.keep_online(name);
        wait_until("the client to be online", PATIENCE, || managers.shows_online(2, name));
        // It is idle only once its announcement has been answered, and it then takes commands.
        managers.client(name).run(&["status"]);

        managers.network.separate(1, &[2, 3]);
        managers.await_unready(1);
        managers.await_leader(2);
        // A new leader grants one lease, so only the second shows that heartbeats arrive.
        let end = Instant::now() + 2 * LEASE;
        while Instant::now() < end {
            let left = end - Instant::now();
            let is_online = managers.shows_online(2, name);
            assert!(is_online, "{name} is offline with {left:?} left: {}", managers.overview(2));
        }

        managers.network.join(1, &[2, 3]);
        managers.cluster_at(places);
    }
}

#[test]
#[ignore = "takes minutes, and a network of its own"]
fn managers_find_each_other_without_names_and_after_swapping_addresses() {
    if !isolated("managers_find_each_other_without_names_and_after_swapping_addresses") {
        return;
    }
    let mut managers = Managers::new();
    FIVE.iter().for_each(|(number, host)| managers.start(*number, *host));
    let cluster = managers.cluster_at(&FIVE);
    managers.network.silence_names();
    FIVE.iter().for_each(|(_, host)| managers.kill(*host));
    managers.wipe(5);
    // The fifth knows no other, and searches the network.
    FIVE.iter().for_each(|(number, host)| managers.start(*number, *host));
    assert_eq!(managers.cluster_at(&FIVE), cluster);

    managers.kill(1);
    managers.kill(2);
    managers.start(1, 2);
    managers.start(2, 1);
    assert_eq!(managers.cluster_at(&[(1, 2), (2, 1), (3, 3), (4, 4), (5, 5)]), cluster);
}

#[test]
#[ignore = "takes minutes, and a network of its own"]
fn managers_are_reached_by_ipv6_and_by_names_whose_first_address_is_dead() {
    if !isolated("managers_are_reached_by_ipv6_and_by_names_whose_first_address_is_dead") {
        return;
    }
    let mut managers = Managers::new();
    managers.size = 3;
    managers.network.unplug_dead();
    let places = [(1, 1), (2, 2), (4, 4)];
    for (addressing, name) in [(Addressing::V6, "alice"), (Addressing::Names, "bob")] {
        managers.addressing = addressing;
        places.iter().for_each(|(number, host)| managers.start(*number, *host));
        managers.cluster_at(&places);
        assert!(managers.register(name));
        for (number, host) in places {
            managers.kill(host);
            managers.wipe(number);
        }
    }
}

#[test]
#[ignore = "takes minutes, and a network of its own"]
fn a_cluster_grows_shrinks_and_is_updated_under_load_without_a_failed_login() {
    if !isolated("a_cluster_grows_shrinks_and_is_updated_under_load_without_a_failed_login") {
        return;
    }
    let mut managers = Managers::new();
    FIVE.iter().for_each(|(number, host)| managers.start(*number, *host));
    managers.cluster_at(&FIVE);
    assert!(managers.register("alice"));
    let (stop, logins) = (AtomicBool::new(false), AtomicUsize::new(0));
    let client = managers.client("alice");
    thread::scope(|scope| {
        let stopping = StopAtEnd(&stop);
        let load = scope.spawn(|| {
            while !stop.load(Ordering::Relaxed) {
                client.run(&["login"]);
                logins.fetch_add(1, Ordering::Relaxed);
            }
        });
        for (number, host) in FIVE {
            managers.restart(number, host);
            managers.cluster_at(&FIVE);
        }
        for step in 0..3 {
            managers.rotate_certificates(step);
            // An operator waits until all have read the files, which takes a few seconds.
            thread::sleep(Duration::from_secs(10));
        }
        managers.restart(3, 3);
        managers.cluster_at(&FIVE);
        for (number, host) in [(6, 6), (7, 7)] {
            managers.start(number, host);
            managers.await_member(1, number);
            managers.command(1, &["member", "promote", &format!("manager-{number}")]);
        }
        managers.await_voters(1, 7);
        for number in [6, 7] {
            managers.command(1, &["member", "remove", &format!("manager-{number}")]);
        }
        managers.cluster_at(&FIVE);
        drop(stopping);
        load.join().expect("no login fails");
    });
    assert!(logins.into_inner() > 5, "logins went on all the time");
}
