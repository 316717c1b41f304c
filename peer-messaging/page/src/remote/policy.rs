//! What a remote browser may do. Whatever is not listed here is refused.
//!
//! | the request bears | it may |
//! |---|---|
//! | nothing valid | nothing below `/api` (401) |
//! | the token of a pairing link | get its form, and try the password or create the account |
//! | a browser's key | also see the lock, and learn how many messages are unread (otherwise 423) |
//! | key and credential | use the remote routes, with the dialogs and requests below |

use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use axum::http::header::AUTHORIZATION;
use axum::http::request::Parts;
use telegraph_interface::commands::Request;
use telegraph_interface::commands::files::FileCommand;
use telegraph_web::remote::Grant;

use crate::files::MAX_REMOTE_BYTES;
use crate::visitor::Visitors;

/// Maximum size of the JSON of an unlocked browser, alone or in front of a file.
const MAX_JSON_BYTES: usize = 1 << 20;
/// Time in which a request that has lost its rights can still tell the page so.
const GRACE: Duration = Duration::from_millis(250);
/// The same for a request that changes the password, or loses its link, before it can answer.
const UNLOCK_GRACE: Duration = Duration::from_secs(30);

/// Dialogs that are the same as in the local page.
pub(super) const DIALOGS: [&str; 16] = [
    "attach",
    "begin",
    "contact",
    "delete",
    "details",
    "emoji",
    "emoji-grid",
    "enlarge",
    "forward",
    "help",
    "hits",
    "invite",
    "message",
    "others",
    "search",
    "verify",
];

/// Decides on a request below `/api`, and attaches its sender to it.
pub(super) fn admit(visitors: &Arc<Visitors>, head: &mut Parts) -> Result<Grant, StatusCode> {
    let header = head.headers.get(AUTHORIZATION).and_then(|it| it.to_str().ok());
    let secrets =
        header.and_then(|it| it.strip_prefix("Bearer ")).ok_or(StatusCode::UNAUTHORIZED)?;
    // An attempt to unlock may have to replace the client, which a credential would keep open.
    let key = secrets.split_once('.').filter(|_| head.uri.path() == "/api/unlock");
    let secrets = key.map_or(secrets, |(key, _)| key);
    let visitor = visitors.identify(secrets).map_err(|_| StatusCode::SERVICE_UNAVAILABLE)?;
    let visitor = visitor.ok_or(StatusCode::UNAUTHORIZED)?;
    let (max_body_bytes, grace) = match head.uri.path() {
        "/api/unlock" => (None, UNLOCK_GRACE),
        "/api/link" => (None, GRACE),
        _ if !visitor.browser.paired => return Err(StatusCode::UNAUTHORIZED),
        "/api/root" | "/api/events" => (None, GRACE),
        _ if visitor.open().is_none() => return Err(StatusCode::LOCKED),
        "/api/password" => (None, UNLOCK_GRACE),
        "/api/file" => (Some(MAX_JSON_BYTES + MAX_REMOTE_BYTES), GRACE),
        _ => (Some(MAX_JSON_BYTES), GRACE),
    };
    let (ended, shared) = (visitor.ended(), visitor.shared.clone());
    let permit = shared.connections.clone().try_acquire_owned().ok();
    let is_protected = permit.is_some();
    let mut grant = Grant::until(async move {
        ended.cancelled().await;
        tokio::time::sleep(grace).await;
        drop((permit, shared));
    });
    grant.is_protected = is_protected;
    grant.max_body_bytes = max_body_bytes.unwrap_or(grant.max_body_bytes);
    head.extensions.insert(visitor);
    Ok(grant)
}

/// Returns `true` for the requests of daily use. None reaches a file of the host, ends a session,
/// or tests a password.
pub(super) fn allows(request: &Request) -> bool {
    match request {
        Request::Send(message) => message.file.is_none(),
        Request::Files(files) => matches!(
            files.action,
            Some(FileCommand::Accept { .. } | FileCommand::Pause(_) | FileCommand::Remove(_))
        ),
        Request::Accept(_)
        | Request::AcceptKey(_)
        | Request::Block(_)
        | Request::Cancel(_)
        | Request::Connect(_)
        | Request::Conversation(_)
        | Request::Delete(_)
        | Request::DeleteConversation(_)
        | Request::Edit(_)
        | Request::Ignore(_)
        | Request::React(_)
        | Request::Retry(_)
        | Request::Shown(_)
        | Request::Timer(_)
        | Request::Typing(_)
        | Request::Unblock(_)
        | Request::Verify(_) => true,
        _ => false,
    }
}
