//! Accounts, sessions, and the commands that change them.

pub(crate) mod account;
pub(crate) mod command;
pub(crate) mod password_hash;
pub(crate) mod reply;
pub(crate) mod session;
pub(crate) mod trust_command;
