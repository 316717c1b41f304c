//! Keys of the screen. A line such as `next = ["ctrl+n", "f4"]` in `keys.toml` replaces those of an
//! action. Keys without an action edit the draft.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;

use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use telegraph_interface::response::command_error::CommandError;
use telegraph_interface::text::language::{phrase, t};

const MODIFIERS: [(&str, KeyModifiers); 3] = [
    ("ctrl+", KeyModifiers::CONTROL),
    ("alt+", KeyModifiers::ALT),
    ("shift+", KeyModifiers::SHIFT),
];
const NAMED_KEYS: &str = "enter esc tab backspace delete insert up down left right home end \
    pageup pagedown f1 f2 f3 f4 f5 f6 f7 f8 f9 f10 f11 f12";

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Action {
    Send,
    Newline,
    Complete,
    Next,
    Previous,
    Unread,
    Older,
    Newer,
    Latest,
    SelectOlder,
    SelectNewer,
    Reply,
    Edit,
    Details,
    Copy,
    Command,
    Search,
    People,
    Retry,
    Cancel,
    Redraw,
    Help,
    Quit,
}

#[derive(Debug)]
pub(super) struct Binding {
    action: Action,
    pub(super) name: &'static str,
    pub(super) keys: Vec<String>,
    pub(super) meaning: String,
}

#[derive(Debug)]
pub(super) struct Keymap(pub(super) Vec<Binding>);

impl Default for Keymap {
    fn default() -> Self {
        let all = [
            (Action::Send, "send", "enter", t!("ui-send")),
            (Action::Newline, "newline", "alt+enter ctrl+j", t!("ui-newline")),
            (Action::Complete, "complete", "tab", t!("ui-screen-complete")),
            (Action::Next, "next", "ctrl+n alt+down", t!("ui-next")),
            (Action::Previous, "previous", "ctrl+p alt+up", t!("ui-previous")),
            (Action::Unread, "unread", "alt+u alt+shift+down", t!("ui-next-unread")),
            (Action::Older, "older", "pageup", t!("ui-scroll-up")),
            (Action::Newer, "newer", "pagedown", t!("ui-scroll-down")),
            (Action::Latest, "latest", "ctrl+g ctrl+end", t!("ui-latest")),
            (Action::SelectOlder, "select-older", "ctrl+up alt+k", t!("ui-select-older")),
            (Action::SelectNewer, "select-newer", "ctrl+down alt+j", t!("ui-select-newer")),
            (Action::Reply, "reply", "ctrl+r", t!("ui-reply")),
            (Action::Edit, "edit", "alt+e", t!("ui-edit")),
            (Action::Details, "details", "ctrl+d", t!("ui-message-details")),
            (Action::Copy, "copy", "alt+c", t!("ui-copy")),
            (Action::Command, "command", "ctrl+x", t!("ui-command")),
            (Action::Search, "search", "ctrl+f", t!("ui-search")),
            (Action::People, "people", "ctrl+o", t!("ui-everyone")),
            (Action::Retry, "retry", "ctrl+t", t!("ui-try-now")),
            (Action::Cancel, "cancel", "esc", t!("ui-close")),
            (Action::Redraw, "redraw", "ctrl+l", t!("ui-redraw")),
            (Action::Help, "help", "f1", t!("ui-help-title")),
            (Action::Quit, "quit", "ctrl+c ctrl+q", t!("ui-quit")),
        ];
        Self(
            all.map(|(action, name, keys, meaning)| Binding {
                action,
                name,
                keys: keys.split(' ').map(Into::into).collect(),
                meaning,
            })
            .into(),
        )
    }
}

impl Keymap {
    pub(super) fn read(file: &Path) -> Result<Self, CommandError> {
        let (path, mut map) = (file.display(), Self::default());
        let unreadable =
            |why: &dyn std::error::Error| CommandError::usage(phrase!("error-config", path, why));
        let text = match raft_core_base::disk::text::read(file) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(map),
            text => text.map_err(|error| unreadable(&error))?,
        };
        let chosen: BTreeMap<String, Vec<String>> =
            toml::from_str(&text.to_lowercase()).map_err(|error| unreadable(&error))?;
        let names = map.0.iter().map(|it| it.name).collect::<Vec<_>>().join(", ");
        for (name, keys) in chosen {
            if let Some(key) = keys.iter().find(|it| !is_key(it)) {
                return Err(CommandError::usage(phrase!("error-key-name", path, key)));
            }
            map.0.iter_mut().for_each(|it| it.keys.retain(|key| !keys.contains(key)));
            let unknown =
                || CommandError::usage(phrase!("error-config-key", path, names, key = name));
            map.0.iter_mut().find(|it| it.name == name).ok_or_else(unknown)?.keys = keys;
        }
        Ok(map)
    }

    pub(super) fn action(&self, key: KeyEvent) -> Option<Action> {
        let held: String =
            MODIFIERS.iter().filter(|it| key.modifiers.contains(it.1)).map(|it| it.0).collect();
        let name = match key.code {
            KeyCode::Char(it) => format!("{held}{it}"),
            KeyCode::F(it) => format!("{held}f{it}"),
            KeyCode::BackTab => format!("{held}tab"),
            other => format!("{held}{other:?}"),
        }
        .to_lowercase();
        self.0.iter().find(|it| it.keys.contains(&name)).map(|it| it.action)
    }

    /// Returns the first key of an action, with its meaning.
    pub(super) fn hint(&self, action: Action) -> String {
        let binding = self.0.iter().find(|it| it.action == action);
        binding
            .and_then(|it| Some(format!("{} {}", it.keys.first()?, it.meaning)))
            .unwrap_or_default()
    }
}

/// Returns `true` for the name of a key that types no text.
fn is_key(name: &str) -> bool {
    let bare = MODIFIERS.iter().fold(name, |rest, it| rest.strip_prefix(it.0).unwrap_or(rest));
    let is_chord =
        bare.chars().count() == 1 && (name.starts_with("ctrl+") || name.starts_with("alt+"));
    is_chord || NAMED_KEYS.split(' ').any(|it| it == bare)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_moves_keys_and_its_mistakes_are_named() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let read = |text: &str| {
            std::fs::write(&file, text).unwrap();
            Keymap::read(file.path()).map_err(|it| it.phrase.code)
        };
        let map = read("quit = ['Enter']").unwrap();
        assert_eq!(map.action(KeyCode::Enter.into()), Some(Action::Quit));
        assert_eq!(map.action(KeyEvent::new(KeyCode::Char('q'), KeyModifiers::CONTROL)), None);
        assert_eq!(read("quit = ['q']").unwrap_err(), "error-key-name");
        assert_eq!(read("leave = ['f2']").unwrap_err(), "error-config-key");
        assert!(Keymap::default().0.iter().flat_map(|it| &it.keys).all(|it| is_key(it)));
    }
}
