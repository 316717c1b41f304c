//! Work of an operator's commands, beside a manager that runs or is stopped. For
//! `telegraph-manager`; no part of the API.

pub mod doctor;
pub mod events;
pub mod leftovers;
pub mod overview;
pub mod particulars;
pub mod roster;
pub mod survivors;
pub mod volume;
