//! Items of earlier releases, kept so that their programs still compile.

use crate::datagram::DiscoveryReply;
use crate::dns::DnsAlias;

#[doc(hidden)]
#[deprecated(note = "use `DiscoveryReply`")]
pub type Answer = DiscoveryReply;

impl DnsAlias {
    #[doc(hidden)]
    #[deprecated(note = "use the name of your own service")]
    pub const DEFAULT_NAME: &'static str = "identity-manager";
}
