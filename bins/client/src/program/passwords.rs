//! Commands that set a new password, and with it a new key if another device may have the old one.

use std::io::{self, IsTerminal as _};

use peer_messaging::RecoveryCode;
use telegraph_interface::commands::account::{Passwd, Recovered};
use telegraph_interface::commands::invitation::parse;
use telegraph_interface::commands::{Request, Response};
use telegraph_interface::opening::executor::{Executor, Warnings};
use telegraph_interface::opening::recovery::{announce_new_key, recovery_command};
use telegraph_interface::opening::{open_profile, password};
use telegraph_interface::output;
use telegraph_interface::output::stdout;
use telegraph_interface::response::command_error::CommandError;
use telegraph_interface::text::language::{phrase, t};
use telegraph_page::browsers::Browsers;
use telegraph_proto::account::Username;
use telegraph_proto::diagnosis::OTHER_AUTHORITY;
use telegraph_sdk::client::Client;
use telegraph_sdk::client::recovery::KeyChoice;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::exit_code::{AUTHENTICATION, CONFLICT};
use telegraph_sdk::internal::profile::Profile;
use telegraph_sdk::managers::error::ManagerError;
use telegraph_sdk::options::Options;
use telegraph_sdk::password::Password;

use crate::cli::Global;
use crate::cli::safekeeping::{PasswordChange, Recovery};
use crate::program::access::{in_use_error, locate, note, parse_name};
use crate::program::secrets::{self, secret};

/// Runs `passwd`. A process that holds the profile can change the password, but not the key.
pub(super) async fn change(
    global: &Global,
    options: Options,
    arguments: PasswordChange,
) -> Result<u8, CommandError> {
    let executor = Executor::select(options, global.password_file.clone(), global.relay).await?;
    let outcome = Box::pin(change_through(&executor, global, &arguments)).await;
    if let (Ok(()), Some(file)) = (&outcome, &global.password_file)
        && file.is_file()
        && !global.json
    {
        output::note(&t!("password-file-outdated", path = file.display()));
    }
    executor.finish().await?;
    outcome.map(|()| 0)
}

pub(super) async fn recover(
    global: &Global,
    options: Options,
    arguments: Recovery,
) -> Result<u8, CommandError> {
    let username = arguments.username.as_deref().map(parse_name).transpose()?;
    let is_new_device = !Profile::has_account(&options.profile);
    if username.is_none() && is_new_device {
        return Err(CommandError::usage(phrase!("error-missing", flag = "<USERNAME>")));
    }
    let link = arguments.invitation.as_deref().map(parse).transpose()?;
    let options = locate(link.as_ref(), options).await?;
    let client = open_profile(options).await.map_err(|e| in_use_error(&e))?;
    let _warnings = Warnings::of(&client);
    check_server(&client).await?;

    let code = secrets::recovery_code(arguments.code_file.as_deref())?;
    let choice = arguments.new.key_choice();
    let replaces_key = match choice {
        KeyChoice::ReplaceIfShared => {
            Box::pin(client.recovery_replaces_key(username.as_ref(), &code)).await?
        }
        KeyChoice::Replace => true,
        KeyChoice::Keep => false,
    };
    if replaces_key {
        explain_new_key(choice);
    }

    let password = secrets::new_password(arguments.new.new_password_file.as_deref())?;
    Box::pin(reset(global, &client, username.as_ref(), &code, &password, choice)).await?;
    if is_new_device && !global.json {
        output::note(&t!("recovered-empty"));
    }
    Ok(0)
}

/// Fails before the first prompt if the server cannot be used. The command that is kept with a
/// recovery code names a fingerprint, which a change of the authority outdates.
async fn check_server(client: &Client) -> Result<(), CommandError> {
    let Err(error) = client.managers().cluster().await else { return Ok(()) };
    Err(match error {
        ManagerError::Untrusted { address, reason } if reason == OTHER_AUTHORITY => {
            CommandError::new(AUTHENTICATION, phrase!("error-recover-authority", address))
        }
        other => ClientError::from(other).into(),
    })
}

async fn change_through(
    executor: &Executor,
    global: &Global,
    arguments: &PasswordChange,
) -> Result<(), CommandError> {
    let old = password(global.password_file.as_deref())?;
    let new = secrets::new_password(arguments.new.new_password_file.as_deref())?;
    let choice = arguments.new.key_choice();
    let keep_key = choice == KeyChoice::Keep;
    let request = Request::Passwd(Passwd { old: secret(&old), new: secret(&new), keep_key });
    executor.prepare(&request).await?;

    let code_file = arguments.code_file.as_deref();
    if choice != KeyChoice::Replace {
        let can_get_code = code_file.is_some() || io::stdin().is_terminal();
        match executor.request(&request).await {
            Err(error) if error.code() == "error-key-shared" && can_get_code => {}
            outcome => return outcome?.print(global.json),
        }
    }

    let in_use = || CommandError::new(CONFLICT, phrase!("error-key-in-use"));
    let client = executor.client().ok_or_else(in_use)?;
    explain_new_key(choice);
    let code = secrets::recovery_code(code_file)?;
    Box::pin(reset(global, client, None, &code, &new, KeyChoice::Replace)).await
}

/// Tells the user what a new key means. Call it before the last prompt, where they can cancel.
fn explain_new_key(choice: KeyChoice) {
    if choice == KeyChoice::ReplaceIfShared {
        output::note(&t!("key-shared"));
    }
    output::note(&t!("new-key-effects"));
}

/// Sets the password by the recovery code, prints the next code, and logs in.
async fn reset(
    global: &Global,
    client: &Client,
    username: Option<&Username>,
    code: &RecoveryCode,
    password: &Password,
    choice: KeyChoice,
) -> Result<(), CommandError> {
    let recovered = client.recover_with(username, code, password, choice).await;
    if let Err(ClientError::Managers(error)) = &recovered
        && may_have_happened(error)
    {
        output::note(&t!("recover-again"));
    }
    let recovered = recovered?;
    let new_key = recovered.is_key_replaced;
    let recovery_code = recovered.recovery_code.to_string();
    let recovery_command = recovery_command(client, username).await;
    // Unlike other output, this must not get lost in a closed pipe.
    let shown =
        Response::from(Recovered { recovery_code, new_key, recovery_command }).format(global.json);
    shown.and_then(|it| stdout::write_line(&it)).map_err(|error| CommandError::output(&error))?;

    if new_key {
        note(Browsers::of(client.directory()).revoke_for_new_key(None)?);
    }
    let login = client.login(username, password).await;
    client.set_relay(global.relay);
    if new_key
        && login.is_ok()
        && let Err(error) = Box::pin(announce_new_key(client)).await
    {
        tracing::debug!(%error, "failed to notify contacts of the new key; the server will");
    }
    // Up to here, the same command with the old code finishes an interrupted one.
    client.finish_recovery()?;
    Ok(login.inspect_err(|_| output::note(&t!("recover-login")))?)
}

/// Returns `true` unless a recovery that fails in this way has certainly changed nothing. A refusal
/// of the code or of a number may be the answer to a request that was sent again.
fn may_have_happened(error: &ManagerError) -> bool {
    !matches!(
        error,
        ManagerError::Refused { .. }
            | ManagerError::Unavailable(_)
            | ManagerError::Untrusted { .. }
            | ManagerError::WrongCluster { .. }
    )
}
