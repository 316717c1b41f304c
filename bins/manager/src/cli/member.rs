//! `member`: the common commands, and `add` for a static list of managers.

use std::process::ExitCode;

use clap::Subcommand;
use raft_core_ops::internal::commands::member::{self, ChangeArgs};
use telegraph_proto::admin::NewMember;
use telegraph_proto::admin::change_request::Change;
use telegraph_service::internal::operator::particulars::MANAGER;

use crate::settings::members::MemberFlag;

#[derive(Debug, Subcommand)]
pub(crate) enum MemberCommand {
    #[command(flatten)]
    Common(member::MemberCommand),
    /// Admit a manager of a static list (--member). It receives the data, but has no vote until it
    /// is promoted. A manager with a name (--name) needs no such command: start it, and it joins.
    Add {
        /// The new manager.
        #[arg(value_name = "ID=RAFT/REST")]
        manager: MemberFlag,
        #[command(flatten)]
        change: ChangeArgs,
    },
}

pub(crate) async fn run(command: MemberCommand) -> anyhow::Result<ExitCode> {
    match command {
        MemberCommand::Common(command) => command.run(&MANAGER).await,
        MemberCommand::Add { manager: MemberFlag(member), change } => {
            let new = NewMember {
                node_id: member.id,
                address: member.address,
                service_address: member.service_address,
            };
            change.make(&MANAGER, Change::Add(new)).await
        }
    }
}
