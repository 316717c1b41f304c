//! A real remote client that queries at every level. Partitions do not cut it off from any member,
//! so it also reaches those whose state is old.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use raft_core::testing::{Model as _, Random};
use raft_core::{Answer, Position, ReadLevel};
use raft_core_client::discovery::Discovery;
use raft_core_client::query::{QueryClient, QueryError};
use raft_core_client::{Client, ClientConfig};
use tokio::time::{Instant, sleep};

use crate::bugs::Bug;
use crate::model::Specified;
use crate::record::Record;
use crate::world::World;

/// Timeout of a query: enough to ask several members.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Time after which a new client begins at any member. One alone would settle on the leader.
const LIFE: Duration = Duration::from_millis(1500);

/// Age that a stale answer may have: less than most partitions last.
const MAX_AGE: Duration = Duration::from_millis(200);

/// Names of the levels, each of which has one caller.
pub(crate) const LEVELS: [&str; 3] = ["linearizable query", "stale query", "positioned query"];

/// The name that was asked for, and the answer.
type Answered = (u64, Answer<Vec<u8>>);

/// The callers; clones share their answers.
#[derive(Clone)]
pub(crate) struct Remote {
    world: World,
    record: Record,
    answers: Arc<Mutex<Vec<Answered>>>,
}

impl Remote {
    pub(crate) fn new(world: &World, record: &Record) -> Remote {
        Remote { world: world.clone(), record: record.clone(), answers: Arc::default() }
    }

    /// Queries until it is dropped.
    pub(crate) async fn run(self) {
        let cluster = &self.world.cluster;
        let hosts = cluster.members().iter().chain(cluster.reserves());
        let all = Vec::from_iter(hosts.map(|member| member.address.clone()));
        let mut random = Random::new(cluster.seed().rotate_left(32));
        loop {
            let (last, first) = all.split_at(random.below(self.world.plan.size) as usize);
            let discovery = Discovery::fixed([first, last].concat());
            let config =
                ClientConfig { discovery, allow_plaintext: true, ..ClientConfig::default() };
            let host = cluster.network().host("client");
            let client =
                Client::connect_simulated(config, move |to| host.connect(to), Duration::MAX);
            let client = QueryClient::new(client.await.expect("the client connects"));
            join_all((0..LEVELS.len()).map(|level| self.call(&client, level, random.number())))
                .await;
        }
    }

    /// Panics unless each answer shows exactly the commands up to its position.
    pub(crate) fn check(&self, log: &[(Position, Bytes)]) {
        let mut answers = self.answers.lock().expect("a panic ends the run");
        answers.sort_by_key(|(_, answer)| answer.position);
        let (mut model, mut rest) = (Specified::default(), log.iter().peekable());
        for (name, Answer { position, value }) in answers.iter() {
            while let Some((_, command)) = rest.next_if(|(at, _)| at <= position) {
                model.apply(command);
            }
            let expected = model.answer(name.to_string().as_bytes());
            assert_eq!(Bytes::copy_from_slice(value), expected, "a wrong answer at {position}");
        }
    }

    async fn call(&self, client: &QueryClient<u64, Vec<u8>>, level: usize, seed: u64) {
        let World { plan, journal, machines, bug, .. } = &self.world;
        let (kind, mut random) = (LEVELS[level], Random::new(seed));
        let end = Instant::now() + plan.stretch(LIFE);
        while Instant::now() < end {
            sleep(plan.stretch(Duration::from_millis(1 + random.below(200)))).await;
            // About the names for which the writers compete.
            let name = machines.ledgers.count(1).0 as u64 / 30 + random.below(3);
            let age = if level == 1 { plan.stretch(MAX_AGE) } else { Duration::ZERO };
            let floor = self.record.acknowledged_before(Instant::now() - age);
            let asked = match (level, bug) {
                (0, Some(Bug::LocalQueries)) => ReadLevel::AtLeast(Position::default()),
                (0, _) => ReadLevel::Linearizable,
                (1, Some(Bug::AgelessQueries)) => ReadLevel::Stale { max_age: Duration::MAX },
                (1, _) => ReadLevel::Stale { max_age: age },
                _ => ReadLevel::AtLeast(floor),
            };
            let call = (level == 0).then(|| self.record.read(name.to_string().into()));
            let answer = match client.query(&name, asked, plan.stretch(TIMEOUT)).await {
                Ok(answer) => answer,
                Err(QueryError::Unavailable { .. }) => continue,
                Err(error) => panic!("a {kind} fails: {error}"),
            };
            match call {
                Some(call) => call.done(answer.position, answer.value.clone().into()),
                None => assert!(answer.position >= floor, "a {kind} is too old: it lacks {floor}"),
            }
            journal.add(kind, 1);
            journal.trace((level, answer.position.index));
            self.answers.lock().expect("a panic ends the run").push((name, answer));
        }
    }
}
