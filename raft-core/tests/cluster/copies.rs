//! Data directories that were copied, restored from a copy, or lost part of their content.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{fs, io};

use raft_core::error::{StartError, StopReason};
use raft_core::membership::NodeId;
use raft_core::{Config, Event, NodeBuilder, Position, ReadLevel};
use telegraph_test_support::{until, until_some};
use tokio::time::timeout;

use super::harness::{Cluster, TIMEOUT, event, stays, steady, steady_but};
use super::journal::{Journal, Kept, StoredState};
use super::metrics::sample;

/// A node's directory and the content of its state machine at one moment.
struct Backup {
    of: NodeId,
    held: StoredState,
}

impl Backup {
    /// Copies the files as an operator would who does not know the node's file formats.
    fn take(cluster: &Cluster, of: NodeId) -> Backup {
        copy_dir(&cluster.data_dir(of), &place(cluster, of));
        Backup { of, held: cluster.kept(of).with(|held| held.clone()) }
    }

    fn put_back(&self, cluster: &Cluster) {
        fs::remove_dir_all(cluster.data_dir(self.of)).unwrap();
        copy_dir(&place(cluster, self.of), &cluster.data_dir(self.of));
        cluster.kept(self.of).with(|held| *held = self.held.clone());
    }
}

fn place(cluster: &Cluster, of: NodeId) -> PathBuf {
    cluster.scratch(&format!("backup-{of}"))
}

/// Copies a directory as it was at one moment. Even an idle node replaces files, by renaming
/// temporary ones, so the directory is read until it is the same twice.
fn copy_dir(from: &Path, to: &Path) {
    let began = Instant::now();
    let tree = loop {
        match (read_tree(from), read_tree(from)) {
            (Ok(first), Ok(second)) if first == second => break first,
            (_, last) => assert!(began.elapsed() < TIMEOUT, "never at rest: {:?}", last.err()),
        }
    };
    for (path, content) in tree {
        let target = to.join(path.strip_prefix(from).unwrap());
        match content {
            Some(bytes) => fs::write(&target, bytes).unwrap(),
            None => fs::create_dir_all(&target).unwrap(),
        }
    }
}

/// Returns `path` and all paths below it, with the content of those that are files.
fn read_tree(path: &Path) -> io::Result<BTreeMap<PathBuf, Option<Vec<u8>>>> {
    if !path.is_dir() {
        return Ok([(path.to_owned(), Some(fs::read(path)?))].into());
    }
    let mut tree = BTreeMap::from([(path.to_owned(), None)]);
    for entry in fs::read_dir(path)? {
        tree.extend(read_tree(&entry?.path())?);
    }
    Ok(tree)
}

/// Waits until node `by` has recorded start number `starts` of node `of`.
async fn has_met(cluster: &Cluster, by: NodeId, of: NodeId, starts: u64) {
    let peers = cluster.data_dir(by).join("peers");
    until("a start that was met", async || {
        let met = fs::read_to_string(&peers).unwrap();
        let mut met = met.lines().map(|line| line.split(' ').collect::<Vec<_>>());
        met.any(|line| line[0] == of.to_string() && line.get(2) == Some(&&*starts.to_string()))
    })
    .await;
}

/// Waits until a node has retired permanently, and restarts it as a supervisor would.
async fn stays_retired(cluster: &mut Cluster, id: NodeId, words: &str) {
    let reason = timeout(TIMEOUT, cluster.node(id).stopped()).await.unwrap();
    let StopReason::Retired(why) = &reason else { panic!("{reason}") };
    assert!(why.contains(words) && reason.is_final(), "{why}");
    cluster.halt(id).await;
    for _ in 0..3 {
        let refused = cluster.try_start(id).await.unwrap_err();
        assert!(matches!(refused, StartError::Retired { .. }) && refused.is_final(), "{refused}");
    }
}

/// Repeated restarts by a supervisor must not make the others accept the restored node.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_directory_that_was_put_back_is_refused_for_ever_and_nothing_acknowledged_is_lost() {
    let mut cluster = Cluster::formed(|_| {}).await;
    let (restored, away) = {
        let leader = cluster.leader().await;
        let mut others = (1..=3).filter(|id| *id != leader);
        (others.next().unwrap(), others.next().unwrap())
    };
    let leader = 6 - restored - away;
    cluster.follower().await;
    cluster.halt(restored).await;
    let backup = Backup::take(&cluster, restored);
    cluster.start(restored).await;
    // A member that has not seen the second start cannot distinguish it from a start of the copy.
    has_met(&cluster, away, restored, 2).await;
    cluster.halt(away).await;
    let acknowledged = cluster.propose_many(restored, "after the copy", 20).await;
    cluster.halt(restored).await;
    cluster.halt(leader).await;

    backup.put_back(&cluster);
    cluster.start(away).await;
    cluster.start(restored).await;
    stays_retired(&mut cluster, restored, "put back").await;
    assert_eq!(cluster.node(away).status().leader, None);
    cluster.start(leader).await;
    cluster.agree_on(&acknowledged).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_of_a_data_directory_ends_while_the_original_works_on() {
    let original = 3;
    let cluster = Cluster::formed_on_tcp(steady_but(original)).await;
    cluster.halt(original).await;
    Backup::take(&cluster, original);
    cluster.start(original).await;
    cluster.leader().await;
    let config = Config { data_dir: place(&cluster, original), ..cluster.config(original) };
    let clone = NodeBuilder::from(config).start_on_disk(Journal(Kept::default())).await.unwrap();
    let reason = timeout(TIMEOUT, clone.stopped()).await.unwrap();
    assert!(matches!(reason, StopReason::Retired(_)), "{reason}");
    let commands = cluster.propose_many(original, "with the original", 5).await;
    cluster.agree_on(&commands).await;
}

/// Makes the files of a stopped node record a thousand further starts.
fn start_often(cluster: &Cluster, id: NodeId) {
    let (starts, identity) = ("starts", "identity");
    let read = |name: &str| fs::read_to_string(cluster.data_dir(id).join(name)).unwrap();
    let write = |name: &str, body: String| {
        let sealed = format!("{body}crc32c {:08x}\n", crc32c::crc32c(body.as_bytes()));
        fs::write(cluster.data_dir(id).join(name), sealed).unwrap();
    };
    let more = (2..=1001).map(|number| format!("{number} {number:032x}\n"));
    let first = format!("{}\n", read(starts).lines().next().unwrap());
    write(starts, std::iter::once(first).chain(more).collect());
    let said = read(identity);
    let lines = said.lines().filter(|line| !line.starts_with("crc32c"));
    let counted = |line| if str::starts_with(line, "started ") { "started 1001" } else { line };
    write(identity, lines.map(|line| format!("{}\n", counted(line))).collect());
}

/// A refusal ends the call and has room for 16 KiB. The members' own start records must not exceed
/// this.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_learns_what_it_is_from_members_that_were_started_often() {
    let original = 3;
    let cluster = Cluster::formed_on_tcp(steady_but(original)).await;
    cluster.halt(original).await;
    Backup::take(&cluster, original);
    cluster.start(original).await;
    for by in [1, 2] {
        has_met(&cluster, by, original, 2).await;
    }
    cluster.halt_each(1..=3).await;
    for id in [1, 2] {
        start_often(&cluster, id);
        cluster.start(id).await;
    }
    let config = Config { data_dir: place(&cluster, original), ..cluster.config(original) };
    let clone = NodeBuilder::from(config).start_on_disk(Journal(Kept::default())).await.unwrap();
    let reason = timeout(TIMEOUT, clone.stopped()).await.unwrap();
    assert!(matches!(reason, StopReason::Retired(_)), "{reason}");
}

/// A copy taken while the original runs knows all starts of the original.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_of_a_running_members_directory_ends_and_not_the_original() {
    let cluster = Cluster::formed_on_tcp(steady).await;
    for original in 1..=3 {
        let backup = Backup::take(&cluster, original);
        let held = Kept::default();
        held.with(|kept| *kept = backup.held.clone());
        let config = Config { data_dir: place(&cluster, original), ..cluster.config(original) };
        let clone = NodeBuilder::from(config).start_on_disk(Journal(held)).await.unwrap();
        let reason = timeout(TIMEOUT, clone.stopped()).await.unwrap();
        assert!(
            matches!(&reason, StopReason::Retired(why) if why.contains("still runs")),
            "{reason}"
        );
    }
    let commands = cluster.propose_many(1, "with the originals", 5).await;
    cluster.agree_on(&commands).await;
}

/// Copies of running nodes cannot be distinguished from them. The member with more entries must not
/// follow them: its state would differ from theirs permanently.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_is_to_give_up_what_it_has_applied_ends_instead() {
    let mut cluster = Cluster::formed(|_| {}).await;
    let early = cluster.propose_many(1, "before the copies", 5).await;
    cluster.agree_on(&early).await;
    let knows = cluster.leader().await;
    let others: Vec<NodeId> = (1..=3).filter(|id| *id != knows).collect();
    let backups: Vec<Backup> = others.iter().map(|id| Backup::take(&cluster, *id)).collect();
    let late = cluster.propose_many(knows, "after the copies", 5).await;
    cluster.agree_on(&late).await;
    cluster.halt_each(1..=3).await;
    for backup in &backups {
        backup.put_back(&cluster);
        cluster.start(backup.of).await;
    }
    cluster.insist(others[0], "instead").await;
    cluster.start(knows).await;
    stays_retired(&mut cluster, knows, "was committed and applied here").await;
    assert!(late.iter().all(|command| cluster.kept(knows).contains(command)), "what it has, stays");
}

/// Truncates the newest segment of a stopped node's log in the middle, which looks like the torn
/// tail of a shorter log.
fn cut_log(cluster: &Cluster, id: NodeId) {
    let segments = fs::read_dir(cluster.data_dir(id).join("log")).unwrap();
    let segments = segments.map(|entry| entry.unwrap().path());
    let newest = segments.filter(|path| path.extension().is_some_and(|e| e == "wal")).max();
    let newest = newest.unwrap();
    let bytes = fs::read(&newest).unwrap();
    let written = bytes.iter().rposition(|byte| *byte != 0).unwrap();
    fs::write(&newest, &bytes[..written / 2]).unwrap();
}

/// Waits until a node has recorded that its log has all acknowledged commands. Returns its end.
async fn has_noted_all(cluster: &Cluster, id: NodeId) -> Position {
    let reached = cluster.data_dir(id).join("reached");
    until_some("how far the log is", async || {
        // The status may lag, and then agrees with a record from before the commands.
        let last = cluster.node(id).wait_for_read(ReadLevel::Linearizable, TIMEOUT).await.ok()?;
        let noted = fs::read_to_string(&reached).ok()?;
        noted.starts_with(&format!("committed {} {}\n", last.term, last.index)).then_some(last)
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_whose_log_was_cut_gets_it_back_from_the_same_leader() {
    let cluster = Cluster::formed(steady).await;
    let (leader, cut) = (cluster.leader().await, cluster.follower().await);
    let commands = cluster.propose_many(leader, "before", 40).await;
    cluster.agree_on(&commands).await;
    let had = has_noted_all(&cluster, cut).await;
    let term = cluster.node(leader).status().term;
    let mut told_by_leader = cluster.node(leader).events();
    cluster.halt(cut).await;
    cut_log(&cluster, cut);
    cluster.start(cut).await;
    let mut told = cluster.node(cut).events();
    event(&mut told, |event| matches!(event, Event::EntriesLost { had: lost, .. } if *lost == had))
        .await;
    event(&mut told, |event| matches!(event, Event::EntriesRegained { .. })).await;
    event(
        &mut told_by_leader,
        |event| matches!(event, Event::MemberLostEntries { member, .. } if *member == cut),
    )
    .await;
    cluster.agree_on(&commands).await;
    assert_eq!(cluster.node(leader).status().term, term, "nobody had to be elected for it");
}

/// The two members would be a majority and could elect each other. The third member, which has all
/// entries, is sufficient to restore them.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_members_whose_logs_were_cut_elect_nobody_but_the_third_that_has_everything() {
    let cluster = Cluster::formed(|_| {}).await;
    let commands = cluster.propose_many(1, "before", 40).await;
    cluster.agree_on(&commands).await;
    for id in [1, 2] {
        has_noted_all(&cluster, id).await;
    }
    cluster.halt_each(1..=3).await;
    for id in [1, 2] {
        cut_log(&cluster, id);
        cluster.start(id).await;
    }
    // Five times the maximum election timeout.
    stays("no leader without the third", Duration::from_millis(4500), || {
        [1, 2].iter().all(|id| cluster.node(*id).status().leader.is_none())
    })
    .await;
    cluster.start(3).await;
    assert_eq!(cluster.leader().await, 3);
    cluster.agree_on(&commands).await;
    let mut more = cluster.propose_many(1, "after", 5).await;
    more.extend(commands);
    cluster.agree_on(&more).await;
    // Once their logs are complete again, both may become leader.
    for id in [1, 2] {
        until("the log to be whole", async || !cluster.data_dir(id).join("lost").exists()).await;
    }
    cluster.halt(3).await;
    cluster.leader().await;
}

/// The lost entries exist nowhere else.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_only_member_there_ever_was_goes_on_with_what_is_left_of_its_log() {
    let cluster = Cluster::prepare(1, steady);
    cluster.start(1).await;
    cluster.node(1).bootstrap().await.unwrap();
    cluster.propose_many(1, "before", 40).await;
    has_noted_all(&cluster, 1).await;
    cluster.halt(1).await;
    cut_log(&cluster, 1);
    cluster.start(1).await;
    let mut told = cluster.node(1).events();
    event(&mut told, |event| matches!(event, Event::EntriesLost { .. })).await;
    cluster.propose(1, "after").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_ends_when_its_data_directory_is_removed() {
    let cluster = Cluster::formed(|_| {}).await;
    let gone = cluster.leader().await;
    // If the node writes a file during the removal, part of the directory remains.
    while cluster.data_dir(gone).exists() {
        let _ = fs::remove_dir_all(cluster.data_dir(gone));
    }
    let reason = timeout(TIMEOUT, cluster.node(gone).stopped()).await.unwrap();
    assert!(matches!(&reason, StopReason::Failed(why) if why.to_string().contains("is gone")));
    cluster.halt(gone).await;
    let leader = cluster.leader().await;
    cluster.insist(leader, "without it").await;
}

/// A single member must not stop the others: the wiped one knows no member and considers all of
/// them copies of a stranger.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sound_members_form_a_majority_beside_a_wiped_one_that_starts_with_them() {
    let cluster = Cluster::formed(|_| {}).await;
    let commands = cluster.propose_many(1, "before", 5).await;
    cluster.agree_on(&commands).await;
    // Two followers may have had no contact. They learn each other's identity from the membership.
    until("everybody to know who each member is", async || {
        let known = |id| cluster.node(id).members().voters.iter().all(|m| m.incarnation.is_some());
        (1..=3).all(known)
    })
    .await;
    let wiped = cluster.follower().await;
    for round in 0..5 {
        cluster.halt_each(1..=3).await;
        let _ = fs::remove_dir_all(cluster.data_dir(wiped));
        cluster.kept(wiped).with(|held| *held = StoredState::default());
        cluster.start_all().await;
        let forming = [1, 2, 3].map(|id| cluster.bootstrapping(id));
        let leader = cluster.leading().await;
        cluster.insist(leader, &format!("round-{round}")).await;
        for (id, forming) in (1..).zip(forming) {
            match id == wiped {
                true if !forming.is_finished() => {}
                true => panic!("it has no place any more: {:?}", forming.await),
                false => timeout(TIMEOUT, forming).await.unwrap().unwrap().unwrap(),
            }
        }
    }
}

/// Possible causes are a flipped bit in memory, data lost by a store, or a state machine that reads
/// the clock. The next reply that depends on the difference reveals it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_that_differs_is_told_of_wherever_the_difference_comes_from() {
    let cluster = Cluster::formed(|_| {}).await;
    let commands = cluster.propose_many(1, "before", 5).await;
    cluster.agree_on(&commands).await;
    let wrong = cluster.follower().await;
    let mut events = cluster.node(wrong).events();
    cluster.kept(wrong).with(|held| held.commands.push("nobody's".into()));
    cluster.propose(1, "after").await;
    event(&mut events, |event| *event == Event::ReplicaDiffers).await;
    for id in 1..=3 {
        let differs = f64::from(u8::from(id == wrong));
        assert_eq!(sample(&cluster, id, "raft_replica_differs"), differs, "node {id}");
    }
}
