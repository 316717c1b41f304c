//! Entry points for `tests/fuzz`. Each panics if a property is violated, and returns `true` if the
//! input was accepted.

use crate::discovery::datagram::{self, DiscoveryReply};

/// Reads a datagram as a request and as a reply. The answer to it is never longer than it.
pub fn datagram(bytes: &[u8]) -> bool {
    let is_request = datagram::is_request(bytes);
    let received = datagram::decode_reply(bytes);
    let stated = received.as_ref().and_then(|it| Some((it.port?, it.cluster.as_deref()?)));
    let (port, cluster) = stated.unwrap_or((u16::MAX, "cluster"));
    let reply = DiscoveryReply::new(port, cluster).expect("an accepted reply can be announced");
    if let Some(answer) =
        reply.encode_within(bytes.len()).filter(|_| is_request || stated.is_some())
    {
        assert!(answer.len() <= bytes.len(), "a reply amplifies its request");
        assert!(!datagram::is_request(&answer), "two responders would answer each other");
        assert!(datagram::decode_reply(&answer).is_some(), "a reply is not understood");
    }
    is_request || received.is_some()
}

/// Checks an address as the operator's list and the cache do.
pub fn address(text: &str) -> bool {
    crate::discovery::candidate::check_address(text).is_ok()
}
