//! Errors of a manager as a whole.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use identity_store::StoreError;
use raft_core::error::{BootstrapError, StartError, StopReason};
use raft_core_net::discovery::DiscoveryError;
use raft_core_ops::internal::certs::tls::TlsError;

use crate::config::ConfigError;

/// Error of a manager that did not start, or reason why it ended.
#[derive(Debug, thiserror::Error)]
pub enum ManagerError {
    /// The configuration cannot work.
    #[error("the manager cannot start until you correct its configuration: {0}")]
    Config(#[from] ConfigError),
    /// The credentials cannot be used.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// An address is not available.
    #[error(
        "cannot listen at {address} for {purpose}: {source}; configure another address or, if the \
         port is in use, stop the program that uses it"
    )]
    Bind {
        /// Purpose of the listener.
        purpose: &'static str,
        /// The address.
        address: SocketAddr,
        /// Error from the operating system.
        source: io::Error,
    },
    /// The answer to discovery requests cannot be created.
    #[error(transparent)]
    Discovery(#[from] DiscoveryError),
    /// The view cannot be opened.
    #[error("the manager cannot run: {0}")]
    Store(#[from] StoreError),
    /// The node did not start.
    #[error(transparent)]
    Start(#[from] StartError),
    /// The manager has no place in its cluster: a member refuses it, or the members are others.
    #[error("the cluster was not formed: {0}")]
    ClusterNotFormed(#[source] Arc<BootstrapError>),
    /// The node has stopped, by itself or on request.
    #[error(transparent)]
    Stopped(StopReason),
    /// An internal step failed.
    #[error("the manager failed with an internal error and must be restarted: {0}")]
    Internal(String),
}

impl ManagerError {
    /// Returns `true` if restarting the manager cannot help. A supervisor should then leave it
    /// stopped.
    #[must_use]
    pub fn is_final(&self) -> bool {
        match self {
            ManagerError::Start(error) => error.is_final(),
            ManagerError::Stopped(reason) => reason.is_final(),
            _ => false,
        }
    }
}
