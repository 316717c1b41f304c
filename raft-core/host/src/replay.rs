//! Applies a backup on a temporary node, which no other process can call.

use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use raft_core::membership::Member;
use raft_core::offline::restore::{Restore, restore};
use raft_core::{Config, Node, NodeBuilder, ReadLevel};
use raft_core_ops::certs::generate_authority;
use tokio::task::block_in_place;

use crate::application::Application;
use crate::embedded::inspection::Inspector;

/// More entries or bytes than any backup has.
const ALL: u64 = 1 << 50;

pub(crate) struct Replay {
    pub(crate) node: Node,
    pub(crate) inspector: Inspector,
}

impl Replay {
    /// Returns a node in `data_dir` that has exactly the state and the commands of the backup.
    pub(crate) async fn of(
        application: &dyn Application,
        backup: &Path,
        data_dir: &Path,
    ) -> anyhow::Result<Replay> {
        // The only member is never called, and listens at a free port of the loopback address.
        let members = vec![Member::new(1, "127.0.0.1:7000")];
        let copy = Restore { data_dir: data_dir.into(), node_id: 1, members, attempt: 0 };
        block_in_place(|| restore(backup, &copy))?;
        let config = Config {
            node_id: copy.node_id,
            members: copy.members,
            data_dir: copy.data_dir,
            tls: Some(generate_authority(application.program())?.issue(&[])?),
            snapshot_after_entries: ALL,
            snapshot_after_bytes: ALL,
            ..Config::default()
        };
        let builder = NodeBuilder::from(config).no_timers().keep_reply_bytes(ALL);
        let replay = async {
            let (node, inspector) = application.start_copy(builder).await?;
            node.wait_for_read(ReadLevel::Linearizable, Duration::from_hours(24)).await?;
            anyhow::Ok(Replay { node, inspector })
        };
        replay
            .await
            .context("failed to apply the backup; `log --proposed` prints its commands as they are")
    }
}
