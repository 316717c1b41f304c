//! The state as keys and values.

pub(crate) mod checksum;
pub(crate) mod digest;
pub(crate) mod indexes;
pub(crate) mod invitations;
pub(crate) mod key_values;
pub(crate) mod keys;
pub(crate) mod lookup;
pub(crate) mod overlay;
pub(crate) mod ranges;
pub(crate) mod record;
pub(crate) mod remembered;
pub(crate) mod trust;
