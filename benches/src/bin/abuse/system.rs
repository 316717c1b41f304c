//! Managers as real processes, each with its own directories and ports.

use std::ffi::OsString;
use std::fs;
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, bail};
use bytes::Bytes;
use http::Method;
use telegraph_benches::{Process, Usage};
use telegraph_proto::rest::Cluster;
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

/// Ports outside of the system's ephemeral range, so that a killed manager finds its port free when
/// it restarts.
const PORTS: std::ops::Range<u16> = 20_000..32_000;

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

/// Addresses of a manager.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Address {
    pub(crate) raft: SocketAddr,
    pub(crate) rest: SocketAddr,
}

/// A cluster. Dropping it kills its managers and removes their data.
pub(crate) struct System {
    pub(crate) addresses: Vec<Address>,
    /// Caller at an honest address.
    pub(crate) caller: Caller,
    managers: Vec<Process>,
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
        let certificates = files.path().join("certs");
        let arguments =
            ["certs".into(), "init".into(), "--dir".into(), certificates.clone().into_os_string()];
        run(&manager, &arguments, &files.path().join("certs.log")).await?;
        let addresses = free_addresses(count)?;
        let mut managers = Vec::new();
        for index in 0..count {
            let mut arguments = settings(index, &addresses, files.path());
            if let Some(backup) = backup {
                let restore = [&["restore".into(), backup.into()], &arguments[..]].concat();
                run(&manager, &restore, &files.path().join("restore.log")).await?;
            }
            arguments.insert(0, "serve".into());
            arguments.extend(flags.iter().map(OsString::from));
            let log = files.path().join(format!("manager-{}.log", index + 1));
            managers.push(match descriptors {
                None => Process::new(manager.clone(), arguments, log),
                Some(limit) => limited(limit, &manager, arguments, log),
            });
        }
        managers.iter_mut().try_for_each(Process::start)?;
        let caller = Caller::new(HONEST, &fs::read(certificates.join("ca.pem"))?, None)?;
        let mut system = System { addresses, caller, managers, files };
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
            for manager in &mut self.managers {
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
        let connection = self.caller.connect(self.addresses[index].rest).await?;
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
        Caller::new(HONEST, &read("ca.pem")?, Some([&read("manager.pem")?, &read("manager.key")?]))
    }

    pub(crate) fn data_dir(&self, index: usize) -> PathBuf {
        self.directory().join(format!("manager-{}", index + 1))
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
        self.managers[index].kill();
    }

    pub(crate) fn restart(&mut self, index: usize) -> anyhow::Result<()> {
        self.managers[index].start()
    }

    /// Returns the number of managers that have ended by themselves.
    pub(crate) fn ended(&mut self) -> usize {
        self.managers.iter_mut().filter_map(|manager| manager.check().err()).count()
    }

    /// Returns a manager's resident memory in bytes: the current value, and the peak since it was
    /// last reset.
    pub(crate) fn memory(&self, index: usize) -> anyhow::Result<(u64, u64)> {
        let usage = Usage::of(&[self.process(index)?])?;
        Ok((usage.resident_bytes, usage.peak_bytes))
    }

    pub(crate) fn process(&self, index: usize) -> anyhow::Result<u32> {
        self.managers[index].id().context("the manager runs")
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
    let mut process = Process::new(program.to_owned(), arguments.to_vec(), log.to_owned());
    process.start()?;
    let status = process.ended().await?;
    let said = fs::read_to_string(log)?;
    anyhow::ensure!(status.success(), "{}: {status}\n{said}", program.display());
    Ok(said)
}

fn settings(index: usize, all: &[Address], directory: &Path) -> Vec<OsString> {
    let mut arguments: Vec<OsString> = Vec::new();
    let mut flag = |name: &str, value: OsString| arguments.extend([name.into(), value]);
    flag("--node-id", (index + 1).to_string().into());
    flag("--data-dir", directory.join(format!("manager-{}", index + 1)).into());
    for (index, Address { raft, rest }) in all.iter().enumerate() {
        flag("--member", format!("{}={raft}/{rest}", index + 1).into());
    }
    flag("--raft-listen", all[index].raft.to_string().into());
    flag("--rest-listen", all[index].rest.to_string().into());
    flag("--discovery-listen", "off".into());
    let certificates = directory.join("certs");
    for (name, file) in [("--ca", "ca.pem"), ("--cert", "manager.pem"), ("--key", "manager.key")] {
        flag(name, certificates.join(file).into());
    }
    arguments
}

/// Creates a process with a fixed limit of open files, which it cannot raise.
fn limited(limit: u32, program: &Path, arguments: Vec<OsString>, log: PathBuf) -> Process {
    let script = format!("ulimit -n {limit} && exec \"$0\" \"$@\"");
    let mut all: Vec<OsString> = vec!["-c".into(), script.into(), program.into()];
    all.extend(arguments);
    Process::new("sh".into(), all, log)
}

pub(crate) fn free_addresses(count: usize) -> anyhow::Result<Vec<Address>> {
    // The sockets stay open until all ports are known, so that no port is chosen twice.
    let mut held = Vec::new();
    // Two instances of this program that run at the same time start their search at different
    // ports.
    let own = u16::try_from(std::process::id() % 1_000).unwrap_or_default() * 10;
    let mut ports = PORTS.skip(own.into());
    let mut free = || {
        let listener = ports.find_map(|port| TcpListener::bind((HONEST, port)).ok());
        let listener = listener.context("no port is free")?;
        let address = listener.local_addr()?;
        held.push(listener);
        anyhow::Ok(address)
    };
    (0..count).map(|_| Ok(Address { raft: free()?, rest: free()? })).collect()
}
