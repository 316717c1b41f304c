//! The application's objection to forming a new cluster.

use std::fmt;
use std::sync::Arc;

/// The function of [`NodeBuilder::veto_formation`](crate::NodeBuilder::veto_formation).
#[derive(Clone)]
pub(crate) struct FormationVeto(pub(crate) Arc<dyn Fn() -> Option<String> + Send + Sync>);

impl fmt::Debug for FormationVeto {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("FormationVeto")
    }
}
