//! The application's own metrics.

use std::collections::BTreeMap;
use std::error::Error;
use std::fmt::Display;
use std::time::Duration;

use futures_util::future::BoxFuture;
use raft_core_base::metrics::Page;
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

/// Time for the application's metrics: half of the usual timeout of a scrape.
const TIMEOUT: Duration = Duration::from_secs(5);

/// What a function for [`HostBuilder::metrics`](crate::HostBuilder::metrics) returns.
pub type Samples = Result<Vec<Sample>, Box<dyn Error + Send + Sync>>;

/// One value of a metric.
#[derive(Clone, Debug)]
#[must_use]
pub struct Sample {
    name: &'static str,
    help: &'static str,
    is_counter: bool,
    labels: BTreeMap<&'static str, String>,
    value: f64,
}

impl Sample {
    /// Creates a value that can rise and fall. Its name must not begin with `raft_` or `host_`.
    pub fn gauge(name: &'static str, help: &'static str, value: f64) -> Sample {
        Sample { name, help, is_counter: false, labels: BTreeMap::new(), value }
    }

    /// Creates a value that only rises; otherwise like [`gauge`](Sample::gauge).
    pub fn counter(name: &'static str, help: &'static str, value: f64) -> Sample {
        Sample { is_counter: true, ..Sample::gauge(name, help, value) }
    }

    /// Adds a label. Its value may be any text.
    pub fn label(mut self, name: &'static str, value: impl Display) -> Sample {
        self.labels.insert(name, value.to_string());
        self
    }

    fn has_valid_names(&self) -> bool {
        let is_valid = |name: &&str| {
            name.starts_with(|first: char| first.is_ascii_alphabetic())
                && name.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'_')
        };
        let is_taken = self.name.starts_with("raft_") || self.name.starts_with("host_");
        !is_taken && is_valid(&self.name) && self.labels.keys().all(is_valid)
    }
}

/// Returns the text of the application's metrics. Whatever goes wrong with them must not cost the
/// operator those of the node, so it only shows in a gauge and the log.
pub(crate) async fn collect(sources: Vec<BoxFuture<'static, Samples>>) -> String {
    if sources.is_empty() {
        return String::new();
    }
    let mut page = Page::new("");
    let written = write(sources, &mut page).await.inspect_err(|error| {
        tracing::warn!(%error, "/metrics lacks the application's metrics, which have failed");
    });
    let help = "Whether the application's own metrics are on this page.";
    page.gauge("host_application_metrics_up", "", help, u8::from(written.is_ok()));
    page.finish()
}

async fn write(
    sources: Vec<BoxFuture<'static, Samples>>,
    page: &mut Page,
) -> Result<(), Box<dyn Error + Send + Sync>> {
    let reading = AbortOnDropHandle::new(tokio::spawn(futures_util::future::try_join_all(sources)));
    let mut samples = timeout(TIMEOUT, reading).await???.concat();
    if let Some(Sample { name, .. }) = samples.iter().find(|it| !it.has_valid_names()) {
        return Err(format!(
            "the names of `{name}` and its labels must have only letters, digits and underscores, \
             and the prefixes raft_ and host_ are taken"
        )
        .into());
    }
    samples.sort_by_key(|it| it.name);
    for Sample { name, help, is_counter, labels, value } in samples {
        let labels = Vec::from_iter(labels.iter().map(|(name, text)| label(name, text))).join(",");
        let write = if is_counter { Page::counter } else { Page::gauge };
        write(page, name, &labels, &escape(help), value);
    }
    Ok(())
}

/// Returns a label in the text format of Prometheus.
pub(crate) fn label(name: &str, value: &str) -> String {
    format!("{name}=\"{}\"", escape(value).replace('"', "\\\""))
}

fn escape(text: &str) -> String {
    text.replace('\\', "\\\\").replace('\n', "\\n")
}
