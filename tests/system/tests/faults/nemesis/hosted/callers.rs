//! Load on the service. Each node has a caller, which ignores `/readyz`. A write without an answer
//! is repeated under its idempotency key at any node, also after a restore.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use raft_core::Position;
use raft_core::membership::ClusterId;
use reqwest::{Client, RequestBuilder};
use serde::Deserialize;
use serde_json::{Value, json};
use telegraph_service::testing::http_client;
use telegraph_system_tests::history::{History, Outcome};
use telegraph_system_tests::network::address;
use tokio::sync::{Mutex as Turn, OwnedMutexGuard};
use tokio::time::sleep;

use super::program::is_on_sqlite;
use super::record::{Answer, List, Member, Record};
use crate::nemesis::target::NODES;

/// Time after which an outcome counts as unknown. The nodes give up earlier.
const TIMEOUT: Duration = Duration::from_secs(3);

/// What a node says of itself.
#[derive(Debug, Deserialize)]
pub(super) struct View {
    #[serde(flatten)]
    pub(super) member: Member,
    pub(super) leads: bool,
    pub(super) voters: BTreeSet<u64>,
    pub(super) members: BTreeSet<u64>,
    pub(super) is_changing: bool,
    pub(super) clock: i64,
}

impl View {
    pub(super) fn has_cluster(&self) -> bool {
        self.member.cluster != ClusterId::default().to_string()
    }
}

pub(super) struct Callers {
    /// Gives the times, and shows the faults which nodes serve. Only the record is checked.
    pub(super) history: History,
    record: Mutex<Record>,
    /// Numbers whose outcome is unknown.
    unsettled: Mutex<Vec<u64>>,
    /// A caller has its host's turn from asking who runs there until its last answer. The operator
    /// starts a node only between two turns, so no answer is ascribed to the wrong cluster.
    turns: BTreeMap<u8, Arc<Turn<()>>>,
    http: Client,
}

impl Callers {
    pub(super) fn new(authority: &Path) -> Arc<Callers> {
        Arc::new(Callers {
            history: History::default(),
            record: Mutex::default(),
            unsettled: Mutex::default(),
            turns: NODES.map(|host| (host, Arc::default())).into(),
            http: http_client(Some(authority)).timeout(TIMEOUT).build().unwrap(),
        })
    }

    pub(super) fn record(&self) -> MutexGuard<'_, Record> {
        self.record.lock().unwrap()
    }

    /// Waits until the callers of some hosts rest. They go on when the result is dropped.
    pub(super) fn pause(&self, hosts: &[u8]) -> Vec<OwnedMutexGuard<()>> {
        let turns = hosts.iter().filter_map(|host| self.turns.get(host));
        turns.map(|turn| turn.clone().blocking_lock_owned()).collect()
    }

    /// Writes and reads for ever.
    pub(super) async fn call(self: Arc<Self>, host: u8, pause: Duration) {
        loop {
            let turn = self.turns[&host].lock().await;
            self.append(host).await;
            self.read(host, 8).await;
            drop(turn);
            sleep(pause).await;
        }
    }

    pub(super) async fn view(&self, host: u8) -> Option<View> {
        let view = send(self.http.get(url(host, "node"))).await.ok()?;
        Some(serde_json::from_value(view).unwrap())
    }

    async fn member(&self, host: u8) -> Option<Member> {
        self.view(host).await.filter(View::has_cluster).map(|it| it.member)
    }

    /// Returns whether the write was acknowledged.
    pub(super) async fn append(&self, host: u8) -> bool {
        let Some(by) = self.member(host).await else { return false };
        let write = self.history.begin(0, host, true);
        let repeated = self.unsettled.lock().unwrap().pop();
        let number = repeated.unwrap_or(write.began);
        self.record().sent.insert(number);
        let request = self.http.post(url(host, "v1/commands")).header("idempotency-key", number);
        let reply = send(request.json(&json!({"Append": number}))).await;
        match &reply {
            Ok(reply) => {
                let place = reply["value"]["Place"].as_u64().unwrap();
                let position = reply["position"].as_str().unwrap().parse().unwrap();
                self.note(by, write.began, [(place, number)].into(), Some(position));
                self.history.end(write, Outcome::Written);
            }
            Err(Outcome::Refused) if repeated.is_none() => _ = self.record().sent.remove(&number),
            Err(_) => self.unsettled.lock().unwrap().push(number),
        }
        reply.is_ok()
    }

    /// Lets a caller send a number again, as if the answer had been lost.
    pub(super) fn repeat(&self, number: u64) {
        self.unsettled.lock().unwrap().push(number);
    }

    /// Reads the end of the list.
    pub(super) async fn read(&self, host: u8, count: u64) -> Option<List> {
        let by = self.member(host).await?;
        let read = self.history.begin(0, host, false);
        let request = self.http.post(url(host, "v1/queries")).json(&json!({"Last": count}));
        let rows = send(request).await.ok()?["value"].take();
        let tail = List::from_iter(serde_json::from_value::<Vec<(u64, u64)>>(rows).unwrap());
        self.note(by, read.began, tail.clone(), None);
        Some(tail)
    }

    /// Returns what SQLite's `integrity_check` says about a node's database.
    pub(super) async fn integrity(&self, host: u8) -> Option<Value> {
        send(self.http.get(url(host, "integrity"))).await.ok()
    }

    fn note(&self, by: Member, began: u64, tail: List, written: Option<Position>) {
        let mut record = self.record();
        record.answers.push(Answer { by, began, ended: self.history.now(), tail, written });
    }
}

fn url(host: u8, path: &str) -> String {
    let scheme = if is_on_sqlite() { "http" } else { "https" };
    format!("{scheme}://{}:8000/{path}", address(host))
}

/// Panics at a problem that no fault explains.
async fn send(request: RequestBuilder) -> Result<Value, Outcome> {
    let silent = |error: reqwest::Error| match error.is_connect() {
        true => Outcome::Refused,
        false => Outcome::Unknown,
    };
    let response = request.send().await.map_err(silent)?;
    let status = response.status().as_u16();
    let body: Value = serde_json::from_slice(&response.bytes().await.map_err(silent)?).unwrap();
    match status {
        200 => Ok(body),
        503 | 504 if body["may_have_happened"] == false => Err(Outcome::Refused),
        504 => Err(Outcome::Unknown),
        _ => panic!("a node answers {status}: {body}"),
    }
}
