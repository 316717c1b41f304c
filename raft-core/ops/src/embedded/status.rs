//! `status` and `health`.

use std::process::ExitCode;

use serde_json::json;
use telegraph_proto::admin::{ClusterStatus, ManagerStatus};

use crate::admin::membership::name;
use crate::admin::observations::HOLD;
use crate::admin::overview::{behind, is_ready, problems, role, voters};
use crate::cli::output::{self, check_line, line, member_as_json, readiness_code, voters_as_json};
use crate::embedded::replica::readiness;
use crate::program::Program;

pub(super) fn print_health(status: &ManagerStatus, only_live: bool, as_json: bool) -> ExitCode {
    let ready = readiness(&status.checks);
    let text = match (&ready, status.observations.iter().find(|it| it.name == HOLD)) {
        (Err(why), _) => why.clone(),
        (Ok(()), Some(hold)) => format!("the node is ready, but {}", hold.detail),
        (Ok(()), None) => "the node is ready".into(),
    };
    output::result(as_json, &json!({"ready": ready.is_ok(), "detail": text}), &text);
    readiness_code(only_live || ready.is_ok())
}

pub(super) fn print_status(program: Program, cluster: &ClusterStatus, as_json: bool) -> ExitCode {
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
            described["observations"] = status.observations.iter().map(check_line).collect();
        }
        rows.push(row);
        members.push(described);
    }
    if as_json {
        let status = json!({
            "ready": is_ready(cluster),
            "cluster_id": hex::encode(&cluster.cluster_id),
            "voters": voters_as_json(cluster),
            "members": members,
            "problems": problems(cluster),
        });
        line(&status.to_string());
    } else {
        output::table(&rows);
        line(&format!("voters: {}", voters(cluster)));
        output::print_observations(program, cluster);
    }
    readiness_code(is_ready(cluster))
}
