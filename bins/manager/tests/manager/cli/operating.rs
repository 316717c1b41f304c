//! Commands of an operator for managers that run, or that did.

use std::fs;
use std::io::Write;
use std::net::{TcpStream, UdpSocket};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use rustls::pki_types::ServerName;
use rustls::{ClientConnection, StreamOwned};
use serde_json::Value;
use telegraph_service::testing::tls;
use telegraph_test_support::{PATIENCE, wait_until};

use super::fleet::{Fleet, RAFT_PORT, REST_PORT, address, name};
use super::{Development, output, text};

/// Runs a command with the data directory of a manager. Returns its exit code, and its output as
/// JSON if it is that, and as text otherwise.
fn command(fleet: &Fleet, manager: &str, arguments: &[&str]) -> (Option<i32>, Value) {
    let data = fleet.path(manager);
    let ended = output(&[arguments, &["--data-dir", &data]].concat());
    let text = text(&ended.stdout) + &text(&ended.stderr);
    (ended.status.code(), serde_json::from_str(&text).unwrap_or(Value::String(text)))
}

/// Returns the members with their votes and roles, as a manager sees them.
fn roles(fleet: &Fleet, manager: &str) -> Vec<(String, bool, String)> {
    let (_, status) = command(fleet, manager, &["status", "--json"]);
    let members = status["managers"].as_array().cloned().unwrap_or_default();
    let word = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let mut members: Vec<_> = members
        .iter()
        .map(|it| (word(&it["name"]), it["votes"] == true, word(&it["role"])))
        .collect();
    members.sort();
    members
}

#[test]
fn managers_are_promoted_removed_and_made_leader_while_a_majority_is_left() {
    let mut fleet = Fleet::new();
    for (name, host) in [("manager-1", 21), ("manager-2", 22), ("manager-3", 23)] {
        fleet.start(name, host);
    }
    fleet.cluster_of([21, 22, 23]);
    fleet.start("manager-4", 24);
    wait_until("the fourth to stand by", PATIENCE, || {
        let standby = ("manager-4".to_owned(), false, "standby".to_owned());
        roles(&fleet, "manager-1").contains(&standby)
    });
    let promote = ["member", "promote", "manager-4", "--json"];
    let (code, planned) = command(&fleet, "manager-2", &[&promote[..], &["--dry-run"]].concat());
    assert_eq!((code, &planned["changed"]), (Some(0), &false.into()), "{planned}");
    assert_eq!((&planned["before"]["voters"], &planned["after"]["voters"]), (&3.into(), &4.into()));
    assert_eq!(roles(&fleet, "manager-1").iter().filter(|(_, votes, _)| *votes).count(), 3);
    let (code, promoted) = command(&fleet, "manager-2", &promote);
    assert_eq!((code, &promoted["changed"]), (Some(0), &true.into()), "{promoted}");
    let (code, again) = command(&fleet, "manager-2", &promote);
    assert_eq!((code, &again["changed"]), (Some(0), &false.into()), "{again}");

    let (code, said) = command(&fleet, "manager-1", &["transfer", "manager-2"]);
    assert_eq!(code, Some(0), "{said}");
    assert!(said.as_str().unwrap().starts_with("manager-2 leads"), "{said}");
    // What is impossible changes nothing, not even the leader, and a dry run says so as well.
    for (new, why) in [("manager-2", "its own place"), ("manager-1", "a vote of its own")] {
        let replace = ["member", "replace", "manager-2", new];
        for arguments in [&replace[..], &[&replace[..], &["--dry-run"]].concat()] {
            let (code, refused) = command(&fleet, "manager-3", arguments);
            assert_eq!(code, Some(1), "{refused}");
            assert!(refused.as_str().unwrap().contains(why), "{refused}");
        }
    }
    assert!(roles(&fleet, "manager-3").contains(&("manager-2".into(), true, "leader".into())));
    // The leader hands over before it is removed, and ends for good.
    let (code, said) = command(&fleet, "manager-2", &["member", "remove", "manager-2"]);
    assert_eq!(code, Some(0), "{said}");
    assert_eq!(fleet.ended(22), Some(4));

    fleet.kill(21);
    wait_until("the first to be missed", PATIENCE, || {
        let away = ("manager-1".to_owned(), true, "away".to_owned());
        roles(&fleet, "manager-3").contains(&away)
    });
    let remove = ["member", "remove", "manager-3"];
    for arguments in [&remove[..], &[&remove[..], &["--dry-run"]].concat()] {
        let (code, refused) = command(&fleet, "manager-4", arguments);
        assert_eq!(code, Some(1), "{refused}");
        let words = ["1 of the 2 voters would answer", "This would be refused"];
        assert!(words.iter().any(|words| refused.as_str().unwrap().contains(words)), "{refused}");
    }
    let (code, unknown) = command(&fleet, "manager-4", &["member", "remove", "manager-9"]);
    assert_eq!(code, Some(1));
    assert!(unknown.as_str().unwrap().contains("no member; there are manager-"), "{unknown}");
    let (code, gone) = command(&fleet, "manager-1", &["member", "list"]);
    assert_eq!(code, Some(69), "{gone}");
}

#[test]
fn a_manager_that_is_needed_goes_on_until_another_returns() {
    let mut fleet = Fleet::new();
    let hosts = [51, 52, 53];
    let known = hosts.map(address).join(",");
    let start = |fleet: &mut Fleet, host: u8| {
        let (name, own) = (name(host), address(host));
        let search = ["--bootstrap-expect=3", "--advertise", &own, "--discovery-host", &known];
        fleet.serve(&name, host, &[&["--name", &name, "--stop-wait=1d"], &search[..]].concat());
    };
    hosts.iter().for_each(|host| start(&mut fleet, *host));
    let cluster = fleet.cluster_of(hosts);
    fleet.kill(53);
    // The first of these signals is for certificates, and ends nothing.
    fleet.signal(51, "HUP");
    fleet.signal(51, "TERM");
    wait_until("a reason to go on", PATIENCE, || {
        fs::read_to_string(fleet.log("manager-1")).unwrap().contains("delaying shutdown")
    });
    wait_until("the two to be ready", PATIENCE, || {
        [51, 52].iter().all(|it| fleet.status(*it)["ready"] == true)
    });
    start(&mut fleet, 53);
    assert_eq!(fleet.ended(51), Some(0));
    start(&mut fleet, 51);
    assert_eq!(fleet.cluster_of(hosts), cluster);
    // All at once: none waits for the others.
    hosts.iter().for_each(|host| fleet.signal(*host, "TERM"));
    hosts.iter().for_each(|host| assert_eq!(fleet.ended(*host), Some(0)));
}

#[test]
fn a_manager_of_a_fixed_list_is_admitted_and_takes_the_place_of_another() {
    let mut fleet = Fleet::new();
    let member = |host: u8| format!("{host}={0}:{RAFT_PORT}/{0}:{REST_PORT}", address(host));
    let start = |fleet: &mut Fleet, host: u8, listed: &[u8], more: &[&str]| {
        let (id, members) = (host.to_string(), listed.iter().map(|it| member(*it)));
        let members = members.collect::<Vec<_>>().join(",");
        fleet.serve(&name(host), host, &[&["--node-id", &id, "--member", &members], more].concat());
    };
    let first = [61, 62, 63];
    first.iter().for_each(|host| start(&mut fleet, *host, &first, &[]));
    fleet.cluster_of(first);
    let (code, added) = command(&fleet, "manager-1", &["member", "add", &member(64), "--json"]);
    assert_eq!(code, Some(0), "{added}");
    let cluster = added["cluster_id"].as_str().unwrap();
    start(&mut fleet, 64, &[61, 62, 63, 64], &["--join-cluster", cluster]);
    let (code, replaced) = command(&fleet, "manager-2", &["member", "replace", "61", "64"]);
    assert_eq!(code, Some(0), "{replaced}");
    assert!(replaced.as_str().unwrap().contains("roster renew"), "{replaced}");
    assert!(replaced.as_str().unwrap().contains("the place of 61"), "{replaced}");
    assert_eq!(fleet.ended(61), Some(4));
    fleet.cluster_of([62, 63, 64]);
    let (code, refused) = command(&fleet, "manager-2", &["member", "add", &member(61)]);
    assert_eq!(code, Some(1), "{refused}");
    assert!(refused.as_str().unwrap().contains("removed forever"), "{refused}");

    // Finds nothing wrong with a manager that runs, and a port that is taken.
    let taken = UdpSocket::bind("127.0.0.1:0").unwrap();
    let settings = fleet.files_of("manager-4", 64);
    let members = format!("--member={}", member(64));
    let settings = [&["doctor".into(), "--node-id=64".into(), members], &settings[..]].concat();
    let settings: Vec<&str> = settings.iter().map(String::as_str).collect();
    let found = output(&[&settings[..], &["--discovery-listen=off"]].concat());
    assert_eq!(found.status.code(), Some(0), "{found:?}");
    fleet.kill(64);
    let taken = format!("--discovery-listen={}", taken.local_addr().unwrap());
    let found = output(&[&settings[..], &[&taken]].concat());
    assert_eq!(found.status.code(), Some(1), "{found:?}");
    assert!(text(&found.stdout).contains("WRONG  port (UDP)"), "{found:?}");
}

#[test]
fn backups_are_made_by_schedule_and_replace_only_intact_ones_of_their_own_cluster() {
    let root = tempfile::tempdir().unwrap();
    let (data, backups) = (root.path().join("data"), root.path().join("backups"));
    let places = ["--data-dir", data.to_str().unwrap(), "--backup-dir", backups.to_str().unwrap()];
    let start = || Development::start(&[&places[..], &["--backup-keep=1"]].concat());
    let take_first = || {
        let _manager = start();
        let all = || fs::read_dir(&backups).into_iter().flatten().map(|it| it.unwrap().path());
        let made = || all().find(|path| path.extension().unwrap() == "backup");
        wait_until("a backup", PATIENCE, || made().is_some());
        let bytes = fs::read(made().unwrap()).unwrap();
        fs::remove_dir_all(&backups).unwrap();
        bytes
    };
    let lost = take_first();
    // With the same certificates, the empty cluster has the id of the lost one.
    fs::rename(&data, root.path().join("lost")).unwrap();
    fs::create_dir(&data).unwrap();
    fs::rename(root.path().join("lost/certs"), data.join("certs")).unwrap();
    let own = take_first();

    fs::create_dir(&backups).unwrap();
    let (now, days) = (SystemTime::now(), Duration::from_secs(2 * 24 * 3600));
    let put = |name: &str, bytes: &[u8], time| {
        let path = backups.join(format!("telegraph-{name}"));
        fs::write(&path, bytes).unwrap();
        fs::File::open(&path).unwrap().set_modified(time).unwrap();
        path
    };
    let kept = [
        put("20260101T000000Z.backup", &lost, now - days),
        put("20260102T000000Z.backup", &own[..own.len() - 1], now - days),
        put("20260103T000000Z.backup.partial", &lost, now - days),
        put("20260104T000000Z.backup.partial", &own, now),
        put("20260109T000000Z.backup", &lost, now),
        put("before-upgrade.backup", &own, now - days),
    ];
    let deleted = [
        put("20260105T000000Z.backup.unfinished-write", &own, now - days),
        put("20260106T000000Z.backup", &own, now - days),
        put("20990101T000000Z.backup", &own, now + days),
    ];
    let _manager = start();
    wait_until("the end of the old backups", PATIENCE, || {
        !deleted.iter().any(|path| path.exists())
    });
    assert!(kept.iter().all(|path| path.exists()));
    assert_eq!(fs::read_dir(&backups).unwrap().count(), kept.len() + 1);
}

/// A restored manager that is alone is healthy for the operator, and not ready for clients.
fn assert_held(fleet: &Fleet, name: &str, host: u8) {
    let (rest, ca) = (format!("{}:{REST_PORT}", address(host)), fleet.path("certs/ca.pem"));
    let data = fleet.path(name);
    for target in [&["--data-dir", &data][..], &["--manager", &rest, "--ca", &ca]] {
        let health = [&["health"], target].concat();
        wait_until("a held manager", PATIENCE, || output(&health).status.success());
        assert!(text(&output(&health).stdout).contains("no writes until 2 managers vote"));
    }
    assert_eq!(fleet.status(host)["ready"], false);
}

#[test]
fn a_lost_cluster_is_restored_from_a_backup_and_one_without_majority_from_a_survivor() {
    let mut fleet = Fleet::new();
    let managers = [("manager-1", 31), ("manager-2", 32), ("manager-3", 33)];
    let hosts = managers.map(|(_, host)| host);
    managers.iter().for_each(|(name, host)| fleet.start(name, *host));
    let cluster = fleet.cluster_of(hosts);
    let certs = fleet.path("certs");
    let renew = ["roster", "renew", "--dir", &certs, "--wait=5m", "--force"];
    assert_eq!(command(&fleet, "manager-1", &renew).0, Some(0));
    let saved = fleet.path("saved");
    let (code, backup) = command(&fleet, "manager-2", &["backup", &saved, "--json"]);
    assert_eq!((code, &backup["file"]), (Some(0), &saved.clone().into()), "{backup}");
    let (code, again) = command(&fleet, "manager-2", &["backup", &saved]);
    assert_eq!(code, Some(1), "{again}");
    assert!(again.as_str().unwrap().contains("exists already"), "{again}");

    // The settings of `serve`.
    let own = address(31);
    let name =
        ["--name=manager-1", "--bootstrap-expect=3", "--advertise", &own, "--discovery-host", &own];
    let settings = fleet.files_of("manager-1", 31);
    let settings: Vec<&str> = name.into_iter().chain(settings.iter().map(String::as_str)).collect();
    for (name, host) in managers {
        fleet.kill(host);
        fs::remove_dir_all(fleet.path(name)).unwrap();
    }
    let restored = output(&[&["restore", &saved], settings.as_slice()].concat());
    assert!(restored.status.success(), "{restored:?}");
    // The empty ones find each other first, and must go on searching.
    managers[1..].iter().for_each(|(name, host)| fleet.start(name, *host));
    wait_until("two to wait", PATIENCE, || {
        [32, 33].iter().all(|it| fleet.status(*it).to_string().contains("2/3 nodes seen"))
    });
    fleet.start("manager-1", 31);
    // Clients sign for the id that survives a restore.
    assert_eq!(fleet.cluster_of(hosts), cluster);
    assert!(text(&restored.stdout).contains("roster renew --force"), "{restored:?}");
    let doctor = || text(&output(&[&["doctor", "--all"], settings.as_slice()].concat()).stdout);
    wait_until("the roster to be missed", PATIENCE, || doctor().contains("WRONG  roster"));
    wait_until("the advice", PATIENCE, || doctor().contains("roster renew --force"));
    assert_eq!(command(&fleet, "manager-1", &renew).0, Some(0));
    wait_until("the new roster", PATIENCE, || doctor().contains("ok     roster"));

    // A majority runs, so nothing is lost.
    let beside = [&["restore", &saved], settings.as_slice()].concat();
    wait_until("a refusal", PATIENCE, || text(&output(&beside).stderr).contains("it has a leader"));
    let other = [&["recover", "--accept-loss", "--discovery-host", &address(32)], &settings[..]];
    let refused = output(&other.concat());
    assert_eq!(refused.status.code(), Some(1), "{refused:?}");
    let running = format!("{}:{RAFT_PORT}", address(32));
    assert!(text(&refused.stderr).contains(&running), "{refused:?}");

    for (name, host) in managers {
        fleet.kill(host);
        if host != 31 {
            fs::remove_dir_all(fleet.path(name)).unwrap();
        }
    }
    let refused = output(&[&["recover"], settings.as_slice()].concat());
    assert_eq!(refused.status.code(), Some(1));
    assert!(text(&refused.stdout).contains("Nothing was changed"), "{refused:?}");
    let inside = fleet.path("manager-1/saved");
    fs::copy(&saved, &inside).unwrap();
    let recovered = output(&[&["recover", "--accept-loss"], settings.as_slice()].concat());
    assert!(recovered.status.success(), "{recovered:?}");
    let said = text(&recovered.stdout);
    let left: Vec<_> = said
        .lines()
        .filter_map(|line| line.strip_prefix("left alone  "))
        .filter(|path| !path.ends_with(".unfinished-write"))
        .collect();
    assert!(left == [&inside] && fs::exists(&inside).unwrap(), "{said}");
    fleet.start("manager-1", 31);
    assert_held(&fleet, "manager-1", 31);
    managers[1..].iter().for_each(|(name, host)| fleet.start(name, *host));
    assert_eq!(fleet.cluster_of(hosts), cluster);
}

#[test]
fn status_of_a_sole_voter_succeeds_and_notes_the_lack_of_redundancy() {
    let development = Development::start(&[]);
    let local = ["status", "--data-dir", development.data.to_str().unwrap()];
    let remote = ["status", "--manager", &development.manager, "--ca", &development.ca];
    for arguments in [&local[..], &remote[..]] {
        wait_until("a ready manager", PATIENCE, || output(arguments).status.success());
        let said = text(&output(arguments).stdout);
        assert!(said.contains("no redundancy"), "{said}");
    }
}

#[test]
fn idle_and_half_sent_requests_do_not_hold_up_a_manager_that_is_to_end() {
    let mut development = Development::start(&[]);
    development.wait_until_ready();
    let config = Arc::new(tls(&fs::read(&development.ca).unwrap(), None));
    let silent = TcpStream::connect(&development.manager).unwrap();
    let head = "POST /login HTTP/1.1\r\nhost: localhost\r\n";
    let body = format!("{head}content-type: application/json\r\ncontent-length: 99\r\n\r\n{{");
    let started = ["", head, &body].map(|sent| {
        let name = ServerName::try_from("localhost").unwrap();
        let session = ClientConnection::new(Arc::clone(&config), name).unwrap();
        let mut stream =
            StreamOwned::new(session, TcpStream::connect(&development.manager).unwrap());
        stream.write_all(sent.as_bytes()).unwrap();
        stream.flush().unwrap();
        stream
    });
    assert_eq!(development.stop("TERM"), Some(0));
    let logs = std::io::read_to_string(development.child.stderr.take().unwrap()).unwrap();
    assert!(logs.contains("stopping") && !logs.contains("shutdown timed out"), "{logs}");
    drop((silent, started));
}
