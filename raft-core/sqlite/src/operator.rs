//! Gives a [`Database`] the operator's layer: discovery, TLS, backups and the operator's commands.
//!
//! It needs the feature `operator`. The types from raft-core-host are described in its guide
//! "Replicate an existing service".

mod json;
mod log;
mod query;
mod sql;

use std::fmt::Display;
use std::io::{Write as _, stderr, stdout};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{ArgMatches, FromArgMatches, Parser, Subcommand};
use raft_core_ops::internal::cli::bounded_duration;
use raft_core_ops::internal::cli::output::warning;
use raft_core_ops::internal::embedded::apart::Apart;
use raft_core_ops::internal::embedded::sql::{self as request, confirmed_index, send, start};
use raft_core_ops::internal::embedded::sql_text::SqlText;
use raft_core_ops::internal::settings::DataDir;
pub use raft_core_ops::{Error, Running, Settings};
use raft_core_ops::{Operator, OperatorCommand};

use crate::database::handle::Database;
use crate::database::service::Service;
use crate::file::File;
use crate::plain::{self, Exported};

const UNCONFIRMED_EXPORT: &str = "no leader has confirmed that this database is current, so the \
    export may lack writes that the cluster has acknowledged. To be sure, export the database of \
    a running member, and name its --data-dir";

/// The operator's commands, as a clap subcommand. They are those of every cluster, such as
/// `status`, `backup` and `log`, and also `query`, `execute`, `import` and `export`. Later releases
/// add more, so give them a subcommand of their own.
#[derive(Debug)]
pub struct Command(Choice);

#[derive(Debug, Subcommand)]
enum Choice {
    #[command(flatten)]
    Cluster(OperatorCommand),
    #[command(flatten)]
    Sql(Apart<Sql>),
}

#[derive(Debug, Subcommand)]
enum Sql {
    /// Run one SELECT, EXPLAIN or PRAGMA at the running node, and print its rows as lines of JSON.
    Query {
        #[command(flatten)]
        sql: SqlText,
        /// Maximum time for the query [default: 4min].
        #[arg(long, value_name = "TIME", value_parser = bounded_duration)]
        timeout: Option<Duration>,
        #[command(flatten)]
        data: DataDir,
    },
    /// Run statements as one transaction, through the running node.
    Execute {
        #[command(flatten)]
        sql: SqlText,
        /// Maximum time to wait for the transaction [default: 30s].
        #[arg(long, value_name = "TIME", value_parser = bounded_duration)]
        timeout: Option<Duration>,
        /// Idempotency key. While the cluster keeps it, a repetition gets the first result.
        #[arg(long, value_parser = NonEmptyStringValueParser::new())]
        key: Option<String>,
        #[command(flatten)]
        data: DataDir,
    },
    /// Turn a plain SQLite database into a backup, which you then restore on one node.
    Import {
        /// The plain database. Stop everything that writes to it first.
        database: PathBuf,
        /// The backup file to create.
        backup: PathBuf,
        /// Number of this program's migrations that the database has had.
        #[arg(long, value_name = "NUMBER")]
        migrations: u32,
        /// Accept that number although the database seems to have had other migrations.
        #[arg(long)]
        trust_number: bool,
    },
    /// Copy the database of a node, which may be running, to a plain SQLite database.
    Export {
        /// The database of the node.
        database: PathBuf,
        /// The plain database to create.
        plain: PathBuf,
        #[command(flatten)]
        data: DataDir,
    },
}

impl Service {
    /// Starts a node on the database at `path`. It forms or joins its cluster in the background,
    /// and calls wait for that. [`Running::node`] is the [`Database`].
    ///
    /// # Errors
    /// If the settings are wrong, before any data is changed, and as
    /// [`Store::start`](crate::Store::start).
    pub async fn start(
        self,
        settings: Settings,
        path: impl AsRef<Path>,
    ) -> Result<Running<Database>, Error> {
        let path = path.as_ref().to_owned();
        // If this fails, so does the start of the node.
        let file = File::new(&path, self.definition).ok();
        let start_node = move |builder| self.start_node(builder, path);
        start(&self.operator(), settings, start_node, |db| Some(sql::runner(db, file?))).await
    }

    /// [Starts](Service::start) a node, runs your server, and stops the node when that has ended.
    /// Let the server end with [`Running::until`]. Prints any failure, and returns the program's
    /// [exit code](Error::exit_code).
    pub async fn serve<E: Display, F: Future<Output = Result<(), E>>>(
        self,
        settings: Settings,
        path: impl AsRef<Path>,
        server: impl FnOnce(Running<Database>) -> F,
    ) -> ExitCode {
        let running = match Box::pin(self.start(settings, path)).await {
            Ok(running) => running,
            Err(error) => return self.fail(&error, error.exit_code()),
        };
        let code = match server(running.clone()).await {
            Ok(()) => ExitCode::SUCCESS,
            Err(error) => self.fail(&error, ExitCode::FAILURE),
        };
        match running.stop().await {
            Ok(()) => code,
            Err(error) => self.fail(&error, error.exit_code()),
        }
    }

    /// Works like [`Parser::parse`], and lets each of the [`Settings`] be a variable too, such as
    /// `NOTES_DATA_DIR`.
    #[must_use]
    pub fn parse<T: Parser>(self) -> T {
        self.operator().parse()
    }

    /// Runs an operator's command, prints its result or failure, and returns the exit code. It may
    /// block, so run it in a process that does no other work.
    pub async fn run(self, Command(choice): Command) -> ExitCode {
        let operator = self.operator();
        let command = match choice {
            Choice::Cluster(command) => return operator.run(command).await,
            Choice::Sql(Apart(command)) => command,
        };
        let outcome = match command {
            Sql::Query { sql, timeout, data } => {
                return send(&operator, &data, sql, request::query(timeout)).await;
            }
            Sql::Execute { sql, timeout, key, data } => {
                return send(&operator, &data, sql, request::write(key, timeout)).await;
            }
            Sql::Import { database, backup, migrations, trust_number } => {
                let imported = match trust_number {
                    true => self.import_trusting_number(database, migrations, &backup),
                    false => self.import(database, migrations, &backup),
                };
                imported.map(|_| {
                    let (backup, command) = (backup.display(), self.command);
                    format!("Wrote {backup}. Load it on one node with `{command} restore`.")
                })
            }
            Sql::Export { database, plain, data } => {
                // This comes first, so that the file has all that the node has confirmed.
                let confirmed = confirmed_index(&operator, &data).await;
                plain::export(self.definition, &database, &plain).map(|exported| {
                    let Exported { migrations, last } = exported;
                    if confirmed.is_none_or(|index| last.index < index) {
                        warning(UNCONFIRMED_EXPORT);
                    }
                    format!(
                        "Wrote {} with the state up to {last}. Its last migration is number \
                         {migrations}.",
                        plain.display()
                    )
                })
            }
        };

        match outcome {
            Ok(text) => {
                // The work is over, so a closed pipe changes nothing.
                let _ = writeln!(stdout(), "{text}");
                ExitCode::SUCCESS
            }
            Err(error) => self.fail(&error, ExitCode::FAILURE),
        }
    }

    /// Prints a failure, and returns its code.
    fn fail(self, error: &impl Display, code: ExitCode) -> ExitCode {
        let _ = writeln!(stderr(), "{}: {error}", self.name);
        code
    }

    fn operator(self) -> Operator {
        let operator = Operator::new(self.name).invoked_as(self.command);
        operator.with_protocol::<log::Listing>().with_trial(move |builder, scratch| async move {
            Ok(self.start_node(builder, scratch.join("db")).await?)
        })
    }
}

impl Subcommand for Command {
    fn augment_subcommands(command: clap::Command) -> clap::Command {
        Choice::augment_subcommands(command)
    }

    fn augment_subcommands_for_update(command: clap::Command) -> clap::Command {
        Choice::augment_subcommands_for_update(command)
    }

    fn has_subcommand(name: &str) -> bool {
        Choice::has_subcommand(name)
    }
}

impl FromArgMatches for Command {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Command, clap::Error> {
        Choice::from_arg_matches(matches).map(Command)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        self.0.update_from_arg_matches(matches)
    }
}
