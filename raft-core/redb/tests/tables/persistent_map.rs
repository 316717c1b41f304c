//! The recipe for a large state that stays in memory.

use std::collections::BTreeMap;

use raft_core::{Context, StateMachine};
use rpds::RedBlackTreeMapSync;
use serde::{Deserialize, Serialize};

use super::member::{TIMEOUT, alone, assert_names, start_in_memory};

macro_rules! pages {
    ($name:ident, $map:ty, $insert:ident) => {
        #[derive(Clone, Default, Serialize, Deserialize)]
        #[serde(rename = "Pages")]
        struct $name {
            sizes: $map,
        }

        impl StateMachine for $name {
            type Command = u8;
            type Reply = Vec<u8>;

            fn apply(&mut self, number: u8, _: &Context) -> Vec<u8> {
                self.sizes.$insert(number, 7);
                self.sizes.keys().copied().collect()
            }
        }
    };
}

pages!(Ordinary, BTreeMap<u8, u64>, insert);
pages!(Persistent, RedBlackTreeMapSync<u8, u64>, insert_mut);
pages!(Edited, RedBlackTreeMapSync<u8, i64>, insert_mut);

async fn add<M: StateMachine<Command = u8, Reply = Vec<u8>>>(path: &std::path::Path, number: u8) {
    let node = start_in_memory::<M>(path).await;
    assert_eq!(node.propose(&number, TIMEOUT).await.unwrap().value, Vec::from_iter(1..=number));
    node.node().take_snapshot().await.unwrap();
    node.shutdown().await.unwrap();
}

#[tokio::test]
async fn a_service_switches_to_a_persistent_map_and_back_and_its_types_stay_checked() {
    let directory = tempfile::tempdir().unwrap();
    add::<Ordinary>(directory.path(), 1).await;
    add::<Persistent>(directory.path(), 2).await;
    let refused = alone(directory.path()).start::<Edited>().await.map(drop).unwrap_err();
    assert_names(refused, "u64 became i64");
    add::<Ordinary>(directory.path(), 3).await;
}
