//! The command line.

mod inspect;
mod token;

use std::ffi::OsString;
use std::io::stderr;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Arg, ArgMatches, FromArgMatches as _, Subcommand};
use raft_core_ops::internal::cli::output;
use raft_core_ops::internal::embedded::commands::{CommonCommand, WITH_SETTINGS};
use raft_core_ops::internal::embedded::listing::LogArgs;
use raft_core_ops::internal::embedded::particulars;
use raft_core_ops::internal::exit::report;
use raft_core_ops::internal::sources::{self, beside};
use tracing::Level;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;

use crate::application::Application;
use crate::cli::inspect::DumpArgs;
use crate::cli::token::TokenCommand;
use crate::server;
use crate::settings::Settings;

const SERVE: &str = "Run a node until SIGTERM or SIGINT";

const DEV: &str = "Run a single node for development, with plain HTTP on loopback and without \
                   tokens. Its data is deleted at the end, unless you give --data-dir";

#[derive(Subcommand)]
enum Command {
    Serve,
    /// Add, list and revoke the tokens of callers.
    #[command(subcommand)]
    Token(TokenCommand),
    #[command(flatten)]
    Common(CommonCommand<Settings>),
    /// Print the applied commands with their replies, as lines of JSON.
    Log(LogArgs),
    /// Print the state, or the rows of the tables, as lines of JSON.
    Dump(DumpArgs),
    /// Print the OpenAPI document of the HTTP API.
    Openapi,
}

pub(crate) fn run(application: &dyn Application, arguments: &[OsString]) -> ExitCode {
    let attempt = || {
        let matches =
            sources::parse(definition(application), application.program().name, arguments)?;
        let runtime = tokio::runtime::Runtime::new()?;
        let ended = runtime.block_on(Box::pin(dispatch(application, &matches)));
        // A thread that hangs on a dead disk must not keep the process alive. The others are
        // joined, because glibc can crash when it detaches a thread that is just ending.
        runtime.shutdown_timeout(Duration::from_secs(1));
        ended
    };
    attempt().unwrap_or_else(|error| report(application.program().name, &error))
}

pub(crate) fn definition(application: &dyn Application) -> clap::Command {
    let name = application.program().name;
    let about = format!("A replicated service. To try it, run `{name} serve --dev`.");
    let codes = "Exit codes: 0 done; 1 failed; 2 wrong usage or settings; 3 not ready; 4 this node \
                 must not be started again; 69 no node answers.";
    let with_own = |serve: clap::Command| {
        let serve = application.add_flags(serve.next_help_heading("Application"));
        let serve = beside::add::<Settings>(serve).about(SERVE).long_about(None);
        serve.mut_args(|flag| {
            if sources::is_ours(&flag) && flag.get_long() == Some("dev") {
                flag.help(DEV)
            } else {
                flag
            }
        })
    };
    let with_scopes = |add: clap::Command| {
        add.mut_arg("allow", |allow| allow.value_parser(application.scopes().to_vec()))
    };
    let mut all = Command::augment_subcommands(clap::Command::new(name))
        .mut_subcommand("token", |token| token.mut_subcommand("add", with_scopes))
        .mut_subcommand("serve", with_own);
    let serve = all.find_subcommand("serve").cloned().unwrap_or_default();
    for name in WITH_SETTINGS {
        all = all.mut_subcommand(name, |command| {
            beside::ignoring_flags_of(&serve, command.mut_args(|flag| make_way(&serve, flag)))
        });
    }
    all.about(about)
        .after_help(codes)
        .version(raft_core::metric::build())
        .subcommand_required(true)
        .arg_required_else_help(true)
}

/// Frees the name of a flag if the application has taken it in `serve`. A command that calls the
/// nodes needs `--server-name` in any case.
fn make_way(serve: &clap::Command, flag: Arg) -> Arg {
    let long = flag.get_long().unwrap_or_default().to_owned();
    let mut own = serve.get_arguments().filter(|it| !sources::is_ours(it));
    let is_taken = own.any(|it| it.get_long() == Some(&long));
    let is_setting =
        || beside::flags_of::<Settings>().iter().any(|it| it.get_id() == flag.get_id());
    if is_taken && is_setting() && long != "server-name" {
        flag.long(format!("host-{long}")).hide(true)
    } else {
        flag
    }
}

async fn dispatch(application: &dyn Application, all: &ArgMatches) -> anyhow::Result<ExitCode> {
    let (program, serve) = (application.program(), all.subcommand_matches("serve"));
    if serve.is_none() {
        let log = tracing_subscriber::fmt().without_time().with_target(false).with_ansi(false);
        // The node of a trial has no leadership to lose.
        let shown = Targets::new()
            .with_default(Level::WARN)
            .with_target("raft_core::node::monitor::blocked_runtime", LevelFilter::OFF);
        let _ = log.with_writer(stderr).log_internal_errors(false).finish().with(shown).try_init();
    }
    match Command::from_arg_matches(all)? {
        Command::Serve => Box::pin(server::serve(application, serve.unwrap_or(all))).await?,
        Command::Token(command) => command.run(application.scopes())?,
        Command::Log(log) => inspect::log(application, log).await?,
        Command::Dump(dump) => inspect::dump(application, dump).await?,
        Command::Common(command) => {
            let of = particulars::of(program, application.backup_content());
            let load = |trial| inspect::load(application, trial);
            return Box::pin(command.run(&of, &load)).await;
        }
        Command::Openapi => output::line(&application.document()),
    }
    Ok(ExitCode::SUCCESS)
}
