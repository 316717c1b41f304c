//! Callers on members and remote ones, which offer more commands than the cluster can take.

mod load;
mod narrow_links;
mod slow_store;
