//! Count of a browser's attempts at the password.

use telegraph_interface::CommandError;
use telegraph_interface::text::language::phrase;
use telegraph_sdk::internal::unix_ms;

use crate::browsers::record::Browser;
use crate::browsers::{Browsers, Result, hash};

/// Number of attempts at the password that need no wait. A link has no more than these.
const FREE_ATTEMPTS: u32 = 5;
const ATTEMPT_INTERVAL_MS: u64 = 60_000;
/// Number of failed attempts in a row that revoke a browser.
const MAX_ATTEMPTS: u32 = 20;

impl Browsers {
    /// Counts an attempt as failed before it is made, so that no crash or full disk grants more.
    pub(crate) fn begin_attempt(&self, id: &str) -> Result<()> {
        self.revoke_if_exhausted(id)?;
        let (_lock, mut browser) = self.take(id)?;
        let now = unix_ms();
        let wait_ms =
            ATTEMPT_INTERVAL_MS.saturating_sub(now.abs_diff(browser.last_attempt_unix_ms));
        let attempts = browser.failed_attempts.saturating_add(browser.unchecked_attempts);
        if attempts >= FREE_ATTEMPTS && wait_ms > 0 {
            let seconds = wait_ms.div_ceil(1000);
            return Err(CommandError::usage(phrase!("error-browser-wait", seconds)));
        }
        browser.failed_attempts += 1;
        browser.last_attempt_unix_ms = now;
        self.write(id, &browser)
    }

    /// Takes back an attempt that has ended before its password was used.
    pub(crate) fn refund_attempt(&self, id: &str) -> Result<()> {
        self.update(id, |it| it.failed_attempts = it.failed_attempts.saturating_sub(1))
    }

    /// Records that the password of an attempt may have been right. The attempt still makes later
    /// ones wait, but does not count towards a revocation.
    pub(crate) fn excuse_attempt(&self, id: &str) -> Result<()> {
        self.update(id, |it| {
            it.failed_attempts = it.failed_attempts.saturating_sub(1);
            it.unchecked_attempts = it.unchecked_attempts.saturating_add(1);
        })
    }

    /// Returns the number of attempts that are left.
    pub(crate) fn revoke_if_exhausted(&self, id: &str) -> Result<u32> {
        let (_lock, browser) = self.take(id)?;
        let allowed = if browser.paired { MAX_ATTEMPTS } else { FREE_ATTEMPTS };
        match allowed.saturating_sub(browser.failed_attempts) {
            0 => self.remove(id).map(|()| 0),
            left => Ok(left),
        }
    }

    /// Records the right password. For a link, returns the new browser's key. That answer may be
    /// lost, so the link stays until the key is used, and a repetition replaces the key.
    pub(crate) fn accept_attempt(&self, id: &str) -> Result<Option<String>> {
        let (_lock, mut browser) = self.take(id)?;
        browser.failed_attempts = 0;
        browser.unchecked_attempts = 0;
        if browser.paired {
            return self.write(id, &browser).map(|()| None);
        }

        // The link is written after its key, and before an earlier key goes, so that it is valid
        // wherever this is interrupted.
        let paired = Browser { paired: true, enrolment: None, issued: None, ..browser.clone() };
        let key = self.add(&paired)?;
        self.write(id, &Browser { issued: Some(hash(&key)), ..browser })?;
        self.remove_named(&paired.name, &[id, &hash(&key)])?;
        Ok(Some(key))
    }

    /// Records a request of a paired browser. The first shows that its key has arrived, and so uses
    /// up its link.
    pub(crate) fn record_use(&self, id: &str) -> Result<()> {
        let (_lock, browser) = self.take(id)?;
        if browser.last_used_unix_ms.is_none() {
            self.remove_named(&browser.name, &[id])?;
        }
        self.write(id, &Browser { last_used_unix_ms: Some(unix_ms()), ..browser })
    }
}
