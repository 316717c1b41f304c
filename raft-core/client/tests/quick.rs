//! Commands and queries of a remote client, by running the example unchanged.

#[path = "../examples/stock.rs"]
mod stock;

#[test]
fn a_program_outside_of_the_cluster_changes_what_its_members_replicate() {
    stock::main().expect("the example runs to its end");
}
