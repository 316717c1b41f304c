//! Commands that give access to an account. They need the profile for themselves.

use serde_json::json;
use telegraph_interface::archive::backup;
use telegraph_interface::commands::Response;
use telegraph_interface::commands::account::Enrolled;
use telegraph_interface::commands::invitation::{explain, is_link, parse};
use telegraph_interface::opening::executor::Warnings;
use telegraph_interface::opening::recovery::{has_weak_code, recovery_command};
use telegraph_interface::opening::{open_profile, password};
use telegraph_interface::output;
use telegraph_interface::response::command_error::CommandError;
use telegraph_interface::text::language::{Phrase, phrase, t};
use telegraph_page::browsers::Browsers;
use telegraph_proto::account::Username;
use telegraph_proto::rest::Secret;
use telegraph_sdk::client::invitation::ClusterLink;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::local_file::blocking;
use telegraph_sdk::internal::profile::{Profile, ProfileError};
use telegraph_sdk::options::Options;

use crate::cli::Global;
use crate::cli::rest_body::RestCall;
use crate::cli::safekeeping::Archive;
use crate::program::secrets;

/// Creates the account, then logs in: a user who registers wants to be logged in.
pub(super) async fn register(
    global: &Global,
    options: Options,
    username: &str,
    invitation: Option<String>,
) -> Result<u8, CommandError> {
    let username = parse_name(username)?;
    let link = invitation.as_deref().filter(|it| is_link(it)).map(parse).transpose()?;
    let options = locate(link.as_ref(), options).await?;
    let client = open_profile(options).await.map_err(|e| in_use_error(&e))?;
    let _warnings = Warnings::of(&client);
    let password =
        secrets::new(global.password_file.as_deref(), "--password-file", &t!("password"))?;
    let owner = Profile::settings_of(client.directory()).and_then(|it| it.username);
    let vault = client.internal().profile().vault().map_err(ClientError::from)?;
    if owner.as_ref() == Some(&username) && vault.is_some_and(|it| !it.is_unconfirmed()) {
        let code = link.map_or(invitation.map(Secret), |it| it.code().cloned());
        Box::pin(client.register_again(&password, code)).await?;
        client.login(None, &password).await?;
        return Response::from(phrase!("registered-again", username))
            .print(global.json)
            .map(|()| 0);
    }
    // If this command is interrupted before it prints the code, the web UI shows it.
    client.internal().keep_code_of_registration().await;
    let enrolled = match &link {
        Some(link) => {
            let outcome = client.register_at(&username, &password, link).await;
            outcome.map_err(|error| explain(link, &error))?
        }
        None => client.register_invited(&username, &password, invitation.map(Secret)).await?,
    };
    let recovery_code = enrolled.recovery_code.to_string();
    let login = client.login(Some(&username), &password).await;
    let account_id = client.whoami().await.ok().and_then(|who| who.account_id);
    let recovery_command = recovery_command(&client, Some(&username)).await;
    let username = username.to_string();
    // Printed even if the login failed, because the recovery code is shown only now.
    Response::from(Enrolled { username, account_id, recovery_code, recovery_command })
        .print(global.json)?;
    client.finish_recovery()?;
    login?;
    if let Some(link) = link.and_then(|it| it.invitation()) {
        client.set_relay(global.relay);
        let added = client.add_inviter(&link).await;
        client.go_offline().await?;
        output::note(&t!("added", who = added?));
    }
    Ok(0)
}

pub(super) async fn login(
    global: &Global,
    options: Options,
    username: Option<&str>,
    invitation: Option<&str>,
) -> Result<u8, CommandError> {
    let is_new_device = !Profile::has_account(&options.profile);
    let username = username.map(parse_name).transpose()?;
    let link = invitation.map(parse).transpose()?;
    let options = locate(link.as_ref(), options).await?;
    let client = open_profile(options).await.map_err(|e| in_use_error(&e))?;
    let _warnings = Warnings::of(&client);
    let password = password(global.password_file.as_deref())?;
    client.login(username.as_ref(), &password).await?;
    let who = client.whoami().await?;
    let name = who.username.unwrap_or_default();
    Response::from(phrase!("logged-in", name)).print(global.json)?;
    note(Browsers::of(client.directory()).follow_key(&client.own_accounts().await?, None)?);
    if is_new_device && !global.json {
        output::note(&t!("new-device"));
    }
    if has_weak_code(&client).await {
        output::note(&t!("key-weak-code"));
    }
    Ok(0)
}

pub(super) async fn restore(
    global: &Global,
    options: Options,
    archive: Archive,
) -> Result<u8, CommandError> {
    backup::check_empty(&options.profile)?;
    let passphrase = secrets::passphrase(&archive)?;
    let done =
        blocking(move || backup::restore(&options.profile, &archive.file, &passphrase)).await?;
    Response::from(done).print(global.json).map(|()| 0)
}

/// Returns the JSON to print.
pub(super) async fn rest_body(
    global: &Global,
    options: Options,
    call: RestCall,
) -> Result<String, CommandError> {
    let client = open_profile(options).await.map_err(|e| in_use_error(&e))?;
    client.unlock(&password(global.password_file.as_deref())?).await?;
    let body = match call {
        RestCall::Login { address } => json!(client.internal().login_body(address).await?),
        RestCall::Reconnect { address } => json!(client.internal().reconnect_body(address).await?),
    };
    Ok(body.to_string())
}

pub(super) fn note(notice: Option<Phrase>) {
    if let Some(notice) = notice {
        output::note(&notice.to_string());
    }
}

/// Completes the options with the managers of a link, if there is one.
pub(super) async fn locate(
    link: Option<&ClusterLink>,
    options: Options,
) -> Result<Options, CommandError> {
    let Some(link) = link else { return Ok(options) };
    Box::pin(link.locate(options)).await.map_err(|error| explain(link, &error))
}

pub(super) fn parse_name(text: &str) -> Result<Username, CommandError> {
    Username::parse(raft_core_base::input::name(text))
        .map_err(|error| ClientError::Name(error).into())
}

/// Adds advice to the error for a profile in use: `register` and `login` change the profile itself,
/// and cannot be sent to the process that holds it.
pub(super) fn in_use_error(error: &ClientError) -> CommandError {
    let mut failure = CommandError::from(error);
    if matches!(error, ClientError::Profile(ProfileError::InUse(_))) {
        failure.message.push_str(" (look for a running `telegraph run`, `chat` or `web`)");
    }
    failure
}
