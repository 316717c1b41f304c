//! Uses of every released Rust item, which are compiled and never run. `record/api.sh` writes them
//! and adds the release below.
//!
//! An error in a release's `api.rs` means that a user's program no longer compiles: mend the
//! library, not the record.

#![allow(warnings, unused_qualifications, clippy::all, clippy::pedantic, reason = "generated")]

use std::ops::Deref;

/// Accepts a reference to exactly `T`, where `&T` would accept one that coerces to it.
fn is<T: ?Sized>(_: impl Deref<Target = T>) {}

fn send(_: impl Send) {}

mod release_9dc68c5 {
    include!("../../../releases/9dc68c5/api.rs");
}

mod release_4261216 {
    include!("../../../releases/4261216/api.rs");
}

mod release_c4f9646 {
    include!("../../../releases/c4f9646/api.rs");
}

mod release_ef5b0b6 {
    include!("../../../releases/ef5b0b6/api.rs");
}

mod release_cbcf5e5 {
    include!("../../../releases/cbcf5e5/api.rs");
}
