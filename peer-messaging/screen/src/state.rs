//! State of the screen, and its exchange with the store.

use std::time::Duration;

use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui_textarea::{CursorMove, TextArea, WrapMode};
use telegraph_interface::commands::messages::Outgoing;
use telegraph_interface::commands::{Request, Response};
use telegraph_interface::response::command_error::CommandError;
use telegraph_interface::response::row::ConversationRow;
use telegraph_interface::socket::holder::Holder;
use telegraph_interface::text::language::t;
use telegraph_interface::view::online::snapshot::Snapshot;
use telegraph_interface::view::query::Query;
use telegraph_interface::view::timeline::{Position, title};
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::history::History;
use crate::keymap::Keymap;
use crate::overlay::{Overlay, Target};
use crate::palette::Palette;

/// Time after an input for which the user counts as looking. Many terminals report no focus.
const ATTENTION: Duration = Duration::from_secs(120);

/// Request that has run in the background, with its outcome.
pub(super) type Finished = (Request, Result<Response, CommandError>);

pub(super) struct Chat {
    pub(super) holder: Holder,
    /// Whether the holder was absent at the last reload.
    was_absent: bool,
    pub(super) snapshot: Snapshot,
    pub(super) palette: Palette,
    pub(super) keys: Keymap,
    pub(super) conversations: Vec<ConversationRow>,
    pub(super) history: History,
    pub(super) composer: TextArea<'static>,
    /// Line for a command, which covers the composer and leaves its draft alone.
    pub(super) command: Option<TextArea<'static>>,
    pub(super) overlay: Option<Overlay>,
    /// Result of the last action, and whether it is an error.
    pub(super) outcome: Option<(String, bool)>,
    pub(super) tasks: JoinSet<Finished>,
    /// Parts of the last frame that can be clicked.
    pub(super) targets: Vec<(Rect, Target)>,
    /// Words among which the last key could not decide.
    pub(super) candidates: Vec<String>,
    /// Message that failed, but may have been taken. Its id keeps it from being sent twice.
    pub(super) unconfirmed: Option<Outgoing>,
    /// Whether typing is to be reported in this round, and when at the earliest again.
    pub(super) reports_typing: bool,
    pub(super) next_typing: Instant,
    /// Whether typing is reported and shown at all.
    pub(super) shares_typing: bool,
    /// Time of the last input, unless the terminal has reported since that it lost the focus.
    pub(super) last_input: Option<Instant>,
    /// Whether text was typed since the last command.
    pub(super) has_typed: bool,
    /// Answer that came after that, and must not take the keys unasked.
    pub(super) late_answer: Option<Overlay>,
    /// Whether the user has been warned that leaving cuts a command off.
    pub(super) is_warned: bool,
    pub(super) needs_repaint: bool,
    pub(super) is_leaving: bool,
    /// Draft as it is in the store, if that is known.
    pub(super) saved: Option<String>,
}

impl Chat {
    /// Begins in the first conversation of the list, or else in the notes.
    pub(super) async fn new(
        holder: Holder,
        palette: Palette,
        keys: Keymap,
    ) -> Result<Self, CommandError> {
        let all: Vec<ConversationRow> = holder.ask(Query::Conversations).await?;
        let whom = match all.iter().find(|it| !it.is_put_away() && !it.is_request()) {
            Some(first) => first.whom().to_owned(),
            None => holder.ask(Query::Notes).await?,
        };
        let timeline = holder.timeline(&whom, Position::Unread, false).await?;
        let draft = timeline.conversation.draft.clone().unwrap_or_default();
        Ok(Self {
            conversations: holder.ask(Query::Conversations).await?,
            snapshot: holder.ask(Query::Snapshot).await?,
            holder,
            was_absent: false,
            palette,
            keys,
            history: History::new(timeline, Position::Unread),
            composer: editor(&draft),
            command: None,
            overlay: None,
            outcome: None,
            tasks: JoinSet::new(),
            targets: Vec::new(),
            candidates: Vec::new(),
            unconfirmed: None,
            reports_typing: false,
            shares_typing: true,
            next_typing: Instant::now(),
            last_input: Some(Instant::now()),
            has_typed: false,
            late_answer: None,
            is_warned: false,
            needs_repaint: false,
            is_leaving: false,
            saved: Some(draft),
        })
    }

    pub(super) fn whom(&self) -> String {
        self.history.timeline.conversation.whom().to_owned()
    }

    /// Returns the conversations of the list, and the index of the open one among them.
    pub(super) fn listed(&self) -> (Vec<&ConversationRow>, usize) {
        let open = &self.history.timeline.conversation;
        let mut all: Vec<_> = self.conversations.iter().filter(|it| !it.is_put_away()).collect();
        let index = all.iter().position(|it| it.whom() == open.whom()).unwrap_or(all.len());
        all.extend((index == all.len()).then_some(open));
        (all, index)
    }

    /// Returns all conversations: also deleted ones, and an open one with a user who is not listed.
    pub(super) async fn everyone(&self) -> Vec<ConversationRow> {
        let mut all = self.conversations.clone();
        let deleted: Vec<_> = self.holder.ask(Query::Deleted).await.unwrap_or_default();
        for other in deleted.into_iter().chain([self.history.timeline.conversation.clone()]) {
            if all.iter().all(|it| it.whom() != other.whom()) {
                all.push(other);
            }
        }
        all
    }

    /// Returns the editor that takes the keys.
    pub(super) fn editor(&mut self) -> &mut TextArea<'static> {
        self.command.as_mut().unwrap_or(&mut self.composer)
    }

    pub(super) fn is_attended(&self) -> bool {
        self.last_input.is_some_and(|it| it.elapsed() < ATTENTION) && self.overlay.is_none()
    }

    /// Changes to a stored conversation. Stays if the draft of this one cannot be stored.
    pub(super) async fn open(
        &mut self,
        whom: &str,
        position: Position,
    ) -> Result<(), CommandError> {
        self.store_draft().await?;
        let timeline = self.holder.timeline(whom, position, false).await?;
        let draft = timeline.conversation.draft.clone().unwrap_or_default();
        (self.composer, self.saved) = (editor(&draft), Some(draft));
        (self.history, self.overlay, self.command) = (History::new(timeline, position), None, None);
        self.reports_typing = false;
        self.holder.tell(Query::Focus(self.whom())).await;
        Ok(())
    }

    pub(super) async fn reload(&mut self) {
        let is_absent = self.holder.absence().is_some();
        if std::mem::replace(&mut self.was_absent, is_absent) != is_absent {
            if is_absent {
                // It would hide the reason.
                self.overlay = None;
            } else {
                self.holder.tell(Query::Focus(self.whom())).await;
            }
        }
        self.snapshot = self.holder.ask(Query::Snapshot).await.unwrap_or_default();
        for overlay in self.overlay.iter_mut().chain(&mut self.late_answer) {
            overlay.update_hits(&self.holder).await;
        }
        self.reload_history().await;
        match self.holder.ask(Query::Conversations).await {
            Ok(all) => self.conversations = all,
            Err(error) => self.fail(error),
        }
    }

    /// Leaves the conversation after its deletion, unless something is typed.
    async fn leave_deleted(&mut self) -> Result<(), CommandError> {
        let who = title(&self.history.timeline.conversation);
        self.outcome = Some((t!("ui-screen-deleted", who), false));
        self.saved = Some(String::new());
        if self.unsaved_draft().is_none() && self.command.is_none() {
            // In any other conversation, the next keys would reach a person they are not meant for.
            let notes: String = self.holder.ask(Query::Notes).await?;
            self.open(&notes, Position::End).await?;
        }
        Ok(())
    }

    pub(super) async fn reload_history(&mut self) {
        let (position, reveals) = (self.history.position(), self.history.reveals);
        let was_deleted = self.history.timeline.conversation.deleted;
        match self.holder.timeline(&self.whom(), position, reveals).await {
            Ok(timeline) => self.history.update(timeline, self.is_attended(), &self.palette),
            Err(error) => self.fail(error),
        }
        if self.history.timeline.conversation.deleted && !was_deleted {
            self.leave_deleted().await.unwrap_or_else(|error| self.fail(error));
        }
    }

    pub(super) fn unsaved_draft(&self) -> Option<String> {
        Some(text_of(&self.composer)).filter(|it| Some(it) != self.saved.as_ref())
    }

    pub(super) async fn save_draft(&mut self) {
        if let Err(error) = self.store_draft().await {
            self.fail(error);
        }
    }

    async fn store_draft(&mut self) -> Result<(), CommandError> {
        if let Some(text) = self.unsaved_draft() {
            // A write without an answer may have been done.
            self.saved = None;
            self.holder.ask::<()>(Query::Draft { whom: self.whom(), text: text.clone() }).await?;
            self.saved = Some(text);
        }
        Ok(())
    }

    /// Marks the messages as read whose ends are in the last frame.
    pub(super) async fn mark_shown(&mut self) {
        let drawn = self.history.visible();
        let is_drawn = |number: &u64| drawn.iter().any(|it| it.is_last && it.number == *number);
        let unread = self.history.timeline.messages.iter().filter(|it| it.is_unread());
        let numbers: Vec<u64> = unread.map(|it| it.number).filter(is_drawn).collect();
        if self.is_attended() && !numbers.is_empty() {
            self.holder.tell(Query::Shown(numbers)).await;
        }
    }

    /// Shows an error, unless it is the holder's absence, which is shown while it lasts.
    pub(super) fn fail(&mut self, error: CommandError) {
        if self.holder.absence().is_none_or(|it| it.error != error) {
            self.outcome = Some((error.to_string(), true));
        }
    }
}

/// Returns an editor with the cursor after a text. The terminal's own cursor marks it.
pub(super) fn editor(text: &str) -> TextArea<'static> {
    let mut editor = TextArea::from(typeable(text).split('\n'));
    editor.set_wrap_mode(WrapMode::WordOrGlyph);
    editor.set_cursor_line_style(Style::new());
    editor.set_cursor_style(Style::new());
    editor.set_selection_style(Style::new().reversed());
    editor.move_cursor(CursorMove::Bottom);
    editor.move_cursor(CursorMove::End);
    editor
}

pub(super) fn text_of(editor: &TextArea<'_>) -> String {
    editor.lines().join("\n")
}

/// Unifies line breaks, and removes the control characters that a terminal would act on.
pub(super) fn typeable(text: &str) -> String {
    text.replace("\r\n", "\n")
        .replace('\r', "\n")
        .replace(|it: char| it.is_control() && !"\n\t".contains(it), "")
}
