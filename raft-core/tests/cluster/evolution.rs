//! Edits of commands, replies and state: against stored data, and among members.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use raft_core::command::codec::{self, Undecodable};
use raft_core::error::{CommandError, ProposeError, ReplyError, StartError};
use raft_core::internal::testing::Environment;
use raft_core::membership::Member;
use raft_core::offline::backup::{Tail, backup};
use raft_core::offline::restore::{Restore, restore};
use raft_core::testing::{Network, assert_schema};
use raft_core::{Context, Event, Node, StateMachine, TypedNode};
use serde::{Deserialize, Serialize};
use telegraph_test_support::until;
use tempfile::TempDir;
use tokio::time::{sleep, timeout};

use super::harness::{SOON, TIMEOUT, miss_after};

trait Build: StateMachine {
    fn total(&self) -> u64;
}

/// Declares a build: further fields of its state, its variants with their amounts, further items.
macro_rules! build {
    ($name:ident { $($field:tt)* } $command:ident { $($variant:tt)* }
     [$($pattern:pat => $amount:expr),*] -> $reply:ty; $($item:item)*) => {
        #[derive(Clone, Default, Serialize, Deserialize)]
        struct $name { total: u64, $($field)* }

        #[derive(Serialize, Deserialize)]
        enum $command { $($variant)* }

        impl StateMachine for $name {
            type Command = $command;
            type Reply = $reply;

            fn apply(&mut self, command: $command, _: &Context) -> $reply {
                use $command::*;
                self.total += match command { $($pattern => $amount),* };
                Default::default()
            }

            $($item)*
        }

        impl Build for $name {
            fn total(&self) -> u64 {
                self.total
            }
        }
    };
}

build! { First {} Old { Add { amount: u64 } } [Add { amount } => amount] -> u64; }
build! { Appended {} More { Add { amount: u64 }, One }
[Add { amount } => amount, One => 1] -> u64; }
build! { Renamed {} Words { Plus { by: u64 } } [Plus { by } => by] -> u128; }
build! { Aliased {} Known { #[serde(alias = "Add")] Plus { #[serde(alias = "amount")] by: u64 } }
[Plus { by } => by] -> u128; }
build! { Subscribed { wants_newsletter: bool } Sum { Add(u64) } [Add(by) => by] -> u64; }
build! { Promoted { is_admin: bool } Tally { Add(u64) } [Add(by) => by] -> u64; }
build! { Swapped {} Turned { Sub(u64), Add(u64) } [Add(by) => by, Sub(_) => 0] -> u64; }
build! { Signed {} Sign { Add { amount: i64 } } [Add { amount } => amount.unsigned_abs()] -> u64; }
build! { Grown { count: u64 } Same { Add(u64) } [Add(by) => by] -> u64; }
build! { Answering {} Alike { Add(u64) } [Add(by) => by] -> i64; }
build! { Raised {} Wide { Add { amount: u64, note: u8 } } [Add { amount, .. } => amount] -> u64;
    const VERSION: u32 = 2;
}
build! { Converted {} New { Add { note: u8, amount: u64 } } [Add { amount, .. } => amount] -> u64;
    const VERSION: u32 = 2;

    // A mistake: commands in the new layout claim the old version.
    fn version_of(_: &New) -> u32 {
        1
    }

    fn decode_command(version: u32, bytes: &[u8]) -> Result<New, Undecodable> {
        match version {
            1 => codec::decode(bytes).map(|Old::Add { amount }| New::Add { note: 0, amount }),
            _ => codec::decode(bytes),
        }
    }
}
build! { Strict {} Small { Add(u64) } [Add(by) => by] -> u64;
    fn decode_command(_: u32, bytes: &[u8]) -> Result<Small, Undecodable> {
        match codec::decode(bytes)? {
            Small::Add(10..) => Err(Undecodable::new("too much")),
            command => Ok(command),
        }
    }
}
// Leaves neither descriptions nor marks, like an older release.
build! { Unmarked {} Plain { Add(u64) } [Add(by) => by] -> u64; const CHECKS_TYPES: bool = false; }
build! { Second { notes: Vec<String> } Noted { Add { amount: u64 }, AddNoted(u64, String) }
    [Add { amount } | AddNoted(amount, _) => amount] -> u64;
    const VERSION: u32 = 2;

    fn version_of(command: &Noted) -> u32 {
        if matches!(command, Noted::Add { .. }) { 1 } else { 2 }
    }

    fn decode_state(version: u32, bytes: &[u8]) -> Result<Second, Undecodable> {
        match version {
            1 => codec::decode(bytes).map(|First { total }| Second { total, notes: Vec::new() }),
            _ => codec::decode(bytes),
        }
    }
}

const TEN: Old = Old::Add { amount: 10 };

/// Members with real files, on a network in memory.
struct Site {
    directory: TempDir,
    network: Network,
    members: Vec<Member>,
}

impl Site {
    fn of(size: u64) -> Site {
        let members = (1..=size).map(|id| Member::new(id, format!("node-{id}:7000"))).collect();
        Site { directory: tempfile::tempdir().unwrap(), network: Network::new(1), members }
    }

    fn path(&self, id: u64) -> PathBuf {
        self.directory.path().join(id.to_string())
    }

    async fn try_start<M: Build>(&self, id: u64) -> Result<TypedNode<M>, StartError> {
        let transport = self.network.host(&format!("node-{id}"));
        let environment = Environment { transport, ..Environment::default() };
        let builder = Node::builder(id).data_dir(self.path(id)).members(self.members.clone());
        let builder = builder.listen(([0, 0, 0, 0], 7000)).environment(environment);
        let builder = builder.allow_plaintext().configure(|config| {
            (config.segment_bytes, config.keep_entries, config.disk_check) = (64 << 10, 1, false);
            (config.low_disk_bytes, config.low_disk_percent) = (0, 0);
            if self.members.len() > 1 {
                miss_after(config, SOON * 4);
            }
        });
        Box::pin(builder.start()).await
    }

    async fn start<M: Build>(&self, id: u64) -> TypedNode<M> {
        self.try_start(id).await.unwrap()
    }

    /// Creates a stopped node that has applied a command ten times.
    async fn written<M: Build>(command: &M::Command, has_snapshot: bool) -> Site {
        let site = Site::of(1);
        let node = site.start::<M>(1).await;
        node.bootstrap().await.unwrap();
        for nth in 0..10 {
            node.propose(command, TIMEOUT).await.unwrap();
            if has_snapshot && nth == 5 {
                node.node().take_snapshot().await.unwrap();
            }
        }
        node.shutdown().await.unwrap();
        site
    }

    fn restored(&self) -> Site {
        let (site, file) = (Site::of(1), self.directory.path().join("backup"));
        backup(&self.path(1), &file, Tail::Whole).unwrap();
        let members = site.members.clone();
        restore(&file, &Restore { data_dir: site.path(1), node_id: 1, members, attempt: 0 })
            .unwrap();
        site
    }

    async fn reads<M: Build>(&self, expected: u64) {
        let node = self.start::<M>(1).await;
        assert_eq!(total(&node).await, expected);
        node.shutdown().await.unwrap();
    }

    async fn refuses<M: Build>(&self, what: &str, remedy: &str) {
        let before = files(&self.path(1));
        let error = self.try_start::<M>(1).await.unwrap_err();
        let StartError::Schema(change) = error else { panic!("{error}") };
        assert!(change.what.contains(what) && change.remedy.contains(remedy), "{change}");
        assert!(files(&self.path(1)) == before, "files have changed");
    }

    async fn replace<M: Build>(&self, node: &Node) -> TypedNode<M> {
        node.shutdown().await.unwrap();
        self.start(node.status().node_id).await
    }
}

fn files(path: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    match fs::read_dir(path) {
        Ok(entries) => entries.flat_map(|entry| files(&entry.unwrap().path())).collect(),
        Err(_) => BTreeMap::from([(path.to_owned(), fs::read(path).unwrap())]),
    }
}

async fn total<M: Build>(node: &TypedNode<M>) -> u64 {
    node.read(TIMEOUT, M::total).await.unwrap().value
}

/// Proposes a command exactly once, whichever member leads meanwhile.
async fn once<M: Build>(node: &TypedNode<M>, command: &M::Command) -> Result<(), CommandError> {
    node.open_session(TIMEOUT).await?.propose(command, TIMEOUT).await.map(drop)
}

fn is_held_back(outcome: &Result<(), CommandError>) -> bool {
    matches!(outcome, Err(CommandError::Propose(ProposeError::VersionNotReadable { .. })))
}

async fn until_accepted<M: Build>(node: &TypedNode<M>, command: &M::Command) {
    let attempts = async {
        while is_held_back(&once(node, command).await) {
            sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(TIMEOUT, Box::pin(attempts)).await.unwrap();
}

/// Waits until `other` has refused the attempt of `founder` to form a cluster.
async fn refuses_to_form(founder: &Node, other: &Node, what: &str) {
    let mut events = other.events();
    let refusal = until("the refusal", async || {
        let Ok(Event::CallerRejected { why, .. }) = events.try_recv() else { return false };
        why.contains(what)
    });
    tokio::select! {
        _ = founder.bootstrap() => panic!("the cluster was formed"),
        () = refusal => {}
    }
}

/// Proposes on `leader` as the leader, after taking the leadership from `other` if necessary.
async fn as_leader(
    leader: &Node,
    other: &Node,
    command: &impl Serialize,
) -> Result<(), CommandError> {
    let attempts = async {
        loop {
            let (status, payload) = (leader.status(), codec::encode(command)?);
            match leader.internal().propose_in_term(status.term, payload, TIMEOUT).await {
                Err(ProposeError::NotLeader { .. }) => {}
                outcome => return Ok(outcome?.answer::<u64>().map(drop)?),
            }
            let _ = other.transfer_leadership(Some(status.node_id)).await;
            sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(TIMEOUT, Box::pin(attempts)).await.unwrap()
}

#[tokio::test]
async fn an_edit_reads_log_snapshot_and_backup_right_or_changes_no_file() {
    for has_snapshot in [false, true] {
        let site = Site::written::<First>(&TEN, has_snapshot).await;
        for site in [site.restored(), site] {
            site.refuses::<Signed>("Command::Add.amount: u64 became i64", "decode_command").await;
            site.refuses::<Swapped>("Command::Add: moved", "VERSION").await;
            site.refuses::<Raised>("Command::Add.note: was added", "decode_command").await;
            site.refuses::<Grown>("State.count: was added", "decode_state").await;
            site.refuses::<Answering>("Reply: u64 became i64", "append a variant").await;
            site.refuses::<Strict>("can no longer be decoded", "Undo").await;
            site.refuses::<Renamed>("Command::Add: is now read as Plus", "alias").await;
            site.reads::<Converted>(100).await;
            // The rollback frees version 2 for other types.
            site.reads::<Aliased>(100).await;
            site.reads::<Second>(100).await;
        }
    }
}

const REPLACED: &str = "State.wants_newsletter: is now read as is_admin";

#[tokio::test]
async fn a_replaced_field_is_refused_in_a_directory_a_backup_and_a_snapshot() {
    let site = Site::written::<Subscribed>(&Sum::Add(10), true).await;
    for site in [site.restored(), site] {
        site.refuses::<Promoted>(REPLACED, "alias").await;
        fs::remove_file(site.path(1).join("schema")).unwrap();
        site.refuses::<Promoted>(REPLACED, "alias").await;
        site.reads::<Subscribed>(100).await;
    }
}

#[tokio::test]
async fn the_digest_in_the_refusal_accepts_a_replaced_field() {
    build! { Meant { is_admin: bool } Count { Add(u64) } [Add(by) => by] -> u64;
        const ACCEPTED_CHANGES: &[&str] = &["e8aba9798769"];
    }
    let site = Site::written::<Subscribed>(&Sum::Add(10), true).await;
    site.reads::<Meant>(100).await;
}

#[tokio::test]
async fn members_with_a_replaced_field_refuse_each_other() {
    let site = Site::of(2);
    let old = site.start::<Subscribed>(1).await;
    let new = site.start::<Promoted>(2).await;
    refuses_to_form(old.node(), new.node(), REPLACED).await;
}

#[tokio::test]
async fn a_snapshot_has_its_own_description() {
    let site = Site::written::<First>(&TEN, true).await;
    fs::remove_file(site.path(1).join("schema")).unwrap();
    site.refuses::<Grown>("State.count: was added", "decode_state").await;
}

#[tokio::test]
async fn a_decoder_cannot_be_dropped_while_the_snapshot_needs_it() {
    build! { Hasty {} Kept { Add(u64) } [Add(by) => by] -> u64;
        const VERSION: u32 = 2;

        fn decode_state(version: u32, bytes: &[u8]) -> Result<Hasty, Undecodable> {
            if version == 1 { Err(Undecodable::new("too old")) } else { codec::decode(bytes) }
        }
    }
    // A restored log begins behind the snapshot.
    let site = Site::written::<First>(&TEN, true).await.restored();
    site.refuses::<Hasty>("the snapshot cannot be decoded", "version 1 in decode_state").await;
}

#[tokio::test]
async fn a_variant_or_a_range_can_be_dropped_until_stored_data_needs_it() {
    let unused = Site::written::<Appended>(&More::Add { amount: 10 }, false).await;
    unused.reads::<First>(100).await;
    let used = Site::written::<Appended>(&More::One, false).await;
    used.refuses::<First>("Command::One: was removed", "Undo").await;

    #[derive(Clone, Default, Serialize, Deserialize)]
    struct Short(u16);
    impl StateMachine for Short {
        type Command = Old;
        type Reply = u64;

        fn apply(&mut self, Old::Add { amount }: Old, _: &Context) -> u64 {
            self.0 += u16::try_from(amount).unwrap();
            0
        }
    }
    impl Build for Short {
        fn total(&self) -> u64 {
            self.0.into()
        }
    }
    Site::written::<First>(&TEN, true).await.reads::<Short>(100).await;
    let large = Site::written::<First>(&Old::Add { amount: 60_000 }, true).await;
    large.refuses::<Short>("State.total: u64 became u16", "decode_state").await;
}

#[tokio::test]
async fn data_without_a_description_opens_and_is_protected_from_then_on() {
    let site = Site::written::<Unmarked>(&Plain::Add(9), false).await;
    let node = site.start::<Unmarked>(1).await;
    node.node().propose("no command", TIMEOUT).await.unwrap();
    node.propose(&Plain::Add(10), TIMEOUT).await.unwrap();
    node.shutdown().await.unwrap();
    assert!(!site.path(1).join("schema").exists());
    site.reads::<First>(100).await;
    site.refuses::<Signed>("u64 became i64", "VERSION").await;
    site.refuses::<Strict>("can no longer be decoded", "Undo").await;
    site.reads::<Appended>(100).await;
}

#[tokio::test]
async fn a_command_is_not_proposed_under_a_version_that_would_misread_it() {
    let site = Site::written::<First>(&TEN, false).await;
    let node = site.start::<Converted>(1).await;
    let error = once(&node, &New::Add { note: 1, amount: 2 }).await.unwrap_err();
    assert!(error.to_string().contains("version_of") && !error.may_have_happened(), "{error}");
}

#[tokio::test]
async fn an_unchecked_part_is_reported_at_the_start() {
    build! { Loose { extra: serde_json::Value } Any { Add(u64) } [Add(by) => by] -> u64; }
    let site = Site::of(1);
    let node = site.start::<Loose>(1).await;
    assert_eq!(node.schema().unwrap().unchecked()[0].path, "State.extra");
    let mut events = node.node().events();
    assert!(std::iter::from_fn(|| events.try_recv().ok()).any(|event| {
        matches!(event, Event::SnapshotUnreadable { why } if why.starts_with("State.extra"))
    }));
}

#[tokio::test]
async fn a_service_goes_from_version_1_to_2_without_stopping() {
    let site = Site::of(3);
    let old = [site.start::<First>(1).await, site.start(2).await, site.start(3).await];
    old[0].bootstrap().await.unwrap();
    let (noted, mut new) = (Noted::AddNoted(40, "rent".into()), Vec::new());
    for node in &old {
        if let Some(upgraded) = new.last() {
            assert!(is_held_back(&once(upgraded, &noted).await));
        }
        once(node, &TEN).await.unwrap();
        total(node).await;
        node.node().take_snapshot().await.unwrap();
        let upgraded = site.replace::<Second>(node.node()).await;
        once(&upgraded, &Noted::Add { amount: 10 }).await.unwrap();
        new.push(upgraded);
    }
    until_accepted(&new[0], &noted).await;
    for node in &new {
        assert_eq!(total(node).await, 100);
    }
}

#[tokio::test]
async fn an_appended_variant_is_applied_by_all_members_or_by_none() {
    let site = Site::of(2);
    let (new, old) = (site.start::<Appended>(1).await, site.start::<First>(2).await);
    old.bootstrap().await.unwrap();
    let mut changes = new.subscribe(None);
    let refused = as_leader(old.node(), new.node(), &More::One).await;
    assert!(matches!(refused, Err(CommandError::Reply(ReplyError::Undecodable { .. }))));
    assert!(is_held_back(&as_leader(new.node(), old.node(), &More::One).await));
    once(&old, &TEN).await.unwrap();
    assert_eq!((total(&new).await, total(&old).await), (10, 10));
    assert!(matches!(changes.next().await.unwrap().unwrap().command, More::Add { .. }));

    let upgraded = site.replace::<Appended>(old.node()).await;
    until_accepted(&new, &More::One).await;
    assert_eq!((total(&new).await, total(&upgraded).await), (11, 11));
}

#[tokio::test]
async fn a_member_with_other_types_is_refused_or_stops_and_never_skips() {
    let site = Site::of(3);
    let nodes = [site.start::<First>(1).await, site.start(2).await];
    let signed = site.start::<Signed>(3).await;
    refuses_to_form(nodes[0].node(), signed.node(), "Command::Add.amount: u64 became i64").await;

    let third = site.replace::<Appended>(signed.node()).await;
    nodes[0].bootstrap().await.unwrap();
    third.shutdown().await.unwrap();
    once(&nodes[0], &TEN).await.unwrap();
    let strict = site.start::<Strict>(3).await;
    let reason = timeout(TIMEOUT, strict.node().stopped()).await.unwrap();
    assert!(reason.to_string().contains("types of the other members"), "{reason}");
    match site.try_start::<Strict>(3).await {
        Ok(again) => drop(timeout(TIMEOUT, again.node().stopped()).await.unwrap()),
        Err(error) => assert!(matches!(error, StartError::Schema(_)), "{error}"),
    }
    assert_eq!(total(&site.start::<First>(3).await).await, 10);
}

#[tokio::test]
async fn a_snapshot_of_other_types_is_refused_even_from_a_member_without_a_description() {
    let site = Site::of(3);
    let nodes = [site.start::<First>(1).await, site.start(2).await];
    let third = site.start::<Unmarked>(3).await;
    nodes[0].bootstrap().await.unwrap();
    third.shutdown().await.unwrap();
    for _ in 0..3 {
        once(&nodes[0], &TEN).await.unwrap();
    }
    let mut senders = Vec::new();
    for node in &nodes {
        total(node).await;
        node.node().take_snapshot().await.unwrap();
        until("the purge", async || !node.node().metrics().contains("purged_index 0\n")).await;
        senders.push(site.replace::<Unmarked>(node.node()).await);
    }
    let grown = site.start::<Grown>(3).await;
    let mut events = grown.node().events();
    until("the refusal", async || {
        matches!(events.try_recv(), Ok(Event::CallerRejected { why, .. })
            if why.contains("State.count: was added"))
    })
    .await;
    assert!(files(&site.path(3).join("snapshots")).is_empty());
}

#[test]
fn a_test_catches_an_edit_and_follows_harmless_ones() {
    fn refusal<M: StateMachine>(path: &Path) -> String {
        let before = fs::read(path).unwrap();
        let panic = std::panic::catch_unwind(|| assert_schema::<M>(path)).unwrap_err();
        assert_eq!(fs::read(path).unwrap(), before);
        *panic.downcast().unwrap()
    }
    let directory = tempfile::tempdir().unwrap();
    let [path, other] = ["one", "other"].map(|name| directory.path().join(name));
    assert_schema::<First>(&path);
    assert!(refusal::<Signed>(&path).contains("Command::Add.amount: u64 became i64"));
    assert!(refusal::<Renamed>(&path).contains("alias"));
    fs::copy(&path, &other).unwrap();
    assert_schema::<Appended>(&path);
    assert!(refusal::<First>(&path).contains("Command::One: was removed"));
    assert_schema::<Second>(&other);
    assert!(refusal::<First>(&other).contains("VERSION fell"));
    fs::write(&path, "notes").unwrap();
    assert!(refusal::<First>(&path).contains("no description"));
}
