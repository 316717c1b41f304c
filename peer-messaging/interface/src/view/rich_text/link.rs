//! Links as people type them. A host has to be what it appears to be: plain ASCII, without a user.

use std::ops::Range;

use icu_properties::CodePointSetData;
use icu_properties::props::ExtendedPictographic;
use linkify::{LinkFinder, LinkKind};

/// Top-level domains that make a bare name a link. Most others also end names of files, or are
/// words.
const DOMAINS: &str = "com org net edu gov info io dev eu ar au br ca ch cl cn co cz de dk es fi \
                       fr ie jp kr mx nl nz pe pt ru tv ua uk uy";
/// Endings that are no domain even before a slash, as in "Node.js/Deno".
const EXTENSIONS: [&str; 4] = ["js", "ts", "md", "py"];
/// Punctuation beyond ASCII that surrounds a link.
const PUNCTUATION: &str = "¿¡«»‹›“”„‘’‚…—。，、！？：；（）「」『』【】\u{fe0f}";

/// Returns the address that a link leads to. Its scheme is `http`, `https` or `mailto`.
pub fn target(link: &str) -> String {
    match split_scheme(link) {
        (Some(scheme), rest) => format!("{scheme}{rest}"),
        _ if authority(link).contains('@') => format!("mailto:{link}"),
        _ => format!("https://{link}"),
    }
}

/// Finds addresses on the web, and those of e-mail.
pub(super) fn find(text: &str) -> impl Iterator<Item = Range<usize>> {
    let may_have_link = |it: &&str| it.contains('.') || it.contains(':');
    let words = text.split_ascii_whitespace().filter(may_have_link);
    words.flat_map(|it| it.split(is_separator)).filter(may_have_link).flat_map(move |word| {
        let word = word.trim_start_matches(['\'', '`', '*', '_', '{', '(']);
        let at = word.as_ptr().addr() - text.as_ptr().addr();
        in_word(word).into_iter().map(move |it| at + it.start..at + it.end)
    })
}

fn is_separator(character: char) -> bool {
    character.is_whitespace()
        || (!character.is_ascii()
            && (PUNCTUATION.contains(character)
                || CodePointSetData::new::<ExtendedPictographic>().contains(character)))
}

fn in_word(word: &str) -> Vec<Range<usize>> {
    // linkify would end a link at a bar, and at a fragment that follows the host.
    let scanned = if word.contains("://") { word.replace(['#', '|'], "?") } else { word.into() };
    // Otherwise the beginning of a mailbox, or of another scheme, could pass for a bare host.
    let is_explicit = word.contains("://") || authority(word).contains('@');
    let found = LinkFinder::new().url_must_have_scheme(is_explicit).links(&scanned);
    let links = found.filter(|it| {
        let (before, after) = (&word[..it.start()], &word[it.end()..]);
        let link = &word[it.start()..it.end()];
        match it.kind() {
            LinkKind::Email => is_mailbox(link) && (after == ":" || !after.starts_with([':', '/'])),
            _ => is_on_the_web(link) && !before.ends_with(['_', '\\']),
        }
    });
    links.map(|it| it.start()..it.end()).collect()
}

fn is_mailbox(link: &str) -> bool {
    link.bytes().all(|it| it.is_ascii_alphanumeric() || b"@.-_+'".contains(&it))
}

fn is_on_the_web(link: &str) -> bool {
    let (scheme, rest) = split_scheme(link);
    let host = authority(rest);
    !host.is_empty()
        && host.bytes().all(|it| it.is_ascii_alphanumeric() || b".-:[]".contains(&it))
        && rest.chars().all(|it| it.is_ascii_graphic() || it.is_alphanumeric() || it == '–')
        && (scheme.is_some() || is_site(host, rest[host.len()..].starts_with('/')))
}

/// Judges a host that was typed without a scheme.
fn is_site(host: &str, has_path: bool) -> bool {
    let host = host.to_ascii_lowercase();
    let (name, port) = host.split_once(':').unwrap_or((&host, "443"));
    let Some((first, last)) = name.rsplit_once('.') else { return false };
    let is_country = last.len() == 2
        && last.bytes().all(|it| it.is_ascii_alphabetic())
        && !EXTENSIONS.contains(&last);
    port.parse::<u16>().is_ok()
        && (first.starts_with("www.")
            || DOMAINS.split(' ').any(|it| it == last)
            || (has_path && is_country))
}

fn split_scheme(link: &str) -> (Option<&'static str>, &str) {
    let begins = |it: &&str| link.get(..it.len()).is_some_and(|own| own.eq_ignore_ascii_case(it));
    let scheme = ["https://", "http://"].into_iter().find(begins);
    (scheme, &link[scheme.map_or(0, str::len)..])
}

fn authority(link: &str) -> &str {
    link.split(['/', '?', '#']).next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(text: &str) -> Vec<&str> {
        find(text).map(|it| &text[it]).collect()
    }

    #[test]
    fn links_are_found_in_any_punctuation() {
        let links = "www.example.test Example.org example.org/x?a=1&b#c docs.rs/tokio \
                     HTTPS://A.TEST/X http://localhost:8000 http://[::1]:80/a https://a.test#b \
                     https://a.test/?b|c example.org:8443/@ann ann.lee+x@example.org \
                     https://es.wikipedia.org/wiki/León_(España)";
        let frames = "%|see %.|(%)|(see %), or|\"%\"|'%'|<%>|[%]|¿%?|¡%!|«%»|“%”|%…|👉%👍|[a](%)";
        for link in links.split(' ') {
            for text in frames.split('|').map(|it| it.replace('%', link)) {
                assert_eq!(found(&text), [link], "{text}");
            }
        }
    }

    #[test]
    fn files_numbers_and_deceptive_hosts_stay_text() {
        let texts = "notes.txt main.rs src/main.rs:7 1.5 1.2.3.4 ok.then e.g. Node.js/Deno @bob \
                     ftp://example.org javascript:alert(1) a.org://b https://bank.com@example.org \
                     bank.com@example.org/x exаmple.org www.exаmple.org https://é.example.org \
                     a\u{202e}b.org ann@exаmple.org a?cc=b@example.org git@example.org:x my_a.org";
        for text in texts.split(' ') {
            assert_eq!(found(text), [""; 0], "{text}");
        }
    }

    #[test]
    fn a_target_has_one_of_three_schemes() {
        assert_eq!(target("HTTP://a.test/X"), "http://a.test/X");
        assert_eq!(target("example.org/@ann"), "https://example.org/@ann");
        assert_eq!(target("ann@example.org"), "mailto:ann@example.org");
        assert!(target("javascript:x").starts_with("https://"));
    }
}
