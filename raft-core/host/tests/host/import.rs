//! A store of the embedder's own brings its rows along, and never loses them on the way.

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::sync::{Arc, Mutex, MutexGuard};

use bytes::Bytes;
use raft_core::command::{Handle, Protocol};
use raft_core::state_machine::{
    Declaration, Entry, MachineError, OnDiskStateMachine, RecordChanges, Records, SnapshotWriter,
};
use raft_core::{Node, ReadLevel, import};
use raft_core_host::embedded::{Error, Running};
use serde::{Deserialize, Serialize};
use telegraph_test_support::{PATIENCE, files_below};
use tokio::runtime::Handle as Runtime;

use crate::embedded::{operator, ready, restore, settings};
use crate::support::Site;

/// Its clones outlive a node, as a file would.
#[derive(Clone)]
struct Letters(Arc<Mutex<Content>>, Runtime);

#[derive(Default)]
struct Content {
    rows: String,
    records: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    fails_to_write: bool,
    fails_to_read: bool,
}

/// Without its wrapper, `Count(1)` would be read as `Refused`.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
enum Reply {
    Count(usize),
    Refused,
}

impl Letters {
    fn new(rows: &str) -> Letters {
        let content = Content { rows: rows.into(), ..Content::default() };
        Letters(Arc::new(content.into()), Runtime::current())
    }

    fn content(&self) -> MutexGuard<'_, Content> {
        self.0.lock().unwrap()
    }

    async fn start(&self, site: &Site, nth: usize) -> Result<Running<Node>, Error> {
        let settings = settings(site, nth).set("never-votes", (nth > 0).to_string());
        let running = operator().start(settings, |it| it.start_on_disk(self.clone())).await?;
        ready(running.node()).await;
        Ok(running)
    }
}

impl Protocol for Letters {
    type Command = char;
    type Reply = Reply;
}

impl OnDiskStateMachine for Letters {
    fn holds_data(&self) -> Result<bool, MachineError> {
        Ok(!self.content().rows.is_empty())
    }

    fn records(&self) -> Result<Vec<(Vec<u8>, Vec<u8>)>, MachineError> {
        let all = self.content().records.clone().into_iter();
        Ok(all.filter_map(|(key, value)| Some((key, value?))).collect())
    }

    fn apply(
        &mut self,
        all: &[Entry],
        changes: RecordChanges<'_>,
    ) -> Result<Vec<Bytes>, MachineError> {
        // The guide's way to reach async code.
        let add = |letter| {
            let letters = self.clone();
            self.1.block_on(self.1.spawn(async move {
                letters.content().rows.push(letter);
                Reply::Count(letters.content().rows.matches(letter).count())
            }))
        };
        let replies = all.iter().map(|entry| entry.apply_typed::<Letters, _>(add));
        let replies = replies.collect::<Result<Vec<_>, _>>()?;
        self.content().records.extend(changes(&replies));
        Ok(replies)
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        let rows = self.content().rows.clone();
        let fails = self.content().fails_to_write;
        Ok(Box::new(move |to| {
            to.write_all(rows.as_bytes())?;
            if fails { Err(MachineError::new("a bad row")) } else { Ok(()) }
        }))
    }

    fn restore(&mut self, from: &mut dyn Read, records: &Records) -> Result<(), MachineError> {
        let mut content = self.content();
        if content.fails_to_read {
            return Err(MachineError::new("a bad image"));
        }
        content.rows = io::read_to_string(from)?;
        content.records = records.iter().cloned().collect();
        Ok(())
    }

    fn declaration(&self) -> Option<Declaration> {
        None
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        self.content().rows.clear();
        self.content().records.clear();
        Ok(())
    }
}

#[track_caller]
fn fails<T: std::fmt::Debug>(result: Result<T, impl ToString>, words: &str) {
    let text = result.unwrap_err().to_string();
    assert!(text.contains(words), "{text}");
}

#[tokio::test]
async fn every_later_member_and_backup_has_the_imported_rows() {
    let site = Site::new("memory");
    let source = Letters::new("abc");
    import::store(source.clone(), site.path("first.backup")).unwrap();
    restore(&site).await;
    let first = source.start(&site, 0).await.unwrap();

    fails(Letters::new("abc").start(&site, 1).await, "move the store away");
    let later = Letters::new("");
    let second = later.start(&site, 1).await.unwrap();
    let reply = Handle::<Letters>::new(second.node().clone()).propose(&'d', PATIENCE).await;
    assert_eq!(reply.unwrap().value, Reply::Count(1));
    second.node().wait_for_read(ReadLevel::Linearizable, PATIENCE).await.unwrap();
    assert_eq!(later.content().rows, "abcd");

    // The backups have the log, a fresh image, and the store of a former member.
    let sites = [(); 3].map(|()| Site::new("memory"));
    let file = |nth: usize| sites[nth].path("first.backup");
    first.node().begin_backup(PATIENCE).await.unwrap().save(file(0)).await.unwrap();
    second.node().begin_fresh_backup(PATIENCE).await.unwrap().save(file(1)).await.unwrap();
    second.stop().await.unwrap();
    import::store(later.clone(), file(2)).unwrap();
    for (site, store) in sites.iter().zip([Letters::new(""), Letters::new(""), later]) {
        restore(site).await;
        let _running = store.start(site, 0).await.unwrap();
        assert_eq!(store.content().rows, "abcd");
    }
}

#[tokio::test]
async fn a_failure_leaves_the_source_whole() {
    let site = Site::new("memory");
    let file = site.path("first.backup");
    let files = files_below(&site.path(""));
    let source = Letters::new("abc");

    fails(import::store(Letters::new(""), &file), "has no data");
    source.content().fails_to_write = true;
    fails(import::store(source.clone(), &file), "a bad row");
    assert_eq!(files_below(&site.path("")), files);
    source.content().fails_to_write = false;
    import::store(source.clone(), &file).unwrap();
    fails(import::store(source.clone(), &file), "exists already");
    restore(&site).await;

    source.content().fails_to_read = true;
    fails(source.start(&site, 0).await, "a bad image");
    source.content().fails_to_read = false;

    // The old service has run on. A supervisor repeats the start.
    source.content().rows.push('d');
    for _ in 0..2 {
        fails(source.start(&site, 0).await, "other data than the import");
    }
    assert_eq!(source.start(&site, 0).await.unwrap_err().exit_code(), 2.into());
    Letters::new("").start(&site, 0).await.unwrap().stop().await.unwrap();
    fails(source.start(&site, 0).await, "other data than the import");
    assert_eq!(source.content().rows, "abcd");
}
