//! Answers of `doctor`, `status` and the REST edge when something is amiss.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use rustix::process::{Pid, Resource, Rlimit, geteuid, prlimit};
use telegraph_service::internal::probe::Probe;
use telegraph_test_support::{PATIENCE, wait_until};

use super::fleet::{Fleet, RAFT_PORT, REST_PORT, address, name};
use super::{STEP_TIMEOUT, output, text};

#[test]
fn a_forming_cluster_a_removal_and_a_missing_leader_are_each_called_so() {
    let (mut fleet, hosts) = (Fleet::new(), [171, 172, 173]);
    fleet.start_from_file(171, hosts);
    let [second, third] = [172, 173].map(|host| format!("{}:{RAFT_PORT}", address(host)));
    let awaited = format!("2 more (1/3 nodes seen: manager-1), no answer from {second}, {third}");
    assert_eq!(fleet.says(171, "status", &awaited).0, Some(3));
    assert_eq!(fleet.says(171, "doctor", &awaited).0, Some(1));

    fleet.start_from_file(172, hosts);
    fleet.start_from_file(173, hosts);
    fleet.cluster_of(hosts);
    assert_eq!(fleet.says(171, "doctor --all", "ok     leader").0, Some(0));
    let (_, brief) = fleet.says(171, "doctor", "checks; --all shows them");
    assert_eq!(brief.lines().filter(|it| it.starts_with("ok ")).count(), 1, "{brief}");
    fleet.says(171, "status", "the timing allows 400");
    for host in hosts {
        let log = fs::read_to_string(fleet.log(&name(host))).unwrap();
        assert!(!log.contains("refuses this one"), "{log}");
    }

    fleet.says(171, "member remove manager-3", "removed");
    assert_eq!(fleet.ended(173), Some(4));
    assert_eq!(fleet.says(173, "status", "this manager was removed").0, Some(69));
    fleet.kill(172);
    assert_eq!(fleet.says(171, "doctor", "WRONG  leader").0, Some(1));
    assert_eq!(fleet.says(172, "doctor --all", "this manager's own address").0, Some(0));
}

#[test]
fn a_manager_of_a_fixed_list_says_whom_it_waits_for() {
    let mut fleet = Fleet::new();
    let member = |host| format!("--member={host}={0}:{RAFT_PORT}/{0}:{REST_PORT}", address(host));
    fleet.serve("listed", 174, &["--node-id=174", &member(174), &member(175)]);
    let awaited = format!("no answer from {}:{RAFT_PORT}", address(175));
    wait_until(&awaited, PATIENCE, || {
        text(&output(&["status", "--data-dir", &fleet.path("listed")]).stdout).contains(&awaited)
    });
}

#[test]
fn a_user_without_permission_is_not_told_that_the_manager_is_stopped() {
    let mut fleet = Fleet::new();
    fleet.start_from_file(176, [176; 3]);
    fleet.says(176, "status", "waiting");
    assert!(
        Command::new("chmod").args(["-R", "a+rX", &fleet.path("")]).status().unwrap().success()
    );
    fs::set_permissions(fleet.path("manager-6/admin.sock"), Permissions::from_mode(0o0)).unwrap();
    for arguments in
        [&["status"][..], &["account", "list"], &["backup", &fleet.path("copy")], &["doctor"]]
    {
        // Another user may be unable to reach the program by its path.
        let mut command = Command::new("/proc/self/fd/0");
        command.stdin(File::open(env!("CARGO_BIN_EXE_telegraph-manager")).unwrap()).env_clear();
        if geteuid().is_root() {
            command.uid(65_534);
        }
        let ended = command
            .args(arguments)
            .args(["--config", &fleet.path("manager-6.toml")])
            .output()
            .unwrap();
        let said = text(&ended.stdout) + &text(&ended.stderr);
        assert!(!ended.status.success() && said.contains("as its owner, or with sudo"), "{said}");
        assert!(!said.contains("Start it") && !said.contains("Stop the program"), "{said}");
    }
}

#[tokio::test]
async fn a_manager_without_descriptors_names_that_in_its_refusals() {
    let mut fleet = Fleet::new();
    fleet.start_from_file(177, [177; 3]);
    fleet.says(177, "status", "waiting");
    let (at, ca) = (format!("{}:{REST_PORT}", address(177)), fleet.path("certs/ca.pem"));
    let probe = Probe::new(&at, &fs::read(ca).unwrap(), STEP_TIMEOUT).await.unwrap();
    assert!(!probe.readiness().await.unwrap().detail.contains("descriptors"));
    let none = Rlimit { current: Some(0), maximum: Some(0) };
    prlimit(Some(Pid::from_child(fleet.process(177))), Resource::Nofile, none).unwrap();
    let detail = probe.readiness().await.unwrap().detail;
    assert!(detail.starts_with("this manager has no file descriptors left"), "{detail}");
}
