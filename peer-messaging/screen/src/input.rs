//! Effects of keys, of the mouse and of pasted text.

use std::ops::Range;
use std::time::Duration;

use crossterm::clipboard::CopyToClipboard;
use crossterm::event::{
    Event, KeyCode, KeyEvent, KeyModifiers, MouseButton, MouseEvent, MouseEventKind,
};
use peer_messaging::MAX_TEXT_BYTES;
use ratatui_textarea::{CursorMove, TextArea};
use telegraph_interface::CommandError;
use telegraph_interface::commands::Request;
use telegraph_interface::commands::arguments::{MessageRef, TargetStage};
use telegraph_interface::commands::conversations::Connect;
use telegraph_interface::commands::status::ShowStatus;
use telegraph_interface::commands::typed_line::TypedLine;
use telegraph_interface::response::row::ContentRow;
use telegraph_interface::text::language::t;
use telegraph_interface::view::query::Query;
use telegraph_interface::view::timeline::Position;
use tokio::time::Instant;
use unicode_segmentation::UnicodeSegmentation;

use crate::keymap::Action;
use crate::overlay::{Overlay, Target};
use crate::state::{Chat, editor, text_of, typeable};

const TYPING_INTERVAL: Duration = Duration::from_secs(3);
/// Number of lines for a step of the wheel.
const WHEEL: isize = 3;

impl Chat {
    pub(super) async fn handle(&mut self, event: Event) {
        let mut outcome = Ok(());
        match event {
            Event::FocusLost => self.last_input = None,
            Event::Resize(..) | Event::Mouse(MouseEvent { kind: MouseEventKind::Moved, .. }) => {}
            _ => (self.last_input, self.candidates) = (Some(Instant::now()), Vec::new()),
        }
        match event {
            _ if self.is_leaving => {}
            Event::Key(key) => outcome = self.press(key).await,
            Event::Mouse(mouse) => outcome = self.point(mouse).await,
            Event::Paste(text) => self.change(|editor| {
                // Pasted text is never a command.
                let (text, cursor) = (typeable(&text), editor.cursor());
                let escape =
                    if (cursor.0, cursor.1) == (0, 0) && text.starts_with('/') { "/" } else { "" };
                editor.insert_str(escape.to_owned() + &text)
            }),
            Event::FocusGained | Event::FocusLost | Event::Resize(..) => {}
        }
        outcome.unwrap_or_else(|error| self.fail(error));
    }

    async fn press(&mut self, key: KeyEvent) -> Result<(), CommandError> {
        // An error stays while the user types on.
        let action = self.keys.action(key);
        let action = action.filter(|it| *it != Action::Complete || self.can_complete());
        self.outcome.take_if(|(_, is_error)| action.is_some() || !*is_error);
        let control = |letter| key == KeyEvent::new(KeyCode::Char(letter), KeyModifiers::CONTROL);
        match (action, key.code, &self.overlay) {
            (_, KeyCode::Enter, Some(overlay)) => {
                match overlay.choices.get(overlay.cursor).cloned() {
                    Some(choice) => self.go(choice).await?,
                    None => self.overlay = None,
                }
            }
            (Some(action), ..) => self.act(action).await?,
            (_, KeyCode::Up, Some(_)) => self.scroll(-1).await,
            (_, KeyCode::Down, Some(_)) => self.scroll(1).await,
            (_, code, Some(overlay)) if !overlay.choices.is_empty() => {
                self.overlay.iter_mut().for_each(|it| it.seek(code.as_char()))
            }
            _ if control('u') => self.change(TextArea::delete_line_by_head),
            _ if control('z') => self.change(TextArea::undo),
            _ => self.change(|editor| pass_key(editor, key)),
        }
        Ok(())
    }

    /// Edits the text, unless it would become too long to be stored.
    pub(super) fn change(&mut self, edit: impl FnOnce(&mut TextArea<'static>) -> bool) {
        let limit = text_of(self.editor()).len().max(MAX_TEXT_BYTES);
        if !edit(self.editor()) {
            return;
        }
        (self.overlay, self.has_typed) = (None, true);
        let text = text_of(self.editor());
        self.unconfirmed.take_if(|_| self.composer.is_empty());
        if text.len() > limit {
            self.editor().undo();
            self.outcome =
                Some((t!("typed-too-long", bytes = text.len(), limit = MAX_TEXT_BYTES), true));
        } else if !text.is_empty() && !text.starts_with('/') && Instant::now() >= self.next_typing {
            self.next_typing = Instant::now() + TYPING_INTERVAL;
            self.reports_typing = true;
        }
    }

    async fn act(&mut self, action: Action) -> Result<(), CommandError> {
        let page = self.history.height.saturating_sub(2).max(1).cast_signed();
        match action {
            Action::Send => Box::pin(self.submit()).await?,
            Action::Newline => self.change(|editor| editor.insert_str("\n")),
            Action::Complete => self.complete().await,
            Action::Next | Action::Previous | Action::Unread => self.step(action).await?,
            Action::Older => self.scroll(-page).await,
            Action::Newer => self.scroll(page).await,
            Action::Latest => {
                self.history.follow_end();
                self.reload_history().await;
            }
            Action::SelectOlder | Action::SelectNewer => {
                self.history.select(if action == Action::SelectOlder { -1 } else { 1 });
                self.reload_history().await;
            }
            Action::Reply | Action::Edit | Action::Details | Action::Copy => {
                self.act_on_message(action)
            }
            Action::Command => self.command = Some(editor("/")),
            Action::Search => self.command = Some(editor("/search ")),
            Action::People => {
                let own: String = self.holder.ask(Query::OwnName).await?;
                self.overlay = Some(Overlay::people(&self.snapshot, &self.everyone().await, &own));
            }
            Action::Retry => {
                self.holder.tell(Query::Focus(self.whom())).await;
                self.start(Request::Connect(Connect { whom: self.whom() }));
            }
            Action::Cancel if self.late_answer.is_some() => self.overlay = self.late_answer.take(),
            Action::Cancel => {
                if self.overlay.take().is_none()
                    && self.command.take().is_none()
                    && self.history.selected.take().is_none()
                {
                    self.holder.tell(Query::DismissWarnings).await;
                }
            }
            Action::Redraw => self.needs_repaint = true,
            Action::Help => self.overlay = Some(Overlay::help(&self.keys)),
            Action::Quit => self.leave(),
        }
        Ok(())
    }

    /// Acts on the selected message. A reply or an edit is written into the draft, and kept with
    /// it.
    fn act_on_message(&mut self, action: Action) {
        let chosen = match action {
            Action::Edit => self.history.chosen(|it| it.is_own() && it.content == ContentRow::Text),
            _ => self.history.chosen(|_| true),
        };
        let (Some(message), draft) = (chosen, text_of(&self.composer)) else { return };
        let number = message.number;
        match action {
            Action::Reply => {
                let text = match TypedLine::parse(&draft) {
                    TypedLine::Reply(_, text) | TypedLine::Send(text) => text,
                    _ if draft.starts_with("/reply ") && draft.split_whitespace().count() <= 2 => {
                        ""
                    }
                    _ => &draft,
                };
                self.composer = editor(&format!("/reply {number} {text}"));
            }
            Action::Edit if draft.is_empty() => {
                self.composer = editor(&format!("/edit {number} {}", message.text))
            }
            Action::Edit => self.outcome = Some((t!("ui-draft-first"), true)),
            Action::Copy => {
                let _ = crossterm::execute!(
                    std::io::stdout(),
                    CopyToClipboard::to_clipboard_from(typeable(&message.text))
                );
                self.outcome = Some((t!("ui-copy-asked"), false));
            }
            _ => self.start(Request::Status(ShowStatus {
                message: Some(MessageRef::Number(number)),
                wait: TargetStage::Pending,
            })),
        }
    }

    async fn step(&mut self, action: Action) -> Result<(), CommandError> {
        let (mut all, index) = self.listed();
        all.rotate_left(index + usize::from(action != Action::Previous));
        let next = match action {
            Action::Previous => all.last(),
            Action::Unread => all.iter().find(|it| it.waiting() > 0),
            _ => all.first(),
        };
        let Some(whom) = next.map(|it| it.whom().to_owned()) else { return Ok(()) };
        self.open(&whom, Position::Unread).await
    }

    async fn scroll(&mut self, lines: isize) {
        match &mut self.overlay {
            Some(overlay) => overlay.cursor = overlay.cursor.saturating_add_signed(lines),
            None => {
                self.history.scroll(lines);
                self.reload_history().await;
            }
        }
    }

    async fn point(&mut self, mouse: MouseEvent) -> Result<(), CommandError> {
        let target = self.targets.iter().find(|it| it.0.contains((mouse.column, mouse.row).into()));
        match (mouse.kind, target.map(|it| it.1.clone())) {
            (MouseEventKind::ScrollUp, _) => self.scroll(-WHEEL).await,
            (MouseEventKind::ScrollDown, _) => self.scroll(WHEEL).await,
            (MouseEventKind::Down(MouseButton::Left), Some(target)) => self.go(target).await?,
            _ => {}
        }
        Ok(())
    }

    async fn go(&mut self, target: Target) -> Result<(), CommandError> {
        match target {
            Target::Conversation(name) => {
                self.open(&self.look_up(&name).await?, Position::Unread).await?
            }
            Target::Message(number) => self.history.selected = Some(number),
            Target::Hit { whom, number, query } => {
                self.open(&whom, Position::Message(number)).await?;
                self.history.query = query;
            }
            Target::MoreHits(search) => self.start(Request::Search(search)),
        }
        Ok(())
    }
}

/// Passes a key to the editor, which by itself steps and erases by code point and so splits emoji.
fn pass_key(editor: &mut TextArea<'_>, key: KeyEvent) -> bool {
    let jump = |editor: &mut TextArea<'_>, column: usize| {
        editor.move_cursor(CursorMove::Jump(editor.cursor().0 as u16, column as u16));
    };
    let from = editor.cursor();
    let erased_to = match (key.code, key.modifiers - KeyModifiers::SHIFT) {
        _ if editor.selection_range().is_some_and(|(start, end)| start != end) => None,
        (KeyCode::Backspace, KeyModifiers::NONE) | (KeyCode::Char('h'), KeyModifiers::CONTROL) => {
            cluster_around(editor, from.1.saturating_sub(1)).map(|it| it.start)
        }
        (KeyCode::Delete, KeyModifiers::NONE) | (KeyCode::Char('d'), KeyModifiers::CONTROL) => {
            cluster_around(editor, from.1 + 1).map(|it| it.end)
        }
        _ => None,
    };
    if let Some(column) = erased_to {
        editor.start_selection();
        jump(editor, column);
    }
    let (is_changed, to) = (editor.input(key), editor.cursor());
    if !is_changed && let Some(cluster) = cluster_around(editor, to.1) {
        jump(editor, if to < from { cluster.start } else { cluster.end });
    }
    is_changed
}

/// Returns the grapheme cluster that a column of the cursor's line would split, in code points.
fn cluster_around(editor: &TextArea<'_>, column: usize) -> Option<Range<usize>> {
    let mut cluster = 0..0;
    editor.lines()[editor.cursor().0].graphemes(true).find_map(|it| {
        cluster = cluster.end..cluster.end + it.chars().count();
        (cluster.start < column && column < cluster.end).then(|| cluster.clone())
    })
}

#[cfg(test)]
mod tests {
    use KeyCode::{Backspace, Char, Delete, Home, Left, Right};

    use super::*;

    #[test]
    fn keys_pass_and_erase_an_emoji_as_a_whole() {
        for emoji in ["👍🏽", "🇪🇸", "❤\u{fe0f}", "👩\u{200d}💻", "e\u{301}", "x"] {
            for (keys, expected) in [
                (&[Backspace][..], "a\n*|"),
                (&[Left, Delete], "a\n*|"),
                (&[Left], "a\n*|*"),
                (&[Home, Right, Right], "a\n**|"),
                (&[Home, Backspace], "a|**"),
            ] {
                let mut editor = editor(&format!("a\n{emoji}{emoji}"));
                for key in keys.iter().chain(&[Char('|')]) {
                    pass_key(&mut editor, (*key).into());
                }
                assert_eq!(text_of(&editor), expected.replace('*', emoji), "{keys:?}");
            }
        }
    }
}
