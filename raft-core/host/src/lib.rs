/*!
Turns a [`raft_core`] state machine into a service that you can deploy, operate, and call from any
language.

You write `apply` and `query`. The host adds an HTTP API with an OpenAPI document, TLS, tokens,
settings, discovery, metrics, backups and the commands for an operator. It needs Unix. This is a
whole program:

```rust,no_run
use raft_core::{Context, StateMachine, query::Queries};
use serde::{Deserialize, Serialize};

#[derive(Clone, Default, Serialize, Deserialize)]
struct Counter { total: u64 }

#[derive(Serialize, Deserialize)]
enum Command { Add(u64) }

#[derive(Serialize, Deserialize)]
enum Reply { Total(u64) }

#[derive(Serialize, Deserialize)]
enum Query { Total }

impl StateMachine for Counter {
    type Command = Command;
    type Reply = Reply;

    fn apply(&mut self, Command::Add(amount): Command, _: &Context) -> Reply {
        self.total = self.total.saturating_add(amount);
        Reply::Total(self.total)
    }
}

impl Queries for Counter {
    type Query = Query;
    type Found = u64;

    fn query(&self, Query::Total: Query) -> u64 { self.total }
}

fn main() -> std::process::ExitCode {
    raft_core_host::Host::memory::<Counter>("counter").run()
}
```

```sh
cargo run -- serve --dev                             # one node, without TLS or tokens
curl localhost:8000/v1/commands --json '{"Add": 5}'  # in a second terminal
```

# Guides

| page | content |
|---|---|
| [`tutorial`] | from `cargo new` to three nodes with TLS, and to Docker Swarm |
| [`mod@reference`] | the HTTP API, settings, metrics and limits |
| [`tenants`] | rights and limits for each token, waiting queries, tests and nginx |
| [`backups`] | schedules, the steps of a restore, encryption and S3 |
| [`embedded`] | a node in a program that keeps its own `main`, store and data |
| [`raft_core::guide`] | the engine's guarantees, recipes, and how to change your types |

# Other documents

The repository also has these:

| subject | path |
|---|---|
| the runbook: changes of members, and failures | `docs/operating/runbook.md` |
| the metrics of a node | `docs/operating/metrics.md` |
| backups of Telegraph's managers | `docs/server/backups.md` |
| upgrades and rollback | `docs/operating/upgrading.md` |
| Kubernetes manifests and alert rules | `deploy/kubernetes` |
| the example of [`embedded`] | `raft-core/host/examples/ledger` |
| the guides to other stores | `docs/library/sqlite.md`, `docs/library/tables.md` |

# The life of a request

`gateway/guard.rs` checks the token (`tokens.rs`) and its limits (`gateway/quotas.rs`), gives
the request a slot and reads its body. Through `gateway/call.rs`, the handler decodes the JSON
into the application's type, and proposes or asks it through the node. A query that waits is
repeated by `gateway/watcher.rs`. A failure becomes a problem document (`gateway/problem.rs`).

`host.rs` collects what the application adds, `cli.rs` parses the command line, and `server.rs`
puts the gateway before a node. The node's life and the operator's commands are those of
[`embedded`], whose code is in `raft-core-ops`.
*/

mod application;
mod cli;
mod dump;
pub mod embedded;
mod gateway;
mod host;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod internal;
mod logging;
mod parts;
mod sample;
mod server;
mod service;
mod settings;
#[cfg(feature = "testing")]
pub mod testing;
mod tokens;

// The guides are also read as Markdown, so each ends with link definitions that lead to files. The
// first definition of a label wins, so in rustdoc the definitions below replace them. Only rustdoc
// reads the guides, because `cargo vendor` copies nothing outside the crate for a git dependency.

/// [kubernetes]: crate#other-documents
/// [managers]: crate#other-documents
/// [metrics]: crate#other-documents
/// [recover]: crate#other-documents
/// [starting]: crate#other-documents
/// [store]: raft_core::guide::operations#a-store-without-its-data-directory
///
#[cfg_attr(doc, doc = include_str!("../../../docs/operating/backups.md"))]
pub mod backups {}

/// [backups]: crate::backups
/// [existing]: crate::embedded
/// [idempotency-keys]: raft_core::guide::guarantees#idempotency-keys
/// [kubernetes]: crate#other-documents
/// [runbook]: crate#other-documents
/// [tenants]: crate::tenants
/// [tutorial]: crate::tutorial
/// [upgrading]: crate#other-documents
///
#[cfg_attr(doc, doc = include_str!("../../../docs/library/http-api.md"))]
pub mod reference {}

#[cfg_attr(doc, doc = include_str!("../../../docs/library/tenants.md"))]
#[cfg_attr(not(doc), allow(missing_docs))]
pub mod tenants {}

/// [a-large-state-in-memory]: raft_core::guide::recipes#a-large-state-in-memory
/// [backups]: crate::backups
/// [evolution]: raft_core::guide::evolution
/// [fixing-a-bug-in-apply]: raft_core::guide::evolution#fixing-a-bug-in-apply
/// [reference]: mod@crate::reference
/// [runbook]: crate#other-documents
/// [tenants]: crate::tenants
///
#[cfg_attr(doc, doc = include_str!("../../../docs/library/tutorial.md"))]
#[cfg(not(doctest))] // Its program is the example `seats`, which other tests run.
pub mod tutorial {}

pub use gateway::answered::Answered;
pub use gateway::call::Call;
pub use gateway::openapi::operation::Operation;
pub use gateway::problem::Problem;
pub use host::{Host, HostBuilder, NoFlags};
pub use sample::{Sample, Samples};
#[cfg(feature = "tables")]
pub use service::OnDisk;
pub use service::{InMemory, Service};
pub use tokens::Caller;
#[doc(no_inline)]
pub use {axum, clap, schemars};
