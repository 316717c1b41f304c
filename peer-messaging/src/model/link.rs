//! Contact links: a name with its key, passed on outside of the directory.

use std::fmt;
use std::str::FromStr;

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
#[error("a contact link looks like 'telegraph:NAME?key=…&cluster=…': copy all of it, in quotes")]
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

    /// Parses a link. Unknown parameters are ignored.
    fn from_str(text: &str) -> Result<Self, NotALink> {
        let parse = || {
            let (name, parameters) = text.trim().strip_prefix("telegraph:")?.split_once('?')?;
            let value = |name: &str| {
                hex::decode(parameters.split('&').find_map(|it| it.strip_prefix(name))?).ok()
            };
            Some(Self {
                username: Username::parse(name).ok()?,
                public_key: PublicKey::from_slice(&value("key=")?).ok()?,
                cluster_id: value("cluster=")?.try_into().ok()?,
            })
        };
        parse().ok_or(NotALink)
    }
}
