//! One service in memory and on disk, and the same tests of the typed API for both.

use std::collections::BTreeMap;

use raft_core::command::{Handle, Protocol};
use raft_core::testing::Cluster;
use raft_core::{Context, Position, StateMachine, leader};
use raft_core_redb::testing::RedbCluster;
use raft_core_redb::{MachineError, RedbMachine, Store, Stored, Table, Timers};
use serde::{Deserialize, Serialize};
use telegraph_test_support::retry;

use super::member::{TIMEOUT, fresh_key};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Command {
    Hold { seat: u8, for_ms: u32 },
    Expire,
    Pack(Vec<Command>),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Reply {
    Held(bool),
    Expired(Option<u8>),
    Pack(Vec<Reply>),
}

pub(super) fn hold(seat: u8) -> Command {
    Command::Hold { seat, for_ms: u32::MAX }
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct InMemory {
    held: BTreeMap<u8, ()>,
    ends: leader::Timers<u8>,
}

impl StateMachine for InMemory {
    type Command = Command;
    type Reply = Reply;

    fn apply(&mut self, command: Command, context: &Context) -> Reply {
        match command {
            Command::Hold { seat, for_ms } => {
                self.ends.set(seat, context.time_unix_ms + u64::from(for_ms));
                Reply::Held(self.held.insert(seat, ()).is_none())
            }
            Command::Expire => {
                let due = self.ends.pop_due(context.time_unix_ms);
                Reply::Expired(due.inspect(|seat| _ = self.held.remove(seat)))
            }
            Command::Pack(all) => {
                Reply::Pack(all.into_iter().map(|one| self.apply(one, context)).collect())
            }
        }
    }

    fn next_wake_up(&self) -> Option<(u64, Command)> {
        Some((self.ends.next()?, Command::Expire))
    }
}

/// The next version of the service.
#[derive(Serialize, Deserialize)]
pub(super) struct OnDisk {
    pub(super) held: Table<u8, ()>,
    pub(super) ends: Timers<u8>,
}

impl RedbMachine for OnDisk {
    type Command = Command;
    type Reply = Reply;

    const VERSION: u32 = 2;
    const BEGAN_IN_MEMORY: bool = true;

    fn apply(&mut self, command: Command, context: &Context) -> Result<Reply, MachineError> {
        Ok(match command {
            Command::Hold { seat, for_ms } => {
                self.ends.set(seat, context.time_unix_ms + u64::from(for_ms))?;
                Reply::Held(self.held.insert(&seat, &())?)
            }
            Command::Expire => {
                let due = self.ends.pop_due(context.time_unix_ms)?;
                due.map(|seat| self.held.remove(&seat)).transpose()?;
                Reply::Expired(due)
            }
            Command::Pack(all) => {
                let replies = all.into_iter().map(|one| self.apply(one, context));
                Reply::Pack(replies.collect::<Result<_, _>>()?)
            }
        })
    }

    fn next_wake_up(&self) -> Result<Option<(u64, Command)>, MachineError> {
        Ok(self.ends.next()?.map(|time| (time, Command::Expire)))
    }

    fn version_of(command: &Command) -> u32 {
        if matches!(command, Command::Pack(_)) { 2 } else { 1 }
    }

    fn decode_state(_: u32, stored: &mut Stored<'_>) -> Result<OnDisk, MachineError> {
        let InMemory { held, ends } = stored.state()?;
        Ok(OnDisk { held: stored.table_from(held)?, ends: stored.timers_from(&ends)? })
    }
}

trait Seats: Protocol<Command = Command, Reply = Reply> {}

impl<P: Protocol<Command = Command, Reply = Reply>> Seats for P {}

async fn a_session_repeats_its_reply_after_a_failover<P: Seats>(cluster: &Cluster) {
    let (leader, member) = (cluster.leader().await, |id| Handle::<P>::new(cluster.node(id)));
    let session = member(leader).open_session(TIMEOUT).await.unwrap();
    let first = session.propose(&hold(1), TIMEOUT).await.unwrap();
    cluster.crash(leader).await;
    let resumed = member(leader % 3 + 1).resume_session(session.session().id(), 1);
    assert_eq!(resumed.propose(&hold(1), TIMEOUT).await.unwrap(), first);
    assert_eq!(resumed.propose(&hold(1), TIMEOUT).await.unwrap().value, Reply::Held(false));
    cluster.start(leader).await;
}

async fn a_packer_gives_each_caller_its_reply<P: Seats>(member: &Handle<P>) {
    let unpack = |reply| if let Reply::Pack(all) = reply { all } else { Vec::new() };
    let packer = member.open_packer_with(2, TIMEOUT, Command::Pack, unpack).await.unwrap();
    let (taken, free) = tokio::try_join!(packer.propose(hold(1)), packer.propose(hold(2))).unwrap();
    assert_eq!(taken.position, free.position);
    assert_eq!([taken.value, free.value], [false, true].map(Reply::Held));
}

async fn a_feed_has_replies_and_timers_but_no_void_commands<P: Seats>(member: &Handle<P>) {
    let from = member.propose_once(fresh_key(), &hold(3), TIMEOUT).await.unwrap().position;
    let (mut feed, briefly) = (member.subscribe(Some(from)), Command::Hold { seat: 3, for_ms: 20 });
    member.node().propose_once(fresh_key(), vec![0xff_u8], TIMEOUT).await.unwrap();
    member.propose_once(fresh_key(), &briefly, TIMEOUT).await.unwrap();
    let change = feed.next().await.unwrap().unwrap();
    assert_eq!((change.command, change.reply), (briefly, Some(Reply::Held(false))));
    while feed.next().await.unwrap().unwrap().reply != Some(Reply::Expired(Some(3))) {}
    assert!(member.node().subscribe(Some(from)).next().await.unwrap().unwrap().is_void());
}

/// Reads differ between the two, so `$count` is the closure that counts the held seats.
macro_rules! typed_api {
    ($test:ident, $protocol:ty, $cluster:expr, $count:expr) => {
        #[tokio::test]
        async fn $test() {
            let cluster = $cluster.await;
            a_session_repeats_its_reply_after_a_failover::<$protocol>(&cluster).await;
            a_packer_gives_each_caller_its_reply(&cluster.member(1)).await;
            a_feed_has_replies_and_timers_but_no_void_commands(&cluster.member(2)).await;

            let (report, mut reports) = tokio::sync::mpsc::channel(8);
            let _tasks = [1, 2, 3].map(|id| {
                let report = report.clone();
                cluster.member(id).while_leading(move |lead| {
                    let report = report.clone();
                    async move {
                        let command = hold(4);
                        retry(&[], || lead.propose(&command, TIMEOUT)).await.unwrap();
                        let Ok(count) = lead.read(TIMEOUT, $count).await else { return };
                        let _ = report.send((lead.token(), count.value)).await;
                    }
                })
            });
            let reported = tokio::time::timeout(TIMEOUT, reports.recv()).await;
            let (token, count) = reported.unwrap().unwrap();
            assert!(token > Position::default() && count == 3, "{token} {count}");
            assert_eq!(cluster.agree_on_state($count).await, 3);
            assert_eq!(cluster.member(3).read_local($count).await.unwrap().value, 3);
        }
    };
}

typed_api!(
    the_typed_api_works_in_memory,
    InMemory,
    Cluster::of(3).start_typed::<InMemory>(),
    |seats| seats.held.len()
);

typed_api!(
    the_typed_api_works_on_disk,
    Store<OnDisk>,
    RedbCluster::of(Cluster::of(3), Store::<OnDisk>::new),
    |seats| seats.held.len()
);
