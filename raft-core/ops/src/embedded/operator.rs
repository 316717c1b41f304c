//! The embedder's way to start a node, and to run the operator's commands.

use std::ffi::OsString;
use std::fmt;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use anyhow::{Context as _, anyhow, bail};
use clap::{Arg, ArgMatches, Command, FromArgMatches, Parser, Subcommand};
use futures_util::future::BoxFuture;
use raft_core::command::{Handle, Protocol};
use raft_core::error::StartError;
use raft_core::internal::contents::BackupContents;
use raft_core::{Node, NodeBuilder, Position};

use crate::backup::restore::contents::{Content, ReadContent};
use crate::backup::restore::trial::{self, Trial};
use crate::embedded::apart::{self, Apart};
use crate::embedded::commands::{CommonCommand, WITH_SETTINGS};
use crate::embedded::error::Error;
use crate::embedded::flags::ClusterFlags;
use crate::embedded::inspection::{
    Inspector, Lines, RunSql, Subject, lines_of, proposals, write_log,
};
use crate::embedded::launch::{Launch, Started};
use crate::embedded::listing::LogArgs;
use crate::embedded::particulars::{self, content_of};
use crate::embedded::running::Running;
use crate::embedded::settings::Settings;
use crate::embedded::threads::NodeThreads;
use crate::exit::report;
use crate::program::Program;
use crate::sources::beside::{flags_of, ignoring_flags_of};
use crate::sources::file::Defaults;
use crate::sources::variables::warn_of_typos;
use crate::sources::{Sources, is_ours};

const UNTYPED: &str = "this program cannot print its commands, because it does not call \
                       `Operator::with_protocol`";

const NO_TRIAL: &str = "this program cannot load a backup for a trial, because it does not call \
                        `Operator::with_trial`";

type Loading<'a> = BoxFuture<'a, anyhow::Result<Option<Content>>>;

/// Starts the node of a program that has its own `main`, and runs the operator's commands for it.
/// It installs no subscriber, signal handler or HTTP port.
#[derive(Clone)]
#[must_use]
pub struct Operator {
    pub(super) program: Program,
    content: ReadContent,
    load: Option<Arc<dyn Fn(Trial) -> Loading<'static> + Send + Sync>>,
    log_of_node: fn(Node, Option<Position>) -> Lines,
    log_of_backup: fn(BackupContents, Option<Position>) -> Lines,
}

/// The operator's commands, as a clap subcommand: `status`, `doctor`, `member`, `backup`,
/// `restore`, `certs` and others. Later releases add more, so give them a subcommand of their own.
pub struct OperatorCommand(Box<Choice>);

#[derive(Subcommand)]
enum Choice {
    #[command(flatten)]
    Common(CommonCommand<ClusterFlags>),
    /// Print the applied commands, as lines of JSON.
    #[command(mut_arg("backup", |it| it.requires("proposed")))]
    Log(LogArgs),
}

impl Operator {
    /// Takes the name of the program: lower-case letters, digits and dashes. It prefixes the
    /// environment variables and the backups, and the certificates contain it, so do not change it
    /// in a later release.
    pub fn new(name: &'static str) -> Operator {
        Operator {
            program: Program::service(name),
            content: Content::of_any_service,
            load: None,
            log_of_node: |_, _| lines_of(|_| bail!(UNTYPED)),
            log_of_backup: |_, _| lines_of(|_| bail!(UNTYPED)),
        }
    }

    /// Sets the words that precede an operator's command, such as `ledger cluster`, for the advice
    /// in messages. The default is the program's name.
    pub fn invoked_as(mut self, command: &'static str) -> Operator {
        self.program.command = command;
        self
    }

    /// Names the types of the service, so that `log` can print its commands. With a state in memory
    /// or on tables, `backups` and `restore` then also mark a backup that has other types.
    pub fn with_protocol<P: Protocol>(self) -> Operator {
        Operator {
            content: |backup| content_of(backup, P::stored_types()),
            log_of_node: |node, after| {
                lines_of(move |to| write_log(&Handle::<P>::new(node), after, to))
            },
            log_of_backup: proposals::<P>,
            ..self
        }
    }

    /// Lets `backups --try-restore` load a backup. `start` gets the builder of a temporary node and
    /// a temporary directory, and starts your state machine with them. **A store of your own must
    /// be a new one in that directory**, because the backup replaces its content.
    pub fn with_trial<N, F>(
        mut self,
        start: impl Fn(NodeBuilder, PathBuf) -> F + Send + Sync + 'static,
    ) -> Operator
    where
        N: AsRef<Node> + Send + 'static,
        F: Future<Output = Result<N, Box<dyn std::error::Error + Send + Sync>>> + Send + 'static,
    {
        self.load = Some(Arc::new(move |Trial { builder, directory }| {
            let starting = Box::pin(start(builder, directory));
            Box::pin(async move {
                let started = starting.await.map_err(|error| anyhow!(error))?;
                let node = started.as_ref().clone();
                trial::applied(&node).await?;
                let rehearsed = node.internal().rehearse_migrations().await;
                node.halt().await;
                rehearsed.map_err(|why| anyhow!("the backup loads, but {why}"))?;
                Ok(None)
            })
        }));
        self
    }

    /// Starts a node, which then forms or joins its cluster in the background. `start` gets the
    /// configured builder, and starts your state machine with it. It may tune the builder, but must
    /// leave its directory, addresses and gRPC services as they are. That directory already exists,
    /// and has the socket that tells operators of the start.
    ///
    /// The node gets a runtime of its own, and you can call it from any other. Tasks that `start`
    /// itself spawns run there too, so spawn yours outside of it.
    ///
    /// # Errors
    /// If the settings are wrong, before any data is changed, and if `start` fails.
    pub async fn start<N: AsRef<Node>, F: Future<Output = Result<N, StartError>>>(
        &self,
        settings: Settings,
        start: impl FnOnce(NodeBuilder) -> F,
    ) -> Result<Running<N>, Error> {
        self.start_with(settings, start, |_| None).await
    }

    pub(super) async fn start_with<N: AsRef<Node>, F: Future<Output = Result<N, StartError>>>(
        &self,
        settings: Settings,
        start: impl FnOnce(NodeBuilder) -> F,
        run_sql: impl FnOnce(&N) -> Option<RunSql>,
    ) -> Result<Running<N>, Error> {
        let flags = settings.parsed().map_err(Error)?;
        let launch = Launch::new(self.program, &flags).map_err(|wrong| Error(wrong.into()))?;
        let threads =
            NodeThreads::take().context("failed to start the node's threads").map_err(Error)?;

        let starting = launch.start(|builder| async move {
            let own = start(builder).await?;
            let node = own.as_ref().clone();
            Ok(Started {
                inspector: self.inspector(node.clone()),
                run_sql: run_sql(&own),
                node,
                own,
            })
        });
        let (launched, node) = threads.adopt(starting).await.map_err(Error)?;
        Ok(Running::new(node, launched, flags.node.stop_wait(), threads))
    }

    /// Works like [`Parser::parse`], with two additions. Each setting can also be a variable,
    /// such as `LEDGER_DATA_DIR`. And `doctor`, `restore` and `recover` ignore your flags beside
    /// the [`Settings`], so that an operator can copy the whole line of a node.
    #[must_use]
    pub fn parse<T: Parser>(&self) -> T {
        let settings = flags_of::<ClusterFlags>();
        warn_of_typos(self.program.name, self.program.name, &settings);
        let sources = Sources {
            prefix: Some(self.program.name),
            settings: &settings,
            defaults: &Defaults::new(),
        };

        let serve = find_serve(&T::command()).cloned().unwrap_or_default();
        let mut command = complete(T::command(), &serve, &sources, &[]);
        let parsed = T::from_arg_matches(&command.get_matches_mut());
        parsed.unwrap_or_else(|error| error.format(&mut command).exit())
    }

    /// Runs a command, prints its result or failure, and returns the exit code: 0 done; 1 failed;
    /// 2 wrong usage or settings; 3 not ready; 69 no node answers. It may block, so run it in a
    /// process that does no other work.
    pub async fn run(&self, command: OperatorCommand) -> ExitCode {
        let ended = Box::pin(self.dispatch(*command.0)).await;
        ended.unwrap_or_else(|error| report(self.program.name, &error))
    }

    /// Works like [`run`](Operator::run) for a program that builds its settings in code. It parses
    /// arguments such as `["restore", "ledger.backup"]`, whose flags override the settings.
    pub async fn run_with(
        &self,
        settings: &Settings,
        arguments: impl IntoIterator<Item: Into<OsString>>,
    ) -> ExitCode {
        let parse = || {
            let all = apart::alone::<Choice>(self.program.name)
                .bin_name(self.program.command)
                .subcommand_required(true)
                .arg_required_else_help(true);
            let line = arguments.into_iter().map(Into::<OsString>::into);
            let found = settings.as_defaults_of(all)?.try_get_matches_from(line)?;
            anyhow::Ok(OperatorCommand(Box::from_arg_matches(&found)?))
        };
        match parse() {
            Ok(command) => self.run(command).await,
            Err(error) => report(self.program.name, &error),
        }
    }

    async fn dispatch(&self, command: Choice) -> anyhow::Result<ExitCode> {
        match command {
            Choice::Common(command) => {
                let load = |trial| self.load(trial);
                return command.run(&particulars::of(self.program, self.content), &load).await;
            }
            Choice::Log(log) => {
                let left = log.print(self.program, self.content, self.log_of_backup).await?;
                assert!(left.is_none(), "here, --backup requires --proposed");
            }
        }
        Ok(ExitCode::SUCCESS)
    }

    fn load(&self, trial: Trial) -> Loading<'_> {
        Box::pin(async move { self.load.as_ref().context(NO_TRIAL)?(trial).await })
    }

    fn inspector(&self, node: Node) -> Inspector {
        let log_of_node = self.log_of_node;
        Arc::new(move |subject| match subject {
            Subject::Log { after } => log_of_node(node.clone(), after),
            Subject::State { .. } => lines_of(|_| bail!("this program cannot print its state")),
        })
    }
}

/// Finds the application's command that has the settings.
fn find_serve(command: &Command) -> Option<&Command> {
    if command.get_arguments().any(is_ours) {
        return Some(command);
    }
    command.get_subcommands().find_map(find_serve)
}

/// Makes the additions of [`Operator::parse`], and leaves the application's flags as they are.
fn complete(command: Command, serve: &Command, sources: &Sources<'_>, above: &[Arg]) -> Command {
    let globals = above.iter().chain(command.get_arguments()).filter(|it| it.is_global_set());
    let globals = Vec::from_iter(globals.cloned());
    let has_ours = WITH_SETTINGS.iter().all(|name| command.find_subcommand(name).is_some());
    let command = command.mut_args(|flag| if is_ours(&flag) { sources.add_to(flag) } else { flag });

    command.mut_subcommands(|mut below| {
        let is_operators = Choice::has_subcommand(below.get_name()) || apart::is_copy(&below);
        if !has_ours || !is_operators {
            return complete(below, serve, sources, &globals);
        }
        if WITH_SETTINGS.contains(&below.get_name()) {
            below = ignoring_flags_of(serve, below);
        }
        apart::prefer_to(&globals, sources.add_to_all(below))
    })
}

impl Subcommand for OperatorCommand {
    fn augment_subcommands(command: Command) -> Command {
        Apart::<Choice>::augment_subcommands(command)
    }

    fn augment_subcommands_for_update(command: Command) -> Command {
        OperatorCommand::augment_subcommands(command)
    }

    fn has_subcommand(name: &str) -> bool {
        Choice::has_subcommand(name)
    }
}

impl FromArgMatches for OperatorCommand {
    fn from_arg_matches(all: &ArgMatches) -> Result<OperatorCommand, clap::Error> {
        Apart::<Box<Choice>>::from_arg_matches(all).map(|Apart(choice)| OperatorCommand(choice))
    }

    fn update_from_arg_matches(&mut self, all: &ArgMatches) -> Result<(), clap::Error> {
        OperatorCommand::from_arg_matches(all).map(|new| *self = new)
    }
}

impl fmt::Debug for Operator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Operator").field("program", &self.program).finish_non_exhaustive()
    }
}

impl fmt::Debug for OperatorCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OperatorCommand").finish_non_exhaustive()
    }
}
