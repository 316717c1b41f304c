//! `member`: the common commands, `add` for a fixed list of managers, and `can-restart`.

use std::process::ExitCode;

use clap::Subcommand;
use raft_core_ops::admin::departure::obstacle_to_restart;
use raft_core_ops::admin::query::ANSWER_TIMEOUT;
use raft_core_ops::commands::member::{self, ChangeArgs};
use raft_core_ops::commands::readiness_code;
use serde_json::json;
use telegraph_proto::admin::NewMember;
use telegraph_proto::admin::change_request::Change;
use telegraph_service::operator::particulars::MANAGER;
use telegraph_service::operator::query::describe_cluster;

use crate::print;
use crate::settings::args::SocketArgs;
use crate::settings::members::MemberFlag;

#[derive(Debug, Subcommand)]
pub(crate) enum MemberCommand {
    #[command(flatten)]
    Common(member::MemberCommand<SocketArgs>),
    /// Admit a manager of a fixed list (--member). It receives the data, but has no vote until it
    /// is promoted. A manager with a name (--name) needs no such command: start it, and it joins.
    Add {
        /// The new manager.
        #[arg(value_name = "ID=RAFT/REST")]
        manager: MemberFlag,
        #[command(flatten)]
        change: ChangeArgs<SocketArgs>,
    },
    /// Exit with 0 if the quorum can spare these managers, and with 3 if not: all at once if they
    /// are a minority, and otherwise each in turn. One or two voters pass when all are ready.
    CanRestart {
        /// Names or ids of the managers.
        #[arg(value_name = "MEMBER", required = true)]
        members: Vec<String>,
        #[command(flatten)]
        socket: SocketArgs,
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
        MemberCommand::CanRestart { members, socket } => {
            let cluster = describe_cluster(&socket.data_dir()?, ANSWER_TIMEOUT).await?;
            let obstacle = obstacle_to_restart(&cluster, &members);
            let json = json!({ "can_restart": obstacle.is_none(), "obstacle": obstacle });
            let text = obstacle.as_ref().map_or("yes".into(), |why| format!("no: {why}"));
            print::result(socket.json, &json, &text);
            Ok(readiness_code(obstacle.is_none()))
        }
    }
}
