//! Commands for a running node, through the socket in its data directory.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use clap::{Args, Subcommand};
use raft_core_ops::admin::membership::name;
use raft_core_ops::admin::observations::HOLD;
use raft_core_ops::admin::overview::{behind, is_ready, problems, role, spare, voters};
use raft_core_ops::admin::socket::channel;
use raft_core_ops::cli::confirmation::confirm;
use raft_core_ops::cli::output::{self, change_as_json, line, member_as_json, quorum_as_json};
use raft_core_ops::program::Program;
use serde_json::json;
use telegraph_proto::admin::admin_service_client::AdminServiceClient;
use telegraph_proto::admin::change_request::Change;
use telegraph_proto::admin::clock_service_client::ClockServiceClient;
use telegraph_proto::admin::{
    AcceptClockRequest, ChangeRequest, ClusterStatus, DescribeClusterRequest,
    DescribeManagerRequest, Replacement,
};
use tonic::transport::Channel;
use tonic::{Response, Status};

use crate::replica::readiness;
use crate::settings::{DataDir, duration};

/// Exit code if the node answers, but cannot serve callers.
const NOT_READY: u8 = 3;

/// Time in which a node answers, beyond that for a change.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Subcommand)]
pub(super) enum ClusterCommand {
    /// Show all nodes, their roles and their problems.
    Status(Target),
    /// Check whether this node is ready for callers.
    Health {
        /// Only check that it runs. Use this for the health check of a container.
        #[arg(long)]
        live: bool,
        #[command(flatten)]
        target: Target,
    },
    /// List and change the members. To add a node, just start it.
    #[command(subcommand)]
    Member(MemberCommand),
    /// Hand leadership to another voter.
    Transfer {
        /// Name or id of the new leader [default: the voter with the most complete log].
        node: Option<String>,
        #[command(flatten)]
        how: How,
    },
    /// Move log time forward to the clocks. All that would have expired meanwhile expires at once.
    AcceptClock {
        /// Do not ask at a terminal.
        #[arg(long)]
        yes: bool,
        #[command(flatten)]
        target: Target,
    },
}

#[derive(Subcommand)]
pub(super) enum MemberCommand {
    /// List the members with their votes, ids and addresses.
    List(Target),
    /// Give a vote to a standby, once it has kept up for ten seconds.
    Promote {
        /// Name or id of the standby.
        node: String,
        #[command(flatten)]
        how: How,
    },
    /// Remove a node and give its vote to a standby, in one step.
    Replace {
        /// Name or id of the node that leaves.
        old: String,
        /// Name or id of the standby.
        new: String,
        #[command(flatten)]
        how: How,
    },
    /// Remove a node. It can return only with an empty data directory.
    Remove {
        /// Name or id of the node.
        node: String,
        #[command(flatten)]
        how: How,
    },
}

#[derive(Args)]
pub(super) struct Target {
    #[command(flatten)]
    data: DataDir,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Args)]
pub(super) struct How {
    #[command(flatten)]
    target: Target,
    /// Change nothing, but show what the change would mean for the quorum.
    #[arg(long)]
    dry_run: bool,
    /// Maximum time to wait for the change.
    #[arg(long, value_name = "TIME", default_value = "1m", value_parser = duration)]
    timeout: Duration,
}

impl ClusterCommand {
    pub(super) async fn run(self, program: Program) -> anyhow::Result<ExitCode> {
        let replaced;
        let (change, how, done) = match self {
            Self::Status(target) => {
                return Ok(print_status(&target.cluster(program).await?, target.json));
            }
            Self::Health { live, target } => return target.health(program, live).await,
            Self::AcceptClock { yes, target } => return target.accept_clock(program, yes).await,
            Self::Member(MemberCommand::List(target)) => {
                output::print_members(program.noun, &target.cluster(program).await?, target.json);
                return Ok(ExitCode::SUCCESS);
            }
            Self::Member(MemberCommand::Promote { node, how }) => {
                (Change::Promote(node), how, "has a vote")
            }
            Self::Member(MemberCommand::Replace { old, new, how }) => {
                replaced = format!("has replaced {old}, which is removed");
                (Change::Replace(Replacement { old, new }), how, replaced.as_str())
            }
            Self::Member(MemberCommand::Remove { node, how }) => {
                (Change::Remove(node), how, "is removed")
            }
            Self::Transfer { node, how } => {
                (Change::Transfer(node.unwrap_or_default()), how, "is the leader")
            }
        };
        let How { target, dry_run, timeout } = how;
        let timeout_ms = u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX);
        let request = ChangeRequest { caller: None, dry_run, timeout_ms, change: Some(change) };
        let change = async |to| AdminServiceClient::new(to).change(request).await;
        let reply = target.call(program, timeout, change).await?;
        match target.json {
            true => line(&change_as_json(&reply).to_string()),
            false => output::print_change(program.noun, &reply, dry_run, done),
        }
        let keeps_quorum = spare(reply.after.unwrap_or_default()).is_some();
        ensure!(
            keeps_quorum || !dry_run,
            "the membership change failed its dry run: this would be refused, because it leaves \
             no quorum; start or add voters first"
        );
        Ok(ExitCode::SUCCESS)
    }
}

impl Target {
    async fn call<T>(
        &self,
        program: Program,
        takes: Duration,
        call: impl AsyncFnOnce(Channel) -> Result<Response<T>, Status>,
    ) -> anyhow::Result<T> {
        let calling =
            async { Ok(call(channel(&self.data.path(), program).await?).await?.into_inner()) };
        tokio::time::timeout(takes + ANSWER_TIMEOUT, calling)
            .await
            .context("the node does not answer (check its log)")?
    }

    async fn cluster(&self, program: Program) -> anyhow::Result<ClusterStatus> {
        let ask = async |to| {
            AdminServiceClient::new(to).describe_cluster(DescribeClusterRequest {}).await
        };
        self.call(program, Duration::ZERO, ask).await
    }

    async fn accept_clock(&self, program: Program, is_confirmed: bool) -> anyhow::Result<ExitCode> {
        if !is_confirmed {
            confirm(
                "This moves log time forward to the clocks. All leases, timers and idempotency \
                 keys that would have expired meanwhile expire at once. It cannot be undone.",
            )?;
        }
        let accept =
            async |to| ClockServiceClient::new(to).accept_clock(AcceptClockRequest {}).await;
        self.call(program, Duration::ZERO, accept).await?;
        let text = "Log time has moved to the clocks of a majority of the nodes.";
        output::result(self.json, &json!({ "accepted": true }), text);
        Ok(ExitCode::SUCCESS)
    }

    async fn health(&self, program: Program, only_live: bool) -> anyhow::Result<ExitCode> {
        let request = DescribeManagerRequest { caller: None };
        let ask = async |to| AdminServiceClient::new(to).describe_manager(request).await;
        let status = self.call(program, Duration::ZERO, ask).await?;
        let ready = readiness(&status.checks);
        let text = match (&ready, status.observations.iter().find(|it| it.name == HOLD)) {
            (Err(why), _) => why.clone(),
            (Ok(()), Some(hold)) => format!("the node is ready, but {}", hold.detail),
            (Ok(()), None) => "the node is ready".into(),
        };
        output::result(self.json, &json!({"ready": ready.is_ok(), "detail": text}), &text);
        Ok(if only_live || ready.is_ok() { ExitCode::SUCCESS } else { NOT_READY.into() })
    }
}

fn print_status(cluster: &ClusterStatus, as_json: bool) -> ExitCode {
    let mut rows =
        vec![["NODE", "ROLE", "APPLIED", "BEHIND", "VERSION"].map(String::from).to_vec()];
    let mut members = Vec::new();
    for member in &cluster.members {
        let mut row = vec![name(member), role(cluster, member).into()];
        let mut described = member_as_json(member);
        described["role"] = role(cluster, member).into();
        if let Some(status) = &member.status {
            let (applied, behind) = (status.applied_index, behind(cluster, status));
            row.extend([applied.to_string(), behind.to_string(), status.version.clone()]);
            (described["applied"], described["behind"]) = (applied.into(), behind.into());
            described["version"] = status.version.clone().into();
        }
        rows.push(row);
        members.push(described);
    }
    if as_json {
        let status = json!({
            "ready": is_ready(cluster),
            "cluster_id": hex::encode(&cluster.cluster_id),
            "voters": quorum_as_json(cluster.quorum.unwrap_or_default()),
            "members": members,
            "problems": problems(cluster),
        });
        line(&status.to_string());
    } else {
        output::table(&rows);
        line(&format!("voters: {}", voters(cluster)));
        problems(cluster).iter().for_each(|problem| line(problem));
    }
    if is_ready(cluster) { ExitCode::SUCCESS } else { NOT_READY.into() }
}
