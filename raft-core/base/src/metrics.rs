//! Metrics that are cheap enough to update for every command, and their page in the Prometheus text
//! format, version 0.0.4.
//!
//! - [`Counter`], [`CounterFamily`], [`Gauge`], [`SecondsGauge`] and [`Histogram`] are shared by
//!   reference. An update costs one or two relaxed atomic additions, and no allocation.
//! - [`Page`] collects them, and values that are counted elsewhere. It returns them as text, or as
//!   one [`Family`] for each name, for other exporters.
//!
//! ```
//! use std::time::Duration;
//!
//! use raft_core_base::metrics::histogram::{Histogram, STEP};
//! use raft_core_base::metrics::{Counter, Page};
//!
//! let (orders, packing) = (Counter::default(), Histogram::new(&STEP));
//! orders.one();
//! packing.time(Duration::from_millis(3));
//! let mut page = Page::new("shop_");
//! page.metric("orders_total", "", "Orders taken.", &orders);
//! page.metric("packing_seconds", "", "Time to pack an order.", &packing);
//! let text = page.finish();
//! assert!(text.contains("# TYPE shop_orders_total counter\nshop_orders_total 1\n"));
//! assert!(text.contains("shop_packing_seconds_bucket{le=\"0.005\"} 1\n"));
//! ```
//!
//! # What this module does not do
//!
//! It has no registry: the metrics of a program are the fields of a struct, which are all known in
//! advance. The available libraries register, name and lock them at run time.

mod counter;
mod family;
pub mod histogram;
mod page;

pub use counter::{Counter, CounterFamily, Gauge, SecondsGauge};
pub use family::{Family, Kind, Series};
pub use histogram::Histogram;
pub use page::{Metric, Number, Page};
