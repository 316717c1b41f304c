//! The outcome of a failed rehearsal.

/// Why a store must not propose its pending migrations. Each text is for an operator.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Obstacle {
    /// A migration fails on the present data.
    #[error("{why}")]
    Fails {
        /// The command version that the migration introduces.
        version: u32,
        /// The error of the migration.
        why: String,
    },
    /// The store has had other migrations than those of this build.
    #[error("{0}")]
    Differs(String),
}

/// Name under which a store reports an obstacle among the task errors.
pub const MIGRATION_TASK: &str = "migration";
