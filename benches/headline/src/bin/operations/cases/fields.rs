//! What the check for unknown fields costs a hosted command. Each side is one node without TLS or
//! tokens, so that as little as possible hides that cost.

use std::net::SocketAddr;

use anyhow::{Result, ensure};
use http::Request;
use raft_core_headline::{HttpConnection, this_program};
use serde_json::json;
use telegraph_test_support::{Process, free_address, until};
use tokio::net::TcpStream;

use crate::bench::Bench;
use crate::figure::Figure;
use crate::hosted::{LENIENT, STRICT};
use crate::load::{CALLERS, Side, compare};

const MISSPELT: &str = r#"{"Replace": [{"name": "a", "quantity": 1, "price": 1, "prize": 1}]}"#;

pub(super) async fn measure(bench: &Bench) -> Result<Vec<Figure>> {
    let item = |nth: u64| json!({"name": format!("item-{nth}"), "quantity": 1, "price": 250});
    let items = Vec::from_iter((0..bench.sized(10)).map(item));
    let input = format!("{} fields", 3 * items.len());
    let body = json!({"Replace": items}).to_string();

    let (_strict, ours) = start(bench, STRICT, body.clone()).await?;
    let (_lenient, baseline) = start(bench, LENIENT, body).await?;
    let figure = Figure::new("hosted commands, per second", &input, "`ignore_unknown_fields`");
    Ok(vec![compare(bench, figure, [ours, baseline]).await?])
}

/// Returns the process of a host, and the calls that send it this body.
async fn start(bench: &Bench, role: &str, body: String) -> Result<(Process, Side)> {
    let address = free_address();
    let mut command = this_program(&format!("{role} serve --dev --rest-listen {address}"))?;
    command.arg("--data-dir").arg(bench.path(role));
    let mut process = Process::of(command, bench.path(&format!("{role}.log")));
    process.try_start()?;
    until("the host is ready", async || process.ended().is_some() || probe(address).await.is_ok())
        .await;
    process.check()?;

    let is_refused = send(connect(address).await?, MISSPELT.to_owned()).await.is_err();
    ensure!(is_refused == (role == STRICT), "{role} is wrong about an unknown field");

    let mut connections = Vec::new();
    for _ in 0..CALLERS {
        connections.push(connect(address).await?);
    }
    Ok((process, Side::new(connections, move |connection, _| send(connection, body.clone()))))
}

async fn probe(address: SocketAddr) -> Result<()> {
    connect(address).await?.send(Request::get("/readyz"), String::new()).await.map(drop)
}

async fn send(connection: HttpConnection, body: String) -> Result<()> {
    connection.send(Request::post("/v1/commands"), body).await.map(drop)
}

async fn connect(address: SocketAddr) -> Result<HttpConnection> {
    let tcp = TcpStream::connect(address).await?;
    tcp.set_nodelay(true)?;
    Box::pin(HttpConnection::over(tcp)).await
}
