//! What differs between the programs that use this crate.

use std::io;
use std::path::Path;

/// Advice for a node that cannot start because its data is damaged.
pub const DAMAGED_DATA: &str = "\
    A restart cannot help. If the other members have a leader, move the whole data directory aside \
    and start again under the same --name, and this member takes its former place. If they have \
    none, or if the member list is static, follow docs/operating/runbook.md instead";

/// The names by which a program appears in messages and certificates.
#[derive(Clone, Copy, Debug)]
pub struct Program {
    /// Name of the command, and the DNS name that the certificates of all nodes have in common.
    pub name: &'static str,
    /// The words before an operator's command, for advice such as "run `example doctor`".
    pub command: &'static str,
    /// Its word for a node.
    pub noun: &'static str,
    /// Common name of the CAs that it creates.
    pub authority: &'static str,
    /// Reports a certificate file that could not be rolled back when the next one failed.
    pub on_failed_rollback: fn(&Path, &io::Error),
}

#[cfg(test)]
pub(crate) const EXAMPLE: Program = Program {
    name: "example",
    command: "example",
    noun: "node",
    authority: "Example authority",
    on_failed_rollback: |_, _| {},
};
