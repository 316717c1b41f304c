//! Commands from many simultaneous users.

use std::time::Duration;

use bytes::Bytes;
use raft_core::Node;

use crate::figures::timings::{Timings, at_once};

/// Timeout of a command, much longer than any command takes. A timeout is a failure, not a figure.
const DEADLINE: Duration = Duration::from_secs(60);

/// Lets each of `users` propose `rounds` commands to `node`, one after the other. `command` creates
/// each command.
///
/// # Panics
///
/// If a command is not applied within a minute.
pub async fn propose<C>(node: &Node, users: u64, rounds: u64, command: C) -> Timings
where
    C: Fn() -> Bytes + Clone + Send + 'static,
{
    let node = node.clone();
    let act = move |_| {
        let (node, command) = (node.clone(), command());
        async move {
            let outcome = node.propose(command, DEADLINE).await;
            outcome.expect("a healthy cluster takes every command");
        }
    };
    at_once(users, rounds, act).await
}
