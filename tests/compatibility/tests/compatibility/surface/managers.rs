//! Three managers, from their start to a removal, as their operator sees them.

use std::collections::BTreeSet;

use serde_json::Value;
use telegraph_service::testing::{
    BUSY_ROUND_TRIP, Process, UNSETTLED, free_address, retry_command, wait_until,
};

use crate::surface::http::{Http, add_metrics};
use crate::surface::scenario::{PATIENCE, Scenario};
use crate::surface::schema::add_openapi;

const NAMES: [&str; 3] = ["m1", "m2", "m3"];

/// Module whose lines at `debug` the managers' filter asks for.
const VERBOSE: &str = "telegraph_manager::api";

/// Commands for a running manager.
const COMMANDS: [&str; 14] = [
    "status",
    "member list",
    "member remove m2 --dry-run",
    "transfer --dry-run",
    "account list",
    "account show alice",
    "account disable alice",
    "account enable alice",
    "account end-sessions alice",
    "account delete alice --yes",
    "account invite",
    "log-level",
    "compact",
    "backup m1.backup",
];

pub(super) struct Managers {
    processes: Vec<Process>,
    rest: [String; 3],
    /// Address for operators, which only the last manager has.
    operations: String,
}

impl Managers {
    pub(super) fn start(scenario: &mut Scenario) -> Self {
        let address = || free_address().to_string();
        let (raft, rest, operations) =
            (NAMES.map(|_| address()), NAMES.map(|_| address()), address());
        scenario.step("telegraph-manager certs init --dir . --host 127.0.0.1");
        let mut processes = Vec::new();
        for (index, name) in NAMES.into_iter().enumerate() {
            let mut settings = format!(
                "name = '{name}'
                bootstrap-expect = 3
                advertise = '127.0.0.1'
                discovery-hosts = {raft:?}
                discovery-listen = 'off'
                raft-listen = '{}'
                rest-listen = '{}'
                data-dir = '~/{name}'
                backup-dir = '~/{name}-backups'
                ca = '~/ca.pem'
                cert = '~/manager.pem'
                key = '~/manager.key'
                bcrypt-cost = 4
                max-round-trip = '{BUSY_ROUND_TRIP}'
                log-format = 'json'
                log = 'info,{VERBOSE}=debug'\n",
                raft[index], rest[index],
            );
            if index == 2 {
                settings += &format!("operations-listen = '{operations}'");
            }
            scenario.write(&format!("{name}.toml"), &settings);
            processes.push(
                scenario.start(name, &format!("telegraph-manager serve --config ~/{name}.toml")),
            );
            if index == 0 {
                scenario.step("telegraph-manager health --live --data-dir m1");
                scenario.attempt("telegraph-manager health --timeout 3m --data-dir m1");
            }
        }
        for name in NAMES {
            scenario.step(&format!("telegraph-manager health --data-dir {name}"));
        }
        Self { processes, rest, operations }
    }

    pub(super) fn address(&self) -> &str {
        &self.rest[0]
    }

    /// Observes managers that have served alice, and stops them.
    pub(super) fn observe(mut self, scenario: &mut Scenario, page_paths: &BTreeSet<String>) {
        self.observe_http(scenario, page_paths);
        for command in COMMANDS {
            scenario.step(&format!("telegraph-manager {command} --json --data-dir m1"));
        }
        let remote = "telegraph-manager status --json --ca ca.pem --manager";
        scenario.note(
            remote,
            &scenario.insist(&format!("{remote} {}", self.address())),
            usize::MAX,
        );
        scenario.step("telegraph-manager config print --json --config m1.toml");
        // The exit code of `doctor` depends on the machine.
        let doctor = "telegraph-manager doctor --json --config m1.toml";
        scenario.note_lines(doctor, &String::from_utf8_lossy(&scenario.run(doctor).stdout), 1);
        scenario.attempt("telegraph-manager account show unknown --data-dir m1");
        scenario.attempt("telegraph-manager config print --config missing.toml");
        scenario.attempt("telegraph-manager health --data-dir missing");
        observe_logs(scenario);

        // After an unknown outcome, a further attempt may be refused. So the stop is the proof.
        let remove = || scenario.run("telegraph-manager member remove m2 --data-dir m1");
        let removed = format!("m2 stops after {:?}", retry_command(&UNSETTLED, remove));
        wait_until(&removed, PATIENCE, || self.processes[1].ended().is_some());
        scenario.facts.add(
            "exit telegraph-manager serve, removed",
            self.processes[1].ended().unwrap().code(),
        );
        self.processes[2].kill();
        scenario.attempt("telegraph-manager status --json --timeout 3m --data-dir m1");
    }

    fn observe_http(&self, scenario: &mut Scenario, page_paths: &BTreeSet<String>) {
        let http = Http::new(Some(&scenario.path("ca.pem")));
        let document = http.get(&format!("https://{}/openapi.json", self.address()));
        add_openapi(&mut scenario.facts, &document);
        let document: Value = serde_json::from_str(&document).unwrap();
        let paths = document["paths"].as_object().unwrap().keys().cloned().collect();
        http.add_routes(
            &mut scenario.facts,
            "operations",
            &format!("https://{}", self.operations),
            "",
            &paths,
        );

        // Some metrics appear only with the first backup, or at a leader.
        wait_until("there are metrics of the last backup and of lag", PATIENCE, || {
            let addresses = [&self.rest[0], &self.rest[1], &self.operations];
            let pages = addresses.map(|it| http.get(&format!("https://{it}/metrics")));
            pages.iter().for_each(|page| add_metrics(&mut scenario.facts, page));
            let late = ["\ntelegraph_last_backup_timestamp_seconds ", "\nraft_peer_lag_entries{"];
            late.iter().all(|metric| pages.iter().any(|page| page.contains(metric)))
        });

        // `tools.rs` needs a snapshot. Releases without this flag write one for every backup.
        scenario.insist("telegraph-manager backup snapshot.backup --snapshot --data-dir ~/m1");

        let line = "telegraph-manager status --web --no-open --timeout 3m --data-dir ~/m1";
        let mut page = scenario.start("status", line);
        let link = scenario.await_line(&mut page, "status.out", "http://");
        http.add_page(&mut scenario.facts, "status page", &link, page_paths);
    }
}

/// Notes the keys of both logs, and checks that the filter admits the details of just one module.
fn observe_logs(scenario: &mut Scenario) {
    for line in scenario.read("m1/audit.log").lines() {
        let act: Value = serde_json::from_str(line).unwrap();
        scenario.facts.add("key audit.log", act.as_object().unwrap().keys());
        scenario.facts.add("value audit.log act", act["act"].as_str());
    }
    let logs = NAMES.map(|name| scenario.read(&format!("{name}.log"))).join("\n");
    let mut details = 0;
    for line in logs.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()) {
        let target = line["target"].as_str().unwrap();
        if line["level"] == "DEBUG" {
            assert!(target.starts_with(VERBOSE), "the filter let through {line}");
            details += 1;
        } else if target == "telegraph_manager::audit" {
            // The user who logged in is not known on every machine.
            let keys = line.as_object().unwrap().keys().filter(|key| *key != "login");
            scenario.facts.add(&format!("key log of {target}"), keys);
        }
    }
    assert!(details > 0, "{VERBOSE}=debug shows neither registrations nor logins");
}
