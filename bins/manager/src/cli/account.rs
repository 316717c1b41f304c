//! `account`: users' accounts and invitations, through the socket of a running manager.

use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, Subcommand};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use raft_core_ops::internal::cli::duration;
use raft_core_ops::internal::commands::target::Target;
use serde_json::{Value, json};
use telegraph_proto::admin::change_account_request::Action;
use telegraph_proto::admin::{
    Account, ChangeAccountRequest, DescribeAccountRequest, Invitation, InviteRequest,
    ListAccountsRequest, ListInvitationsRequest, OpenInvitation,
};
use telegraph_proto::invitation::{Fields, PREFIX};
use telegraph_proto::text::printable;
use telegraph_service::internal::admin::connect;
use telegraph_service::internal::operator::particulars::refusal;

use crate::print;

#[derive(Debug, Subcommand)]
pub(crate) enum AccountCommand {
    /// List all accounts by name. With --json, one object per line.
    List(Target),
    /// Show an account with its live sessions.
    Show {
        /// Username or account id.
        account: String,
        #[command(flatten)]
        socket: Target,
    },
    /// End the sessions of an account, and refuse its logins and recoveries.
    Disable(ActArgs),
    /// Allow the logins of a disabled account again.
    Enable(ActArgs),
    /// End all sessions of an account. Its owner can log in again.
    EndSessions(ActArgs),
    /// Delete an account forever. Its name is never given out again.
    Delete {
        #[command(flatten)]
        act: ActArgs,
        /// Confirm the deletion, which cannot be undone.
        #[arg(long, required = true)]
        yes: bool,
    },
    /// Print a code that allows one registration.
    Invite {
        /// Print a link for `telegraph web`, which also has the managers' address and CA.
        #[arg(long)]
        link: bool,
        /// Time for which the code is valid, from 1s to 400d.
        #[arg(long, value_name = "TIME", default_value = "7d", value_parser = duration)]
        valid_for: Duration,
        /// Text for the audit log, for example the name of the invited person.
        #[arg(long, value_name = "TEXT")]
        reason: Option<String>,
        #[command(flatten)]
        socket: Target,
    },
    /// List the open invitations. The audit log has the reason for each id.
    Invitations(Target),
    /// Make an unused invitation invalid.
    RevokeInvitation {
        /// Its id, or the code or the link that `account invite` printed.
        code: String,
        #[command(flatten)]
        socket: Target,
    },
}

#[derive(Debug, Args)]
pub(crate) struct ActArgs {
    /// Username or account id.
    account: String,
    /// Text for the audit log.
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
    #[command(flatten)]
    socket: Target,
}

/// Runs a command of `account`.
pub(crate) async fn run(command: AccountCommand) -> anyhow::Result<ExitCode> {
    match command {
        AccountCommand::List(socket) => list(&socket).await?,
        AccountCommand::Show { account, socket } => show(account, &socket).await?,
        AccountCommand::Disable(act) => change(act, Action::Disable, "is disabled").await?,
        AccountCommand::Enable(act) => change(act, Action::Enable, "is enabled").await?,
        AccountCommand::EndSessions(act) => {
            change(act, Action::EndSessions, "is logged out of all sessions").await?;
        }
        AccountCommand::Delete { act, .. } => change(act, Action::Delete, "is deleted").await?,
        AccountCommand::Invite { link: wants_link, valid_for: time, reason, socket } => {
            let lifetime_ms = u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
            let request = InviteRequest { lifetime_ms, reason: reason.unwrap_or_default() };
            let invited = connect(&socket.data_dir()).await?.invite(request).await;
            let Invitation { code, link } = invited.map_err(refusal)?.into_inner();
            let text = if wants_link { &link } else { &code };
            anyhow::ensure!(
                !text.is_empty(),
                "the running manager is too old to make a link: update it, or ask for an \
                 invitation code without a link"
            );
            print::result(socket.json, &json!({ "code": code, "link": link }), text);
        }
        AccountCommand::Invitations(socket) => list_invitations(&socket).await?,
        AccountCommand::RevokeInvitation { code, socket } => {
            let mut manager = connect(&socket.data_dir()).await?;
            let linked = code.trim().strip_prefix(PREFIX).map(str::to_ascii_uppercase);
            let code = linked.and_then(|it| Fields::read(&it)?.code).unwrap_or(code);
            manager
                .revoke_invitation(Invitation { code, link: String::new() })
                .await
                .map_err(refusal)?;
            print::result(socket.json, &json!({ "done": true }), "the invitation is revoked");
        }
    }
    Ok(ExitCode::SUCCESS)
}

async fn change(act: ActArgs, action: Action, done: &str) -> anyhow::Result<()> {
    let ActArgs { account, reason, socket } = act;
    let text = format!("{account} {done}");
    let request =
        ChangeAccountRequest { account, action: action.into(), reason: reason.unwrap_or_default() };
    let mut manager = connect(&socket.data_dir()).await?;
    manager.change_account(request).await.map_err(refusal)?;
    print::result(socket.json, &json!({ "done": true }), &text);
    Ok(())
}

/// Prints page by page, so that a million accounts need no more memory than a hundred.
async fn list(socket: &Target) -> anyhow::Result<()> {
    let row = |name: &str, state: &str, created: &str, seen: &str| {
        format!("{name:32}  {state:8}  {created:25}  {seen}")
    };
    let mut manager = connect(&socket.data_dir()).await?;
    let mut after = String::new();
    loop {
        let is_first = after.is_empty();
        let page = manager.list_accounts(ListAccountsRequest { after }).await;
        let page = page.map_err(refusal)?.into_inner();
        if is_first && !socket.json {
            // A new key makes a new account under the same name, and the first date is not kept.
            print::line(&row("USERNAME", "STATE", "KEY SINCE", "LAST SEEN"));
        }
        for it in &page.accounts {
            let text = row(
                &it.username,
                state(it),
                &local(&it.created),
                &local(last_seen(it).unwrap_or("never")),
            );
            print::result(socket.json, &as_json(it), &text);
        }
        after = page.next;
        if after.is_empty() {
            return Ok(());
        }
    }
}

async fn list_invitations(socket: &Target) -> anyhow::Result<()> {
    let mut manager = connect(&socket.data_dir()).await?;
    let open = manager.list_invitations(ListInvitationsRequest {}).await.map_err(refusal)?;

    if !socket.json {
        print::line(&format!("{:16}  EXPIRES", "ID"));
    }
    for OpenInvitation { id, expires } in open.into_inner().invitations {
        let text = format!("{id}  {}", local(&expires));
        print::result(socket.json, &json!({ "id": id, "expires": expires }), &text);
    }
    Ok(())
}

async fn show(account: String, socket: &Target) -> anyhow::Result<()> {
    let mut manager = connect(&socket.data_dir()).await?;
    let account = manager.describe_account(DescribeAccountRequest { account }).await;
    let account = account.map_err(refusal)?.into_inner();
    let mut lines = vec![
        format!("username   {}", account.username),
        format!("id         {}", account.account_id),
        format!("state      {}", state(&account)),
        format!("key since  {}", local(&account.created)),
        format!("last seen  {}", local(last_seen(&account).unwrap_or("never"))),
    ];
    let mut sessions = Vec::new();
    for it in &account.sessions {
        // Quoted and escaped, because the user has chosen the name.
        let (id, device) = (&it.session_id, &it.device_name);
        let (since, until) = (local(&it.created), local(&it.expires));
        lines.push(format!("session    {id}, {since} to {until}, \"{}\"", printable(device)));
        sessions.push(json!({
            "session_id": id, "device_name": device, "created": it.created, "expires": it.expires,
        }));
    }
    let mut all = as_json(&account);
    all["sessions"] = sessions.into();
    print::result(socket.json, &all, &lines.join("\n"));
    Ok(())
}

fn state(account: &Account) -> &'static str {
    match (account.is_disabled, account.is_online) {
        (true, _) => "disabled",
        (false, true) => "online",
        (false, false) => "offline",
    }
}

/// Converts a time in RFC 3339 to the zone of this machine. Any other text stays.
fn local(text: &str) -> String {
    let time = text.parse().map(|it: Timestamp| it.to_zoned_datetime(TimeZone::system()));
    time.map_or_else(|_| text.to_owned(), |it| it.strftime("%FT%T%:z").to_string())
}

fn last_seen(account: &Account) -> Option<&str> {
    Some(account.last_seen.as_str()).filter(|time| !time.is_empty())
}

fn as_json(account: &Account) -> Value {
    json!({
        "username": account.username,
        "account_id": account.account_id,
        "state": state(account),
        "created": account.created,
        "last_seen": last_seen(account),
    })
}
