//! Passing states of an online client at one moment.

use serde::{Deserialize, Serialize};

use crate::response::row::ConversationRow;
use crate::text::language::Phrase;
use crate::view::online::availability::{Availability, Outage, Survey};

/// Presence, typing and warnings. The default knows nothing.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Snapshot {
    pub(super) survey: Survey,
    pub(super) typing: Vec<String>,
    pub warnings: Vec<Phrase>,
}

impl Snapshot {
    pub fn availability(&self, with: &ConversationRow) -> Availability {
        self.survey.availability(with)
    }

    pub fn outage(&self) -> Option<Outage> {
        self.survey.outage
    }

    /// Returns the first few hundred users who are online, by name.
    pub fn people(&self) -> Vec<String> {
        self.survey.people()
    }

    pub fn is_typing(&self, who: &str) -> bool {
        self.typing.iter().any(|it| it == who)
    }
}
