//! Commands that report the state of the client, of its account and of one message.

use clap::Args;
use peer_messaging::conversation::Scope;
use peer_messaging::{MessengerError, StoreHealth};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize, Serializer};
use telegraph_sdk::client::{Client, WhoAmI};
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::{PortMapping, exit_code};
use telegraph_sdk::session::SessionState;

use crate::commands::arguments::{MessageRef, TargetStage, find};
use crate::commands::entry::{Queue, Reply, entries};
use crate::output::message::{in_history, progress};
use crate::response::command_error::CommandError;
use crate::response::reach::{Reach, needs_remedy};
use crate::response::row::{MessageRow, Progress, is_request};
use crate::response::{keys, obstacles};
use crate::text::ending;
use crate::text::escape::for_terminal;
use crate::text::language::{Phrase, phrase, t};
use crate::text::time::{date_and_clock, localized, precise};

entries!(
    /// Shows the profile's account, session and connection.
    #[derive(Args)]
    #[traits(queue = Queue::Managers)]
    async fn Whoami(client: &Client) -> OneOf<WhoAmI> {
        Ok(client.whoami_confirmed().await?.into())
    }

    /// Shows the state of this client, or of one message with its times and attempts.
    #[derive(Args)]
    async fn ShowStatus(
        client: &Client,
        /// Number or id of the message.
        message: Option<MessageRef>,
        /// Stage for which the reply says `done`.
        #[arg(skip)]
        #[serde(default)]
        wait: TargetStage,
    ) -> OneOf<Status, SendStatus> {
        if let Some(message) = message {
            return Ok(SendStatus::of(client, &message, wait).await?.into());
        }
        let (messenger, who, options) =
            (client.messenger().await?, client.whoami().await?, client.options());
        let store_error = match messenger.store_health().borrow().clone() {
            StoreHealth::Healthy => None,
            StoreHealth::Waiting(why) | StoreHealth::Failed(why) => {
                Some(Box::new(ClientError::from(why).into()))
            }
        };
        let mut warnings = keys::warnings(client, &messenger).await;
        warnings.extend(obstacles::of_session(&who.session));
        warnings.extend(obstacles::of_presence(client).await);
        warnings.extend(obstacles::of_machine(&messenger));
        Ok(Status {
            store_error,
            has_roster: Some(client.managers().roster().is_some()),
            warnings,
            cursor: messenger.last_cursor(),
            username: who.username.unwrap_or_default(),
            display_name: messenger.display_name()?,
            address: who.address,
            hidden: options.hidden,
            receipts: options.read_receipts,
            typing: options.typing,
            accept_all: options.accept_all,
            port_mapping: client.internal().port_mapping().await,
            reach: Reach::of(client, &messenger).await,
            pending: who.pending.unwrap_or(0),
            unread: messenger.count_unread(&Scope::Contacts).await?.0,
            requests: messenger.conversations().await?.into_iter().filter(is_request).count()
                as u64,
        }
        .into())
    }

    /// Turns the connection into a stream of events: those after this cursor, or from now on.
    async fn Subscribe(client: &Client, after: Option<u64>) -> OneOf<Subscribed> {
        let messenger = client.messenger().await?;
        let (first, last) = (messenger.first_cursor()?, messenger.last_cursor());
        match after.unwrap_or(last) {
            cursor if cursor < first => Err(MessengerError::CursorExpired(first).into()),
            cursor if cursor <= last => Ok(Subscribed { cursor }.into()),
            _ => Err(MessengerError::CursorAhead(last).into()),
        }
    }

    /// Events follow: those after this cursor.
    fn Subscribed(cursor: u64) -> String {
        cursor.to_string()
    }

    fn Done(
        /// Description in English.
        message: String,
        #[serde(flatten)] phrase: Phrase,
    ) -> String {
        let mut phrase = phrase.clone();
        if let Some(when) = phrase.arguments.get_mut("when")
            && let Some(here) = localized(when)
        {
            *when = here;
        }
        phrase.to_string()
    }
);

impl Reply for WhoAmI {
    fn text(&self) -> String {
        let locked = || t!("locked");
        table(&[
            (t!("label-username"), self.username.clone().unwrap_or_else(|| t!("no-contacts"))),
            (t!("label-account"), self.account_id.clone().unwrap_or_else(locked)),
            (t!("label-device"), self.device_id.clone()),
            (t!("label-cluster"), self.cluster_id.clone().unwrap_or_else(|| t!("no-cluster"))),
            (t!("label-session"), session(&self.session)),
            (t!("label-address"), self.address.clone().unwrap_or_else(|| t!("not-online"))),
            (t!("label-pending"), self.pending.map_or_else(locked, |count| count.to_string())),
            (t!("label-managers"), self.managers.join(", ")),
        ])
    }
}

/// State of the program that holds the profile.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Status {
    pub username: String,
    pub display_name: String,
    /// Address that is announced to others, if there is one.
    pub address: Option<String>,
    pub hidden: bool,
    pub receipts: bool,
    pub typing: bool,
    pub accept_all: bool,
    pub port_mapping: PortMapping,
    #[serde(flatten)]
    pub reach: Reach,
    pub pending: u64,
    pub unread: u64,
    pub requests: u64,
    /// Cursor of the newest event.
    pub cursor: u64,
    /// Reason why the message store cannot be written now, so that nothing is received.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub store_error: Option<Box<CommandError>>,
    /// False if the profile has no roster, so that no signatures confirm first contacts.
    pub has_roster: Option<bool>,
    /// Warnings that hold now. Those about keys come first, by their gravity.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<Phrase>,
}

impl Reply for Status {
    fn text(&self) -> String {
        let switch = |is_on| if is_on { t!("on") } else { t!("off") };
        let mapping = match &self.port_mapping {
            PortMapping::Off => switch(false),
            PortMapping::Searching => t!("mapping-searching"),
            PortMapping::Mapped { address, protocol } => format!("{address} ({protocol})"),
            PortMapping::Failed { private_address: Some(ip), .. } => t!("mapping-private", ip),
            PortMapping::Failed { why, .. } => t!("mapping-failed", why),
        };
        let problem = self.store_error.as_ref().map(|why| t!("store-waiting", why));
        let nowhere = if self.hidden { t!("hidden") } else { t!("not-online") };
        let warning = self.reach.warning(&self.port_mapping).map(|it| it.to_string());
        let first = [
            (t!("label-username"), self.username.clone()),
            (t!("label-display-name"), self.display_name.clone()),
            (t!("label-address"), self.address.clone().unwrap_or(nowhere)),
            (t!("label-port-mapping"), mapping),
        ];
        let rest = [
            (t!("label-receipts"), switch(self.receipts)),
            (t!("label-typing"), switch(self.typing)),
            (t!("label-accept-all"), switch(self.accept_all)),
            (t!("label-unread"), self.unread.to_string()),
            (t!("label-requests"), self.requests.to_string()),
            (t!("label-pending"), self.pending.to_string()),
            (t!("label-problem"), problem.unwrap_or_default()),
            (t!("label-problem"), warning.unwrap_or_default()),
        ];
        let roster =
            (self.has_roster == Some(false)).then(|| (t!("label-roster"), t!("no-roster")));
        let keys = self.warnings.iter().map(|it| (t!("label-problem"), it.to_string()));
        let keys = Vec::from_iter(roster.into_iter().chain(keys));
        table(&[&first[..], &self.reach.rows(), &rest, &keys].concat())
    }
}

/// State of a message.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct SendStatus {
    /// Number of the message in this profile.
    pub number: Option<u64>,
    pub message_id: String,
    pub to: String,
    #[serde(flatten, serialize_with = "with_reason")]
    pub progress: Progress,
    /// True if the message offers a file.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_file: bool,
    /// True when the message reached the requested stage.
    pub done: bool,
    /// The whole message, in the reply to `status`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message: Option<Box<MessageRow>>,
    /// Warnings about keys, in the reply to `send`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<Phrase>,
}

impl SendStatus {
    pub(super) async fn of(
        client: &Client,
        message: &MessageRef,
        wait: TargetStage,
    ) -> Result<Self, ClientError> {
        let message = find(client, message).await?;
        let row = MessageRow::explained(&client.messenger().await?, &message);
        Ok(Self {
            number: Some(message.number),
            message_id: message.id.to_string(),
            to: message.with.to_string(),
            progress: row.progress.clone(),
            done: message.stage >= wait.stage(),
            has_file: message.transfer.is_some(),
            message: Some(row.into()),
            warnings: Vec::new(),
        })
    }

    /// Returns the exit code. A message that did not reach the requested stage is not a success.
    pub(crate) fn exit_code(&self) -> u8 {
        match &self.progress.cause {
            _ if self.done => 0,
            Some(cause) if cause.code == "not-accepted" => exit_code::NOT_ACCEPTED,
            Some(cause) if cause.code == "contact-gone" => exit_code::TEMPORARY,
            None if self.progress.stage != "cancelled" => exit_code::TEMPORARY,
            _ => exit_code::ERROR,
        }
    }
}

impl Reply for SendStatus {
    fn text(&self) -> String {
        if let Some(row) = &self.message {
            return message(row);
        }
        let Self { message_id, to, .. } = self;
        let number = self.number.map(|number| format!(" (#{number})")).unwrap_or_default();
        let obstacle = self.progress.obstacle.as_deref().filter(|it| needs_remedy(it));
        let text = match (self.progress.stage.as_str(), &self.progress.cause) {
            ("pending", _) if let Some(why) = obstacle => t!("sent-no-way", why, message_id),
            ("pending", None) => t!("sent-pending", to, message_id),
            ("sent", None) => t!("sent-unconfirmed", to),
            ("delivered", None) => t!("sent-delivered", to),
            ("read", None) => t!("sent-read", to),
            _ => progress(&self.progress),
        };
        match self.number.filter(|_| self.has_file) {
            Some(file) => {
                format!("{}: {text}{number}\n{}", t!("offer"), t!("offer-stay", to, file))
            }
            None => text + &number,
        }
    }
}

/// Writes the key `reason` even if there is none, as null.
fn with_reason<S: Serializer>(progress: &Progress, serializer: S) -> Result<S::Ok, S::Error> {
    #[derive(Serialize)]
    struct WithReason<'a> {
        #[serde(flatten)]
        rest: Progress,
        reason: &'a Option<String>,
    }
    let rest = Progress { reason: None, ..progress.clone() };
    WithReason { rest, reason: &progress.reason }.serialize(serializer)
}

fn message(row: &MessageRow) -> String {
    let time = |unix_ms: Option<u64>| unix_ms.map(precise).unwrap_or_default();
    let attempts = if row.direction == "out" { row.attempts.to_string() } else { String::new() };
    let obstacle = row.progress.obstacle.as_ref().map(ToString::to_string);
    let details = table(&[
        ("id".to_owned(), row.message_id.clone()),
        (t!("label-written"), precise(row.composed_unix_ms)),
        (t!("label-attempts"), attempts),
        (t!("label-last-attempt"), time(row.last_attempt_unix_ms)),
        (t!("label-problem"), obstacle.unwrap_or_default()),
        (t!("label-next-attempt"), time(row.next_attempt_unix_ms)),
        (t!("stage", stage = "delivered"), time(row.delivered_unix_ms)),
        (t!("stage", stage = "read"), time(row.read_unix_ms)),
        (t!("note-edited"), time(row.edited_unix_ms)),
        (t!("label-expires"), time(row.expires_unix_ms)),
    ]);
    format!("{}\n{details}", in_history(row))
}

/// Aligns names and values. Rows without a value are left out.
fn table(rows: &[(String, String)]) -> String {
    let width = rows.iter().map(|(name, _)| name.chars().count()).max().unwrap_or(0);
    let rows = rows.iter().filter(|(_, value)| !value.is_empty());
    let lines = rows.map(|(name, value)| format!("{name:<width$}  {}", for_terminal(value, " ")));
    lines.collect::<Vec<_>>().join("\n")
}

fn session(state: &SessionState) -> String {
    match state {
        SessionState::None => t!("session-none"),
        SessionState::Live { until_unix_ms } => {
            t!("session-live", until = date_and_clock(*until_unix_ms))
        }
        SessionState::Over { why, reason } => {
            ending::with_reason(phrase!("session-over", why), *reason).to_string()
        }
        SessionState::Unconfirmed { why } => t!("session-unconfirmed", why),
    }
}
