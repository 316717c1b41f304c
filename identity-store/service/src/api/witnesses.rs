//! Checkpoints of the other managers, for clients that reach only this one. They are signed, so
//! passing them on needs no trust. All clients share one question to each manager.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use futures_util::future::{BoxFuture, Shared};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use raft_core::Node;
use raft_core::membership::{MemberRecord, NodeId};
use raft_core_ops::internal::admin::status::own_identity;
use telegraph_proto::admin::CheckpointRequest;
use telegraph_proto::admin::checkpoint_service_client::CheckpointServiceClient;
use telegraph_proto::key_log::Checkpoint;
use telegraph_proto::roster::Roster;
use tokio::time::{Instant, timeout, timeout_at};

/// Time for which an answer that covers the whole log is used again.
const LIFETIME: Duration = Duration::from_secs(30);

/// Shortest time between two questions to a manager.
const PAUSE: Duration = Duration::from_millis(100);

/// Age of a question up to which clients wait for it. They allow three seconds in all.
const PATIENCE: Duration = Duration::from_secs(2);

/// Time limit of a question. A late answer still serves the next client.
const TIMEOUT: Duration = Duration::from_secs(8);

/// The last question to each manager on the roster.
#[derive(Debug, Default)]
pub(crate) struct Witnesses(Mutex<BTreeMap<NodeId, Question>>);

#[derive(Debug, Clone)]
struct Question {
    asked: Instant,
    answer: Shared<BoxFuture<'static, Option<Checkpoint>>>,
}

impl Witnesses {
    /// Returns the others' checkpoints, after a short wait for a majority with `size` entries.
    pub(super) async fn collect(&self, node: &Node, roster: &Roster, size: u64) -> Vec<Checkpoint> {
        let questions = self.ask_all(node, roster, size);
        let answers = questions.iter().map(|it| timeout_at(it.asked + PATIENCE, it.answer.clone()));
        let mut answers = FuturesUnordered::from_iter(answers);
        let mut signers = usize::from(roster.lists(&node.internal().signing_key()));
        while signers < roster.majority()
            && let Some(answer) = answers.next().await
        {
            signers += usize::from(matches!(answer, Ok(Some(it)) if it.head.size >= size));
        }
        questions.into_iter().filter_map(|it| it.answer.now_or_never()?).collect()
    }

    fn ask_all(&self, node: &Node, roster: &Roster, size: u64) -> Vec<Question> {
        let members = node.members();
        let listed =
            members.iter().filter(|it| it.signing_key.is_some_and(|key| roster.lists(&key)));
        let mut last = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let renew = |record: &MemberRecord| {
            let kept = last.remove(&record.member.id).filter(|it| it.serves(size));
            Some((record.member.id, kept.or_else(|| Question::ask(node, record, size))?))
        };
        *last = listed.filter_map(renew).collect();
        last.values().cloned().collect()
    }
}

impl Question {
    /// Returns `None` for this manager itself.
    fn ask(node: &Node, record: &MemberRecord, size: u64) -> Option<Self> {
        let mut client = CheckpointServiceClient::new(node.channel(record.member.id)?);
        let request = CheckpointRequest { caller: Some(own_identity(node)), size };
        let key = record.signing_key?;
        let asking = tokio::spawn(async move {
            let reply = timeout(TIMEOUT, client.get_checkpoint(request)).await.ok()?.ok()?;
            Checkpoint::verify(&reply.get_ref().checkpoint).filter(|it| it.signer == key)
        });
        Some(Self { asked: Instant::now(), answer: asking.map(|it| it.ok()?).boxed().shared() })
    }

    fn serves(&self, size: u64) -> bool {
        match self.answer.clone().now_or_never() {
            None => true,
            Some(Some(signed)) if signed.head.size >= size => self.asked.elapsed() < LIFETIME,
            Some(_) => self.asked.elapsed() < PAUSE,
        }
    }
}
