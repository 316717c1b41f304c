//! Contact links: a name with its key, passed on outside of the directory.

use std::fmt;
use std::str::FromStr;

use raft_core_base::input::pasted::Pasted;
use telegraph_proto::account::{PublicKey, Username};

/// Link of the form `telegraph:NAME?key=HEX&cluster=HEX`. It contains no address and no secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ContactLink {
    /// Name of the user.
    pub username: Username,
    /// Key that the user proves in TLS.
    pub public_key: PublicKey,
    /// Cluster in which the name is registered.
    pub cluster_id: [u8; 16],
}

/// Error of a text that is not a contact link.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "invalid contact link: it must look like 'telegraph:NAME?key=…&cluster=…'; copy all of it, in \
     quotes"
)]
pub struct NotALink;

impl fmt::Display for ContactLink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (key, cluster) =
            (hex::encode(self.public_key.as_bytes()), hex::encode(self.cluster_id));
        write!(f, "telegraph:{}?key={key}&cluster={cluster}", self.username)
    }
}

impl FromStr for ContactLink {
    type Err = NotALink;

    /// Finds a link in a pasted text: in any case, broken into lines, quoted, escaped, or between
    /// other words. Unknown parameters are ignored. Two different links are refused.
    fn from_str(text: &str) -> Result<Self, NotALink> {
        let text = Pasted::new(text).joined();
        let mut links = text.split("telegraph:").skip(1).filter_map(read);
        links.next().filter(|first| links.all(|it| it == *first)).ok_or(NotALink)
    }
}

/// Reads the part of a link after its scheme.
fn read(text: &str) -> Option<ContactLink> {
    let (name, parameters) = text.trim_start_matches('/').split_once('?')?;
    let value = |name: &str| {
        parameters
            .split('&')
            .find_map(|it| it.strip_prefix(name))
            .map(|it| Pasted::new(it).symbols())
    };
    Some(ContactLink {
        username: Username::parse(name.trim_end_matches('/')).ok()?,
        public_key: PublicKey::from_slice(&hex::decode(value("key=")?).ok()?).ok()?,
        // The link ends with this value, so other words may follow it.
        cluster_id: hex::decode(value("cluster=")?.get(..32)?).ok()?.try_into().ok()?,
    })
}
