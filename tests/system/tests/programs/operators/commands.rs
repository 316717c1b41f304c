//! Both programs answer alike, ask alike, and say what they did.

use telegraph_test_support::{Terminal, clean_command, eventually, shown};

use crate::operators::site::{Kind, with_both};

#[test]
fn the_common_commands_answer_alike() {
    with_both(|site| {
        let flags = site.flags(0, 1);
        let standby_flags = format!("{} --never-votes true", site.flags(1, 1));
        let doctor = format!("doctor --all {standby_flags}");
        site.ends(&doctor, 0, "does not run");
        let mut standby = site.serve(1, &standby_flags);
        site.comes_to(&doctor, 1, "it never votes");
        let first = site.serve(0, &flags);
        site.write("https", "alice");
        site.comes_to(&doctor, 0, "ok     leader");
        site.comes_to("status", 0, "round trips take");
        site.comes_to("member promote n1", 1, "is set never to vote");
        for (line, code, words) in [
            ("health", 0, ""),
            ("health --json", 0, r#""ready":true"#),
            ("status --json", 0, "]distance round trips"),
            (&format!("{doctor} --json"), 0, r#""check":"distance""#),
            ("member list", 0, "voters: 1, all answer"),
            ("member list --json", 0, r#""votes":false"#),
            ("member remove nobody", 1, "no member"),
            ("member remove n1 --timeout soon", 2, "15s"),
            ("member remove n1 --dry-run", 0, "Nothing was changed"),
            ("member can-restart n1", 0, "yes"),
            ("transfer n0", 0, "n0 leads"),
            ("log-level loud", 1, "not a log filter"),
            ("log-level raft_core=debug", 0, "warn,raft_core=debug"),
            ("log-level --json", 0, r#"{"filter":"warn,raft_core=debug"}"#),
            ("log-level default", 0, "info"),
            ("log-level --data-dir nowhere", 69, "nowhere"),
            ("accept-clock --yes", 1, "no clock jump"),
            ("backups certs", 66, "no backup was found"),
            ("backup a.backup --limit 1G --json", 0, "backup_id"),
            ("backup a.backup", 1, "exists already"),
            ("backup a.copy", 0, "finds only names"),
            ("backups a.backup", 0, "intact"),
            ("backups certs/ca.pem", 1, "UNUSABLE"),
            (&format!("restore certs {flags}"), 1, "no backup of a history was found"),
            (&format!("restore a.backup {}", site.flags(2, 1)), 1, "nothing was restored"),
            (&format!("recover {flags} --accept-loss"), 1, "are running at"),
            (&format!("serve {flags} --wait-for-restore"), 2, "needs --backup-dir"),
            ("log-level debug", 0, "debug"),
            ("member remove n1", 0, "n1 is removed"),
        ] {
            site.ends(line, code, words);
        }
        eventually("a line of the new level", || first.log().find("DEBUG"));
        assert_eq!(standby.wait_for_exit().code(), Some(4));
        site.ends(&doctor, 1, "has removed this");

        let rival = site.serve(2, &site.alone(2, 1));
        site.comes_to(&format!("doctor --all {flags}"), 1, "WRONG  rival");
        drop([first, rival]);
        for (line, code, words) in [
            ("status", 69, "Start it"),
            ("backup b.backup --before T1-I999", 1, "no entry T1-I999"),
            (&format!("recover {flags}"), 1, "Nothing was changed"),
            (&format!("recover {flags} --accept-loss"), 0, "Created the new cluster"),
            ("certs renew --dir certs", 0, "new"),
            ("certs rotate --dir certs", 0, "Step 1 of 3"),
            ("certs rotate --dir certs", 0, "must have loaded step 1"),
            ("certs rotate --dir certs", 0, "must have loaded step 2"),
        ] {
            site.ends(line, code, words);
        }
    });
}

#[test]
fn a_damaged_log_is_reported_with_its_remedy_but_a_torn_tail_is_not() {
    with_both(|site| {
        let flags = site.alone(0, 1);
        let doctor = format!("doctor --all {flags}");
        let node = site.serve(0, &flags);
        site.write("https", "alice");
        drop(node);
        let segment = site.path("n0/log/0000000000000001.wal");
        let mut bytes = std::fs::read(&segment).unwrap();
        bytes.extend(b"torn");
        std::fs::write(&segment, &bytes).unwrap();
        site.comes_to(&doctor, 0, "it is intact");

        // This is in the first membership, which later writes follow.
        let address = site.raft[0].as_bytes();
        let offset = bytes.windows(address.len()).position(|it| it == address).unwrap();
        bytes[offset] ^= 1;
        std::fs::write(&segment, &bytes).unwrap();
        assert!(site.ends(&doctor, 1, "WRONG  log").contains("data directory aside"));
        site.ends(&format!("serve {flags}"), 1, "data directory aside");
    });
}

#[test]
fn a_script_that_has_inherited_a_terminal_is_asked_nothing() {
    with_both(|site| {
        // No node runs, so a command that goes ahead ends with 69.
        let common = [
            ("member remove n1", 69),
            ("member replace n1 n2", 69),
            ("accept-clock", 1),
            ("accept-clock --yes", 69),
            ("certs rotate --dir certs", 0),
        ];
        let of_manager = [
            ("upgrade finish", 69),
            ("account delete alice", 2),
            ("account delete alice --yes", 69),
        ];
        let own: &[_] =
            site.either(&of_manager[..], &[("token revoke a --older --tokens tokens", 0)]);
        if site.kind == Kind::Host {
            site.ends("token add a --tokens tokens", 0, "");
        }
        for &(line, code) in common.iter().chain(own) {
            assert_ne!(site.ends(line, code, ""), "", "{line}");
            assert_eq!(Terminal::start(&site.command(line)).ends(), Some(code), "{line}");
        }
        // Each of the two calls has taken a step.
        site.ends("certs rotate --dir certs", 0, "Step 3 of 3");
    });
}

#[test]
fn the_variables_for_discovery_and_backups_are_read_alike() {
    with_both(|site| {
        let doctor = format!("doctor --all {}", site.alone(0, 3));
        for (line, name, value) in [
            (&*doctor, "DISCOVERY_HOST", &*site.raft[1]),
            (&doctor, "DISCOVERY_HOSTS", &site.raft[1]),
            ("backups", "BACKUP_DIR", "certs"),
        ] {
            let said = shown(&site.command(line).env(site.variable(name), value).output().unwrap());
            assert!(said.contains(value) && !said.contains("ignoring"), "{name}: {said}");
        }
    });
}

#[test]
#[ignore = "needs faketime: .ci/run tool-tests"]
fn a_gap_in_log_time_is_shown_and_its_acceptance_is_reported() {
    with_both(|site| {
        let flags = site.alone(0, 1);
        let mut node = site.serve(0, &flags);
        site.write("https", "alice");
        node.terminate();

        // A small gap closes by itself, but an operator must allow for it in a moment.
        let mut node = site.serve_with_clock("-200", &flags);
        site.comes_to("status", 0, "--before and --until take log time");
        assert!(!site.ends("status", 0, "").contains("n0  log-time:"));
        node.terminate();

        let _node = site.serve_with_clock("+200d", &flags);
        site.comes_to("status", 0, "accept-clock");
        site.ends(&format!("doctor --all {flags}"), 0, "look   log-time");
        assert_eq!(site.objects("accept-clock --yes")[0]["accepted"], true);
        assert!(!site.ends("status", 0, "").contains("accept-clock"));
    });
}

#[test]
#[ignore = "needs curl: .ci/run tool-tests"]
fn curl_sees_a_refusal_that_precedes_its_body() {
    with_both(|site| {
        let _node = site.serve(0, &site.alone(0, 1));
        site.comes_to("health", 0, "");
        std::fs::write(site.path("body"), vec![b' '; 2 << 20]).unwrap();
        let route = site.either("login", "v1/commands");
        for (route, status) in [(route, "413"), ("nowhere", "404")].repeat(5) {
            let mut curl = clean_command("curl");
            curl.args(
                "-qsS --http2 --cacert certs/ca.pem -w %{http_code} -o out --json @body".split(' '),
            );
            curl.arg(format!("https://{}/{route}", site.rest[0])).current_dir(site.path(""));
            let output = curl.output().unwrap();
            assert!(
                output.status.success() && output.stdout == status.as_bytes(),
                "{}",
                shown(&output)
            );
        }
    });
}
