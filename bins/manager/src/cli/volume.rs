//! `volume`: the steps that `deploy/data.sh` takes on the hosts of a Swarm.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::{fs, io};

use anyhow::{Context as _, Result};
use clap::Subcommand;
use raft_core::Tls;
use raft_core_ops::internal::backup::restore::bundle;
use raft_core_ops::internal::backup::restore::moment::MomentFlags;
use raft_core_ops::internal::backup::store::input::{IdentityFlag, Input};
use raft_core_ops::internal::backup::store::transfer;
use raft_core_ops::internal::commands::restore::CompareArgs;
use telegraph_service::internal::operator::particulars::MANAGER;
use telegraph_service::internal::operator::{leftovers, survivors, volume};
use tokio::net::TcpListener;

use crate::print;
use crate::settings::Settings;

#[derive(Debug, Subcommand)]
pub(crate) enum VolumeCommand {
    /// Print a line for each directory that has data: its name, state, position and cluster.
    Describe {
        /// Data directories.
        directories: Vec<PathBuf>,
        /// Also print the members that a serving manager knows, for `judge`.
        #[arg(long)]
        members: bool,
    },
    /// Read such lines from the standard input, and print the one with the newest data.
    Choose {
        /// Fail if the cluster has a leader.
        #[arg(long)]
        for_recovery: bool,
        /// Choose only among the lines that have this word.
        #[arg(long, value_name = "WORD")]
        from: Option<String>,
    },
    /// Read such lines, each after the id and the name of its host. Print those directories of one
    /// host that would not join the cluster on the others.
    Judge {
        /// Id of that host.
        host: String,
    },
    /// Print the arguments of a restore that reaches further than a directory, if there is one.
    Newer {
        /// Data directory.
        directory: PathBuf,
        /// A directory or an s3:// URL with backups.
        location: PathBuf,
    },
    /// Move the data of stopped managers into subfolders.
    Reset {
        /// Data directories.
        directories: Vec<PathBuf>,
        /// Subfolder that `restore` has filled, and whose files take the place of the old ones.
        #[arg(long, value_name = "NAME")]
        restored: Option<String>,
    },
    /// Fail unless a backup is intact, has accounts, and is not of a fenced manager.
    Check {
        /// The backup.
        file: PathBuf,
    },
    /// Warn, and ask at a terminal, if a backup is of another history than those near it. If the
    /// archived log may go beyond it, print the refusal of its restore.
    Compare {
        #[command(flatten)]
        backup: CompareArgs,
        #[command(flatten)]
        settings: Box<Settings>,
    },
    /// Copy a backup to a new file. With --identity, an encrypted one is decrypted.
    Fetch {
        /// A file, a directory, an s3:// URL, or - for standard input.
        source: PathBuf,
        /// File to create.
        file: PathBuf,
        #[command(flatten)]
        identity: IdentityFlag,
        #[command(flatten)]
        moment: MomentFlags,
    },
    /// Copy a backup and its archived log into one file, which `fetch` opens. It needs no key.
    Pack {
        /// A backup, a directory or an s3:// URL.
        source: PathBuf,
        /// File to create.
        file: PathBuf,
        #[command(flatten)]
        moment: MomentFlags,
    },
    /// Delete the temporary copy of a backup.
    Discard {
        /// The copy.
        file: PathBuf,
    },
    /// Offer a backup to one caller that has the managers' certificate.
    Send {
        /// The backup.
        file: PathBuf,
        /// Address to listen at.
        address: SocketAddr,
        /// Delete the file afterwards.
        #[arg(long)]
        remove: bool,
        #[command(flatten)]
        settings: Box<Settings>,
    },
    /// Fetch and verify a backup that is offered.
    Receive {
        /// File to create.
        file: PathBuf,
        /// Host and port of the sender.
        address: String,
        #[command(flatten)]
        settings: Box<Settings>,
    },
}

pub(crate) async fn run(command: VolumeCommand) -> Result<ExitCode> {
    match command {
        VolumeCommand::Describe { directories, members } => {
            for directory in directories {
                describe(&directory, members).await;
            }
        }
        VolumeCommand::Choose { for_recovery, from } => {
            let lines = io::read_to_string(io::stdin())?;
            print::line(survivors::choose(&lines, from.as_deref(), for_recovery)?);
        }
        VolumeCommand::Judge { host } => {
            let lines = io::read_to_string(io::stdin())?;
            leftovers::judge(&lines, &host).iter().for_each(|it| print::line(it));
        }
        VolumeCommand::Newer { directory, location } => {
            let restore = Box::pin(survivors::better_restore(&directory, &location)).await?;
            restore.iter().for_each(|it| print::line(it));
        }
        VolumeCommand::Reset { directories, restored } => {
            for directory in directories {
                volume::reset(&directory, restored.as_deref())
                    .with_context(|| directory.display().to_string())?;
            }
        }
        VolumeCommand::Fetch { source, file, identity, moment } => {
            let identity = identity.read(&source)?;
            bundle::save(&source, moment, identity, file).await?;
        }
        VolumeCommand::Pack { source, file, moment } => {
            bundle::pack(&source, moment.get(), &file).await?;
        }
        VolumeCommand::Discard { file } => fs::remove_file(file)?,
        VolumeCommand::Check { file } => {
            Input::open(&file).await?.check_key(None)?;
            volume::check_backup(&file)?;
        }
        VolumeCommand::Compare { backup, settings } => {
            let locations = settings.node.locations();
            backup.run(&MANAGER, &locations).await?;
        }
        VolumeCommand::Send { file, address, remove, settings } => {
            let tls = credentials(&settings)?;
            let sent = transfer::send(&file, TcpListener::bind(address).await?, &tls).await;
            let removed = if remove { fs::remove_file(file) } else { Ok(()) };
            sent?;
            removed?;
        }
        VolumeCommand::Receive { file, address, settings } => {
            transfer::receive(&address, file, &credentials(&settings)?).await?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

async fn describe(directory: &Path, with_members: bool) {
    let name = directory.file_name().unwrap_or_default().display();
    let described = if with_members {
        leftovers::describe(directory).await
    } else {
        survivors::describe(directory).await
    };
    match described {
        Ok(Some(found)) => print::line(&format!("{name} {found}")),
        Ok(None) => {}
        Err(error) => print::line(&format!("{name} {error:#}: it is UNUSABLE")),
    }
}

fn credentials(settings: &Settings) -> Result<Tls> {
    Ok(settings.node.tls(MANAGER.program)?)
}
