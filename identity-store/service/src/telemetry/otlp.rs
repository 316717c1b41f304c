//! Export of traces and metrics to an OpenTelemetry collector, by gRPC without TLS.
//!
//! A collector that is slow or away costs no request anything: spans that do not fit into a queue
//! of 2,048 are dropped. The metrics are those of the page for Prometheus, under the same names.

use std::convert::Infallible;
use std::time::Duration;

use opentelemetry::trace::TracerProvider as _;
use opentelemetry_otlp::{SpanExporter, WithTonicConfig as _};
use opentelemetry_proto::tonic::collector::metrics::v1::{
    ExportMetricsServiceRequest, metrics_service_client,
};
use opentelemetry_proto::tonic::common::v1::{AnyValue, KeyValue, any_value};
use opentelemetry_proto::tonic::metrics::v1::metric::Data;
use opentelemetry_proto::tonic::metrics::v1::number_data_point::Value;
use opentelemetry_proto::tonic::metrics::v1::{
    AggregationTemporality, Gauge, Histogram, HistogramDataPoint, Metric, NumberDataPoint,
    ResourceMetrics, ScopeMetrics, Sum,
};
use opentelemetry_proto::tonic::resource::v1::Resource;
use opentelemetry_sdk::trace::SdkTracerProvider;
use raft_core::metric::TaskErrors;
use raft_core_base::metrics::{Family, Kind, Series};
use tonic::transport::{Channel, Endpoint};
use tracing::Subscriber;
use tracing_subscriber::Layer;
use tracing_subscriber::filter::filter_fn;
use tracing_subscriber::registry::LookupSpan;

use crate::clock;
use crate::log_target::LOG;

/// Time between two exports of the metrics.
const INTERVAL: Duration = Duration::from_secs(15);

/// Time limit of an export, and so of the delay that a dead collector adds to a stop.
const TIMEOUT: Duration = Duration::from_secs(5);

const SERVICE: &str = "telegraph-manager";

/// Connection to a collector.
#[derive(Debug)]
pub struct Exporter {
    channel: Channel,
    traces: SdkTracerProvider,
    attributes: [(&'static str, String); 3],
}

impl Exporter {
    /// Prepares the export to `http://HOST:PORT`, for the manager named `instance`. Fails only if
    /// the address is malformed.
    pub fn new(endpoint: &str, instance: String) -> anyhow::Result<Self> {
        anyhow::ensure!(
            endpoint.starts_with("http://"),
            "the OTLP endpoint {endpoint:?} is not http://HOST:PORT: give the collector's address \
             in that form"
        );
        let endpoint = Endpoint::from_shared(endpoint.to_owned())?;
        let channel = endpoint.timeout(TIMEOUT).connect_timeout(TIMEOUT).connect_lazy();
        let attributes = [
            ("service.name", SERVICE.to_owned()),
            ("service.version", raft_core::metric::build().to_owned()),
            ("service.instance.id", instance),
        ];
        let own = attributes.clone().map(|(key, value)| opentelemetry::KeyValue::new(key, value));
        let spans = SpanExporter::builder().with_tonic().with_channel(channel.clone()).build()?;
        let traces = SdkTracerProvider::builder()
            .with_resource(opentelemetry_sdk::Resource::builder().with_attributes(own).build())
            .with_batch_exporter(spans);
        Ok(Self { channel, traces: traces.build(), attributes })
    }

    /// Returns the layer that exports the span of each request, with its events. Other spans last
    /// as long as the process, and would only collect events.
    pub(super) fn layer<S: Subscriber + for<'a> LookupSpan<'a>>(&self) -> impl Layer<S> + use<S> {
        let layer = tracing_opentelemetry::layer().with_tracer(self.traces.tracer(SERVICE));
        layer.with_filter(filter_fn(|origin| origin.is_event() || origin.name() == "request"))
    }

    /// Exports `families` at once, and then every 15 seconds.
    pub async fn export_metrics(&self, families: impl Fn() -> Vec<Family>) -> Infallible {
        self.export_metrics_reporting(families, &TaskErrors::default()).await
    }

    /// Like [`export_metrics`](Self::export_metrics), and reports failures as the task `otlp`.
    pub async fn export_metrics_reporting(
        &self,
        families: impl Fn() -> Vec<Family>,
        errors: &TaskErrors,
    ) -> Infallible {
        let (mut ticks, started) = (tokio::time::interval(INTERVAL), unix_ns());
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            let metrics = convert(families(), (started, unix_ns()));
            let attributes = self.attributes.iter().map(|(key, it)| attribute(key, it)).collect();
            let resource_metrics = vec![ResourceMetrics {
                resource: Some(Resource { attributes, ..Resource::default() }),
                scope_metrics: vec![ScopeMetrics { metrics, ..ScopeMetrics::default() }],
                ..ResourceMetrics::default()
            }];
            let mut collector =
                metrics_service_client::MetricsServiceClient::new(self.channel.clone());
            let sent = collector.export(ExportMetricsServiceRequest { resource_metrics }).await;
            let sent = sent.map_err(|status| status.message().to_owned());
            if sent.is_ok() && errors.is_failing("otlp") {
                tracing::info!(target: LOG, "exporting metrics to the OTLP collector works again");
            }
            if let Some(error) = errors.record("otlp", "export metrics to the collector", &sent) {
                tracing::warn!(
                    target: LOG, error,
                    "failed to export metrics to the OTLP collector; will retry at the next \
                     interval"
                );
            }
        }
    }

    /// Sends the spans that still wait, for at most five seconds.
    pub async fn finish(self) {
        let _ = tokio::task::spawn_blocking(move || self.traces.shutdown()).await;
    }
}

/// `times` are the start of the counts and the present, in nanoseconds since 1970.
fn convert(families: Vec<Family>, times: (u64, u64)) -> Vec<Metric> {
    let aggregation_temporality = AggregationTemporality::Cumulative.into();
    let metric = |Family { name, help, kind, series, .. }| {
        let numbers = series.iter().map(|series| number(series, times));
        let data = match kind {
            Kind::Histogram => Data::Histogram(Histogram {
                data_points: series.iter().map(|series| distribution(series, times)).collect(),
                aggregation_temporality,
            }),
            Kind::Counter => Data::Sum(Sum {
                data_points: numbers.collect(),
                aggregation_temporality,
                is_monotonic: true,
            }),
            _ => Data::Gauge(Gauge { data_points: numbers.collect() }),
        };
        Metric { name, description: help, data: Some(data), ..Metric::default() }
    };
    families.into_iter().map(metric).collect()
}

fn number(series: &Series, times: (u64, u64)) -> NumberDataPoint {
    NumberDataPoint {
        attributes: labels(series),
        start_time_unix_nano: times.0,
        time_unix_nano: times.1,
        value: Some(Value::AsDouble(series.value)),
        ..NumberDataPoint::default()
    }
}

/// Converts cumulative buckets to counts for each bucket.
fn distribution(series: &Series, times: (u64, u64)) -> HistogramDataPoint {
    let mut point = HistogramDataPoint {
        attributes: labels(series),
        start_time_unix_nano: times.0,
        time_unix_nano: times.1,
        sum: Some(series.value),
        ..HistogramDataPoint::default()
    };
    for &(bound, count) in &series.buckets {
        point.explicit_bounds.extend(bound.is_finite().then_some(bound));
        point.bucket_counts.push(count.saturating_sub(point.count));
        point.count = count;
    }
    point
}

fn labels(series: &Series) -> Vec<KeyValue> {
    series.labels.iter().map(|(key, value)| attribute(key, value)).collect()
}

fn attribute(key: &str, value: &str) -> KeyValue {
    let value = Some(AnyValue { value: Some(any_value::Value::StringValue(value.into())) });
    KeyValue { key: key.into(), value, ..KeyValue::default() }
}

fn unix_ns() -> u64 {
    clock::unix_ms().saturating_mul(1_000_000)
}

#[cfg(test)]
mod tests {
    use raft_core_base::metrics::Page;

    use super::*;
    use crate::telemetry::metrics::Metrics;

    #[test]
    fn every_metric_of_a_page_keeps_its_name_its_labels_and_its_counts() {
        let (metrics, mut page) = (Metrics::default(), Page::new("t_"));
        metrics.logins.add("wrong", 3);
        for ms in [1, 30, 30, 100_000] {
            metrics.request("GET", "/users/{username}", 200, Duration::from_millis(ms));
        }
        metrics.expose(&mut page);
        let text = page.to_string();
        let converted = convert(page.into_families(), (1, 2));
        assert_eq!(converted.len(), text.matches("# TYPE").count());
        let data = |name| converted.iter().find(|it| it.name == name).unwrap().data.clone();
        let Some(Data::Sum(logins)) = data("t_logins_total") else { panic!() };
        assert_eq!(logins.data_points[1].attributes, [attribute("outcome", "wrong")]);
        assert_eq!(logins.data_points[1].value, Some(Value::AsDouble(3.0)));
        let Some(Data::Histogram(requests)) = data("t_http_request_seconds") else { panic!() };
        let [point] = requests.data_points.as_slice() else { panic!() };
        assert_eq!(point.attributes[1], attribute("route", "/users/{username}"));
        assert_eq!(point.bucket_counts.len(), point.explicit_bounds.len() + 1);
        let filled: Vec<u64> = point.bucket_counts.iter().copied().filter(|it| *it > 0).collect();
        assert_eq!((filled, point.count), (vec![1, 2, 1], 4));
    }
}
