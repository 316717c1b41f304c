//! Entry points for `bins/fuzz`.

use telegraph_proto::rest;

use crate::directory::managers::error::classify;
use crate::directory::person::Person;

/// Verifies a manager's answer about a person.
pub fn person(peer: &rest::Peer, cluster_id: &[u8; 16]) -> bool {
    Person::verify(peer, cluster_id).is_ok()
}

/// Interprets a manager's refusal.
pub fn problem(problem: rest::Problem) {
    classify(problem, None).into_inner().may_be_renewed();
}
