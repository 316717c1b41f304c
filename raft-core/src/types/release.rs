//! What members tell each other about their release in a hello.

/// Number of the rules for idempotency keys that every supported release applies
/// (`Session.enables_rules`). A member of 0.2.0 refuses those that name a lower one.
pub(crate) const RULES: u32 = 2;

/// Number by which a member says that it runs 0.2.0 or later (`HelloReply.release`).
pub(crate) const RELEASE: u32 = 1;
