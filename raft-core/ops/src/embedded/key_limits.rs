//! Applies a node's flags to the cluster's limits of idempotency keys, and says in the log what
//! they allow and when they are about to be reached.
//!
//! One node can raise the limits. To lower them, all voters must have its flags, so that a node
//! with outdated ones shortens the life of no key.

use std::sync::Arc;
use std::time::Duration;

use raft_core::ReadLevel;
use telegraph_proto::admin::KeyFlags;
use tokio::time::{Instant, sleep};

use crate::admin::status::describe_all;
use crate::embedded::replica::Replica;

/// Time for one attempt, and the longest pause between two.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The first pause. It doubles, because voters usually start soon after each other.
const FIRST_PAUSE: Duration = Duration::from_millis(250);

/// What keys have at best with the default limits.
const DEFAULTS: KeyFlags = KeyFlags { keys: 131_072, ttl_seconds: 24 * 3600 };

/// New keys a second for which the default table grows, if their replies are short.
const DEFAULT_RATE: u64 = 3000;

/// Time between two looks at the room for keys. A burst can fill the default table in ten seconds.
const ROOM_INTERVAL: Duration = Duration::from_millis(500);

/// Time after which a warning about that room is repeated.
const WARNING_PAUSE: Duration = Duration::from_mins(1);

const REMEDY: &str = "the cluster sustains --idempotency-keys divided by --idempotency-ttl new \
                      keys a second, so set both flags on all nodes";

/// Runs until the node stops.
pub(crate) async fn apply_flags(replica: Arc<Replica>) {
    tokio::join!(keep_in_force(&replica), watch_room(&replica));
}

/// Returns the number of new keys a second that some limits sustain.
fn rate(limits: KeyFlags) -> u64 {
    u64::from(limits.keys) / limits.ttl_seconds.max(1)
}

fn log_rate(wanted: KeyFlags) {
    let KeyFlags { keys, ttl_seconds } = wanted;
    let allowed = format!("the flags allow {} new idempotency keys a second", rate(wanted));
    if rate(wanted) < DEFAULT_RATE {
        tracing::warn!(
            keys,
            ttl_seconds,
            "{allowed}, fewer than the {DEFAULT_RATE} that are possible without them; {REMEDY}"
        );
    } else {
        tracing::info!(
            keys,
            ttl_seconds,
            "{allowed}, which is --idempotency-keys divided by --idempotency-ttl"
        );
    }
}

/// Warns while the table of keys is nearly full, and again when it refuses keys.
async fn watch_room(replica: &Replica) {
    let mut next_about_shortage = Instant::now();
    let mut next_about_refusals = Instant::now();
    loop {
        sleep(ROOM_INTERVAL).await;
        let health = replica.node.storage_health();
        let (what, next) = if health.lacks_room_for_keys {
            ("is full, so new keys are refused until older ones expire", &mut next_about_refusals)
        } else if health.is_short_of_room_for_keys {
            ("is three quarters full, and may soon refuse new keys", &mut next_about_shortage)
        } else {
            continue;
        };
        if Instant::now() < *next {
            continue;
        }

        *next = Instant::now() + WARNING_PAUSE;
        let in_force = replica.key_limits();
        tracing::warn!(
            keys = in_force.map(|limits| limits.keys),
            ttl_seconds = in_force.map(|limits| limits.ttl_seconds),
            keys_per_second = in_force.map(rate),
            "the table of idempotency keys {what}; {REMEDY}"
        );
    }
}

async fn keep_in_force(replica: &Replica) {
    let Some(wanted) = replica.key_flags else { return };
    log_rate(wanted);
    loop {
        insist(replica, wanted).await;
        // Two nodes may raise the limits at once, and the lower ones may arrive last.
        sleep(TIMEOUT).await;
        while !replica.key_limits().is_some_and(|in_force| lowers(in_force, wanted)) {
            sleep(TIMEOUT).await;
        }
    }
}

fn lowers(new: KeyFlags, old: KeyFlags) -> bool {
    new.keys < old.keys || new.ttl_seconds < old.ttl_seconds
}

async fn insist(replica: &Replica, wanted: KeyFlags) {
    let mut pause = FIRST_PAUSE;
    let errors = replica.node.task_errors();
    while let Err(error) = Box::pin(attempt(replica, wanted)).await {
        let error = error.to_string();
        if errors.fail("key-limits", format!("they are not set yet: {error}")) {
            tracing::warn!(error, "the limits of idempotency keys are not set yet; retrying");
        }
        sleep(pause).await;
        pause = TIMEOUT.min(pause * 2);
    }
    errors.clear("key-limits");
}

async fn attempt(replica: &Replica, wanted: KeyFlags) -> anyhow::Result<()> {
    let node = &replica.node;
    node.wait_for_read(ReadLevel::Linearizable, TIMEOUT).await?;
    if lowers(wanted, replica.key_limits().unwrap_or(DEFAULTS)) {
        let cluster = describe_all(node, &|| replica.describe()).await;
        let mut voters = cluster.members.into_iter().filter(|member| member.is_voter);
        // A node that has just joined may list no voter yet, and so none that disagrees.
        let leader = node.status().leader;
        let knows_voters = voters.clone().any(|voter| Some(voter.node_id) == leader);
        anyhow::ensure!(knows_voters, "this node does not know the voters yet");
        anyhow::ensure!(
            voters.all(|voter| voter.status.and_then(|it| it.key_flags) == Some(wanted)),
            "this node's flags would lower them, which needs the same flags on all voters"
        );
    }
    Ok(node.set_key_limits(wanted.keys, Duration::from_secs(wanted.ttl_seconds), TIMEOUT).await?)
}
