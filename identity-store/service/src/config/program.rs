//! The manager's names, for the parts that it shares with other services.

use raft_core_ops::program::Program;

use crate::log_target::LOG;

pub(crate) const PROGRAM: Program = Program {
    name: "telegraph-manager",
    command: "telegraph-manager",
    noun: "manager",
    authority: "Telegraph cluster authority",
    on_failed_rollback: |path, error| {
        tracing::warn!(
            target: LOG,
            path = %path.display(), %error,
            "failed to roll back a certificate update: only this file was replaced; check that the \
             certificate and key files still match"
        );
    },
};
