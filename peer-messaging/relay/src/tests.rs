//! A real relay and real clients, on loopback.

mod circuits;
mod limits;
mod passes;
mod site;
