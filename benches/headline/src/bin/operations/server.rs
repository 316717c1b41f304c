//! An operator's view of one node of `service.rs`: a directory, commands and a process.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use raft_core_headline::{output, this_program};
use serde_json::Value;
use telegraph_test_support::{Process, free_address};

use crate::bench::Bench;
use crate::orders::{self, COUNT};
use crate::service::DATABASE;

/// The directory of a cluster with one node. All commands run in it.
#[derive(Debug)]
pub(crate) struct Server {
    pub(crate) directory: PathBuf,
    settings: String,
}

/// The node's process. Dropping it kills the process.
#[derive(Debug)]
pub(crate) struct Running(Process);

impl Server {
    /// Creates the directory with its certificates.
    pub(crate) fn new(directory: PathBuf) -> Result<Server> {
        fs::create_dir_all(&directory)?;
        let settings = format!(
            "--name node --advertise 127.0.0.1 --raft-listen {} --bootstrap-expect 1 \
             --stop-wait 0s",
            free_address()
        );
        let server = Server { directory, settings };
        server.run("certs init")?;
        Ok(server)
    }

    /// Creates a server that loads the imported orders at its first start.
    pub(crate) fn imported(bench: &Bench) -> Result<Server> {
        let server = Server::new(bench.path("server"))?;
        server.restore(&orders::imported(bench)?)?;
        Ok(server)
    }

    /// Restores a backup, or the newest state in a directory of backups.
    pub(crate) fn restore(&self, from: &Path) -> Result<()> {
        output(self.command(&format!("restore {}", self.settings))?.arg(from)).map(drop)
    }

    /// Starts the node with further flags, and waits until it has answered a read.
    pub(crate) fn start(&self, flags: &str) -> Result<Running> {
        let mut command = this_program(&format!("serve {} {flags}", self.settings))?;
        command.current_dir(&self.directory);
        let running = Running(Process::piped(command, Some(self.directory.join("stderr"))));
        running.applied()?;
        Ok(running)
    }

    /// Prepares one of the operator's commands.
    pub(crate) fn command(&self, words: &str) -> Result<Command> {
        let mut command = this_program(&format!("cluster {words}"))?;
        command.current_dir(&self.directory);
        Ok(command)
    }

    /// Runs such a command, and returns its output.
    pub(crate) fn run(&self, words: &str) -> Result<String> {
        output(&mut self.command(words)?)
    }

    /// Fails unless the running node has so many orders.
    pub(crate) fn check(&self, rows: u64) -> Result<()> {
        let found: Value = serde_json::from_str(&output(self.command("query")?.arg(COUNT))?)?;
        ensure!(found["count"] == rows, "the node answers {found}, but should have {rows} rows");
        Ok(())
    }

    pub(crate) fn database(&self) -> PathBuf {
        self.directory.join(DATABASE)
    }
}

impl Running {
    /// Adds orders, each with a write of its own. Returns the applied index afterwards.
    pub(crate) fn write(&mut self, count: u64) -> Result<u64> {
        self.0.send(&count.to_string())?;
        self.applied()
    }

    pub(crate) fn stop(mut self) -> Result<()> {
        self.0.close_input();
        ensure!(self.0.wait_for_exit().success(), "the node has failed: {}", self.0.log());
        Ok(())
    }

    pub(crate) fn kill(mut self) {
        self.0.kill();
    }

    fn applied(&self) -> Result<u64> {
        let line = self.0.next_line();
        Ok(line.with_context(|| format!("the node has ended: {}", self.0.log()))?.parse()?)
    }
}
