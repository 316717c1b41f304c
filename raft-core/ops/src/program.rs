//! What differs between the programs that use this crate.

use std::time::Duration;

/// Advice for a node that cannot start because its data is damaged.
pub(crate) const DAMAGED_DATA: &str = "\
    A restart cannot help. If the other members have a leader, move the whole data directory aside \
    and start again under the same --name, and this member takes its former place. If they have \
    none, or if the member list is static, follow docs/operating/runbook.md instead";

/// The names by which a program appears in messages and certificates, and what its nodes need.
#[derive(Clone, Copy, Debug)]
pub struct Program {
    /// Name of the command, and the DNS name that the certificates of all nodes have in common.
    pub name: &'static str,
    /// The words before an operator's command. Advice takes them from [`Program::invocation`].
    pub command: &'static str,
    /// Its word for a node.
    pub noun: &'static str,
    /// Common name of the CAs that it creates.
    pub authority: &'static str,
    /// Files and folders of the state machine in the data directory.
    pub machine_files: &'static [&'static str],
    /// Maximum time for a node to stop.
    pub stop_timeout: Duration,
    /// Returns the remedy for a refusal by another member.
    pub advise: fn(&str) -> Option<&'static str>,
    /// Returns the words for a task, if the deployment has scripts that do it.
    pub scripted: fn(Task) -> Option<&'static str>,
}

/// Something that a message asks of the operator, and that is done in another way where nodes are
/// neither stopped nor edited by hand. The words for it are whole sentences, unless noted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Task {
    /// Run an operator's command. Its words come before that command.
    Run,
    /// Restore a backup, after all data was lost.
    Restore,
    /// Make a new cluster from the survivors.
    Recover,
    /// Start the other members of a restored cluster.
    StartOthers,
    /// Remove one of two clusters.
    DropRival,
    /// Let one member join again without its data.
    DropData,
    /// Bring changed certificates to the nodes.
    InstallCertificates,
}

impl Program {
    /// Returns the words before an operator's command, as they are in this deployment.
    #[must_use]
    pub fn invocation(&self) -> &'static str {
        (self.scripted)(Task::Run).unwrap_or(self.command)
    }

    /// Returns the steps of a task: those of the deployment's scripts, or else `by_hand`.
    #[must_use]
    pub fn steps<'a>(&self, task: Task, by_hand: &'a str) -> &'a str {
        (self.scripted)(task).unwrap_or(by_hand)
    }

    /// Describes a hosted service or an embedder.
    #[must_use]
    pub const fn service(name: &'static str) -> Program {
        Program {
            name,
            command: name,
            noun: "node",
            authority: "raft-core cluster authority",
            machine_files: &["tables.redb", "tables.damaged"],
            // Tables flush their write buffer in this time.
            stop_timeout: Duration::from_mins(2),
            advise: |_| None,
            scripted: |_| None,
        }
    }
}

#[cfg(test)]
pub(crate) const EXAMPLE: Program =
    Program { authority: "Example authority", ..Program::service("example") };
