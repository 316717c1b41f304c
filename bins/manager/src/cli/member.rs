//! `member` and `transfer`: changes of a cluster's managers and of their leader, made through the
//! socket of a running manager.

use std::process::ExitCode;

use clap::{Args, Subcommand};
use raft_core_ops::cli::output::{change_as_json, print_change, print_members};
use telegraph_proto::admin::change_request::Change;
use telegraph_proto::admin::{ChangeRequest, DescribeClusterRequest, NewMember, Replacement};
use telegraph_service::operator::overview::spare;
use telegraph_service::operator::query::refusal;

use crate::print;
use crate::settings::args::SocketArgs;
use crate::settings::flags::DurationFlag;
use crate::settings::members::MemberFlag;

#[derive(Debug, Subcommand)]
pub(crate) enum MemberCommand {
    /// List the managers of the cluster: votes, names, ids and addresses.
    List {
        #[command(flatten)]
        socket: SocketArgs,
    },
    /// Admit a manager of a fixed list (--member). It receives the data, but has no vote until it
    /// is promoted. A manager with a name (--name) needs no such command: start it, and it joins.
    Add {
        /// The new manager.
        #[arg(value_name = "ID=RAFT/REST")]
        manager: MemberFlag,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// Promote a standby to a voter. Waits until it has kept up for ten seconds.
    Promote {
        /// Name or id of the manager.
        manager: String,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// Remove a manager, alive or not, and give its vote to a standby, in one step.
    Replace {
        /// Name or id of the manager that leaves. It can never return with its present data.
        old: String,
        /// Name or id of the manager that takes its place.
        new: String,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// Remove a manager. It stops. With an empty data directory it may join again.
    Remove {
        /// Name or id of the manager.
        manager: String,
        #[command(flatten)]
        change: ChangeArgs,
    },
}

#[derive(Debug, Args)]
pub(crate) struct TransferArgs {
    /// Name or id of the manager that should lead [default: the one with the most complete log].
    manager: Option<String>,
    #[command(flatten)]
    change: ChangeArgs,
}

#[derive(Debug, Args)]
pub(crate) struct ChangeArgs {
    #[command(flatten)]
    socket: SocketArgs,
    /// Change nothing, but show what the change would mean for the cluster.
    #[arg(long)]
    dry_run: bool,
    /// Maximum time to wait for the change.
    #[arg(long, value_name = "TIME", default_value = "1m")]
    timeout: DurationFlag,
}

/// Runs a command of `member`.
pub(crate) async fn run(command: MemberCommand) -> anyhow::Result<ExitCode> {
    let (change, args, done) = match command {
        MemberCommand::List { socket } => return list(&socket).await,
        MemberCommand::Add { manager: MemberFlag(member), change } => {
            let new = NewMember {
                node_id: member.id,
                address: member.address,
                service_address: member.service_address,
            };
            (Change::Add(new), change, "is admitted, without a vote")
        }
        MemberCommand::Promote { manager, change } => {
            (Change::Promote(manager), change, "has a vote")
        }
        MemberCommand::Replace { old, new, change } => {
            let done = format!("has taken the place of {old}, which is removed");
            return make(Change::Replace(Replacement { old, new }), &change, &done).await;
        }
        MemberCommand::Remove { manager, change } => {
            (Change::Remove(manager), change, "is removed, and can return only without its data")
        }
    };
    make(change, &args, done).await
}

/// Hands leadership over.
pub(crate) async fn transfer(args: TransferArgs) -> anyhow::Result<ExitCode> {
    let to = args.manager.unwrap_or_default();
    make(Change::Transfer(to), &args.change, "leads").await
}

async fn make(change: Change, args: &ChangeArgs, done: &str) -> anyhow::Result<ExitCode> {
    let timeout_ms = u32::try_from(args.timeout.0.as_millis()).unwrap_or(u32::MAX);
    let is_new = matches!(change, Change::Add(_));
    let is_waiting = matches!(change, Change::Promote(_) | Change::Replace(_));
    let is_removal = matches!(change, Change::Remove(_));
    let request =
        ChangeRequest { caller: None, dry_run: args.dry_run, timeout_ms, change: Some(change) };
    let mut manager = args.socket.connect().await?;
    if is_waiting && !args.dry_run && !args.socket.json {
        print::warning("waiting until the manager has kept up with the others for ten seconds");
    }
    let reply = manager.change(request).await.map_err(refusal)?.into_inner();
    let after = reply.after.unwrap_or_default();
    let is_refused = args.dry_run && spare(after).is_none();
    if args.socket.json {
        print::line(&change_as_json(&reply).to_string());
    } else {
        print_change("manager", &reply, args.dry_run, done);
        if is_new {
            let id = reply.member.as_ref().map_or(0, |member| member.node_id);
            let cluster = hex::encode(&reply.cluster_id);
            print::line(&format!(
                "next: start it with --node-id {id} --join-cluster {cluster} and the --member of \
                 all managers, itself included; then `member promote {id}`"
            ));
        }
        let voters_before = reply.before.unwrap_or_default().voters;
        let changes_voters = is_waiting || (is_removal && voters_before != after.voters);
        if changes_voters && !reply.is_unchanged {
            print::line("next: `roster renew`, so that clients count the present voters");
        }
        if is_refused {
            print::line("This would be refused: the remaining voters would have no quorum.");
        }
    }
    Ok(if is_refused { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

async fn list(args: &SocketArgs) -> anyhow::Result<ExitCode> {
    let mut manager = args.connect().await?;
    let cluster = manager.describe_cluster(DescribeClusterRequest {}).await;
    let cluster = cluster.map_err(refusal)?.into_inner();
    print_members("manager", &cluster, args.json);
    Ok(ExitCode::SUCCESS)
}
