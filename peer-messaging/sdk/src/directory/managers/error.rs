//! Errors that managers return, and their meaning for the caller.

use std::time::Duration;

use telegraph_proto::diagnosis::OTHER_AUTHORITY;
use telegraph_proto::rest::{EndReason, Problem};

use crate::directory::managers::unavailability::{Cause, Unavailability};

/// Reason why the managers did not perform a request.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ManagerError {
    /// No manager could be reached in time, or none of them had a leader. Nothing was changed; try
    /// again later.
    #[error(
        "no server is available ({0}); if this lasts, check your network and the server's \
         address, then tell its operator"
    )]
    Unavailable(Unavailability),
    /// The request was sent, but no answer came: it may have been performed. Check before repeating
    /// it.
    #[error("the server's answer was lost, so the outcome is unknown: check before you retry")]
    OutcomeUnknown,
    /// The server that answered cannot prove to be a manager of the trusted authority.
    #[error("{address} {reason}{}", advice_on_trust(reason))]
    Untrusted {
        /// Address of that server.
        address: String,
        /// Description of the server or of the problem with its proof, and the remedy.
        reason: String,
    },
    /// The managers belong to a different cluster from the one that this profile signs for.
    #[error(
        "the server belongs to cluster {found}, but this profile belongs to {expected}: check the \
         server's address, or use another --profile"
    )]
    WrongCluster {
        /// The profile's cluster id.
        expected: String,
        /// Cluster id that the managers reported.
        found: String,
    },
    /// No such user, session or page.
    #[error("{0}")]
    NotFound(String),
    /// The name belongs to another account.
    #[error("{0}")]
    NameTaken(String),
    /// The name or the password is wrong. Managers do not reveal which one.
    #[error("{0}")]
    WrongCredentials(String),
    /// The session is no longer valid; the text gives the reason. Log in again.
    #[error("{0}")]
    SessionEnded(String),
    /// The session is not permitted to do this.
    #[error("{0}")]
    Forbidden(String),
    /// The statement's number was used before: request the newest number and sign again.
    #[error("{0}")]
    StaleSequence(String),
    /// The password was changed elsewhere in the meantime.
    #[error("{0}")]
    StaleCredential(String),
    /// There were too many requests. Wait before the next one.
    #[error(
        "the server refused the request after too many attempts; try again in {} s",
        after.as_secs()
    )]
    TooMany {
        /// Explanation by the manager.
        detail: String,
        /// Time to wait.
        after: Duration,
    },
    /// The managers will never accept this.
    #[error("the request was refused ({kind}): {detail}")]
    Refused {
        /// The problem's kind, without `/problems/`.
        kind: String,
        /// Explanation by the manager.
        detail: String,
    },
    /// The reply does not follow the API's format.
    #[error("the server's reply is malformed: {0}; if it happens again, tell its operator")]
    Malformed(String),
}

/// Returns advice to print after a reason. It is not part of the reason, which programs compare.
fn advice_on_trust(reason: &str) -> &'static str {
    if reason == OTHER_AUTHORITY {
        ". If the CA has changed, get its file from the operator and run `telegraph --ca FILE \
         login`"
    } else {
        ""
    }
}

/// Text in the answer of managers that have lost all their data since a session was opened.
const SET_UP_ANEW: &str = "the server was set up anew";

/// Text of a [`ManagerError::WrongCredentials`] or [`ManagerError::SessionEnded`] if the managers
/// refuse a profile's own password or key, and were restored since they last accepted it. They do
/// not reveal whether an account exists, so the text covers each thing that a restore can lose.
pub const LOST_BY_RESTORE: &str = "the server was restored from a backup, and no longer has \
    this profile's account, password or key. Your messages and contacts are safe. In this profile, \
    repeat what you did after the backup. A registration: `telegraph register NAME`. A new \
    password: `telegraph login` with the former one, then `telegraph passwd --keep-key`. A \
    recovery or a new key: `telegraph recover` with `--keep-key` or `--new-key`, the former \
    recovery code and this profile's password. If you have set a password on another device, log \
    in with that one";

/// Returns the reason in the body of a refusal.
pub(crate) fn end_reason(body: &[u8]) -> EndReason {
    #[derive(serde::Deserialize)]
    struct Coded {
        reason: EndReason,
    }
    serde_json::from_slice(body).map_or(EndReason::Other, |Coded { reason }| reason)
}

impl ManagerError {
    /// Returns whether a manager has answered that it has no leader.
    pub(crate) fn is_leaderless(&self) -> bool {
        matches!(self, Self::Unavailable(why) if *why.cause() == Cause::NoLeader)
    }

    pub(crate) fn unavailable(cause: Cause, text: impl Into<String>) -> Self {
        Self::Unavailable(Unavailability::new(cause, text))
    }

    /// Returns `true` if the server at this address is not a manager that this client could use,
    /// and will not become one soon.
    pub(crate) fn is_lasting(&self) -> bool {
        matches!(self, Self::Untrusted { .. } | Self::Malformed(_)) || self.is_proxy_refusal()
    }

    /// Returns `true` if the proxy wants another password.
    #[doc(hidden)]
    pub fn is_proxy_refusal(&self) -> bool {
        matches!(self, Self::Unavailable(why) if *why.cause() == Cause::ProxyPassword)
    }
}

/// Failure of one attempt, by what may be done next.
#[derive(Debug)]
pub(crate) enum AttemptError {
    /// Every manager would give the same answer.
    Final(ManagerError),
    /// The session is refused, with the reason as a code and as a sentence.
    SessionOver(EndReason, String),
    /// The request had no effect. Another manager, or the same one a little later, may perform it.
    Retryable(ManagerError),
    /// The request may have been performed.
    OutcomeUnknown(ManagerError),
}

impl AttemptError {
    /// Returns `true` if the request may have been performed.
    pub(crate) fn may_have_happened(&self) -> bool {
        matches!(self, Self::OutcomeUnknown(_))
    }

    /// Returns the error itself.
    pub(crate) fn into_inner(self) -> ManagerError {
        match self {
            Self::Final(error) | Self::Retryable(error) | Self::OutcomeUnknown(error) => error,
            Self::SessionOver(_, why) => ManagerError::SessionEnded(why),
        }
    }
}

/// Maximum delay that a manager can impose on this client.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(3600);

/// Converts a problem into an error. `retry_after_seconds` is the value of the `Retry-After`
/// header.
pub(crate) fn classify(problem: Problem, retry_after_seconds: Option<u64>) -> AttemptError {
    let Problem { kind, detail, status, .. } = problem;
    let kind = kind.rsplit('/').next().unwrap_or_default().to_owned();
    let after = Duration::from_secs(retry_after_seconds.unwrap_or(1)).min(MAX_RETRY_AFTER);
    let retryable = |cause| AttemptError::Retryable(ManagerError::unavailable(cause, &detail));
    AttemptError::Final(match kind.as_str() {
        // Only an operator ends this, so the caller need not wait for its timeout.
        "no-leader" if detail.contains(SET_UP_ANEW) => {
            ManagerError::unavailable(Cause::DataLost, detail)
        }
        "no-leader" => return retryable(Cause::NoLeader),
        "overloaded" => return retryable(Cause::Overloaded),
        "low-disk" => return retryable(Cause::LowDisk),
        "updating" => return retryable(Cause::Updating),
        "outcome-unknown" => return AttemptError::OutcomeUnknown(ManagerError::OutcomeUnknown),
        "unknown-user" | "not-found" => ManagerError::NotFound(detail),
        "username-taken" | "username-retired" => ManagerError::NameTaken(detail),
        "wrong-credentials" => ManagerError::WrongCredentials(detail),
        "session-ended" | "unauthenticated" => ManagerError::SessionEnded(detail),
        "forbidden" => ManagerError::Forbidden(detail),
        "stale-sequence" => ManagerError::StaleSequence(detail),
        "stale-credential" => ManagerError::StaleCredential(detail),
        "too-many-requests" => ManagerError::TooMany { detail, after },
        _ if status >= 500 => {
            let error = ManagerError::unavailable(Cause::Other, format!("{status}: {detail}"));
            return AttemptError::OutcomeUnknown(error);
        }
        _ => ManagerError::Refused { kind, detail },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problem(kind: &str, status: u16) -> Problem {
        Problem {
            kind: format!("/problems/{kind}"),
            title: "T".into(),
            status,
            detail: "why".into(),
            request_id: "r".into(),
        }
    }

    fn last(kind: &str, status: u16) -> ManagerError {
        match classify(problem(kind, status), Some(7)) {
            AttemptError::Final(error) => error,
            other => panic!("{kind} should be final, was {other:?}"),
        }
    }

    #[test]
    fn a_session_that_ends_without_a_known_reason_ends_for_another_one() {
        assert_eq!(end_reason(br#"{"reason":"revoked"}"#), EndReason::Revoked);
        assert_eq!(end_reason(br#"{"reason":"a-later-one"}"#), EndReason::Other);
        assert_eq!(end_reason(b"{}"), EndReason::Other);
    }

    #[test]
    fn a_problem_that_another_manager_would_repeat_is_final_and_typed() {
        assert!(matches!(last("unknown-user", 404), ManagerError::NotFound(_)));
        assert!(matches!(last("username-taken", 409), ManagerError::NameTaken(_)));
        assert!(matches!(last("username-retired", 409), ManagerError::NameTaken(_)));
        assert!(matches!(last("wrong-credentials", 401), ManagerError::WrongCredentials(_)));
        assert!(matches!(last("session-ended", 401), ManagerError::SessionEnded(_)));
        assert!(matches!(last("unauthenticated", 401), ManagerError::SessionEnded(_)));
        assert!(matches!(last("stale-sequence", 409), ManagerError::StaleSequence(_)));
        assert!(matches!(last("bad-statement", 422), ManagerError::Refused { .. }));
        assert!(matches!(last("of-the-future", 418), ManagerError::Refused { .. }));
    }

    #[test]
    fn a_manager_without_a_leader_did_nothing_and_a_lost_outcome_is_doubtful() {
        assert!(matches!(classify(problem("no-leader", 503), None), AttemptError::Retryable(_)));
        assert!(matches!(classify(problem("overloaded", 503), None), AttemptError::Retryable(_)));
        assert!(matches!(classify(problem("low-disk", 507), None), AttemptError::Retryable(_)));
        assert!(matches!(classify(problem("updating", 503), None), AttemptError::Retryable(_)));
        assert!(matches!(
            classify(problem("outcome-unknown", 503), None),
            AttemptError::OutcomeUnknown(_)
        ));
        assert!(matches!(
            classify(problem("internal", 500), None),
            AttemptError::OutcomeUnknown(_)
        ));
    }

    #[test]
    fn a_manager_cannot_make_a_client_wait_for_ever() {
        let AttemptError::Final(ManagerError::TooMany { after, .. }) =
            classify(problem("too-many-requests", 429), Some(u64::MAX))
        else {
            panic!("not a limit")
        };
        assert_eq!(after, MAX_RETRY_AFTER);
    }
}
