//! History as one page of HTML, without scripts and without requests. Text of other users is only
//! ever the text of an element.

use std::collections::BTreeMap;
use std::io::{self, Write};

use crate::output::message::{notes, progress};
use crate::response::row::MessageRow;
use crate::text::language::t;
use crate::text::time::local;

const HEAD: &str = r#"<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<meta name="viewport" content="width=device-width">
<style>
:root { color-scheme: light dark; font: 1rem/1.4 system-ui, sans-serif }
body { max-width: 46rem; margin: auto; padding: 1rem }
article { margin: .5rem 15% .5rem 0; padding: .5rem .8rem; border-radius: .6rem;
  background: #8882; overflow: hidden; overflow-wrap: anywhere }
article.out { margin: .5rem 0 .5rem 15%; background: #38f3 }
header { font-size: .8rem }
p { margin: 0; white-space: pre-wrap }
</style>"#;

/// Conversations of one user, collected in memory.
pub(super) struct Document {
    owner: String,
    conversations: BTreeMap<String, String>,
}

impl Document {
    pub(super) fn new(owner: &str) -> Self {
        Self { owner: escape(owner), conversations: BTreeMap::new() }
    }

    pub(super) fn add(&mut self, row: &MessageRow) {
        let (with, MessageRow { number, direction, .. }) = (escape(&row.with), row);
        let author = if direction == "out" { &self.owner } else { &with };
        let (when, stage) = (local(row.composed_unix_ms, "%F %R %:z"), progress(&row.progress));
        let about = escape(&format!("{when} · #{number} · {stage}{}", notes(row)));
        let header = format!("<header><b>{author}</b> {about}</header>");
        let text = format!("<p dir=auto>{}</p>", escape(&row.text));
        *self.conversations.entry(with).or_default() +=
            &format!("<article class={direction}>{header}{text}</article>\n");
    }

    pub(super) fn write(&self, file: &mut dyn Write) -> io::Result<()> {
        let (language, title) = (t!("language-tag"), t!("export-title", who = self.owner));
        writeln!(file, "<!doctype html>\n<html lang={language}>\n{HEAD}\n<title>{title}</title>")?;
        writeln!(file, "<h1>{title}</h1>\n<nav><ul>")?;
        for (at, with) in self.conversations.keys().enumerate() {
            writeln!(file, "<li><a href=#c{at}>{with}</a>")?;
        }
        writeln!(file, "</ul></nav>\n<main>")?;
        for (at, (with, messages)) in self.conversations.iter().enumerate() {
            writeln!(file, "<h2 id=c{at}>{with}</h2>\n{messages}")?;
        }
        writeln!(file, "</main>")
    }
}

/// Escapes the text of an element. It is not enough for an attribute.
fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}
