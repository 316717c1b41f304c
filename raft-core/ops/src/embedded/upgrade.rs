//! `upgrade`: the steps that turn on what an older raft-core could not apply.

use clap::Subcommand;
use serde_json::json;
use telegraph_proto::admin::FinishUpgradeRequest;
use telegraph_proto::admin::upgrade_service_client::UpgradeServiceClient;

use crate::cli::confirmation::Confirmation;
use crate::cli::output::result;
use crate::commands::target::Target;
use crate::embedded::admin::SORT_TIMEOUT;
use crate::program::Program;

#[derive(Subcommand)]
pub enum UpgradeCommand {
    /// Switch the tables to strict mode, in which keys sort by their `Ord`. All nodes must run.
    /// Nothing changes if the rows do not suit it. The leader tries that once for each build.
    Strict {
        #[command(flatten)]
        confirmation: Confirmation,
        #[command(flatten)]
        target: Target,
    },
}

impl UpgradeCommand {
    pub(super) async fn run(self, program: Program) -> anyhow::Result<()> {
        let Self::Strict { confirmation, target } = self;
        confirmation.ask("Writes wait while the tables are sorted. This cannot be undone.")?;

        let node = target.node(program, SORT_TIMEOUT);
        let request = FinishUpgradeRequest {};
        node.call(async |to| UpgradeServiceClient::new(to).enable_strict_mode(request).await)
            .await?;
        result(target.json, &json!({ "strict": true }), "The tables are in strict mode.");
        Ok(())
    }
}
