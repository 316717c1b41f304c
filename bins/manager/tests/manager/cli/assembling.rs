//! Managers that find each other by themselves.

use std::fs;

use serde_json::Value;
use telegraph_test_support::{PATIENCE, wait_until};

use super::fleet::{Fleet, RAFT_PORT, REST_PORT, address, name};
use super::{output, text};

#[test]
fn managers_form_one_cluster_take_back_one_without_its_disk_and_move_all_at_once() {
    let mut fleet = Fleet::new();
    fleet.start("manager-1", 1);
    fleet.start("manager-2", 2);
    wait_until("two of three to wait", PATIENCE, || {
        let log = fs::read_to_string(fleet.log("manager-1")).unwrap();
        log.contains("2/3 nodes seen: manager-1, manager-2")
    });
    let waiting = fleet.status(1);
    assert_eq!((&waiting["ready"], &waiting["cluster"]), (&false.into(), &Value::Null));
    fleet.start("manager-3", 3);
    let cluster = fleet.cluster_of([1, 2, 3]);

    fleet.kill(3);
    fs::remove_dir_all(fleet.path("manager-3")).unwrap();
    fleet.start("manager-3", 4);
    assert_eq!(fleet.cluster_of([1, 2, 4]), cluster);

    for host in [1, 2, 4] {
        fleet.kill(host);
    }
    for (name, host) in [("manager-1", 5), ("manager-2", 6), ("manager-3", 7)] {
        fleet.start(name, host);
    }
    assert_eq!(fleet.cluster_of([5, 6, 7]), cluster);
}

#[test]
fn managers_of_a_fixed_list_keep_their_cluster_when_they_get_names() {
    let mut fleet = Fleet::new();
    let hosts = [11, 12, 13];
    let member = |host| format!("{host}={0}:{RAFT_PORT}/{0}:{REST_PORT}", address(host));
    let members = hosts.map(member).join(",");
    for host in hosts {
        let id = host.to_string();
        fleet.serve(&name(host), host, &["--node-id", &id, "--member", &members]);
    }
    let cluster = fleet.cluster_of(hosts);
    for host in hosts {
        fleet.kill(host);
    }
    let known = hosts.map(address).join(",");
    for host in hosts {
        let (name, own) = (name(host), address(host));
        let search = ["--bootstrap-expect", "3", "--advertise", &own, "--discovery-host", &known];
        fleet.serve(&name, host, &[&["--name", &name], search.as_slice()].concat());
    }
    assert_eq!(fleet.cluster_of(hosts), cluster);
}

#[test]
fn a_manager_that_does_not_belong_says_why_and_changes_nothing() {
    let mut fleet = Fleet::new();
    let hosts = [41, 42, 43];
    for host in hosts {
        fleet.start(&name(host), host);
    }
    let cluster = fleet.cluster_of(hosts);
    let known = hosts.map(address).join(",");
    let search = ["--bootstrap-expect", "3", "--discovery-host", &known];
    let join = |fleet: &mut Fleet, manager: &str, host: u8, name: &str, reason: &str| {
        let own = address(host);
        let settings = [&["--name", name, "--advertise", &own], search.as_slice()].concat();
        fleet.serve(manager, host, &settings);
        wait_until(reason, PATIENCE, || {
            fs::read_to_string(fleet.log(manager)).unwrap().contains(reason)
        });
        fleet.kill(host);
        assert_eq!(fleet.cluster_of(hosts), cluster);
    };
    join(&mut fleet, "twin", 44, "manager-1", "manager-1, too");
    let other = fleet.path("other");
    assert!(output(&["certs", "init", "--dir", &other]).status.success());
    fleet.certificates = "other";
    join(&mut fleet, "stranger", 45, "manager-5", "certificate");
    fleet.certificates = "certs";

    // Settings that do not match the data, and a directory that cannot be written.
    fleet.kill(43);
    let member = |host| format!("--member={host}={0}:{RAFT_PORT}/{0}:{REST_PORT}", address(host));
    for (manager, reason) in [("manager-3", "belongs to"), ("/sys/none", "/sys/none")] {
        let mut arguments = vec!["serve".to_owned(), "--node-id=46".into(), member(46)];
        arguments.extend(fleet.files_of(manager, 46));
        let refused = output(&arguments.iter().map(String::as_str).collect::<Vec<_>>());
        assert_eq!(refused.status.code(), Some(1), "{refused:?}");
        assert!(text(&refused.stderr).contains(reason), "{refused:?}");
    }
    fleet.start("manager-3", 43);
    assert_eq!(fleet.cluster_of(hosts), cluster);
}

#[test]
fn a_follower_that_is_given_a_priority_becomes_the_leader() {
    let (mut fleet, hosts) = (Fleet::new(), [231, 232, 233]);
    hosts.iter().for_each(|host| fleet.start_from_file(*host, hosts));
    fleet.cluster_of(hosts);
    let favourite = fleet.status(233)["cluster"]["node_id"].as_u64().unwrap();
    fleet.kill(233);
    let leader = |fleet: &Fleet| fleet.status(231)["cluster"]["leader"].as_u64().unwrap_or(0);
    wait_until("another leader", PATIENCE, || ![0, favourite].contains(&leader(&fleet)));
    let file = fleet.path("manager-3.toml");
    fleet.serve("manager-3", 233, &["--config", &file, "--leader-priority", "9"]);
    wait_until("the favourite", PATIENCE, || leader(&fleet) == favourite);
}
