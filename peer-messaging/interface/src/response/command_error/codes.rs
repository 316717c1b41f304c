//! Codes of errors, for programs and for translation. The English text of an error is its
//! `Display`.

use peer_messaging::content::ContentError;
use peer_messaging::file::FileError;
use peer_messaging::reach::Proxy;
use peer_messaging::{AmendError, ComposeError, KeyError, MessengerError, StoreError};
use telegraph_proto::diagnosis::{OTHER_AUTHORITY, RIGHT_PORT};
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::chain;
use telegraph_sdk::internal::profile::ProfileError;
use telegraph_sdk::keys::{REFUSED_FORGED, REFUSED_SPLIT, REFUSED_STRICT};
use telegraph_sdk::managers::error::{LOST_BY_RESTORE, ManagerError};
use telegraph_sdk::managers::unavailability::Cause;
use telegraph_sdk::options::OptionsError;
use telegraph_sdk::password::PasswordError;
use telegraph_sdk::trust::TrustError;

use crate::text::language::{Phrase, phrase};

pub(super) fn client(error: &ClientError) -> Phrase {
    match error {
        ClientError::Options(error) => options(error),
        ClientError::Profile(error) => profile(error),
        ClientError::Password(error) => password(error),
        ClientError::Managers(error) => managers(error),
        ClientError::Compose(error) => compose(error),
        ClientError::Messenger(error) => messenger(error),
        ClientError::Store(error) => store(error),
        ClientError::Name(_) => phrase!("error-name"),
        ClientError::NoAccount => phrase!("error-no-account"),
        ClientError::MessageId(_) => phrase!("error-message-id"),
        ClientError::Link(_) => phrase!("error-link"),
        ClientError::ReceiptsOff => phrase!("error-receipts-off"),
        ClientError::OtherConversation { number, with } => {
            phrase!("error-other-conversation", number, with)
        }
        ClientError::SessionId(_) => phrase!("error-session-id"),
        ClientError::ProfileTaken(who) => phrase!("error-profile-taken", who),
        ClientError::Unconfirmed(who) => phrase!("error-unconfirmed", who),
        ClientError::Locked => phrase!("error-locked"),
        ClientError::WrongPassword => phrase!("error-wrong-password"),
        ClientError::NotLoggedIn => phrase!("error-not-logged-in"),
        ClientError::Verification(why) => phrase!("error-verification", why),
        ClientError::MaybeSent { id, .. } => phrase!("error-maybe-sent", id),
        ClientError::LocalFile { path, source } => {
            phrase!("error-file", source, path = path.display())
        }
        ClientError::Exists(path) => phrase!("error-exists", path = path.display()),
        ClientError::NotAFile(path) => {
            phrase!("error-not-ordinary", folder = path.is_dir(), path = path.display())
        }
        ClientError::RelativePath => phrase!("error-relative"),
        ClientError::NotAPicture => phrase!("error-not-a-picture"),
        ClientError::WrongPassphrase => phrase!("error-wrong-passphrase"),
        ClientError::NotAnArchive => phrase!("error-not-an-archive"),
        ClientError::OtherArchive(command) => phrase!("error-other-archive", command),
        ClientError::OtherAccount(who) => phrase!("error-other-account", who),
        ClientError::WrongRecoveryCode => phrase!("error-wrong-code"),
        ClientError::NumberNeeded(who) => phrase!("error-number-needed", who),
        ClientError::PlainFormat => phrase!("error-plain-format"),
        ClientError::Restoring => phrase!("error-restoring"),
        ClientError::ShortRetention => phrase!("error-short-retention"),
        ClientError::Key(KeyError::RecoveryCode) => phrase!("error-recovery-code"),
        ClientError::Key(_) | ClientError::Vault(_) => phrase!("error-key", why = chain(error)),
        ClientError::Output(why) => phrase!("error-output", why),
        ClientError::Stopped => phrase!("error-stopped"),
    }
}

fn options(error: &OptionsError) -> Phrase {
    match error {
        OptionsError::Profile(error) => profile(error),
        OptionsError::NoTrust => phrase!("error-no-trust"),
        OptionsError::NoManager => phrase!("error-no-manager"),
        OptionsError::Trust(TrustError::Fingerprint) => phrase!("error-fingerprint"),
        OptionsError::Trust(_) => phrase!("error-authority"),
        OptionsError::Address { flag, .. } => phrase!("error-address", flag),
    }
}

fn profile(error: &ProfileError) -> Phrase {
    match error {
        ProfileError::InUse(path) => phrase!("error-in-use", path = path.display()),
        ProfileError::Io { path, source, .. } => {
            phrase!("error-file", source, path = path.display())
        }
        ProfileError::Exposed(path) => phrase!("error-exposed", path = path.display()),
        ProfileError::Settings(_) | ProfileError::Damaged { .. } => {
            phrase!("error-profile-damaged", error)
        }
    }
}

fn password(error: &PasswordError) -> Phrase {
    match error {
        PasswordError::NoTerminal(_) => phrase!("error-no-terminal"),
        PasswordError::File { path, source } => {
            phrase!("error-file", source, path = path.display())
        }
        PasswordError::Invalid => phrase!("error-password-invalid"),
        PasswordError::TooShort => phrase!("error-password-short"),
        PasswordError::ControlCharacter => phrase!("error-password-control"),
        PasswordError::Mismatch => phrase!("error-password-mismatch"),
    }
}

fn managers(error: &ManagerError) -> Phrase {
    match error {
        ManagerError::Unavailable(why) => {
            phrase!("error-unavailable", why).translating("why", unavailability(why.cause()))
        }
        ManagerError::OutcomeUnknown => phrase!("error-outcome-unknown"),
        ManagerError::Untrusted { address, reason } => {
            phrase!("error-untrusted", address, reason).translating("reason", distrust(reason))
        }
        ManagerError::WrongCluster { expected, found } => {
            phrase!("error-wrong-cluster", found, expected)
        }
        ManagerError::NotFound(_) => phrase!("error-not-found"),
        ManagerError::NameTaken(_) => phrase!("error-name-taken"),
        ManagerError::WrongCredentials(why) | ManagerError::SessionEnded(why)
            if why == LOST_BY_RESTORE =>
        {
            phrase!("error-lost-by-restore", why)
        }
        ManagerError::WrongCredentials(_) => phrase!("error-wrong-credentials"),
        ManagerError::SessionEnded(_) => phrase!("error-session-ended"),
        ManagerError::StaleSequence(_) | ManagerError::StaleCredential(_) => phrase!("error-stale"),
        ManagerError::TooMany { after, .. } => phrase!("error-too-many", seconds = after.as_secs()),
        ManagerError::Refused { kind, detail } => refusal(kind, detail),
        ManagerError::Forbidden(detail) => {
            // The managers have no kind of their own for a closed registration.
            let translation = match detail.starts_with("registration is closed") {
                true => phrase!("why-registration-closed"),
                false => phrase!("why-refused", kind = "forbidden"),
            };
            phrase!("error-refused", detail).translating("detail", translation)
        }
        ManagerError::Malformed(why) => phrase!("error-malformed-reply", why),
    }
}

fn unavailability(cause: &Cause) -> Phrase {
    match cause {
        Cause::Unreachable(address) => match (Proxy::current(), Proxy::ignored_variable()) {
            (Some(proxy), _) => phrase!("why-unreachable-by-proxy", address, proxy),
            (None, Some(variable)) => phrase!("why-unreachable-without-proxy", address, variable),
            (None, None) => phrase!("why-unreachable", address),
        },
        Cause::NoAddress => phrase!("why-no-address"),
        Cause::ProxyPassword => phrase!("why-proxy-password"),
        Cause::ProxyAndIpv6 => phrase!("why-proxy-and-ipv6"),
        Cause::NoLeader => phrase!("why-no-leader"),
        Cause::Overloaded => phrase!("why-overloaded"),
        Cause::LowDisk => phrase!("why-low-disk"),
        Cause::Updating => phrase!("why-updating"),
        Cause::DataLost => phrase!("why-data-lost"),
        _ => phrase!("why-no-answer"),
    }
}

fn distrust(reason: &str) -> Phrase {
    match reason {
        OTHER_AUTHORITY => phrase!("why-other-authority"),
        _ if reason.ends_with(RIGHT_PORT) => phrase!("why-other-port"),
        _ => phrase!("why-certificate"),
    }
}

fn refusal(kind: &str, detail: &str) -> Phrase {
    match kind {
        "invitation-needed" => phrase!("error-invitation-needed"),
        "account-disabled" => phrase!("error-account-disabled"),
        "code-needed" => phrase!("error-code-needed"),
        "not-a-code" => phrase!("error-not-a-code"),
        "unknown-code" => phrase!("error-unknown-code"),
        "registration-closed" => phrase!("error-registration-closed"),
        "same-password" => phrase!("error-same-password"),
        "other-password" => phrase!("error-other-password"),
        "key-shared" => phrase!("error-key-shared"),
        "too-many-keys" => phrase!("error-too-many-keys"),
        "no-key-log" => phrase!("error-no-key-log"),
        "roster-withheld" => phrase!("error-roster-withheld"),
        _ => phrase!("error-refused", detail).translating("detail", phrase!("why-refused", kind)),
    }
}

fn lookup(why: &str) -> Phrase {
    match why {
        REFUSED_SPLIT => phrase!("error-key-split"),
        REFUSED_FORGED => phrase!("error-key-forged"),
        REFUSED_STRICT => phrase!("error-key-strict"),
        _ => phrase!("error-lookup"),
    }
}

fn compose(error: &ComposeError) -> Phrase {
    match error {
        ComposeError::Content(error) => content(error),
        ComposeError::Store(error) => store(error),
        ComposeError::UnknownUser(who) => phrase!("error-unknown-user", who),
        ComposeError::DirectoryUnavailable(why) => lookup(why),
        ComposeError::IdTaken(id) => phrase!("error-id-taken", id),
        ComposeError::Blocked(who) => phrase!("error-blocked", who),
        ComposeError::OutboxFull { waiting } => phrase!("error-outbox-full", waiting),
    }
}

fn messenger(error: &MessengerError) -> Phrase {
    match error {
        MessengerError::Content(error) => content(error),
        MessengerError::Store(error) => store(error),
        MessengerError::Config(_) | MessengerError::Tls(_) => phrase!("error-internal", error),
        MessengerError::Listen { address, source } => phrase!("error-listen", address, source),
        MessengerError::UnknownMessage => phrase!("error-unknown-message"),
        MessengerError::UnknownContact(who) => phrase!("error-unknown-contact", who),
        MessengerError::Ambiguous(who) => phrase!("error-ambiguous", who),
        MessengerError::DirectoryUnavailable(why) => lookup(why),
        MessengerError::Amend(AmendError::NotAuthor) => phrase!("error-not-author"),
        MessengerError::Amend(AmendError::Unchangeable) => phrase!("error-unchangeable"),
        MessengerError::Amend(AmendError::Delivered) => phrase!("error-delivered"),
        MessengerError::Amend(AmendError::NotAContact) => phrase!("error-not-a-contact"),
        MessengerError::OwnAccount => phrase!("error-own-account"),
        MessengerError::Amend(AmendError::KeyReplaced) => phrase!("error-key-replaced"),
        MessengerError::File(error) => file(error),
        MessengerError::NotAnExport => phrase!("error-not-an-archive"),
        MessengerError::CursorExpired(first) => phrase!("error-cursor-expired", first),
        MessengerError::SafetyNumberMismatch(who) => phrase!("error-numbers-differ", who),
        MessengerError::Query => phrase!("error-query"),
        MessengerError::CursorAhead(last) => phrase!("error-cursor-ahead", last),
        MessengerError::NotARequest(who) => phrase!("error-not-a-request", who),
        MessengerError::ForeignLink => phrase!("error-foreign-link"),
        MessengerError::LinkMismatch(who) => phrase!("error-link-mismatch", who),
    }
}

fn content(error: &ContentError) -> Phrase {
    match error {
        ContentError::Empty => phrase!("error-empty"),
        ContentError::TooLong(bytes) => phrase!("error-too-long", bytes),
        ContentError::Formatting => phrase!("error-formatting"),
        ContentError::Label => phrase!("error-label"),
        ContentError::Malformed => phrase!("error-malformed-content"),
    }
}

fn store(error: &StoreError) -> Phrase {
    match error {
        StoreError::InUse => phrase!("error-store-in-use"),
        StoreError::WrongKey | StoreError::Foreign => phrase!("error-store-foreign"),
        StoreError::Version(_) => phrase!("error-store-version"),
        StoreError::Damaged(_) if error.is_log_missing() => phrase!("error-store-log-missing"),
        StoreError::Damaged(_) => phrase!("error-store-damaged"),
        StoreError::Disk(why) => phrase!("error-disk", why),
        StoreError::Full(_) => phrase!("error-disk-full"),
        StoreError::Closed => phrase!("error-stopped"),
        StoreError::Random => phrase!("error-internal", error),
    }
}

fn file(error: &FileError) -> Phrase {
    match error {
        FileError::NotAFile => phrase!("error-no-file"),
        FileError::NotStored => phrase!("error-not-stored"),
        FileError::NotActive => phrase!("error-not-active"),
        FileError::NotAContact => phrase!("error-file-of-stranger"),
        FileError::TooLarge => phrase!("error-file-too-large"),
        FileError::NoSpace(bytes) => phrase!("error-no-space", mib = bytes.div_ceil(1 << 20)),
        FileError::Changed => phrase!("error-file-changed"),
        FileError::Io(why) => phrase!("error-file-io", why),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use telegraph_sdk::managers::unavailability::Unavailability;

    use super::*;
    use crate::text::language::Language;

    const ENGLISH: &str = "an English sentence";

    fn in_spanish(error: &ManagerError) -> String {
        let text = Language::Spanish.text(&managers(error)).unwrap();
        assert!(!text.contains(ENGLISH), "{text}");
        text
    }

    #[test]
    fn each_cause_of_an_outage_has_spanish_words_of_its_own() {
        let causes = [
            Cause::Unreachable("a:1".into()),
            Cause::NoAddress,
            Cause::ProxyPassword,
            Cause::ProxyAndIpv6,
            Cause::NoLeader,
            Cause::Overloaded,
            Cause::LowDisk,
            Cause::Updating,
            Cause::DataLost,
            Cause::Other,
        ];
        let mut texts = HashSet::new();
        for cause in causes {
            let error = ManagerError::Unavailable(Unavailability::new(cause, ENGLISH));
            assert!(texts.insert(in_spanish(&error)), "{error:?}");
        }
    }

    #[test]
    fn no_sentence_of_a_manager_reaches_a_spanish_error() {
        let with_text = [
            ManagerError::NotFound,
            ManagerError::NameTaken,
            ManagerError::WrongCredentials,
            ManagerError::SessionEnded,
            ManagerError::Forbidden,
            ManagerError::StaleSequence,
            ManagerError::StaleCredential,
            ManagerError::Malformed,
            |detail| ManagerError::Refused { kind: "of-the-future".into(), detail },
            |reason| ManagerError::Untrusted { address: "a:1".into(), reason },
        ];
        for error in with_text {
            in_spanish(&error(ENGLISH.into()));
        }
    }
}
