//! Mapping of errors to HTTP responses: status, kind and text (RFC 9457).

use axum::Json;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use telegraph_proto::rest::{EndReason, Problem};

use crate::api::error::ApiError;
use crate::edge::language::Language;
use crate::log_target::LOG;

macro_rules! kinds {
    ($(
        $(#[doc = $doc:literal])+
        $name:ident $slug:literal $status:ident $english:literal $spanish:literal;
    )+) => {
        /// Kind of a failure: the last part of a problem's `type`, `/problems/<kind>`.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum ProblemKind {
            $($(#[doc = $doc])+ $name,)+
        }

        impl ProblemKind {
            /// All kinds.
            pub const ALL: &'static [ProblemKind] = &[$(ProblemKind::$name,)+];

            /// Returns the name by which programs identify the kind.
            pub fn slug(self) -> &'static str {
                match self { $(ProblemKind::$name => $slug,)+ }
            }

            /// Returns the HTTP status of the response.
            pub fn status(self) -> StatusCode {
                match self { $(ProblemKind::$name => StatusCode::$status,)+ }
            }

            /// Returns the description for users.
            fn title(self, language: Language) -> &'static str {
                match self { $(ProblemKind::$name => language.choose($english, $spanish),)+ }
            }
        }
    };
}

kinds! {
    /// Part of the request is malformed.
    Malformed "malformed" BAD_REQUEST
        "The request is malformed" "La solicitud está mal formada";
    /// The body or the URI is too large.
    TooLarge "too-large" PAYLOAD_TOO_LARGE
        "The request is too large" "La solicitud es demasiado grande";
    /// The request did not arrive in time.
    Timeout "timeout" REQUEST_TIMEOUT
        "The request took too long" "La solicitud tardó demasiado";
    /// The session token is missing or unknown.
    Unauthenticated "unauthenticated" UNAUTHORIZED
        "A session is needed" "Hace falta una sesión";
    /// The password is wrong or the user is unknown. The response does not reveal which.
    WrongCredentials "wrong-credentials" UNAUTHORIZED
        "Wrong username or password" "Usuario o contraseña incorrectos";
    /// The session has ended; the detail gives the reason.
    SessionEnded "session-ended" UNAUTHORIZED
        "The session has ended" "La sesión ha terminado";
    /// The resource belongs to another user, or registration is closed.
    Forbidden "forbidden" FORBIDDEN
        "Not allowed" "No está permitido";
    /// An operator has disabled the account.
    AccountDisabled "account-disabled" FORBIDDEN
        "The account is disabled" "La cuenta está desactivada";
    /// Registration is by invitation, and the request has no valid one.
    InvitationNeeded "invitation-needed" FORBIDDEN
        "A valid invitation is needed" "Hace falta una invitación válida";
    /// No user has this name or account id.
    UnknownUser "unknown-user" NOT_FOUND
        "Unknown user" "Usuario desconocido";
    /// Another user has this name.
    UsernameTaken "username-taken" CONFLICT
        "The username is taken" "El nombre de usuario ya está en uso";
    /// The name belonged to a deleted account.
    UsernameRetired "username-retired" CONFLICT
        "The username is retired" "El nombre de usuario está retirado";
    /// The key belongs to another account.
    KeyInUse "key-in-use" CONFLICT
        "The key is in use" "La llave ya está en uso";
    /// The signed statement is invalid, or does not match the request.
    BadStatement "bad-statement" BAD_REQUEST
        "The signed statement is invalid" "La declaración firmada no es válida";
    /// The sequence number of the statement is not above the last one.
    StaleSequence "stale-sequence" CONFLICT
        "The statement is not the newest" "La declaración no es la más reciente";
    /// The password was changed meanwhile.
    StaleCredential "stale-credential" CONFLICT
        "The password was changed meanwhile" "La contraseña cambió entretanto";
    /// The account has the maximum number of sessions.
    TooManySessions "too-many-sessions" CONFLICT
        "Too many sessions" "Demasiadas sesiones";
    /// The caller made too many attempts.
    TooManyRequests "too-many-requests" TOO_MANY_REQUESTS
        "Too many attempts" "Demasiados intentos";
    /// There is no leader; nothing was done.
    NoLeader "no-leader" SERVICE_UNAVAILABLE
        "No leader" "No hay líder";
    /// The request may have been carried out, or may still be.
    OutcomeUnknown "outcome-unknown" GATEWAY_TIMEOUT
        "The outcome is unknown" "Se desconoce el resultado";
    /// The manager is overloaded; nothing was done.
    Overloaded "overloaded" SERVICE_UNAVAILABLE
        "Overloaded" "Sobrecarga";
    /// The managers' disks are nearly full; nothing was done.
    LowDisk "low-disk" INSUFFICIENT_STORAGE
        "Low disk space" "Queda poco espacio en disco";
    /// Some managers do not support this request yet; nothing was done.
    Updating "updating" SERVICE_UNAVAILABLE
        "The managers are being updated" "Los gestores se están actualizando";
    /// The route does not exist, or the caller has no such resource.
    NotFound "not-found" NOT_FOUND
        "Not found" "No encontrado";
    /// The route does not take this method.
    MethodNotAllowed "method-not-allowed" METHOD_NOT_ALLOWED
        "Method not allowed" "Método no permitido";
    /// The body is not declared as uncompressed JSON in UTF-8.
    UnsupportedMediaType "unsupported-media-type" UNSUPPORTED_MEDIA_TYPE
        "JSON is needed" "Hace falta JSON";
    /// Internal error of the manager.
    Internal "internal" INTERNAL_SERVER_ERROR
        "Internal error" "Error interno";
}

/// Failure of a request. The middleware of the edge converts it to a [`Problem`], because it
/// knows the request id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Failure {
    pub(crate) kind: ProblemKind,
    pub(crate) detail: String,
    /// Number of seconds after which the client should try again.
    pub(crate) retry_after: Option<u64>,
    reason: Option<EndReason>,
}

/// Body of a failure. The released [`Problem`] takes no further field.
#[derive(serde::Serialize)]
struct Explained {
    #[serde(flatten)]
    problem: Problem,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<EndReason>,
}

impl Failure {
    pub(crate) fn new(kind: ProblemKind, detail: impl Into<String>) -> Self {
        let retry_after = match kind {
            ProblemKind::NoLeader | ProblemKind::Overloaded => Some(1),
            // An operator has to free disk space, or update the next manager.
            ProblemKind::LowDisk | ProblemKind::Updating => Some(30),
            _ => None,
        };
        Self { kind, detail: detail.into(), retry_after, reason: None }
    }

    /// Creates the response that is sent.
    pub(crate) fn describe(self, request_id: &str, language: Language) -> Response {
        let status = self.kind.status();
        let problem = Problem {
            kind: format!("/problems/{}", self.kind.slug()),
            title: self.kind.title(language).into(),
            status: status.as_u16(),
            detail: self.detail,
            request_id: request_id.into(),
        };
        let mut response =
            (status, Json(Explained { problem, reason: self.reason })).into_response();
        let headers = response.headers_mut();
        let json = HeaderValue::from_static("application/problem+json");
        headers.insert(header::CONTENT_TYPE, json);
        if let Some(seconds) = self.retry_after {
            headers.insert(header::RETRY_AFTER, HeaderValue::from(seconds));
        }
        if status == StatusCode::UNAUTHORIZED {
            let challenge = HeaderValue::from_static("Bearer realm=\"telegraph\"");
            headers.insert(header::WWW_AUTHENTICATE, challenge);
        }
        response
    }
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        let mut response = self.kind.status().into_response();
        response.extensions_mut().insert(self);
        response
    }
}

impl From<ApiError> for Failure {
    fn from(error: ApiError) -> Self {
        let kind = match &error {
            ApiError::Malformed(_) => ProblemKind::Malformed,
            ApiError::BadStatement(_) => ProblemKind::BadStatement,
            ApiError::WrongCredentials => ProblemKind::WrongCredentials,
            ApiError::Unauthenticated | ApiError::UnknownSession => ProblemKind::Unauthenticated,
            ApiError::SessionEnded(..) => ProblemKind::SessionEnded,
            ApiError::Forbidden(_) => ProblemKind::Forbidden,
            ApiError::AccountDisabled => ProblemKind::AccountDisabled,
            ApiError::InvitationNeeded => ProblemKind::InvitationNeeded,
            ApiError::UnknownUser => ProblemKind::UnknownUser,
            ApiError::UsernameTaken => ProblemKind::UsernameTaken,
            ApiError::UsernameRetired => ProblemKind::UsernameRetired,
            ApiError::KeyInUse => ProblemKind::KeyInUse,
            ApiError::StaleSequence => ProblemKind::StaleSequence,
            ApiError::StaleCredential => ProblemKind::StaleCredential,
            ApiError::TooManySessions => ProblemKind::TooManySessions,
            ApiError::TooManyAttempts { .. } => ProblemKind::TooManyRequests,
            ApiError::NotFound(_) => ProblemKind::NotFound,
            // Clients of all releases keep their session after this kind, and try again.
            ApiError::NoLeader | ApiError::OtherInstallation => ProblemKind::NoLeader,
            ApiError::OutcomeUnknown => ProblemKind::OutcomeUnknown,
            ApiError::Overloaded => ProblemKind::Overloaded,
            ApiError::LowDisk => ProblemKind::LowDisk,
            ApiError::Updating | ApiError::Unfinished => ProblemKind::Updating,
            ApiError::Unreadable(error) => {
                tracing::warn!(
                    target: LOG, %error,
                    "a request failed to read the account database; the client is told to ask \
                     another manager. If this repeats, check the disk and restart this manager"
                );
                ProblemKind::Overloaded
            }
            ApiError::Internal(source) => {
                tracing::error!(
                    target: LOG, error = source.as_ref(),
                    "a request failed with an internal error; if this repeats, run `doctor`"
                );
                ProblemKind::Internal
            }
        };
        let mut failure = Self::new(kind, error.to_string());
        failure.reason = match error {
            ApiError::SessionEnded(_, reason) => Some(reason),
            ApiError::UnknownSession => Some(EndReason::Unknown),
            ApiError::Unauthenticated => Some(EndReason::Other),
            _ => None,
        };
        if let ApiError::TooManyAttempts { wait } = error {
            failure.retry_after = Some(wait.as_secs_f64().ceil().max(1.0) as u64);
        }
        failure
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use std::time::Duration;

    #[test]
    fn every_kind_has_its_own_name() {
        let slugs: BTreeSet<&str> = ProblemKind::ALL.iter().map(|kind| kind.slug()).collect();
        assert_eq!(slugs.len(), ProblemKind::ALL.len());
    }

    #[test]
    fn waiting_times_are_told_in_whole_seconds() {
        let wait = Duration::from_millis(2_100);
        let failure = Failure::from(ApiError::TooManyAttempts { wait });
        assert_eq!(failure.retry_after, Some(3));
        let response = failure.describe("r1", Language::English);
        assert_eq!(response.headers()[header::RETRY_AFTER], "3");
        assert_eq!(response.headers()[header::CONTENT_TYPE], "application/problem+json");
    }

    #[test]
    fn faults_of_ours_are_not_told_to_the_caller() {
        let failure = Failure::from(ApiError::internal("the path of a file"));
        assert_eq!(
            (failure.kind, failure.detail.as_str()),
            (
                ProblemKind::Internal,
                "internal error on the server: the request may have taken effect; tell its operator"
            )
        );
    }
}
