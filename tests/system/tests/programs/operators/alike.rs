//! Manager, host and embedder run their nodes alike. Each test here runs with all three.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::process::Stdio;

use telegraph_test_support::{Child, clean_command, eventually, shown};

use crate::operators::panicking_log;
use crate::operators::site::{Kind, with_all, with_both};

#[test]
fn a_starting_node_says_so_and_no_second_process_takes_its_socket() {
    with_all(|site| {
        let flags = site.alone(0, 1);
        let first_life = site.serve(0, &flags);
        site.comes_to("health", 0, "");
        drop(first_life);

        // A pipe in place of a file holds the node after it has opened its log.
        let pipe = site.path("n0/reached");
        let _ = fs::remove_file(&pipe);
        assert!(clean_command("mkfifo").arg(&pipe).status().unwrap().success());
        let _node = site.serve(0, &flags);
        site.comes_to("status", 69, "is starting");
        let socket = || fs::metadata(site.path("n0/admin.sock")).unwrap().ino();
        let first_socket = socket();

        let second = format!("serve {}", site.alone(1, 1).replace("-dir n1", "-dir n0"));
        site.ends(&second, 1, "in use by another node");
        let upgrade = site.either("upgrade finish", "upgrade strict --yes");
        for line in ["health", "health --live", "member list", "backup a", upgrade] {
            site.ends(line, 69, "is starting");
        }
        assert!(
            !site.ends(&format!("doctor --all {flags}"), 0, "is starting").contains("Stop the")
        );

        let _writer = fs::File::options().read(true).write(true).open(&pipe).unwrap();
        fs::remove_file(&pipe).unwrap();
        site.comes_to("health", 0, "");
        site.ends(&second, 1, "in use by another node");
        site.ends("health --live", 0, "");
        assert_eq!(socket(), first_socket);
    });
}

#[test]
fn each_act_of_an_operator_is_logged_with_its_outcome() {
    with_all(|site| {
        let _node = site.serve(0, &format!("{} --backup-dir backups", site.alone(0, 1)));
        site.comes_to("health", 0, "");
        let record = site.path(site.either("n0/audit.log", "n0.log"));
        let read = || fs::read_to_string(&record).unwrap_or_default();
        let lines_of = |act: &str| {
            let all = read();
            Vec::from_iter(all.lines().filter(|it| it.contains(act)).map(String::from))
        };

        // An embedder's filter is its own.
        let is_embedder = site.kind == Kind::Embedder;
        let upgrade = site.either(
            ("upgrade finish", r#""upgrade finish""#, true),
            ("upgrade strict --yes", r#""upgrade strict""#, false),
        );
        for (line, act, succeeds) in [
            ("backup a.backup", r#""backup""#, true),
            ("backup b.backup --snapshot", r#""backup""#, true),
            ("backup --scheduled", r#""scheduled""#, true),
            upgrade,
            ("accept-clock --yes", r#""accept-clock""#, false),
            ("log-level off", r#""log-level""#, !is_embedder),
            ("transfer n0", r#""transfer""#, true),
            ("member remove nobody", r#""member remove""#, false),
        ] {
            let before = lines_of(act).len();
            site.ends(line, i32::from(!succeeds), "");
            let [begun, ended] = &lines_of(act)[before..] else { panic!("{line}: {}", read()) };
            assert!(begun.contains("begun") && begun.contains("uid"), "{begun}");
            assert!(ended.contains(if succeeds { "done" } else { "failed: " }), "{ended}");
        }
    });
}

#[test]
fn a_task_that_panics_is_reported_and_an_act_outlasts_a_log_that_panics() {
    with_all(|site| {
        let _node = site.start(0, panicking_log::command(site));
        site.comes_to("status", 0, "backup: the task has ended");
        site.ends("status --json", 0, panicking_log::PANIC);
        site.ends("backup --scheduled", 1, panicking_log::PANIC);

        site.ends("health", 0, "");
        site.ends("backup a.backup", 0, "a.backup");
    });
}

#[test]
fn a_node_outlasts_the_reader_of_its_log() {
    with_all(|site| {
        let mut serve = site.command(&format!("serve {} --backup-dir backups", site.alone(0, 1)));
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let mut node = Child(serve.stdout(Stdio::null()).stderr(writer).spawn().unwrap());

        let health = || site.command("health").output().unwrap().status.success();
        eventually("readiness", || {
            assert_eq!(node.try_wait().unwrap(), None);
            health().then_some(())
        });
        site.ends("backup --scheduled", 0, "Wrote");
        site.ends("transfer n0", 0, "");
        assert!(!site.ends("status", 0, "").contains("has ended"));

        node.signal("INT");
        assert_eq!(node.wait_for_exit().code(), Some(0));
    });
}

#[test]
fn without_a_quorum_the_missing_voters_and_the_next_step_are_named() {
    with_all(|site| {
        let [_survivor, one, other] = [0, 1, 2].map(|nth| site.serve(nth, &site.flags(nth, 3)));
        site.comes_to("status", 0, "3, all answer");
        drop(one);
        let status = site.command("status").output().unwrap();
        assert!(!String::from_utf8_lossy(&status.stdout).contains("Missing voters"));

        drop(other);
        let command = match site.kind {
            Kind::Manager => "`telegraph-manager recover`",
            Kind::Host => "`seats recover`",
            Kind::Embedder => "`own_main cluster recover`",
        };
        for (line, code) in
            [("status".into(), 3), (format!("doctor --all {}", site.flags(0, 3)), 1)]
        {
            let said = site.ends(&line, code, "Missing voters: n1, n2. If they are only cut off");
            assert!(said.contains(command) && said.contains("#too-few-managers"), "{said}");
        }
    });
}

#[test]
fn a_value_that_suits_one_program_suits_all() {
    with_all(|site| {
        site.ends("certs renew --host a.example,b.example", 0, "new");
        site.ends("certs init --if-missing", 0, "fingerprint");
        // Values are checked before the help is printed.
        site.ends("serve --raft-listen 127.0.0.1 --discovery-scan 127.0.0.0/30 --help", 0, "");

        let _node = site.serve(0, &format!("{} --max-round-trip 5s", site.alone(0, 1)));
        site.comes_to("health --live", 0, "");
    });
}

#[test]
fn the_file_may_name_the_discovery_hosts_in_the_singular_or_the_plural() {
    with_both(|site| {
        for key in ["discovery-host", "discovery-hosts"] {
            fs::write(site.path("node.toml"), format!("{key} = ['{}']", site.raft[1])).unwrap();
            let mut doctor =
                site.command(&format!("doctor --all {} --config node.toml", site.alone(0, 3)));
            let said = shown(&doctor.output().unwrap());
            assert!(said.contains(&site.raft[1]), "{key}: {said}");
        }
    });
}

#[test]
fn a_mistake_in_the_file_stops_only_the_commands_that_depend_on_it() {
    with_both(|site| {
        fs::write(site.path("node.toml"), "name = 'n0'\nbackup-recipient = 'age1'").unwrap();
        site.ends("status --config node.toml", 69, "Start it");
        site.ends("backup a.backup --config node.toml", 2, "`backup-recipients`");
        site.ends("doctor --config node.toml", 2, "`backup-recipients`");
    });
}

#[test]
fn status_shows_the_disk_and_the_certificate_and_can_watch() {
    with_all(|site| {
        let _node = site.serve(0, &site.alone(0, 1));
        site.comes_to("status", 0, " days ");
        let member = &site.objects("status")[0]["members"][0];
        assert_eq!(member["applied"], member["status"]["applied_index"], "{member}");
        assert!(member["status"]["free_bytes"].as_u64() > Some(0), "{member}");
        assert!(member["status"]["mean_sync_us"].is_u64(), "{member}");

        let watching = site.start(1, site.command("status --watch"));
        eventually("a second look", || watching.log().matches("CERTIFICATE").nth(1).map(drop));

        let shown = watching.log().split_whitespace().collect::<Vec<_>>().join(" ");
        let released = ["NODE ROLE APPLIED BEHIND VERSION", "MANAGER ROLE BEHIND VERSION FREE"];
        assert!(released.iter().any(|columns| shown.contains(columns)), "{shown}");
    });
}
