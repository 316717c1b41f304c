//! The order in which the sides of a comparison are measured.

/// Returns the order of the turns in a round, which counts from 1. Two rounds give A, B, B, A, so
/// that a machine that slowly changes its speed favours neither side.
pub fn in_turn<T, const N: usize>(mut sides: [T; N], round: u32) -> [T; N] {
    if round.is_multiple_of(2) {
        sides.reverse();
    }
    sides
}
