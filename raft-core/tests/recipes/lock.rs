// The recipe "A lock with a lease, and fencing tokens", and a `main` that tests it.
// `src/guide.rs` runs this as a documentation test.

use std::collections::BTreeMap;

use raft_core::{Context, Position, StateMachine};
use raft_core::leader::Timers;
use serde::{Deserialize, Serialize};

/// Time that a holder gets after an outage, to find the leader and renew.
const GRACE_MS: u64 = 10_000;
/// Time between checks while a lease is near its end. One that is late by more shows an outage.
const CHECK_MS: u64 = 1000;
/// Most extensions without a renewal, so that frequent elections cannot keep a dead holder's lock.
const EXTENSIONS_MAX: u8 = 5;

type Token = (Position, u64);

#[derive(Clone, Default, Serialize, Deserialize)]
struct Locks {
    held: BTreeMap<String, Holder>,
    grants: u64,
    leases: Timers<String>,
    check: Option<Check>,
}

#[derive(Clone, Serialize, Deserialize)]
struct Holder { token: Token, extensions: u8 }

/// When, and in which term, the next `Expire` comes if the cluster goes on serving.
#[derive(Clone, Copy, Serialize, Deserialize)]
struct Check { due_ms: u64, term: u64 }

#[derive(Serialize, Deserialize)]
enum Command {
    /// Takes a lock that is free.
    Acquire { name: String, for_ms: u64 },
    /// Extends the lease with this token, or ends it with `for_ms: 0`.
    Renew { name: String, token: Token, for_ms: u64 },
    /// Ends the leases that are due. Only the timer proposes it.
    Expire,
}

#[derive(Serialize, Deserialize)]
enum Reply {
    Granted(Token),
    NotGranted,
}

impl StateMachine for Locks {
    type Command = Command;
    type Reply = Reply;

    fn apply(&mut self, command: Command, context: &Context) -> Reply {
        let token_of = |name| self.held.get(name).map(|holder| holder.token);
        let reply = match &command {
            Command::Acquire { name, for_ms } if token_of(name).is_none() => {
                self.grants += 1;
                self.grant(name, (context.position, self.grants), *for_ms, context)
            }
            Command::Renew { name, token, for_ms } if token_of(name) == Some(*token) => {
                self.grant(name, *token, *for_ms, context)
            }
            Command::Expire => {
                self.expire(context);
                Reply::NotGranted
            }
            _ => Reply::NotGranted,
        };
        self.plan_check(context);
        reply
    }

    fn next_wake_up(&self) -> Option<(u64, Command)> {
        Some((self.check?.due_ms, Command::Expire))
    }
}

impl Locks {
    fn grant(&mut self, name: &str, token: Token, for_ms: u64, context: &Context) -> Reply {
        if for_ms == 0 {
            self.leases.cancel(name);
            self.held.remove(name);
        } else {
            self.leases.set(name.into(), context.time_unix_ms.saturating_add(for_ms));
            self.held.insert(name.into(), Holder { token, extensions: 0 });
        }
        Reply::Granted(token)
    }

    fn expire(&mut self, context: &Context) {
        let Some(check) = self.check.take() else { return };
        let now = context.time_unix_ms;

        // This comes first, because the leases may be due only through the outage.
        if now.saturating_sub(check.due_ms) > CHECK_MS || context.position.term != check.term {
            for (name, holder) in &mut self.held {
                let ends_soon = self.leases.get(name).is_some_and(|end| end < now + GRACE_MS);
                if ends_soon && holder.extensions < EXTENSIONS_MAX {
                    holder.extensions += 1;
                    self.leases.set(name.clone(), now + GRACE_MS);
                }
            }
        }

        while let Some(name) = self.leases.pop_due(now) {
            self.held.remove(&name);
        }
    }

    fn plan_check(&mut self, context: &Context) {
        let Some(end) = self.leases.next() else { return };
        let near = end.saturating_sub(GRACE_MS + CHECK_MS);
        let due_ms = (context.time_unix_ms + CHECK_MS).clamp(near, end);

        // Postponing a check that is overdue would hide an outage.
        if self.check.is_none_or(|planned| due_ms < planned.due_ms) {
            self.check = Some(Check { due_ms, term: context.position.term });
        }
    }
}

use std::error::Error;
use std::time::Duration;

use raft_core::{Node, TypedNode};

/// Resource that the lock protects.
#[derive(Default)]
struct Store {
    newest: Token,
}

impl Store {
    fn write(&mut self, token: Token) -> Result<(), &'static str> {
        if token < self.newest {
            return Err("another one holds the lock by now");
        }
        self.newest = token;
        Ok(())
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let directory = tempfile::tempdir()?;
    let builder = Node::builder(1).data_dir(directory.path()).member(1, "127.0.0.1:7001");
    let node: TypedNode<Locks> = builder.allow_plaintext().start().await?;
    node.bootstrap().await?;

    let timeout = Duration::from_secs(30);
    let acquire = Command::Acquire { name: "orders".into(), for_ms: 2000 };
    let Reply::Granted(first) = node.propose(&acquire, timeout).await?.value else {
        panic!("held")
    };

    // The holder is paused. Another client waits until the lease has expired.
    while node.read(timeout, |locks| locks.held.contains_key("orders")).await?.value {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    let Reply::Granted(second) = node.propose(&acquire, timeout).await?.value else {
        panic!("held")
    };

    let mut store = Store::default();
    store.write(second)?;
    assert!(store.write(first).is_err(), "the first holder wakes, and is refused");
    node.shutdown().await?;

    test_outages();
    Ok(())
}

fn test_outages() {
    let at = |term, ms| Context::new(Position { term, index: ms }, ms, 1);
    let acquire = || Command::Acquire { name: "orders".into(), for_ms: 5000 };
    let mut locks = Locks::default();
    let Reply::Granted(token) = locks.apply(acquire(), &at(1, 0)) else { panic!("held") };

    // Fires the timers from a time on, and returns when the lock is free.
    let freed = |mut locks: Locks, mut now: u64, term_at: fn(u64) -> u64| {
        while let Some((due, command)) = locks.next_wake_up().filter(|_| now < 100_000) {
            now = now.max(due);
            locks.apply(command, &at(term_at(now), now));
        }
        now
    };
    assert_eq!(freed(locks.clone(), 0, |_| 1), 5000, "no outage");
    assert_eq!(freed(locks.clone(), 60_000, |_| 2), 70_000, "an outage, and a new leader");
    assert_eq!(freed(locks.clone(), 60_000, |_| 1), 70_000, "an outage, and the same leader");
    assert_eq!(freed(locks.clone(), 0, |now| 1 + now / 4000), 30_000, "an election every 4 s");

    // A rival that is back first gets nothing, and the holder renews after any number of outages.
    let renew = |for_ms| Command::Renew { name: "orders".into(), token, for_ms };
    for now in (1..10).map(|minute| minute * 60_000) {
        assert!(matches!(locks.apply(acquire(), &at(1, now)), Reply::NotGranted));
        locks.apply(Command::Expire, &at(1, now));
        assert!(matches!(locks.apply(renew(5000), &at(1, now)), Reply::Granted(_)));
    }
    locks.apply(renew(0), &at(1, 600_000));
    assert!(locks.held.is_empty());
}
