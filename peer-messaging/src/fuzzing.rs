//! Entry points for `tests/fuzz`. Each panics if a property is violated, and returns `true` if the
//! input was accepted.

use std::net::SocketAddr;
use std::time::Duration;

use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use hyper_util::service::TowerToHyperService;
use prost::Message as _;
use telegraph_proto::account::{AccountId, DeviceId, PublicKey};
use telegraph_proto::peer::peer_service_client::PeerServiceClient;
use telegraph_proto::peer::peer_service_server::{PeerService, PeerServiceServer};
use telegraph_proto::peer::{Content, DeliverReply};
use tonic::transport::Channel;

use crate::config::MessengerConfig;
use crate::crypto::key::AccountKey;
use crate::delivery::error::DeliveryError;
use crate::delivery::send::evaluate_receipts;
use crate::model::envelope::Sender;
use crate::model::message::MessageId;
use crate::model::{content, envelope};
use crate::store::delivery::inbox::InboxLimits;
use crate::store::delivery::outbox::{Answer, Origin, OutboxLimits};
use crate::store::fuzzing::NOW_UNIX_MS;
pub use crate::store::fuzzing::{MemoryStore, log_record};
use crate::transport::connection;
use crate::transport::tls::{ALPN_REVERSE, Identity};

/// Connects to a messenger as the owner of `key`, twice. Returns the client of one connection.
/// `service` answers the messenger's calls on the other, until the runtime ends.
pub async fn connect(
    key: &AccountKey,
    (to, address): (&PublicKey, SocketAddr),
    service: impl PeerService,
) -> PeerServiceClient<Channel> {
    let (identity, limit) = (Identity::new(key).expect("TLS takes the key"), Duration::MAX);
    let reverse = connection::dial(&identity, to, address, ALPN_REVERSE, limit).await;
    let reverse = TokioIo::new(reverse.expect("the messenger listens"));
    tokio::spawn(async move {
        let service = TowerToHyperService::new(PeerServiceServer::new(service));
        let builder = auto::Builder::new(TokioExecutor::new()).http2_only();
        _ = builder.serve_connection(reverse, service).await;
    });
    connection::connect(&identity, to, address, limit).await.expect("the messenger listens").client
}

/// Checks an envelope. Its spans lie within its text, and its content can be stored anew.
pub fn envelope(encoded: &[u8], caller: &AccountId, own: &AccountId) -> bool {
    let Ok(checked) = envelope::check(encoded.to_vec(), caller, own) else { return false };
    if let Some(found) = checked.content {
        let mut ends = found.spans.iter().flat_map(|span| [span.start, span.end]);
        assert!(ends.all(|at| found.text.is_char_boundary(at as usize)), "a span is outside");
        assert_eq!(content::parse(&found.encode_to_vec()), Ok(Some(found)));
    }
    true
}

/// Composes a message, and receives the reply to the delivery of all that is pending.
pub fn deliver_reply(
    store: &MemoryStore,
    (own, to): (AccountId, &PublicKey),
    id: MessageId,
    reply: &DeliverReply,
) -> bool {
    let sender = Sender { account_id: own, device_id: DeviceId::new([1; 16]) };
    let (origin, limits) =
        (Origin { sender, unix_ms: NOW_UNIX_MS }, OutboxLimits { per_recipient: 9, total: 9 });
    let recorded = store.write(|view| {
        let (peer, text) = (view.peer_with_key(to)?, "text".into());
        let number = peer.number;
        view.compose(origin, peer, (id, Content { text, ..Content::default() }), limits)?;
        view.record_failure(number, NOW_UNIX_MS)?;
        let (results, error) = evaluate_receipts(&view.next_batch(number, 0)?, &reply.receipts);
        let (is_request, sent_unix_ms, answered_unix_ms) = (reply.is_request, 1, NOW_UNIX_MS);
        view.record_answer(
            number,
            &Answer { results, is_request, sent_unix_ms, answered_unix_ms },
        )?;
        if let Some(DeliveryError::Outdated(used)) = &error {
            view.renumber(sender, number, used)?;
        }
        Ok(!matches!(error, Some(DeliveryError::InvalidAnswer)))
    });
    recorded.expect("a reply is stored or left")
}

impl MemoryStore {
    /// Receives an envelope; returns `true` if it was stored.
    pub fn deliver(&self, encoded: &[u8], caller: &PublicKey, own: &AccountId) -> bool {
        let checked = envelope::check(encoded.to_vec(), &caller.account_id(), own);
        let Ok(checked) = checked else { return false };
        let config = MessengerConfig::default();
        let limits = InboxLimits {
            per_sender: config.unread_per_sender,
            per_stranger: config.quota_per_stranger,
            all_strangers: config.quota_of_strangers,
        };
        let result = self
            .write(|view| view.store_incoming((caller, "here"), &[checked], limits, NOW_UNIX_MS));
        result.expect("a checked envelope is stored or left").stored > 0
    }
}
