//! Description of a route.

use axum::routing::MethodRouter;

use crate::edge::problem::ProblemKind;
use crate::edge::schema::{Schema, ValueFormat};
use crate::edge::state::Edge;

/// Access requirement of a route.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// No session is needed.
    Open,
    /// The token of a live session is needed.
    Session,
}

/// One method of one path.
#[derive(Debug, Clone, Copy)]
pub struct Route {
    /// `GET`, `POST`, `PUT` or `DELETE`.
    pub method: &'static str,
    /// Path, with its variable parts in braces.
    pub path: &'static str,
    /// Access requirement.
    pub access: Access,
    /// Short description, for the OpenAPI document.
    pub summary: &'static str,
    /// Schema of the JSON body; `None` if the route reads no body.
    pub request: Option<&'static Schema>,
    /// Query parameters, all of them optional.
    pub(super) query: &'static [(&'static str, ValueFormat)],
    /// Type of the response's `message`, as in `telegraph_proto::rest`.
    pub reply: &'static str,
    /// Kinds of failure that are specific to this route. [`Route::problems`] adds those that all
    /// similar routes have in common.
    pub(super) specific_problems: &'static [ProblemKind],
    pub(super) handler: fn() -> MethodRouter<Edge>,
}

impl Route {
    /// Returns all kinds of failure that the route can respond with.
    pub fn problems(&self) -> Vec<ProblemKind> {
        let mut kinds = vec![ProblemKind::TooLarge, ProblemKind::Overloaded, ProblemKind::Internal];
        if self.access == Access::Session {
            kinds.extend([
                ProblemKind::Unauthenticated,
                ProblemKind::SessionEnded,
                ProblemKind::NoLeader,
            ]);
        }
        if self.request.is_some() {
            kinds.extend([
                ProblemKind::Malformed,
                ProblemKind::UnsupportedMediaType,
                ProblemKind::Timeout,
            ]);
        }
        kinds.extend(self.specific_problems);
        // Actions with a possibly unknown outcome write to the log.
        if self.specific_problems.contains(&ProblemKind::OutcomeUnknown) {
            kinds.extend([ProblemKind::LowDisk, ProblemKind::Updating]);
        }
        kinds.sort_unstable();
        kinds.dedup();
        kinds
    }
}
