//! Pass for the relays: fetched from the managers, and saved so that relays work without them.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use peer_messaging::Messenger;
use peer_messaging::reach::Access;
use telegraph_proto::rest;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::account::unix_ms;
use crate::directory::managers::ManagerClient;
use crate::profile::{Profile, RELAYS};

/// Interval at which the managers are asked: the time in which a new relay comes into use.
const INTERVAL: Duration = Duration::from_secs(600);
/// First pause while no manager answers or a line is down. It doubles up to [`INTERVAL`].
const FIRST_PAUSE: Duration = Duration::from_secs(2);
/// Age at which a pass is replaced, which opens the lines anew: a day of its seven.
const RENEWAL_MS: u64 = 86_400_000;

/// Keeper of one messenger's pass.
#[derive(Debug)]
pub(crate) struct PassKeeper {
    managers: ManagerClient,
    messenger: Messenger,
    /// `None` if the user has turned relays off.
    profile: Option<Arc<Profile>>,
    held: Option<rest::Relays>,
    pub(super) outlook: watch::Sender<Outlook>,
    /// Number of answers so far.
    answers: usize,
}

/// Situation of this client, according to the answers.
#[derive(Debug, Clone, Copy)]
pub(super) struct Outlook {
    /// Address from which the managers were called.
    pub(super) seen_ip: Option<IpAddr>,
    pub(super) has_relays: bool,
}

impl PassKeeper {
    /// Gives the messenger the saved pass. One that is damaged, foreign or expired is left out.
    pub(crate) fn new(
        managers: ManagerClient,
        messenger: Messenger,
        profile: Option<Arc<Profile>>,
    ) -> Self {
        let saved = profile.as_ref().and_then(|it| it.read(RELAYS).ok()?);
        let held = saved.and_then(|json| serde_json::from_slice(&json).ok()).filter(|relays| {
            let access = access(relays).filter(|it| it.expires_unix_ms() > unix_ms());
            access.is_some() && messenger.set_relays(access).is_ok()
        });
        let outlook = watch::Sender::new(Outlook { seen_ip: None, has_relays: held.is_some() });
        Self { managers, messenger, profile, held, outlook, answers: 0 }
    }

    /// Asks again from time to time, and when our `address` changes. Runs without end.
    pub(super) async fn run(mut self, mut address: watch::Receiver<Option<SocketAddr>>) {
        let (mut is_answered, mut pause) = (self.answers > 0, FIRST_PAUSE);
        loop {
            let (asked, from) = (Instant::now(), *address.borrow_and_update());
            while asked.elapsed() < INTERVAL && from == *address.borrow() {
                sleep(FIRST_PAUSE).await;
                if is_answered && !self.is_line_down() && !self.should_ask_others(from) {
                    pause = FIRST_PAUSE;
                } else if asked.elapsed() >= pause {
                    pause = INTERVAL.min(pause * 2);
                    break;
                }
            }
            is_answered = self.renew().await;
        }
    }

    /// Asks the managers, and returns whether one has answered. Cancel safe.
    pub(super) async fn renew(&mut self) -> bool {
        let mut answer = match self.managers.relays(self.answers).await {
            Ok(answer) => answer,
            Err(error) => {
                tracing::debug!(%error, "failed to refresh the list of relays");
                return false;
            }
        };
        self.answers += 1;
        let seen_ip = answer.seen_ip.take().or(self.outlook.borrow().seen_ip);
        self.adopt(answer);
        self.outlook.send_replace(Outlook { seen_ip, has_relays: self.held.is_some() });
        true
    }

    fn adopt(&mut self, answer: rest::Relays) {
        let Some(profile) = &self.profile else { return };
        let held = self.held.as_ref().and_then(access);
        let expiry = held.as_ref().map_or(0, Access::expires_unix_ms);
        let Some(new) = access(&answer) else {
            // Other managers may still name the relays.
            if self.held.take_if(|_| expiry < unix_ms()).is_some() {
                let _ = self.messenger.set_relays(None);
            }
            return;
        };
        if held.is_some_and(|it| serves_on(&it, &new)) {
            return;
        }
        if let Err(error) = self.messenger.set_relays(Some(new)) {
            return tracing::warn!(
                %error,
                "the server's relay pass is invalid and is ignored; tell the operator"
            );
        }
        if let Err(error) = profile.write(RELAYS, &serde_json::to_vec(&answer).unwrap_or_default())
        {
            tracing::warn!(%error, "failed to save the relay token; a restart fetches a new one");
        }
        self.held = Some(answer);
    }

    /// Returns `true` if we may need a relay, and some managers were not asked yet.
    fn should_ask_others(&self, announced: Option<SocketAddr>) -> bool {
        self.profile.is_some()
            && self.held.is_none()
            && self.answers < self.managers.addresses().len()
            && announced.is_some_and(|it| Some(it.ip()) != self.outlook.borrow().seen_ip)
    }

    /// The relays may have moved or changed their key then.
    fn is_line_down(&self) -> bool {
        self.messenger.homes().iter().any(|home| home.problem.is_some())
    }
}

/// Returns `true` if `new` is no reason to open the lines anew.
fn serves_on(held: &Access, new: &Access) -> bool {
    held.is_equivalent(new) && new.expires_unix_ms().abs_diff(held.expires_unix_ms()) < RENEWAL_MS
}

fn access(relays: &rest::Relays) -> Option<Access> {
    Access::new(relays.addresses.clone(), &relays.public_key.0, relays.pass.0.clone()).ok()
}

#[cfg(test)]
mod tests {
    use telegraph_circuit::{Pass, RelayKey};
    use telegraph_proto::account::DeviceId;

    use super::*;

    #[test]
    fn a_pass_is_replaced_after_a_day_a_login_or_a_move_of_the_relay() {
        let key = RelayKey::from_secret(&[1; 32]);
        let access = |relay: &str, login, expiry| {
            let pass =
                Pass::new(key.public_key().account_id(), DeviceId::new([1; 16]), login, expiry);
            Access::new(vec![relay.into()], key.public_key().as_bytes(), key.issue(&pass)).unwrap()
        };
        let held = access("a:1", 1, 9);
        assert!(serves_on(&held, &access("a:1", 1, 8 + RENEWAL_MS)));
        for new in [access("a:1", 1, 9 + RENEWAL_MS), access("a:1", 2, 9), access("b:1", 1, 9)] {
            assert!(!serves_on(&held, &new));
        }
    }
}
