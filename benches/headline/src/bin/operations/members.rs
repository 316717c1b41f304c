//! Members in this process, without TLS. They take a snapshot only when they are asked to.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::{fs, io};

use anyhow::Result;
use raft_core::error::StartError;
use raft_core::membership::{Member, NodeId};
use raft_core::{Node, NodeBuilder};
use telegraph_test_support::{free_address, until_some};

use crate::pairs::{self, Table};

/// Number of entries or bytes that no case reaches. A snapshot in one turn would decide a ratio.
const NEVER: u64 = 1 << 40;

/// The files and addresses of a cluster. Its founders have the ids from 1 on.
#[derive(Debug)]
pub(crate) struct Site {
    directory: PathBuf,
    founders: Vec<SocketAddr>,
}

impl Site {
    pub(crate) fn new(directory: PathBuf, founders: usize) -> io::Result<Site> {
        fs::create_dir_all(&directory)?;
        Ok(Site { directory, founders: (0..founders).map(|_| free_address()).collect() })
    }

    /// Starts all founders, and gives their table so many rows.
    pub(crate) async fn filled<T: Table, F: Future<Output = Result<T, StartError>>>(
        &self,
        rows: u64,
        start: impl Fn(NodeBuilder, PathBuf) -> F,
    ) -> Result<Vec<T>> {
        let mut members = Vec::new();
        for id in 1..=self.founders.len() as NodeId {
            members.push(Box::pin(start(self.founder(id), self.database(id))).await?);
        }
        for member in &members {
            Box::pin(member.as_ref().bootstrap()).await?;
        }
        Box::pin(pairs::fill(&leader(&members).await, 0, rows)).await?;
        Ok(members)
    }

    pub(crate) fn founder(&self, id: NodeId) -> NodeBuilder {
        self.builder(id, self.founders[id as usize - 1])
    }

    /// Prepares a node that can be added to the cluster of `leader`.
    pub(crate) fn newcomer(&self, id: NodeId, leader: &Node) -> (NodeBuilder, Member) {
        let address = free_address();
        let builder = self.builder(id, address).member(id, address.to_string());
        (builder.cluster_id(leader.cluster_id()), Member::new(id, address.to_string()))
    }

    pub(crate) fn database(&self, id: NodeId) -> PathBuf {
        self.directory.join(format!("{id}.db"))
    }

    fn builder(&self, id: NodeId, address: SocketAddr) -> NodeBuilder {
        let founders = (1..).zip(&self.founders).map(|(id, it)| Member::new(id, it.to_string()));
        Node::builder(id)
            .members(founders)
            .listen(address)
            .data_dir(self.directory.join(id.to_string()))
            .allow_plaintext()
            .configure(|config| {
                config.snapshot_after_entries = NEVER;
                config.snapshot_after_bytes = NEVER;
                // A newcomer then gets the snapshot, however few the entries are.
                config.keep_entries = 0;
            })
    }
}

/// Waits until one of the members leads and all have applied its log. Returns that member.
pub(crate) async fn leader<T: Table>(members: &[T]) -> T {
    until_some("all members have caught up with a leader", async || {
        let all = Vec::from_iter(members.iter().map(|it| it.as_ref().status()));
        let index = all.iter().position(|it| it.leader == Some(it.node_id))?;
        all.iter().all(|it| it.applied >= all[index].last_log).then(|| members[index].clone())
    })
    .await
}

pub(crate) async fn halt(members: &[impl Table]) {
    for member in members {
        member.as_ref().halt().await;
    }
}
