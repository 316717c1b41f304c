//! Contacts, requests and conversations as text.

use crate::output::message::{name, notes};
use crate::response::row::ConversationRow;
use crate::text::escape::{for_terminal, preview, quoted};
use crate::text::language::t;
use crate::text::time::{clock, timer};

pub(crate) fn contact(row: &ConversationRow) -> String {
    let standing = [t!("standing", standing = row.standing)].into_iter();
    let path = row.path.as_ref().map(|path| t!("path", path));
    let all: Vec<String> = standing.chain(marks(row)).chain(path).collect();
    for_terminal(&format!("{:<32} {} {}", who(row), short_id(row), all.join(", ")), " ")
}

pub(crate) fn request(row: &ConversationRow) -> String {
    let who = row.username.as_deref().unwrap_or(short_id(row));
    let text = t!("request", who, count = row.request_messages);
    if row.unconfirmed { format!("{text} ({})", t!("mark-unconfirmed")) } else { text }
}

pub(crate) fn summary(row: &ConversationRow) -> String {
    let mut lines =
        vec![format!("{:<32} {}", who(row), marks(row).join(", ")).trim_end().to_owned()];
    if let Some(last) = &row.last_message {
        let arrow = if last.direction == "out" { "→ " } else { "" };
        let text = if last.text.is_empty() { notes(last) } else { preview(&last.text) };
        lines.push(format!(
            "{} #{} {arrow}{}",
            clock(last.composed_unix_ms),
            last.number,
            text.trim()
        ));
    }
    lines.extend(row.draft.as_deref().map(|text| t!("draft", text = quoted(text))));
    for_terminal(&lines.join("\n"), "    ")
}

fn marks(row: &ConversationRow) -> Vec<String> {
    let marks = [
        (row.standing == "you").then(|| t!("mark-notes")),
        row.verified.then(|| t!("mark-verified")),
        row.unconfirmed.then(|| t!("mark-unconfirmed")),
        row.new_account_id.as_ref().map(|_| t!("mark-key-changed")),
        row.new_key_messages.filter(|it| *it > 0).map(|count| t!("mark-new-key-messages", count)),
        (row.unread > 0).then(|| t!("mark-unread", count = row.unread)),
        (row.pending > 0).then(|| t!("mark-pending", count = row.pending)),
        row.awaits_acceptance.then(|| t!("mark-awaiting")),
        row.pinned.then(|| t!("mark-pinned")),
        row.muted.then(|| t!("mark-muted")),
        row.archived.then(|| t!("mark-archived")),
        (row.timer_seconds > 0).then(|| timer(row.timer_seconds).to_string()),
    ];
    marks.into_iter().flatten().collect()
}

fn who(row: &ConversationRow) -> String {
    name(&row.label(), row.nickname.as_deref())
}

fn short_id(row: &ConversationRow) -> &str {
    row.account_id.get(..8).unwrap_or_default()
}
