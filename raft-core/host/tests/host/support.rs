//! Starts the program and calls it.

use std::fs::{self, File};
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use reqwest::{Client, RequestBuilder, Response};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tempfile::TempDir;

pub(crate) const STORES: [&str; 2] = ["memory", "tables"];

const PATIENCE: Duration = Duration::from_mins(2);

/// A working directory with certificates and tokens, and a loopback address of its own.
pub(crate) struct Site {
    directory: TempDir,
    store: &'static str,
    pub(crate) ip: Ipv4Addr,
    pub(crate) token: String,
    pub(crate) variables: Vec<(&'static str, &'static str)>,
}

pub(crate) struct Node {
    process: Child,
    log: PathBuf,
    token: String,
    pub(crate) url: String,
    pub(crate) client: Client,
}

/// Reader of server-sent events.
pub(crate) struct Feed(Response, String);

pub(crate) async fn until(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let waiting = async {
        while !holds().await {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(PATIENCE, waiting).await.expect(what);
}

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
async fn patiently(request: RequestBuilder) -> Value {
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
        let mut site = Site { directory, store, ip, token: String::new(), variables: vec![] };
        site.ok(&format!("certs init --host {ip}"));
        site.token =
            site.ok("token add all --allow commands,queries,changes,metrics --tokens tokens");
        site
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn command(&self, arguments: &str) -> Command {
        let mut command = Command::new(std::env::current_exe().unwrap());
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

    fn serve(&self, scheme: &str, nth: usize, flags: &str) -> Node {
        let (log, mut command) =
            (self.path(&format!("{nth}.log")), self.command(&format!("serve {flags}")));
        let process =
            command.stdout(Stdio::null()).stderr(File::create(&log).unwrap()).spawn().unwrap();
        let url = format!("{scheme}://{}:1800{nth}", self.ip);
        Node { process, log, token: self.token.clone(), url, client: self.client([127, 0, 0, 1]) }
    }

    /// Returns a client that calls from an address, and trusts the present CA.
    pub(crate) fn client(&self, from: [u8; 4]) -> Client {
        let tls =
            raft_core_ops::certs::tls::client_config(&fs::read(self.path("certs/ca.pem")).unwrap());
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
            assert_eq!(self.process.try_wait().unwrap(), None);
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

    pub(crate) fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.process), signal).unwrap();
    }

    pub(crate) async fn exit_code(&mut self) -> Option<i32> {
        until("the end of the process", async || self.process.try_wait().unwrap().is_some()).await;
        self.process.wait().unwrap().code()
    }

    pub(crate) fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap_or_default()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.process.kill().and_then(|()| self.process.wait());
        if std::thread::panicking() {
            eprintln!("{}:\n{}", self.url, self.log());
        }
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
