//! Replicas that differ are noticed, and equal ones raise no alarm.

use std::collections::{BTreeMap, HashMap, HashSet};

use raft_core::command::codec::{self, Undecodable};
use raft_core::testing::{MachineSuite, Random};
use raft_core::{Context, Node, StateMachine};
use raft_core_redb::{MachineError, RedbMachine, Store, Stored, Table};
use serde::{Deserialize, Serialize};
use telegraph_test_support::until;

use super::member::{TIMEOUT, Trio, differs, fresh_key};

type Tags = HashMap<u8, HashSet<u8>>;

fn tags() -> Tags {
    (0..5).map(|tag| (tag, (0..5).collect())).collect()
}

/// The first release, in memory or on disk.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Seats<Rows>(Rows);

pub(super) type SeatsInMemory = Seats<BTreeMap<u8, Tags>>;
pub(super) type SeatsOnDisk = Seats<Table<u8, Tags>>;

/// The second release adds `created_at`, for commands of version `SINCE` and later.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Stamped<Rows, const SINCE: u32>(Rows);

pub(super) type StampedInMemory<const SINCE: u32> = Stamped<BTreeMap<u8, (Tags, u64)>, SINCE>;
pub(super) type StampedOnDisk<const SINCE: u32> = Stamped<Table<u8, (Tags, u64)>, SINCE>;

fn stamped(context: &Context, since: u32) -> (Tags, u64) {
    (tags(), if context.version >= since { context.time_unix_ms } else { 0 })
}

impl StateMachine for SeatsInMemory {
    type Command = u8;
    type Reply = Option<Tags>;

    fn apply(&mut self, seat: u8, _: &Context) -> Option<Tags> {
        self.0.insert(seat, tags())
    }
}

impl<const SINCE: u32> StateMachine for StampedInMemory<SINCE> {
    type Command = u8;
    type Reply = Option<Tags>;

    const VERSION: u32 = 2;

    fn apply(&mut self, seat: u8, context: &Context) -> Option<Tags> {
        self.0.insert(seat, stamped(context, SINCE)).map(|old| old.0)
    }

    fn decode_state(version: u32, bytes: &[u8]) -> Result<Self, Undecodable> {
        if version == 2 {
            return codec::decode(bytes);
        }
        let old = codec::decode::<SeatsInMemory>(bytes)?.0.into_iter();
        Ok(Stamped(old.map(|(seat, tags)| (seat, (tags, 0))).collect()))
    }
}

impl RedbMachine for SeatsOnDisk {
    type Command = u8;
    type Reply = Tags;

    fn apply(&mut self, seat: u8, _: &Context) -> Result<Tags, MachineError> {
        self.0.insert(&seat, &tags()).map(|_| tags())
    }
}

impl<const SINCE: u32> RedbMachine for StampedOnDisk<SINCE> {
    type Command = u8;
    type Reply = Tags;

    const VERSION: u32 = 2;

    fn apply(&mut self, seat: u8, context: &Context) -> Result<Tags, MachineError> {
        self.0.insert(&seat, &stamped(context, SINCE)).map(|_| tags())
    }

    fn decode_state(_: u32, stored: &mut Stored<'_>) -> Result<Self, MachineError> {
        let (old, mut new) = (stored.tables::<SeatsOnDisk>()?, stored.empty_table());
        for row in old.0.iter() {
            let (seat, tags) = row?;
            new.insert(&seat, &(tags, 0))?;
        }
        Ok(Stamped(new))
    }
}

pub(super) fn seat(random: &mut Random) -> u8 {
    random.below(5) as u8
}

/// Writes until both followers have compared their checksums twice more, and expects no alarm.
async fn assert_no_alarm(nodes: &[Node]) {
    let comparisons = |node: &Node| {
        let count = |it: &str| it.strip_prefix("raft_replica_comparisons_total ")?.parse().ok();
        node.metrics().lines().find_map(count).unwrap_or(0_u64)
    };
    let before = Vec::from_iter(nodes.iter().map(comparisons));
    until("comparisons", async || {
        let seat = nodes[0].applied().index as u8 % 7;
        nodes[0].propose_once(fresh_key(), vec![seat], TIMEOUT).await.unwrap();
        let done = nodes.iter().zip(&before).filter(|(it, n)| comparisons(it) >= *n + 2).count();
        assert!(!nodes.iter().any(differs));
        done >= 2
    })
    .await;
}

/// Upgrades one member after the other, each from a snapshot of another age.
async fn upgraded<const SINCE: u32>(trio: &Trio, meanwhile: impl AsyncFn(&[Node])) -> Vec<Node> {
    let mut nodes =
        Vec::from_iter(trio.form::<SeatsOnDisk>().await.iter().map(|it| it.node().clone()));
    for nth in 0..3 {
        let at = nodes[nth].propose_once(fresh_key(), vec![10 + nth as u8], TIMEOUT).await.unwrap();
        until("the command", async || nodes[nth].applied() >= at.position).await;
        nodes[nth].take_snapshot().await.unwrap();
        nodes[nth].shutdown().await.unwrap();
        let new = Store::<StampedOnDisk<SINCE>>::new().start(trio.builder(nth)).await.unwrap();
        nodes[nth] = new.node().clone();
        meanwhile(&nodes).await;
    }
    nodes
}

#[tokio::test]
async fn rows_that_differ_after_a_wrong_upgrade_are_noticed_without_a_further_command() {
    let trio = Trio::new();
    let nodes = upgraded::<1>(&trio, async |_| {}).await;
    until("two alarms", async || nodes.iter().filter(|node| differs(node)).count() >= 2).await;
}

#[tokio::test]
async fn hash_maps_in_rows_and_replies_raise_no_alarm_during_or_after_a_right_upgrade() {
    upgraded::<2>(&Trio::new(), assert_no_alarm).await;
}

#[tokio::test]
async fn hash_maps_in_the_replies_of_a_state_in_memory_raise_no_alarm() {
    let cluster = raft_core::testing::Cluster::of(3).start_typed::<SeatsInMemory>().await;
    assert_no_alarm(&[1, 2, 3].map(|id| cluster.node(id))).await;
}

#[test]
fn hash_maps_keep_the_laws() {
    MachineSuite::typed::<SeatsInMemory>(seat).commands(8).check().unwrap();
    let open = |path: &_| Store::<SeatsOnDisk>::new().directory(std::path::Path::to_owned(path));
    MachineSuite::new(open, |random| vec![seat(random)]).commands(4).check().unwrap();
}
