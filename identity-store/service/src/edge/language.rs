//! Language of the sentences in a response, chosen by `Accept-Language` (RFC 9110, section 12.5.4).

use std::convert::Infallible;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{HeaderMap, header};

/// Language of a response. English unless the caller prefers Spanish.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Language {
    English,
    Spanish,
}

impl Language {
    /// Returns the language with the higher weight, or else the one named first. A region is
    /// ignored, and so is an entry whose weight is malformed.
    pub(super) fn of(headers: &HeaderMap) -> Self {
        let lines = headers.get_all(header::ACCEPT_LANGUAGE).iter();
        let entries = lines.filter_map(|line| line.to_str().ok()).flat_map(|line| line.split(','));
        let entries: Vec<(&str, u16)> = entries.filter_map(parse_entry).collect();
        // Weight, and distance from the end.
        let rank = |tag: &str| {
            let ranked = entries.iter().rev().enumerate();
            let named = ranked.filter(|(_, (named, _))| named.eq_ignore_ascii_case(tag));
            named.map(|(distance, (_, weight))| (*weight, distance)).max()
        };
        let [english, spanish] = ["en", "es"].map(|tag| rank(tag).or_else(|| rank("*")));
        match spanish.filter(|(weight, _)| *weight > 0) > english {
            true => Language::Spanish,
            false => Language::English,
        }
    }

    /// Returns the text in this language.
    pub(super) fn choose(self, english: &'static str, spanish: &'static str) -> &'static str {
        match self {
            Language::English => english,
            Language::Spanish => spanish,
        }
    }
}

impl<S: Send + Sync> FromRequestParts<S> for Language {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        Ok(Self::of(&parts.headers))
    }
}

/// Returns the language of an entry such as `es-MX;q=0.8`, and its weight in thousandths.
fn parse_entry(entry: &str) -> Option<(&str, u16)> {
    let (range, weight) = entry.split_once(';').unwrap_or((entry, "q=1"));
    let weight: f32 = weight.trim().strip_prefix(['q', 'Q'])?.strip_prefix('=')?.parse().ok()?;
    let language = range.trim().split('-').next()?;
    (0.0..=1.0).contains(&weight).then_some((language, (weight * 1000.0).round() as u16))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_weight_decides_and_then_the_order() {
        let of = |line: &str| {
            Language::of(&HeaderMap::from_iter([(header::ACCEPT_LANGUAGE, line.parse().unwrap())]))
        };
        for line in ["es", "ES-mx", "es, en", "en;q=0.5, es ; Q=0.6", "de, es;q=0.1", "en;q=0, *"] {
            assert_eq!(of(line), Language::Spanish, "{line}");
        }
        for line in ["", "*", "de", "est", "en, es", "es;q=0", "es;q=0.5, *", "es;q=NaN", ";,-"] {
            assert_eq!(of(line), Language::English, "{line}");
        }
    }
}
