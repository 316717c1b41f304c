//! The smallest program that keeps its own `main`, and has all of the operator's commands. Each
//! start of a node is counted. Try `serve --dev`, and beside it `cluster status` and `cluster log`.

#![expect(clippy::print_stdout, reason = "a program reports to its user")]

use std::process::ExitCode;
use std::time::Duration;

use clap::Parser;
use raft_core::{Context, StateMachine};
use raft_core_host::embedded::{Error, Operator, OperatorCommand, Settings};
use serde::{Deserialize, Serialize};

#[derive(Clone, Default, Serialize, Deserialize)]
struct Tally(u64);

impl StateMachine for Tally {
    type Command = u64;
    type Reply = u64;

    fn apply(&mut self, step: u64, _: &Context) -> u64 {
        self.0 = self.0.saturating_add(step);
        self.0
    }
}

#[derive(Parser)]
enum Cli {
    /// Run a node until Ctrl-C.
    Serve {
        /// Amount that this start adds.
        #[arg(long, default_value_t = 1)]
        step: u64,
        #[command(flatten)]
        cluster: Settings,
    },
    /// Inspect, change, back up and restore the cluster.
    #[command(subcommand)]
    Cluster(OperatorCommand),
}

async fn serve(operator: &Operator, settings: Settings, step: u64) -> Result<ExitCode, Error> {
    let running = operator.start(settings, |node| node.start::<Tally>()).await?;

    let node = running.node().clone();
    tokio::spawn(async move {
        match node.propose(&step, Duration::from_mins(5)).await {
            Ok(total) => println!("the tally is {}", total.value),
            Err(error) => tracing::warn!("this start may not have been counted: {error}"),
        }
    });

    running.until(tokio::signal::ctrl_c()).await;
    running.stop().await?;
    Ok(ExitCode::SUCCESS)
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    tracing_subscriber::fmt().with_writer(std::io::stderr).log_internal_errors(false).init();
    let operator = Operator::new("tally").invoked_as("own_main cluster").with_protocol::<Tally>();
    let operator = operator.with_trial(async |node, _| Ok(node.start::<Tally>().await?));
    match operator.parse() {
        Cli::Cluster(command) => operator.run(command).await,
        Cli::Serve { step, cluster } => {
            serve(&operator, cluster, step).await.unwrap_or_else(|error| {
                tracing::error!("{error}");
                error.exit_code()
            })
        }
    }
}
