//! The application's objection to forming a new cluster.

use std::fmt;
use std::sync::Arc;

/// Keeps a new cluster from forming, for example because backups show that the service has had
/// data. The node still joins a cluster that exists.
///
/// The other new nodes that reach this one wait too. All report the reason in
/// [`Node::waiting_for`](crate::Node::waiting_for).
#[derive(Clone)]
pub struct FormationVeto(pub(crate) Arc<dyn Fn() -> Option<String> + Send + Sync>);

impl FormationVeto {
    /// Objects while `reason` returns one. It may block, and is called several times a second until
    /// the node has a cluster.
    pub fn new(reason: impl Fn() -> Option<String> + Send + Sync + 'static) -> FormationVeto {
        FormationVeto(Arc::new(reason))
    }
}

impl fmt::Debug for FormationVeto {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("FormationVeto")
    }
}
