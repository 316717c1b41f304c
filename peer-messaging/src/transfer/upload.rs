//! Sending side of a transfer. A chunk is read only when the connection takes one.

use std::io::{self, ErrorKind};
use std::sync::Arc;

use futures_util::stream::{self, BoxStream, StreamExt};
use telegraph_proto::peer::file_status::Decision;
use telegraph_proto::peer::{Chunk, FetchRequest};
use tokio::task::spawn_blocking;
use tonic::Status;

use crate::context::MessengerContext;
use crate::model::file::TransferState;
use crate::store::delivery::file::Offer;
use crate::store::history::message::OWN;
use crate::store::people::peer::Peer;
use crate::transfer::report::Reporter;

/// Number of transfers with one peer from which it is sent no further file. It bounds buffers and
/// open files, and leaves room for connections that are dead unnoticed.
const MAX_TRANSFERS: usize = 12;

pub(crate) type Chunks = BoxStream<'static, Result<Chunk, Status>>;

/// Returns the chunks that `caller` asks for, if the file was offered to that key.
pub(crate) fn serve(
    context: &Arc<MessengerContext>,
    caller: Option<Peer>,
    request: &FetchRequest,
) -> Result<Chunks, Status> {
    let caller = caller.ok_or_else(not_found)?;
    let found = context.store.read_now(|view| view.find_in(&caller, OWN, &request.message_id));
    let (row, _) = found.map_err(|_| not_now())?.ok_or_else(not_found)?;
    let reporter = Reporter::new(context.clone(), available(context, row, caller.number)?);
    if reporter.others >= MAX_TRANSFERS {
        return Err(Status::resource_exhausted("too many file transfers at once; retry later"));
    }
    let Offer { file, description, .. } = &reporter.offer;
    let opened = context.store.blobs().open(&file.key, description.size_bytes);
    let mut blob = opened.map_err(|error| unreadable(&reporter.offer, &error))?;
    blob.next = request.first_chunk;
    let chunks = stream::try_unfold((blob, reporter), move |(mut blob, mut reporter)| async move {
        if blob.next_length() == 0 {
            return Ok(None);
        }
        available(&reporter.context, row, reporter.offer.peer.number)?;
        let (data, blob) =
            spawn_blocking(move || (blob.read(), blob)).await.map_err(|_| not_now())?;
        let data = data.map_err(|error| unreadable(&reporter.offer, &error))?.into();
        reporter.report(TransferState::Transferring, blob.done_bytes()).await;
        Ok(Some((Chunk { data }, (blob, reporter))))
    });
    Ok(chunks.boxed())
}

/// Returns the offer in a row, as long as its file may be sent to `peer`.
fn available(context: &MessengerContext, row: u64, peer: u64) -> Result<Offer, Status> {
    let offer = context.store.read_now(|view| view.offer(row)).map_err(|_| not_now())?;
    let offer =
        offer.filter(|it| it.is_stored() && it.peer.number == peer).ok_or_else(not_found)?;
    if offer.peer.is_held() || offer.file.ours() == Decision::Paused {
        Err(not_now())
    } else {
        Ok(offer)
    }
}

fn unreadable(offer: &Offer, error: &io::Error) -> Status {
    tracing::warn!(
        message_id = %offer.id, %error,
        "failed to read an offered file; check the profile's disk, and send the file of this \
         message again if its transfer fails"
    );
    match error.kind() {
        ErrorKind::InvalidData | ErrorKind::NotFound => Status::data_loss(
            "the sender's copy of the file is damaged or missing; ask them to send it again",
        ),
        _ => not_now(),
    }
}

fn not_found() -> Status {
    Status::not_found("no such file is offered to you; check the message id")
}

fn not_now() -> Status {
    Status::unavailable("the peer cannot handle this request now; retry later")
}
