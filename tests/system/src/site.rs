//! Managers, and the programs of their users.

use std::fs;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::time::Duration;

use serde_json::Value;
use telegraph_sdk::client::Client;
use telegraph_sdk::messaging::DeliveryStage;
use telegraph_sdk::options::Options;
use telegraph_sdk::password::Password;
use telegraph_sdk::trust::Trust;
use telegraph_service::testing::{CANARY_PASSWORD, Ports, Process, System, poll, shown, text};
use tempfile::TempDir;
use tokio::runtime::Runtime;
use tokio::task::JoinSet;

pub struct Site {
    pub system: System,
    pub root: TempDir,
    /// Flag with the address at which users listen.
    pub listen: &'static str,
    pub language: &'static str,
}

pub fn patience() -> Duration {
    Duration::from_secs(std::env::var("PATIENCE").map_or(120, |it| it.parse().unwrap()))
}

pub fn password(name: &str) -> String {
    format!("{CANARY_PASSWORD}-{name}")
}

/// Returns the newest link that a program has printed since its last start.
pub fn link(program: &mut Process) -> String {
    let link = poll(patience(), 50, || {
        program.assert_running();
        let printed = fs::read_to_string(&program.screen).unwrap();
        let last = printed.strip_suffix('\n')?.lines().last()?;
        last.starts_with("http").then(|| last.to_owned())
    });
    link.expect("a link is printed")
}

impl Site {
    /// Starts the managers, and registers users.
    pub fn start(names: &[&str]) -> Self {
        Self::at(Ipv4Addr::LOCALHOST, 3, names)
    }

    pub fn at(ip: Ipv4Addr, managers: usize, names: &[&str]) -> Self {
        let (root, mut ports) = (tempfile::tempdir().unwrap(), Ports::free(managers));
        ports.iter_mut().for_each(|it| it.rest.set_ip(ip.into()));
        let system = System::at(root.path(), ports);
        let mut site = Self { system, root, listen: "--listen=127.0.0.1:0", language: "en" };
        site.restart_managers(&[]);
        names.iter().for_each(|name| assert!(site.system.register(name)));
        site
    }

    /// Starts all managers anew, with further flags.
    pub fn restart_managers(&mut self, flags: &[&str]) {
        self.system.managers.drain(..).for_each(|mut it| it.kill());
        let count = self.system.addresses().len();
        for number in 1..=count {
            let mut arguments = self.system.manager_arguments(number);
            if flags.iter().any(|it| it.starts_with("--registration")) {
                arguments.retain(|it| !it.starts_with("--registration"));
            }
            arguments.extend(flags.iter().map(ToString::to_string));
            let manager = self.launch("telegraph-manager", &format!("manager-{number}"), arguments);
            self.system.managers.push(manager);
        }
        (0..count).for_each(|it| self.system.await_manager(it));
    }

    /// Starts with alice and bob, who have accepted each other.
    pub fn with_contacts() -> Self {
        let site = Self::start(&["alice", "bob"]);
        site.ok("alice", &["accept", "bob"]);
        site.ok("bob", &["accept", "alice"]);
        site
    }

    /// Runs a story of alice and bob in each language.
    pub fn in_both_languages(story: impl Fn(&Self)) {
        for language in ["en", "es"] {
            let site = Self { language, ..Self::at(Ipv4Addr::LOCALHOST, 1, &["alice", "bob"]) };
            site.ok("alice", &["accept", "bob"]);
            site.ok("bob", &["accept", "alice"]);
            story(&site);
        }
    }

    pub fn word<'a>(&self, english: &'a str, spanish: &'a str) -> &'a str {
        if self.language == "en" { english } else { spanish }
    }

    /// Returns the arguments of a command that stays online. A registered user's has the password.
    pub fn arguments(&self, name: &str, command: &[&str]) -> Vec<String> {
        let (profile, password) = (self.system.profile(name), self.system.password_file(name));
        let language = format!("--language={}", self.language);
        let flags = ["--profile", text(&profile), &language, "--timeout=120", self.listen];
        let password = password.exists().then(|| format!("--password-file={}", text(&password)));
        command.iter().chain(&flags).map(ToString::to_string).chain(password).collect()
    }

    pub fn launch(&self, program: &str, name: &str, arguments: Vec<String>) -> Process {
        let mut process = Process::new(program, arguments, self.system.log(name));
        process.screen = self.system.log(name).with_extension("out");
        process.start();
        process
    }

    pub fn web(&self, name: &str) -> Process {
        self.launch("telegraph", name, self.arguments(name, &["web", "--no-open"]))
    }

    /// Keeps a user online who reads nothing.
    pub fn online(&self, name: &str) -> Process {
        let mut program = self.web(name);
        link(&mut program);
        program
    }

    #[track_caller]
    pub fn ok(&self, name: &str, arguments: &[&str]) -> Value {
        let output = self.system.command(name, arguments);
        assert!(output.status.success(), "{arguments:?}: {}", shown(&output));
        serde_json::from_slice(&output.stdout).unwrap()
    }

    /// Returns a field of each message in a conversation.
    pub fn history(&self, name: &str, with: &str, field: &str) -> Vec<Value> {
        let read = self.ok(name, &["read", with, "--peek"]);
        read["messages"].as_array().unwrap().iter().map(|it| it[field].clone()).collect()
    }

    pub fn file(&self, name: &str, content: &[u8]) -> PathBuf {
        fs::write(self.root.path().join(name), content).unwrap();
        self.root.path().join(name)
    }

    /// Has `user0`, `user1` and so on deliver these numbers of messages to alice, who reads them.
    /// Their clocks are a day ahead.
    pub fn fill(&self, counts: &[usize]) {
        Runtime::new().unwrap().block_on(async {
            let alice = self.client("alice").await;
            for (index, count) in counts.iter().enumerate() {
                let (name, mut sending) = (format!("user{index}"), JoinSet::new());
                let user = self.client(&name).await;
                for (one, other) in [(&alice, &user), (&user, &alice)] {
                    let link = other.link().await.unwrap();
                    one.messenger().await.unwrap().add_contact(link).await.unwrap();
                }
                for number in 1..=*count {
                    let (user, text) = (
                        user.clone(),
                        format!("Note n{number}x {}", "about the trip ".repeat(number % 9)),
                    );
                    sending.spawn(async move {
                        let id = user.send(&"alice".parse().unwrap(), &text).await.unwrap();
                        user.wait_for(id, DeliveryStage::Delivered, patience()).await.unwrap()
                    });
                    if sending.len() == 500 || number == *count {
                        let stages = std::mem::take(&mut sending).join_all().await;
                        assert!(stages.iter().all(|it| *it == DeliveryStage::Delivered));
                    }
                }
                user.go_offline().await.unwrap();
            }
            alice.mark_shown(1..=counts.iter().sum::<usize>() as u64).await.unwrap();
            alice.go_offline().await.unwrap();
        });
    }

    async fn client(&self, name: &str) -> Client {
        let trust = Some(Trust::Authority(fs::read(self.system.authority()).unwrap()));
        let options = Options {
            managers: self.system.addresses(),
            trust,
            read_receipts: false,
            timeout: patience(),
            ..Options::new(self.system.profile(name))
        };
        options.clock.advance(Duration::from_hours(if name == "alice" { 0 } else { 24 }));
        let (client, password) =
            (Client::open(options).unwrap(), Password::new(&password(name)).unwrap());
        if client.unlock(&password).await.is_err() {
            self.system.write_password(name);
            client.register(&name.parse().unwrap(), &password).await.unwrap();
            client.login(None, &password).await.unwrap();
        }
        client.go_online("127.0.0.1:0".parse().unwrap(), None).await.unwrap();
        client
    }
}
