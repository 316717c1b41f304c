//! Names, calls and settings of 25291cc that 9dc68c5 lacked. Those of the programs, and those that
//! need a manager, are tested in `bins/client/tests/client/earlier_release.rs`.

#![allow(deprecated, reason = "these items are the subject")]

mod names;
mod node;
mod timing;
