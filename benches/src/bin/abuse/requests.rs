//! Requests at a constant rate, independent of the replies.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use bytes::Bytes;
use http::{Method, StatusCode};
use tokio::sync::Mutex;
use tokio::task::JoinSet;
use tokio::time::{interval, timeout};

use crate::https::{Caller, Connection};

/// Maximum number of unanswered requests of one stream.
const MOST_WAITING: usize = 2_000;
/// Timeout of a request.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Creates the body of the request with the given number.
pub(crate) type Bodies = Box<dyn Fn(u64) -> Bytes + Send>;

/// Slot for a connection, which is opened on demand.
type ConnectionSlot = Arc<Mutex<Option<Connection>>>;

/// Posts `body(0)`, `body(1)` and so on to a path, at a constant rate and without end, in turn over
/// the given number of connections. `conflicts` counts the replies that reveal that the requested
/// name exists.
pub(crate) async fn stream(
    (caller, to): (Caller, SocketAddr),
    path: &'static str,
    token: Option<String>,
    (connections, per_second): (usize, u32),
    body: impl Fn(u64) -> Bytes,
    conflicts: Arc<AtomicU64>,
) {
    let places: Vec<ConnectionSlot> = (0..connections).map(|_| ConnectionSlot::default()).collect();
    let mut ticks = interval(Duration::from_secs(1) / per_second);
    let mut waiting = JoinSet::new();
    for (number, place) in (0..).zip(places.iter().cycle()) {
        ticks.tick().await;
        while waiting.try_join_next().is_some() {}
        if waiting.len() >= MOST_WAITING {
            continue;
        }
        let (caller, place, conflicts) =
            (caller.clone(), Arc::clone(place), Arc::clone(&conflicts));
        let (token, body) = (token.clone(), body(number));
        waiting.spawn(timeout(TIMEOUT, async move {
            let connection = connection(&caller, to, &place).await?;
            let (status, _) = connection.send(Method::POST, path, token.as_deref(), body).await?;
            if status == StatusCode::CONFLICT {
                conflicts.fetch_add(1, Relaxed);
            }
            anyhow::Ok(())
        }));
    }
}

/// Returns the connection in a slot, or opens a new one if it is closed.
async fn connection(
    caller: &Caller,
    to: SocketAddr,
    place: &ConnectionSlot,
) -> anyhow::Result<Connection> {
    let mut place = place.lock().await;
    match &*place {
        Some(connection) if connection.is_open() => Ok(connection.clone()),
        _ => {
            let connection = caller.connect(to).await?;
            *place = Some(connection.clone());
            Ok(connection)
        }
    }
}
