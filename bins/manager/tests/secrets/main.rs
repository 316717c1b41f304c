//! Files and logs of a manager contain no secrets.
#![allow(clippy::unwrap_used, reason = "what a test cannot go on without")]

#[path = "../manager/harness.rs"]
#[allow(dead_code, reason = "shared with a program that needs more of it")]
mod harness;
#[path = "../manager/user.rs"]
#[allow(dead_code, reason = "shared with a program that needs more of it")]
mod user;

use std::io::{self, Write};
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use harness::{TestEnvironment, TestManager};
use telegraph_service::testing::files_below;
use tracing_subscriber::fmt::MakeWriter;
use user::TestUser;

/// Stores all log lines of the process.
#[derive(Debug, Clone, Default)]
struct CapturedLogs(Arc<Mutex<Vec<u8>>>);

impl Write for CapturedLogs {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap().extend_from_slice(bytes);
        Ok(bytes.len())
    }
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl<'a> MakeWriter<'a> for CapturedLogs {
    type Writer = CapturedLogs;
    fn make_writer(&'a self) -> CapturedLogs {
        self.clone()
    }
}

fn contains(bytes: &[u8], needle: &[u8]) -> bool {
    bytes.windows(needle.len()).any(|window| window == needle)
}

fn in_files(directory: &Path, needle: &[u8]) -> bool {
    files_below(directory).iter().any(|file| contains(&std::fs::read(file).unwrap(), needle))
}

/// Makes requests of every kind that contains a password or a token. Returns the secrets.
async fn send_all_requests(server: &TestManager) -> Vec<String> {
    let mut alice = TestUser::new("alice", server.manager.node().cluster_id());
    alice.password = "canary-first-password".into();
    let (first, second) = (alice.register_and_connect(server).await, "canary-second-password");
    let body = alice.password_body(second, &alice.password_statement(1));
    assert_eq!(
        server.send_request("POST", "/account/password", Some(&first), Some(body)).await.status,
        200
    );
    // Includes failures: a misplaced password, an old one, and the token of an ended session.
    let misplaced = serde_json::json!({ "username": "alice", "port": "canary-misplaced" });
    assert_eq!(server.send_request("POST", "/login", None, Some(misplaced)).await.status, 400);
    assert_eq!(
        server.send_request("POST", "/login", None, Some(alice.login_body())).await.status,
        401
    );
    alice.password = second.into();
    let third = alice.login(server).await;
    let beat = alice.heartbeat_body();
    assert_eq!(
        server.send_request("POST", "/heartbeat", Some(&third), Some(beat)).await.status,
        200
    );
    assert_eq!(server.send_request("POST", "/logout", Some(&third), None).await.status, 200);
    assert_eq!(server.send_request("GET", "/account", Some(&third), None).await.status, 401);
    vec![alice.password.clone(), "canary".into(), first, third]
}

#[tokio::test(flavor = "multi_thread")]
async fn files_and_logs_hold_no_password_and_no_token() {
    let logs = CapturedLogs::default();
    tracing_subscriber::fmt()
        .with_max_level(tracing::Level::TRACE)
        .with_writer(logs.clone())
        .with_ansi(false)
        .init();
    let environment = TestEnvironment::new(1, Duration::from_secs(600));
    let server = environment.start(1).await;
    server.wait_until_ready().await;
    let secrets = send_all_requests(&server).await;
    server.manager.node().take_snapshot().await.unwrap();
    server.manager.shutdown().await.unwrap();
    drop(server);
    let directory = environment.data_dir(1);
    // Shows that the search works.
    assert!(in_files(&directory, b"alice"), "the view and the log hold the name");
    let logs = logs.0.lock().unwrap().clone();
    assert!(contains(&logs, b"logged in"), "the logs were kept");
    for secret in secrets {
        assert!(!in_files(&directory, secret.as_bytes()), "{secret} rests in a file");
        assert!(!contains(&logs, secret.as_bytes()), "{secret} was logged");
        let Some(encoded) = secret.strip_prefix("tg_") else { continue };
        let bytes = URL_SAFE_NO_PAD.decode(encoded).unwrap();
        assert!(!in_files(&directory, &bytes[..32]), "a token's bytes rest in a file");
    }
}
