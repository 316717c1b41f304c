//! What all requests share: the node, the tokens, the slots and the metrics.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raft_core::{Position, ReadLevel};
use raft_core_metrics::{CounterFamily, Page, SecondsGauge};
use raft_core_net::{Admission, Limits, descriptors};
use raft_core_ops::backup::request::noted_backup;
use raft_core_ops::http::listener::Slots;

use crate::gateway::problem::{Kind, Problem};
use crate::replica::Replica;
use crate::settings::Settings;
use crate::tokens::Tokens;

/// Labels of the responses, by the first digit of their status.
pub(super) const CLASSES: [&str; 5] = ["1xx", "2xx", "3xx", "4xx", "5xx"];

/// Time after which a connection is closed whose caller asks nothing, or reads nothing.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// Silence of a request's caller after which another request may take its slot, if all are taken.
const EVICTABLE_AFTER: Duration = Duration::from_secs(1);

/// Number of further connections on which only probes are answered.
const PROBE_CONNECTIONS: usize = 16;

/// Share of the process's file descriptors that callers may take, in percent.
const DESCRIPTORS_PERCENT: usize = 50;

pub(crate) struct Gateway {
    pub(crate) slots: Slots,
    pub(crate) last_backup: SecondsGauge,
    pub(super) replica: Arc<Replica>,
    pub(super) tokens: Arc<Tokens>,
    pub(super) feeds: Admission,
    /// Slots of requests without a token, so that strangers take none of the others.
    pub(super) public_requests: Admission,
    pub(super) responses: CounterFamily,
    pub(super) timeout: Duration,
    pub(super) is_dev: bool,
    pub(super) document: Bytes,
    data_dir: PathBuf,
}

impl Gateway {
    pub(crate) fn new(
        replica: &Arc<Replica>,
        tokens: &Arc<Tokens>,
        settings: &Settings,
        document: String,
    ) -> Arc<Gateway> {
        let slots = |total, evictable_after| {
            let mut limits = Limits::of(total);
            (limits.per_address, limits.per_network) = (total.div_ceil(2), total - total / 4);
            limits.own_networks.splice(..0, settings.own_network.iter().copied());
            Admission::with_min_idle(limits, evictable_after)
        };
        let connections = descriptors::affordable(settings.max_connections, DESCRIPTORS_PERCENT);
        if connections < settings.max_connections {
            tracing::warn!(
                connections,
                "the limit of open files lowers --max-connections; raise it with `ulimit -n` or \
                 LimitNOFILE"
            );
        }
        Arc::new(Gateway {
            slots: Slots {
                connections: slots(connections, Duration::ZERO),
                requests: slots(settings.max_requests, EVICTABLE_AFTER),
                health_checks: slots(PROBE_CONNECTIONS, Duration::ZERO),
                operations: None,
                idle_timeout: IDLE_TIMEOUT,
            },
            last_backup: SecondsGauge::default(),
            replica: Arc::clone(replica),
            tokens: Arc::clone(tokens),
            feeds: slots(settings.max_feeds, Duration::MAX),
            public_requests: slots(settings.max_requests.div_ceil(4), EVICTABLE_AFTER),
            responses: CounterFamily::new("status", &CLASSES),
            timeout: settings.request_timeout,
            is_dev: settings.dev,
            document: document.into(),
            data_dir: settings.node.data.path(),
        })
    }

    /// Waits until this node has applied a position that a caller has named in `parameter`. One
    /// that the cluster has not reached, or of another history, is refused at once.
    pub(super) async fn reach(&self, parameter: &str, text: &str) -> Result<Position, Problem> {
        let wrong = |why| Kind::BadRequest.because(format!("`{parameter}` {why}"));
        let wanted = text.trim().to_uppercase().parse();
        let wanted: Position = wanted.map_err(|_| wrong("must be a position, such as T2-I434"))?;
        let node = &self.replica.node;
        let mut status = node.watch_status();
        if node.applied() < wanted {
            tokio::select! {
                Ok(()) = async { status.wait_for(|it| it.applied >= wanted).await.map(drop) } => {}
                newest = node.wait_for_read(ReadLevel::Linearizable, self.timeout) => {
                    if newest.map_err(|error| Kind::Unavailable.because(error))? < wanted {
                        return Err(wrong("names a position that this cluster has not reached"));
                    }
                }
            }
        }
        if node.is_foreign_position(wanted) {
            return Err(Kind::Gap.because(format!(
                "`{parameter}` names a position that a restore has lost, or one of an earlier \
                 installation. Query the state without it, and use the position of that answer"
            )));
        }
        Ok(wanted)
    }

    /// Returns the metrics of node and host in the text format of Prometheus.
    pub(super) fn metrics(&self) -> String {
        let mut page = Page::new("host_");
        page.metric("http_responses_total", "", "HTTP responses.", &self.responses);
        let Slots { connections, requests, .. } = &self.slots;
        for (name, slots) in
            [("connections", connections), ("requests", requests), ("feeds", &self.feeds)]
        {
            let (counts, help) = (slots.counts(), format!("HTTP {name} that found no slot."));
            page.gauge(&format!("http_{name}"), "", &format!("Open HTTP {name}."), counts.taken);
            page.counter(&format!("http_{name}_refused_total"), "", &help, counts.refused);
        }
        if let Some(newest) = noted_backup(&self.data_dir).max(self.last_backup.get()) {
            let help = "Time of this node's newest backup, since 1970.";
            page.gauge("last_backup_timestamp_seconds", "", help, newest.as_secs());
        }
        self.replica.node.metrics() + &page.finish()
    }
}
