//! Socket through which other commands reach the process that holds the profile.
//!
//! Requests, replies and events are lines of JSON (`docs/messenger/socket-api.md`). Only the
//! profile's owner can open the socket: it lies in a directory that other users cannot enter, and
//! its own mode excludes them as well.
//!
//! A connection that sends no request is closed to make room for others. A connection whose request
//! is being performed is not.

use std::fs;
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use raft_core_net::{
    Admission, Admitted, Limits, accept_with, connect_local, descriptors, listen_local,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use telegraph_sdk::client::Client;
use telegraph_sdk::internal::exit_code::TEMPORARY;
use telegraph_sdk::internal::profile::Profile;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::Semaphore;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use zeroize::Zeroizing;

use crate::commands::status::Subscribed;
use crate::commands::{Request, Response, perform};
use crate::log_target::LOG;
use crate::response::command_error::CommandError;
use crate::socket::lines::{MAX_REQUEST_BYTES, MAX_RESPONSE_BYTES, write_line};
use crate::socket::subscription::{self, EventRow};
use crate::socket::viewer;
use crate::text::language::phrase;

/// Maximum number of commands served at a time. Further ones wait in the socket's own queue.
const MAX_CONNECTIONS: usize = 32;
/// Percentage of this process's file descriptors that such commands may use.
const DESCRIPTORS_PERCENT: usize = 10;
/// Delay before checking again whether one of them is done.
const ADMISSION_RETRY: Duration = Duration::from_millis(20);
/// Address of all callers: they run on this machine.
const CALLER_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);
/// Maximum time that the shutdown of the program waits for running commands. It is short
/// because one may be waiting for a recipient, and its message stays in the outbox.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

/// Answer to a request.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Reply {
    Ok(Response),
    Err(CommandError),
}

/// Line of the local interface of `telegraph`.
#[derive(JsonSchema)]
#[serde(untagged)]
#[expect(dead_code, reason = "only its schema is used")]
enum Line {
    Request(Box<Request>),
    Reply(Box<Reply>),
    Event(Box<EventRow>),
}

/// Reason why the process that holds the profile gave no answer.
#[derive(Debug, thiserror::Error)]
pub enum ControlError {
    /// No process is listening, so nothing was requested.
    #[error(
        "the profile is in use, but nobody answers for it on the control socket (try again, or end \
         the process that uses it)"
    )]
    NotListening(#[source] io::Error),
    /// The request was sent, but no complete answer came. The request may have been performed.
    #[error(
        "the process that uses the profile did not answer, but may have carried out the request \
         (check the result before you retry)"
    )]
    NoResponse(#[source] io::Error),
}

/// Listening side of the socket.
#[derive(Debug)]
pub struct ControlServer {
    path: PathBuf,
    pub(crate) stop: CancellationToken,
    tasks: TaskTracker,
}

impl ControlServer {
    /// Listens in the profile's directory. The caller holds the profile, so a socket found there
    /// belongs to a process that has ended.
    pub fn bind(client: Client, directory: &Path) -> io::Result<Self> {
        let path = Profile::socket_of(directory);
        let listener = listen_local(&path)?;
        let (stop, tasks) = (CancellationToken::new(), TaskTracker::new());
        tasks.spawn(serve(listener, client, stop.clone(), tasks.clone()));
        Ok(Self { path, stop, tasks })
    }

    /// Stops listening, once all running commands are answered.
    pub async fn finish(self) {
        self.stop.cancel();
        self.tasks.close();
        self.tasks.wait().await;
        self.shutdown().await;
    }

    /// Stops listening. Running commands get `SHUTDOWN_TIMEOUT` to be answered: one of them may
    /// be waiting until the recipient reads a message.
    pub async fn shutdown(self) {
        self.stop.cancel();
        self.tasks.close();
        if tokio::time::timeout(SHUTDOWN_TIMEOUT, self.tasks.wait()).await.is_err() {
            tracing::debug!(target: LOG, "closed the control socket with a command still running");
        }
        if let Err(error) = fs::remove_file(&self.path) {
            tracing::debug!(
                target: LOG,
                %error,
                "failed to remove the control socket; no action is needed"
            );
        }
    }
}

/// Returns `true` if the process that holds the profile accepts connections. A socket file may
/// outlive its process.
pub async fn is_listening(directory: &Path) -> bool {
    connect_local(&Profile::socket_of(directory)).await.is_ok()
}

async fn serve(
    listener: UnixListener,
    client: Client,
    stop: CancellationToken,
    tasks: TaskTracker,
) {
    let all = descriptors::affordable(MAX_CONNECTIONS, DESCRIPTORS_PERCENT);
    let admission =
        Admission::new(Limits { per_network: all, per_address: all, ..Limits::of(all) });
    // Subscribers and screens stay, and must leave room for commands.
    let subscribers = Arc::new(Semaphore::new(all / 2));
    loop {
        let stream = tokio::select! {
            () = stop.cancelled() => return,
            stream = accept(&listener, &admission) => stream,
        };
        let (client, stop, subscribers) = (client.clone(), stop.clone(), subscribers.clone());
        tasks.spawn(async move {
            if let Err(error) =
                Box::pin(serve_connection(stream, &client, &subscribers, &stop)).await
            {
                tracing::debug!(target: LOG, %error, "a control socket connection failed");
            }
        });
    }
}

async fn accept(listener: &UnixListener, admission: &Admission) -> Admitted<UnixStream> {
    let (stream, _) = accept_with(|| listener.accept()).await;
    loop {
        // When all places are taken by running commands, one of them will end and free its place.
        match admission.admit(CALLER_ADDRESS) {
            Ok(slot) => return Admitted::new(stream, slot),
            Err(_) => sleep(ADMISSION_RETRY).await,
        }
    }
}

/// Answers requests in their order, until the caller leaves, subscribes or greets as a screen.
async fn serve_connection(
    stream: Admitted<UnixStream>,
    client: &Client,
    subscribers: &Semaphore,
    stop: &CancellationToken,
) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    loop {
        let (mut line, mut limited) =
            (Zeroizing::new(Vec::new()), (&mut stream).take(MAX_REQUEST_BYTES));
        if stop.run_until_cancelled(limited.read_until(b'\n', &mut line)).await.unwrap_or(Ok(0))?
            == 0
        {
            return Ok(());
        }
        let _busy = stream.get_ref().slot().busy();
        if line.len() as u64 == MAX_REQUEST_BYTES {
            let error = CommandError::usage(phrase!("error-request-too-long"));
            return write_line(&mut stream, &Reply::Err(error)).await;
        }
        let crowded = || Reply::Err(CommandError::new(TEMPORARY, phrase!("error-subscribers")));
        if *line == viewer::GREETING {
            return match subscribers.try_acquire() {
                Ok(_place) => Box::pin(viewer::serve(stream, client, stop)).await,
                Err(_) => write_line(&mut stream, &crowded()).await,
            };
        }
        let reply = match answer(client, serde_json::from_slice(&line)).await {
            Ok(Response::Subscribed(Subscribed { cursor })) => match subscribers.try_acquire() {
                Ok(_place) => {
                    return stop
                        .run_until_cancelled(publish(stream, client, cursor))
                        .await
                        .unwrap_or(Ok(()));
                }
                Err(_) => crowded(),
            },
            outcome => outcome.map_or_else(Reply::Err, Reply::Ok),
        };
        write_line(&mut stream, &reply).await?;
    }
}

pub(crate) async fn answer(
    client: &Client,
    parsed: serde_json::Result<Request>,
) -> Result<Response, CommandError> {
    let request = parsed.map_err(|error| CommandError::usage(phrase!("error-request", error)))?;
    Ok(Box::pin(perform(client, request)).await?)
}

/// Confirms a subscription, and writes its events until the caller closes its end or writes more.
async fn publish(
    mut stream: BufReader<Admitted<UnixStream>>,
    client: &Client,
    cursor: u64,
) -> io::Result<()> {
    let messenger = client.messenger().await.map_err(io::Error::other)?;
    let mut passing = subscription::passing(client, &messenger);
    let mut updates = subscription::updates(messenger.clone(), cursor);
    write_line(&mut stream, &Reply::Ok(Response::Subscribed(Subscribed { cursor }))).await?;
    loop {
        let event = tokio::select! {
            update = updates.next() => update.map(|it| EventRow::of(&messenger, &it)),
            event = passing.next() => event,
            _ = stream.fill_buf() => None,
        };
        let Some(event) = event else { return Ok(()) };
        write_line(&mut stream, &event).await?;
    }
}

/// Sends a request to the process that holds the profile in `directory`. Returns its answer, and
/// the connection, on which events may follow.
pub async fn send_request(
    directory: &Path,
    request: &Request,
) -> Result<(Result<Response, CommandError>, BufReader<UnixStream>), ControlError> {
    let stream = connect_local(&Profile::socket_of(directory)).await;
    let mut stream = BufReader::new(stream.map_err(ControlError::NotListening)?);
    let exchange = async {
        write_line(&mut stream, request).await?;
        Ok(serde_json::from_str(&read_line(&mut stream).await?)?)
    };
    match exchange.await.map_err(ControlError::NoResponse)? {
        Reply::Ok(response) => Ok((Ok(response), stream)),
        Reply::Err(error) => Ok((Err(error), stream)),
    }
}

/// Reads a reply or an event. Fails if the connection ends before the line does.
pub async fn read_line(stream: &mut BufReader<UnixStream>) -> io::Result<String> {
    let mut line = String::new();
    stream.take(MAX_RESPONSE_BYTES).read_line(&mut line).await?;
    if line.pop() == Some('\n') { Ok(line) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
}

/// Returns the JSON Schema of all lines.
pub fn schema() -> String {
    format!("{:#}", schemars::schema_for!(Line).as_value())
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt;

    use super::*;
    use crate::commands::status::Whoami;

    const WHOAMI: Request = Request::Whoami(Whoami {});

    #[tokio::test]
    async fn where_no_process_listens_nothing_was_requested() {
        let directory = tempfile::tempdir().unwrap();
        assert!(!is_listening(directory.path()).await);
        let asked = send_request(directory.path(), &WHOAMI).await;
        assert!(matches!(asked, Err(ControlError::NotListening(_))), "{asked:?}");
    }

    #[tokio::test]
    async fn who_is_asked_and_ends_in_the_middle_is_told_from_nobody() {
        let directory = tempfile::tempdir().unwrap();
        let listener = UnixListener::bind(Profile::socket_of(directory.path())).unwrap();
        for response in ["", "{\"ok\":"] {
            let half = async {
                let (mut stream, _) = listener.accept().await.unwrap();
                let mut asked = String::new();
                BufReader::new(&mut stream).read_line(&mut asked).await.unwrap();
                stream.write_all(response.as_bytes()).await.unwrap();
            };
            let (asked, ()) = tokio::join!(send_request(directory.path(), &WHOAMI), half);
            assert!(matches!(asked, Err(ControlError::NoResponse(_))), "{asked:?}");
        }
    }
}
