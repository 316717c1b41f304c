//! Text of a message in runs, each of one style.

mod link;

use std::collections::BTreeSet;
use std::ops::Range;

use peer_messaging::search::fold;
use unicode_segmentation::UnicodeSegmentation;

use crate::response::row::MessageRow;
pub use crate::view::rich_text::link::target;

/// Maximum number of links, and of hits, that are marked in a message.
const MAX_MARKS: usize = 64;

/// Part of a text.
#[derive(Debug)]
pub struct Run<'a> {
    pub text: &'a str,
    /// Styles of spans, `hit` for a word that was searched, and `link`. A link is one whole run.
    pub styles: BTreeSet<&'a str>,
}

/// Splits a message. `query` is that of a search, or empty.
pub fn runs<'a>(row: &'a MessageRow, query: &str) -> Vec<Run<'a>> {
    let (text, links) = (&*row.text, Vec::from_iter(link::find(&row.text).take(MAX_MARKS)));
    let mut marks: Vec<_> = row.spans.iter().map(|it| (it.start..it.end, &*it.style)).collect();
    marks.extend(hits(text, query).into_iter().map(|it| (it, "hit")));
    marks.extend(links.iter().map(|it| (it.clone(), "link")));
    let mut ends: BTreeSet<usize> =
        marks.iter().flat_map(|(it, _)| [it.start, it.end]).chain([0, text.len()]).collect();
    ends.retain(|at| {
        text.is_char_boundary(*at) && !links.iter().any(|it| it.start < *at && *at < it.end)
    });
    let run = |(&start, &end): (&usize, &usize)| Run {
        text: &text[start..end],
        styles: marks
            .iter()
            .filter(|(it, _)| it.start < end && start < it.end)
            .map(|it| it.1)
            .collect(),
    };
    ends.iter().zip(ends.iter().skip(1)).map(run).collect()
}

fn hits(text: &str, query: &str) -> Vec<Range<usize>> {
    let wanted: Vec<String> = query.unicode_words().map(fold).collect();
    let words = if wanted.is_empty() { "" } else { text }.unicode_word_indices();
    let found = words.filter(|(_, word)| {
        let word = fold(word);
        let mut parts = word.split(|it: char| !it.is_alphanumeric()).chain([&*word]);
        parts.any(|part| wanted.iter().any(|it| part.starts_with(it)))
    });
    found.map(|(at, word)| at..at + word.len()).take(MAX_MARKS).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::response::row::SpanRow;

    #[test]
    fn links_stay_whole_and_no_span_changes_the_text() {
        let text = "Cafés (https://a.test/x). ftp://a.test https://u@a.test https://é.test";
        for start in 0..text.len() {
            let spans = vec![SpanRow { start, end: start + 7, style: "bold".into() }];
            let row = MessageRow { text: text.into(), spans, ..MessageRow::default() };
            let runs = runs(&row, "CAFE");
            let with =
                |style| runs.iter().filter(move |it| it.styles.contains(style)).map(|it| it.text);
            assert_eq!(runs.iter().map(|it| it.text).collect::<String>(), text);
            assert_eq!(with("link").collect::<Vec<_>>(), ["https://a.test/x"]);
            assert_eq!(with("hit").collect::<String>(), "Cafés");
        }
    }
}
