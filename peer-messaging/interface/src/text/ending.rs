//! The end of a session, worded by its reason.

use telegraph_proto::rest::EndReason;
use telegraph_sdk::managers::error::LOST_BY_RESTORE;

use crate::text::escape::on_one_line;
use crate::text::language::{Phrase, phrase};

/// Code of the explanation after a plain login on another device.
pub const MOVED: &str = "ui-moved";

/// Explains why the managers have ended a session, with the next step. `why` is their sentence.
pub(crate) fn explain(reason: Option<EndReason>, why: &str) -> Phrase {
    match reason {
        _ if why == LOST_BY_RESTORE => phrase!("error-lost-by-restore", why),
        Some(EndReason::Replaced) => with_reason(phrase!("ui-moved", why), reason),
        _ => with_reason(phrase!("ui-ended-because", why), reason),
    }
}

/// Says that this device has taken the account back from another one.
pub fn taken_back((reason, why): (EndReason, String)) -> Phrase {
    with_reason(phrase!("ui-taken-back", why), Some(reason))
}

/// Translates the argument `why`, which is the managers' sentence for `reason`.
pub(crate) fn with_reason(mut phrase: Phrase, reason: Option<EndReason>) -> Phrase {
    let why = phrase.arguments.entry("why".into()).or_default();
    *why = on_one_line(why);
    let translation = match reason.unwrap_or(EndReason::Other) {
        _ if why == LOST_BY_RESTORE => phrase!("error-lost-by-restore", why),
        EndReason::Expired => phrase!("why-expired"),
        EndReason::Unknown => phrase!("why-unknown-session"),
        EndReason::LoggedOut => phrase!("why-logged-out"),
        EndReason::Revoked => phrase!("why-revoked"),
        EndReason::EndedByOperator => phrase!("why-ended-by-operator"),
        EndReason::PasswordChanged => phrase!("why-password-changed"),
        EndReason::Replaced => match device_in(why) {
            Some(device) => phrase!("why-replaced-by", device),
            None => phrase!("why-replaced"),
        },
        EndReason::Superseded => phrase!("why-superseded"),
        EndReason::AccountDeleted => phrase!("why-account-deleted"),
        _ => phrase!("why-ended"),
    };
    phrase.translating("why", translation)
}

/// Returns the name of the newer device, which the managers give only within their sentence.
fn device_in(why: &str) -> Option<&str> {
    why.split_once("on another device, ")?.1.strip_suffix(": log in again")
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;
    use crate::text::language::Language;

    const WHY: &str = "the sentence of a manager";

    #[test]
    fn every_reason_has_spanish_words_of_its_own() {
        let reasons = [
            EndReason::Expired,
            EndReason::Unknown,
            EndReason::LoggedOut,
            EndReason::Revoked,
            EndReason::EndedByOperator,
            EndReason::PasswordChanged,
            EndReason::Replaced,
            EndReason::Superseded,
            EndReason::AccountDeleted,
            EndReason::Other,
        ];
        let mut texts = HashSet::new();
        for reason in reasons {
            let text = Language::Spanish.text(&explain(Some(reason), WHY)).unwrap();
            assert!(!text.contains(WHY), "{reason:?}: {text}");
            assert!(texts.insert(text), "{reason:?}");
        }
    }

    #[test]
    fn the_newer_device_is_named_and_no_second_login_is_advised() {
        let why = "the session is over, it was replaced by a newer login on another device, \
                   laptop: log in again";
        for language in [Language::English, Language::Spanish] {
            let text = language.text(&explain(Some(EndReason::Replaced), why)).unwrap();
            assert!(text.contains("laptop") && !text.contains("log in again"), "{text}");
        }
    }
}
