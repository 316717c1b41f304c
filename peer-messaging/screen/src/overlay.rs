//! Answers that cover the history: help, hits, people, safety numbers, and those of other commands.
//! Typing closes one, except in a list of choices, where it seeks.

use ratatui::style::{Color, Style};
use ratatui::text::{Line, Span};
use telegraph_interface::commands::Response;
use telegraph_interface::commands::history::Search;
use telegraph_interface::picture::Thumbnail;
use telegraph_interface::response::row::{ConversationRow, MessageRow};
use telegraph_interface::socket::holder::Holder;
use telegraph_interface::text::escape::on_one_line;
use telegraph_interface::text::language::t;
use telegraph_interface::text::time::local;
use telegraph_interface::view::online::snapshot::Snapshot;
use telegraph_interface::view::query::Query;
use telegraph_interface::view::timeline::{attributed, full_title};

use crate::keymap::Keymap;
use crate::palette::Palette;

/// Destination of a click or a choice.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Target {
    Conversation(String),
    /// Message on the screen.
    Message(u64),
    Hit {
        whom: String,
        number: u64,
        query: String,
    },
    MoreHits(Search),
}

#[derive(Debug, Default)]
pub(super) struct Overlay {
    pub(super) title: String,
    /// QR code or picture, which is never wrapped.
    pub(super) picture: Vec<Line<'static>>,
    pub(super) lines: Vec<String>,
    /// Destination of each line, if they are choices.
    pub(super) choices: Vec<Target>,
    /// Index of the chosen line, or else of the first that is visible.
    pub(super) cursor: usize,
    /// Letters that were typed to find a choice.
    pub(super) sought: String,
}

impl Overlay {
    /// Moves to the first choice that begins with the letters so far. Any other key starts anew.
    pub(super) fn seek(&mut self, letter: Option<char>) {
        self.sought =
            letter.map(|it| format!("{}{}", self.sought, it.to_lowercase())).unwrap_or_default();
        self.cursor = self
            .lines
            .iter()
            .position(|it| it.to_lowercase().starts_with(&self.sought))
            .unwrap_or(self.cursor);
    }

    pub(super) fn text(text: &str) -> Self {
        Self { lines: text.lines().map(on_one_line).collect(), ..Self::default() }
    }

    pub(super) fn of(response: &Response, palette: &Palette) -> Self {
        let mut overlay = Self::text(&response.text());
        match response {
            Response::Picture(it) if palette.has_colour => {
                (overlay.picture, overlay.lines) = (picture(it), Vec::new())
            }
            Response::SafetyNumber(_) | Response::Link(_) => {
                let length = overlay.lines.iter().take_while(|it| !it.is_empty()).count();
                let black_on_white = Style::new().fg(Color::Indexed(16)).bg(Color::Indexed(231));
                let style =
                    if palette.has_colour { black_on_white } else { Style::new().reversed() };
                overlay.picture = overlay
                    .lines
                    .drain(..length)
                    .map(|it| Span::styled(it, style).into())
                    .collect();
                overlay.lines.iter_mut().for_each(|it| {
                    *it = it.replace("`verify", "`/verify").replace("`accept", "`/accept")
                });
            }
            // Its QR code is higher than most terminals, and would hide the link.
            Response::Invitation(_) => {
                let length = overlay.lines.iter().take_while(|it| !it.is_empty()).count();
                overlay.lines.drain(..=length);
            }
            _ => {}
        }
        overlay
    }

    pub(super) fn help(keys: &Keymap) -> Self {
        let commands = t!("ui-screen-help");
        let mut help = Self { title: t!("ui-help-title"), ..Self::text(&(commands + "\n\n")) };
        help.lines.extend(
            keys.0
                .iter()
                .map(|it| format!("{:<22} {:<13} {}", it.keys.join(", "), it.name, it.meaning)),
        );
        help
    }

    pub(super) fn hits(search: Search, hits: &[MessageRow], next: Option<u64>) -> Self {
        let query = search.words.join(" ");
        let hit = |it: &MessageRow| {
            (
                hit_line(it),
                Target::Hit { whom: it.with.clone(), number: it.number, query: query.clone() },
            )
        };
        let more =
            next.map(|_| (t!("ui-older"), Target::MoreHits(Search { before: next, ..search })));
        let (lines, choices) = hits.iter().map(hit).chain(more).unzip();
        Self { title: t!("ui-hits", count = hits.len()), lines, choices, ..Self::default() }
    }

    /// Reads the hits again, which may have been deleted or have disappeared.
    pub(super) async fn update_hits(&mut self, holder: &Holder) {
        let number = |it: &Target| match it {
            Target::Hit { number, .. } => Some(*number),
            _ => None,
        };
        let numbers: Vec<u64> = self.choices.iter().map_while(number).collect();
        let query = Query::Messages(numbers.clone());
        let Ok(rows) = holder.ask::<Vec<MessageRow>>(query).await else { return };
        for (line, number) in self.lines.iter_mut().zip(numbers) {
            let row = rows.iter().find(|it| it.number == number);
            *line = row.map_or_else(|| t!("note-deleted"), hit_line);
        }
    }

    pub(super) fn people(snapshot: &Snapshot, all: &[ConversationRow], own: &str) -> Self {
        let choice = |whom: &str, title: &str, state: String| {
            (format!("{title:<32} {state}"), Target::Conversation(whom.into()))
        };
        let state = |it: &ConversationRow| match &*it.standing {
            _ if it.is_request() => t!("note-request"),
            "known" if it.waiting() > 0 => t!("mark-unread", count = it.waiting()),
            "known" if it.archived => t!("mark-archived"),
            "known" | "you" => String::new(),
            "stranger" => t!("ui-no-messages"),
            standing => t!("standing", standing),
        };
        let others = snapshot
            .people()
            .into_iter()
            .filter(|name| name != own && !all.iter().any(|it| it.whom() == name));
        let known = all.iter().map(|it| choice(it.whom(), &full_title(it), state(it)));
        let (lines, choices) =
            known.chain(others.map(|it| choice(&it, &it, t!("ui-online")))).unzip();
        Self { title: t!("ui-everyone"), lines, choices, ..Self::default() }
    }
}

fn picture(thumbnail: &Thumbnail) -> Vec<Line<'static>> {
    let cell = |(top, bottom): (&[u8; 3], &[u8; 3])| {
        Span::styled("▀", Style::new().fg((*top).into()).bg((*bottom).into()))
    };
    thumbnail
        .rows()
        .chunks(2)
        .map(|pair| pair[0].iter().zip(&pair[pair.len() - 1]).map(cell).collect())
        .collect()
}

fn hit_line(it: &MessageRow) -> String {
    format!("{}  {:<12} {}", local(it.composed_unix_ms, "%F"), it.with, attributed(it))
}
