//! The arguments of a command that creates or examines a manager.

use clap::Args;
use raft_core_ops::internal::commands::particulars::{Destination, NewNode};
use raft_core_ops::internal::program::Program;

use crate::settings::Settings;

#[derive(Debug, Args)]
pub(crate) struct DestinationArgs {
    #[command(flatten)]
    pub(crate) settings: Settings,
    /// With a static list: number of earlier clusters that were made from the same backup and have
    /// run.
    #[arg(long, value_name = "NUMBER", default_value_t = 0)]
    attempt: u64,
}

impl Destination for DestinationArgs {
    fn read(&self, _: Program) -> anyhow::Result<NewNode> {
        let config = self.settings.configure()?.node;
        Ok(NewNode { config, attempt: self.attempt, locations: self.settings.node.locations() })
    }
}
