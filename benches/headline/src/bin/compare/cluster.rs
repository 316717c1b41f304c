//! Three members of one system, as processes on this machine.

use std::collections::HashSet;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, BufReader};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, bail};
use raft_core_benches::{Link, Usage};
use rustix::fs::{Advice, fadvise};
use telegraph_test_support::{Process, signal};
use tempfile::TempDir;
use tokio::time::{Instant, sleep, timeout};

use crate::client::{Client, Interface};
use crate::credentials::Credentials;
use crate::etcd;
use crate::figures::Row;
use crate::keys::Keys;
use crate::load::{self, Load, Measured};
use crate::options::Plan;
use crate::report::progress;
use crate::system::{Layout, Lead, Program, Status};
use crate::ways::{MEMBERS, Ways};

/// Maximum time until all members are up and have applied the same entries.
const READY_TIMEOUT: Duration = Duration::from_secs(120);
/// Timeout of a status request to a member.
const STATUS_TIMEOUT: Duration = Duration::from_secs(1);
/// Shortest pause between two status requests.
const PAUSE: Duration = Duration::from_millis(20);

/// Silence after which a hosted member is replaced by a new node of its name.
const REPLACE_AFTER: Duration = Duration::from_secs(5);

/// The members count as quiet if together they use less than this share of a processor.
const QUIET_SHARE: f64 = 0.15;
const QUIET_FOR: Duration = Duration::from_millis(200);
const QUIET_TIMEOUT: Duration = Duration::from_secs(60);

/// Runs a program whose syncs take 2 ms longer. No other system call is stopped, and the program
/// keeps the process id of the command. strace stops all calls of a new thread until its first
/// traced one, so the calls with which threads begin are traced too.
const SLOW_SYNCS: &str = "strace -D -f --seccomp-bpf -o /dev/null \
                          -e trace=fsync,fdatasync,set_robust_list,sigaltstack \
                          -e inject=fsync,fdatasync:delay_exit=2000";

/// Programs, data and plan of all measurements.
#[derive(Debug)]
pub(crate) struct Setup {
    pub(crate) etcd: PathBuf,
    /// Parent directory of all data.
    pub(crate) directory: PathBuf,
    pub(crate) credentials: Credentials,
    /// Number of connections of a shared client of etcd.
    pub(crate) connections: usize,
    pub(crate) plan: Plan,
    pub(crate) keys: Keys,
}

/// A cluster. Dropping it kills its processes and removes their data.
#[derive(Debug)]
pub(crate) struct Cluster {
    members: Vec<Process>,
    ways: Ways,
    /// Time that the members get beyond the usual to become ready.
    pub(crate) patience: Duration,
    _links: Vec<Link>,
    /// Removes the data when dropped, after the members.
    directory: TempDir,
}

impl Cluster {
    /// Starts a new cluster and waits until all members are up.
    pub(crate) async fn start(
        setup: &Setup,
        program: Program,
        layout: Layout,
    ) -> anyhow::Result<Cluster> {
        // Writes of earlier members must not slow down the new ones.
        rustix::fs::sync();
        let directory = tempfile::tempdir_in(&setup.directory)?;
        let mut ways = Ways::new(program, layout, setup.credentials.clone(), setup.connections);
        if program == Program::Etcd && !etcd::has_http_port(&setup.etcd) {
            ways.share_http_port();
        }
        let _links = ways.move_apart()?;
        let path = match program {
            Program::Etcd => &setup.etcd,
            _ => &std::env::current_exe()?,
        };
        let member = |index: usize| {
            let data = directory.path().join(index.to_string());
            let log = directory.path().join(format!("{index}.log"));
            let wrapper = SLOW_SYNCS.split(' ').filter(|_| layout.slow_syncs).map(OsString::from);
            let words =
                Vec::from_iter(wrapper.chain([path.into()]).chain(ways.arguments(index, &data)));
            Process::unattended(&words[0], &words[1..], log)
        };
        let members = (0..MEMBERS).map(member).collect();
        let mut cluster = Cluster { members, ways, patience: Duration::ZERO, _links, directory };
        cluster.start_all()?;
        cluster.ready().await?;
        Ok(cluster)
    }

    /// Starts all members. None of them may be running.
    pub(crate) fn start_all(&mut self) -> anyhow::Result<()> {
        self.members.iter_mut().try_for_each(Process::try_start)
    }

    /// Asks all members to stop and waits for them.
    pub(crate) async fn stop_all(&mut self) -> anyhow::Result<()> {
        self.processes().into_iter().try_for_each(|process| signal("TERM", process))?;
        for member in self.members.iter_mut().filter(|member| member.id().is_some()) {
            let stopping = timeout(Duration::from_secs(60), member.exited());
            stopping.await.context("a member did not stop in a minute")??;
        }
        Ok(())
    }

    pub(crate) fn start_member(&mut self, index: usize) -> anyhow::Result<()> {
        self.members[index].try_start()
    }

    /// Kills a member, as `kill -9` does.
    pub(crate) fn kill_member(&mut self, index: usize) {
        self.members[index].kill();
    }

    /// Kills all members. Each of them must be running.
    pub(crate) fn kill_all(&mut self) {
        self.members.iter_mut().for_each(Process::kill);
    }

    /// Kills a follower and deletes its data. Returns the index at which a new member can start.
    pub(crate) async fn discard_follower(&mut self, setup: &Setup) -> anyhow::Result<usize> {
        let leader = self.ready().await?;
        let index = (leader + 1) % MEMBERS;
        let id = self.ways.status(index).await?.id;
        let data = self.directory.path().join(index.to_string());
        self.kill_member(index);
        fs::remove_dir_all(&data)?;
        if self.ways.program == Program::Etcd {
            self.ways.replace(leader, index, id).await?;
            let mut arguments = self.ways.arguments(index, &data);
            arguments.push("--initial-cluster-state=existing".into());
            self.members[index] =
                Process::unattended(&setup.etcd, arguments, data.with_extension("log"));
        } else {
            sleep(REPLACE_AFTER).await;
        }
        Ok(index)
    }

    /// Measures one turn under a load.
    pub(crate) async fn turn(
        &mut self,
        keys: &Keys,
        workload: &'static str,
        load: Load,
        round: u32,
    ) -> anyhow::Result<Row> {
        let lead_before = Some(self.lead().await?);
        let measured = self.run(keys, load).await?;
        let lead_after = Some(self.lead().await?);
        progress(&format!(
            "round {round}, {:14} {workload} x {}: {:.0}/s, p99 {:.0} us",
            self.ways.program, load.clients, measured.ops_per_s, measured.p99_us
        ));
        let row = Row::new(self.ways.program, workload, load.clients, round).with(measured);
        let snapshots = (load.snapshots > 0).then_some(load.snapshots);
        Ok(Row { snapshots, lead_before, lead_after, ..row })
    }

    pub(crate) async fn run(&mut self, keys: &Keys, load: Load) -> anyhow::Result<Measured> {
        self.warm_page_cache()?;
        let leader = self.ready().await?;
        let count = if load.interface == Interface::Shared { 1 } else { load.clients };
        let mut clients = Vec::new();
        for _ in 0..count {
            clients.push(self.ways.client(leader, load.interface).await?);
        }

        let end = Box::pin(self.ways.wait_for_snapshots(load.snapshots));
        load::run(&clients, keys, &load, &self.processes(), end).await
    }

    /// Returns the ids of the running processes.
    pub(crate) fn processes(&self) -> Vec<u32> {
        self.members.iter().filter_map(Process::id).collect()
    }

    /// Reads the members' databases. A virtual machine may drop them from the page cache while the
    /// other system has its turn, although there is enough memory.
    pub(crate) fn warm_page_cache(&self) -> io::Result<()> {
        for member in (0..MEMBERS).map(|index| self.directory.path().join(index.to_string())) {
            let paths = ["member/snap/db", "tables.redb"].map(|it| member.join(it));
            for file in paths.iter().flat_map(File::open) {
                // Read-ahead would create large folios, which slow down every small write.
                fadvise(&file, 0, None, Advice::Random)?;
                io::copy(&mut BufReader::with_capacity(1 << 20, file), &mut io::sink())?;
            }
        }
        Ok(())
    }

    pub(crate) fn ways(&self) -> &Ways {
        &self.ways
    }

    /// Creates a shared client that sends all calls to the leader.
    pub(crate) async fn client(&mut self) -> anyhow::Result<Client> {
        let leader = self.ready().await?;
        self.ways.client(leader, Interface::Shared).await
    }

    /// Waits until all members are up, report the same leader and have applied the same entries.
    /// Returns the leader's index.
    pub(crate) async fn ready(&mut self) -> anyhow::Result<usize> {
        Ok(self.agreement().await?.0)
    }

    /// Waits for the same condition and returns the leader's id and its term.
    pub(crate) async fn lead(&mut self) -> anyhow::Result<Lead> {
        Ok(self.agreement().await?.1)
    }

    async fn agreement(&mut self) -> anyhow::Result<(usize, Lead)> {
        let began = Instant::now();
        loop {
            let found = self.look().await;
            if found.is_ok() {
                return found;
            }
            self.members.iter_mut().try_for_each(Process::check)?;
            if began.elapsed() > READY_TIMEOUT + self.patience {
                return found.context("the cluster is not ready in time");
            }
            // Each request costs a handshake, which would slow down a long recovery.
            sleep(PAUSE.max(began.elapsed() / 50)).await;
        }
    }

    async fn look(&self) -> anyhow::Result<(usize, Lead)> {
        let mut said = Vec::new();
        for index in 0..MEMBERS {
            said.push(
                timeout(STATUS_TIMEOUT, Box::pin(self.ways.status(index)))
                    .await
                    .context("a member")??,
            );
        }
        agreed(&said)
    }
}

/// Waits until the snapshots and compactions of these processes have ended.
pub(crate) async fn settle(processes: &[u32]) -> anyhow::Result<()> {
    let deadline = Instant::now() + QUIET_TIMEOUT;
    loop {
        rustix::fs::sync();
        let before = Usage::of(processes)?.cpu_s;
        sleep(QUIET_FOR).await;
        if Usage::of(processes)?.cpu_s - before < QUIET_SHARE * QUIET_FOR.as_secs_f64() {
            return Ok(());
        }
        if Instant::now() > deadline {
            progress("the members are still busy after a minute without load; going on");
            return Ok(());
        }
    }
}

/// Returns the leader if all members agree on it and have applied the same entries.
fn agreed(said: &[Status]) -> anyhow::Result<(usize, Lead)> {
    let leaders: HashSet<_> = said.iter().map(|status| (status.leader, status.term)).collect();
    let applied: HashSet<_> = said.iter().map(|status| status.applied).collect();
    if leaders.len() != 1 || applied.len() != 1 {
        bail!("the members do not agree: {said:?}");
    }
    let leads = |status: &Status| status.leader == Some(status.id);
    let index = said.iter().position(leads).context("nobody leads")?;
    Ok((index, Lead { term: said[index].term, leader: said[index].id }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_is_one_that_all_name() {
        let said = |id, leader, applied| Status { id, leader, term: 3, applied };
        let good = [said(6, Some(7), 5), said(7, Some(7), 5), said(8, Some(7), 5)];
        assert_eq!(agreed(&good).unwrap(), (1, Lead { term: 3, leader: 7 }));
        for (index, other) in [said(6, None, 5), said(8, Some(7), 4)].iter().enumerate() {
            let mut spoilt = good;
            spoilt[index * 2] = *other;
            assert!(agreed(&spoilt).is_err(), "{other:?}");
        }
        assert!(agreed(&[said(6, None, 5); 3]).is_err());
        let mut ahead = good;
        ahead[2].term = 4;
        assert!(agreed(&ahead).is_err(), "one stands for election");
    }
}
