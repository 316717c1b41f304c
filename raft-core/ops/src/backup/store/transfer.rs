//! Copies a backup between two machines that have the members' credentials, but share no disk.

use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use raft_core::Tls;
use raft_core_wire::rpc::tls::{CallerTls, MemberTls};
use tokio::fs::File;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;
use tokio::runtime::Handle;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, timeout};

use crate::backup::store::input::Input;

/// Time for which each side waits for the other: enough to start a container on a busy host.
const PATIENCE: Duration = Duration::from_mins(2);

/// Time for which a stranger can hold the sender up: five of the longest round trips.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// Pause between two attempts to reach the sender.
const PAUSE: Duration = Duration::from_millis(200);

/// Sends a file to the first caller that has a member's certificate.
pub async fn send(file: &Path, listener: TcpListener, tls: &Tls) -> anyhow::Result<()> {
    let tls = MemberTls::new(tls)?;
    let mut file = File::open(file).await.with_context(|| file.display().to_string())?;
    let accepting = async {
        loop {
            let (stream, _) = listener.accept().await?;
            if let Ok(Ok(stream)) = timeout(HANDSHAKE_TIMEOUT, tls.accept(stream)).await
                && tls.is_member(&stream)
            {
                return io::Result::Ok(stream);
            }
        }
    };
    let accepted = timeout(PATIENCE, Box::pin(accepting)).await;
    let mut stream = accepted.context("nobody has asked for the backup")??;
    tokio::io::copy(&mut file, &mut stream).await?;
    stream.shutdown().await?;
    // A container that ends takes its unsent bytes with it, so the receiver closes first.
    let _ = timeout(PATIENCE, stream.read_u8()).await;
    Ok(())
}

/// Saves what [`send`] offers at an address. No file is created unless all of it arrives.
pub async fn receive(address: &str, file: PathBuf, tls: &Tls) -> anyhow::Result<()> {
    let tls = CallerTls::new(tls)?;
    let end = Instant::now() + PATIENCE;
    let stream = loop {
        match raft_core_net::dial(address).await {
            Err(_) if Instant::now() < end => sleep(PAUSE).await,
            dialled => break dialled.with_context(|| format!("nobody sends at {address}"))?,
        }
    };
    let stream = timeout(PATIENCE, tls.connect(stream)).await??;
    let name = file.clone();
    spawn_blocking(move || Input::new(name, Blocking(stream))).await??.save(None, file).await
}

/// Reads a stream on one of the runtime's blocking threads.
struct Blocking<S>(S);

impl<S: AsyncRead + Unpin> Read for Blocking<S> {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        Handle::current().block_on(async { timeout(PATIENCE, self.0.read(to)).await? })
    }
}
