//! `member` and `transfer`: changes of the members and of their leader.

use std::io::{Write as _, stderr};
use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, Subcommand};
use serde_json::json;
use telegraph_proto::admin::admin_service_client::AdminServiceClient;
use telegraph_proto::admin::change_request::Change;
use telegraph_proto::admin::{ChangeReply, ChangeRequest, Replacement};

use crate::admin::departure::ask_for_restart;
use crate::admin::overview::spare;
use crate::cli::duration;
use crate::cli::output::{
    change_as_json, line, print_change, print_members, readiness_code, result,
};
use crate::commands::particulars::Particulars;
use crate::commands::target::Target;

#[derive(Debug, Subcommand)]
pub enum MemberCommand {
    /// List the members with their votes, names, ids and addresses.
    List(Target),
    /// Give a vote to a standby, once it has kept up for ten seconds.
    Promote {
        /// Name or id of the standby.
        member: String,
        #[command(flatten)]
        how: ChangeArgs,
    },
    /// Remove a member, alive or not, and give its vote to a standby, in one step.
    Replace {
        /// Name or id of the member that leaves. It can never return with its present data.
        old: String,
        /// Name or id of the standby.
        new: String,
        #[command(flatten)]
        how: ChangeArgs,
    },
    /// Remove a member. It stops, and can return only with an empty data directory.
    Remove {
        /// Name or id of the member.
        member: String,
        #[command(flatten)]
        how: ChangeArgs,
    },
    /// Exit with 0 if the quorum can spare these members, and with 3 if not: all at once if they
    /// are a minority, and otherwise each in turn. One or two voters pass when all are ready.
    CanRestart {
        /// Names or ids of the members.
        #[arg(value_name = "MEMBER", required = true)]
        members: Vec<String>,
        #[command(flatten)]
        target: Target,
    },
}

#[derive(Debug, Args)]
pub struct ChangeArgs {
    #[command(flatten)]
    target: Target,
    /// Change nothing, but show what the change would mean for the quorum.
    #[arg(long)]
    dry_run: bool,
    /// Maximum time to wait for the change.
    #[arg(long, value_name = "TIME", default_value = "1m", value_parser = duration)]
    timeout: Duration,
}

impl MemberCommand {
    pub async fn run(self, of: &Particulars) -> anyhow::Result<ExitCode> {
        match self {
            Self::List(target) => {
                let cluster = target.node(of.program, Duration::ZERO).cluster().await?;
                print_members(of.program.noun, &cluster, target.json);
                Ok(ExitCode::SUCCESS)
            }
            Self::Promote { member, how } => how.make(of, Change::Promote(member)).await,
            Self::Replace { old, new, how, .. } => {
                how.make(of, Change::Replace(Replacement { old, new })).await
            }
            Self::Remove { member, how, .. } => how.make(of, Change::Remove(member)).await,
            Self::CanRestart { members, target } => {
                let node = target.node(of.program, Duration::ZERO);
                let obstacle = ask_for_restart(&node, &members).await?;
                let json = json!({ "can_restart": obstacle.is_none(), "obstacle": obstacle });
                let text = obstacle.as_ref().map_or("yes".into(), |why| format!("no: {why}"));
                result(target.json, &json, &text);
                Ok(readiness_code(obstacle.is_none()))
            }
        }
    }
}

impl ChangeArgs {
    /// Makes a change, or only tries it, and prints its effect.
    pub async fn make(&self, of: &Particulars, change: Change) -> anyhow::Result<ExitCode> {
        let &Self { ref target, dry_run, timeout } = self;
        let timeout_ms = u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX);
        let request =
            ChangeRequest { caller: None, dry_run, timeout_ms, change: Some(change.clone()) };
        let send = async |to| {
            if gives_vote(&change) && !dry_run && !target.json {
                let _ = writeln!(stderr(), "waiting until the standby has kept up for ten seconds");
            }
            AdminServiceClient::new(to).change(request).await
        };
        let reply = target.node(of.program, timeout).call(send).await?;
        if target.json {
            line(&change_as_json(&reply).to_string());
        } else {
            print_change(of.program.noun, &reply, dry_run, &outcome(&change));
            if let Some(step) = next_step(of, &change, &reply) {
                line(&format!("next: {step}"));
            }
        }
        anyhow::ensure!(
            !dry_run || spare(reply.after.unwrap_or_default()).is_some(),
            "This would be refused: the remaining voters would have no quorum. Start or add voters \
             first"
        );
        Ok(ExitCode::SUCCESS)
    }
}

fn gives_vote(change: &Change) -> bool {
    matches!(change, Change::Promote(_) | Change::Replace(_))
}

/// Completes a sentence about the member that was changed.
fn outcome(change: &Change) -> String {
    match change {
        Change::Add(_) => "is admitted, without a vote".into(),
        Change::Promote(_) | Change::PassVote(_) => "has a vote".into(),
        Change::Replace(it) => format!("has taken the place of {}, which is removed", it.old),
        Change::Remove(_) => "is removed, and can return only without its data".into(),
        Change::Transfer(_) => "leads".into(),
    }
}

fn next_step(of: &Particulars, change: &Change, reply: &ChangeReply) -> Option<String> {
    if let Change::Add(new) = change {
        let id = new.node_id;
        return Some(format!(
            "start it with --node-id {id} --join-cluster {} and the --member of all {}s, itself \
             included; then `member promote {id}`",
            hex::encode(&reply.cluster_id),
            of.program.noun
        ));
    }
    let [before, after] = [reply.before, reply.after].map(|it| it.unwrap_or_default().voters);
    let has_new_voters = !reply.is_unchanged && (gives_vote(change) || before != after);
    of.after_new_voters.filter(|_| has_new_voters).map(String::from)
}
