//! The command line. The doc comments of its items are the program's help texts.

use std::path::PathBuf;

use clap::{Args, Parser, Subcommand};
use raft_core::Position;
use raft_core::membership::Member;

/// Inspect, back up and restore the files of a stopped raft-core node.
///
/// Exit codes: 0 success, 1 an error, 2 wrong arguments, 3 a file is damaged.
#[derive(Debug, Parser)]
#[command(name = "raft-core", version, arg_required_else_help = true)]
pub(crate) struct Arguments {
    /// Write each line as one JSON object.
    #[arg(long, global = true)]
    pub(crate) json: bool,
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Inspect or verify the write-ahead log of a node.
    #[command(subcommand)]
    Log(Log),
    /// Inspect or verify the snapshots of a node, or a backup file.
    #[command(subcommand)]
    Snapshot(Snapshot),
    /// Show the identity of a data directory; also while its node runs.
    Identity {
        /// The data directory.
        dir: PathBuf,
    },
    /// Back up a stopped node: its newest intact snapshot and the entries after it, in one file.
    Backup {
        /// The data directory.
        dir: PathBuf,
        /// The backup file to create; it must not exist.
        file: PathBuf,
        /// Leave out the entry at this position, such as T2-I434, and all later ones.
        #[arg(long, value_name = "POSITION")]
        before: Option<Position>,
        /// Write a plain backup, although the node encrypts its own.
        #[arg(long)]
        plain: bool,
    },
    /// Make the data directory of a member of a new cluster from a backup. To be run once for each
    /// member, with the same file and the same members.
    Restore(RestoreArguments),
}

#[derive(Debug, Subcommand)]
pub(crate) enum Log {
    /// Print all readable records of the log.
    Dump {
        /// The data directory, or the directory of the log in it.
        dir: PathBuf,
    },
    /// Verify the checksums and the structure of the log.
    Verify {
        /// The data directory, or the directory of the log in it.
        dir: PathBuf,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum Snapshot {
    /// Print the metadata of each snapshot or backup.
    Dump {
        /// A snapshot, a backup, a data directory, or a directory of snapshots.
        path: PathBuf,
    },
    /// Verify the checksums of each snapshot or backup.
    Verify {
        /// A snapshot, a backup, a data directory, or a directory of snapshots.
        path: PathBuf,
    },
}

#[derive(Debug, Args)]
pub(crate) struct RestoreArguments {
    /// The backup.
    pub(crate) file: PathBuf,
    /// The data directory to create; it must be empty if it exists.
    #[arg(long)]
    pub(crate) data_dir: PathBuf,
    /// The id of the node that will use the directory.
    #[arg(long)]
    pub(crate) node_id: u64,
    /// A member of the new cluster, as ID=HOST:PORT, or ID=HOST:PORT,service=ADDRESS,name=NAME.
    #[arg(long = "member", value_name = "ID=ADDRESS", required = true, value_parser = member)]
    pub(crate) members: Vec<Member>,
    /// Increase this when you restore the same backup again after a cluster made from it has
    /// run, so that the two have different ids.
    #[arg(long, default_value_t = 0)]
    pub(crate) attempt: u64,
}

fn member(text: &str) -> Result<Member, String> {
    let (id, rest) = text.split_once('=').ok_or("expected ID=HOST:PORT")?;
    let id = id.parse().ok().filter(|id| *id != 0).ok_or("a node id must be a positive integer")?;
    let mut parts = rest.split(',');
    let address = parts.next().unwrap_or_default();
    let has_port = address.rsplit_once(':').is_some_and(|(host, port)| {
        !host.is_empty() && port.parse::<u16>().is_ok_and(|port| port != 0)
    });
    if !has_port {
        return Err("an address must be HOST:PORT".into());
    }
    let mut member = Member { id, address: address.into(), ..Member::default() };
    for part in parts {
        match part.split_once('=') {
            Some(("service", address)) => member.service_address = address.into(),
            Some(("name", name)) => member.name = name.into(),
            _ => return Err(format!("`{part}` is neither service=ADDRESS nor name=NAME")),
        }
    }
    Ok(member)
}
