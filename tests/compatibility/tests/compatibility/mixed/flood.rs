//! More idempotency keys than the default table of a release holds.

use std::ops::Range;
use std::time::Duration;

use futures_util::stream::{self, StreamExt as _};
use raft_core_client::{Applied, Client, Command, ProposeError, codec};
use telegraph_service::testing::PATIENCE;
use tokio::runtime::Runtime;

use crate::site::programs::Programs::{self, New, Old};
use crate::stored::members::{Kind, Members};
use crate::stored::remote::connect;

const DEFAULT_KEYS: u32 = 131_072;
const SNAPSHOT_AFTER: &str = "66000";

#[test]
#[ignore = "needs a release: mixed.sh"]
fn a_flood_of_keys_grows_the_table_only_after_the_upgrade_and_a_rollback_keeps_them() {
    let root = tempfile::tempdir().unwrap();
    let mut members = Members::prepare(root.path(), Kind::Kv, New);
    members.programs[2] = Old;
    members.start(SNAPSHOT_AFTER);
    members.ask("3 GET /kv/last");
    let runtime = Runtime::new().unwrap();
    let client = runtime.block_on(connect(&members.raft));
    let write = |number| runtime.block_on(put(&client, number, PATIENCE)).unwrap();

    // The old member misses a write, so a new one leads.
    members.processes[2].kill();
    write(0);
    members.processes[2].start();
    runtime.block_on(flood(&client, 1..DEFAULT_KEYS - 1));
    let within = write(DEFAULT_KEYS - 1);
    let refused = runtime.block_on(put(&client, DEFAULT_KEYS, Duration::from_secs(5)));
    assert!(matches!(refused, Err(ProposeError::Overloaded)), "{refused:?}");

    replace(&mut members, 3, New);
    let beyond = write(DEFAULT_KEYS);

    // The release applies keys beyond its default, and then reads a grown table from each store.
    replace(&mut members, 3, Old);
    runtime.block_on(flood(&client, DEFAULT_KEYS + 1..DEFAULT_KEYS + 2000));
    replace(&mut members, 2, Old);
    replace(&mut members, 1, Old);

    let last = DEFAULT_KEYS + 2000;
    assert!(!write(last).replayed);
    assert_eq!(write(DEFAULT_KEYS - 1).position, within.position);
    assert_eq!(write(DEFAULT_KEYS).position, beyond.position);
    for id in 1..=3 {
        let found = members.ask(&format!("{id} GET /kv/last"));
        assert_eq!(found[1], format!("number {last}"), "member {id}");
    }
}

/// Restarts a member with other programs, and waits until it has caught up.
fn replace(members: &mut Members, id: usize, with: Programs) {
    members.processes[id - 1].kill();
    members.programs[id - 1] = with;
    members.processes[id - 1] = members.start_one(id, SNAPSHOT_AFTER);
    members.ask(&format!("{id} GET /kv/last"));
}

async fn flood(client: &Client, numbers: Range<u32>) {
    let write = async |number| drop(put(client, number, PATIENCE).await.unwrap());
    stream::iter(numbers).for_each_concurrent(512, |number| Box::pin(write(number))).await;
}

/// Stores a number under an idempotency key of its own.
async fn put(client: &Client, number: u32, timeout: Duration) -> Result<Applied, ProposeError> {
    let text = format!("number {number}");
    // This is the example's `Put`.
    let command = Command::new(codec::encode(&(0_u8, "last", &text)).unwrap());
    client.propose_once(text.as_str(), command, timeout).await
}
