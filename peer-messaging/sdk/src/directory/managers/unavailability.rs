//! Why no manager has served a request, as a value and as a sentence.

use std::fmt;

/// Reason why no manager is available. `Display` describes it in English.
#[derive(Debug, Clone)]
pub struct Unavailability {
    cause: Cause,
    text: String,
}

/// Kind of an [`Unavailability`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Cause {
    /// There is no connection to this address, or no answer on it.
    Unreachable(String),
    /// No address of a manager was found.
    NoAddress,
    /// The proxy wants another password.
    ProxyPassword,
    /// The address is one of IPv6, which cannot be used with a proxy.
    ProxyAndIpv6,
    /// The managers that answer have no leader.
    NoLeader,
    /// The managers have too much to do.
    Overloaded,
    /// The managers' disks are nearly full.
    LowDisk,
    /// The managers can do this only after their update.
    Updating,
    /// The managers do not have the data of this profile's cluster.
    DataLost,
    /// Any other reason, such as an answer that was cut off.
    Other,
}

impl Unavailability {
    /// Creates a reason of this kind, with its description.
    pub fn new(cause: Cause, text: impl Into<String>) -> Self {
        Self { cause, text: text.into() }
    }

    /// Returns the kind.
    pub fn cause(&self) -> &Cause {
        &self.cause
    }
}

impl fmt::Display for Unavailability {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}
