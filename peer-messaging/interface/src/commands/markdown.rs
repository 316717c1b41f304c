//! Simple formatting: from the marks that people type to spans.

use peer_messaging::content::{NewMessage, Span, Style};
use pulldown_cmark::{Event, Options, Parser, Tag};

/// Converts `**bold**`, `*italic*`, `~~strikethrough~~` and code in backticks (CommonMark). All
/// other characters stay as they were typed.
pub(crate) fn parse(typed: &str) -> NewMessage {
    let (mut is_mark, mut found) = (vec![false; typed.len()], Vec::new());
    for (event, range) in Parser::new_ext(typed, Options::ENABLE_STRIKETHROUGH).into_offset_iter() {
        let run = |mark| typed[range.clone()].bytes().take_while(|byte| *byte == mark).count();
        let (style, width) = match event {
            Event::Start(Tag::Strong) => (Style::Bold, 2),
            Event::Start(Tag::Emphasis) => (Style::Italic, 1),
            Event::Start(Tag::Strikethrough) => (Style::Strikethrough, run(b'~')),
            Event::Code(_) => (Style::Code, run(b'`')),
            _ => continue,
        };
        is_mark[range.start..range.start + width].fill(true);
        is_mark[range.end - width..range.end].fill(true);
        found.push((range, style));
    }
    let marks: Vec<usize> = (0..typed.len()).filter(|at| is_mark[*at]).collect();
    let moved = |at: usize| (at - marks.partition_point(|mark| *mark < at)) as u32;
    let spans = found.into_iter().map(|(it, style)| Span {
        start: moved(it.start),
        end: moved(it.end),
        style: style.into(),
    });
    let text = typed.char_indices().filter(|(at, _)| !is_mark[*at]).map(|(_, it)| it).collect();
    NewMessage { text, spans: spans.collect(), ..NewMessage::default() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_become_spans_and_everything_else_stays() {
        let message = parse("# ñ **sí *y* no** `a*b*` ~~x~~\n\n- 2 * 3 [a](b) snake_case_name");
        assert_eq!(message.text, "# ñ sí y no a*b* x\n\n- 2 * 3 [a](b) snake_case_name");
        let part = |it: &Span| (&message.text[it.start as usize..it.end as usize], it.style());
        assert_eq!(
            message.spans.iter().map(part).collect::<Vec<_>>(),
            [
                ("sí y no", Style::Bold),
                ("y", Style::Italic),
                ("a*b*", Style::Code),
                ("x", Style::Strikethrough)
            ]
        );
    }
}
