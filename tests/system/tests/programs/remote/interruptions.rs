//! Joining, pairing, and changes of password and key, each interrupted at one step after another.
//! The browser never gets the first answer, and its repetition has to succeed.

use std::collections::BTreeSet;
use std::io::Read;
use std::net::Ipv4Addr;
use std::os::unix::fs::DirEntryExt;
use std::{fs, thread};

use serde_json::{Value, json};
use telegraph_system_tests::remote::Host;
use telegraph_system_tests::site::{Site, password, patience};
use telegraph_test_support::{comes_true, eventually, poll, shown, wait_until};

use super::http::{Caller, URL};
use super::line::Line;
use super::people::found;
use super::theft::change_key;

#[derive(Debug, Clone, Copy, PartialEq)]
enum Fault {
    /// The host's line fails at an answer of the manager, until the host gives up.
    Cut,
    KillAtAnswer,
    /// The profile is polled, so a busy machine may skip some of these steps.
    KillAtWrite,
}

struct Trial<'a> {
    host: Host<'a>,
    line: Line,
    fault: Fault,
    step: i64,
    /// Whether the last request has ended before its fault was due.
    is_beyond_end: bool,
}

#[test]
#[ignore = "waits for timeouts: faces.sh"]
fn joining_can_be_repeated_and_keeps_the_recovery_code() {
    let site = Site::at(Ipv4Addr::LOCALHOST, 1, &["bob"]);
    Trial::start(&site).at_each_step(|trial, username| {
        trial.host.program.kill();
        fs::remove_dir_all(site.system.profile("alice")).unwrap();
        trial.host.restart();
        let link = Caller::opening(&trial.host, &trial.host.enrolment_link());
        let form = json!({ "username": username, "password": password("alice") });
        trial.interrupt(&link, "unlock", &form);

        confirm_code(&enter(&link, &form));
        assert_eq!(link.status("GET /api/link"), 401);
    });
}

#[test]
#[ignore = "waits for timeouts: faces.sh"]
fn pairing_can_be_repeated_and_leaves_one_browser() {
    let site = Site::at(Ipv4Addr::LOCALHOST, 1, &["alice"]);
    Trial::start(&site).at_each_step(|trial, name| {
        let link = Caller::with_link(&trial.host, name);
        let form = json!({ "password": password("alice") });
        trial.interrupt(&link, "unlock", &form);

        assert_eq!([&enter(&link, &form), &link].map(|it| it.status("GET /api/link")), [200, 401]);
        assert_eq!(site.ok("alice", &["browsers"])["browsers"].as_array().unwrap().len(), 1);
        site.ok("alice", &["browsers", "revoke", name]);
    });
}

#[test]
#[ignore = "waits for timeouts: faces.sh"]
fn a_change_of_the_password_takes_effect_everywhere_or_can_be_repeated() {
    let site = Site::at(Ipv4Addr::LOCALHOST, 1, &["alice"]);
    let trial = Trial::start(&site);
    let phone = Caller::pair(&trial.host, "phone");
    let mut old = password("alice");
    let mut unanswered = 0;
    trial.at_each_step(|trial, name| {
        let new = password(name);
        let form = json!({ "old": old, "new": new });
        trial.interrupt(&enter(&phone, &json!({ "password": old })), "password", &form);

        // The manager may apply the first request late, and then refuses the repetition.
        let mut is_repeated = false;
        wait_until("the old password is refused", patience(), || {
            let (status, answer) = insist(&phone, "unlock", &json!({ "password": old }));
            is_repeated |=
                status == 200 && phone.admitted(&answer).post("/api/password", &form).0 == 200;
            answer["code"] == "error-wrong-password"
        });
        unanswered += u32::from(!is_repeated && !trial.is_beyond_end);
        enter(&phone, &json!({ "password": new }));
        old = new;
    });
    assert!(unanswered > 0, "no fault has hit the answer to the change itself");
}

#[test]
#[ignore = "waits for timeouts: faces.sh"]
fn a_change_whose_answer_is_lost_is_finished_by_the_next_command_or_heartbeat() {
    let site = Site::at(Ipv4Addr::LOCALHOST, 1, &["alice"]);
    let mut host = Host::start(&site, URL);
    let phone = Caller::pair(&host, "phone");
    let [vault, change] =
        ["vault.json", "password-change.json"].map(|it| site.system.profile("alice").join(it));
    let before = fs::read(&vault).unwrap();
    let form = json!({ "old": password("alice"), "new": "another password" });
    assert_eq!(phone.post("/api/password", &form).0, 200);
    assert!(!change.exists());

    // These are the files from just before the answer. They also pin the format of the record.
    host.program.kill();
    let after: Value = fs::read_to_string(&vault).unwrap().parse().unwrap();
    let lose_answer = || {
        fs::write(&change, json!({ "begun_unix_ms": 1, "vault": after }).to_string()).unwrap();
        fs::write(&vault, &before).unwrap();
    };
    lose_answer();
    let with_old_password = || shown(&site.system.command("alice", &["contacts"]));
    assert!(comes_true(|| with_old_password().contains("error-wrong-password")));

    lose_answer();
    site.system.managers[0].signal("STOP");
    host.restart();
    let phone = phone.unlock();
    site.system.managers[0].signal("CONT");

    assert!(comes_true(|| phone.status("GET /api/list") == 423 && !change.exists()));
    phone.enter(&json!({ "password": "another password" }));
}

#[test]
#[ignore = "waits for timeouts: faces.sh"]
fn a_change_of_key_in_the_local_page_can_be_repeated_and_revokes_the_browsers() {
    let site = Site::at(Ipv4Addr::LOCALHOST, 1, &[]);
    Trial::start(&site).at_each_step(|trial, name| {
        let code = trial.replace_account(name);
        let stolen = Caller::with_link(&trial.host, "stolen");
        let form = json!({
            "way": "recover", "username": name, "new_key": true,
            "code": code, "password": password(name),
        });
        trial.interrupt(&Caller::local(&trial.host), "enter", &form);

        let page = Caller::local(&trial.host);
        assert_eq!(insist(&page, "enter", &form), (200, Value::Null));
        assert_eq!(stolen.status("GET /api/link"), 401);
        confirm_code(&page);
    });
}

#[test]
#[ignore = "waits for timeouts: faces.sh"]
fn the_unlock_after_a_change_of_key_can_be_repeated_and_revokes_the_other_browsers() {
    let site = Site::at(Ipv4Addr::LOCALHOST, 1, &[]);
    Trial::start(&site).at_each_step(|trial, name| {
        let code = trial.replace_account(name);
        let phone = Caller::pair(&trial.host, "phone");
        let stolen = Caller::with_link(&trial.host, "stolen");
        change_key(&trial.host, name, &code, &password(name));
        let form = json!({ "password": password(name) });
        trial.interrupt(&phone, "unlock", &form);

        assert_eq!(enter(&phone, &form).status("GET /api/list"), 200);
        assert_eq!(stolen.status("GET /api/link"), 401);
    });
}

/// Posts a form until the manager answers in time, which it may not on a busy machine.
fn insist(caller: &Caller, route: &str, form: &Value) -> (u16, Value) {
    let passing =
        ["unavailable", "unchecked", "invitation-away", "outcome-unknown", "browser-wait"];
    eventually("the manager answers", || {
        let (status, answer) = caller.post(&format!("/api/{route}"), form);
        passing.iter().all(|it| answer["code"] != format!("error-{it}")).then_some((status, answer))
    })
}

#[track_caller]
fn enter(caller: &Caller, form: &Value) -> Caller {
    let (status, answer) = insist(caller, "unlock", form);
    assert_eq!(status, 200, "{answer}");
    caller.admitted(&answer)
}

fn confirm_code(page: &Caller) {
    let code = found(r#"id="code"[^>]*>([^<]+)"#, &page.text("/api/root", &json!({})));
    assert_eq!(page.post("/api/confirm-code", &json!({ "group": code })).0, 200);
}

impl<'a> Trial<'a> {
    fn start(site: &'a Site) -> Self {
        let line = Line::to(site.system.addresses()[0].parse().unwrap());
        let proxy = format!("--proxy=http://{}", line.address);
        let host = Host::start_with(site, URL, &["--push-services=off", &proxy]);
        Self { host, line, fault: Fault::Cut, step: 0, is_beyond_end: false }
    }

    /// Runs a story with each fault at each step. It gets a name that no other run has.
    fn at_each_step(mut self, mut story: impl FnMut(&mut Self, &str)) {
        for fault in [Fault::KillAtAnswer, Fault::KillAtWrite, Fault::Cut] {
            self.fault = fault;
            if fault == Fault::Cut {
                self.host.set_timeout(4);
                self.restart();
            }
            for step in 0.. {
                self.step = step;
                let name = format!("{fault:?}-{step}").to_lowercase();
                println!("{name}");
                story(&mut self, &name);
                if self.is_beyond_end {
                    break;
                }
            }
        }
    }

    /// Posts a form, lets the fault happen, and then brings the line and the host back.
    fn interrupt(&mut self, caller: &Caller, route: &str, form: &Value) {
        if self.fault != Fault::KillAtWrite {
            self.line.cut_after(self.step);
        }
        let mut files = self.files();
        let mut writes = 0;
        let body = form.to_string();
        let mut answer = caller.send(&format!("POST /api/{route}"), body.len(), &body);
        let answered = thread::spawn(move || drop(answer.read_to_end(&mut Vec::new())));

        let is_due = poll(patience(), 1, || {
            let now = self.files();
            writes += now.difference(&files).count() as i64;
            files = now;
            let is_written = self.fault == Fault::KillAtWrite && writes > self.step;
            let is_due = is_written || self.line.is_cut();
            (is_due || answered.is_finished()).then_some(is_due)
        });
        self.is_beyond_end = !is_due.unwrap();

        if self.fault != Fault::Cut {
            self.restart();
        }
        answered.join().unwrap();
        self.line.mend();
    }

    /// Gives the host a new account, because one can change its key only 16 times. Returns the
    /// recovery code.
    fn replace_account(&mut self, username: &str) -> Value {
        let site = self.host.site;
        self.host.program.kill();
        fs::remove_dir_all(site.system.profile("alice")).unwrap();
        site.system.write_password("alice");
        let code = site.ok("alice", &["register", username])["recovery_code"].take();
        self.host.restart();
        code
    }

    fn restart(&mut self) {
        self.host.program.kill();
        // The new program is ready when it has written this file again.
        fs::remove_file(self.host.site.system.profile("alice").join("page-link")).unwrap();
        self.host.restart();
    }

    /// Returns names and inodes, which change with each write, because files are replaced whole.
    fn files(&self) -> BTreeSet<(String, u64)> {
        let profile = self.host.site.system.profile("alice");
        let folders = [profile.join("page-browsers"), profile];
        let entries = folders.into_iter().flat_map(|it| fs::read_dir(it).unwrap().flatten());
        let files = entries.map(|it| (it.file_name().into_string().unwrap(), it.ino()));
        files
            .filter(|(name, _)| {
                !name.ends_with(".unfinished-write") && !name.starts_with("key-log")
            })
            .collect()
    }
}
