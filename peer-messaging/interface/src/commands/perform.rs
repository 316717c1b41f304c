//! Execution of the requests of the local interface, for the socket and for this process alike.

mod account;
mod contacts;
mod files;
pub mod messages;
mod storage;

use peer_messaging::conversation::{ContactStanding, Scope};
use peer_messaging::{MessengerError, StoreHealth};
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;

use crate::commands::request::{Request, Whom};
use crate::response::row::is_request;
use crate::response::{Response, Status};
use crate::text::language::phrase;

/// Performs a request.
pub async fn perform(client: &Client, request: Request) -> Result<Response, ClientError> {
    match request.with_plain_name() {
        Request::Send(outgoing) => messages::send(client, outgoing).await,
        Request::Read { with, page, limit, peek, by_time } => {
            messages::read(client, with, page, limit, peek, by_time == Some(true)).await
        }
        Request::Search(search) => messages::search(client, search).await,
        Request::Showing { numbers } => {
            client.messenger().await?.mark_showing(&numbers).await?;
            Ok(phrase!("done").into())
        }
        Request::Shown { numbers } => {
            client.mark_shown(numbers).await.map(|()| phrase!("marked").into())
        }
        Request::Edit { message, text, markdown } => {
            messages::edit(client, &message, text, markdown).await
        }
        Request::React { message, emoji } => messages::react(client, &message, emoji).await,
        Request::Delete { message, for_both } => messages::delete(client, &message, for_both).await,
        Request::Cancel { message } => messages::cancel(client, &message).await,
        Request::Retry { message } => messages::retry(client, &message).await,
        Request::Status { message: Some(it), wait } => messages::status(client, &it, wait).await,
        Request::Status { message: None, .. } => status(client).await,
        Request::Subscribe { after } => subscribe(client, after).await,
        Request::Conversations { archived } => contacts::conversations(client, archived).await,
        Request::Conversation(settings) => contacts::set(client, settings).await,
        Request::Timer { username, seconds } => contacts::timer(client, &username, seconds).await,
        Request::Typing { to } => contacts::typing(client, &to).await,
        Request::Connect(Whom { whom }) => contacts::connect(client, &whom).await,
        Request::Contacts => contacts::list(client, None).await,
        Request::Requests { ignored } => contacts::requests(client, ignored).await,
        Request::Accept(Whom { whom }) => contacts::accept(client, &whom).await,
        Request::Ignore(Whom { whom }) => contacts::ignore(client, &whom).await,
        Request::Block { whom: Some(whom) } => contacts::block(client, &whom).await,
        Request::Block { whom: None } => {
            contacts::list(client, Some(ContactStanding::Blocked)).await
        }
        Request::Unblock(Whom { whom }) => contacts::unblock(client, &whom).await,
        Request::AcceptKey { username, account } => {
            contacts::accept_key(client, &username, account).await
        }
        Request::Verify(request) => contacts::verify(client, request).await,
        Request::Link => Ok(Response::Link { link: client.link().await?.to_string() }),
        Request::Add { link } => contacts::add(client, &link).await,
        Request::Name { display_name } => contacts::name(client, display_name).await,
        Request::Whoami => Ok(Response::Whoami(client.whoami_confirmed().await?)),
        Request::Peers => account::peers(client).await,
        Request::Seen { username } => account::seen(client, &username.parse()?).await,
        Request::Devices => account::devices(client).await,
        Request::Sessions => account::sessions(client).await,
        Request::RevokeOthers => account::revoke_others(client).await,
        Request::Revoke { session_id } => {
            client.revoke(&session_id).await.map(|()| phrase!("revoked").into())
        }
        Request::Logout => client.logout().await.map(|()| phrase!("logged-out").into()),
        Request::Passwd { old, new } => account::change_password(client, old, new).await,
        Request::DeleteAccount { password } => account::delete(client, password).await,
        Request::Files { action } => files::perform(client, action).await,
        Request::Export { path, format, passphrase } => {
            storage::export(client, path, format, passphrase).await
        }
        Request::Import { path, passphrase } => storage::import(client, path, passphrase).await,
        Request::Backup { path, passphrase } => storage::back_up(client, path, passphrase).await,
        Request::Retention { messages, files } => storage::retention(client, messages, files).await,
        Request::Compact => storage::compact(client).await,
    }
}

async fn subscribe(client: &Client, after: Option<u64>) -> Result<Response, ClientError> {
    let messenger = client.messenger().await?;
    let (first, last) = (messenger.first_cursor()?, messenger.last_cursor());
    match after.unwrap_or(last) {
        cursor if cursor < first => Err(MessengerError::CursorExpired(first).into()),
        cursor if cursor <= last => Ok(Response::Subscribed { cursor }),
        _ => Err(MessengerError::CursorAhead(last).into()),
    }
}

async fn status(client: &Client) -> Result<Response, ClientError> {
    let (messenger, who, options) =
        (client.messenger().await?, client.whoami().await?, client.options());
    let store_error = match messenger.store_health().borrow().clone() {
        StoreHealth::Healthy => None,
        StoreHealth::Waiting(why) | StoreHealth::Failed(why) => {
            Some(Box::new(ClientError::from(why).into()))
        }
    };
    Ok(Response::Status(Status {
        store_error,
        cursor: messenger.last_cursor(),
        username: who.username.unwrap_or_default(),
        display_name: messenger.display_name()?,
        address: who.address,
        hidden: options.hidden,
        receipts: options.read_receipts,
        typing: options.typing,
        accept_all: options.accept_all,
        port_mapping: client.port_mapping().await,
        pending: who.pending.unwrap_or(0),
        unread: messenger.count_unread(&Scope::Contacts).await?.0,
        requests: messenger.conversations().await?.into_iter().filter(is_request).count() as u64,
    }))
}
