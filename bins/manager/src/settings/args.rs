//! Arguments by which commands name a manager: all its settings, or only its socket.

use std::path::PathBuf;

use clap::Args;
use raft_core_ops::commands::particulars::{Destination, NewNode, Target};
use raft_core_ops::program::Program;
use telegraph_proto::admin::admin_service_client::AdminServiceClient;
use tonic::transport::Channel;

use crate::settings::Settings;
use crate::settings::file::{SettingsError, data_dir_in, recipients_in};

#[derive(Debug, Args)]
pub(crate) struct SettingsArgs {
    #[command(flatten)]
    settings: Settings,
    /// TOML file with settings of the same names.
    #[arg(long, env = "TELEGRAPH_CONFIG", value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
}

impl SettingsArgs {
    /// Returns the settings from all sources.
    pub(crate) fn read(&self) -> Result<Settings, SettingsError> {
        self.settings.clone().with_file(self.config.as_deref())
    }
}

#[derive(Debug, Args)]
pub(crate) struct SocketArgs {
    /// Data directory of a running manager of the cluster. Any of them will do.
    #[arg(
        long,
        env = "TELEGRAPH_DATA_DIR",
        value_name = "DIR",
        required_unless_present = "config"
    )]
    data_dir: Option<PathBuf>,
    /// TOML file of `serve` that names the data directory, instead of --data-dir.
    #[arg(long, env = "TELEGRAPH_CONFIG", value_name = "FILE")]
    config: Option<PathBuf>,
    /// Print one JSON object.
    #[arg(long)]
    pub(crate) json: bool,
}

impl SocketArgs {
    pub(crate) fn data_dir(&self) -> Result<PathBuf, SettingsError> {
        let from_file = || data_dir_in(&self.config.clone().unwrap_or_default());
        self.data_dir.clone().map_or_else(from_file, Ok)
    }

    pub(crate) async fn connect(&self) -> anyhow::Result<AdminServiceClient<Channel>> {
        Ok(telegraph_service::admin::connect(&self.data_dir()?).await?)
    }
}

impl Target for SocketArgs {
    fn data_dir(&self) -> anyhow::Result<PathBuf> {
        Ok(SocketArgs::data_dir(self)?)
    }

    fn wants_json(&self) -> bool {
        self.json
    }

    fn recipients(&self) -> anyhow::Result<Vec<String>> {
        let Some(file) = &self.config else { return Ok(Vec::new()) };
        anyhow::ensure!(
            file.exists(),
            "{} is missing, and may have had keys for backups. Give --backup-recipients with a \
             public key, or `none` for a plain backup",
            file.display()
        );
        Ok(recipients_in(file)?)
    }
}

#[derive(Debug, Args)]
pub(crate) struct DestinationArgs {
    #[command(flatten)]
    pub(crate) settings: SettingsArgs,
    /// With a fixed list: number of earlier clusters that were made from the same backup and have
    /// run.
    #[arg(long, value_name = "NUMBER", default_value_t = 0)]
    attempt: u64,
}

impl Destination for DestinationArgs {
    fn read(&self, _: Program) -> anyhow::Result<NewNode> {
        let settings = self.settings.read()?;
        let locations = settings.locations();
        Ok(NewNode { config: settings.configure()?.node, attempt: self.attempt, locations })
    }
}
