//! The `telegraph` program, from its arguments to its exit code.

mod access;
mod browsers;
mod faces;
mod history_printer;
mod passwords;
mod secrets;
mod settings;
mod telemetry;
mod transfer_printer;

use std::io::{self, IsTerminal, Read as _};
use std::path::Path;
use std::process::ExitCode;

use clap::{CommandFactory, ValueEnum};
use futures_util::future::LocalBoxFuture;
use peer_messaging::{MAX_TEXT_BYTES, MessageId};
use telegraph_interface::commands::Request;
use telegraph_interface::commands::account::{DeleteAccount, Revoke, RevokeOthers, Sessions};
use telegraph_interface::commands::arguments::TargetStage;
use telegraph_interface::commands::files::{FileCommand, Files};
use telegraph_interface::commands::history::{HistoryPage, Read, Search};
use telegraph_interface::commands::messages::Outgoing;
use telegraph_interface::commands::status::Subscribe;
use telegraph_interface::commands::storage::{Backup, Export, ExportFormat, Import};
use telegraph_interface::config;
use telegraph_interface::opening::executor::{Executor, Warnings};
use telegraph_interface::opening::{open_profile, password};
use telegraph_interface::output;
use telegraph_interface::output::stdout;
use telegraph_interface::response::command_error::CommandError;
use telegraph_interface::socket::control;
use telegraph_interface::text::ending::taken_back;
use telegraph_interface::text::help;
use telegraph_interface::text::language::{Language, Phrase, phrase, t};
use telegraph_interface::text::time::utc_note;
use telegraph_proto::rest::Secret;
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::exit_code;
use telegraph_sdk::internal::profile::Profile;
use telegraph_sdk::options::Options;

use crate::cli::remote::PREVIEW_ARGUMENT;
use crate::cli::safekeeping::{Deletion, Safekeeping};
use crate::cli::staying::{OnlineSettings, RunSettings};
use crate::cli::{Arguments, Command, Global, ReadArguments, SendArguments, SessionsAction};
use crate::program::history_printer::HistoryPrinter;
use crate::program::secrets::secret;
use crate::program::settings::{choose_proxy, describe_settings, options};
use crate::prompt;

/// Parses the command line, runs the command and prints the result. Wrong usage ends the process
/// with code 2.
pub async fn run() -> ExitCode {
    run_as(env!("CARGO_PKG_VERSION")).await
}

/// Works like [`run`], and answers `--version` with `version`.
pub fn run_as(version: &'static str) -> LocalBoxFuture<'static, ExitCode> {
    Box::pin(dispatch_and_report(version))
}

async fn dispatch_and_report(version: &'static str) -> ExitCode {
    match Box::pin(dispatch(version)).await {
        Ok(code) => ExitCode::from(code),
        Err(error) => {
            if config::wants_json(&std::env::args_os().collect::<Vec<_>>()) {
                let problem = serde_json::json!({
                    "kind": "error",
                    "exit_code": error.exit_code,
                    "message": error.message,
                    "code": error.phrase.code,
                    "arguments": error.phrase.arguments,
                });
                // If printing fails, the exit code still reports the error.
                let _ = stdout::write_line(&problem.to_string());
            }
            output::note(&format!("telegraph: {error}"));
            ExitCode::from(error.exit_code)
        }
    }
}

async fn dispatch(version: &'static str) -> Result<u8, CommandError> {
    if std::env::args_os().skip(1).eq([PREVIEW_ARGUMENT]) {
        return telegraph_page::write_preview().await.map(|()| 0);
    }
    let (Arguments { global, command }, settings) = Arguments::read(version)?;
    let is_covered = matches!(command, Command::Chat { .. }) && io::stderr().is_terminal();
    telemetry::start(if is_covered { "off" } else { &global.log });
    choose_proxy(&global)?;
    let (global, options) = (&global, options(&global)?);
    let documented = || help::translate(Arguments::command(), Language::current());
    let text = match command {
        Command::Completions { shell } => help::completions(documented(), shell),
        Command::Man => help::manual(&documented()).map_err(|e| CommandError::output(&e))?,
        Command::Schema => control::schema(),
        Command::Config(_) => describe_settings(global, &options, settings),
        Command::Register { username, invitation } => {
            return access::register(global, options, &username, invitation).await;
        }
        Command::Login { username, invitation } => {
            return access::login(global, options, username.as_deref(), invitation.as_deref())
                .await;
        }
        Command::Safekeeping(Safekeeping::Recover(it)) => {
            return Box::pin(passwords::recover(global, options, it)).await;
        }
        Command::Safekeeping(Safekeeping::Restore(it)) => {
            return access::restore(global, options, it).await;
        }
        Command::Web { link, page, online } => {
            for flag in page.remote.ignored(&settings) {
                output::note(&t!("remote-flag-ignored", flag));
            }
            return faces::page(global, staying(options, online)?, &link, page, online).await;
        }
        Command::Browsers { action } => browsers::run(options, action, global.json).await?,
        _ if !Profile::has_account(&options.profile) => return Err(ClientError::NoAccount.into()),
        Command::Passwd(it) => return Box::pin(passwords::change(global, options, it)).await,
        Command::RestBody(call) => access::rest_body(global, options, call).await?,
        Command::Run(settings) => return Box::pin(stay_online(global, options, settings)).await,
        Command::Chat { screen, run } => {
            telegraph_screen::check(&options.profile)?;
            let profile = options.profile.clone();
            let client = match control::is_listening(&profile).await {
                true => faces::check_holder(global, options).await.map(|()| None)?,
                false => Some(unlocked(global, staying(options, run.online)?).await?),
            };
            return faces::screen(global, &profile, client, screen, run).await;
        }
        Command::Events { after } => return print_events(&options.profile, after).await,
        other => return execute(global, options, other).await,
    };
    output::print_text(&text).map(|()| 0).map_err(|e| CommandError::output(&e))
}

async fn stay_online(
    global: &Global,
    options: Options,
    settings: RunSettings,
) -> Result<u8, CommandError> {
    let RunSettings { online: online @ OnlineSettings { listen, advertise, .. }, notify, peek } =
        settings;
    let client = unlocked(global, staying(options, online)?).await?;
    let options = prompt::RunOptions { listen, advertise, notify, peek, json: global.json };
    telegraph_page::host(&client, Box::pin(prompt::run(client.clone(), options))).await?;
    Ok(0)
}

/// Returns the options of a command that stays online.
fn staying(
    options: Options,
    OnlineSettings { port_mapping, accept_all, .. }: OnlineSettings,
) -> Result<Options, CommandError> {
    if accept_all && options.refuse_strangers {
        return Err(usage(phrase!(
            "error-conflict",
            flag = "--accept-all",
            other = "--strangers refuse"
        )));
    }
    Ok(Options { port_mapping, accept_all, ..options })
}

async fn unlocked(global: &Global, options: Options) -> Result<Client, CommandError> {
    let client = open_profile(options).await?;
    client.set_relay(global.relay);
    let password = password(global.password_file.as_deref())?;
    client.unlock(&password).await?;
    // After a failure, no heartbeat follows that would report a new authority.
    let taken = client
        .internal()
        .take_back(&password)
        .await
        .inspect_err(|_| drop(Warnings::of(&client)))?;
    access::note(taken.map(taken_back));
    Ok(client)
}

/// Copies the events of the running program to stdout, until either side ends.
async fn print_events(profile: &Path, after: Option<u64>) -> Result<u8, CommandError> {
    let ended = || CommandError::new(exit_code::TEMPORARY, phrase!("error-no-events"));
    let (reply, mut events) =
        control::send_request(profile, &Subscribe { after }.into()).await.map_err(|_| ended())?;
    reply?.print(true)?;
    loop {
        match stdout::write_line(&control::read_line(&mut events).await.map_err(|_| ended())?) {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => return Ok(0),
            written => written.map_err(|e| CommandError::output(&e))?,
        }
    }
}

/// Runs a command that either this process or the one that holds the profile can perform.
async fn execute(global: &Global, options: Options, command: Command) -> Result<u8, CommandError> {
    let mut executor =
        Executor::select(options, global.password_file.clone(), global.relay).await?;
    let printer = match command {
        Command::Read(ReadArguments { all, peek, .. }) => {
            Some(HistoryPrinter { all, peek, json: global.json })
        }
        _ => None,
    };
    let request = request(global, command)?;
    if let Request::Read(Read { page: HistoryPage::Since(since), .. })
    | Request::Search(Search { since_unix_ms: Some(since), .. }) = &request
        && let Some(note) = utc_note(*since).filter(|_| !global.json)
    {
        output::note(&note);
    }
    executor.prepare(&request).await?;
    let outcome = if let (Some(printer), Request::Read(read)) = (printer, &request) {
        printer.run(&executor, read.clone()).await.map(|()| 0)
    } else if let Some(file) = request.followed_file() {
        transfer_printer::run(global, &executor, &request, file.clone()).await
    } else {
        executor
            .perform(&request)
            .await
            .and_then(|it| it.print(global.json).map(|()| it.exit_code()))
    };
    executor.finish().await?;
    outcome
}

/// Returns the request of a command, and prompts for missing input.
fn request(global: &Global, command: Command) -> Result<Request, CommandError> {
    let send = |it: Outgoing| {
        Request::Send(Outgoing {
            id: it.id.or_else(|| Some(MessageId::generate().to_string())),
            timeout_ms: Some(global.timeout * 1000),
            ..it
        })
    };
    Ok(match command {
        Command::Request(Request::Files(Files { action: Some(FileCommand::Send(file)) })) => {
            send(Outgoing { wait: TargetStage::Delivered, ..file.into() })
        }
        Command::Request(request) => request,
        Command::Send(arguments) => send(outgoing(arguments)?),
        Command::Safekeeping(command) => archive_request(command)?,
        Command::Read(read) => {
            let ReadArguments { username, before, after, around, since, all, limit, .. } = read;
            let is_for_people = !global.json && before.or(after).is_none();
            let by_time = (read.by_time || is_for_people).then_some(true);
            let pages = [
                before.map(HistoryPage::Before),
                after.map(HistoryPage::After),
                around.map(HistoryPage::Around),
                since.map(HistoryPage::Since),
                all.then_some(HistoryPage::After(0)),
            ];
            let page = pages.into_iter().flatten().next().unwrap_or_default();
            Request::Read(Read { with: username, page, limit: Some(limit), by_time })
        }
        Command::Sessions { action } => match action {
            None => Sessions {}.into(),
            Some(SessionsAction::Revoke { id }) => Revoke { session_id: id }.into(),
            Some(SessionsAction::RevokeOthers) => RevokeOthers {}.into(),
        },
        Command::DeleteAccount(Deletion { yes, is_final, code_file }) => {
            let is_final = is_final || code_file.is_some();
            if !yes {
                confirm_deletion(is_final)?;
            }
            let code =
                is_final.then(|| secrets::recovery_code(code_file.as_deref())).transpose()?;
            let password = secret(&password(global.password_file.as_deref())?);
            DeleteAccount { password, code: code.map(|it| Secret(it.to_string())) }.into()
        }
        _ => unreachable!("`dispatch` runs the other commands itself"),
    })
}

fn outgoing(arguments: SendArguments) -> Result<Outgoing, CommandError> {
    let SendArguments { username: to, text, reply, forward, request, markdown, wait, id } =
        arguments;
    let (id, text) =
        (id.map(|id| id.to_string()), if text == ["-"] { read_stdin()? } else { text.join(" ") });
    Ok(Outgoing { id, to, text, markdown, reply, forward, request, wait, ..Outgoing::default() })
}

fn archive_request(command: Safekeeping) -> Result<Request, CommandError> {
    Ok(match command {
        Safekeeping::Export { archive, format } => {
            let named = || ExportFormat::from_str(archive.file.extension()?.to_str()?, true).ok();
            let format = format.or_else(named).unwrap_or(ExportFormat::Age);
            let passphrase = (format == ExportFormat::Age || archive.passphrase_file.is_some())
                .then(|| secrets::new_passphrase(&archive))
                .transpose()?;
            let passphrase = passphrase.as_ref().map(secret);
            Export { path: archive.file, format, passphrase }.into()
        }
        Safekeeping::Import(it) => {
            Import { passphrase: secret(&secrets::passphrase(&it)?), path: it.file }.into()
        }
        Safekeeping::Backup(it) => {
            Backup { passphrase: secret(&secrets::new_passphrase(&it)?), path: it.file }.into()
        }
        _ => unreachable!("`dispatch` runs the other commands itself"),
    })
}

/// Reads a message from stdin. A line break at its end is not part of the message.
fn read_stdin() -> Result<String, CommandError> {
    let mut bytes = Vec::new();
    // The limit exceeds the maximum length, so that a longer message is rejected by the check for
    // all messages. The error then names its length, unless the text is longer than this limit.
    let limit = 4 * MAX_TEXT_BYTES as u64;
    let read = io::stdin().lock().take(limit).read_to_end(&mut bytes);
    let text = read.and_then(|_| raft_core_base::disk::text::decode(&bytes));
    let text = text.map_err(|error| usage(phrase!("error-stdin", error)))?;
    Ok(text.strip_suffix('\n').unwrap_or(&text).to_owned())
}

fn confirm_deletion(is_final: bool) -> Result<(), CommandError> {
    if !io::stdin().is_terminal() {
        return Err(usage(phrase!("error-needs-yes")));
    }
    output::note(&if is_final { t!("confirm-deletion") } else { t!("confirm-recoverable") });
    let mut typed = String::new();
    io::stdin().read_line(&mut typed).map_err(|error| usage(phrase!("error-stdin", error)))?;
    if raft_core_base::input::is_word(&typed, &t!("deletion-word")) {
        Ok(())
    } else {
        Err(usage(phrase!("error-not-deleted")))
    }
}

fn usage(phrase: Phrase) -> CommandError {
    CommandError::usage(phrase)
}

#[cfg(test)]
mod tests;
