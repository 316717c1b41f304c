//! Starts the program and calls it.

use std::fs;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::Command;

use futures_util::future::join_all;
use reqwest::{Client, RequestBuilder, Response};
use serde_json::{Value, json};
use telegraph_test_support::{
    BUSY_ROUND_TRIP, PATIENCE, Process, UNSETTLED, assert_no_crash, clean_command, retry, until,
    until_some,
};
use tempfile::TempDir;

pub(crate) const STORES: [&str; 2] = ["memory", "tables"];

/// A working directory with certificates and tokens, and a loopback address of its own.
pub(crate) struct Site {
    directory: TempDir,
    store: &'static str,
    pub(crate) ip: Ipv4Addr,
    pub(crate) token: String,
    pub(crate) variables: Vec<(&'static str, &'static str)>,
    /// The executable of the next commands and nodes.
    pub(crate) program: PathBuf,
}

pub(crate) struct Node {
    pub(crate) process: Process,
    token: String,
    pub(crate) url: String,
    pub(crate) client: Client,
}

/// Reader of server-sent events.
pub(crate) struct Feed(Response, String);

/// Returns status and body. A body that is not JSON becomes a string.
pub(crate) async fn send(request: RequestBuilder) -> (u16, Value) {
    let response = request.send().await.unwrap();
    let (status, text) = (response.status().as_u16(), response.text().await.unwrap());
    (status, serde_json::from_str(&text).unwrap_or(text.into()))
}

pub(crate) async fn ok(request: RequestBuilder) -> Value {
    let (status, body) = send(request).await;
    assert_eq!(status, 200, "{body}");
    body
}

/// Asserts that a request fails without any effect, and that its problem document has some words.
pub(crate) async fn refused(request: RequestBuilder, status: u16, words: &str) {
    let (actual, problem) = send(request).await;
    assert_eq!(
        (actual, &problem["may_have_happened"]),
        (status, &json!(false)),
        "{words}: {problem}"
    );
    assert!(problem.to_string().contains(words), "{words}: {problem}");
}

/// Repeats a request while the cluster elects a leader.
pub(crate) async fn patiently(request: RequestBuilder) -> Value {
    let mut last = (0, Value::Null);
    until("an answer", async || {
        last = send(request.try_clone().unwrap()).await;
        !matches!(last.0, 503 | 504)
    })
    .await;
    assert_eq!(last.0, 200, "{}", last.1);
    last.1
}

impl Site {
    pub(crate) fn new(store: &'static str) -> Site {
        let [_, second, third, fourth] = getrandom::u32().unwrap().to_le_bytes();
        let (ip, directory) =
            ([127, second | 1, third, fourth & 254].into(), TempDir::new().unwrap());
        let (token, program) = (String::new(), std::env::current_exe().unwrap());
        let mut site = Site { directory, store, ip, token, variables: vec![], program };
        site.ok(&format!("certs init --host {ip}"));
        site.token =
            site.ok("token add all --allow commands,queries,changes,metrics --tokens tokens");
        site
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    pub(crate) fn command(&self, arguments: &str) -> Command {
        let mut command = clean_command(&self.program);
        command
            .args(["--exact", "program::main", "--ignored", "--nocapture"])
            .current_dir(&self.directory);
        command.env("ARGUMENTS", arguments).env("STORE", self.store).env("TMPDIR", self.path(""));
        command.envs(self.variables.clone());
        command
    }

    /// Returns the exit code of a command, with all that it has printed.
    pub(crate) fn run(&self, arguments: &str) -> (i32, String) {
        let output = self.command(arguments).output().unwrap();
        assert_no_crash(&output);
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        (output.status.code().unwrap(), text.split_once("<output>").unwrap().1.trim().into())
    }

    pub(crate) fn ok(&self, arguments: &str) -> String {
        self.ends(arguments, 0, "")
    }

    pub(crate) fn ends(&self, arguments: &str, code: i32, words: &str) -> String {
        let (actual, text) = self.run(arguments);
        assert!(
            actual == code && text.contains(words),
            "`{arguments}` ended with {actual}: {text}"
        );
        text
    }

    /// Returns the flags of a node in a cluster with a number of voters.
    pub(crate) fn flags(&self, nth: usize, voters: usize) -> String {
        let ip = self.ip;
        format!(
            "--name n{nth} --data-dir n{nth} --advertise {ip} --raft-listen {ip}:1700{nth} \
             --rest-listen {ip}:1800{nth} --bootstrap-expect {voters} \
             --discovery-host {ip}:17000,{ip}:17001,{ip}:17002"
        )
    }

    pub(crate) fn start(&self, nth: usize, voters: usize, more: &str) -> Node {
        self.serve(
            "https",
            nth,
            &format!("--tokens tokens --stop-wait 0s {} {more}", self.flags(nth, voters)),
        )
    }

    pub(crate) async fn dev(&self, more: &str) -> Node {
        self.serve("http", 0, &format!("--dev --rest-listen {}:18000 {more}", self.ip))
            .ready()
            .await
    }

    pub(crate) fn serve(&self, scheme: &str, nth: usize, flags: &str) -> Node {
        let command = self.command(&format!("serve --max-round-trip {BUSY_ROUND_TRIP} {flags}"));
        let log = self.path(&format!("{nth}.log"));
        fs::write(&log, "").unwrap();
        let mut process = Process::of(command, log);
        process.start();
        let url = format!("{scheme}://{}:1800{nth}", self.ip);
        Node { process, token: self.token.clone(), url, client: self.client([127, 0, 0, 1]) }
    }

    /// Returns a client that calls from an address, and trusts the present CA.
    pub(crate) fn client(&self, from: [u8; 4]) -> Client {
        let tls = raft_core_ops::internal::certs::tls::client_config(
            &fs::read(self.path("certs/ca.pem")).unwrap(),
        );
        let builder = Client::builder().tls_backend_preconfigured(tls.unwrap()).no_proxy();
        builder
            .local_address(Some(from.into()))
            .pool_max_idle_per_host(0)
            .timeout(PATIENCE)
            .build()
            .unwrap()
    }
}

impl Node {
    pub(crate) async fn ready(mut self) -> Node {
        until("readiness", async || {
            self.process.assert_running();
            self.get("/readyz").send().await.is_ok_and(|it| it.status() == 200)
        })
        .await;
        self
    }

    pub(crate) fn get(&self, path: &str) -> RequestBuilder {
        self.client.get(format!("{}{path}", self.url)).bearer_auth(&self.token)
    }

    pub(crate) fn post(&self, path: &str, body: impl ToString) -> RequestBuilder {
        let request = self.client.post(format!("{}/v1/{path}", self.url)).bearer_auth(&self.token);
        request.header("content-type", "application/json").body(body.to_string())
    }

    pub(crate) fn keyed(&self, key: &str, command: impl ToString) -> RequestBuilder {
        self.post("commands", command).header("idempotency-key", key)
    }

    /// Adds a note once, with itself as the key, and returns the position.
    pub(crate) async fn add(&self, note: &str) -> String {
        patiently(self.keyed(note, json!({"Add": note}))).await["position"].as_str().unwrap().into()
    }

    pub(crate) async fn notes(&self) -> Value {
        patiently(self.post("queries", json!("All"))).await["value"].take()
    }

    pub(crate) async fn until_metric(&self, line: &str) {
        until(line, async || {
            send(self.get("/metrics")).await.1.as_str().is_some_and(|it| it.contains(line))
        })
        .await;
    }

    pub(crate) async fn exit_code(&mut self) -> Option<i32> {
        until_some("the end of the process", async || self.process.ended()).await.code()
    }

    pub(crate) fn log(&self) -> String {
        self.process.log()
    }
}

impl Feed {
    pub(crate) async fn open(request: RequestBuilder) -> Feed {
        Feed(request.send().await.unwrap().error_for_status().unwrap(), String::new())
    }

    /// Returns the first line of the next event, and its data.
    pub(crate) async fn next(&mut self) -> (String, Value) {
        loop {
            while let Some(end) = self.1.find("\n\n") {
                let event = String::from_iter(self.1.drain(..end + 2));
                if let Some((head, data)) = event.split_once("\ndata: ") {
                    return (head.into(), serde_json::from_str(data).unwrap());
                }
            }
            self.1 += str::from_utf8(&self.0.chunk().await.unwrap().unwrap()).unwrap();
        }
    }
}

pub(crate) async fn three(site: &Site, flags: &str) -> [Node; 3] {
    let nodes = join_all([0, 1, 2].map(|nth| site.start(nth, 3, flags).ready())).await;
    nodes.try_into().ok().unwrap()
}

/// Repeats an operator's command, which an election can interrupt.
pub(crate) async fn operate(site: &Site, arguments: &str) {
    let attempt = || async {
        match site.run(arguments) {
            (0, _) => Ok(()),
            (_, said) => Err(said),
        }
    };
    retry(&UNSETTLED, attempt).await.expect(arguments);
}
