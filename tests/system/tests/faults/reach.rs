//! People behind routers and firewalls, as real programs in network namespaces. It needs `ip` and
//! `nft`; `.ci/run nat` runs it.

mod faults;
mod internet;
mod lab;
mod matrix;
