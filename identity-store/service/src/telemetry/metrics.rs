//! Metrics of the application. Consensus has its own.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use raft_core_base::metrics::histogram::STEP;
use raft_core_base::metrics::{Counter, CounterFamily, Gauge, Histogram, Page, SecondsGauge};

/// Request times by method, route and status. The table of routes bounds the number of rows.
type Requests = BTreeMap<(&'static str, &'static str, u16), Histogram>;

/// Declares the fields of [`Metrics`]: type, initial value, name on the page, and help.
macro_rules! metrics {
    ($($field:ident: $kind:ty = $new:expr; $name:literal $help:literal)+) => {
        /// Measurements of the application, shared by all its parts.
        #[derive(Debug)]
        pub(crate) struct Metrics {
            $(#[doc = $help] pub(crate) $field: $kind,)+
            requests: Mutex<Requests>,
        }

        impl Default for Metrics {
            fn default() -> Metrics {
                Metrics { $($field: $new,)+ requests: Mutex::default() }
            }
        }

        impl Metrics {
            /// Writes all metrics.
            pub(crate) fn expose(&self, page: &mut Page) {
                $(page.metric($name, "", $help, &self.$field);)+
                self.expose_requests(page);
            }
        }
    };
}

metrics! {
    logins: CounterFamily = CounterFamily::new("outcome", &["right", "wrong", "limited"]);
        "logins_total" "Logins, by outcome."
    registrations: Counter = Counter::default();
        "registrations_total" "Accounts registered here."
    registrations_limited: Counter = Counter::default();
        "registrations_limited_total" "Registrations refused by the rate limit."
    renewals: CounterFamily = CounterFamily::new("way", &["received", "forwarded", "dropped"]);
        "renewals_total" "Presence lease renewals, by outcome."
    last_backup: SecondsGauge = SecondsGauge::default();
        "last_backup_timestamp_seconds" "Unix time of this manager's newest backup."
    presence_changes: CounterFamily = CounterFamily::new("to", &["online", "offline"]);
        "presence_changes_total" "Presence changes decided as leader."
    leases: Gauge = Gauge::default();
        "leases" "Presence leases held as leader."
    presence_queued: Gauge = Gauge::default();
        "presence_queued" "Users whose change of presence waits at the leader."
    view_compactions: Counter = Counter::default();
        "view_compactions_total" "Compactions of the account database."
}

impl Metrics {
    /// Records an answered request. `method` and `route` must come from the table of routes, never
    /// from the client.
    pub(crate) fn request(
        &self,
        method: &'static str,
        route: &'static str,
        status: u16,
        elapsed: Duration,
    ) {
        let mut requests = self.requests.lock().unwrap_or_else(PoisonError::into_inner);
        let times = requests.entry((method, route, status));
        times.or_insert_with(|| Histogram::new(&STEP)).time(elapsed);
    }

    /// Returns the number of answered requests, and the seconds that they took.
    pub(crate) fn all_requests(&self) -> (u64, f64) {
        let requests = self.requests.lock().unwrap_or_else(PoisonError::into_inner);
        requests
            .values()
            .map(Histogram::read)
            .fold((0, 0.0), |all, it| (all.0 + it.count(), all.1 + it.sum()))
    }

    fn expose_requests(&self, page: &mut Page) {
        let help = "Time to answer a request, by route and status.";
        let requests = self.requests.lock().unwrap_or_else(PoisonError::into_inner);
        for ((method, route, status), times) in &*requests {
            let labels = format!("method=\"{method}\",route=\"{route}\",status=\"{status}\"");
            page.metric("http_request_seconds", &labels, help, times);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_timed_by_route_and_status() {
        let metrics = Metrics::default();
        metrics.request("POST", "/login", 401, Duration::from_millis(30));
        let mut page = Page::new("telegraph_");
        metrics.expose(&mut page);
        let text = page.finish();
        let labels = "method=\"POST\",route=\"/login\",status=\"401\"";
        for (bound, count) in [("0.025", 0), ("0.1", 1), ("+Inf", 1)] {
            let line = format!(
                "telegraph_http_request_seconds_bucket{{{labels},le=\"{bound}\"}} {count}\n"
            );
            assert!(text.contains(&line), "{line}{text}");
        }
    }
}
