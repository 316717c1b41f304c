//! Name lookups that outlive the attempts that need them.
//!
//! The system's resolver waits five seconds for a silent name server before it asks the next, in
//! every lookup. That is longer than an attempt to connect may take, so the lookup goes on in the
//! background and its answer serves the next attempt.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use raft_core_base::disk::threads;
use tokio::sync::watch;
use tokio::time::timeout;

/// Time in which a nearby name server answers. Such an answer is awaited even if an earlier one is
/// known, because a restarted container has another address.
const QUICK: Duration = Duration::from_millis(50);
/// Time in which any healthy name server answers. After it, the previous failure is reported again.
const SLOW: Duration = Duration::from_millis(500);
/// Maximum number of lookups in progress, each on a thread: more than a cluster has members.
const LOOKUPS_MAX: usize = 64;
/// Maximum number of names kept. The one that was looked up longest ago makes room.
const NAMES_MAX: usize = 1024;
/// Wordings of glibc, musl and BSD for a name that does not exist, as opposed to a name server that
/// fails. The standard library does not return the code.
const NO_SUCH_NAME: [&str; 3] = ["not known", "does not resolve", "No address associated"];

static SYSTEM: LazyLock<Resolver> =
    LazyLock::new(|| Resolver::new(|host| Ok((host, 0).to_socket_addrs()?.collect())));

/// Returns the addresses of `host:port`, at least one, in the order of the system's resolver.
///
/// Each call starts a lookup, unless one for this host is in progress anywhere in the process. Only
/// the first lookup of a host is awaited to its end. While later ones are slow or the name servers
/// fail, the last addresses are returned. Dropping the future does not end the lookup, and neither
/// the runtime nor the exit of the process waits for it.
///
/// # Errors
///
/// `InvalidInput` if `address` has no port, `NotFound` if the lookup fails, and `WouldBlock` if 64
/// other lookups are in progress. The message names the host.
pub async fn resolve(address: &str) -> io::Result<Vec<SocketAddr>> {
    SYSTEM.resolve(address).await
}

/// Returns the reason, for a human, if [`resolve`] has no address for `host:port`: its lookup has
/// failed or has not ended. Callers report it in place of their own timeout.
#[must_use]
pub fn lookup_problem(address: &str) -> Option<String> {
    SYSTEM.problem(address)
}

type Lookup = dyn Fn(&str) -> io::Result<Vec<SocketAddr>> + Send + Sync;

struct Resolver {
    lookup: Arc<Lookup>,
    names: Mutex<BTreeMap<String, watch::Sender<Name>>>,
}

/// State of the lookups of one host.
struct Name {
    /// Start of the latest lookup.
    began: Instant,
    is_running: bool,
    /// Duration of the last lookup that ended.
    took: Duration,
    /// Last addresses, or else the last failure; `None` until the first lookup ends.
    answer: Option<Result<Vec<SocketAddr>, String>>,
}

impl Resolver {
    fn new(lookup: impl Fn(&str) -> io::Result<Vec<SocketAddr>> + Send + Sync + 'static) -> Self {
        Resolver { lookup: Arc::new(lookup), names: Mutex::default() }
    }

    async fn resolve(&self, address: &str) -> io::Result<Vec<SocketAddr>> {
        if let Ok(literal) = address.parse() {
            return Ok(vec![literal]);
        }
        let (host, port) = split(address).ok_or_else(|| {
            io::Error::new(io::ErrorKind::InvalidInput, format!("{address:?} is not host:port"))
        })?;
        let mut name = self.refresh(host)?;
        let patience = name.borrow().patience();
        match patience {
            None => drop(name.wait_for(|name| name.answer.is_some()).await),
            Some(Duration::ZERO) => {}
            Some(patience) => drop(timeout(patience, name.changed()).await),
        }
        let found = name.borrow().addresses(host);
        let mut found = found.map_err(|why| io::Error::new(io::ErrorKind::NotFound, why))?;
        found.iter_mut().for_each(|address| address.set_port(port));
        Ok(found)
    }

    fn problem(&self, address: &str) -> Option<String> {
        let (host, _) = split(address)?;
        self.names().get(host)?.borrow().addresses(host).err()
    }

    /// Starts a lookup unless one is in progress. The receiver is notified when it ends.
    fn refresh(&self, host: &str) -> io::Result<watch::Receiver<Name>> {
        let mut names = self.names();
        let running = names.values().filter(|name| name.borrow().is_running).count();
        let known = names.get(host).cloned();
        let is_new = known.is_none();
        let name = known.unwrap_or_else(|| watch::Sender::new(Name::new()));
        let ended = name.subscribe();
        if name.borrow().is_running {
            return Ok(ended);
        }
        let started = match running < LOOKUPS_MAX {
            true => self.start(host, &name),
            false => Err(io::Error::other(format!("{running} other lookups are still pending"))),
        };
        if is_new {
            let refused = |why| format!("the lookup of {host} cannot start: {why}");
            started.map_err(|why| io::Error::new(io::ErrorKind::WouldBlock, refused(why)))?;
            make_room(&mut names);
            names.insert(host.to_owned(), name);
        }
        Ok(ended)
    }

    fn start(&self, host: &str, name: &watch::Sender<Name>) -> io::Result<()> {
        name.send_if_modified(|name| {
            (name.began, name.is_running) = (Instant::now(), true);
            false
        });
        let (lookup, host, shared) = (Arc::clone(&self.lookup), host.to_owned(), name.clone());
        let spawned = threads::spawn("name-lookup", move || {
            let found = lookup(&host);
            shared.send_modify(|name| name.end(&host, found));
        });
        spawned.map(drop).inspect_err(|_| name.send_modify(|name| name.is_running = false))
    }

    fn names(&self) -> MutexGuard<'_, BTreeMap<String, watch::Sender<Name>>> {
        self.names.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Name {
    fn new() -> Name {
        Name { began: Instant::now(), is_running: false, took: Duration::ZERO, answer: None }
    }

    /// Returns the time left to wait for the latest lookup, or `None` to wait for its end.
    fn patience(&self) -> Option<Duration> {
        let patience = match self.answer.as_ref()? {
            Ok(_) if self.is_running && self.took <= QUICK => QUICK,
            Err(_) if self.is_running => SLOW,
            _ => Duration::ZERO,
        };
        Some(patience.saturating_sub(self.began.elapsed()))
    }

    fn addresses(&self, host: &str) -> Result<Vec<SocketAddr>, String> {
        let pending = || Err(format!("the lookup of {host} has no answer from a name server yet"));
        self.answer.clone().unwrap_or_else(pending)
    }

    fn end(&mut self, host: &str, found: io::Result<Vec<SocketAddr>>) {
        let took = self.began.elapsed();
        if took > SLOW && self.took <= SLOW {
            tracing::info!(host, ?took, "a name lookup was slow: check the name servers");
        }
        (self.is_running, self.took) = (false, took);
        let is_unknown = |why: &str| NO_SUCH_NAME.iter().any(|words| why.contains(words));
        self.answer = Some(match found.map_err(|error| error.to_string()) {
            Ok(found) if found.is_empty() => Err(format!("the lookup of {host} found no address")),
            Ok(found) => Ok(found),
            Err(why) if matches!(self.answer, Some(Ok(_))) && !is_unknown(&why) => return,
            Err(why) => Err(format!("the lookup of {host} failed: {why}")),
        });
    }
}

fn make_room(names: &mut BTreeMap<String, watch::Sender<Name>>) {
    if names.len() < NAMES_MAX {
        return;
    }
    let idle = names.iter().filter(|(_, name)| !name.borrow().is_running);
    let oldest = idle.min_by_key(|(_, name)| name.borrow().began).map(|(host, _)| host.clone());
    if let Some(host) = oldest {
        names.remove(&host);
    }
}

fn split(address: &str) -> Option<(&str, u16)> {
    let (host, port) = address.rsplit_once(':')?;
    Some((host, port.parse().ok()?))
}
