//! Layout of the screen. Only its own text moves the composer.

use ratatui::Frame;
use ratatui::layout::Constraint::{Fill, Length};
use ratatui::layout::{Layout, Rect};
use ratatui::style::Style;
use ratatui::text::{Line, Span, Text};
use ratatui::widgets::{Block, BorderType, Borders, Padding};
use ratatui_textarea::CursorMove;
use telegraph_interface::response::row::ConversationRow;
use telegraph_interface::socket::holder::Holder;
use telegraph_interface::text::escape::on_one_line;
use telegraph_interface::text::language::t;
use telegraph_interface::text::time::{local, timer};
use telegraph_interface::view::online::availability::Availability;
use telegraph_interface::view::timeline::{Position, full_title, title};
use telegraph_sdk::internal::unix_ms;

use crate::completion::columns;
use crate::history::wrap;
use crate::keymap::Action;
use crate::overlay::Target;
use crate::state::{Chat, text_of};

/// Width of the list, and the least width of a screen that has one.
const LIST_WIDTH: u16 = 26;
const TWO_COLUMNS: u16 = 70;
/// Maximum number of lines in the composer.
const COMPOSER_LINES: usize = 6;
/// Minimum width of a text beside a picture.
const CAPTION_WIDTH: u16 = 36;

impl Chat {
    pub(super) fn draw(&mut self, frame: &mut Frame<'_>) {
        let area = frame.area();
        self.targets.clear();
        frame.buffer_mut().set_style(area, self.palette.base);
        let typed =
            wrap(vec![text_of(self.editor()).into()], area.width.saturating_sub(3).into()).len();
        let candidates = Text::from_iter(columns(&self.candidates, area));
        let [body, offered, composer, hints] = area.layout(&Layout::vertical([
            Fill(1),
            Length(candidates.height() as u16),
            Length(typed.min(COMPOSER_LINES) as u16 + 2),
            Length(1),
        ]));
        if self.overlay.is_some() {
            self.draw_overlay(frame, body);
        } else {
            let width = if area.width < TWO_COLUMNS { 0 } else { LIST_WIDTH };
            let [list, conversation] = body.layout(&Layout::horizontal([Length(width), Fill(1)]));
            self.draw_list(frame, list);
            self.draw_conversation(frame, conversation);
        }
        frame.render_widget(candidates.style(self.palette.accent), offered);
        self.draw_composer(frame, composer, typed);
        let elsewhere =
            self.listed().0.iter().any(|it| it.wants_attention() && it.whom() != self.whom());
        let keys =
            [Action::Help, Action::Quit, if elsewhere { Action::Unread } else { Action::People }];
        frame.render_widget(
            Line::styled(
                format!(" {}", keys.map(|it| self.keys.hint(it)).join(" · ")),
                self.palette.quiet,
            ),
            hints,
        );
    }

    fn frame(&self, title: &str) -> Block<'static> {
        let title = if title.is_empty() { String::new() } else { format!(" {title} ") };
        Block::bordered()
            .border_type(BorderType::Rounded)
            .border_style(self.palette.accent)
            .title(title)
    }

    fn draw_composer(&mut self, frame: &mut Frame<'_>, area: Rect, lines: usize) {
        let block = self.frame(&if self.command.is_some() {
            t!("ui-command")
        } else {
            title(&self.history.timeline.conversation)
        });
        let (inner, editor) = (block.inner(area), self.editor());
        frame.render_widget(block, area);
        if inner.is_empty() {
            return;
        }
        // The editor does not scroll back by itself when its text shrinks.
        let (cursor, top) = (editor.cursor(), editor.scroll_offset().0);
        if usize::from(top) > lines.saturating_sub(inner.height.into()) {
            editor.scroll((-i16::MAX, 0));
            editor.move_cursor(CursorMove::Jump(cursor.0 as u16, cursor.1 as u16));
        }
        frame.render_widget(&*editor, inner);
        let (cursor, (top, left)) = (editor.screen_cursor(), editor.scroll_offset());
        frame.set_cursor_position((
            inner.x + (cursor.col as u16).saturating_sub(left),
            inner.y + (cursor.row as u16).saturating_sub(top),
        ));
    }

    fn presence(&self, with: &ConversationRow) -> Span<'static> {
        match self.snapshot.availability(with) {
            _ if with.standing == "you" => Span::default(),
            _ if with.is_request() => Span::styled(t!("note-request"), self.palette.warning),
            _ if self.shares_typing && self.snapshot.is_typing(with.whom()) => {
                Span::styled(t!("ui-typing"), self.palette.good)
            }
            it @ Availability::Online => Span::styled(format!("● {it}"), self.palette.good),
            it => Span::styled(format!("○ {it}"), self.palette.quiet),
        }
    }

    fn draw_list(&mut self, frame: &mut Frame<'_>, area: Rect) {
        let block = Block::new().borders(Borders::RIGHT).border_style(self.palette.quiet);
        let (inner, (all, index), mut targets) = (block.inner(area), self.listed(), Vec::new());
        frame.render_widget(block, area);
        let first = (index + 1).saturating_sub(usize::from(inner.height / 2));
        for ((at, it), row) in all.into_iter().enumerate().skip(first).zip(inner.rows().step_by(2))
        {
            let count =
                if it.waiting() > 0 { format!("({}) ", it.waiting()) } else { String::new() };
            let style = match at == index {
                true => self.palette.accent.reversed(),
                false if it.wants_attention() => self.palette.accent.bold(),
                false => Style::new(),
            };
            let name = format!("{} {count}{}", if at == index { '›' } else { ' ' }, full_title(it));
            let draft = if it.draft.is_some() && at != index { " ✎" } else { "" };
            let state = match it.unconfirmed && !it.is_request() {
                true => Span::styled(t!("mark-unconfirmed"), self.palette.warning),
                false => self.presence(it),
            };
            let area = Rect { height: 2, ..row }.intersection(inner);
            frame.render_widget(
                Text::from(vec![
                    Line::styled(name, style),
                    vec!["  ".into(), state, draft.into()].into(),
                ]),
                area,
            );
            targets.push((area, Target::Conversation(it.whom().into())));
        }
        self.targets.extend(targets);
    }

    fn heading(&self) -> Line<'static> {
        let (with, palette) = (&self.history.timeline.conversation, &self.palette);
        let mut line = Line::from(vec![
            Span::styled(full_title(with) + "  ", Style::new().bold()),
            self.presence(with),
        ]);
        let mut add =
            |text: String, style| line.push_span(Span::styled(format!(" · {text}"), style));
        if with.verified {
            add(format!("✓ {}", t!("ui-verified")), palette.good);
        } else if with.standing != "you" {
            add(t!("ui-unverified"), palette.quiet);
        }
        if let Some(path) = self.history.timeline.path.filter(|_| with.is_accepted()) {
            add(t!("path", path), palette.quiet);
        }
        if with.timer_seconds > 0 {
            add(timer(with.timer_seconds).to_string(), palette.quiet);
        }
        if let Availability::Offline { last_seen_unix_ms: Some(seen) } =
            self.snapshot.availability(with)
        {
            add(format!("{} {}", t!("ui-last-seen"), local(seen, "%F %R")), palette.quiet);
        }
        line
    }

    /// Returns what stands between the history and the composer, the most urgent first.
    fn banners(&self) -> Vec<(String, Style)> {
        let (timeline, palette) = (&self.history.timeline, &self.palette);
        let (with, who) = (&timeline.conversation, title(&timeline.conversation));
        if let Some(absence) = self.holder.absence() {
            let advice = matches!(self.holder, Holder::Other(_)).then(|| t!("ui-screen-waits"));
            let all = [absence.error.to_string()].into_iter().chain(absence.detail);
            let advice = advice.map(|it| (it, palette.warning));
            return all.map(|it| (it, palette.bad)).chain(advice).collect();
        }
        let retry = |why: String, at: Option<u64>| {
            let seconds = at.unwrap_or(0).saturating_sub(unix_ms()).div_ceil(1000);
            format!(
                "{why} ({}: {seconds} s; {})",
                t!("label-next-attempt"),
                self.keys.hint(Action::Retry)
            )
        };
        let warnings = [
            (with.is_request() || with.standing == "ignored")
                .then(|| t!("ui-request", who) + " /read /accept /ignore /block"),
            (with.standing == "blocked").then(|| t!("ui-blocked", who) + " /unblock"),
            with.key_warning(&who).map(|it| format!("{it} /verify")),
            with.unconfirmed.then(|| t!("page-contact-unconfirmed", who) + " /verify"),
            timeline.is_gone.then(|| t!("contact-gone", who)),
            with.awaits_acceptance.then(|| t!("not-accepted", who)),
            self.snapshot.outage().map(|it| retry(it.to_string(), Some(it.next_try_unix_ms))),
            timeline
                .delay(self.snapshot.availability(with))
                .map(|it| retry(it, timeline.next_try_unix_ms())),
        ];
        let hints = [
            self.late_answer.as_ref().map(|_| t!("ui-answered")),
            (!self.tasks.is_empty()).then(|| t!("ui-working")),
            (with.standing == "you" && timeline.messages.is_empty())
                .then(|| t!("ui-screen-welcome")),
        ];
        let outcome = self
            .outcome
            .clone()
            .map(|(text, is_error)| (text, if is_error { palette.bad } else { palette.good }));
        let warnings = warnings
            .into_iter()
            .flatten()
            .chain(self.snapshot.warnings.iter().map(ToString::to_string));
        let hints = hints.into_iter().flatten().map(|it| (it, palette.quiet));
        outcome.into_iter().chain(warnings.map(|it| (it, palette.warning))).chain(hints).collect()
    }

    fn draw_conversation(&mut self, frame: &mut Frame<'_>, area: Rect) {
        let area = Block::new().padding(Padding::left(1)).inner(area);
        let banner = |(text, style): (String, Style)| {
            wrap(vec![Span::styled(on_one_line(&text), style)], area.width.into())
        };
        let banners: Text<'_> =
            self.banners().into_iter().flat_map(banner).take((area.height / 2).into()).collect();
        // A long name must not push "Not verified" out of sight.
        let words = Text::from(wrap(self.heading().spans, area.width.into()));
        let [heading, history, more, below] = area.layout(&Layout::vertical([
            Length(words.height().clamp(2, 4) as u16),
            Fill(1),
            Length(1),
            Length(banners.height() as u16),
        ]));
        frame.render_widget(words, heading);
        frame.render_widget(banners, below);
        self.history.lay_out(history.width.into(), history.height.into(), &self.palette);
        for (row, area) in self.history.visible().iter().rev().zip(history.rows().rev()) {
            frame.render_widget(&row.line, area);
            if row.is_content {
                self.targets.push((area, Target::Message(row.number)));
                if self.history.selected == Some(row.number) {
                    frame.render_widget(Span::styled("▶", self.palette.warning), area);
                }
            }
        }
        if self.history.position() != Position::End {
            let count = self.history.timeline.conversation.unread;
            let unread = if count > 0 { t!("mark-unread", count) + " · " } else { String::new() };
            let text = format!("↓ {unread}{}", self.keys.hint(Action::Latest));
            frame.render_widget(Line::styled(text, self.palette.accent).right_aligned(), more);
        }
    }

    fn draw_overlay(&mut self, frame: &mut Frame<'_>, area: Rect) {
        let Some(mut overlay) = self.overlay.take() else { return };
        let block = self
            .frame(&overlay.title)
            .title(on_one_line(&overlay.sought))
            .title_bottom(format!(" ↑↓ · {} ", self.keys.hint(Action::Cancel)));
        let error = self.outcome.as_ref().map(|it| on_one_line(&it.0)).unwrap_or_default();
        let block = block.title_bottom(Span::styled(error, self.palette.bad));
        let (mut inner, mut lines) = (block.inner(area), overlay.picture.clone());
        frame.render_widget(block, area);
        let (width, height) =
            (lines.first().map_or(0, |it| it.width() as u16 + 1), usize::from(inner.height));
        if inner.width >= width + CAPTION_WIDTH && lines.len() <= height {
            frame.render_widget(Text::from(std::mem::take(&mut lines)), inner);
            (inner.x, inner.width) = (inner.x + width, inner.width - width);
        }
        let first = if overlay.choices.is_empty() {
            lines.extend(
                overlay.lines.iter().flat_map(|it| wrap(vec![it.into()], inner.width.into())),
            );
            overlay.cursor = overlay.cursor.min(lines.len().saturating_sub(height));
            overlay.cursor
        } else {
            overlay.cursor = overlay.cursor.min(overlay.choices.len() - 1);
            lines.extend(overlay.lines.iter().map(|it| Line::from(format!("  {it}"))));
            lines[overlay.cursor] = Line::styled(
                format!("› {}", overlay.lines[overlay.cursor]),
                self.palette.accent.reversed(),
            );
            (overlay.cursor + 1).saturating_sub(height)
        };
        frame.render_widget(Text::from_iter(lines.into_iter().skip(first)), inner);
        self.targets.extend(inner.rows().zip(overlay.choices.iter().skip(first).cloned()));
        self.overlay = Some(overlay);
    }
}
