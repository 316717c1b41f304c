//! Every pair of ways to be connected, with and without a relay.

use telegraph_service::testing::{PATIENCE, wait_until};
use telegraph_system_tests::network::isolated;

use super::internet::Access::{self, Firewall, Masqueraded, Public, RandomPorts};
use super::internet::{Uplink, host};
use super::lab::Lab;

/// Places of the one who writes first, and of the other.
#[derive(Debug, Clone, Copy)]
enum Pair {
    Apart(Access, Access),
    OneRouter,
    EqualAddresses,
}

#[test]
#[ignore = "needs a network of its own"]
fn with_a_relay_all_pairs_talk_and_directly_where_they_can() {
    if isolated("reach::matrix::with_a_relay_all_pairs_talk_and_directly_where_they_can") {
        all_pairs(true);
    }
}

#[test]
#[ignore = "needs a network of its own"]
fn without_a_relay_one_reachable_side_is_enough() {
    if isolated("reach::matrix::without_a_relay_one_reachable_side_is_enough") {
        all_pairs(false);
    }
}

fn all_pairs(has_relay: bool) {
    let (lab, _manager) = Lab::new(has_relay);
    let _relay = has_relay.then(|| lab.relay());
    let kinds = [Public, Masqueraded, RandomPorts, Firewall];
    let mut pairs = kinds.map(|first| kinds.map(|second| Pair::Apart(first, second))).concat();
    pairs.extend([Pair::OneRouter, Pair::EqualAddresses]);
    for some in pairs.chunks(6) {
        std::thread::scope(|scope| {
            for pair in some {
                let thread = std::thread::Builder::new().name(format!("{pair:?}"));
                thread.spawn_scoped(scope, || talk(&lab, *pair, has_relay)).unwrap();
            }
        });
    }
    lab.assert_no_canary();
}

fn talk(lab: &Lab, pair: Pair, has_relay: bool) {
    let (hosts, can_be_called) = match pair {
        Pair::Apart(ann, ben) => ([host(ann, 1), host(ben, 2)], [ann == Public, ben == Public]),
        Pair::EqualAddresses => ([1, 1].map(|lan| host(Masqueraded, lan)), [false; 2]),
        Pair::OneRouter => {
            let router = Uplink::router("masquerade", 1);
            ([20, 21].map(|number| router.host(1, number)), [true; 2])
        }
    };
    let [ann, ben] = hosts.map(|host| lab.person(host, 4000, &[]));
    let reach = match pair {
        Pair::Apart(Public | Firewall, _) => "direct",
        _ if has_relay => "relayed",
        _ => "unreachable",
    };
    ann.awaits(&["status"], |it| it["reach"] == reach);

    let first = ann.send(&ben, "one");
    if has_relay || can_be_called[1] {
        ann.awaits(&["status", &first], |it| it["stage"] == "delivered");
    } else {
        ann.is_held_up(&first, "obstacle-no-relay");
    }
    let answer = ben.send(&ann, "answer");
    let is_direct = can_be_called.contains(&true);
    if !has_relay && !is_direct {
        ben.is_held_up(&answer, "obstacle-no-relay");
        assert!(ann.received(&ben).is_empty() && ben.received(&ann).is_empty());
        return println!("{pair:?}: waits");
    }
    ben.is_read(&answer);
    ann.send(&ben, "two");
    ann.tell(&ben, "three");
    assert_eq!(ben.received(&ann), ["one", "two", "three"]);
    assert_eq!(ann.received(&ben), ["answer"]);
    let path = if is_direct { "direct" } else { "relayed" };
    for (from, to) in [(&ann, &ben), (&ben, &ann)] {
        from.hand_over_file(to);
        // On a busy machine, a circuit may have been faster at first.
        wait_until(path, PATIENCE, || {
            from.tell(to, "which way?");
            from.path() == path && to.path() == path
        });
    }
    println!("{pair:?}: {path}");
}
