//! Three processes that get more writes than they can apply are restarted one after the other.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use futures_util::future::join_all;
use reqwest::RequestBuilder;
use serde_json::{Value, json};
use telegraph_test_support::until;

use crate::program::{NOTE_TIME, SLOW_LEADER};
use crate::support::{Node, Site};

/// Number of callers of each node. Those of two nodes have more work than fits into the timeout.
const CALLERS: usize = 12;

/// Notes by what their callers were told. Those with an unknown outcome are in no list.
#[derive(Default)]
struct Told {
    acknowledged: Vec<String>,
    refused: Vec<String>,
    /// Number of the refusals that were for overload.
    overloaded: usize,
    is_over: bool,
}

/// Writes new notes through one node, each under its own key, until the test is over.
async fn write(name: String, request: RequestBuilder, told: Arc<Mutex<Told>>) {
    for nth in 0.. {
        if told.lock().unwrap().is_over {
            return;
        }
        let note = format!("{name}-{nth}");
        let request = request.try_clone().unwrap().header("idempotency-key", &note);
        let answer = async {
            let response = request.body(json!({"Add": note}).to_string()).send().await.ok()?;
            let status = response.status();
            Some((status, serde_json::from_str::<Value>(&response.text().await.ok()?).ok()?))
        };

        match answer.await {
            Some((status, _)) if status == 200 => {
                told.lock().unwrap().acknowledged.push(note);
                continue;
            }
            Some((_, problem)) if problem["may_have_happened"] == false => {
                let mut told = told.lock().unwrap();
                told.overloaded += usize::from(problem.to_string().contains("can apply in time"));
                told.refused.push(note);
            }
            _ => {}
        }
        // A node that is down refuses at once.
        tokio::time::sleep(NOTE_TIME).await;
    }
}

/// Waits until further writes have been acknowledged, and further ones refused for overload.
async fn until_at_capacity(told: &Mutex<Told>) {
    let counts = || {
        let told = told.lock().unwrap();
        [told.acknowledged.len(), told.overloaded]
    };
    let before = counts();
    until("writes and refusals", async || {
        counts().into_iter().zip(before).all(|(now, before)| now >= before + 5)
    })
    .await;
}

async fn start(site: &Site, nth: usize) -> Node {
    let flags = format!("--tokens tokens --request-timeout 2s {}", site.flags(nth, 3));
    site.serve("https", nth, &flags).ready().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rolling_restart_under_overload_applies_each_acknowledged_write_once() {
    let mut site = Site::new("memory");
    site.variables = vec![(SLOW_LEADER, "1")];
    let mut nodes = join_all([0, 1, 2].map(|nth| start(&site, nth))).await;

    let told = Arc::new(Mutex::new(Told::default()));
    let callers = Vec::from_iter((0..3 * CALLERS).map(|caller| {
        let request = nodes[caller % 3].post("commands", "");
        tokio::spawn(write(caller.to_string(), request, Arc::clone(&told)))
    }));
    until_at_capacity(&told).await;

    // Leadership only moves away from a node that stops, so at least one of them stops as leader.
    for (nth, node) in nodes.iter_mut().enumerate() {
        assert!(node.process.terminate().success(), "{}", node.log());
        *node = start(&site, nth).await;
        until_at_capacity(&told).await;
    }
    told.lock().unwrap().is_over = true;
    join_all(callers).await.into_iter().for_each(Result::unwrap);

    let told = std::mem::take(&mut *told.lock().unwrap());
    for node in &nodes {
        let notes: Vec<String> = serde_json::from_value(node.notes().await).unwrap();
        let applied = BTreeSet::from_iter(&notes);
        assert_eq!(applied.len(), notes.len(), "a note was applied twice");
        assert!(told.acknowledged.iter().all(|note| applied.contains(note)));
        assert!(!told.refused.iter().any(|note| applied.contains(note)));
    }
}
