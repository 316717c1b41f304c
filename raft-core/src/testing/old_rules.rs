//! A node of a cluster from before 0.1.2, for our own tests of hosted services.

use crate::builder::NodeBuilder;

/// Does for one node what [`keep_old_rules`](crate::testing::ClusterPlan::keep_old_rules) does for
/// a cluster.
pub fn keep_old_rules(mut builder: NodeBuilder, keep: bool) -> NodeBuilder {
    builder.options.keep_old_rules = keep;
    builder
}
