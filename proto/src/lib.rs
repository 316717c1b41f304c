//! Telegraph's wire protocols: the messages between managers, clients and peers.
//!
//! **This crate is internal** to raft-core and Telegraph, and any release may change its Rust API.
//!
//! Each protocol has its own feature, so that a crate links only the ones it uses:
//!
//! | feature | module | spoken by |
//! |---|---|---|
//! | `admin` | [`admin`] | managers, and their operators' commands |
//! | `raft` | [`raft`] | raft-core, raft-core/client |
//! | `identity` | [`identity`], [`account`], [`statement`] | identity-store, managers, clients |
//! | `peer` | [`peer`] | peer-messaging |
//! | `relay` | [`relay`] | relays, clients |
//! | `rest` | [`rest`] | managers, clients |
//! | `roster` | [`roster`] | managers, clients |
//! | `diagnosis` | [`diagnosis`] | none: explains failed connections to users |
//!
//! With the feature `schema`, the bodies in [`rest`] implement `schemars::JsonSchema`.
//!
//! # The life of a signed statement
//!
//! 1. A client fills a body (`identity.proto`, for example `AddressBody`), encodes it once and
//!    signs it with the account's key: `statement.rs`, [`statement::sign`].
//! 2. The statement is sent in a REST body (`rest.rs`) or in a call between peers (`peer.proto`).
//! 3. The manager that receives it verifies it, and every replica verifies it again when it applies
//!    the command that contains it: [`statement::verify`].
//! 4. The account record stores it as it was signed, and every lookup returns it. A client
//!    therefore trusts the account's key, not the manager that answered.
//!
//! # What this crate does not do
//!
//! It opens no socket and reads no clock. Generated messages contain unverified data from peers.
//! The types of [`account`] and the functions of [`statement`] validate it.

#[cfg(feature = "identity")]
pub mod account;
#[cfg(any(feature = "admin", feature = "identity", feature = "raft"))]
mod codec;
#[cfg(feature = "diagnosis")]
pub mod diagnosis;
#[cfg(feature = "identity")]
pub mod handover;
#[cfg(feature = "rest")]
pub mod invitation;
#[cfg(feature = "identity")]
pub mod key_log;
#[cfg(feature = "rest")]
pub mod rest;
#[cfg(feature = "roster")]
pub mod roster;
#[cfg(feature = "identity")]
pub mod statement;
pub mod text;
#[cfg(feature = "identity")]
pub mod verifier;

#[cfg(feature = "admin")]
pub use generated::admin::v1 as admin;
#[cfg(feature = "identity")]
pub use generated::identity::v1 as identity;
#[cfg(feature = "peer")]
pub use generated::peer::v1 as peer;
#[cfg(feature = "raft")]
pub use generated::raft::v1 as raft;
#[cfg(feature = "relay")]
pub use generated::relay::v1 as relay;

/// The modules are nested like the protobuf packages, because the generated code refers to other
/// packages by these paths.
#[allow(missing_docs, clippy::all, clippy::pedantic, unused_qualifications, unreachable_pub)]
mod generated {
    #[cfg(feature = "admin")]
    pub mod admin {
        pub mod v1 {
            tonic::include_proto!("telegraph.admin.v1");
        }
    }
    #[cfg(feature = "raft")]
    pub mod raft {
        pub mod v1 {
            tonic::include_proto!("telegraph.raft.v1");
        }
    }
    #[cfg(feature = "identity")]
    pub mod identity {
        pub mod v1 {
            tonic::include_proto!("telegraph.identity.v1");
        }
    }
    #[cfg(feature = "peer")]
    pub mod peer {
        pub mod v1 {
            tonic::include_proto!("telegraph.peer.v1");
        }
    }
    #[cfg(feature = "relay")]
    pub mod relay {
        pub mod v1 {
            tonic::include_proto!("telegraph.relay.v1");
        }
    }
}

/// Encoded descriptor set of all enabled protocols, for reflection and for tests that iterate over
/// all RPCs.
#[cfg(any(feature = "admin", feature = "raft", feature = "identity", feature = "peer"))]
pub const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"));
