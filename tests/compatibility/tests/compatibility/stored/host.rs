//! A service of raft-core-host keeps its state, its tokens and its callers' idempotency keys.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use telegraph_service::testing::{Process, eventually, free_address, shown, text};

use crate::site::programs::Programs;
use crate::site::request;
use crate::stored::records::for_each_release_with;

pub(crate) const PROGRAM: &str = "examples/seats";

pub(crate) struct Seats {
    root: PathBuf,
    address: String,
    pub(crate) process: Process,
}

#[test]
fn a_host_knows_its_tokens_and_idempotency_keys() {
    for_each_release_with("host", |records| {
        let root = records.unpack("host");
        let mut seats = Seats::start(root.path(), Programs::New);
        records.compare("host", |name| seats.buy(name));
        assert!(seats.process.terminate().success());
    });
}

/// Creates the file `tokens`, and saves its only token as `token`.
pub(crate) fn add_token(root: &Path, programs: Programs) {
    let file = root.join("tokens");
    let arguments =
        ["token", "add", "shop", "--allow", "commands,queries", "--tokens", text(&file)];
    let added = programs.run(PROGRAM, &arguments);
    assert!(added.status.success(), "{}", shown(&added));
    fs::write(root.join("token"), added.stdout.trim_ascii()).unwrap();
}

impl Seats {
    pub(crate) fn start(root: &Path, programs: Programs) -> Seats {
        Seats::start_with(root, programs, &[])
    }

    pub(super) fn start_with(root: &Path, programs: Programs, flags: &[String]) -> Seats {
        let address = free_address().to_string();
        let mut arguments = vec![
            "serve".into(),
            "--dev".into(),
            format!("--rest-listen={address}"),
            format!("--data-dir={}/data", root.display()),
            format!("--tokens={}/tokens", root.display()),
        ];
        arguments.extend_from_slice(flags);
        fs::create_dir_all(root.join("logs")).unwrap();
        let mut process = programs.process(PROGRAM, arguments, root.join("logs/seats.log"), 0);
        process.start();
        Seats { root: root.into(), address, process }
    }

    /// Buys a seat. The name is also the idempotency key.
    pub(crate) fn buy(&mut self, name: &str) -> Value {
        let (status, reply) = self.post("commands", name, &json!({ "Buy": { "name": name } }));
        assert_eq!(status, 200, "{reply}");
        serde_json::from_str::<Value>(&reply).unwrap()["value"].take()
    }

    /// Calls a route with an idempotency key, and returns the status and the body.
    pub(super) fn post(&mut self, route: &str, key: &str, body: &Value) -> (u16, String) {
        let token = fs::read_to_string(self.root.join("token")).unwrap();
        let url = format!("http://{}/v1/{route}", self.address);
        eventually("the host answers", || {
            self.process.assert_running();
            request::send(None, |client| {
                client.post(&url).bearer_auth(&token).header("idempotency-key", key).json(body)
            })
        })
    }
}
