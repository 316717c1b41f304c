//! Values from callers that must cost one command at most.

use chrono::{DateTime, Utc};
use raft_core::{Context, Node, StateMachine};
use raft_core_redb::{MachineError, RedbMachine, Store, Table};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::member::{TIMEOUT, Trio, alone, apply, assert_names, fresh_key, start, start_in_memory};

/// JSON as text, as services stored it before there was `codec::Json`.
#[derive(Clone, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
struct Document(Value);

impl TryFrom<String> for Document {
    type Error = serde_json::Error;

    fn try_from(text: String) -> serde_json::Result<Document> {
        serde_json::from_str(&text).map(Document)
    }
}

impl From<Document> for String {
    fn from(document: Document) -> String {
        document.0.to_string()
    }
}

fn nested(levels: usize) -> Document {
    Document((1..levels).fold(json!([]), |inner, _| json!([inner])))
}

#[derive(Serialize, Deserialize)]
struct Archive {
    marks: Table<u8, String>,
    spare: Table<u8, String>,
    documents: Table<u64, Document>,
}

impl RedbMachine for Archive {
    /// A document, and the size of the marks that are rewritten before it is stored.
    type Command = (Document, usize);
    type Reply = u64;

    fn apply(&mut self, (body, bytes): Self::Command, _: &Context) -> Result<u64, MachineError> {
        let number = self.documents.len()?;
        self.spare.remove(&0)?;
        for _ in 0..3 {
            self.marks.insert(&0, &number.to_string().repeat(bytes))?;
        }
        std::mem::swap(&mut self.marks, &mut self.spare);
        self.documents.insert(&number, &Document(json!({"body": body.0})))?;
        Ok(number)
    }
}

impl Archive {
    fn content(&self) -> Result<(u64, u64, String), MachineError> {
        Ok((self.documents.len()?, self.marks.len()?, self.spare.get(&0)?.unwrap()))
    }
}

#[tokio::test]
async fn a_row_that_cannot_be_stored_fails_alone_on_all_members_and_leaves_no_trace() {
    let trio = Trio::new();
    let nodes = trio.form::<Archive>().await;
    let first = nodes[0].propose_once("first", &(nested(126), 1), TIMEOUT).await.unwrap();
    for node in &nodes {
        let error = node.propose_once("deep", &(nested(127), 1), TIMEOUT).await.unwrap_err();
        assert!(!error.may_have_happened(), "{error}");
        assert_eq!(node.read(TIMEOUT, Archive::content).await.unwrap().value, (1, 0, "0".into()));
    }
    let next = nodes[1].propose_once("next", &(nested(1), 1), TIMEOUT).await.unwrap();
    assert_eq!(next.value, 1);
    nodes[2].read(TIMEOUT, Archive::content).await.unwrap();
    nodes[2].shutdown().await.unwrap();
    let restarted = Store::<Archive>::new().start(trio.builder(2)).await.unwrap();
    let mut feed = restarted.node().subscribe(Some(first.position));
    assert_eq!(feed.next().await.unwrap().unwrap().position, next.position);
}

#[test]
fn a_refused_command_is_undone_within_its_batch_however_much_it_has_changed() {
    let directory = tempfile::tempdir().unwrap();
    let mut store = Store::<Archive>::new().directory(directory.path());
    let batch =
        [(1, 1_usize), (127, 1), (1, 1), (127, 9 << 20)].map(|(a, bytes)| (nested(a), bytes));
    assert_eq!(apply(&mut store, &batch).unwrap(), [&[0, 0][..], &[1], &[0, 1], &[1]]);
    assert_eq!(store.reader().read(Archive::content).unwrap().value, (2, 0, "1".into()));
}

#[derive(Serialize, Deserialize)]
enum Order {
    Nothing,
    Pack(Vec<Order>),
    Units(Vec<()>),
    Pay(Payment),
    /// Has `apply` make a payment itself, as a reply and a row.
    Refund,
    /// No sample is a valid address, so the enum behind it cannot be traced.
    Hidden(Address, Direction),
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Payment {
    #[serde(skip)]
    _Local,
    Deposit(u64),
    Withdraw(u64),
}

#[derive(Serialize, Deserialize)]
enum Direction {
    #[serde(skip)]
    _Local,
    In,
    Out,
}

/// Valid if it begins with a slash.
#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub(super) struct Address(pub(super) String);

impl TryFrom<String> for Address {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Address, &'static str> {
        text.starts_with('/').then_some(Address(text)).ok_or("no slash")
    }
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Orders<const CHECKS: bool>;

impl<const CHECKS: bool> StateMachine for Orders<CHECKS> {
    type Command = Order;
    type Reply = Option<Payment>;

    const VERSION: u32 = 2;
    const CHECKS_TYPES: bool = CHECKS;

    fn apply(&mut self, order: Order, _: &Context) -> Option<Payment> {
        matches!(order, Order::Refund).then_some(Payment::Deposit(1))
    }

    fn version_of(order: &Order) -> u32 {
        if matches!(order, Order::Nothing) { 2 } else { 1 }
    }
}

#[derive(Serialize, Deserialize)]
struct Ledger(Table<(), Payment>);

impl RedbMachine for Ledger {
    type Command = Order;
    type Reply = bool;

    const VERSION: u32 = 2;

    fn apply(&mut self, order: Order, _: &Context) -> Result<bool, MachineError> {
        Ok(matches!(order, Order::Refund) && self.0.insert(&(), &Payment::Deposit(1))?)
    }

    fn version_of(order: &Order) -> u32 {
        Orders::<true>::version_of(order)
    }
}

/// Encodes packs within each other. Each is an enum and a list.
fn packs(count: usize) -> Vec<u8> {
    [[1_u8, 1].repeat(count), vec![0]].concat()
}

async fn assert_limits_nesting(node: &Node) {
    let allowed = node.propose_once(fresh_key(), packs(127), TIMEOUT).await.unwrap();
    assert_eq!(allowed.reply[0], 0);
    let endless = vec![2, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f];
    for payload in [packs(128), packs(100_000), endless] {
        let error = node.propose_once(fresh_key(), payload, TIMEOUT).await.unwrap_err();
        assert!(!error.may_have_happened());
        assert_names(error, "256 levels");
    }
    let next = node.propose_once(fresh_key(), packs(1), TIMEOUT).await.unwrap();
    let logged = node.subscribe(Some(allowed.position)).next().await.unwrap().unwrap();
    assert_eq!(logged.position, next.position);
}

#[tokio::test]
async fn nesting_past_the_limit_is_refused_before_it_is_logged() {
    let (trio, [one, other]) = (Trio::new(), [(); 2].map(|()| tempfile::tempdir().unwrap()));
    assert_limits_nesting(start_in_memory::<Orders<true>>(one.path()).await.node()).await;
    assert_limits_nesting(start_in_memory::<Orders<false>>(other.path()).await.node()).await;
    // One of two members is a follower, which passes the refusal on.
    for member in &trio.form::<Ledger>().await[..2] {
        assert_limits_nesting(member.node()).await;
    }
}

/// Release 4261216 had no limit.
#[tokio::test]
async fn a_setting_allows_deeper_commands() {
    let directory = tempfile::tempdir().unwrap();
    let node = alone(directory.path()).max_nesting(400).start::<Orders<true>>().await.unwrap();
    node.bootstrap().await.unwrap();
    let allowed = node.node().propose_once(fresh_key(), packs(199), TIMEOUT).await.unwrap();
    assert_eq!(allowed.reply[0], 0);
    let error = node.node().propose_once(fresh_key(), packs(200), TIMEOUT).await.unwrap_err();
    assert_names(error, "400 levels");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_test_kit_has_that_setting_too() {
    let plan = raft_core::testing::Cluster::of(1).configure(|_, config| config.max_nesting = 400);
    let cluster = plan.start_typed::<Orders<true>>().await;
    let node = cluster.node(cluster.leader().await);
    node.propose_once(fresh_key(), packs(199), TIMEOUT).await.unwrap();
}

#[tokio::test]
async fn a_skipped_variant_turns_no_deposit_into_a_withdrawal() {
    let [one, other] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let memory = start_in_memory::<Orders<true>>(one.path()).await;
    let (tables, pay) = (start::<Ledger>(other.path()).await, Order::Pay(Payment::Deposit(1)));
    assert_names(memory.propose(&pay, TIMEOUT).await.unwrap_err(), "`Payment::Deposit`");
    assert_names(tables.propose(&pay, TIMEOUT).await.unwrap_err(), "`#[serde(skip)]` to the end");
    let hidden = Order::Hidden(Address("/".into()), Direction::In);
    assert_names(memory.propose(&hidden, TIMEOUT).await.unwrap_err(), "another variant");
    assert_names(memory.propose(&Order::Refund, TIMEOUT).await.unwrap_err(), "was applied");
    assert_names(tables.propose(&Order::Refund, TIMEOUT).await.unwrap_err(), "changed nothing");
    assert!(tables.read(TIMEOUT, |ledger| ledger.0.is_empty()).await.unwrap().value);
}

#[tokio::test]
async fn the_first_write_at_version_2_succeeds() {
    let (trio, directory) = (Trio::new(), tempfile::tempdir().unwrap());
    let alone = start_in_memory::<Orders<true>>(directory.path()).await;
    alone.propose(&Order::Nothing, TIMEOUT).await.unwrap();
    let nodes = trio.form::<Ledger>().await;
    nodes[2].propose_once(fresh_key(), &Order::Nothing, TIMEOUT).await.unwrap();
}

/// Appointments by time. Each command replies with the number of those from ten to eleven.
#[derive(Serialize, Deserialize)]
pub(super) struct Agenda(pub(super) Table<DateTime<Utc>, usize>);

pub(super) fn at(time: &str) -> DateTime<Utc> {
    format!("2030-01-01T{time}Z").parse().unwrap()
}

impl RedbMachine for Agenda {
    type Command = DateTime<Utc>;
    type Reply = usize;

    fn apply(&mut self, time: DateTime<Utc>, _: &Context) -> Result<usize, MachineError> {
        self.0.insert(&time, &0)?;
        let count = self.0.range(at("10:00:00")..at("11:00:00")).count();
        self.0.insert(&time, &count).and(Ok(count))
    }
}

#[tokio::test]
async fn a_range_of_times_is_right_from_the_first_command_of_a_new_cluster() {
    let trio = Trio::new();
    let nodes = trio.form::<Agenda>().await;
    for time in ["10:00:00.250", "11:00:00.750"] {
        assert_eq!(nodes[1].propose_once(time, &at(time), TIMEOUT).await.unwrap().value, 1);
    }
}
