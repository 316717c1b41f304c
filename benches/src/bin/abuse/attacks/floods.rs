//! All floods at once, at each of five managers, while an honest client writes.

use std::fmt::Write as _;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt as _;
use serde::de::IgnoredAny;
use telegraph_benches::Population;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::account::{Account, wrong_login};
use crate::https::{json, stranger};
use crate::seen::Seen;
use crate::system::{Setup, System};
use crate::table::{Aim, Row, Table, megabytes};
use crate::{requests, silence, unread};

/// Number of managers.
pub(super) const FIVE: usize = 5;
/// Target of the 99th percentile of a write, unless twice that without floods is more.
const WRITE_AIM: Duration = Duration::from_millis(20);
/// Time for which the client waits for a login.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(8);
const PAUSE: Duration = Duration::from_millis(20);
const TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) async fn run(setup: &Setup, table: &mut Table) -> anyhow::Result<()> {
    let mut system = System::launch(setup, FIVE, &[], None, None).await?;
    replay("floods", &mut system, setup.window, table).await
}

/// Floods the managers for `window`, and adds the rows of `attack`.
pub(super) async fn replay(
    attack: &'static str,
    system: &mut System,
    window: Duration,
    table: &mut Table,
) -> anyhow::Result<()> {
    let leader = system.settle().await?;
    let (carol, term) = (system.enrol("carol").await?, system.term().await?);
    let owned = [system.enrol("mallory").await?, system.enrol("trudy").await?];
    let dave = system.enrol("dave").await?;
    let follower = system.addresses[(leader + 1) % FIVE].rest;
    let connection = system.caller.connect(follower).await?;
    let writes = async |time: Duration| {
        let write = async || carol.announce(&connection).await;
        Seen::until(Instant::now() + time, PAUSE, TIMEOUT, write).await
    };
    let (before, memory_before) = (writes(window / 3).await, system.memory(leader)?.0);

    let mut load = JoinSet::new();
    for index in 0..FIVE {
        flood(system, index, &owned, &mut load).await?;
    }
    let log_in = async || connection.post::<IgnoredAny>("/login", &dave.login()).await.map(drop);
    let logins = Seen::until(Instant::now() + window, window / 10, LOGIN_TIMEOUT, log_in);
    let (during, logins) = tokio::join!(writes(window), logins);
    let memory = system.memory(leader)?.0;
    let answers = answers(system, leader).await?;
    load.shutdown().await;
    let after = writes(window / 3).await;

    let limit = WRITE_AIM.max(2 * before.quantile(0.99).unwrap_or_default());
    let is_met = during.all_within(TIMEOUT) && during.quantile(0.99) <= Some(limit);
    let what = "a write through a follower, under all floods";
    let aim = Aim::new("p99 at most 20 ms, or twice as before", is_met);
    table.add(Row::new(attack, what, [&before, &during, &after].map(Seen::percentiles), aim));
    let aim = Aim::new("none fails", logins.all_within(LOGIN_TIMEOUT));
    table.add(Row::figure(attack, "a right login from another address", logins, aim));
    let row = Row::figure(attack, "memory of the leader", megabytes(memory), None);
    table.add(Row { before: megabytes(memory_before), ..row });
    table.add(Row::figure(attack, "answers of the leader", answers, None));
    let terms = system.term().await? - term;
    table.add(Row::figure(attack, "terms that began", terms, Aim::new("0", terms == 0)));
    Ok(())
}

/// Starts all floods at one manager, each kind from an address of its own.
async fn flood(
    system: &System,
    index: usize,
    [logs_in, beats]: &[Account; 2],
    load: &mut JoinSet<()>,
) -> anyhow::Result<()> {
    let (to, cluster_id) = (system.addresses[index].rest, system.cluster_id().await?);
    let (right, heartbeat) = (json(&logs_in.login()), beats.heartbeat());
    let new = move |number| {
        json(&Account::new(format!("new-{index}-{number}"), cluster_id).registration())
    };
    let invented = Population::token(u64::MAX);
    let floods: [(_, _, _, requests::Bodies); 5] = [
        (40, "/login", None, Box::new(wrong_login)),
        (20, "/login", None, Box::new(move |_| right.clone())),
        (20, "/register", None, Box::new(new)),
        (200, "/logout", Some(invented), Box::new(|_| Bytes::new())),
        (200, "/heartbeat", Some(beats.token().to_owned()), Box::new(move |_| heartbeat.clone())),
    ];
    for (number, (per_second, path, token, body)) in (0..).zip(floods) {
        let from = (system.caller.at(stranger(number)), to);
        // Strangers do not share a clock: the streams begin at different times.
        let start = sleep(Duration::from_millis(10 * index as u64 + 2 * number));
        let stream = requests::stream(from, path, token, (8, per_second), body, Arc::default());
        load.spawn(start.then(|()| stream));
    }
    load.spawn(silence::stream(to, 50));
    let callers = (0..40).map(|number| system.caller.at(stranger(5 + number % 3))).collect();
    load.spawn(unread::hold(callers, to, "/openapi.json", 32));
    Ok(())
}

/// Returns the numbers of a manager's answers to the flooded routes, by status.
async fn answers(system: &System, index: usize) -> anyhow::Result<String> {
    let (page, mut text) = (system.metrics(index).await?, String::new());
    for route in ["/login", "/register", "/logout", "/heartbeat"] {
        let series = format!("_count{{method=\"POST\",route=\"{route}\",status=\"");
        let counts = page.lines().filter_map(|line| line.split_once(&series)?.1.split_once("\"} "));
        let counts: Vec<_> = counts.map(|(status, count)| format!("{count} × {status}")).collect();
        write!(text, "`{route}` {}. ", counts.join(", "))?;
    }
    for held in ["connections", "requests"] {
        write!(text, "{} {held}. ", system.metric(index, &format!("telegraph_{held}")).await?)?;
    }
    Ok(text)
}
