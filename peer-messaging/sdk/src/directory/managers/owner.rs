//! What the managers' client needs to know about its session in order to replace it.

use telegraph_proto::rest::{Cluster, EndReason, LoggedIn, LoginRequest, Secret};

/// Unlocked account, which can log in again.
pub(crate) trait SessionOwner: Send + Sync {
    /// Returns the login that would replace the session of `token`, if that is this account's.
    fn login_for(&self, token: &Secret) -> Option<LoginRequest>;

    /// Takes the session that replaces the one of `old`. Returns `false` if it is not wanted.
    fn adopt(&self, old: &Secret, new: &LoggedIn) -> bool;

    /// Returns `true` if the managers were restored since they last had this account's secrets.
    fn is_restored(&self, cluster: &Cluster) -> bool;
}

/// Final answer about a session. It is kept so that a password that is no longer right is tried
/// only once, and does not use up the user's attempts.
#[derive(Clone)]
pub(super) struct Refusal {
    pub(super) token: Secret,
    pub(super) reason: EndReason,
    pub(super) why: String,
}
