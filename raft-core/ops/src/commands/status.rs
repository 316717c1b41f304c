//! `status` and `health`.

use std::io::{Write as _, stderr};
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use serde_json::{Value, json};
use telegraph_proto::admin::{ClusterStatus, ManagerStatus, Member};
use telegraph_proto::diagnosis::with_causes;
use tokio::time::sleep;

use crate::admin::membership::name;
use crate::admin::observations::HOLD;
use crate::admin::overview::{behind, is_ready, problems, role, voters};
use crate::admin::query::LocalNode;
use crate::cli::duration;
use crate::cli::output::{
    check_line, free_space, line, member_as_json, print_observations, readiness_code, result,
    table, voters_as_json,
};
use crate::clock::unix_ms;
use crate::commands::particulars::Particulars;
use crate::commands::target::Target;
use crate::program::Program;

/// Pause between two looks of `status --watch`.
const WATCH_PAUSE: Duration = Duration::from_secs(2);

const SECONDS_PER_DAY: u64 = 86_400;

/// The columns after that of the name. The last one moves to [`Particulars::applied_column`].
const COLUMNS: [&str; 10] = [
    "ROLE",
    "BEHIND",
    "VERSION",
    "FREE",
    "CLOCK",
    "CERTIFICATE",
    "REST",
    "ROUND TRIP",
    "SYNC",
    "APPLIED",
];

#[derive(Debug, Args)]
#[group(skip)]
pub struct Query {
    #[command(flatten)]
    pub target: Target,
    /// Maximum time to wait for an answer, which takes up to three round trips.
    #[arg(long, value_name = "TIME", default_value = "15s", value_parser = duration)]
    pub timeout: Duration,
}

#[derive(Debug, Args)]
#[group(skip)]
pub struct HealthArgs {
    /// Only check that it runs. Use this for the health check of a container.
    #[arg(long)]
    pub live: bool,
    #[command(flatten)]
    pub query: Query,
}

#[derive(Debug, Args)]
#[group(skip)]
pub struct StatusArgs {
    #[command(flatten)]
    pub query: Query,
    /// Refresh every two seconds, until Ctrl-C.
    #[arg(long)]
    watch: bool,
}

impl Query {
    pub fn node(&self, program: Program) -> LocalNode {
        LocalNode { program, data_dir: self.target.data_dir(), limit: self.timeout }
    }
}

impl HealthArgs {
    pub async fn run(&self, program: Program) -> anyhow::Result<ExitCode> {
        let status = self.query.node(program).status().await?;
        let is_ready = status.checks.iter().all(|check| check.is_met);

        let mut lines = Vec::from_iter(status.checks.iter().map(check_line));
        let hold = status.observations.iter().find(|it| it.name == HOLD);
        lines.extend(hold.map(|it| format!("note: {}", it.detail)));
        let verdict = if is_ready { "ready" } else { "not ready" };
        lines.push(format!("the {} is {verdict}", program.noun));
        Ok(self.report(is_ready, &lines.join("\n")))
    }

    /// Prints the answer of a node, and returns the exit code.
    pub fn report(&self, is_ready: bool, detail: &str) -> ExitCode {
        let as_json = self.query.target.json;
        if as_json || !self.live {
            result(as_json, &json!({ "ready": is_ready, "detail": detail }), detail);
        }
        readiness_code(self.live || is_ready)
    }
}

impl StatusArgs {
    pub async fn run(&self, of: &Particulars) -> anyhow::Result<ExitCode> {
        let node = self.query.node(of.program);
        let look = || async {
            let cluster = node.cluster().await?;
            if self.query.target.json {
                line(&as_json(of, &cluster).to_string());
            } else {
                print(of, &cluster);
            }
            Ok(is_ready(&cluster))
        };
        self.repeat(of.program, look).await
    }

    /// Calls `look` once, or with `--watch` for ever. It prints, and returns whether all is ready.
    pub async fn repeat<F: Future<Output = anyhow::Result<bool>>>(
        &self,
        program: Program,
        look: impl Fn() -> F,
    ) -> anyhow::Result<ExitCode> {
        if !self.watch {
            return look().await.map(readiness_code);
        }
        loop {
            // The node may be restarting, which is a reason to watch.
            if let Err(error) = look().await {
                let _ = writeln!(stderr(), "{}: {}", program.name, with_causes(error.as_ref()));
            }
            sleep(WATCH_PAUSE).await;
            if !self.query.target.json {
                line("");
            }
        }
    }
}

/// Prints a note if there is one voter. That is no fault, because it may be intended.
pub fn note_sole_voter(Program { noun, .. }: Program, voters: u32) {
    if voters == 1 {
        line(&format!(
            "note      no redundancy: only one {noun} votes. Keep backups, or let others join"
        ));
    }
}

/// Returns the name of a member, and its cells in the order of the columns.
pub fn row(cluster: &ClusterStatus, member: &Member) -> Vec<String> {
    let of_status = |show: &dyn Fn(&ManagerStatus) -> String| member.status.as_ref().map(show);
    let in_ms = |time_us: u64| format!("{:.1} ms", time_us as f64 / 1e3);
    let cells = [
        Some(name(member)),
        Some(role(cluster, member).to_owned()),
        of_status(&|status| behind(cluster, status).to_string()),
        of_status(&|status| status.version.clone()),
        of_status(&|status| free_space(status.free_bytes)),
        of_status(&|_| format!("{:+} ms", member.clock_offset_ms)),
        certificate_days(member).map(|days| format!("{days} days")),
        Some(member.service_address.clone()).filter(|address| !address.is_empty()),
        Some(member.round_trip_us).filter(|time| *time > 0).map(in_ms),
        mean_sync_us(member).map(in_ms),
        of_status(&|status| status.applied_index.to_string()),
    ];
    cells.map(|cell| cell.unwrap_or_else(|| "-".into())).into()
}

fn print(of: &Particulars, cluster: &ClusterStatus) {
    let mut head = vec![of.program.noun.to_uppercase()];
    head.extend(COLUMNS.map(String::from));
    let mut rows = vec![head];
    rows.extend(cluster.members.iter().map(|member| row(cluster, member)));
    rows.iter_mut().for_each(|row| row[of.applied_column..].rotate_right(1));
    table(&rows);

    if cluster.cluster_id.is_empty() {
        line("cluster   none yet");
    } else {
        line(&format!("cluster   {}", hex::encode(&cluster.cluster_id)));
    }
    line(&format!("{}{}", of.voters_label, voters(cluster)));
    note_sole_voter(of.program, cluster.quorum.unwrap_or_default().voters);
    (of.status_lines)(cluster).iter().for_each(|text| line(text));
    print_observations(of.program, cluster);
}

fn as_json(of: &Particulars, cluster: &ClusterStatus) -> Value {
    let members = cluster.members.iter().map(|member| describe(cluster, member));
    let mut all = json!({
        "ready": is_ready(cluster),
        "cluster_id": hex::encode(&cluster.cluster_id),
        "voters": voters_as_json(cluster),
        "members": Vec::from_iter(members),
        "problems": problems(cluster),
    });
    (of.status_json)(cluster, &mut all);
    all
}

fn describe(cluster: &ClusterStatus, member: &Member) -> Value {
    let mut value = member_as_json(member);
    value["role"] = role(cluster, member).into();
    let Some(status) = &member.status else {
        value["error"] = member.error.as_str().into();
        return value;
    };

    let observations = Vec::from_iter(status.observations.iter().map(check_line));
    value["applied"] = status.applied_index.into();
    value["behind"] = behind(cluster, status).into();
    value["version"] = status.version.as_str().into();
    value["observations"] = json!(observations);
    value["status"] = json!({
        "version": status.version,
        "term": status.term,
        "committed_index": status.committed_index,
        "applied_index": status.applied_index,
        "free_bytes": status.free_bytes,
        "clock_offset_ms": member.clock_offset_ms,
        "certificate_until_unix_s": status.certificate_until_unix_s,
        "checks": Vec::from_iter(status.checks.iter().map(check_line)),
        "observations": observations,
        "round_trip_us": member.round_trip_us,
        "mean_sync_us": mean_sync_us(member),
    });
    value
}

/// Returns `None` for a node that is away, or runs without TLS.
fn certificate_days(member: &Member) -> Option<u64> {
    let until = member.status.as_ref()?.certificate_until_unix_s;
    (until > 0).then(|| until.saturating_sub(unix_ms() / 1000) / SECONDS_PER_DAY)
}

fn mean_sync_us(member: &Member) -> Option<u64> {
    let syncs = member.status.as_ref()?.syncs?;
    syncs.total_us.checked_div(syncs.count)
}
