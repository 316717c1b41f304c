//! `doctor`: looks for what goes wrong in practice, and says what to do about it.

pub mod finding;
mod log;
mod machine;
pub mod network;
pub mod running;
mod system;

use std::net::SocketAddr;
use std::process::ExitCode;

use clap::Args;
use raft_core::Config;
use serde_json::json;

use crate::cli::output::{line, result};
use crate::doctor::finding::Finding::{self, Doubtful, Fine, Wrong};
use crate::doctor::running::State;
use crate::program::Program;

/// Checks a node with these settings, running or not. Its data takes `data_memory` bytes of memory,
/// as far as that is known. Returns the name of each check with its finding.
pub async fn examine(
    program: Program,
    node: &Config,
    rest_listen: Option<SocketAddr>,
    state: &State,
    data_memory: u64,
) -> Vec<(String, Finding)> {
    let mut findings: Vec<(&str, Finding)> = machine::examine(program, node, data_memory);
    if matches!(state, State::Stopped) {
        findings.extend(log::examine(&node.data_dir).map(|it| ("log", it)));
    }
    if let Some(address) = rest_listen {
        findings.push(("port (REST)", network::tcp_port(program, address, state)));
    }
    // A node for development is alone, and its address is only a placeholder.
    if !node.allow_plaintext {
        findings.push(("port (Raft)", network::tcp_port(program, node.listen, state)));
        let others = network::names(program, node, state).await;
        findings.extend(others.into_iter().map(|it| ("others", it)));
    }
    findings.extend(state.findings(program));
    findings.into_iter().map(|(check, finding)| (check.to_owned(), finding)).collect()
}

/// The flags that say how the findings are printed.
#[derive(Clone, Copy, Debug, Args)]
#[group(skip)]
pub struct Report {
    /// Print one JSON object per check.
    #[arg(long)]
    json: bool,
    /// Also print the checks that are fine.
    #[arg(id = "action:all", long = "all")]
    all: bool,
}

impl Report {
    /// Prints the findings, and returns a failure if one is wrong.
    pub fn print(self, findings: &[(String, Finding)]) -> ExitCode {
        let mut omitted = 0;
        for (check, finding) in findings {
            let (state, detail) = match finding {
                Fine(_) if !self.all && !self.json => {
                    omitted += 1;
                    continue;
                }
                Fine(detail) => ("ok", detail),
                Doubtful(detail) => ("look", detail),
                Wrong(detail) => ("WRONG", detail),
            };
            let json = json!({ "check": check, "state": state, "detail": detail });
            result(self.json, &json, &format!("{state:5}  {check:11}  {detail}"));
        }
        if omitted > 0 {
            line(&format!("ok     {omitted} of {} checks; --all shows them", findings.len()));
        }

        let is_wrong = findings.iter().any(|(_, finding)| matches!(finding, Wrong(_)));
        if is_wrong { ExitCode::FAILURE } else { ExitCode::SUCCESS }
    }
}
