//! Starts with outdated data, starts that take long, and those that find a port taken.

use std::fs;
use std::net::UdpSocket;
use std::path::Path;
use std::process::{Command, Stdio};

use raft_core::offline::identity::identity;
use rustix::fs::{Mode, OFlags, open};
use telegraph_service::testing::{Child, eventually};

use super::fleet::{Fleet, REST_PORT, address};
use super::{Development, output, program, text};

#[test]
fn a_manager_that_returns_to_its_former_volume_joins_again() {
    let (mut fleet, hosts) = (Fleet::new(), [181, 182, 183]);
    hosts.iter().for_each(|host| fleet.start_from_file(*host, hosts));
    let cluster = fleet.cluster_of(hosts);
    let (data, former) = (fleet.path("manager-3"), fleet.path("former"));
    fleet.kill(183);
    let kept = format!("{data}/replaced-{}", identity(Path::new(&data)).unwrap().node_id);
    fs::write(format!("{data}/notes"), "of the operator").unwrap();
    fs::rename(&data, &former).unwrap();
    fleet.start_from_file(193, hosts);
    fleet.cluster_of([181, 182, 193]);

    fleet.kill(193);
    fs::remove_dir_all(&data).unwrap();
    fs::rename(&former, &data).unwrap();
    fleet.start_from_file(183, hosts);
    assert_eq!(fleet.cluster_of(hosts), cluster);
    for path in [format!("{kept}/log"), format!("{kept}/view"), format!("{data}/notes")] {
        assert!(Path::new(&path).exists(), "{path}");
    }

    // Killed while it sets its data aside, and started while the others are away.
    hosts.iter().for_each(|host| fleet.kill(*host));
    let kept = format!("{data}/replaced-{}", identity(Path::new(&data)).unwrap().node_id);
    fs::create_dir(&kept).unwrap();
    fs::remove_file(format!("{data}/seen")).unwrap();
    for name in ["log", "peers"] {
        fs::rename(format!("{data}/{name}"), format!("{kept}/{name}")).unwrap();
    }
    fleet.start_from_file(183, hosts);
    fleet.says(183, "status", &format!("cluster {cluster} was seen before"));
}

#[test]
fn stops_during_a_start_cost_no_rebuild_but_repeated_crashes_do() {
    let mut fleet = Fleet::new();
    let current = fleet.path("manager-5/view/view/current");
    let aside = fleet.path("manager-5/view/view.corrupt-1");
    for (signals, is_rebuilt) in
        [(&[][..], false), (&["TERM", "INT", "KILL"], false), (&["KILL", "KILL"], true)]
    {
        for signal in signals {
            // A pipe in place of a file holds the manager while it opens its view.
            fs::rename(&current, fleet.path("current")).unwrap();
            assert!(Command::new("mkfifo").arg(&current).status().unwrap().success());
            fleet.start_from_file(185, [185; 3]);
            let flags = OFlags::WRONLY | OFlags::NONBLOCK | OFlags::CLOEXEC;
            let _writer = eventually("a reader", || open(&current, flags, Mode::empty()).ok());
            assert_eq!(fleet.says(185, "health --live", "is starting").0, Some(69));
            fleet.signal(185, signal);
            assert_eq!(fleet.ended(185), (*signal != "KILL").then_some(0));
            fs::rename(fleet.path("current"), &current).unwrap();
        }
        fleet.start_from_file(185, [185; 3]);
        fleet.says(185, "status", "waiting");
        assert_eq!(Path::new(&aside).exists(), is_rebuilt, "{signals:?}");
        fleet.signal(185, "TERM");
        assert_eq!(fleet.ended(185), Some(0));
    }
}

#[test]
fn a_taken_discovery_port_is_a_warning_unless_it_was_asked_for() {
    let (fleet, own) = (Fleet::new(), address(186));
    // If this fails, a program for mDNS has the port, or `doctor` for a moment.
    let _taken = (0..100).find_map(|_| UdpSocket::bind((own.as_str(), 5353)).ok());
    let files = fleet.files_of("alone", 186);
    let mut settings = vec!["--name=alone", "--bootstrap-expect=1", "--advertise", &own];
    settings.extend(files.iter().map(String::as_str));
    let refused = output(&[&["serve", "--discovery-listen=0.0.0.0:5353"], &settings[..]].concat());
    assert_eq!(refused.status.code(), Some(1), "{refused:?}");
    let doctor = || text(&output(&[&["doctor", "--all"], &settings[..]].concat()).stdout);
    assert!(doctor().contains("look   port (UDP)"));

    let child = Child(program(&["serve"]).args(&settings).stderr(Stdio::piped()).spawn().unwrap());
    let (manager, ca) = (format!("{own}:{REST_PORT}"), fleet.path("certs/ca.pem"));
    let (fingerprint, data) = (String::new(), fleet.path("alone").into());
    let mut server = Development { child, manager, ca, fingerprint, data };
    server.wait_until_ready();
    assert!(doctor().contains("5353 is not served"));
    assert_eq!(server.stop("TERM"), Some(0));
    let logs = std::io::read_to_string(server.child.stderr.take().unwrap()).unwrap();
    assert!(logs.contains("the UDP port is taken"), "{logs}");
}
