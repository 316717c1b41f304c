//! Enables strict mode before the first command of a new cluster.

use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use raft_core_rpc::propose::{RETRY_PAUSE, deadline, wire_command};
use raft_core_types::command::Command;
use telegraph_proto::raft as proto;

use crate::error::StrictModeError;
use crate::membership::client::MemberClient;
use crate::node::capabilities::check_all_support;
use crate::node::leading::lead::Lead;
use crate::node::leading::task::{Leading, PATIENCE};

/// Time for which the first command waits for a member that has never answered this node.
const MEMBERS_WAIT: Duration = Duration::from_secs(3);

/// Returns the entry that enables strict mode.
pub(crate) fn strict_mode_entry() -> proto::Command {
    let client_id = vec![0; 16].into();
    let session = proto::Session { client_id, enables_strict_mode: true, ..Default::default() };
    wire_command(Command::new(Bytes::new()), Some(session))
}

/// Runs until the node stops.
pub(crate) async fn run(leading: Leading, members: MemberClient) {
    leading.run_each_time(Box::new(move |lead| Box::pin(prepare(lead, members.clone())))).await;
}

async fn prepare(lead: Lead, members: MemberClient) {
    let (engine, errors) =
        (&lead.forward.engine, [StrictModeError::Outdated, StrictModeError::Unreachable]);
    let awaited = &lead.forward.proposer.awaits_strict_mode;
    while engine.has_no_history() {
        let all = match members.abilities.all(&engine.other_members(), |it| it.has_strict_mode) {
            Some(true) => Ok(()),
            _ => {
                let until = deadline(MEMBERS_WAIT);
                check_all_support(engine, &members, |it| it.has_strict_mode, errors, until).await
            }
        };
        if let Err(error) = all {
            if awaited.swap(false, Ordering::Relaxed) {
                tracing::warn!(
                    %error,
                    "the new cluster starts without strict mode; call `enable_strict_mode` once \
                     all members are up and support it"
                );
            }
            match error {
                // The member may be back before the first command.
                StrictModeError::Unreachable(_) => continue,
                _ => break,
            }
        }
        if !engine.has_no_history() {
            break;
        }
        let (term, entry) = (lead.token.term, strict_mode_entry());
        if lead.forward.propose_in_term(term, entry, deadline(PATIENCE)).await.is_ok() {
            break;
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
    awaited.store(false, Ordering::Relaxed);
}
