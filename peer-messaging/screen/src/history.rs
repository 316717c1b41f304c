//! Messages as lines, and the position in them. Text of a message always stands behind a bar, so it
//! cannot pass for a heading.

use ratatui::style::Style;
use ratatui::text::{Line, Span};
use telegraph_interface::output::file;
use telegraph_interface::response::row::{ContentRow, MessageRow};
use telegraph_interface::text::escape::{for_terminal, join_lines, on_one_line};
use telegraph_interface::text::language::t;
use telegraph_interface::text::time::local;
use telegraph_interface::view::rich_text::runs;
use telegraph_interface::view::timeline::{Position, REACH, Timeline, author, remark, stage_name};
use unicode_segmentation::UnicodeSegmentation;
use unicode_width::UnicodeWidthStr;

use crate::palette::Palette;

/// Width of the bar that shows the progress of a file.
const GAUGE: usize = 20;
/// Number of lines beyond which those of a message run on, so that none can make drawing slow.
const MAX_LINES: usize = 500;

pub(super) struct History {
    pub(super) timeline: Timeline,
    pub(super) selected: Option<u64>,
    pub(super) query: String,
    pub(super) reveals: bool,
    /// Message before which "new messages" stands.
    divider: Option<u64>,
    /// Newest message when the user last jumped to the end.
    passed: Option<u64>,
    /// Message at the top of the view, and how many of its lines are above; `None` at the end.
    top: Option<(u64, usize)>,
    /// Lines, and the width for which they were made.
    rows: Vec<Row>,
    width: Option<usize>,
    pub(super) height: usize,
}

pub(super) struct Row {
    pub(super) number: u64,
    /// False for dividers and headings.
    pub(super) is_content: bool,
    /// True for the line with which a message counts as shown.
    pub(super) is_last: bool,
    pub(super) line: Line<'static>,
}

impl History {
    pub(super) fn new(timeline: Timeline, position: Position) -> Self {
        let selected = if let Position::Message(number) = position { Some(number) } else { None };
        let top = selected.or(timeline.first_unread).map(|it| (it, 0));
        Self {
            divider: timeline.first_unread,
            passed: None,
            timeline,
            selected,
            query: String::new(),
            reveals: false,
            top,
            rows: Vec::new(),
            width: None,
            height: 0,
        }
    }

    pub(super) fn position(&self) -> Position {
        self.top.map_or(Position::End, |it| Position::Message(it.0))
    }

    pub(super) fn update(&mut self, timeline: Timeline, is_attended: bool, palette: &Palette) {
        if timeline == self.timeline {
            return;
        }

        if self.timeline.first_unread.is_none() && (!is_attended || self.top.is_some()) {
            self.divider = timeline.first_unread.or(self.divider);
        }
        // The view follows new messages until the first unread one reaches its top.
        let place = |number| timeline.order.place(number);
        let first = timeline.first_unread.filter(|it| Some(place(*it)) > self.passed.map(place));
        self.top = self.top.or(first.map(|it| (it, 0)));
        self.timeline = timeline;
        // More keys may scroll before the next frame.
        if let Some(width) = self.width.take() {
            self.lay_out(width, self.height, palette);
        }
    }

    pub(super) fn follow_end(&mut self) {
        self.passed = self.timeline.conversation.last_message.as_ref().map(|it| it.number);
        (self.top, self.selected, self.query) = (None, None, String::new());
    }

    pub(super) fn scroll(&mut self, lines: isize) {
        self.set_start(self.start().saturating_add_signed(lines));
        if self.top.is_none() {
            self.passed = self.rows.last().map(|it| it.number);
        }
    }

    /// Moves the selection by one message, and brings it into view.
    pub(super) fn select(&mut self, step: isize) {
        let all = &self.timeline.messages;
        let visible = self.visible();
        let next = match all.iter().position(|it| Some(it.number) == self.selected) {
            Some(index) => all.get(index.saturating_add_signed(step)).map(|it| it.number),
            None => visible.last().map(|it| it.number),
        };
        if !visible.iter().any(|it| Some(it.number) == next && it.is_content) {
            self.top = next.map(|it| (it, 0));
        }
        self.selected = next;
    }

    /// Returns the selected message, or else the newest that is wanted.
    pub(super) fn chosen(&self, is_wanted: fn(&MessageRow) -> bool) -> Option<MessageRow> {
        let mut all = self.timeline.messages.iter();
        all.rfind(|it| self.selected.is_none_or(|number| number == it.number) && is_wanted(it))
            .cloned()
    }

    pub(super) fn lay_out(&mut self, width: usize, height: usize, palette: &Palette) {
        if self.width.replace(width) != Some(width) {
            self.rows = (0..self.timeline.messages.len())
                .flat_map(|it| self.rows_of(it, width, palette))
                .collect();
        }
        // A timeline is certain to fill this many lines.
        self.height = height.min(2 * REACH - 2);
        self.set_start(self.start());
    }

    pub(super) fn visible(&self) -> &[Row] {
        &self.rows[self.start()..self.rows.len().min(self.start() + self.height)]
    }

    fn last_start(&self) -> usize {
        self.rows.len().saturating_sub(self.height)
    }

    fn start(&self) -> usize {
        let place = |number| self.timeline.order.place(number);
        let find = |(number, above): (u64, usize)| {
            let own = self.rows.iter().position(|it| it.number == number).map(|it| it + above);
            own.or_else(|| self.rows.iter().position(|it| place(it.number) > place(number)))
        };
        self.top.and_then(find).unwrap_or(usize::MAX).min(self.last_start())
    }

    fn set_start(&mut self, start: usize) {
        let start = start.min(self.last_start());
        let row =
            self.rows.get(start).filter(|_| start < self.last_start() || self.timeline.has_newer);
        self.top = row.map(|row| {
            (row.number, self.rows[..start].iter().filter(|it| it.number == row.number).count())
        });
    }

    fn rows_of(&self, index: usize, width: usize, palette: &Palette) -> Vec<Row> {
        let message = &self.timeline.messages[index];
        let day = |it: &MessageRow| local(it.composed_unix_ms, "%F");
        let is_new_day =
            self.timeline.messages[..index].last().is_none_or(|it| day(it) != day(message));
        let divider =
            |text: String, style| Line::styled(format!("{:─^width$}", format!(" {text} ")), style);
        let above = [
            is_new_day.then(|| divider(day(message), palette.quiet)),
            (self.divider == Some(message.number))
                .then(|| divider(t!("ui-new-messages"), palette.accent)),
            message.gap.then(|| divider(t!("gap", with = message.with), palette.warning)),
        ];
        let bar = Span::styled("▎ ", if message.is_own() { palette.quiet } else { palette.accent });
        let content = self
            .content(message, palette)
            .into_iter()
            .flat_map(|it| wrap(it, width.saturating_sub(2)));
        let below = self
            .timeline
            .key_changes_after(index)
            .then(|| wrap(vec![self.timeline.key_change().into()], width.saturating_sub(4)));
        let style = if self.timeline.is_key_change_signed() { palette.quiet } else { palette.bad };
        let below =
            below.into_iter().flatten().map(|it| divider(it.to_string().trim().into(), style));
        let row = |is_content| {
            move |line| Row { number: message.number, is_content, is_last: false, line }
        };
        let above = above
            .into_iter()
            .flatten()
            .chain(wrap(heading(message, palette), width))
            .map(row(false));
        let content = content.map(|line| [bar.clone()].into_iter().chain(line).collect());
        let mut rows: Vec<Row> = above.chain(content.map(row(true))).collect();
        rows.last_mut().into_iter().for_each(|it| it.is_last = true);
        rows.extend(below.map(row(false)));
        rows
    }

    /// Returns the paragraphs of a message: at least one.
    fn content(&self, message: &MessageRow, palette: &Palette) -> Vec<Vec<Span<'static>>> {
        let notes = [
            self.timeline.quote(message).map(|it| format!("↪ {it}")),
            remark(message),
            file::note(message).map(|it| it.replace("; `files", "; `/files")),
            gauge(message),
        ];
        let mut all: Vec<_> = notes
            .into_iter()
            .flatten()
            .map(|it| vec![Span::styled(on_one_line(&it), palette.accent.italic())])
            .collect();
        let add = |style: Style, name: &&str| match *name {
            "bold" => style.bold(),
            "italic" => style.italic(),
            "strikethrough" => style.crossed_out(),
            "code" => style.patch(palette.good),
            "link" => style.underlined(),
            "hit" => style.reversed(),
            _ => style,
        };
        if !message.text.is_empty() || all.is_empty() {
            let line_break = if message.text.lines().count() > MAX_LINES { "↵" } else { "\n" };
            let runs = runs(message, &self.query).into_iter();
            all.push(
                runs.map(|it| {
                    Span::styled(
                        for_terminal(&join_lines(it.text, line_break), ""),
                        it.styles.iter().fold(Style::new(), add),
                    )
                })
                .collect(),
            );
        }
        all
    }
}

fn heading(message: &MessageRow, palette: &Palette) -> Vec<Span<'static>> {
    let stage = &*message.progress.stage;
    let (mark, style) = match stage {
        "pending" => ("◷", palette.warning),
        "sent" => ("✓", palette.quiet),
        "delivered" => ("✓✓", palette.quiet),
        "read" => ("✓✓", palette.good),
        _ => ("!", palette.bad),
    };
    let note = |text: String| Span::styled(format!(" · {}", on_one_line(&text)), palette.quiet);
    let parts = [
        Some(Span::styled(
            author(message),
            if message.is_own() { Style::new() } else { palette.accent }.bold(),
        )),
        Some(Span::styled(
            format!(" {} #{}", local(message.composed_unix_ms, "%R"), message.number),
            palette.quiet,
        )),
        message.is_own().then(|| Span::styled(format!(" {mark} {}", stage_name(stage)), style)),
        message.expires_unix_ms.map(|_| note(t!("label-expires"))),
        message.forwarded.then(|| note(t!("note-forwarded"))),
        message.edited_unix_ms.map(|_| note(t!("note-edited"))),
        message.own_reaction.as_ref().map(|emoji| note(t!("note-own-reaction", emoji))),
        message
            .their_reaction
            .as_ref()
            .and_then(|it| it.graphemes(true).next())
            .map(|it| note(format!("{} {it}", message.with))),
    ];
    parts.into_iter().flatten().collect()
}

fn gauge(message: &MessageRow) -> Option<String> {
    let ContentRow::File { size_bytes, .. } = message.content else { return None };
    let done_bytes = message.transfer.as_ref()?.done_bytes;
    let filled = (1..size_bytes)
        .contains(&done_bytes)
        .then(|| (done_bytes * GAUGE as u64 / size_bytes) as usize)?;
    Some(format!("{:░<GAUGE$}", "█".repeat(filled)))
}

/// Breaks a paragraph at line breaks, after spaces, and within words that are wider than a line.
/// Unlike the library's own wrapping, this gives the lines, for scrolling and the mouse.
pub(super) fn wrap(spans: Vec<Span<'_>>, width: usize) -> Vec<Line<'static>> {
    let (mut lines, mut line, mut used) = (Vec::new(), Line::default(), 0);
    for span in spans {
        for word in span.content.split_inclusive([' ', '\n']) {
            let parts = if word.trim_end().width() > width {
                word.graphemes(true).collect()
            } else {
                vec![word]
            };
            for part in parts {
                if used > 0 && used + part.trim_end().width() > width && !part.trim().is_empty() {
                    lines.push(std::mem::take(&mut line));
                    used = 0;
                }
                match (line.spans.last_mut(), part.trim_end_matches('\n')) {
                    (Some(last), text) if last.style == span.style => {
                        last.content.to_mut().push_str(text)
                    }
                    (_, text) => line.push_span(Span::styled(text.to_owned(), span.style)),
                }
                used += part.width();
                if part.ends_with('\n') {
                    lines.push(std::mem::take(&mut line));
                    used = 0;
                }
            }
        }
    }
    lines.push(line);
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrapping_loses_nothing_and_fits_every_width() {
        let text = "one  two 日本語のことば\n\nunpronounceable e\u{301}";
        for width in 0..30 {
            let lines: Vec<String> =
                wrap(vec![text.into()], width).iter().map(ToString::to_string).collect();
            assert_eq!(lines.concat(), text.replace('\n', ""));
            assert!(lines.iter().all(|it| it.trim_end().width() <= width.max(2)), "{lines:?}");
        }
    }
}
