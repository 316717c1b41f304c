//! A password that is changed on another device, in each way and with the host in each state, and
//! one that is changed in a page after another device has had it.

use std::fs;
use std::net::Ipv4Addr;

use serde_json::{Value, json};
use telegraph_service::testing::text;
use telegraph_system_tests::remote::Host;
use telegraph_system_tests::site::{Site, password};
use telegraph_test_support::comes_true;

use super::http::{Caller, URL};
use super::limits::set;
use super::people::found;

struct Story<'a> {
    host: Host<'a>,
    phone: Caller,
    /// Command that changes the password on the laptop.
    command: &'a [&'a str],
    code: Value,
    old: String,
    new: String,
}

#[test]
fn a_host_follows_a_new_password_and_a_new_key() {
    let site = Site::at(Ipv4Addr::LOCALHOST, 1, &[]);
    let mut story = Story::begin(&site, &["recover", "alice", "--keep-key"], "--timeout=120");
    story.waiting();
    story.left_behind_by_its_own_change();
    super::theft::a_new_key_revokes_the_browsers(&mut story.host, &story.phone, &story.code);
}

#[test]
fn both_pages_take_a_new_key_with_the_password_if_another_device_has_had_the_old_one() {
    let site = Site::at(Ipv4Addr::LOCALHOST, 1, &[]);
    site.system.write_password("alice");
    let code = site.ok("alice", &["register", "alice"])["recovery_code"].take();
    let borrow_laptop = |secret: &str| {
        for profile in ["laptop", "alice"] {
            fs::write(site.system.password_file(profile), secret).unwrap();
            site.ok(profile, &["login", "alice"]);
        }
    };
    let change = |page: &Caller, old: &str, new: &str, code: &str| {
        let form = |code: &str| json!({ "old": old, "new": new, "code": code, "keep_key": false });
        assert_eq!(page.post("/api/password", &form("")).1["code"], "error-key-shared");
        assert_eq!(page.post("/api/password", &form("ABCD")).1["code"], "error-recovery-code");
        assert_eq!(page.post("/api/password", &form(code)), (200, Value::Null));
    };
    let confirm_code = |page: &Caller| {
        let code = found(r#"id="code"[^>]*>([^<]+)"#, &page.text("/api/root", &json!({})));
        assert_eq!(page.post("/api/confirm-code", &json!({ "group": code })).0, 200);
        assert!(page.text("/api/list", &json!({})).contains("You have a new key"));
        code
    };

    let first = password("alice");
    let second = "a second password";
    let third = "a third password";
    borrow_laptop(&first);
    let mut host = Host::start_with(&site, URL, &["--push-services=off", "--timeout=120"]);
    let local = Caller::local(&host);
    assert_eq!(local.post("/api/enter", &json!({ "way": "unlock", "password": first })).0, 200);
    change(&local, &first, second, code.as_str().unwrap());
    let code = confirm_code(&local);

    host.program.kill();
    borrow_laptop(second);
    host.restart();
    let phone = Caller::with_link(&host, "phone").enter(&json!({ "password": second }));
    let stolen = Caller::with_link(&host, "stolen");
    change(&phone, second, third, &code);
    assert_eq!(stolen.status("GET /api/link"), 401);
    assert_ne!(confirm_code(&phone.enter(&json!({ "password": third }))), code);
}

#[test]
#[ignore = "waits for timeouts: faces.sh"]
fn only_the_new_password_unlocks_after_passwd() {
    in_each_state(&["passwd", "--keep-key"]);
}

#[test]
#[ignore = "waits for timeouts: faces.sh"]
fn only_the_new_password_unlocks_after_a_recovery() {
    in_each_state(&["recover", "alice", "--keep-key"]);
}

#[test]
#[ignore = "waits for timeouts: faces.sh"]
fn only_the_new_password_unlocks_after_a_change_of_key() {
    in_each_state(&["recover", "alice", "--new-key"]);
}

fn in_each_state(command: &[&str]) {
    let site = Site::at(Ipv4Addr::LOCALHOST, 1, &[]);
    let mut story = Story::begin(&site, command, "--timeout=8");
    story.online();
    story.waiting();
    story.waiting_and_then_cut_off();
    story.online_and_cut_off();
}

impl<'a> Story<'a> {
    fn begin(site: &'a Site, command: &'a [&'a str], timeout: &str) -> Self {
        site.system.write_password("alice");
        let code = site.ok("alice", &["register", "alice"])["recovery_code"].take();
        let host = Host::start_with(site, URL, &["--push-services=off", timeout]);
        let phone = Caller::pair(&host, "phone");
        Self { host, phone, command, code, old: String::new(), new: password("alice") }
    }

    fn online(&mut self) {
        self.change();
        self.old_password_counts();
        assert_eq!(self.phone.status("GET /api/list"), 423);
        self.new_password_unlocks();
    }

    fn waiting(&mut self) {
        self.restart();
        self.change();
        self.new_password_unlocks();
        self.old_password_counts();
    }

    /// A restored copy has the old vault and a live session, as after a lost answer under 0.1.2.
    fn left_behind_by_its_own_change(&mut self) {
        let file = self.host.site.system.profile("alice").join("vault.json");
        let vault = fs::read(&file).unwrap();
        self.old = std::mem::replace(&mut self.new, password("alice"));
        let change = json!({ "old": self.old, "new": self.new, "keep_key": true });
        assert_eq!(self.phone.post("/api/password", &change).0, 200);
        self.restart();
        fs::write(file, vault).unwrap();

        // On a busy machine, the host may not wait for the manager's answer.
        assert!(comes_true(
            || self.phone.try_password(&self.old).1["code"] == "error-wrong-password"
        ));
        self.new_password_unlocks();
        self.old_password_counts();
    }

    /// The host remembers that the old password was refused.
    fn waiting_and_then_cut_off(&mut self) {
        self.restart();
        self.change();
        self.old_password_counts();
        self.signal_manager("STOP");
        self.restart();
        self.is_throttled_but_not_revoked(&self.old);
        self.is_throttled_but_not_revoked(&self.new);
        self.signal_manager("CONT");
        self.new_password_unlocks();
    }

    /// The host cannot know of the change until its server is back.
    fn online_and_cut_off(&mut self) {
        self.host.program.signal("STOP");
        self.change();
        self.signal_manager("STOP");
        self.host.program.signal("CONT");
        self.is_throttled_but_not_revoked(&self.new);
        let open = self.phone.enter(&json!({ "password": self.old }));
        let another = json!({ "browser": "another", "password": self.old });
        assert_eq!(open.post("/api/pair-browser", &another).1["code"], "error-unchecked");
        self.signal_manager("CONT");
        assert!(comes_true(|| open.status("GET /api/list") == 423));
        self.old_password_counts();
        self.new_password_unlocks();
    }

    fn change(&mut self) {
        let site = self.host.site;
        self.old = self.new.clone();
        self.new.push('+');
        fs::write(site.system.password_file("laptop"), &self.old).unwrap();
        let new = site.file("new", self.new.as_bytes());
        let command = [self.command, &["--new-password-file", text(&new)]].concat();
        if self.command[0] == "passwd" {
            site.ok("laptop", &["login", "alice"]);
            site.ok("laptop", &command);
        } else {
            let code = site.file("code", self.code.as_str().unwrap().as_bytes());
            let command = [&command[..], &["--code-file", text(&code)]].concat();
            self.code = site.ok("laptop", &command)["recovery_code"].take();
        }
    }

    fn old_password_counts(&self) {
        let before = self.failures();
        assert_eq!(self.phone.try_password(&self.old).1["code"], "error-wrong-password");
        assert_eq!(self.failures(), before + 1);
    }

    fn new_password_unlocks(&mut self) {
        self.phone = self.phone.enter(&json!({ "password": self.new }));
        assert_eq!(self.phone.status("GET /api/list"), 200);
    }

    fn is_throttled_but_not_revoked(&self, password: &str) {
        let skip_wait = || set(&self.host, "phone", "last_attempt_unix_ms", 0);
        set(&self.host, "phone", "failed_attempts", 19);
        set(&self.host, "phone", "unchecked_attempts", 4);
        skip_wait();
        assert_eq!(self.phone.try_password(password).1["code"], "error-unchecked");
        assert_eq!(self.failures(), 19);
        set(&self.host, "phone", "failed_attempts", 0);
        assert_eq!(self.phone.try_password(password).1["code"], "error-browser-wait");
        skip_wait();
    }

    fn failures(&self) -> u64 {
        let list = self.host.site.ok("alice", &["browsers"]);
        list["browsers"][0]["failed_attempts"].as_u64().unwrap()
    }

    fn restart(&mut self) {
        self.host.program.kill();
        self.host.restart();
    }

    fn signal_manager(&self, name: &str) {
        self.host.site.system.managers[0].signal(name);
    }
}
