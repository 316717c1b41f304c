//! Types that postcard writes and cannot read back.

use std::collections::{HashMap, HashSet};
use std::fmt::Debug;
use std::path::Path;

use raft_core::error::{CommandError, OperatorError, StartError};
use raft_core::offline::backup::{Tail, backup};
use raft_core::{Context, Event, Node, StateMachine, TypedNode};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use telegraph_test_support::until;

use super::harness::TIMEOUT;

trait Item: Clone + Debug + PartialEq + Serialize + DeserializeOwned + Send + Sync + 'static {}

impl<T: Clone + Debug + PartialEq + Serialize + DeserializeOwned + Send + Sync + 'static> Item
    for T
{
}

/// List whose commands are items in JSON. Any other text empties it.
#[derive(Clone, Serialize, Deserialize)]
struct List<T, const READS_BACK: bool = true>(Vec<T>);

impl<T, const READS_BACK: bool> Default for List<T, READS_BACK> {
    fn default() -> Self {
        List(Vec::new())
    }
}

impl<T: Item, const READS_BACK: bool> StateMachine for List<T, READS_BACK> {
    type Command = String;
    type Reply = ();

    const READS_SNAPSHOTS_BACK: bool = READS_BACK;
    const CHECKS_TYPES: bool = READS_BACK;

    fn apply(&mut self, text: String, _: &Context) {
        match serde_json::from_str(&text) {
            Ok(item) => self.0.push(item),
            Err(_) => self.0.clear(),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
enum Untagged {
    Number(u64),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind")]
enum Tagged {
    Box { size: u64 },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Flat {
    #[serde(flatten)]
    rest: HashMap<String, u64>,
}

/// Without a note, the tags `[0]` and the next byte are read as the note 0 and other tags.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Sparse {
    #[serde(skip_serializing_if = "Option::is_none")]
    note: Option<u8>,
    tags: Vec<u8>,
}

/// Decodes without an error, to twice its value.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Doubled(#[serde(serialize_with = "signed")] u32);

fn signed<S: serde::Serializer>(count: &u32, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_i64((*count).into())
}

async fn start<M: StateMachine>(
    directory: &Path,
    keep_entries: u64,
) -> Result<TypedNode<M>, StartError> {
    let builder = Node::builder(1).data_dir(directory.join("node")).member(1, "127.0.0.1:1");
    let builder = builder.allow_plaintext().configure(|config| {
        (config.keep_entries, config.disk_check) = (keep_entries, false);
        config.segment_bytes = 64 << 10;
    });
    let node = Box::pin(builder.start::<M>()).await?;
    node.bootstrap().await.unwrap();
    Ok(node)
}

fn is_alerting(node: &Node) -> bool {
    node.metrics().contains("\nraft_snapshot_unreadable 1\n")
}

fn reported(node: &Node) -> String {
    let mut events = node.events();
    let reasons = std::iter::from_fn(|| events.try_recv().ok()).filter_map(|event| match event {
        Event::SnapshotUnreadable { why } => Some(why),
        _ => None,
    });
    reasons.collect()
}

async fn survives<T: Item>(item: Value, advice: &str) {
    let directory = tempfile::tempdir().unwrap();
    let node = start::<List<T>>(directory.path(), 0).await.unwrap();
    node.propose(&String::new(), TIMEOUT).await.unwrap();
    let sound = node.node().take_snapshot().await.unwrap();
    for _ in 0..3 {
        node.propose(&item.to_string(), TIMEOUT).await.unwrap();
        let error = node.node().take_snapshot().await.unwrap_err();
        assert!(matches!(error, OperatorError::SnapshotUnreadable { .. }), "{error}");
        assert!(error.to_string().contains(advice), "{error}");
    }
    assert!(is_alerting(node.node()) && reported(node.node()).contains(advice));
    assert_eq!(node.status().snapshot, Some(sound));
    let file = directory.path().join("backup");
    assert!(node.node().backup(&file).await.is_err() && !file.exists());
    node.shutdown().await.unwrap();
    let saved = backup(&directory.path().join("node"), &file, Tail::Committed).unwrap();
    assert!(saved.entries >= 3 && saved.last.index == sound.index + saved.entries, "{saved:?}");

    let node = start::<List<T>>(directory.path(), 0).await.unwrap();
    let items = node.read(TIMEOUT, |list| list.0.clone()).await.unwrap().value;
    assert_eq!(items, vec![serde_json::from_value::<T>(item).unwrap(); 3]);
    node.node().take_snapshot().await.unwrap_err();
    node.propose(&String::new(), TIMEOUT).await.unwrap();
    node.node().take_snapshot().await.unwrap();
    assert!(!is_alerting(node.node()));
    node.shutdown().await.unwrap();
}

#[tokio::test]
async fn a_snapshot_that_cannot_be_read_back_never_replaces_the_log() {
    survives::<Value>(json!({"a": [1]}), "JSON text").await;
    survives::<Untagged>(json!(5), "JSON text").await;
    survives::<Tagged>(json!({"kind": "Box", "size": 5}), "JSON text").await;
    survives::<Flat>(json!({"a": 5}), "`flatten`").await;
    survives::<Sparse>(json!({"tags": [7, 0]}), "`note` is left out").await;
    survives::<Doubled>(json!(5), "another value").await;
}

#[tokio::test]
async fn hash_maps_read_back_in_any_order() {
    let directory = tempfile::tempdir().unwrap();
    let node = start::<List<HashMap<u8, HashSet<u8>>>>(directory.path(), 0).await.unwrap();
    let sets: HashMap<u8, HashSet<u8>> = (0..30).map(|key| (key, (0..key).collect())).collect();
    node.propose(&json!(sets).to_string(), TIMEOUT).await.unwrap();
    node.node().take_snapshot().await.unwrap();
    assert_eq!(node.read(TIMEOUT, |list| list.0.clone()).await.unwrap().value, [sets]);
    assert_eq!(reported(node.node()), "");
}

#[tokio::test]
async fn a_snapshot_that_was_never_read_back_gives_way_only_to_a_whole_log() {
    for (keep_entries, is_garbled) in [(100, false), (100, true), (0, false)] {
        let directory = tempfile::tempdir().unwrap();
        let node = start::<List<Value, false>>(directory.path(), keep_entries).await.unwrap();
        node.propose(&"[1]".into(), TIMEOUT).await.unwrap();
        if is_garbled {
            node.node().propose(bytes::Bytes::from_static(&[0xff]), TIMEOUT).await.unwrap();
        }
        node.node().take_snapshot().await.unwrap();
        let is_whole = || node.node().metrics().contains("purged_index 0\n");
        until("the purge", async || is_whole() == (keep_entries > 0)).await;
        node.shutdown().await.unwrap();
        let started = start::<List<Value>>(directory.path(), 0).await;
        let files = std::fs::read_dir(directory.path().join("node/snapshots")).unwrap();
        let kinds = files.map(|file| file.unwrap().path().extension().unwrap().to_owned());
        if keep_entries == 0 || is_garbled {
            assert!(started.unwrap_err().to_string().contains("self-describing"));
            assert!(kinds.eq(["snap"]));
        } else {
            let items = started.unwrap().read(TIMEOUT, |list| list.0.clone()).await.unwrap();
            assert_eq!(items.value, [json!([1])]);
            assert!(kinds.eq(["unreadable"]));
        }
    }
}

/// Counts its commands, and returns what they ask for.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Echo(Sparse, u8);

#[derive(Debug, Serialize, Deserialize)]
enum Message {
    Ask(String),
    Any(Value),
    Untagged(Untagged),
    Tagged(Tagged),
    Flat(Flat),
    Sparse(Sparse),
}

impl StateMachine for Echo {
    type Command = Message;
    type Reply = Message;

    fn apply(&mut self, command: Message, _: &Context) -> Message {
        self.1 += 1;
        let Message::Ask(text) = command else { return command };
        serde_json::from_str(&text).unwrap()
    }
}

#[tokio::test]
async fn such_commands_and_replies_fail_and_say_whether_they_were_applied() {
    let directory = tempfile::tempdir().unwrap();
    let node = start::<Echo>(directory.path(), 0).await.unwrap();
    assert!(reported(node.node()).contains("`note` is left out"), "the empty state is tried");
    let messages = [
        Message::Any(json!({"a": 1})),
        Message::Untagged(Untagged::Number(5)),
        Message::Tagged(Tagged::Box { size: 5 }),
        Message::Flat(Flat { rest: HashMap::new() }),
        Message::Sparse(Sparse { note: None, tags: vec![0] }),
    ];
    for (applied, message) in (1..).zip(messages) {
        let error = node.propose(&message, TIMEOUT).await.unwrap_err();
        assert!(!error.may_have_happened(), "{error}");
        let ask = Message::Ask(json!(message).to_string());
        let error = node.propose(&ask, TIMEOUT).await.unwrap_err();
        assert!(matches!(error, CommandError::Reply(_)) && error.may_have_happened(), "{error}");
        assert_eq!(node.read(TIMEOUT, |echo| echo.1).await.unwrap().value, applied);
    }
}

/// As in the recipe.
mod as_json {
    use serde::de::{DeserializeOwned, Error as _};
    use serde::ser::Error as _;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(super) fn serialize<S: Serializer>(
        value: &impl Serialize,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        to.serialize_str(&serde_json::to_string(value).map_err(S::Error::custom)?)
    }

    pub(super) fn deserialize<'a, T: DeserializeOwned, D: Deserializer<'a>>(
        d: D,
    ) -> Result<T, D::Error> {
        serde_json::from_str(&String::deserialize(d)?).map_err(D::Error::custom)
    }
}

#[tokio::test]
async fn storing_the_part_as_json_text_is_the_remedy() {
    #[derive(Clone, Serialize, Deserialize)]
    struct Json(#[serde(with = "as_json")] Value);

    #[derive(Clone, Default, Serialize, Deserialize)]
    struct Mended(Vec<Json>);

    impl StateMachine for Mended {
        type Command = String;
        type Reply = ();

        fn apply(&mut self, text: String, _: &Context) {
            self.0.push(Json(text.parse().unwrap()));
        }
    }

    let (directory, item) = (tempfile::tempdir().unwrap(), json!({"a": [1, null, 0.5]}));
    let node = start::<List<Value>>(directory.path(), 0).await.unwrap();
    node.propose(&item.to_string(), TIMEOUT).await.unwrap();
    node.node().take_snapshot().await.unwrap_err();
    node.shutdown().await.unwrap();
    for from in ["the log", "the snapshot"] {
        let node = start::<Mended>(directory.path(), 0).await.unwrap();
        let read = node.read(TIMEOUT, |list| list.0[0].0.clone()).await.unwrap();
        assert_eq!(read.value, item, "from {from}");
        node.node().take_snapshot().await.unwrap();
        node.shutdown().await.unwrap();
    }
}
