//! Checks of a node's ports, and of the names and addresses of the others.

use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use raft_core::Config;
use raft_core_net::listen;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;

use crate::admin::observations::advice_on_distance;
use crate::doctor::finding::Finding::{self, Doubtful, Fine, Wrong};
use crate::doctor::running::State;
use crate::program::Program;

/// Maximum time for a lookup: the system asks up to three name servers, for 5 s each.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(15);
/// Time from which on a lookup is slow, and is not repeated: the shortest timeout of a resolver.
const SLOW_LOOKUP: Duration = Duration::from_secs(1);
/// Number of times a name is looked up. Servers that take turns may give different answers.
const LOOKUPS: usize = 3;
/// Maximum time for a connection: a round trip of 2 s, after two lost packets.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) fn tcp_port(program: Program, address: SocketAddr, state: &State) -> Finding {
    let advice = "Stop the program there, or choose another port";
    port(program, address, state, || listen(address).map(drop), Wrong, advice)
}

/// Checks a port of the node. If another program has it, the finding is `taken`, with `advice`.
pub fn port(
    Program { noun, .. }: Program,
    address: SocketAddr,
    state: &State,
    bind: impl Fn() -> io::Result<()>,
    taken: fn(String) -> Finding,
    advice: &str,
) -> Finding {
    match state {
        State::Running(_) => Fine(format!("{address}, served by the running {noun}")),
        State::Unknown(_) => {
            Doubtful(format!("{address} is not checked: the {noun} itself may be using it"))
        }
        State::Stopped | State::Removed => match bind() {
            Ok(()) => Fine(format!("{address} is free")),
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => {
                taken(format!("{address}: {error}. {advice}"))
            }
            Err(error) => Wrong(format!("{address}: {error}")),
        },
    }
}

/// Looks up the names of the nodes, and calls each address.
pub(super) async fn names(program: Program, node: &Config, state: &State) -> Vec<Finding> {
    let mut names: BTreeSet<String> = node.members.iter().map(|it| it.address.clone()).collect();
    let mut own = node.this_member().map(|member| &member.address);
    if let Some(assembly) = &node.assembly {
        names.extend(assembly.discovery.static_list.iter().cloned());
        names.extend(assembly.discovery.dns.iter().map(|dns| format!("{}:{}", dns.name, dns.port)));
        names.insert(assembly.address.clone());
        own = Some(&assembly.address);
    }
    let resting = own.filter(|_| !matches!(state, State::Running(_)));
    join_all(names.iter().map(|name| check(program, node, name, resting == Some(name)))).await
}

/// Checks one name. With `is_resting` it is that of this node, which need not answer.
async fn check(program: Program, node: &Config, name: &str, is_resting: bool) -> Finding {
    let (addresses, mut doubts) = look_up(name).await;
    let mut facts = Vec::new();
    if is_resting {
        facts.push(format!("this {}'s own address", program.noun));
    } else {
        for answer in join_all(addresses.into_iter().map(|at| call(program, node, name, at))).await
        {
            answer.map_or_else(|it| doubts.push(it), |it| facts.push(it));
        }
    }
    let finding = if doubts.is_empty() { Fine } else { Doubtful };
    finding(format!("{name}: {}", [facts, doubts].concat().join("; ")))
}

/// Returns the addresses of a name, and what is amiss with its name servers. They are asked
/// directly, because a kept answer would hide that.
async fn look_up(name: &str) -> (BTreeSet<SocketAddr>, Vec<String>) {
    let (mut answers, mut doubts) = (BTreeSet::new(), Vec::new());
    for _ in 0..LOOKUPS {
        let began = Instant::now();
        doubts.push(match timeout(LOOKUP_TIMEOUT, lookup_host(name)).await {
            Ok(Ok(found)) => {
                answers.insert(found.collect::<BTreeSet<SocketAddr>>());
                if began.elapsed() < SLOW_LOOKUP {
                    continue;
                }
                format!("the lookup took {:.1?}: check the first name server", began.elapsed())
            }
            Ok(Err(error)) => format!("the name is not known: {error}"),
            Err(_) => "no name server answers".into(),
        });
        break;
    }
    if answers.len() > 1 {
        doubts.push("the name servers' answers differ from time to time".into());
    }
    (answers.into_iter().flatten().collect(), doubts)
}

async fn call(
    program: Program,
    node: &Config,
    name: &str,
    address: SocketAddr,
) -> Result<String, String> {
    let who = if name == address.to_string() { "it".into() } else { address.ip().to_string() };
    let began = Instant::now();
    match timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await {
        Ok(Ok(_)) => {
            let said = format!("{who} connects in {:.1?}", began.elapsed());
            match node.advised_round_trip(began.elapsed()) {
                None => Ok(said),
                Some(it) => {
                    Err(format!("{said}: if that is usual, {}", advice_on_distance(it, program)))
                }
            }
        }
        Ok(Err(error)) => Err(format!("{who} does not answer: {error}")),
        Err(_) => Err(format!("{who} does not answer within {CONNECT_TIMEOUT:?}")),
    }
}
