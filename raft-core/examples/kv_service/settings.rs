//! Command line of the program.

use std::fs;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context as _;
use clap::{ArgAction, Parser};
use raft_core::membership::{ClusterId, Member, NodeId};
use raft_core::{Node, NodeBuilder, Tls};

use super::command::PACK_VERSION;

/// A small replicated key-value service.
#[derive(Debug, Parser)]
pub(crate) struct Settings {
    /// This node's number among the members; never 0.
    #[arg(long)]
    pub(crate) id: NodeId,
    /// Directory of everything this node keeps.
    #[arg(long)]
    pub(crate) data: PathBuf,
    /// Address at which clients are served; port 0 lets the system choose.
    #[arg(long, default_value = "127.0.0.1:0")]
    pub(crate) http: SocketAddr,
    /// All members, this one included: ID=HOST:PORT, separated by commas.
    #[arg(long, value_delimiter = ',', required = true, value_parser = member)]
    pub(crate) members: Vec<Member>,
    /// Id of a running cluster that is to take this node in; then some of its members are enough.
    #[arg(long, value_name = "CLUSTER")]
    pub(crate) join: Option<ClusterId>,
    /// Address at which calls of other members are accepted, if it is not the one in the list.
    #[arg(long)]
    pub(crate) listen: Option<SocketAddr>,
    /// A snapshot, which is a copy of everything, is written after so many entries, and as many are
    /// kept in the log behind it.
    #[arg(long, default_value = "1000000")]
    pub(crate) snapshot_after: u64,
    /// Longest round trip between members. A higher value also suits a busy machine.
    #[arg(long, default_value = "150ms", value_parser = humantime::parse_duration)]
    max_round_trip: Duration,
    /// Lets the members talk without TLS.
    #[arg(long, action = ArgAction::SetTrue, conflicts_with = "ca")]
    pub(crate) plaintext: bool,
    /// PEM file with the certificate of the authority that signed every member's.
    #[arg(long, requires_all = ["cert", "key"])]
    pub(crate) ca: Option<PathBuf>,
    /// PEM file with this member's certificate.
    #[arg(long, requires = "ca")]
    pub(crate) cert: Option<PathBuf>,
    /// PEM file with the key of this member's certificate.
    #[arg(long, requires = "ca")]
    pub(crate) key: Option<PathBuf>,
    /// The DNS name in every member's certificate.
    #[arg(long, default_value = "kv")]
    pub(crate) server_name: String,
}

impl Settings {
    /// Returns the path of the store and creates its directory if necessary.
    pub(crate) fn store(&self) -> anyhow::Result<PathBuf> {
        fs::create_dir_all(&self.data).with_context(|| self.data.display().to_string())?;
        Ok(self.data.join("pairs.redb"))
    }

    /// Creates the node with these settings.
    pub(crate) fn node(&self) -> anyhow::Result<NodeBuilder> {
        let mut builder = Node::builder(self.id)
            .data_dir(self.data.join("raft"))
            .members(self.members.iter().cloned())
            .listen(self.listen()?)
            .reads_through_node(true)
            .max_round_trip(self.max_round_trip)
            .configure(|config| {
                config.snapshot_after_entries = self.snapshot_after;
                config.snapshot_after_bytes = 1 << 30;
                config.keep_entries = self.snapshot_after;
                // The log of a million changes of some 300 bytes.
                config.spare_segments = 24;
                config.readable_version = PACK_VERSION;
                config.cluster_id = self.join;
                // Short, because users of the example wait for the result.
                config.promote_after = Duration::from_secs(2);
            });
        if self.plaintext {
            builder = builder.allow_plaintext();
        }
        if let (Some(ca), Some(cert), Some(key)) = (&self.ca, &self.cert, &self.key) {
            builder = builder.tls(Tls::from_files(ca, cert, key, &self.server_name)?);
        }
        Ok(builder)
    }

    fn listen(&self) -> anyhow::Result<SocketAddr> {
        if let Some(address) = self.listen {
            return Ok(address);
        }
        let this = self.members.iter().find(|member| member.id == self.id);
        let this = this.context("--members does not name this node")?;
        let found = this.address.to_socket_addrs().with_context(|| this.address.clone())?.next();
        found.with_context(|| format!("{} has no address", this.address))
    }
}

fn member(text: &str) -> Result<Member, String> {
    let (id, address) = text.split_once('=').ok_or("expected ID=HOST:PORT")?;
    let id = id.parse().map_err(|_| format!("{id:?} is no number"))?;
    Ok(Member::new(id, address))
}
