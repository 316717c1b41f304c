//! Managers as real processes, each with its own directories and ports.

use std::ffi::OsString;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, bail};
use bytes::Bytes;
use http::Method;
use telegraph_benches::{Process, Usage};
use telegraph_proto::rest::Cluster;
use telegraph_service::certs::Credentials;
use telegraph_service::testing::{self, Ports, free_address};
use tempfile::TempDir;
use tokio::time::{Instant, sleep, timeout};

use crate::account::{Account, parse_cluster_id};
use crate::https::{Caller, HONEST};

/// Number of managers in a cluster, unless an attack needs five.
pub(crate) const MANAGERS: usize = 3;

/// Maximum time until all managers are up and report the same leader. They may have to install a
/// million accounts first.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(900);
/// Timeout of a status request to a manager.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(20);

/// Parameters of all attacks.
#[derive(Clone, Debug)]
pub(crate) struct Setup {
    /// Directory of the programs.
    pub(crate) programs: PathBuf,
    /// Parent directory of all data.
    pub(crate) directory: PathBuf,
    /// Duration of an attack.
    pub(crate) window: Duration,
    /// Number of users of the presence bench.
    pub(crate) users: u64,
}

/// A cluster. Dropping it kills its managers and removes their data.
pub(crate) struct System {
    pub(crate) addresses: Vec<Ports>,
    /// Caller at an honest address.
    pub(crate) caller: Caller,
    /// Where each manager serves its metrics.
    operations: Vec<SocketAddr>,
    processes: testing::System,
    files: TempDir,
}

impl System {
    /// Starts three managers and waits until they have elected a leader. They run with default
    /// settings except for `flags`, and optionally with a limit of open `descriptors`.
    pub(crate) async fn start(
        setup: &Setup,
        flags: &[&str],
        descriptors: Option<u32>,
    ) -> anyhow::Result<System> {
        System::launch(setup, MANAGERS, flags, descriptors, None).await
    }

    /// Works like [`System::start`] for `count` managers, which may be restored from a `backup`.
    pub(crate) async fn launch(
        setup: &Setup,
        count: usize,
        flags: &[&str],
        descriptors: Option<u32>,
        backup: Option<&Path>,
    ) -> anyhow::Result<System> {
        let files = tempfile::Builder::new().prefix("abuse-").tempdir_in(&setup.directory)?;
        let manager = setup.programs.join("telegraph-manager");
        let addresses = Ports::free(count);
        let operations = Vec::from_iter((0..count).map(|_| free_address()));
        let mut processes = testing::System::at(files.path(), addresses.clone());
        for number in 1..=count {
            let settings = Vec::from_iter(processes.settings(number).iter().map(OsString::from));
            if let Some(backup) = backup {
                let restore = [&["restore".into(), backup.into()], &settings[..]].concat();
                run(&manager, &restore, &processes.log("restore")).await?;
            }
            let mut line = [vec![manager.clone().into(), "serve".into()], settings].concat();
            line.push(format!("--operations-listen={}", operations[number - 1]).into());
            line.extend(flags.iter().map(OsString::from));
            if let Some(limit) = descriptors {
                // The manager cannot raise this limit.
                let script = format!("ulimit -n {limit} && exec \"$0\" \"$@\"");
                line.splice(..0, ["sh", "-c", &script].map(OsString::from));
            }
            let log = processes.log(&format!("manager-{number}"));
            processes.managers.push(Process::unattended(&line[0], &line[1..], log));
        }
        processes.managers.iter_mut().try_for_each(Process::try_start)?;
        let caller = Caller::new(HONEST, &fs::read(processes.authority())?, None);
        let mut system = System { addresses, caller, operations, processes, files };
        system.settle().await?;
        Ok(system)
    }

    /// Waits until all managers are up and report the same leader. Returns the leader's index.
    ///
    /// # Errors
    ///
    /// If a manager has ended by itself, or after a quarter of an hour.
    pub(crate) async fn settle(&mut self) -> anyhow::Result<usize> {
        let deadline = Instant::now() + SETTLE_TIMEOUT;
        loop {
            for manager in &mut self.processes.managers {
                manager.check()?;
            }
            if let Some(leader) = self.agreed().await {
                return Ok(leader);
            }
            if Instant::now() > deadline {
                bail!("the managers are not ready after {SETTLE_TIMEOUT:?}");
            }
            sleep(PAUSE).await;
        }
    }

    async fn agreed(&self) -> Option<usize> {
        let mut leaders = Vec::new();
        for index in 0..self.addresses.len() {
            let ready = self.caller.visit(self.addresses[index].rest, "/readyz");
            timeout(ANSWER_TIMEOUT, ready).await.ok()?.ok()?;
            leaders.push(self.cluster(index).await.ok()?.leader);
        }
        let first = *leaders.first()?;
        let agreed = first > 0 && leaders.iter().all(|leader| *leader == first);
        agreed.then(|| usize::try_from(first).ok()?.checked_sub(1)).flatten()
    }

    /// Waits without a timeout until a manager reports itself as leader. Returns its index.
    pub(crate) async fn leader(&self) -> usize {
        loop {
            for index in 0..self.addresses.len() {
                let said = self.cluster(index).await;
                if said.is_ok_and(|cluster| cluster.leader == cluster.node_id) {
                    return index;
                }
            }
            sleep(PAUSE).await;
        }
    }

    /// Returns a manager's description of the cluster.
    pub(crate) async fn cluster(&self, index: usize) -> anyhow::Result<Cluster> {
        let ask = async {
            let connection = self.caller.connect(self.addresses[index].rest).await?;
            connection.get("/cluster").await
        };
        timeout(ANSWER_TIMEOUT, ask).await?
    }

    /// Returns a manager's page of metrics.
    pub(crate) async fn metrics(&self, index: usize) -> anyhow::Result<String> {
        let connection = self.caller.connect(self.operations[index]).await?;
        let (_, page) = connection.send(Method::GET, "/metrics", None, Bytes::new()).await?;
        Ok(String::from_utf8_lossy(&page).into_owned())
    }

    /// Returns the value of a series, named with its labels, at a manager.
    pub(crate) async fn metric(&self, index: usize, series: &str) -> anyhow::Result<f64> {
        let page = self.metrics(index).await?;
        let value = page.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' '));
        Ok(value.with_context(|| format!("{series} is no metric"))?.parse()?)
    }

    /// Returns the highest term. Every election ends with a new one, even if the same manager wins.
    pub(crate) async fn term(&self) -> anyhow::Result<u64> {
        let mut highest = 0;
        for index in 0..self.addresses.len() {
            highest = highest.max(self.metric(index, "raft_term").await? as u64);
        }
        Ok(highest)
    }

    /// Returns a caller that managers take for one of them.
    pub(crate) fn caller_with_certificate(&self) -> anyhow::Result<Caller> {
        let read = |name| fs::read(self.directory().join("certs").join(name));
        let (cert_pem, key_pem) = (read("manager.pem")?, read("manager.key")?);
        let own = Credentials { ca_pem: read("ca.pem")?, cert_pem, key_pem };
        Ok(Caller::new(HONEST, &own.ca_pem, Some(&own)))
    }

    pub(crate) fn data_dir(&self, index: usize) -> PathBuf {
        self.processes.data(index + 1)
    }

    /// Returns the processor time of a manager so far, in seconds.
    pub(crate) fn cpu_s(&self, index: usize) -> anyhow::Result<f64> {
        Ok(Usage::of(&[self.process(index)?])?.cpu_s)
    }

    /// Registers a new user and logs in.
    pub(crate) async fn enrol(&self, name: &str) -> anyhow::Result<Account> {
        let mut account = Account::new(name.into(), self.cluster_id().await?);
        let connection = self.caller.connect(self.addresses[0].rest).await?;
        account.enrol(&connection).await.with_context(|| format!("{name} registers"))?;
        Ok(account)
    }

    /// Returns the cluster id for which users sign.
    pub(crate) async fn cluster_id(&self) -> anyhow::Result<[u8; 16]> {
        parse_cluster_id(&self.cluster(0).await?.cluster_id)
    }

    pub(crate) fn kill(&mut self, index: usize) {
        self.processes.managers[index].kill();
    }

    pub(crate) fn restart(&mut self, index: usize) -> anyhow::Result<()> {
        self.processes.managers[index].try_start()
    }

    /// Returns the number of managers that have ended by themselves.
    pub(crate) fn ended(&mut self) -> usize {
        self.processes.managers.iter_mut().filter_map(|manager| manager.check().err()).count()
    }

    /// Returns a manager's resident memory in bytes: the current value, and the peak since it was
    /// last reset.
    pub(crate) fn memory(&self, index: usize) -> anyhow::Result<(u64, u64)> {
        let usage = Usage::of(&[self.process(index)?])?;
        Ok((usage.resident_bytes, usage.peak_bytes))
    }

    pub(crate) fn process(&self, index: usize) -> anyhow::Result<u32> {
        self.processes.managers[index].id().context("the manager runs")
    }

    /// Returns the directory that is removed when this value is dropped.
    pub(crate) fn directory(&self) -> &Path {
        self.files.path()
    }
}

/// Runs a program until it ends, and returns its output.
///
/// # Errors
///
/// If the exit code is not 0.
pub(crate) async fn run(
    program: &Path,
    arguments: &[OsString],
    log: &Path,
) -> anyhow::Result<String> {
    let mut process = Process::unattended(program, arguments, log.to_owned());
    process.try_start()?;
    let status = process.exited().await?;
    let said = fs::read_to_string(log)?;
    anyhow::ensure!(status.success(), "{}: {status}\n{said}", program.display());
    Ok(said)
}
