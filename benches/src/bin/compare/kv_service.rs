//! raft-core's example kv_service: its build, the start of its members, and calls to them.
//!
//! Writes go through the remote client, whose callers share one long-lived stream to the leader.
//! Reads use the example's own HTTP/2 interface, which has no TLS, or typed queries.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use bytes::Bytes;
use http::{Method, Request, StatusCode};
use http_body_util::{BodyExt as _, Full};
use hyper::client::conn::http2::{self, SendRequest};
use hyper_util::rt::{TokioExecutor, TokioIo};
use raft_core_client::query::{QueryClient, ReadLevel};
use raft_core_client::{Answer, ClientConfig, CommandError, Packer, codec};
use raft_core_net::discovery::Discovery;
use serde::{Deserialize, Serialize, Serializer};
use telegraph_service::certs::SERVER_NAME;
use tokio::net::TcpStream;

use crate::command::{KvCommand, Outcome, PACK_VERSION};
use crate::credentials::Credentials;
use crate::system::{Address, Status};

/// Timeout of a call, longer than any relevant duration.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Builds the example and returns the path of the executable.
pub(crate) fn build() -> anyhow::Result<PathBuf> {
    let built = Command::new(env!("CARGO"))
        .args([
            "build",
            "--profile",
            "dist",
            "--locked",
            "-p",
            "raft-core",
            "--example",
            "kv_service",
        ])
        .args(["--message-format", "json-render-diagnostics"])
        .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/.."))
        .stderr(Stdio::inherit())
        .output()
        .context("cargo")?;
    ensure!(built.status.success(), "kv_service is not built");
    let said = String::from_utf8_lossy(&built.stdout);
    said.lines().find_map(executable).context("cargo does not say where kv_service is")
}

/// Returns the path of the executable if a line of cargo's output contains it.
fn executable(line: &str) -> Option<PathBuf> {
    #[derive(Deserialize)]
    struct Target {
        name: String,
    }
    #[derive(Deserialize)]
    struct Artifact {
        target: Target,
        executable: PathBuf,
    }
    let artifact: Artifact = serde_json::from_str(line).ok()?;
    (artifact.target.name == "kv_service").then_some(artifact.executable)
}

/// Returns the arguments of member `index` with its data in `directory`.
pub(crate) fn arguments(
    index: usize,
    all: &[Address],
    directory: &Path,
    credentials: Option<&Credentials>,
) -> Vec<OsString> {
    let members: Vec<String> = all
        .iter()
        .enumerate()
        .map(|(index, address)| format!("{}={}", index + 1, address.advertised))
        .collect();
    let mut arguments: Vec<OsString> = vec![
        "--id".into(),
        (index + 1).to_string().into(),
        "--data".into(),
        directory.into(),
        "--http".into(),
        all[index].client.clone().into(),
        "--listen".into(),
        all[index].peer.clone().into(),
        "--members".into(),
        members.join(",").into(),
    ];
    match credentials {
        None => arguments.push("--plaintext".into()),
        Some(Credentials { ca, cert, key, .. }) => {
            for (flag, path) in [("--ca", ca), ("--cert", cert), ("--key", key)] {
                arguments.extend([flag.into(), path.clone().into_os_string()]);
            }
            arguments.extend(["--server-name".into(), SERVER_NAME.into()]);
        }
    }
    arguments
}

/// Requests the status of a member.
pub(crate) async fn status(http: &str) -> anyhow::Result<Status> {
    let (_, body) = fetch(&mut connect(http).await?, "/status", None).await?;
    Ok(serde_json::from_slice(&body)?)
}

type Connection = SendRequest<Full<Bytes>>;

/// The remote client for writes, and connections for reads.
#[derive(Clone, Debug)]
pub(crate) struct Client {
    writes: raft_core_client::Client,
    reads: Vec<Connection>,
    queries: QueryClient<String, Option<Vec<u8>>>,
    packer: Option<Packer<Put, u8>>,
}

/// A change that owns its key and value.
struct Put((String, Bytes));

impl Serialize for Put {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let Put((key, value)) = self;
        KvCommand::Put { key, value }.serialize(to)
    }
}

fn pack(puts: &[Put]) -> Result<raft_core_client::Command, CommandError> {
    Ok(raft_core_client::Command::new(codec::encode(puts)?).with_version(PACK_VERSION))
}

fn understood(reply: &[u8]) -> anyhow::Result<()> {
    match Outcome::decode(reply) {
        Some(Outcome::New | Outcome::Known) => Ok(()),
        Some(Outcome::Refused) | None => bail!("the change was not understood"),
    }
}

impl Client {
    /// Creates a load client that calls the leader.
    pub(crate) async fn to_leader(
        all: &[Address],
        leader: usize,
        connections: usize,
        credentials: Option<&Credentials>,
    ) -> anyhow::Result<Client> {
        let mut client = Client::to_all(&all[leader..=leader], credentials).await?;
        let session = client.writes.open_session(TIMEOUT).await?;
        client.packer = Some(Packer::new(1, TIMEOUT, move |puts, left| {
            let (session, command) = (session.clone(), pack(&puts));
            async move {
                let applied = session.propose(command?, left).await?;
                Ok(Answer { position: applied.position, value: applied.reply.into() })
            }
        }));
        for _ in 0..connections {
            client.reads.push(connect(&all[leader].client).await?);
        }
        Ok(client)
    }

    /// Creates a client for writes only, which finds the leader itself.
    pub(crate) async fn to_all(
        all: &[Address],
        credentials: Option<&Credentials>,
    ) -> anyhow::Result<Client> {
        let writes = remote_client(all, credentials).await?;
        let queries = QueryClient::new(writes.clone());
        Ok(Client { writes, reads: Vec::new(), queries, packer: None })
    }

    pub(crate) async fn put(&self, key: &str, value: &[u8]) -> anyhow::Result<()> {
        let command = KvCommand::Put { key, value }.encode()?;
        understood(&self.writes.propose(command, TIMEOUT).await?.reply)
    }

    /// Writes with an HTTP/2 request of its own, on the connection selected by `turn`.
    pub(crate) async fn put_by_request(
        &self,
        turn: usize,
        key: &str,
        value: Bytes,
    ) -> anyhow::Result<()> {
        let mut connection = self.reads[turn % self.reads.len()].clone();
        let (status, body) = fetch(&mut connection, &format!("/kv/{key}"), Some(value)).await?;
        ensure!(status.is_success(), "{status}: {}", String::from_utf8_lossy(&body));
        Ok(())
    }

    /// Writes in one entry with other callers, exactly once.
    pub(crate) async fn put_packed(&self, pair: (String, Bytes)) -> anyhow::Result<()> {
        let packer = self.packer.as_ref().context("only a load client packs")?;
        understood(&[packer.propose(Put(pair)).await?.value])
    }

    /// Writes all pairs with one command.
    pub(crate) async fn put_all(&self, pairs: Vec<(String, Bytes)>) -> anyhow::Result<()> {
        let command = pack(&Vec::from_iter(pairs.into_iter().map(Put)))?;
        self.writes.propose(command, TIMEOUT).await?.reply.chunks(1).try_for_each(understood)
    }

    /// Writes each pair with a command of its own.
    pub(crate) async fn put_batch(&self, pairs: Vec<(String, Bytes)>) -> anyhow::Result<()> {
        let commands = pairs.into_iter().map(|pair| codec::encode(&Put(pair)));
        let commands: Vec<_> = commands.collect::<Result<_, _>>()?;
        let outcomes = self.writes.propose_batch(commands, TIMEOUT).await;
        outcomes.into_iter().try_for_each(|outcome| understood(&outcome?.reply))
    }

    /// Reads linearizably by a typed query.
    pub(crate) async fn query(&self, key: String) -> anyhow::Result<Option<Bytes>> {
        Ok(self.queries.query(&key, ReadLevel::Linearizable, TIMEOUT).await?.value.map(Bytes::from))
    }

    /// Reads linearizably through the connection selected by `turn`.
    pub(crate) async fn get(&self, turn: usize, key: &str) -> anyhow::Result<Option<Bytes>> {
        let mut connection = self.reads[turn % self.reads.len()].clone();
        read(&mut connection, key).await
    }
}

/// Connects raft-core's remote client to the members of any service.
pub(crate) async fn remote_client(
    all: &[Address],
    credentials: Option<&Credentials>,
) -> anyhow::Result<raft_core_client::Client> {
    let config = ClientConfig {
        discovery: Discovery::fixed(all.iter().map(|address| address.peer.clone())),
        tls: credentials.map(|credentials| credentials.tls.clone()),
        allow_plaintext: credentials.is_none(),
        ..ClientConfig::default()
    };
    Ok(Box::pin(raft_core_client::Client::connect(config, TIMEOUT)).await?)
}

/// Reads linearizably from one member over a new connection.
pub(crate) async fn get_once(http: &str, key: &str) -> anyhow::Result<Option<Bytes>> {
    read(&mut connect(http).await?, key).await
}

async fn read(connection: &mut Connection, key: &str) -> anyhow::Result<Option<Bytes>> {
    match fetch(connection, &format!("/kv/{key}"), None).await? {
        (StatusCode::OK, body) => Ok(Some(body)),
        (StatusCode::NOT_FOUND, _) => Ok(None),
        (status, body) => bail!("{status}: {}", String::from_utf8_lossy(&body)),
    }
}

async fn connect(http: &str) -> anyhow::Result<Connection> {
    let tcp = TcpStream::connect(http).await?;
    tcp.set_nodelay(true)?;
    let (sender, connection) = http2::handshake(TokioExecutor::new(), TokioIo::new(tcp)).await?;
    // The task ends with the last sender. Its errors are reported by the requests.
    tokio::spawn(connection);
    Ok(sender)
}

/// Sends a GET, or a PUT if there is a body.
async fn fetch(
    connection: &mut Connection,
    path: &str,
    body: Option<Bytes>,
) -> anyhow::Result<(StatusCode, Bytes)> {
    connection.ready().await?;
    let method = if body.is_some() { Method::PUT } else { Method::GET };
    let request = Request::builder().method(method).uri(format!("http://member{path}"));
    let request = request.body(body.unwrap_or_default().into())?;
    let response = connection.send_request(request).await?;
    let status = response.status();
    Ok((status, response.into_body().collect().await?.to_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_example_is_found_among_what_cargo_says() {
        let line = r#"{"reason":"compiler-artifact","target":{"name":"kv_service"},
            "executable":"/there/kv_service","fresh":true}"#;
        assert_eq!(executable(line), Some(PathBuf::from("/there/kv_service")));
        assert_eq!(executable(&line.replace("kv_service", "other")), None);
        assert_eq!(executable(r#"{"reason":"build-finished","success":true}"#), None);
    }
}
