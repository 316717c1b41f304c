//! Measures the round trips to the other members, and warns if the timing is too tight for them.

use std::time::Duration;

use futures_util::future::join_all;
use raft_core_wire::member::NodeId;
use telegraph_proto::raft::{Caller, HelloRequest};
use tokio::time::{Instant, sleep, timeout};

use crate::config::Config;
use crate::membership::client::MemberClient;
use crate::membership::registry::PROTOCOL_VERSION;
use crate::telemetry::events::Events;

/// Pause before each round, in which the members without a measurement are called.
const PAUSE: Duration = Duration::from_secs(2);

/// Number of rounds after which all members are measured again.
const ROUNDS: u32 = 5;

/// Number of calls of which the quickest counts: one may have to connect, or meet a busy member.
const SAMPLES: u32 = 3;

/// Round trip that needs no further sample, because it suits any timing.
const NEAR: Duration = Duration::from_millis(5);

/// Timeout of a sample. It does not follow from the timing, which may be far too tight.
const SAMPLE_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum number of addresses that a node without a cluster measures in a round.
const STRANGERS: usize = 8;

/// Keeps the round trips of `members` up to date. Never returns.
pub(crate) async fn watch(members: MemberClient, config: Config, events: Events) {
    let (mut warned, mut is_in_doubt) = (None, false);
    for round in (0..ROUNDS).cycle() {
        sleep(PAUSE).await;
        let listed = members.registry.members();
        let is_kept = |id: &NodeId| listed.contains_key(id) || !members.registry.belongs();
        members.round_trips.send_modify(|known| known.retain(|id, _| is_kept(id)));
        let mut due = Vec::from_iter(listed.into_keys());
        due.retain(|id| {
            round == 0 || is_in_doubt || !members.round_trips.borrow().contains_key(id)
        });
        join_all(due.into_iter().map(|id| measure(&members, id))).await;
        if !members.registry.belongs() {
            measure_strangers(&members, &events.awaited.silent()).await;
        }
        let farthest = members.round_trips.borrow().iter().map(|(id, time)| (*time, *id)).max();
        let Some((round_trip, member)) = farthest else { continue };
        let advised = config.advised_round_trip(round_trip);
        // A busy moment looks like distance, so the next round must confirm it.
        is_in_doubt = advised > warned && !is_in_doubt;
        if is_in_doubt {
            continue;
        }
        if let Some(advised) = advised.filter(|_| advised > warned) {
            tracing::warn!(
                member,
                ?round_trip,
                limit = ?config.max_round_trip(),
                "the round trip to a member is too long for the timeouts: set max-round-trip to \
                 {}ms on all members",
                advised.as_millis()
            );
        }
        warned = advised.and(advised.max(warned));
    }
}

async fn measure(members: &MemberClient, id: NodeId) {
    record(members, id, quickest(|| sample(members, id)).await);
}

/// Measures addresses that discovery has found, and that may be too far away to answer in time.
async fn measure_strangers(members: &MemberClient, silent: &[String]) {
    let mut measurements = Vec::new();
    for address in silent.iter().take(STRANGERS) {
        measurements.push(quickest(|| members.channels.handshake_round_trip(address)));
    }
    record(members, 0, join_all(measurements).await.into_iter().max().flatten());
}

fn record(members: &MemberClient, id: NodeId, round_trip: Option<Duration>) {
    members.round_trips.send_modify(|known| {
        known.remove(&id);
        known.extend(round_trip.map(|time| (id, time)));
    });
}

async fn quickest<F: Future<Output = Option<Duration>>>(
    sample: impl Fn() -> F,
) -> Option<Duration> {
    let mut quickest = Duration::MAX;
    for _ in 0..SAMPLES {
        quickest = quickest.min(timeout(SAMPLE_TIMEOUT, sample()).await.ok()??);
        if quickest < NEAR {
            break;
        }
    }
    Some(quickest)
}

async fn sample(members: &MemberClient, id: NodeId) -> Option<Duration> {
    // A call without an id makes the member neither check nor record anything.
    let guest = Caller { protocol_version: PROTOCOL_VERSION, ..Caller::default() };
    let request = HelloRequest { caller: Some(guest), ..HelloRequest::default() };
    let began = Instant::now();
    match members.service(id)?.hello(request).await {
        Ok(_) => Some(began.elapsed()),
        Err(_) if began.elapsed() < NEAR => None,
        // The member may be too far away even to connect in time.
        Err(_) => {
            members.channels.handshake_round_trip(members.registry.addresses(id).first()?).await
        }
    }
}
