//! Rosters as an operator makes them, and drafts that the authority refuses.

use std::fs;
use std::process::{Output, Stdio};

use ed25519_dalek::SigningKey;
use serde_json::{Value, json};
use telegraph_proto::roster::Roster;
use telegraph_service::testing::{STRANGERS, retry_command};
use telegraph_test_support::{PATIENCE, wait_until};

use super::fleet::{Fleet, address};
use super::{Development, output, program, text};

/// Runs a command in the fleet's directory.
fn attempt(fleet: &Fleet, command: &str, input: &[u8]) -> Output {
    fs::write(fleet.path("input"), input).unwrap();
    let input = Stdio::from(fs::File::open(fleet.path("input")).unwrap());
    let mut command = program(&Vec::from_iter(command.split_whitespace()));
    command.current_dir(fleet.path("")).stdin(input).output().unwrap()
}

fn run(fleet: &Fleet, command: &str, input: &[u8]) -> Result<String, String> {
    result_of(&attempt(fleet, command, input))
}

/// Returns the output of a command, or its error.
fn result_of(ended: &Output) -> Result<String, String> {
    assert!(matches!(ended.status.code(), Some(0 | 1)), "{ended:?}");
    if ended.status.success() { Ok(text(&ended.stdout)) } else { Err(text(&ended.stderr)) }
}

#[track_caller]
fn assert_refused(result: Result<String, String>, words: &str) {
    assert!(result.as_ref().is_err_and(|it| it.contains(words)), "{words}: {result:?}");
}

/// Returns a draft in which each letter stands for a manager.
fn draft(instance: u8, voters: &str, author: char) -> String {
    let key = |it: char| hex::encode(SigningKey::from_bytes(&[it as u8; 32]).verifying_key());
    let mut draft = format!("cluster {:032}\ninstance {instance:032}\nversion 1\nstrict off\n", 1);
    draft.extend(voters.chars().map(|it| format!("manager {} {it}\n", key(it))));
    format!("{draft}author {}\n", key(author))
}

fn roster(pem: &str) -> Roster {
    Roster::from_pem(pem.as_bytes()).unwrap().unwrap()
}

#[test]
fn a_replaced_manager_is_noticed_and_one_command_mends_the_roster() {
    let (mut fleet, hosts) = (Fleet::new(), [221, 222, 223]);
    let ca = fs::read_to_string(fleet.path("certs/ca.pem")).unwrap();
    hosts.iter().for_each(|host| fleet.start_from_file(*host, hosts));
    let renew = "roster renew --dir certs --data-dir manager-1 --wait 5m --clients-ca clients.pem";
    let unattended = format!("{renew} --unattended --compare manager-2 manager-3");
    let first = run(&fleet, &format!("{unattended} --strict on"), b"").unwrap();
    assert_eq!(run(&fleet, &unattended, b"").unwrap(), first);
    let (_, status) = fleet.says(222, "status", "3 of its 3 managers confirm");
    let keys = first.lines().filter_map(|it| it.strip_prefix("manager   "));
    assert_eq!(keys.filter(|it| status.contains(it)).count(), 3, "{first}{status}");

    fleet.kill(223);
    fs::remove_dir_all(fleet.path("manager-3")).unwrap();
    fleet.start_from_file(223, hosts);
    for command in ["status", "doctor"] {
        let words = "2 of 3 voters are among the roster's 3 managers, and 2 must sign: \
                     run `telegraph-manager roster";
        wait_until("success", PATIENCE, || fleet.says(221, command, words).0 == Some(0));
    }
    assert_refused(run(&fleet, &format!("{renew} --unattended"), b""), "too few managers vouch");
    assert!(run(&fleet, renew, b"").unwrap().contains("strict    on"));
    fleet.says(221, "doctor --all", "ok     roster       3 of its 3");
    let (_, status) = fleet.says(223, "status --json", "\"confirming\":3");
    let status: Value = serde_json::from_str(&status).unwrap();
    assert_eq!(status["roster"], json!({ "managers": 3, "confirming": 3, "needed": 2 }));
    let key = status["managers"][2]["status"]["signing_key"].as_str().unwrap();
    let copy = fs::read_to_string(fleet.path("clients.pem")).unwrap();
    assert!(copy.starts_with(&ca) && roster(&copy).lists(&hex::decode(key).unwrap()));
    assert_eq!(fs::read_to_string(fleet.path("certs/ca.pem")).unwrap(), ca);

    fleet.kill(222);
    fleet.kill(223);
    let (_, status) = fleet.says(221, "status", "too few: no quorum");
    assert!(!status.contains("wait some seconds"), "{status}");
    assert!(status.contains("follow docs/operating/runbook.md"), "{status}");
}

#[test]
fn an_authority_only_for_rosters_signs_through_pipes() {
    let mut fleet = Fleet::new();
    fs::remove_file(fleet.path("certs/ca.key")).unwrap();
    run(&fleet, "certs init --dir own", b"").unwrap();
    let both = ["certs/ca.pem", "own/ca.pem"].map(|it| fs::read(fleet.path(it)).unwrap());
    fs::write(fleet.path("certs/ca.pem"), both.concat()).unwrap();
    let own = address(224);
    fleet.serve("data", 224, &["--name=alone", "--bootstrap-expect=1", "--advertise", &own]);
    wait_until("the request for a roster", PATIENCE, || {
        let status = output(&["status", "--data-dir", &fleet.path("data")]);
        status.status.success() && text(&status.stdout).contains("roster renew")
    });
    let ask =
        |command, input: &str| run(&fleet, &format!("{command} --data-dir data"), input.as_bytes());
    let succeed = |command: &str, input: &str| {
        let line = format!("{command} --data-dir data");
        result_of(&retry_command(&STRANGERS, || attempt(&fleet, &line, input.as_bytes()))).unwrap()
    };
    assert_refused(ask("roster show", ""), "there is no roster");
    assert_eq!(succeed("upgrade finish", ""), succeed("upgrade finish", ""));

    let draft = succeed("roster draft", "");
    let saved = format!("\u{feff}{}", draft.replace('\n', "\r\n"));
    let saved = Vec::from_iter(saved.encode_utf16().flat_map(u16::to_le_bytes));
    let sign = || run(&fleet, "roster sign --dir certs --ca-key own/ca.key", &saved).unwrap();
    let (older, newer) = (sign(), sign());
    succeed("roster set", &newer);
    let shown: Value = serde_json::from_str(&succeed("roster show --json", "")).unwrap();
    assert_eq!(shown["version"], roster(&newer).body().version);
    assert_eq!(shown["authorities"].as_array().unwrap().len(), 2);

    run(&fleet, "certs init --dir other", b"").unwrap();
    let untrusted = run(&fleet, "roster sign --dir other", &saved).unwrap();
    for (input, why) in [(older, "newer"), (untrusted, "does not trust"), (draft, "no roster")] {
        assert_refused(ask("roster set", &input), why);
    }
}

#[test]
fn drafts_are_judged_by_the_last_roster_and_by_their_authors() {
    let fleet = Fleet::new();
    let last = run(&fleet, "roster sign --dir certs --strict on", draft(1, "abc", 'a').as_bytes());
    let (last, record) = (last.unwrap(), fleet.path("certs/ca.key.roster"));
    for (instance, voters, authors, flag, is_signed) in [
        (1, "abx", "a", "", true),
        (1, "abcxy", "a", "", true),
        (1, "axy", "a", "", false),
        (1, "abcxyz", "a", "", false),
        (1, "a", "a", "", false),
        (2, "abc", "a", "", false),
        (2, "xyz", "x", "--force", true),
        (2, "xyz", "xyz", "--unattended", true),
        (1, "abc", "a", "--unattended", true),
        (1, "abx", "abx", "--unattended", true),
        (1, "abx", "abc", "--unattended", false),
        (1, "abx", "xbc", "--unattended", false),
        (1, "ab", "a", "--unattended", false),
        (2, "x", "x", "--unattended", false),
    ] {
        fs::write(&record, &last).unwrap();
        let mut command = format!("roster sign --dir certs {flag}");
        for author in authors.chars() {
            fs::write(fleet.path(&author.to_string()), draft(instance, voters, author)).unwrap();
            command.extend([' ', author]);
        }
        let signed = run(&fleet, &command, b"");
        assert_eq!(signed.is_ok(), is_signed, "{voters}, {command}: {signed:?}");
        let recorded = fs::read_to_string(&record).unwrap();
        assert_eq!(&recorded, signed.as_ref().unwrap_or(&last));
        assert!(roster(&recorded).body().is_strict);
    }
    let right = draft(1, "abc", 'a');
    for (more, input, why) in [
        ("- x", right.clone(), "different voters"),
        ("--clients-ca certs/ca.pem", right.clone(), "not overwritten"),
        ("--clients-ca certs/ca.key", right.clone(), "not overwritten"),
        ("", right.repeat(2), "line 16"),
        ("", right.replace("version 1", "version 99999999999"), "in the future"),
        ("", String::new(), "empty"),
    ] {
        let command = format!("roster sign --dir certs {more}");
        assert_refused(run(&fleet, &command, input.as_bytes()), why);
    }
}

#[test]
fn a_rotation_keeps_the_old_key_until_a_roster_names_the_new_authority() {
    let (fleet, draft) = (Fleet::new(), draft(1, "a", 'a'));
    let sign = || run(&fleet, "roster sign --dir certs --unattended", draft.as_bytes()).unwrap();
    let rotate = || run(&fleet, "certs rotate --dir certs", b"");
    let first = roster(&sign());
    assert!(rotate().unwrap().contains("roster renew"));
    assert_refused(rotate(), "clients would be shut out");
    let second = roster(&sign());
    assert!(rotate().unwrap().starts_with("Step 2"));
    assert!(rotate().unwrap().contains("roster renew"));
    let third = roster(&sign());
    assert!(second.is_signed_by(&first.body().authorities));
    assert!(third.is_signed_by(&second.body().authorities));
    assert!(!first.is_signed_by(&third.body().authorities));
}

#[test]
fn each_step_of_a_rotation_warns_that_all_managers_need_the_one_before() {
    let fleet = Fleet::new();
    let rotate = || run(&fleet, "certs rotate --dir certs", b"").unwrap();
    assert!(rotate().contains("once every manager has loaded it"));
    for before in [1, 2] {
        let said = rotate();
        assert!(said.contains(&format!("every manager must have loaded step {before}")), "{said}");
    }
}

#[test]
fn a_development_manager_signs_its_own_roster() {
    let development = Development::start(&[]);
    let status = || output(&["status", "--data-dir", development.data.to_str().unwrap()]);
    wait_until("a roster", PATIENCE, || {
        text(&status().stdout).contains("1 of its 1 managers confirm")
    });
}
