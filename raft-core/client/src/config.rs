//! Configuration of a client.

use std::time::Duration;

use raft_core_net::discovery::Discovery;
use raft_core_wire::limits::ENTRY_BYTES;
use raft_core_wire::member::ClusterId;
use raft_core_wire::tls::Tls;

use crate::error::ConnectError;

/// Configuration of a [`Client`](crate::Client).
#[derive(Clone, Debug)]
pub struct ClientConfig {
    /// Sources of member addresses. The addresses are those of the consensus service.
    pub discovery: Discovery,
    /// Credentials for mutual TLS. `None` is rejected unless `allow_plaintext` is set.
    pub tls: Option<Tls>,
    /// Permits connections without TLS, to any server that answers.
    pub allow_plaintext: bool,
    /// Id of the cluster to connect to. `None` accepts the cluster of the first trusted member that
    /// answers, and stays with it.
    pub cluster_id: Option<ClusterId>,
    /// Time for which a call waits for a connection before it tries the next member; default 1 s.
    /// The attempt goes on meanwhile, and fails if TCP, TLS or the greeting takes five times as
    /// long. Raise it for round trips above 2 s.
    pub connect_timeout: Duration,
    /// Maximum size of a command, in bytes; default 1 MiB, the same as for members.
    pub max_entry_bytes: usize,
}

impl Default for ClientConfig {
    fn default() -> ClientConfig {
        ClientConfig {
            discovery: Discovery::default(),
            tls: None,
            allow_plaintext: false,
            cluster_id: None,
            connect_timeout: Duration::from_secs(1),
            max_entry_bytes: ENTRY_BYTES,
        }
    }
}

impl ClientConfig {
    /// Checks everything that can be checked without a network.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Config`], naming the first invalid setting.
    pub fn validate(&self) -> Result<(), ConnectError> {
        let wrong = |what: &str| Err(ConnectError::Config(what.to_owned()));
        if let Err(error) = self.discovery.validate() {
            return wrong(&format!("discovery: {error}"));
        }
        if self.discovery == Discovery::default() {
            return wrong("discovery: no source of addresses is configured");
        }
        if self.tls.is_none() && !self.allow_plaintext {
            return wrong(
                "tls: is missing, and plaintext is not allowed; set TLS credentials or \
                 allow_plaintext",
            );
        }
        if self.connect_timeout.is_zero() {
            return wrong("connect_timeout: must not be 0");
        }
        if self.max_entry_bytes == 0 {
            return wrong("max_entry_bytes: must not be 0");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_cannot_work_is_refused_and_named() {
        let sound = ClientConfig {
            discovery: Discovery::fixed(["manager:7000"]),
            allow_plaintext: true,
            ..ClientConfig::default()
        };
        sound.validate().unwrap();
        type Fault = (&'static str, fn(&mut ClientConfig));
        let faults: [Fault; 5] = [
            ("discovery", |config| config.discovery = Discovery::default()),
            ("discovery", |config| config.discovery = Discovery::fixed(["no port"])),
            ("tls", |config| config.allow_plaintext = false),
            ("connect_timeout", |config| config.connect_timeout = Duration::ZERO),
            ("max_entry_bytes", |config| config.max_entry_bytes = 0),
        ];
        for (field, spoil) in faults {
            let mut config = sound.clone();
            spoil(&mut config);
            let error = config.validate().unwrap_err().to_string();
            assert!(error.contains(field), "{error}");
        }
    }
}
