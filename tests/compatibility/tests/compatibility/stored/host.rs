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
pub(crate) fn add_token(root: &Path) {
    let file = root.join("tokens");
    let arguments = ["token", "add", "shop", "--allow", "commands", "--tokens", text(&file)];
    let added = Programs::Old.run(PROGRAM, &arguments);
    assert!(added.status.success(), "{}", shown(&added));
    fs::write(root.join("token"), added.stdout.trim_ascii()).unwrap();
}

impl Seats {
    pub(crate) fn start(root: &Path, programs: Programs) -> Seats {
        let address = free_address().to_string();
        let arguments = vec![
            "serve".into(),
            "--dev".into(),
            format!("--rest-listen={address}"),
            format!("--data-dir={}/data", root.display()),
            format!("--tokens={}/tokens", root.display()),
        ];
        fs::create_dir_all(root.join("logs")).unwrap();
        let mut process = programs.process(PROGRAM, arguments, root.join("logs/seats.log"), 0);
        process.start();
        Seats { root: root.into(), address, process }
    }

    /// Buys a seat. The name is also the idempotency key.
    pub(crate) fn buy(&mut self, name: &str) -> Value {
        let token = fs::read_to_string(self.root.join("token")).unwrap();
        let url = format!("http://{}/v1/commands", self.address);
        let (status, reply) = eventually("the host answers", || {
            self.process.assert_running();
            request::send(None, |client| {
                let post = client.post(&url).bearer_auth(&token).header("idempotency-key", name);
                post.json(&json!({ "Buy": { "name": name } }))
            })
        });
        assert_eq!(status, 200, "{reply}");
        serde_json::from_str::<Value>(&reply).unwrap()["value"].take()
    }
}
