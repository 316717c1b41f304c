//! Serves a screen that runs in another process. This protocol is private, and not in the schema.
//!
//! The screen sends [`GREETING`], and then queries, which are answered in their order. Other
//! notices may come between the answers.

use std::io;
use std::time::Duration;

use futures_util::stream::{BoxStream, StreamExt};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use telegraph_sdk::client::Client;
use telegraph_sdk::session::SessionState;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::response::command_error::CommandError;
use crate::socket::lines::{MAX_REQUEST_BYTES, read_lines, write_line};
use crate::text::ending;
use crate::text::language::Phrase;
use crate::view::online::{Arrival, Online};
use crate::view::query::Query;

/// First line of a screen. Raise the number when a query, an answer or a notice changes: a program
/// with another number, or with none, refuses the line as an unknown request.
pub(super) const GREETING: &[u8] = b"{\"view\":2}\n";
/// Longest pause between two notices.
const HEARTBEAT: Duration = Duration::from_secs(2);
/// Time limit for the last notice, which a suspended screen does not read.
const FAREWELL_TIMEOUT: Duration = Duration::from_millis(500);

/// Line for the screen.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Notice {
    /// Acceptance of the greeting, with the name of the account.
    Welcome(Option<String>),
    Ok(Value),
    Err(CommandError),
    Changed,
    Arrival(Box<Arrival>),
    Alive,
    /// End of the session, with its explanation if the managers have caused it.
    Ended(Option<Phrase>),
}

/// Serves a screen that has greeted, until either side ends.
pub(super) async fn serve(
    stream: impl AsyncRead + AsyncWrite + Send + 'static,
    client: &Client,
    stop: &CancellationToken,
) -> io::Result<()> {
    let (from, mut to) = tokio::io::split(stream);
    let who = client.whoami().await.map_err(io::Error::other)?;
    if who.logged_in {
        let online = match Online::beside(client.clone()).await {
            Ok(online) => online,
            Err(error) => return write_line(&mut to, &Notice::Err(error.into())).await,
        };
        let queries = read_lines(from, MAX_REQUEST_BYTES);
        let outcome = stop.run_until_cancelled(talk(&online, who.username, queries, &mut to)).await;
        online.stop().await.map_err(io::Error::other)?;
        outcome.transpose()?;
    }
    let why = match client.whoami().await.map(|it| it.session) {
        Ok(SessionState::Over { why, reason }) => Some(ending::explain(reason, &why)),
        Ok(SessionState::None) => None,
        _ => return Ok(()),
    };
    timeout(FAREWELL_TIMEOUT, write_line(&mut to, &Notice::Ended(why))).await?
}

async fn talk(
    online: &Online,
    username: Option<String>,
    queries: BoxStream<'static, Query>,
    to: &mut (impl AsyncWrite + Unpin),
) -> io::Result<()> {
    let (mut changes, mut arrivals) = (online.changes.subscribe(), online.arrivals.subscribe());
    let mut answers = queries.then(|it| it.answer(online)).boxed();
    let mut notice = Notice::Welcome(username);
    loop {
        write_line(to, &notice).await?;
        notice = tokio::select! {
            answer = answers.next() => match answer {
                Some(Ok(value)) => Notice::Ok(value),
                Some(Err(error)) => Notice::Err(error.into()),
                None => return Ok(()),
            },
            Ok(()) = changes.changed() => Notice::Changed,
            Ok(it) = arrivals.recv() => Notice::Arrival(Box::new(it)),
            () = sleep(HEARTBEAT) => Notice::Alive,
            () = online.ended.cancelled() => return Ok(()),
        };
    }
}
