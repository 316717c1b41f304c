//! A million users online at five managers, who are flooded, and lose and regain a tenth of them.

use std::net::SocketAddr;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use telegraph_benches::{Population, Usage, forget_peak};
use telegraph_proto::rest::Peers;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::attacks::floods::{self, FIVE};
use crate::bare::BareServers;
use crate::crowd::{self, Batches, INTERVAL, SENDERS};
use crate::seen::seconds;
use crate::system::{Setup, System};
use crate::table::{Aim, Row, Table, megabytes};

const NAME: &str = "presence";
const FLAGS: [&str; 2] = ["--lease", "90s"];
/// Time within which a tenth of the users leave, and in which they return.
const STORM: Duration = Duration::from_secs(10);
/// Maximum time for the managers to record a storm.
const STORM_TIMEOUT: Duration = Duration::from_secs(120);

/// Number of accounts of the floods, whose leases end at some time during the storms.
const FLOODERS: f64 = 4.0;

struct Run<'a> {
    system: System,
    leader: usize,
    users: u64,
    batches: Batches,
    table: &'a mut Table,
}

pub(crate) async fn run(setup: &Setup, table: &mut Table) -> anyhow::Result<()> {
    let users = setup.users;
    let backup = crowd::backup(&setup.directory, users).await?;
    let accounts = (0..users).map(|user| *Population::account_id(user).as_bytes()).collect();
    let began = Instant::now();
    let mut system = System::launch(setup, FIVE, &FLAGS, None, Some(&backup)).await?;
    let leader = system.settle().await?;
    let (batches, term) =
        (Batches::connect(&system, leader, accounts).await?, system.term().await?);
    let mut renewing = JoinSet::new();
    renewing.spawn(batches.clone().renew());

    let mut run = Run { system, leader, users, batches, table };
    let [snapshot, view] = [backup, run.system.data_dir(leader).join("view")].map(|it| size(&it));
    let (took, snapshot, view) = (seconds(began.elapsed()), megabytes(snapshot), megabytes(view));
    let loaded = format!("{took}; each has a snapshot of {snapshot} and a view of {view}");
    run.add(&format!("{users} users restored at all five"), loaded, None);
    run.hold().await?;
    run.heartbeats().await?;
    run.memory("after these heartbeats")?;
    run.list().await?;
    let mut lost = 0.0;
    for index in 0..FIVE {
        lost +=
            run.system.metric(index, "telegraph_presence_changes_total{to=\"offline\"}").await?;
    }
    run.add("users who lost their lease so far", lost, Aim::new("0", lost == 0.0));
    floods::replay(NAME, &mut run.system, setup.window, run.table).await?;
    run.storms().await?;
    run.restarts().await?;
    let terms = run.system.term().await? - term;
    run.add("terms that began in all that time", terms, Aim::new("0", terms == 0));
    Ok(())
}

impl Run<'_> {
    /// Measures the leader while all renewals arrive in batches.
    async fn hold(&mut self) -> anyhow::Result<()> {
        sleep(INTERVAL / 3).await;
        let (cpu, entries) = (self.system.cpu_s(self.leader)?, self.entries().await?);
        let (renewals, began) = (self.batches.accepted.load(Relaxed), Instant::now());
        sleep(INTERVAL).await;
        let time = began.elapsed().as_secs_f64();
        let cores = (self.system.cpu_s(self.leader)? - cpu) / time;
        let rate = (self.batches.accepted.load(Relaxed) - renewals) as f64 / time;
        let is_met = cores < 0.5 && rate * INTERVAL.as_secs_f64() > 0.99 * self.users as f64;
        let what = "the leader's processor, with renewals in batches";
        self.add(what, format!("{cores:.2} cores at {rate:.0}/s"), Aim::new("below 0.5", is_met));
        let entries = (self.entries().await? - entries) / time;
        self.add(
            "log entries a second",
            format!("{entries:.1}"),
            Aim::new("below 5", entries < 5.0),
        );
        self.memory("with batches alone")
    }

    /// Compares the leader with a follower, which has the same view and sessions but no leases.
    fn memory(&mut self, when: &str) -> anyhow::Result<()> {
        let [leader, follower] = [self.leader, self.follower()].map(|it| self.system.memory(it));
        let (leader, follower) = (leader?.0, follower?.0);
        let each = (leader as f64 - follower as f64) / self.users as f64;
        let memory = format!("{each:.0} B ({} against {})", megabytes(leader), megabytes(follower));
        let what = format!("the leader's memory for a user beyond a follower's, {when}");
        self.add(&what, memory, Aim::new("at most 300 B", each <= 300.0));
        Ok(())
    }

    /// Measures all managers while three tenths of the users send heartbeats, and all batches go
    /// on. Bare servers get the same requests, in turns.
    async fn heartbeats(&mut self) -> anyhow::Result<()> {
        let (users, bare) = (self.users * 3 / 10, BareServers::beside(&self.system).await?);
        let managers: Vec<u32> =
            (0..FIVE).map(|it| self.system.process(it)).collect::<Result<_, _>>()?;
        for (what, connections, is_aim) in [
            ("the first of each user", SENDERS, false),
            ("a later one, over 1,000 connections", SENDERS, true),
            ("a later one, over 5 connections, as from a gateway", FIVE, true),
        ] {
            let measure = async |addresses: &[SocketAddr], processes: &[u32]| {
                let caller = &self.system.caller;
                let connections = crowd::connections(caller, addresses, connections).await?;
                let (before, began) = (Usage::of(processes)?.cpu_s, Instant::now());
                let count = crowd::ask(&connections, users, crowd::heartbeat).await;
                let each = (Usage::of(processes)?.cpu_s - before) / count as f64 * 1e6;
                anyhow::Ok((each, count as f64 / began.elapsed().as_secs_f64(), users - count))
            };
            let (each, rate, failed) = measure(&self.addresses(), &managers).await?;
            let (least, _, unanswered) = measure(&bare.addresses, &bare.process_ids).await?;
            anyhow::ensure!(unanswered == 0, "bare servers left {unanswered} requests unanswered");
            let ratio = format!("{:.2} times the {least:.0} µs of bare servers", each / least);
            let figure = format!("{each:.0} µs at {rate:.0}/s, {failed} failed; {ratio}");
            let aim = Aim::new("at most 60 µs", each <= 60.0 && failed == 0).filter(|_| is_aim);
            self.add(&format!("all five processors for a heartbeat: {what}"), figure, aim);
        }
        Ok(())
    }

    /// Reads a tenth of the users from `/peers`.
    async fn list(&mut self) -> anyhow::Result<()> {
        let index = self.follower();
        let connection = self.system.caller.connect(self.system.addresses[index].rest).await?;
        forget_peak(&[self.system.process(index)?])?;
        let (before, began) = (self.system.memory(index)?.0, Instant::now());
        let (mut path, mut listed) = ("/peers".to_owned(), 0);
        while listed < self.users / 10 {
            let page: Peers = connection.get_as(&Population::token(0), &path).await?;
            listed += page.peers.len() as u64;
            path = format!("/peers?after={}", page.next.unwrap_or_default());
        }
        let more = self.system.memory(index)?.1.saturating_sub(before);
        let figure = format!("{}, {} more memory", seconds(began.elapsed()), megabytes(more));
        let aim = Aim::new("at most sled's cache of 64 MiB", more <= 64 << 20);
        self.add(&format!("{listed} users read from `/peers`"), figure, aim);
        Ok(())
    }

    /// Lets the last tenth of the users leave, and then return.
    async fn storms(&mut self) -> anyhow::Result<()> {
        let users = self.users - self.users / 10..self.users;
        let count = (users.end - users.start) as f64;
        self.batches.silent.lock().into_iter().for_each(|mut silent| *silent = users.clone());
        for (what, ended_version) in [("leave", 1), ("renew again", 0)] {
            let online = async || self.metric("telegraph_accounts_online").await;
            let (before, entries) = (online().await?, self.entries().await?);
            let changed = async || anyhow::Ok((online().await? - before).abs());
            let began = Instant::now();
            self.batches.send(users.clone(), STORM, ended_version, || 0..0).await;
            while changed().await? < count - FLOODERS && began.elapsed() < STORM_TIMEOUT {
                sleep(Duration::from_millis(250)).await;
            }
            let changed = changed().await?;
            let (took, entries) = (seconds(began.elapsed()), self.entries().await? - entries);
            let is_met = changed >= count - FLOODERS && entries <= count / 100.0;
            let aim = Aim::new("all, at least 100 in an entry", is_met);
            let figure = format!("{changed} recorded after {took}, in {entries} entries");
            self.add(&format!("{count} users {what} within 10 s"), figure, aim);
        }
        self.batches.silent.lock().into_iter().for_each(|mut silent| *silent = 0..0);
        Ok(())
    }

    /// Lets a tenth of the users announce an address. Each is an entry, but they share syncs.
    async fn restarts(&mut self) -> anyhow::Result<()> {
        let (users, population) =
            (self.users / 10, Population::of(self.system.cluster_id().await?));
        let connections =
            crowd::connections(&self.system.caller, &self.addresses(), SENDERS).await?;
        let syncs = async || self.metric("raft_wal_sync_seconds_count").await;
        let (before, began) = (syncs().await?, Instant::now());
        let count =
            crowd::ask(&connections, users, move |it| crowd::announcement(population, it)).await;
        let (took, syncs) = (seconds(began.elapsed()), syncs().await? - before);
        let figure = format!("{count} recorded after {took}, in {syncs} syncs of the leader");
        self.add(
            &format!("{users} users restart and announce an address"),
            figure,
            Aim::new("all", count == users),
        );
        Ok(())
    }

    /// Returns the managers' addresses for clients.
    fn addresses(&self) -> Vec<SocketAddr> {
        self.system.addresses.iter().map(|address| address.rest).collect()
    }

    fn follower(&self) -> usize {
        (self.leader + 1) % FIVE
    }

    async fn entries(&self) -> anyhow::Result<f64> {
        self.metric("raft_commit_index").await
    }

    async fn metric(&self, series: &str) -> anyhow::Result<f64> {
        self.system.metric(self.leader, series).await
    }

    fn add(&mut self, what: &str, figure: impl ToString, aim: Option<Aim>) {
        self.table.add(Row::figure(NAME, what, figure, aim));
    }
}

/// Returns the size of a file, or of all files in a directory, in bytes.
fn size(path: &std::path::Path) -> u64 {
    match path.read_dir() {
        Ok(entries) => entries.flatten().map(|entry| size(&entry.path())).sum(),
        Err(_) => path.metadata().map_or(0, |file| file.len()),
    }
}
