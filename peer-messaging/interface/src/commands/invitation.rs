//! Invitation links: the command that makes one, and the sentences for one that does not work.

use clap::Args;
use peer_messaging::link::ContactLink;
use peer_messaging::{Correspondent, MessengerError};
use raft_core_base::input::pasted::Pasted;
use telegraph_proto::rest::Secret;
use telegraph_sdk::client::Client;
use telegraph_sdk::client::invitation::{ClusterLink, Invitation};
use telegraph_sdk::error::ClientError;
use telegraph_sdk::managers::error::ManagerError;

use crate::commands::entry::{Queue, entries};
use crate::output::qr_code;
use crate::response::command_error::{CommandError, refusal};
use crate::response::reach;
use crate::text::language::{phrase, t};

/// Length in bytes that no username, account id or operator's code exceeds.
const LONGEST_NAME: usize = 64;

entries!(
    /// Shows a link, and its QR code, with which a friend creates an account and writes to you.
    #[derive(Args)]
    #[traits(queue = Queue::Managers)]
    async fn Invite(
        client: &Client,
        /// Link or code from the server's operator, where one is needed.
        #[arg(long, value_name = "CODE")]
        invitation: Option<String>,
        /// Address at which your friend reaches the server, if not yours. May be repeated.
        #[arg(long, value_name = "HOST:PORT", value_delimiter = ',')]
        #[serde(default)]
        address: Vec<String>,
    ) -> OneOf<InvitationLink> {
        let it = invite(client, &invitation.unwrap_or_default(), &address).await?;
        let (link, managers) = (it.to_string(), it.managers().to_vec());
        let open = client.is_registration_open();
        Ok(InvitationLink { link, managers, local: it.is_local(), open }.into())
    }

    fn InvitationLink(
        link: String,
        managers: Vec<String>,
        /// True if no address looks as if it could be reached from the internet.
        local: bool,
        /// True if the server has said that anybody can register, also without a link.
        open: bool,
    ) -> String {
        let warning = if *local { t!("invite-local") + "\n" } else { String::new() };
        let note = if *open { t!("invite-open") + "\n" } else { String::new() };
        // Capitals make a smaller QR code.
        let (code, advice) = (qr_code(&link.to_ascii_uppercase()), t!("invite-advice"));
        format!("{code}\n{warning}{note}{advice}\n\ntelegraph web {link}")
    }
);

/// Makes a link to this user. `given` is the operator's link or code, and may be empty.
pub async fn invite(
    client: &Client,
    given: &str,
    addresses: &[String],
) -> Result<Invitation, ClientError> {
    if !is_link(given) {
        return client.invite(Some(Secret(given.into())), addresses).await;
    }

    let link = parse(given).map_err(|error| refusal(error.phrase))?;
    // For a profile with an account, this only compares the clusters.
    if Box::pin(link.locate(client.options().clone())).await.is_err() {
        return Err(refusal(phrase!("error-code-foreign")));
    }
    client.invite(link.code().cloned(), addresses).await
}

/// Returns `true` if a text is meant as a link, whole or not, rather than as a name or a code.
pub fn is_link(text: &str) -> bool {
    let has_scheme = Pasted::new(text)
        .joined()
        .split("telegraph:")
        .skip(1)
        .any(|it| it.starts_with("invite/") || it.contains("key="));
    let is_code = !has_scheme && raft_core_base::input::hex_code(text).is_some();
    !is_code && (text.contains(':') || text.trim().len() > LONGEST_NAME)
}

pub fn parse(text: &str) -> Result<ClusterLink, CommandError> {
    text.parse().map_err(|_| {
        CommandError::usage(match text.parse::<ContactLink>() {
            Ok(_) => phrase!("error-invitation-contact"),
            Err(_) => phrase!("error-invitation-damaged"),
        })
    })
}

/// Adds the person of a contact link or of an invitation link.
pub async fn add(client: &Client, text: &str) -> Result<Correspondent, ClientError> {
    match text.parse::<ClusterLink>().map(|it| it.invitation()) {
        Ok(Some(invitation)) => client.add_inviter(&invitation).await,
        Ok(None) => Err(refusal(phrase!("error-invitation-nobody"))),
        Err(_) if Pasted::new(text).joined().contains("telegraph:invite/") => {
            Err(refusal(phrase!("error-invitation-damaged")))
        }
        Err(_) => Ok(client.messenger().await?.add_contact(text.parse()?).await?),
    }
}

/// Describes a failure to a person who has given only a link, and knows nothing of its parts.
pub fn explain(invitation: &ClusterLink, error: &ClientError) -> CommandError {
    let who = invitation.inviter().map_or_else(|| t!("link-sender"), |it| it.username.to_string());
    let phrase = match error {
        ClientError::Messenger(MessengerError::ForeignLink) => phrase!("error-invitation-foreign"),
        ClientError::Managers(cause) => match cause {
            ManagerError::Refused { kind, .. } if kind == "invitation-needed" => {
                phrase!("error-invitation-used", who)
            }
            _ if cause.is_proxy_refusal() => phrase!("error-proxy-password"),
            ManagerError::Unavailable(_) => {
                let proxy = reach::proxy_note().map(|it| format!(" {it}")).unwrap_or_default();
                phrase!(
                    "error-invitation-away",
                    who,
                    proxy,
                    managers = invitation.managers().join(", ")
                )
            }
            ManagerError::Untrusted { .. }
            | ManagerError::WrongCluster { .. }
            | ManagerError::Malformed(_) => phrase!("error-invitation-untrusted", who),
            _ => return error.into(),
        },
        _ => return error.into(),
    };
    CommandError::new(error.exit_code(), phrase)
}
