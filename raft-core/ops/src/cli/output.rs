//! Results of commands, on standard output. A reader that goes away (`| head`) is not an error.

use std::io::{self, Write as _};
use std::process::ExitCode;

use serde_json::{Value, json};
use telegraph_proto::admin::{ChangeReply, Check, ClusterStatus, Member, Quorum};

use crate::admin::membership::name;
use crate::admin::overview::{
    in_words, own_status, problems, spare, spare_voters, voters, without_quorum,
};
use crate::program::Program;

/// Prints a line of data.
pub fn line(text: &str) {
    let _ = writeln!(io::stdout().lock(), "{text}");
}

/// Prints something to note beside a result, on standard error.
pub fn warning(text: &str) {
    let _ = writeln!(io::stderr().lock(), "warning: {text}");
}

/// Prints a result for scripts or for people.
pub fn result(as_json: bool, json: &Value, text: &str) {
    if as_json { line(&json.to_string()) } else { line(text) }
}

/// Returns the exit code of `status` and `health` once the node has answered.
pub fn readiness_code(is_ready: bool) -> ExitCode {
    ExitCode::from(if is_ready { 0 } else { 3 })
}

/// Formats the free space of a disk.
pub(crate) fn free_space(bytes: u64) -> String {
    match bytes {
        ..1_000_000_000 => format!("{} MiB", bytes >> 20),
        _ => format!("{:.1} GB", bytes as f64 / 1e9),
    }
}

/// Prints rows in columns.
pub fn table(rows: &[Vec<String>]) {
    let width =
        |column: usize| rows.iter().filter_map(|row| row.get(column)).map(String::len).max();
    for row in rows {
        let cells = row.iter().enumerate();
        let cells = cells.map(|(column, cell)| format!("{cell:0$}", width(column).unwrap_or(0)));
        line(cells.collect::<Vec<_>>().join("  ").trim_end());
    }
}

/// Prints the effect of a change. `done` completes a sentence about the member.
pub(crate) fn print_change(noun: &str, reply: &ChangeReply, is_dry_run: bool, done: &str) {
    let name = reply.member.as_ref().map(name).unwrap_or_default();
    let name = if name == "0" { format!("another {noun}") } else { name };
    let (before, after) = (reply.before.unwrap_or_default(), reply.after.unwrap_or_default());
    line(&match is_dry_run {
        true => format!("afterwards  {name} {done}"),
        false => format!("{name} {done}"),
    });
    if before == after {
        line(&format!("voters      {}", in_words(after)));
    } else {
        line(&format!("voters      before: {}", in_words(before)));
        line(&format!("            after: {}", in_words(after)));
    }
    if is_dry_run {
        line("Nothing was changed.");
    }
}

/// Prints the members with their votes and addresses.
pub(crate) fn print_members(noun: &str, cluster: &ClusterStatus, as_json: bool) {
    if as_json {
        let members: Vec<Value> = cluster.members.iter().map(member_as_json).collect();
        line(&json!({ "members": members }).to_string());
        return;
    }
    let mut rows =
        vec![[&noun.to_uppercase(), "VOTE", "ID", "RAFT", "REST"].map(String::from).to_vec()];
    rows.extend(cluster.members.iter().map(|member| {
        let vote = if member.is_voter { "yes" } else { "no" };
        let (address, service) = (member.address.clone(), member.service_address.clone());
        vec![name(member), vote.to_owned(), member.node_id.to_string(), address, service]
    }));
    table(&rows);
    line(&format!("voters: {}", voters(cluster)));
}

/// Prints what the node that was asked has found in order, and the problems of all nodes.
pub(crate) fn print_observations(program: Program, cluster: &ClusterStatus) {
    let observed = own_status(cluster).into_iter().flat_map(|status| &status.observations);
    for fine in observed.filter(|it| it.is_met) {
        line(&format!("{:9} {}", fine.name, fine.detail));
    }
    problems(cluster).iter().for_each(|problem| line(problem));
    without_quorum(program, cluster).iter().for_each(|advice| line(advice));
}

pub fn check_line(check: &Check) -> String {
    format!("[{}]{} {}", if check.is_met { '+' } else { '-' }, check.name, check.detail)
}

pub(crate) fn voters_as_json(cluster: &ClusterStatus) -> Value {
    let mut json = quorum_as_json(cluster.quorum.unwrap_or_default());
    json["spare"] = json!(spare_voters(cluster));
    json
}

fn quorum_as_json(quorum: Quorum) -> Value {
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

pub(crate) fn change_as_json(reply: &ChangeReply) -> Value {
    json!({
        "changed": !reply.is_unchanged,
        "member": reply.member.as_ref().map(member_as_json),
        "before": quorum_as_json(reply.before.unwrap_or_default()),
        "after": quorum_as_json(reply.after.unwrap_or_default()),
        "cluster_id": hex::encode(&reply.cluster_id),
    })
}
