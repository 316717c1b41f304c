// The recipe "Following the log", and a `main` that tests it.
// `src/guide.rs` runs this as a documentation test.

use std::error::Error;
use std::time::Duration;

use raft_core::{Position, ReadLevel, TypedNode};
use raft_core::command::TypedAppliedCommand;
use raft_core::error::SubscriptionError;
use tokio::sync::mpsc;

enum Update {
    /// The complete state, which replaces everything sent before.
    All(Stock),
    /// One command with its reply.
    Change(TypedAppliedCommand<Command, Reply>),
}

/// Sends all changes after `seen`, until the node stops or the receiver is dropped.
async fn follow(
    node: &TypedNode<Stock>,
    mut seen: Position,
    sender: mpsc::Sender<Update>,
) -> Result<(), Box<dyn Error>> {
    loop {
        let mut changes = node.subscribe(Some(seen));
        let error = loop {
            match changes.next().await {
                Ok(Some(change)) => sender.send(Update::Change(change)).await?,
                Ok(None) => return Ok(()),
                Err(error) => break error,
            }
        };
        match error {
            // The entries were purged, or the position belongs to the cluster before a restore.
            SubscriptionError::Purged { .. } | SubscriptionError::OtherLog { .. } => {}
            error => return Err(error.into()),
        }
        let timeout = Duration::from_secs(30);
        let all = node.read_long(ReadLevel::Linearizable, timeout, Stock::clone).await?;
        seen = all.position;
        sender.send(Update::All(all.value)).await?;
    }
}

use std::collections::BTreeMap;

use raft_core::{Context, Node, StateMachine};
use serde::{Deserialize, Serialize};

#[derive(Clone, Default, Serialize, Deserialize)]
struct Stock(BTreeMap<String, u64>);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Command { Add(String, u64) }

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Reply { Left(u64) }

impl StateMachine for Stock {
    type Command = Command;
    type Reply = Reply;

    fn apply(&mut self, Command::Add(item, count): Command, _: &Context) -> Reply {
        let left = self.0.entry(item).or_default();
        *left = left.saturating_add(count);
        Reply::Left(*left)
    }
}

async fn start(directory: &std::path::Path) -> Result<TypedNode<Stock>, Box<dyn Error>> {
    let builder = Node::builder(1).data_dir(directory).member(1, "127.0.0.1:7001");
    let node = builder.allow_plaintext().start().await?;
    node.bootstrap().await?;
    Ok(node)
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let directory = tempfile::tempdir()?;
    let timeout = Duration::from_secs(30);
    let node = start(directory.path()).await?;
    node.propose(&Command::Add("apples".into(), 3), timeout).await?;
    // After a snapshot and a restart, subscribers still get that command and its reply.
    node.node().take_snapshot().await?;
    node.shutdown().await?;
    drop(node);

    let node = start(directory.path()).await?;
    let (sender, mut updates) = mpsc::channel(16);
    let following = follow(&node, Position::default(), sender);
    let listening = async {
        let Some(Update::Change(first)) = updates.recv().await else { panic!("expected a change") };
        assert_eq!(first.reply, Some(Reply::Left(3)));
        node.propose(&Command::Add("apples".into(), 2), timeout).await?;
        let Some(Update::Change(change)) = updates.recv().await else {
            panic!("expected a change")
        };
        assert_eq!(change.command, Command::Add("apples".into(), 2));
        assert_eq!(change.reply, Some(Reply::Left(5)));
        node.shutdown().await?;
        Ok::<_, Box<dyn Error>>(())
    };
    let (followed, listened) = tokio::join!(following, listening);
    followed?;
    listened
}
