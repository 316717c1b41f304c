//! Password hashing with bcrypt, on threads of low priority. The queue is bounded, and fair
//! to the waiting networks.
//!
//! Clients derive the password that they send with Argon2id, so managers never see what the user
//! typed. Other programs can also speak REST, however. Managers therefore treat the value they
//! receive as if it were the password itself.

use std::sync::Arc;

use raft_core_base::disk::threads;
use raft_core_net::Caller;
use telegraph_proto::rest::Secret;
use tokio::sync::oneshot;
use zeroize::Zeroizing;

use crate::limits::fair_queue::{FairQueue, QueueCounts, QueueFull};
use crate::limits::system;

/// Maximum length of a password, in bytes. bcrypt reads 72 bytes including a closing NUL, and
/// silently ignores the rest. Longer passwords are refused instead.
pub(crate) const MAX_PASSWORD_BYTES: usize = 71;

/// Maximum number of hashes that wait, in addition to those in progress. At cost 12, a queue of 64
/// takes about 15 seconds on one core, longer than any client waits.
const MAX_WAITING: usize = 64;

/// Lowest cost of bcrypt.
const CHEAPEST: u32 = 4;

/// Error of a value that cannot be a password.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum PasswordError {
    #[error("the password is empty: enter one")]
    Empty,
    #[error(
        "the password has {0} bytes; at most {MAX_PASSWORD_BYTES} are possible, so use a shorter \
         one"
    )]
    TooLong(usize),
    #[error("the password contains a NUL character: use one without it")]
    Nul,
}

/// Error of a password that was neither hashed nor verified.
#[derive(Debug, thiserror::Error)]
pub(crate) enum HashError {
    #[error("too many passwords are being checked at once; try again shortly")]
    Overloaded(#[from] QueueFull),
    #[error(
        "the password could not be hashed or checked, because bcrypt failed: {0}; report this as a \
         bug if it repeats"
    )]
    Bcrypt(#[from] bcrypt::BcryptError),
    #[error("the hashing thread failed, so the password was not processed; try again")]
    Thread,
}

/// Password within bcrypt's limits: 1 to 71 bytes, without NUL. Never printed, and wiped after use.
#[derive(Clone)]
pub(crate) struct Password(Zeroizing<String>);

impl Password {
    /// Checks the bounds.
    pub(crate) fn parse(secret: Secret) -> Result<Self, PasswordError> {
        let text = Zeroizing::new(secret.0);
        match text.len() {
            0 => Err(PasswordError::Empty),
            bytes if bytes > MAX_PASSWORD_BYTES => Err(PasswordError::TooLong(bytes)),
            _ if text.contains('\0') => Err(PasswordError::Nul),
            _ => Ok(Self(text)),
        }
    }
}

impl std::fmt::Debug for Password {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Password(…)")
    }
}

/// Result of a verification.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum PasswordCheck {
    Wrong,
    Right,
    /// Right. Contains a hash of the configured cost, to replace the cheaper one.
    RightRehashed(String),
}

/// Bounded pool for hashing and verifying passwords.
///
/// - Verification without a hash (for an unknown user) takes as long as with a hash of the
///   configured cost, and returns [`PasswordCheck::Wrong`].
#[derive(Debug)]
pub(crate) struct PasswordHasher {
    cost: u32,
    /// One permit per hash in progress.
    queue: FairQueue,
    decoy: Arc<str>,
}

impl PasswordHasher {
    /// Creates the pool for `running` hashes at a time. `cost` is bcrypt's: 2^cost rounds; 4 to 31.
    pub(crate) fn new(cost: u32, running: usize) -> Result<Self, bcrypt::BcryptError> {
        // No password has to match the decoy, so its hash is a cheap one that claims to be costly.
        // Otherwise every start would take as long as a login.
        let cheap = bcrypt::non_truncating_hash("nobody's password", CHEAPEST)?;
        let decoy = cheap.replacen(&format!("${CHEAPEST:02}$"), &format!("${cost:02}$"), 1);
        Ok(Self { cost, queue: FairQueue::new(running, MAX_WAITING), decoy: decoy.into() })
    }

    /// Returns the hash of a password that `caller` sent, in modular crypt form.
    pub(crate) async fn hash(
        &self,
        password: Password,
        caller: &Caller,
    ) -> Result<String, HashError> {
        let cost = self.cost;
        self.run(caller, move || Ok(bcrypt::non_truncating_hash(password.0.as_bytes(), cost)?))
            .await
    }

    /// Verifies the password that `caller` sent against `hash`, which is `None` for an unknown
    /// user.
    pub(crate) async fn verify(
        &self,
        password: Password,
        hash: Option<&str>,
        caller: &Caller,
    ) -> Result<PasswordCheck, HashError> {
        let known = hash.is_some();
        let hash = hash.map_or_else(|| Arc::clone(&self.decoy), Arc::from);
        let cost = self.cost;
        self.run(caller, move || {
            let same = bcrypt::non_truncating_verify(password.0.as_bytes(), &hash)?;
            if !(same && known) {
                return Ok(PasswordCheck::Wrong);
            }
            let cheaper = cost_of(&hash).is_some_and(|of_hash| of_hash < cost);
            if !cheaper {
                return Ok(PasswordCheck::Right);
            }
            let new_hash = bcrypt::non_truncating_hash(password.0.as_bytes(), cost)?;
            Ok(PasswordCheck::RightRehashed(new_hash))
        })
        .await
    }

    /// Current counters of the queue and the hashes in progress.
    pub(crate) fn counts(&self) -> QueueCounts {
        self.queue.counts()
    }

    async fn run<T: Send + 'static>(
        &self,
        caller: &Caller,
        work: impl FnOnce() -> Result<T, HashError> + Send + 'static,
    ) -> Result<T, HashError> {
        let permit = self.queue.acquire(caller).await?;
        let (sender, done) = oneshot::channel();
        // A thread of its own, because a thread of a pool could not get its priority back.
        let hashing = threads::spawn("bcrypt", move || {
            // Held by the thread, not by the request: a client that hangs up does not free a core.
            let _permit = permit;
            system::lower_thread_priority();
            let _ = sender.send(work());
        });
        hashing.map_err(|_| HashError::Thread)?;
        done.await.map_err(|_| HashError::Thread)?
    }
}

/// Returns the cost that is written in a hash in modular crypt form.
fn cost_of(hash: &str) -> Option<u32> {
    hash.split('$').nth(2)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use raft_core_net::Limits;
    use std::time::Instant;

    fn any_caller() -> Caller {
        Limits::of(1).caller("192.0.2.1".parse().unwrap())
    }

    fn password(text: &str) -> Password {
        Password::parse(Secret(text.into())).unwrap()
    }

    #[test]
    fn passwords_are_bounded_in_bytes_and_hold_no_nul() {
        assert!(Password::parse(Secret("x".repeat(71))).is_ok());
        let refused = |text: String| Password::parse(Secret(text)).unwrap_err();
        assert_eq!(refused("x".repeat(72)), PasswordError::TooLong(72));
        // 36 letters, 72 bytes.
        assert_eq!(refused("ñ".repeat(36)), PasswordError::TooLong(72));
        assert!(Password::parse(Secret("ñ".repeat(35))).is_ok());
        assert_eq!(refused("a\0b".into()), PasswordError::Nul);
        assert_eq!(refused(String::new()), PasswordError::Empty);
        assert_eq!(format!("{:?}", password("hunter2")), "Password(…)");
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn a_hash_gives_way_to_all_other_threads() {
        let niceness = || rustix::process::nice(0).unwrap();
        let (passwords, before) = (PasswordHasher::new(4, 1).unwrap(), niceness());
        let hashing = passwords.run(&any_caller(), move || Ok(niceness())).await.unwrap();
        assert_eq!((hashing, niceness()), ((before + system::NICENESS).min(19), before));
    }

    #[tokio::test]
    async fn the_last_of_71_bytes_counts() {
        let passwords = PasswordHasher::new(4, 1).unwrap();
        let long = "x".repeat(70);
        let hash = passwords.hash(password(&format!("{long}a")), &any_caller()).await.unwrap();
        let right = passwords
            .verify(password(&format!("{long}a")), Some(&hash), &any_caller())
            .await
            .unwrap();
        let wrong = passwords
            .verify(password(&format!("{long}b")), Some(&hash), &any_caller())
            .await
            .unwrap();
        assert_eq!((right, wrong), (PasswordCheck::Right, PasswordCheck::Wrong));
    }

    #[tokio::test]
    async fn a_cheaper_hash_is_replaced_when_the_password_was_right() {
        let cheap = PasswordHasher::new(4, 1)
            .unwrap()
            .hash(password("hunter2"), &any_caller())
            .await
            .unwrap();
        let dearer = PasswordHasher::new(5, 1).unwrap();
        let verdict =
            dearer.verify(password("hunter2"), Some(&cheap), &any_caller()).await.unwrap();
        let PasswordCheck::RightRehashed(new_hash) = verdict else { panic!("{verdict:?}") };
        assert_eq!(cost_of(&new_hash), Some(5));
        let verdict =
            dearer.verify(password("hunter2"), Some(&new_hash), &any_caller()).await.unwrap();
        assert_eq!(verdict, PasswordCheck::Right);
        let verdict =
            dearer.verify(password("hunter3"), Some(&cheap), &any_caller()).await.unwrap();
        assert_eq!(verdict, PasswordCheck::Wrong);
    }

    #[tokio::test]
    async fn nobodys_password_is_wrong_and_costs_as_much() {
        let passwords = PasswordHasher::new(9, 1).unwrap();
        let hash = passwords.hash(password("hunter2"), &any_caller()).await.unwrap();
        // Compares the minima of several measurements, because a busy machine only ever adds time.
        // It may then need more rounds.
        let mut least = [f64::INFINITY; 2];
        let alike = |least: [f64; 2]| (0.5..2.0).contains(&(least[0] / least[1]));
        for round in 0..100 {
            for (least, hash) in least.iter_mut().zip([Some(hash.as_str()), None]) {
                let started = Instant::now();
                let verdict = passwords
                    .verify(password("nobody's password"), hash, &any_caller())
                    .await
                    .unwrap();
                assert_eq!(verdict, PasswordCheck::Wrong);
                *least = least.min(started.elapsed().as_secs_f64());
            }
            if round >= 4 && alike(least) {
                break;
            }
        }
        let [known, unknown] = least;
        assert!(alike(least), "{known} against {unknown}");
    }
}
