//! Three managers and their users, each a process of a release or of the present code.
//!
//! A script has one step on a line:
//!
//! | step | meaning |
//! |---|---|
//! | `alice send bob 'see you'` | a command of `telegraph` in that profile, which must succeed |
//! | `operator account list` | a command of `telegraph-manager` for manager 1 |
//! | `! STEP` | a command that must fail |
//! | `STEP => TEXT` | a command that is repeated until its JSON contains the text |
//! | `alice online`, `alice offline`, `alice killed` | `telegraph run --peek`, SIGTERM, SIGKILL |
//! | `alice paused`, `alice resumed` | SIGSTOP, SIGCONT |
//! | `alice unreachable` | like `online`, but the announced address has no listener |
//!
//! `~/` is the directory of the site, and `#word` the newest message that contains the word. The
//! profile `alice/laptop` is another device with the password of `alice`.

pub(crate) mod programs;
pub(crate) mod request;

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use telegraph_service::testing::{
    PATIENCE, Process, STRANGERS, System, eventually, free_address, retry_command, shown, text,
    wait_until,
};

use crate::site::programs::{Programs, printed};

pub(crate) struct Site {
    pub(crate) root: PathBuf,
    pub(crate) system: System,
    /// Programs of the users that differ from those of the site.
    pub(crate) clients: BTreeMap<&'static str, Programs>,
    pub(crate) programs: Programs,
    /// Hours by which libfaketime sets the clock ahead for managers and online users that start.
    pub(crate) hours_ahead: i32,
    online: BTreeMap<String, Process>,
}

impl Site {
    /// Makes certificates and chooses ports, and starts nothing.
    pub(crate) fn prepare(root: &Path, programs: Programs) -> Self {
        let (clients, hours_ahead, online) = Default::default();
        let system = System::prepare(root, 3);
        Self { root: root.into(), system, clients, programs, hours_ahead, online }
    }

    /// Starts all managers and waits for them. `settings` replace or add flags of `serve`.
    pub(crate) fn start(&mut self, settings: &[[&str; 2]]) {
        self.system.managers =
            (1..=3).map(|it| self.manager(it, self.programs, settings)).collect();
        self.system.managers.iter_mut().for_each(Process::start);
        (0..3).for_each(|index| self.system.await_manager(index));
    }

    /// Returns a manager that is not started yet.
    pub(crate) fn manager(&self, number: usize, of: Programs, settings: &[[&str; 2]]) -> Process {
        let dropped: Vec<&str> = settings.iter().map(|[flag, _]| *flag).collect();
        let mut arguments = self.system.manager_arguments(number);
        arguments.retain(|it| it.split_once('=').is_none_or(|(flag, _)| !dropped.contains(&flag)));
        arguments.extend(settings.iter().map(|setting| setting.join("=")));
        let log = self.system.log(&format!("manager-{number}"));
        of.process("telegraph-manager", arguments, log, self.hours_ahead)
    }

    /// Starts a relay with the managers' key, and returns it with its address.
    pub(crate) fn relay(&self, of: Programs) -> (Process, String) {
        let (address, key) = (free_address().to_string(), self.root.join("certs/relay.key"));
        let serve = ["serve", "--key", text(&key), "--listen", &address, "--operations-listen=off"];
        let log = self.system.log("relay");
        let mut relay = Process::unattended(of.path("telegraph-relay"), serve, log);
        relay.start();
        (relay, address)
    }

    pub(crate) fn play(&mut self, script: &str) {
        for step in steps(script) {
            if let Some((command, awaited)) = step.split_once(" => ") {
                wait_until(step, PATIENCE, || self.ask(command).to_string().contains(awaited));
                continue;
            }
            match step.split_once(' ').unwrap() {
                (name, "online") => self.bring_online(name, true),
                (name, "unreachable") => self.bring_online(name, false),
                (name, "offline") => {
                    assert!(self.online.remove(name).unwrap().terminate().success(), "{step}");
                }
                (name, "killed") => self.online.remove(name).unwrap().kill(),
                (name, "paused") => self.online[name].child.as_ref().unwrap().signal("STOP"),
                (name, "resumed") => self.online[name].child.as_ref().unwrap().signal("CONT"),
                _ => drop(self.ask(step)),
            }
        }
    }

    /// Runs a command, and returns its JSON, or the exit code of one that must fail.
    pub(crate) fn ask(&self, step: &str) -> Value {
        let failing = step.strip_prefix("! ");
        let (name, command) = failing.unwrap_or(step).split_once(' ').unwrap();
        let mut words = Vec::new();
        for (part, is_quoted) in command.split('\'').zip([false, true].into_iter().cycle()) {
            match is_quoted {
                true => words.push(part.replace("\\n", "\n")),
                false => words.extend(part.split_whitespace().map(|it| self.expand(name, it))),
            }
        }
        let program = if name == "operator" {
            words.extend(["--json", "--data-dir", text(&self.system.data(1))].map(String::from));
            "telegraph-manager"
        } else {
            words.splice(..0, self.arguments(name));
            "telegraph"
        };
        // A busy machine can cause an election at any time. Not every step can be made twice, so
        // an unknown outcome is final.
        let output = eventually(&format!("a leader answers: {step}"), || {
            let output = self.programs_of(name).run(program, &words);
            let is_leaderless = shown(&output).contains("no leader just now; nothing was done");
            (output.status.success() || !is_leaderless).then_some(output)
        });
        assert_eq!(output.status.success(), failing.is_none(), "{step}: {}", shown(&output));
        failing.map_or_else(|| printed(&output), |_| json!({ "exit": output.status.code() }))
    }

    /// Runs a command that prints a recovery code, and saves that as `~/NAME.code`.
    pub(crate) fn save_code(&self, step: &str) {
        let path = self.root.join(format!("{}.code", step.split(' ').next().unwrap()));
        fs::write(path, self.ask(step)["recovery_code"].as_str().unwrap()).unwrap();
    }

    /// Repeats `upgrade finish` until the managers know each other's versions.
    pub(crate) fn finish_upgrade(&self) {
        let data = self.system.data(1);
        let finish = ["upgrade", "finish", "--data-dir", text(&data)];
        let done = retry_command(&STRANGERS, || Programs::New.run("telegraph-manager", &finish));
        assert!(done.status.success(), "{}", shown(&done));
    }

    /// Calls a route of one manager, by POST if there is a body. Returns status and content.
    pub(crate) fn rest(
        &self,
        number: usize,
        path: &str,
        token: &str,
        body: Option<Value>,
    ) -> Value {
        let url = format!("https://{}{path}", self.system.addresses()[number - 1]);
        let (status, reply) = eventually(&url, || {
            request::send(Some(&self.system.authority()), |client| match &body {
                Some(body) => client.post(&url).json(body),
                None => client.get(&url).bearer_auth(token),
            })
        });
        let reply: Value = serde_json::from_str(&reply).unwrap();
        json!({ "status": status, "content": reply[if status < 400 { "message" } else { "type" }] })
    }

    fn bring_online(&mut self, name: &str, is_reachable: bool) {
        let mut arguments = self.arguments(name);
        let mut address = free_address();
        arguments.extend(["run", "--peek", "--listen", &address.to_string()].map(String::from));
        if !is_reachable {
            address.set_ip([127, 0, 0, 2].into());
            arguments.push(format!("--advertise={address}"));
        }
        let profile = name.replace('/', "-");
        let (programs, log) = (self.programs_of(name), self.system.log(&profile));
        let mut process = programs.process("telegraph", arguments, log, self.hours_ahead);
        // An earlier command would take the profile for itself.
        let socket = self.system.profile(&profile).join("control.sock");
        process.start();
        wait_until(&format!("{name} holds the profile"), PATIENCE, || {
            process.assert_running();
            UnixStream::connect(&socket).is_ok()
        });
        self.online.insert(name.into(), process);
        self.play(&format!("{name} peers => {address}"));
    }

    pub(crate) fn arguments(&self, device: &str) -> Vec<String> {
        let (user, profile) = (device.split('/').next().unwrap(), device.replace('/', "-"));
        if !self.system.password_file(user).exists() {
            self.system.write_password(user);
        }
        let password = fs::read(self.system.password_file(user)).unwrap();
        fs::write(self.system.password_file(&profile), password).unwrap();
        self.system.person_arguments(&profile)
    }

    fn programs_of(&self, name: &str) -> Programs {
        *self.clients.get(name).unwrap_or(&self.programs)
    }

    fn expand(&self, name: &str, word: &str) -> String {
        if let Some(path) = word.strip_prefix("~/") {
            return text(&self.root.join(path)).into();
        }
        let Some(part) = word.strip_prefix('#') else { return word.into() };
        eventually(&format!("{name} has the message {word}"), || {
            let history = self.ask(&format!("{name} read --peek"));
            let mut messages = history["messages"].as_array().unwrap().iter();
            let found = messages.rfind(|it| it["text"].as_str().unwrap().contains(part));
            found.map(|message| message["number"].to_string())
        })
    }
}

pub(crate) fn steps(script: &str) -> impl Iterator<Item = &str> {
    script.lines().map(str::trim).filter(|line| !line.is_empty())
}
