//! The list and the conversation in pieces, so that a page downloads only what has changed.
//!
//! Events carry a digest of each of the two. If the page has another, it asks again and names the
//! pieces that it has, which the answer leaves out (`assets/pieces.js`).

use std::hash::{BuildHasher, Hash, RandomState};
use std::sync::LazyLock;

use axum::Json;
use axum::response::{IntoResponse, Response};
use maud::Html;
use serde_json::json;

/// Its key is random, so that no contact can choose two texts with the same digest.
static HASHER: LazyLock<RandomState> = LazyLock::new(RandomState::new);

pub(super) struct Pieces(Vec<String>);

impl Pieces {
    pub(super) fn new(pieces: Vec<Html>) -> Pieces {
        Pieces(pieces.into_iter().map(Html::into_string).collect())
    }

    pub(super) fn digest(&self) -> String {
        digest(&self.0)
    }

    /// Answers with plain HTML, unless the page has said which pieces it has.
    pub(super) fn answer(&self, known: Option<&[String]>) -> Response {
        let Some(known) = known else {
            return Html::from_already_escaped(self.0.concat()).into_response();
        };
        let pieces = Vec::from_iter(self.0.iter().map(|piece| {
            let id = digest(piece);
            json!({ "id": id, "html": (!known.contains(&id)).then_some(piece) })
        }));
        Json(json!({ "digest": self.digest(), "pieces": pieces })).into_response()
    }
}

fn digest(content: impl Hash) -> String {
    format!("{:x}", HASHER.hash_one(content))
}
