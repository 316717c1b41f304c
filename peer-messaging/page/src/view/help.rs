//! Sheet of the stages of a message, and of the shortcuts in `assets/keys.js`.

use maud::{Html, html};
use telegraph_interface::text::language::t;

use crate::view::widgets::{dialog, stage};

pub(super) fn render() -> Html {
    let stages = [
        ("pending", t!("ui-means-pending")),
        ("sent", t!("ui-means-sent")),
        ("delivered", t!("ui-means-delivered")),
        ("read", t!("ui-means-read")),
        ("held", t!("ui-means-held")),
        ("failed", t!("ui-means-failed")),
    ];
    let keys = [
        ("Enter, Ctrl+Enter", t!("ui-send")),
        ("Shift+Enter", t!("ui-newline")),
        ("Alt+↑ ↓", t!("ui-keys-step")),
        ("Alt+Shift+↑ ↓", t!("ui-keys-unread")),
        ("Ctrl+1…9", t!("ui-keys-number")),
        ("Ctrl+K", t!("ui-begin")),
        ("Ctrl+F", t!("ui-search")),
        ("Ctrl+Shift+F", t!("ui-search-here")),
        ("↑ ↓", t!("ui-keys-arrows")),
        ("Esc", t!("ui-keys-escape")),
        ("Ctrl+J", t!("ui-latest")),
        ("Ctrl+D", t!("ui-actions")),
        ("Ctrl+E", t!("ui-emoji")),
        ("Ctrl+Shift+R", t!("ui-reply")),
        ("Ctrl+U", t!("ui-attach")),
        ("Ctrl+,", t!("ui-settings")),
        ("Ctrl+Shift+L", t!("ui-lock")),
        ("Ctrl+/, F1", t!("ui-help")),
    ];
    dialog(
        &t!("ui-help"),
        html! {
            dl .panel { @for (name, meaning) in stages { dt { (stage(name)) } dd { (meaning) } } }
            dl { @for (key, meaning) in keys { dt { kbd { (key) } } dd { (meaning) } } }
            small { (t!("ui-keys-mac")) }
        },
    )
}
