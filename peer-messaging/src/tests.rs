//! Tests with complete messengers, real sockets and real files.

mod amendments;
mod changed_keys;
mod connection_slots;
mod contents;
mod conversations;
mod crash;
mod damage;
mod delivery;
mod devices;
mod features;
mod files;
mod full;
mod generated_input;
pub(crate) mod harness;
mod imports;
mod impostor;
mod keeping;
mod malformed_input;
mod narrow_line;
mod privacy;
mod proxy;
mod read_receipts;
mod restored_backup;
mod search;
mod secrets;
mod strangers;
