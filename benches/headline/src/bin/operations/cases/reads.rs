//! Linearizable reads of one row, against one thread that answers all waiting reads at once. That
//! thread checks nothing, and one slow read would hold up all others.

use std::iter;
use std::sync::mpsc::{self, Receiver, Sender};

use anyhow::{Result, ensure};
use raft_core::ReadLevel;
use raft_core_sqlite::{SqliteNode, Store};
use rusqlite::Connection;
use tokio::sync::oneshot;

use crate::bench::Bench;
use crate::figure::Figure;
use crate::load::{Side, compare};
use crate::members::{Site, halt, leader};
use crate::pairs::{Pairs, TIMEOUT, key, value};

struct Question {
    key: String,
    reply: oneshot::Sender<String>,
}

pub(super) async fn measure(bench: &Bench) -> Result<Vec<Figure>> {
    let rows = bench.rows();
    let site = Site::new(bench.path("members"), 3)?;
    let members = site.filled(rows, Store::<Pairs>::start).await?;
    let leader = leader(&members).await;

    let db = Connection::open(site.database(leader.node().status().node_id))?;
    let (queue, questions) = mpsc::channel::<Question>();
    let answering = tokio::task::spawn_blocking(move || answer(&db, &questions));

    let ours = Side::new(vec![leader.clone()], move |node, random| read(node, key(random, rows)));
    let baseline =
        Side::new(vec![leader], move |node, random| ask(node, queue.clone(), key(random, rows)));
    let input = format!("{rows} rows");
    let figure = Figure::new("reads of one row, per second", &input, "one thread with a queue");
    let figure = compare(bench, figure, [ours, baseline]).await;

    // The queue has ended with its side. Its error would be the cause of a caller's.
    answering.await??;
    halt(&members).await;
    Ok(vec![figure?])
}

async fn read(node: SqliteNode<Pairs>, key: String) -> Result<()> {
    node.read(TIMEOUT, move |db| value(db, &key)).await?;
    Ok(())
}

async fn ask(node: SqliteNode<Pairs>, queue: Sender<Question>, key: String) -> Result<()> {
    node.node().wait_for_read(ReadLevel::Linearizable, TIMEOUT).await?;
    let (reply, answered) = oneshot::channel();
    let is_sent = queue.send(Question { key, reply }).is_ok();
    ensure!(is_sent, "the queue has ended");
    answered.await?;
    Ok(())
}

fn answer(db: &Connection, questions: &Receiver<Question>) -> rusqlite::Result<()> {
    while let Ok(first) = questions.recv() {
        // A transaction may serve only the reads that have arrived before it.
        let waiting = Vec::from_iter(iter::once(first).chain(questions.try_iter()));
        let transaction = db.unchecked_transaction()?;
        let values = waiting.iter().map(|it| value(&transaction, &it.key));
        let values = values.collect::<rusqlite::Result<Vec<String>>>()?;

        for (question, found) in waiting.into_iter().zip(values) {
            let _ = question.reply.send(found);
        }
    }
    Ok(())
}
