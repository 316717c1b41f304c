//! State of a profile's session.

use std::fmt;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use telegraph_proto::rest::EndReason;

/// Whether the managers accept this profile's session.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "state", rename_all = "kebab-case")]
pub enum SessionState {
    /// There is no session.
    None,
    /// The managers accept the session.
    Live {
        /// Time at which the session expires unless it is used, in milliseconds since 1970.
        until_unix_ms: u64,
    },
    /// The managers no longer accept the session: a new login is required.
    Over {
        /// Reason given by the managers.
        why: String,
        /// The same as a code, such as `replaced`, `revoked` or `password-changed`.
        #[schemars(with = "Option<String>")]
        reason: Option<EndReason>,
    },
    /// The profile has a session, but no manager has confirmed that it is still valid.
    Unconfirmed {
        /// Reason why there is no confirmation.
        why: String,
    },
}

impl SessionState {
    /// Returns `true` if there may be a valid session. False only when it is certain that there is
    /// none.
    pub fn may_be_live(&self) -> bool {
        matches!(self, Self::Live { .. } | Self::Unconfirmed { .. })
    }
}

impl fmt::Display for SessionState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::None => f.write_str("not logged in"),
            Self::Live { until_unix_ms } => {
                let until = Timestamp::from_millisecond(until_unix_ms.cast_signed());
                let until = until.unwrap_or_default().to_zoned_datetime(TimeZone::system());
                write!(f, "logged in until {}", until.strftime("%F %R"))
            }
            Self::Over { why, .. } => write!(f, "not logged in: {why}"),
            Self::Unconfirmed { why } => write!(f, "not confirmed: {why}"),
        }
    }
}
