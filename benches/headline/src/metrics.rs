//! A member's metrics, in the text format of Prometheus.

use anyhow::Context as _;

/// Returns the value of a metric without labels. Fails if the page lacks it.
pub fn metric(page: &str, name: &str) -> anyhow::Result<f64> {
    let value = page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    Ok(value.with_context(|| format!("there is no metric {name}"))?.parse()?)
}
