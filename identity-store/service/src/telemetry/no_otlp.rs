//! Stands for `otlp.rs` in a build without the feature `otlp`.

use std::convert::Infallible;

use raft_core::metric::{Family, TaskErrors};
use tracing_subscriber::layer::Identity;

/// Connection to a collector, which this build cannot have.
#[derive(Debug)]
pub enum Exporter {}

impl Exporter {
    /// Fails, and names the feature.
    pub fn new(_endpoint: &str, _instance: String) -> anyhow::Result<Self> {
        anyhow::bail!("this program was built without OTLP: build with `--features otlp`")
    }

    pub(super) fn layer(&self) -> Identity {
        match *self {}
    }

    /// Cannot be called.
    pub async fn export_metrics(&self, _families: impl Fn() -> Vec<Family>) -> Infallible {
        match *self {}
    }

    /// Cannot be called.
    pub async fn export_metrics_reporting(
        &self,
        _families: impl Fn() -> Vec<Family>,
        _errors: &TaskErrors,
    ) -> Infallible {
        match *self {}
    }

    /// Cannot be called.
    pub async fn finish(self) {}
}
