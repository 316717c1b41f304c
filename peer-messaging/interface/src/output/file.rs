//! Files as text.

use crate::response::row::{ContentRow, MessageRow};
use crate::text::escape::{on_one_line, quoted};
use crate::text::language::t;

/// Describes the file of a message on one line.
pub fn line(row: &MessageRow) -> String {
    let who = if row.direction == "in" {
        format!("{} →", row.with)
    } else {
        format!("→ {}", row.with)
    };
    on_one_line(&format!("#{} {who} {}", row.number, note(row).unwrap_or_default()))
}

/// Returns name, size and state of the file of a message, and the command for the next step.
pub fn note(row: &MessageRow) -> Option<String> {
    let (ContentRow::File { name, size_bytes, width, height, .. }, Some(transfer)) =
        (&row.content, &row.transfer)
    else {
        return None;
    };
    let (name, size, number) = (quoted(name), size(*size_bytes), row.number);
    let what = match width {
        0 => t!("note-file", name, size),
        _ => t!("note-picture", name, width, height, size),
    };
    let step = match (transfer.state.as_str(), row.direction.as_str()) {
        ("offered", "in") => format!("; `files accept {number}`"),
        ("complete", "in") => format!("; `files save {number} PATH`"),
        ("paused", _) => format!("; `files resume {number}`"),
        _ => String::new(),
    };
    Some(format!("{what}, {}{step}", progress(row)?))
}

/// Describes the state of the file of a message.
pub fn progress(row: &MessageRow) -> Option<String> {
    let (ContentRow::File { size_bytes, .. }, Some(transfer)) = (&row.content, &row.transfer)
    else {
        return None;
    };
    if transfer.state == "offered" && row.delivered_unix_ms.is_none() {
        return Some(t!("offer-undelivered", who = row.with));
    }
    let percent = transfer.done_bytes.saturating_mul(100).checked_div(*size_bytes).unwrap_or(0);
    Some(t!("transfer-state", state = transfer.state, percent, who = row.with))
}

/// Formats a size such as `1.5 MiB`.
pub fn size(bytes: u64) -> String {
    let unit = [(30, "GiB"), (20, "MiB"), (10, "KiB")].into_iter().find(|it| bytes >> it.0 > 0);
    unit.map_or(format!("{bytes} B"), |(bits, name)| {
        format!("{:.1} {name}", bytes as f64 / f64::from(1 << bits))
    })
}
