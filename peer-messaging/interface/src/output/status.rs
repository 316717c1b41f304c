//! State of the client, of its account and of one message, as text.

use telegraph_sdk::PortMapping;
use telegraph_sdk::client::WhoAmI;
use telegraph_sdk::session::SessionState;

use crate::output::message::{in_history, progress};
use crate::response::row::MessageRow;
use crate::response::{SendStatus, Status};
use crate::text::escape::for_terminal;
use crate::text::language::t;
use crate::text::time::precise;

pub(super) fn whoami(who: &WhoAmI) -> String {
    let locked = || t!("locked");
    table(&[
        (t!("label-username"), who.username.clone().unwrap_or_else(|| t!("no-contacts"))),
        (t!("label-account"), who.account_id.clone().unwrap_or_else(locked)),
        (t!("label-device"), who.device_id.clone()),
        (t!("label-cluster"), who.cluster_id.clone().unwrap_or_else(|| t!("no-cluster"))),
        (t!("label-session"), session(&who.session)),
        (t!("label-address"), who.address.clone().unwrap_or_else(|| t!("not-online"))),
        (t!("label-pending"), who.pending.map_or_else(locked, |count| count.to_string())),
        (t!("label-managers"), who.managers.join(", ")),
    ])
}

pub(super) fn client(status: &Status) -> String {
    let switch = |is_on| if is_on { t!("on") } else { t!("off") };
    let mapping = match &status.port_mapping {
        PortMapping::Off => switch(false),
        PortMapping::Searching => t!("mapping-searching"),
        PortMapping::Mapped { address, protocol } => format!("{address} ({protocol})"),
        PortMapping::Failed { private_address: Some(ip), .. } => t!("mapping-private", ip),
        PortMapping::Failed { why, .. } => t!("mapping-failed", why),
    };
    let problem = status.store_error.as_ref().map(|why| t!("store-waiting", why));
    let nowhere = if status.hidden { t!("hidden") } else { t!("not-online") };
    table(&[
        (t!("label-username"), status.username.clone()),
        (t!("label-display-name"), status.display_name.clone()),
        (t!("label-address"), status.address.clone().unwrap_or(nowhere)),
        (t!("label-port-mapping"), mapping),
        (t!("label-receipts"), switch(status.receipts)),
        (t!("label-typing"), switch(status.typing)),
        (t!("label-accept-all"), switch(status.accept_all)),
        (t!("label-unread"), status.unread.to_string()),
        (t!("label-requests"), status.requests.to_string()),
        (t!("label-pending"), status.pending.to_string()),
        (t!("label-problem"), problem.unwrap_or_default()),
    ])
}

pub(super) fn message(row: &MessageRow) -> String {
    let time = |unix_ms: Option<u64>| unix_ms.map(precise).unwrap_or_default();
    let attempts = if row.direction == "out" { row.attempts.to_string() } else { String::new() };
    let details = table(&[
        ("id".to_owned(), row.message_id.clone()),
        (t!("label-written"), precise(row.composed_unix_ms)),
        (t!("label-attempts"), attempts),
        (t!("label-last-attempt"), time(row.last_attempt_unix_ms)),
        (t!("label-next-attempt"), time(row.next_attempt_unix_ms)),
        (t!("stage", stage = "delivered"), time(row.delivered_unix_ms)),
        (t!("stage", stage = "read"), time(row.read_unix_ms)),
        (t!("note-edited"), time(row.edited_unix_ms)),
        (t!("label-expires"), time(row.expires_unix_ms)),
    ]);
    format!("{}\n{details}", in_history(row))
}

pub(super) fn sent(report: &SendStatus) -> String {
    let SendStatus { message_id, to, .. } = report;
    let number = report.number.map(|number| format!(" (#{number})")).unwrap_or_default();
    let text = match (report.progress.stage.as_str(), &report.progress.cause) {
        ("pending", None) => t!("sent-pending", to, message_id),
        ("sent", None) => t!("sent-unconfirmed", to),
        ("delivered", None) => t!("sent-delivered", to),
        ("read", None) => t!("sent-read", to),
        _ => progress(&report.progress),
    };
    match report.number.filter(|_| report.has_file) {
        Some(file) => format!("{}: {text}{number}\n{}", t!("offer"), t!("offer-stay", to, file)),
        None => text + &number,
    }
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
            t!("session-live", until = crate::text::time::date_and_clock(*until_unix_ms))
        }
        SessionState::Over { why } => t!("session-over", why),
        SessionState::Unconfirmed { why } => t!("session-unconfirmed", why),
    }
}
