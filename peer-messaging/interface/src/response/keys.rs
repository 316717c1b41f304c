//! Warnings about the key log, and about the keys of contacts.

use std::collections::HashSet;

use peer_messaging::conversation::{Page, Scope};
use peer_messaging::{Correspondent, Message, Messenger};
use telegraph_sdk::client::Client;

use crate::text::event_text::key_warning;
use crate::text::language::{Phrase, phrase};
use crate::text::time::local;

/// Code of the only warning that has no event in the SDK.
pub const WEAK_CODE: &str = "key-weak-code";

/// Returns the warnings that hold for the whole profile, the gravest first.
pub async fn warnings(client: &Client, messenger: &Messenger) -> Vec<Phrase> {
    tokio::select! {
        biased;
        // A client that has gone offline would open its store again.
        () = messenger.ended() => Vec::new(),
        status = client.key_status() => {
            status.unwrap_or_default().warnings.iter().map(|it| key_warning(it).1).collect()
        }
    }
}

/// Returns `true` if a warning cannot be dismissed while it holds.
pub fn is_lasting(warning: &Phrase) -> bool {
    match &*warning.code {
        WEAK_CODE | "key-restarted" => false,
        "managers-away" | "not-announced" => true,
        code => code.starts_with("key-"),
    }
}

/// Describes a contact's own change of key.
pub fn rekeyed(who: &str, unix_ms: u64) -> Phrase {
    let [day, month, year] = ["%-d", "%B", "%Y"].map(|it| local(unix_ms, it));
    phrase!("contact-rekeyed", who, day, month, year)
}

/// Returns the warning about a contact's key. A new key gets one only if the message with the
/// number `at`, or the last one before it, is of the former key.
pub async fn of_contact(messenger: &Messenger, who: &Correspondent, at: u64) -> Option<Phrase> {
    let mut key = messenger.pinned_key(&who.account_id)?;
    let who = key.username.to_string();
    if key.is_retired {
        let conversation = messenger.conversation(&who).await.ok()?;
        if let Some(count) = messenger.messages_of_new_key(&conversation) {
            return Some(phrase!("contact-signed-key", who, count));
        }
        key = messenger.pinned_key(&conversation.with.account_id)?;
    }
    if key.is_unconfirmed {
        return Some(phrase!("contact-unconfirmed", who));
    }
    let warning = rekeyed(&who, key.new_since_unix_ms?);
    let count = if at == u64::MAX { 1 } else { 2 };
    let last = messenger.page(&Scope::With(who), Page::Before(at.saturating_add(1)), count).await;
    last.ok()?.iter().any(|it| it.is_of_former_key).then_some(warning)
}

/// Returns the warnings for the reader of these messages, which are in ascending order.
pub async fn of_messages(messenger: &Messenger, messages: &[Message]) -> Vec<Phrase> {
    let (mut seen, mut all) = (HashSet::new(), Vec::new());
    for it in messages {
        if seen.insert(&it.with.username) {
            all.extend(of_contact(messenger, &it.with, it.number).await);
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use peer_messaging::ComposeError;
    use telegraph_sdk::error::ClientError;
    use telegraph_sdk::keys::{REFUSED_FORGED, REFUSED_SPLIT, REFUSED_STRICT};
    use telegraph_sdk::managers::error::ManagerError;

    use super::*;
    use crate::response::command_error::CommandError;
    use crate::text::language::Language;

    #[test]
    fn each_refusal_has_a_sentence_of_its_own_in_both_languages() {
        let lookups = [REFUSED_FORGED, REFUSED_SPLIT, REFUSED_STRICT]
            .map(|why| ClientError::from(ComposeError::DirectoryUnavailable(why.into())));
        let requests = ["same-password", "other-password", "no-key-log", "roster-withheld"]
            .map(|kind| ManagerError::Refused { kind: kind.into(), detail: String::new() }.into());
        let mut texts = HashSet::new();
        for error in lookups.into_iter().chain(requests).map(CommandError::from) {
            for language in [Language::English, Language::Spanish] {
                assert!(texts.insert(language.text(&error.phrase).unwrap()), "{error}");
            }
        }
    }

    #[test]
    fn the_day_of_a_new_key_is_written_out() {
        let phrase = rekeyed("bob", 1_777_809_600_000);
        assert!(phrase.english().contains(" May 2026, as "));
        assert!(Language::Spanish.text(&phrase).unwrap().contains(" de mayo de 2026, como "));
    }
}
