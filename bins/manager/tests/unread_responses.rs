//! Memory use of responses that clients do not read, measured in a separate process.
#![allow(clippy::unwrap_used, reason = "what a test cannot go on without")]

use std::io::{BufRead, BufReader};
use std::process::Stdio;
use std::sync::Arc;

use http_body_util::Empty;
use hyper::body::Incoming;
use hyper::client::conn::http2;
use hyper::{Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use rustls::pki_types::ServerName;
use telegraph_service::certs::SERVER_NAME;
use telegraph_service::testing::{Child, tls};
use telegraph_test_support::clean_command;
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio_rustls::TlsConnector;

const CONNECTIONS: u64 = 50;
const STREAMS: u64 = 32;

/// Maximum memory per request whose response is not read, in KiB. The connection keeps some data
/// about the request, but all responses share the same 30 KB of content.
const MAX_KIB_PER_REQUEST: u64 = 8;

struct Program {
    child: Child,
    address: String,
    tls: TlsConnector,
}

impl Program {
    fn start() -> Self {
        let mut command = clean_command(env!("CARGO_BIN_EXE_telegraph-manager"));
        command.args(["serve", "--dev", "--rest-listen", "127.0.0.1:0", "--bcrypt-cost", "4"]);
        // Each thread takes memory for its first request, whether or not the response is read.
        command.env("TOKIO_WORKER_THREADS", "2");
        let mut child =
            Child(command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap());
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines().map_while(Result::ok);
        let mut printed = |word: &str| {
            let line = lines.find(|line| line.starts_with(word)).unwrap();
            line.split_whitespace().nth(1).unwrap().to_owned()
        };
        let address = printed("manager").replace("https://", "");
        let mut tls = tls(&std::fs::read(printed("authority")).unwrap(), None);
        tls.alpn_protocols = vec![b"h2".to_vec()];
        Self { child, address, tls: TlsConnector::from(Arc::new(tls)) }
    }

    fn memory_kib(&self) -> u64 {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.child.id())).unwrap();
        let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).unwrap();
        line.split_whitespace().next().unwrap().parse().unwrap()
    }

    /// Sends as many requests as one connection allows, and reads only the heads of the responses.
    /// They stay unread until the returned value is dropped.
    async fn request_without_reading(&self) -> Vec<Response<Incoming>> {
        let stream = TcpStream::connect(&self.address).await.unwrap();
        let name = ServerName::try_from(SERVER_NAME).unwrap();
        let stream = self.tls.connect(name, stream).await.unwrap();
        let (sender, connection) = http2::Builder::new(TokioExecutor::new())
            .initial_stream_window_size(0)
            .handshake::<_, Empty<&[u8]>>(TokioIo::new(stream))
            .await
            .unwrap();
        tokio::spawn(connection);
        let mut heads = JoinSet::new();
        for _ in 0..STREAMS {
            let url = format!("https://{SERVER_NAME}/openapi.json");
            let request = Request::get(url).body(Empty::new()).unwrap();
            heads.spawn(sender.clone().send_request(request));
        }
        // On a slow machine, the first requests may be evicted in favour of the last ones.
        heads.join_all().await.into_iter().filter_map(Result::ok).collect()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn answers_that_nobody_takes_cost_little_memory() {
    let program = Arc::new(Program::start());
    let before = program.memory_kib();
    let mut callers = JoinSet::new();
    for _ in 0..CONNECTIONS {
        let program = Arc::clone(&program);
        callers.spawn(async move { program.request_without_reading().await });
    }
    let unread = callers.join_all().await;
    let more = program.memory_kib().saturating_sub(before);
    let bound = CONNECTIONS * STREAMS * MAX_KIB_PER_REQUEST;
    assert!(more < bound, "{more} KiB more, at most {bound} are expected");
    drop(unread);
}
