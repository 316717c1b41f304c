//! Makes values of a type, so that each of its structs and variants occurs in one.

use std::panic::{AssertUnwindSafe, catch_unwind};

use crate::schema::layout::{Kind, Layout};
pub(crate) use crate::schema::sample::Samples;
use crate::schema::trace::RUNS_MAX;

/// Maximum number of attempts for one type, which bounds the time that a start spends here.
const ATTEMPTS_MAX: usize = 4096;

/// Calls `make` with samples that lead to each part of a layout, until it returns `true` because
/// the type has accepted them. A part is left out if the type rejects all samples.
pub(crate) fn for_each_part(layout: &Layout, make: &mut dyn FnMut(&mut Samples) -> bool) {
    let mut attempts = 0..ATTEMPTS_MAX;
    for route in routes(layout) {
        // Empty values are those that `skip_serializing_if` leaves out, but some types reject them.
        'route: for prefers_empty in [true, false] {
            let mut samples = Samples::along(&route, prefers_empty);
            for _ in attempts.by_ref().take(RUNS_MAX) {
                match catch_unwind(AssertUnwindSafe(|| make(&mut samples))) {
                    Ok(true) => break 'route,
                    Ok(false) if samples.retry(false) => {}
                    Ok(false) => break,
                    // Each panic prints a message.
                    Err(_) => return,
                }
            }
        }
    }
}

/// Returns the numbers of the parts that lead to each struct and each variant.
fn routes(layout: &Layout) -> Vec<Vec<usize>> {
    let mut seen = vec![false; layout.nodes.len()];
    let (mut routes, mut waiting) = (Vec::new(), vec![(0, Vec::new(), false)]);
    while let Some((id, route, is_variant)) = waiting.pop() {
        let (node, is_new) = (&layout.nodes[id], !std::mem::replace(&mut seen[id], true));
        for (index, part) in node.parts.iter().enumerate().filter(|_| is_new).rev() {
            waiting.push((part.node, [&route[..], &[index]].concat(), node.kind == Kind::Enum));
        }
        if is_variant || (is_new && node.kind == Kind::Struct && !node.name.is_empty()) {
            routes.push(route);
        }
    }
    routes
}
