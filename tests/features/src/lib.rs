//! This crate has no code. Its manifest turns on the features that only dev-dependencies need, so
//! that `cargo run --bin`, `cargo build` and `cargo test` compile each dependency once.
//!
//! A build with `--package`, such as that of a shipped program, is not affected.
