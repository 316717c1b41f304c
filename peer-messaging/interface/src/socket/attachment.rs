//! Connection of a screen to the process that holds its profile. It is made again when it breaks.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{BoxStream, StreamExt};
use raft_core_net::connect_local;
use serde_json::Value;
use telegraph_sdk::internal::exit_code::{AUTHENTICATION, CONFLICT};
use telegraph_sdk::internal::profile::Profile;
use tokio::io::AsyncWriteExt;
use tokio::net::unix::OwnedWriteHalf;
use tokio::sync::{broadcast, mpsc, oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::commands::{Request, Response};
use crate::response::command_error::CommandError;
use crate::socket::control::{ControlError, send_request};
use crate::socket::lines::{MAX_RESPONSE_BYTES, read_lines, write_line};
use crate::socket::viewer::{GREETING, Notice};
use crate::text::language::{Phrase, phrase};
use crate::view::online::{ARRIVALS, Arrival};
use crate::view::query::Query;

/// Time without a notice after which the holder counts as suspended: five of its heartbeats.
const SILENCE: Duration = Duration::from_secs(10);
/// Pause before each attempt to connect again.
const RETRY: Duration = Duration::from_millis(250);
/// Time for which a request is awaited after a break. A holder that ends answers for a second more.
const LAST_ANSWER: Duration = Duration::from_secs(2);

type Asked = (Query, oneshot::Sender<Result<Value, CommandError>>);

/// Reason why a screen has no client that is online.
#[derive(Debug, Clone)]
pub struct Absence {
    pub error: CommandError,
    /// Explanation of the managers.
    pub detail: Option<String>,
}

/// Handle of the task that keeps the connection.
#[derive(Debug)]
pub struct Attachment {
    pub(super) shared: Arc<Shared>,
    queries: mpsc::Sender<Asked>,
    _task: JoinSet<()>,
}

#[derive(Debug)]
pub(super) struct Shared {
    profile: PathBuf,
    pub(super) changes: watch::Sender<()>,
    pub(super) arrivals: broadcast::Sender<Arrival>,
    pub(super) absence: watch::Sender<Option<Absence>>,
}

struct Connection {
    username: Option<String>,
    notices: BoxStream<'static, Notice>,
    to: OwnedWriteHalf,
}

impl Absence {
    pub(super) fn of_session(ending: Option<Phrase>) -> Self {
        let detail = ending.map(|it| it.to_string());
        Self { error: CommandError::new(AUTHENTICATION, phrase!("error-chat-ended")), detail }
    }

    fn gone() -> Self {
        CommandError::new(CONFLICT, phrase!("error-holder-gone")).into()
    }

    fn silent() -> Self {
        CommandError::new(CONFLICT, phrase!("error-holder-silent")).into()
    }
}

impl From<CommandError> for Absence {
    fn from(error: CommandError) -> Self {
        Self { error, detail: None }
    }
}

impl Attachment {
    /// Connects to the holder of a profile.
    pub async fn open(profile: &Path) -> Result<Self, CommandError> {
        let connection = Connection::open(profile).await.map_err(|it| it.error)?;
        let shared = Arc::new(Shared {
            profile: profile.into(),
            changes: watch::Sender::new(()),
            arrivals: broadcast::Sender::new(ARRIVALS),
            absence: watch::Sender::new(None),
        });
        let ((queries, asked), mut task) = (mpsc::channel(1), JoinSet::new());
        task.spawn(shared.clone().keep(connection, asked));
        Ok(Self { shared, queries, _task: task })
    }

    pub(super) async fn ask(&self, query: Query) -> Result<Value, CommandError> {
        let (reply, answer) = oneshot::channel();
        let exchange = async {
            self.queries.send((query, reply)).await.ok()?;
            answer.await.ok()
        };
        tokio::select! {
            biased;
            error = self.broken() => Err(error),
            Some(answer) = exchange => answer,
        }
    }

    /// Sends a request on a connection of its own, so that a slow one holds nothing up.
    pub(super) async fn perform(&self, request: &Request) -> Result<Response, CommandError> {
        if let Some(absence) = &*self.shared.absence.borrow() {
            return Err(absence.error.clone());
        }
        let given_up = async {
            self.broken().await;
            sleep(LAST_ANSWER).await;
        };
        let why: io::Error = tokio::select! {
            sent = send_request(&self.shared.profile, request) => match sent {
                Ok((outcome, _)) => return outcome,
                Err(ControlError::NotListening(_)) => return Err(Absence::gone().error),
                Err(ControlError::NoResponse(why)) => why,
            },
            () = given_up => ErrorKind::TimedOut.into(),
        };
        Err(CommandError::new(CONFLICT, phrase!("error-no-response", why)))
    }

    /// Waits until there is no connection.
    async fn broken(&self) -> CommandError {
        let mut absence = self.shared.absence.subscribe();
        let found = absence.wait_for(Option::is_some).await.ok().and_then(|it| it.clone());
        found.unwrap_or_else(Absence::gone).error
    }
}

impl Shared {
    async fn keep(self: Arc<Self>, first: Connection, mut asked: mpsc::Receiver<Asked>) {
        let (username, mut next) = (first.username.clone(), Ok(first));
        loop {
            let absence = match next {
                Ok(connection) if connection.username == username => {
                    self.report(None);
                    self.follow(connection, &mut asked).await
                }
                // Text that was typed for one account must not be sent by another.
                Ok(_) => Absence::of_session(None),
                Err(absence) => absence,
            };
            // The end of a session also explains why its program is gone.
            let is_explained = |it: &Absence| it.error.exit_code == AUTHENTICATION;
            if !self.absence.borrow().as_ref().is_some_and(is_explained) {
                self.report(Some(absence));
            }
            sleep(RETRY).await;
            next = Connection::open(&self.profile).await;
        }
    }

    fn report(&self, absence: Option<Absence>) {
        self.absence.send_replace(absence);
        self.changes.send_replace(());
    }

    /// Passes queries and notices on, until the connection breaks.
    async fn follow(&self, mut it: Connection, asked: &mut mpsc::Receiver<Asked>) -> Absence {
        let mut waiting = None;
        loop {
            let notice = tokio::select! {
                notice = it.next() => notice,
                Some((query, reply)) = asked.recv(), if waiting.is_none() => {
                    if !reply.is_closed() {
                        // The next notice explains why a write has failed.
                        let _ = timeout(SILENCE, write_line(&mut it.to, &query)).await;
                        waiting = Some(reply);
                    }
                    continue;
                }
            };
            let mut answer = |outcome| drop(waiting.take().map(|reply| reply.send(outcome)));
            match notice {
                Ok(Notice::Ok(value)) => answer(Ok(value)),
                Ok(Notice::Err(error)) => answer(Err(error)),
                Ok(Notice::Changed) => self.changes.send_replace(()),
                Ok(Notice::Arrival(it)) => drop(self.arrivals.send(*it)),
                Ok(_) => {}
                Err(absence) => return absence,
            }
        }
    }
}

impl Connection {
    async fn open(profile: &Path) -> Result<Self, Absence> {
        let stream = connect_local(&Profile::socket_of(profile)).await;
        let (from, mut to) = stream.map_err(|_| Absence::gone())?.into_split();
        to.write_all(GREETING).await.map_err(|_| Absence::gone())?;
        let mut it = Self { username: None, notices: read_lines(from, MAX_RESPONSE_BYTES), to };
        match it.next().await? {
            Notice::Welcome(username) => Ok(Self { username, ..it }),
            Notice::Err(error) if error.code() != "error-request" => Err(error.into()),
            _ => Err(CommandError::new(CONFLICT, phrase!("error-holder-version")).into()),
        }
    }

    async fn next(&mut self) -> Result<Notice, Absence> {
        match timeout(SILENCE, self.notices.next()).await {
            Ok(Some(Notice::Ended(why))) => Err(Absence::of_session(why)),
            Ok(notice) => notice.ok_or_else(Absence::gone),
            Err(_) => Err(Absence::silent()),
        }
    }
}
