//! Errors as the page shows them.

use axum::Json;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use telegraph_interface::response::command_error::CommandError;
use telegraph_interface::text::language::{Language, Phrase};
use telegraph_proto::diagnosis::{OTHER_AUTHORITY, RIGHT_PORT};
use telegraph_sdk::error::ClientError;

/// Answer with the status 422, and the `code`, `message` and perhaps `field` of an error.
#[derive(Debug)]
pub(super) struct Failure(pub(super) CommandError);

pub(super) type Outcome<T = ()> = Result<T, Failure>;

impl Failure {
    pub(super) fn of(phrase: Phrase) -> Self {
        Self(CommandError::usage(phrase))
    }
}

impl<E: Into<ClientError>> From<E> for Failure {
    fn from(error: E) -> Self {
        Self(error.into().into())
    }
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        let phrase = precise(&self.0.phrase);
        let message = reworded(&phrase).unwrap_or_else(|| self.0.to_string());
        let mut body = serde_json::json!({ "code": self.0.phrase.code, "message": message });
        if let Some(name) = field(&phrase.code) {
            body["field"] = name.into();
        }
        (StatusCode::UNPROCESSABLE_ENTITY, Json(body)).into_response()
    }
}

/// Narrows an error down to the mistake in the form, or to the advice for a remote browser.
fn precise(phrase: &Phrase) -> Phrase {
    let code = match phrase.arguments.get("reason") {
        Some(reason) if reason == OTHER_AUTHORITY => "error-other-authority",
        Some(reason) if reason.ends_with(RIGHT_PORT) => "error-other-port",
        _ if phrase.code == "error-wrong-password" && phrase.arguments.contains_key("url") => {
            "error-wrong-remotely"
        }
        _ => &phrase.code,
    };
    Phrase { code: code.to_owned(), ..phrase.clone() }
}

/// Returns the field of a form that an error is about.
fn field(code: &str) -> Option<&'static str> {
    Some(match code {
        "error-address" | "error-other-port" | "error-unavailable" => "manager",
        "error-fingerprint" | "error-other-authority" => "fingerprint",
        "error-name" | "error-name-taken" => "username",
        "error-recovery-code" | "error-wrong-code" => "code",
        "error-not-a-code" | "error-unknown-code" | "error-code-foreign" => "code",
        "error-same-password" | "error-other-password" | "error-needs-password" => "password",
        "error-invitation-needed" => "invitation",
        _ => return None,
    })
}

/// Returns a text in the words of the page.
pub(super) fn wording(phrase: &Phrase) -> String {
    reworded(phrase).unwrap_or_else(|| phrase.to_string())
}

/// Returns the text `page-CODE`, which takes the place of one that names commands or flags.
fn reworded(phrase: &Phrase) -> Option<String> {
    Language::current().text(&Phrase { code: format!("page-{}", phrase.code), ..phrase.clone() })
}

#[cfg(test)]
mod tests {
    use telegraph_sdk::managers::error::ManagerError;

    use super::*;

    #[tokio::test]
    async fn a_wrong_fingerprint_or_port_is_a_plain_sentence_at_its_field() {
        for (reason, field) in [(OTHER_AUTHORITY, "fingerprint"), (RIGHT_PORT, "manager")] {
            let error = ManagerError::Untrusted { address: "a:1".into(), reason: reason.into() };
            let body = Failure::from(error).into_response().into_body();
            let body = axum::body::to_bytes(body, 1000).await.unwrap();
            let body: serde_json::Value = serde_json::from_slice(&body).unwrap();
            assert!(body["code"] == "error-untrusted" && body["field"] == field, "{body}");
            assert!(!body["message"].as_str().unwrap().contains(reason), "{body}");
        }
    }
}
