//! Output of commands: plain text for people, JSON for programs, and nothing else on stdout.

mod conversation;
pub mod file;
pub mod message;
mod status;
pub mod stdout;

use std::io::{self, Write};

use qrcode::render::unicode::Dense1x2;
use qrcode::{EcLevel, QrCode};

use crate::response::row::{DeviceRow, PeerRow, SessionRow};
use crate::response::{Response, Safety};
use crate::text::escape::for_terminal;
use crate::text::language::t;
use crate::text::time::{date_and_clock, duration, localized};

/// Prints an answer on stdout. A closed pipe is not an error.
pub fn print(response: &Response, json: bool) -> io::Result<()> {
    print_text(&format(response, json)?)
}

pub fn format(response: &Response, json: bool) -> io::Result<String> {
    Ok(if json { serde_json::to_string(response)? } else { to_text(response) })
}

/// Prints a text on stdout. A closed pipe is not an error.
pub fn print_text(text: &str) -> io::Result<()> {
    match stdout::write_line(text) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        outcome => outcome,
    }
}

/// Prints one line for the user on stderr.
pub fn note(text: &str) {
    let _ = writeln!(io::stderr().lock(), "{text}");
}

pub fn to_text(response: &Response) -> String {
    match response {
        Response::Whoami(who) => status::whoami(who),
        Response::Status(client) => status::client(client),
        Response::Sent(sent) => {
            sent.message.as_deref().map_or_else(|| status::sent(sent), status::message)
        }
        Response::Peers { peers } => list(peers, peer, t!("no-peers")),
        Response::Contacts { contacts } => list(contacts, conversation::contact, t!("no-contacts")),
        Response::Requests { requests } => list(requests, conversation::request, t!("no-requests")),
        Response::Conversations { conversations } => {
            list(conversations, conversation::summary, t!("no-conversations"))
        }
        Response::Hits { messages, next: Some(number) } => {
            format!(
                "{}\n{}",
                list(messages, message::in_history, String::new()),
                t!("more-hits", number)
            )
        }
        Response::Messages { messages, .. } | Response::Hits { messages, .. } => {
            list(messages, message::in_history, t!("no-messages"))
        }
        Response::Sessions { sessions } => list(sessions, session, String::new()),
        Response::Devices { devices } => list(devices, device, String::new()),
        Response::Files { messages, next } => {
            let more = next.map(|number| t!("more-files", number) + "\n");
            more.unwrap_or_default() + &list(messages, file::line, t!("no-files"))
        }
        Response::Picture(picture) => picture.draw(stdout::is_styled()),
        Response::SafetyNumber(number) => safety_number(number),
        Response::Retention { messages, files } => {
            let [messages, files] =
                [messages, files].map(|it| duration(*it).unwrap_or_else(|| t!("no-limit")));
            t!("retention", messages, files)
        }
        Response::Exported(it) => file::exported(it),
        Response::Imported(it) => file::imported(it),
        Response::Recovered { recovery_code } => {
            format!("{}\n\n    {recovery_code}\n", t!("recovered"))
        }
        Response::Link { link } => format!("{}\n{link}", qr_code(link)),
        Response::Subscribed { cursor } => cursor.to_string(),
        Response::Enrolled { username, recovery_code, .. } => {
            format!("{}\n\n    {recovery_code}\n", t!("enrolled", username))
        }
        Response::Done { phrase, .. } => {
            let mut phrase = phrase.clone();
            if let Some(when) = phrase.arguments.get_mut("when")
                && let Some(here) = localized(when)
            {
                *when = here;
            }
            phrase.to_string()
        }
    }
}

fn list<T>(rows: &[T], line: fn(&T) -> String, none: String) -> String {
    if rows.is_empty() { none } else { rows.iter().map(line).collect::<Vec<_>>().join("\n") }
}

/// Returns a QR code of block characters. On a terminal it is black on white in every theme.
fn qr_code(text: &str) -> String {
    let Ok(code) = QrCode::with_error_correction_level(text, EcLevel::L) else {
        return String::new();
    };
    let (on, off) = if stdout::is_styled() { ("\x1b[30;107m", "\x1b[0m") } else { ("", "") };
    code.render::<Dense1x2>().build().lines().map(|line| format!("{on}{line}{off}\n")).collect()
}

fn peer(peer: &PeerRow) -> String {
    let address = peer.address.clone().unwrap_or_else(|| t!("not-reachable"));
    let account = peer.account_id.get(..8).unwrap_or_default();
    let mark =
        if peer.you { format!(" ({})", t!("standing", standing = "you")) } else { String::new() };
    for_terminal(&format!("{:<32} {account:<8} {address}{mark}", peer.username), " ")
}

fn session(session: &SessionRow) -> String {
    let mark = if session.current { t!("this-session") } else { String::new() };
    let name = if session.device_name.is_empty() { &t!("unnamed") } else { &session.device_name };
    let since = date_and_clock(session.created_unix_ms);
    let until = date_and_clock(session.expires_unix_ms);
    let row = format!("{} {name:<20} {} {mark}", session.session_id, t!("period", since, until));
    for_terminal(row.trim_end(), " ")
}

fn device(device: &DeviceRow) -> String {
    let mark = if device.current { t!("this-device") } else { t!("other-device") };
    let name = if device.name.is_empty() { &t!("unnamed") } else { &device.name };
    for_terminal(
        &format!("{} {name:<20} {} {mark}", device.device_id, date_and_clock(device.added_unix_ms)),
        " ",
    )
}

fn safety_number(number: &Safety) -> String {
    let rows = |parts: Vec<String>, each| {
        parts.chunks(each).map(|row| format!("    {}\n", row.join(" "))).collect::<String>()
    };
    let digits = rows(number.digits.split(' ').map(Into::into).collect(), 4);
    let (emoji, who) = (rows(number.emoji.chars().map(Into::into).collect(), 8), &number.with);
    let advice = match (number.key_changed, number.verified) {
        (true, _) => t!("verify-changed", who),
        (_, true) => t!("verified", who),
        _ => t!("verify-advice", who),
    };
    format!("{}\n{digits}\n{emoji}\n{advice}", qr_code(&number.digits.replace(' ', "")))
}
