//! People behind routers and firewalls, as real programs in network namespaces. It needs `ip` and
//! `nft`; `.ci/run nat` runs it.

#[path = "faults.rs"]
mod faults;
#[path = "internet.rs"]
mod internet;
#[path = "lab.rs"]
mod lab;
#[path = "matrix.rs"]
mod matrix;
