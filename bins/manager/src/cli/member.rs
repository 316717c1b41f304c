//! `member` and `transfer`: changes of a cluster's managers and of their leader, made through the
//! socket of a running manager.

use std::process::ExitCode;

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use telegraph_proto::admin::change_request::Change;
use telegraph_proto::admin::{
    ChangeReply, ChangeRequest, DescribeClusterRequest, Member, NewMember, Quorum, Replacement,
};
use telegraph_service::admin::name;
use telegraph_service::operator::overview::{in_words, spare};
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
    /// Give a vote to a manager that only stands by. Waits until it has kept up for ten seconds.
    Promote {
        /// Name or id of the manager.
        manager: String,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// Remove a manager, alive or not, and give its vote to one that stands by, in one step.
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
            let done = "has taken the place of the other, which is removed";
            (Change::Replace(Replacement { old, new }), change, done)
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
        print::warning("waiting until it has kept up with the others for ten seconds");
    }
    let reply = manager.change(request).await.map_err(refusal)?.into_inner();
    let after = reply.after.unwrap_or_default();
    let is_refused = args.dry_run && spare(after).is_none();
    if args.socket.json {
        print::line(&as_json(&reply).to_string());
    } else {
        print_reply(&reply, args.dry_run, done);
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
            print::line("This would be refused: the voters left could not decide anything.");
        }
    }
    Ok(if is_refused { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

fn print_reply(reply: &ChangeReply, is_dry_run: bool, done: &str) {
    let name = reply.member.as_ref().map(name).unwrap_or_default();
    let name = if name == "0" { "another manager".to_owned() } else { name };
    let (before, after) = (reply.before.unwrap_or_default(), reply.after.unwrap_or_default());
    print::line(&match is_dry_run {
        true => format!("afterwards  {name} {done}"),
        false => format!("{name} {done}"),
    });
    if before == after {
        print::line(&format!("voters      {}", in_words(after)));
    } else {
        print::line(&format!("voters      before: {}", in_words(before)));
        print::line(&format!("            after: {}", in_words(after)));
    }
    if is_dry_run {
        print::line("Nothing was changed.");
    }
}

async fn list(args: &SocketArgs) -> anyhow::Result<ExitCode> {
    let mut manager = args.connect().await?;
    let cluster = manager.describe_cluster(DescribeClusterRequest {}).await;
    let cluster = cluster.map_err(refusal)?.into_inner();
    if args.json {
        let members: Vec<Value> = cluster.members.iter().map(member_as_json).collect();
        print::line(&json!({ "members": members }).to_string());
        return Ok(ExitCode::SUCCESS);
    }
    let mut rows = vec![["MANAGER", "VOTE", "ID", "RAFT", "REST"].map(String::from).to_vec()];
    rows.extend(cluster.members.iter().map(|member| {
        let vote = if member.is_voter { "yes" } else { "no" };
        let (address, service) = (member.address.clone(), member.service_address.clone());
        vec![name(member), vote.to_owned(), member.node_id.to_string(), address, service]
    }));
    print::table(&rows);
    print::line(&format!("voters: {}", in_words(cluster.quorum.unwrap_or_default())));
    Ok(ExitCode::SUCCESS)
}

pub(crate) fn quorum_as_json(quorum: Quorum) -> Value {
    json!({ "voters": quorum.voters, "answering": quorum.answering, "spare": spare(quorum) })
}

pub(crate) fn member_as_json(member: &Member) -> Value {
    json!({
        "node_id": member.node_id,
        "name": member.name,
        "address": member.address,
        "service_address": member.service_address,
        "votes": member.is_voter,
    })
}

fn as_json(reply: &ChangeReply) -> Value {
    json!({
        "changed": !reply.is_unchanged,
        "member": reply.member.as_ref().map(member_as_json),
        "before": quorum_as_json(reply.before.unwrap_or_default()),
        "after": quorum_as_json(reply.after.unwrap_or_default()),
        "cluster_id": hex::encode(&reply.cluster_id),
    })
}
