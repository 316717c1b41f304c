//! Work of an operator's commands, beside a manager that runs or is stopped.

pub mod doctor;
pub mod events;
pub mod leftovers;
pub mod overview;
pub mod particulars;
pub mod relay_key;
pub mod roster;
pub mod survivors;
pub mod volume;
