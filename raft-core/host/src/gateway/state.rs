//! What all requests share: the node, the tokens, the slots and the metrics.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raft_core::{Position, ReadLevel};
use raft_core_base::metrics::Page;
use raft_core_net::{Admission, Limits, descriptors};
use raft_core_ops::internal::embedded::replica::Replica;
use raft_core_ops::internal::http::listener::Slots;

use crate::gateway::problem::{Kind, Problem};
use crate::gateway::quotas::{Pool, Quotas};
use crate::gateway::traffic::Traffic;
use crate::gateway::unread::{self, Unread};
use crate::gateway::watcher::Watcher;
use crate::settings::Settings;
use crate::tokens::Tokens;

/// Time after which a connection is closed whose caller asks nothing, or reads nothing.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// Silence of a request's caller after which another request may take its slot, if all are taken.
const EVICTABLE_AFTER: Duration = Duration::from_secs(1);

/// Number of further connections on which only probes and `/metrics` are answered.
const PROBE_CONNECTIONS: usize = 16;

/// Number of requests for `/metrics` at a time.
const SCRAPES: usize = 64;

/// Number of refusals and answers to probes that may be unsent. Each costs some 4 KB.
const SMALL_RESPONSES: usize = 16_384;

/// Share of the process's file descriptors that callers may take, in percent.
const DESCRIPTORS_PERCENT: usize = 50;

pub(crate) struct Gateway {
    pub(crate) slots: Slots,
    pub(super) replica: Arc<Replica>,
    pub(super) tokens: Arc<Tokens>,
    feeds: Admission,
    waits: Admission,
    /// Slots of requests without a token, so that strangers take none of the others.
    pub(super) public_requests: Admission,
    /// Slots of `/metrics`, and of refusals and probes. They are never marked as busy, so there is
    /// always one: the address that has the most gives way.
    pub(super) scrapes: Admission,
    pub(super) small_responses: Admission,
    pub(super) unread: Unread,
    pub(super) quotas: Quotas,
    pub(super) watcher: Watcher,
    pub(super) traffic: Traffic,
    pub(super) timeout: Duration,
    pub(super) is_dev: bool,
    pub(super) document: Bytes,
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
        // With HTTP/1, each waiting query holds a connection, and other requests need some too.
        let waits = connections.div_ceil(2);
        let waits = settings.max_waits.map_or(waits, |given| given as usize);
        Arc::new(Gateway {
            slots: Slots {
                connections: slots(connections, Duration::ZERO),
                requests: slots(settings.max_requests, EVICTABLE_AFTER),
                health_checks: slots(PROBE_CONNECTIONS, Duration::ZERO),
                operations: None,
                idle_timeout: IDLE_TIMEOUT,
            },
            replica: Arc::clone(replica),
            tokens: Arc::clone(tokens),
            feeds: slots(settings.max_feeds, Duration::MAX),
            public_requests: slots(settings.max_requests.div_ceil(4), EVICTABLE_AFTER),
            waits: slots(waits, EVICTABLE_AFTER),
            scrapes: slots(SCRAPES, Duration::ZERO),
            small_responses: slots(SMALL_RESPONSES, Duration::ZERO),
            unread: Unread(slots(unread::PLACES, EVICTABLE_AFTER)),
            quotas: Quotas::new(settings.quotas),
            watcher: Watcher::new(replica.node.clone(), settings.request_timeout),
            traffic: Traffic::new(settings.access_log == Some(true)),
            timeout: settings.request_timeout,
            is_dev: settings.cluster.dev,
            document: document.into(),
        })
    }

    pub(super) fn pool(&self, pool: Pool) -> &Admission {
        match pool {
            Pool::Requests => &self.slots.requests,
            Pool::Waits => &self.waits,
            Pool::Feeds => &self.feeds,
        }
    }

    /// Returns how many requests one HTTP/2 connection may have: all for which there are slots.
    /// Some clients fail beyond that number instead of opening another connection.
    pub(crate) fn streams(&self) -> usize {
        let pools = [&self.slots.requests, &self.waits, &self.feeds];
        pools.into_iter().map(|it| it.limits().total).fold(0, usize::saturating_add)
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
        node.wait_for_read(ReadLevel::AtLeast(wanted), self.timeout).await?;
        Ok(wanted)
    }

    /// Returns the metrics of node and host in the text format of Prometheus.
    pub(super) fn metrics(&self) -> String {
        self.replica.metrics(|page| self.write_metrics(page))
    }

    fn write_metrics(&self, page: &mut Page) {
        self.traffic.write(page);
        let help = "Requests beyond a limit of their token.";
        page.metric("http_token_refusals_total", "", help, &self.quotas.refusals);
        let Slots { connections, requests, .. } = &self.slots;
        for (name, slots) in [
            ("connections", connections),
            ("requests", requests),
            ("waits", &self.waits),
            ("feeds", &self.feeds),
        ] {
            let (counts, help) = (slots.counts(), format!("HTTP {name} that found no slot."));
            page.gauge(&format!("http_{name}"), "", &format!("Open HTTP {name}."), counts.taken);
            page.counter(&format!("http_{name}_refused_total"), "", &help, counts.refused);
        }
    }
}
