//! Errors as the page shows them.

use axum::Json;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};

use crate::command_error::CommandError;
use crate::error::ClientError;
use crate::language::{Language, Phrase};

/// Answer with the status 422, and the `code` and `message` of an error.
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
        let message = reworded(&self.0.phrase).unwrap_or_else(|| self.0.to_string());
        let body = serde_json::json!({ "code": self.0.phrase.code, "message": message });
        (StatusCode::UNPROCESSABLE_ENTITY, Json(body)).into_response()
    }
}

/// Returns a text in the words of the page.
pub(super) fn wording(phrase: &Phrase) -> String {
    reworded(phrase).unwrap_or_else(|| phrase.to_string())
}

/// Returns the text `page-CODE`, which takes the place of one that names commands or flags.
fn reworded(phrase: &Phrase) -> Option<String> {
    Language::current().text(&Phrase { code: format!("page-{}", phrase.code), ..phrase.clone() })
}
