//! Account keys, and what is derived from them and from passwords.

pub(crate) mod cipher;
pub(crate) mod key;
pub(crate) mod password;
pub(crate) mod safety_number;
