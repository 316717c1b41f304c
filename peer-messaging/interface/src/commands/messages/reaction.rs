//! Reactions as people type them.

use icu_properties::CodePointSetData;
use icu_properties::props::{EmojiComponent, ExtendedPictographic, RegionalIndicator};
use peer_messaging::content::MAX_LABEL_BYTES;
use unicode_segmentation::UnicodeSegmentation;

use crate::text::escape::preview;
use crate::text::language::{Phrase, phrase};

/// Parses the argument of `react`. Scripts also react with text such as `+1`, so what is no emoji
/// is sent as it is, unless it is too long for a reaction.
pub(super) fn argument(typed: &str) -> Result<String, String> {
    match parse(typed) {
        Ok(emoji) => Ok(emoji.into()),
        Err(_) if typed.len() <= MAX_LABEL_BYTES => Ok(typed.into()),
        Err(why) => Err(why.to_string()),
    }
}

/// Returns the emoji that is meant, which is empty for none, or the reason why there is none.
fn parse(typed: &str) -> Result<&str, Phrase> {
    let typed = typed.trim();
    let text = preview(typed);
    if let Some(code) = typed.strip_prefix(':').and_then(|it| it.strip_suffix(':')) {
        let found = emojis::get_by_shortcode(&code.to_lowercase());
        return found.map(emojis::Emoji::as_str).ok_or_else(|| phrase!("error-short-code", text));
    }
    if !typed.graphemes(true).all(is_emoji) {
        return Err(phrase!("error-not-an-emoji", text));
    }
    if typed.graphemes(true).count() > 1 {
        return Err(phrase!("error-several-emoji", text));
    }
    Ok(typed)
}

/// Also knows future emoji, whose code points Unicode has marked in advance (UTS #51).
fn is_emoji(grapheme: &str) -> bool {
    let is_picture = |it| CodePointSetData::new::<ExtendedPictographic>().contains(it);
    let is_part = |it| is_picture(it) || CodePointSetData::new::<EmojiComponent>().contains(it);
    let is_region = |it| CodePointSetData::new::<RegionalIndicator>().contains(it);
    emojis::get(grapheme).is_some()
        || (grapheme.starts_with(is_picture) && grapheme.chars().all(is_part))
        || grapheme.chars().map(is_region).eq([true, true])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_emoji_passes_and_a_refusal_names_its_cause() {
        let others = ["", "❤", "👍🏽", "👍\u{fe0f}", "1\u{20e3}", "🇿🇿", "\u{1fc00}", "🐈\u{200d}🔥"];
        for emoji in emojis::iter().map(emojis::Emoji::as_str).chain(others) {
            assert_eq!(parse(emoji), Ok(emoji));
        }
        assert_eq!((parse(":+1:"), parse(" :TADA: ")), (Ok("👍"), Ok("🎉")));
        for typed in ["hello", ":", "1", "é", "👍x", "🇪", "\u{200d}", "👍\u{301}"] {
            assert_eq!(parse(typed).unwrap_err().code, "error-not-an-emoji", "{typed}");
        }
        assert_eq!(parse(":nonsense:").unwrap_err().code, "error-short-code");
        assert_eq!(parse("👍👍").unwrap_err().code, "error-several-emoji");
    }
}
