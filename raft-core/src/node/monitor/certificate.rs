//! Certificate renewal while the node runs: loads newer certificates from their files and warns
//! before the current one expires.

use std::time::Duration;

use raft_core_wire::rpc::certificate::Validity;
use raft_core_wire::rpc::tls::MemberTls;
use raft_core_wire::tls::Tls;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use crate::consensus::Engine;
use crate::runtime::tasks::blocking;
use crate::telemetry::event::Event;
use crate::telemetry::observer::Observer;

/// Interval between reads of the files. There are three small ones, which cost next to nothing
/// compared with a heartbeat.
const LOOK_INTERVAL: Duration = Duration::from_secs(2);

/// Time before expiry at which reminders begin.
const NOTICE: Duration = Duration::from_secs(30 * 24 * 3600);

/// Share of the certificate's lifetime in which reminders begin, as a divisor, if that is shorter.
/// By then the certificate should have been renewed.
const NOTICE_SHARE: u64 = 3;

/// Interval between two reminders.
const REMINDER_INTERVAL: Duration = Duration::from_secs(24 * 3600);

/// Watches the certificate of one node.
#[derive(Debug)]
pub(crate) struct CertificateWatch {
    /// TLS settings in use, as configured or loaded since.
    pub(crate) tls: watch::Sender<Option<Tls>>,
    /// Credentials made from `tls`, for connections.
    pub(crate) credentials: watch::Sender<MemberTls>,
    /// Consensus engine, for its clock.
    pub(crate) engine: Engine,
    /// Receives events and metrics.
    pub(crate) observer: Observer,
}

impl CertificateWatch {
    /// Runs until the node stops.
    pub(crate) async fn run(self) {
        let (mut found, mut next_word) = (RenewalCheck::default(), Instant::now());
        loop {
            if Instant::now() >= next_word {
                next_word = Instant::now() + self.report_expiry();
            }
            let held = self.tls.borrow().clone();
            let Some(held) = held.filter(|held| held.files.is_some()) else {
                sleep_until(next_word).await;
                continue;
            };
            sleep_until(next_word.min(Instant::now() + LOOK_INTERVAL)).await;
            let (read, held) = blocking(move || (held.read_again(), held)).await;
            let read = read.map_err(|error| error.to_string());
            match found.judge(read, &held) {
                None => {}
                Some(Ok((tls, credentials))) => {
                    self.take_up(tls, credentials);
                    next_word = Instant::now();
                }
                Some(Err(why)) => {
                    let said = format!("the TLS files cannot be used, so the old ones stay: {why}");
                    self.observer.task_errors.fail("tls-reload", said);
                    self.observer.events.emit(Event::CertificateRefused { why });
                }
            }
            if found.last.is_none() {
                self.observer.task_errors.clear("tls-reload");
            }
        }
    }

    /// Reports the expiry of the certificate if it is due, and returns the time until the next
    /// report.
    fn report_expiry(&self) -> Duration {
        let validity = self.credentials.borrow().validity;
        let (event, pause) = reminder(validity, self.engine.now_unix_ms());
        event.into_iter().for_each(|event| self.observer.events.emit(event));
        pause
    }

    fn take_up(&self, tls: Tls, credentials: MemberTls) {
        let until_unix_s = credentials.validity.until_unix_s;
        self.observer.set_certificate_expiry(Duration::from_secs(until_unix_s));
        self.credentials.send_replace(credentials);
        self.tls.send_replace(Some(tls));
        self.observer.events.emit(Event::CertificateRenewed { until_unix_s });
    }
}

/// Last content of the files that differs from the credentials in use.
#[derive(Debug, Default)]
struct RenewalCheck {
    last: Option<Result<Tls, String>>,
    /// True once the content was reported as unusable.
    is_reported: bool,
}

impl RenewalCheck {
    /// Returns the credentials that replace `held`, or the reason why they cannot be used. Two
    /// reads in a row must find the same content, because the files are replaced one after the
    /// other. An error is returned only once, but the content is checked again each time: a
    /// certificate may become valid later.
    fn judge(
        &mut self,
        read: Result<Tls, String>,
        held: &Tls,
    ) -> Option<Result<(Tls, MemberTls), String>> {
        if read.as_ref() == Ok(held) {
            *self = RenewalCheck::default();
            return None;
        }
        if self.last.as_ref() != Some(&read) {
            *self = RenewalCheck { last: Some(read), is_reported: false };
            return None;
        }
        let judged = read.and_then(|tls| match MemberTls::new(&tls) {
            Ok(credentials) => Ok((tls, credentials)),
            Err(error) => Err(error.to_string()),
        });
        match judged {
            Ok(renewed) => {
                *self = RenewalCheck::default();
                Some(Ok(renewed))
            }
            Err(_) if std::mem::replace(&mut self.is_reported, true) => None,
            Err(why) => Some(Err(why)),
        }
    }
}

/// Returns the reminder that is due now, if any, and the time until the next check.
fn reminder(validity: Validity, now_unix_ms: u64) -> (Option<Event>, Duration) {
    let now = now_unix_ms / 1000;
    let lifetime = validity.until_unix_s.saturating_sub(validity.from_unix_s);
    let notice = NOTICE.as_secs().min(lifetime / NOTICE_SHARE);
    let left = validity.until_unix_s.saturating_sub(now);
    match left.checked_sub(notice) {
        Some(quiet @ 1..) => (None, REMINDER_INTERVAL.min(Duration::from_secs(quiet))),
        _ => {
            let left = Duration::from_secs(left);
            let pause = if left.is_zero() { REMINDER_INTERVAL } else { left };
            (Some(Event::CertificateEnds { left }), REMINDER_INTERVAL.min(pause))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: u64 = 24 * 3600;

    /// Returns all reminders from the first day of a certificate to two days after its end, each
    /// with the second at which it was due.
    fn told(life_s: u64) -> Vec<(u64, Duration)> {
        let start = 1_000 * DAY;
        let validity = Validity { from_unix_s: start, until_unix_s: start + life_s };
        let (mut now, mut told) = (start, Vec::new());
        while now <= validity.until_unix_s + 2 * DAY {
            let (event, pause) = reminder(validity, now * 1000);
            if let Some(Event::CertificateEnds { left }) = event {
                told.push((now - start, left));
            }
            assert!(pause >= Duration::from_secs(1), "the node would do nothing else");
            now += pause.as_secs();
        }
        told
    }

    #[test]
    fn the_end_of_a_certificate_is_told_a_month_before_and_each_day_until_it_is_replaced() {
        let told = told(365 * DAY);
        assert_eq!(told.first(), Some(&(335 * DAY, Duration::from_secs(30 * DAY))));
        assert_eq!(told.len(), 33, "30 days before, the last one, and two after it");
        assert_eq!(told.get(30), Some(&(365 * DAY, Duration::ZERO)));
    }

    #[test]
    fn that_of_a_short_lived_one_is_told_in_the_last_third_of_its_life_and_when_it_comes() {
        let all = told(DAY);
        let third = Duration::from_secs(DAY / 3);
        assert_eq!(all.first(), Some(&(2 * DAY / 3, third)));
        assert_eq!(all.get(1), Some(&(DAY, Duration::ZERO)));
    }
}
