//! Completion in the editor, and the layout of its candidates.

use ratatui::layout::Rect;
use ratatui_textarea::CursorMove;
use telegraph_interface::commands::typed_line::completion::{complete, is_completable};
use telegraph_interface::text::language::t;
use unicode_width::UnicodeWidthStr;

use crate::state::Chat;

/// Space between two columns.
const GAP: usize = 2;

impl Chat {
    /// Returns `false` in ordinary text and in lists, where the key is one like any other.
    pub(super) fn can_complete(&self) -> bool {
        self.overlay.as_ref().is_none_or(|it| it.choices.is_empty())
            && is_completable(&self.before_cursor())
    }

    pub(super) async fn complete(&mut self) {
        let (typed, mut names) = (self.before_cursor(), self.snapshot.people());
        names.extend(self.everyone().await.into_iter().filter_map(|it| it.username));
        let found = complete(&typed, &names);
        let replaced = &typed[found.start..];
        if found.text != replaced {
            self.change(|editor| {
                editor.cancel_selection();
                if let Some(added) = found.text.strip_prefix(replaced) {
                    return editor.insert_str(added);
                }
                editor.start_selection();
                replaced.chars().for_each(|_| editor.move_cursor(CursorMove::Back));
                editor.insert_str(&found.text)
            });
        } else if found.candidates.is_empty() {
            return self.candidates.push(t!("ui-screen-no-candidate"));
        }
        self.candidates = found.candidates;
    }

    fn before_cursor(&self) -> String {
        let editor = self.command.as_ref().unwrap_or(&self.composer);
        let (lines, cursor) = (editor.lines(), editor.cursor());
        let above = lines[..cursor.0].iter().flat_map(|it| it.chars().chain(['\n']));
        let text: String = above.chain(lines[cursor.0].chars().take(cursor.1)).collect();
        if self.command.is_some() { format!("/{}", text.trim_start_matches('/')) } else { text }
    }
}

/// Arranges candidates in at most half of the screen, and counts those that do not fit.
pub(super) fn columns(all: &[String], screen: Rect) -> Vec<String> {
    let height = usize::from(screen.height / 2).max(2);
    let widths = |count: usize| -> Vec<usize> {
        let column = |at| all.iter().skip(at).step_by(count).take(height).map(|it| it.width());
        (0..count).map(|at| column(at).max().unwrap_or(0) + GAP).collect()
    };
    let fits = |it: &Vec<usize>| it.iter().sum::<usize>() <= screen.width.into();
    let most = all.len().min(usize::from(screen.width) / GAP);
    let widths = (2..=most).rev().map(widths).find(fits).unwrap_or_else(|| widths(1));
    let shown = match all.len() > height * widths.len() {
        true => &all[..(height - 1) * widths.len()],
        false => all,
    };
    let cell =
        |(it, width): (&String, &usize)| format!(" {it}{}", " ".repeat(width - it.width() - 1));
    let lines = shown.chunks(widths.len()).map(|row| row.iter().zip(&widths).map(cell).collect());
    let count = all.len() - shown.len();
    lines.chain((count > 0).then(|| format!(" {}", t!("ui-screen-more", count)))).collect()
}
