//! TCP building blocks for programs that accept connections from strangers, and that connect to
//! host names with several addresses.
//!
//! **This crate is internal** to raft-core, and any release may change it, except for the listener
//! as the example below shows it.
//!
//! - [`Admission`] shares the connection slots of a listener, so that no caller can take them all.
//! - [`Admitted`] is a connection with such a slot. It ends when it is evicted, and when the other
//!   side accepts no data for too long.
//! - [`listen()`] binds to IPv4 and IPv6 at once, and a [`Listener`] accepts connections while
//!   there are slots. [`dial()`] tries all addresses of a host name.
//! - [`resolve()`] looks names up in the background, so that a slow name server delays only the
//!   first lookup.
//! - [`discovery`] finds the members of a cluster. `raft-core` and its client re-export it.
//! - On Unix, `listen_local` and `connect_local` use a socket file that only its owner can open.
//! - [`descriptors`] raises the limit of open files and reserves some for files that must not fail
//!   to open.
//!
//! ```
//! use raft_core_net::{Admission, Admitted, Limits, Listener, descriptors, everywhere, listen};
//!
//! # async fn serve(_: Admitted<tokio::net::TcpStream>) {}
//! async fn run() -> std::io::Result<()> {
//!     descriptors::raise();
//! // A thousand connections, or half of this process's file descriptors if that is fewer.
//!     let limits = Limits::of(descriptors::affordable(1000, 50));
//!     let listener = Listener::new(listen(everywhere(8000))?, Admission::new(limits))?;
//!     loop {
//!         let (stream, _from) = listener.accept().await;
//!         tokio::spawn(serve(stream));
//!     }
//! }
//! ```

mod admission;
mod dial;
pub mod discovery;
mod limits;
mod listen;
mod resolve;
mod stream;
mod system;

pub use admission::{Admission, Busy, Counts, Full, Slot};
pub use dial::dial;
pub use limits::{Caller, Counting, Limits, OwnNetwork, OwnNetworkError};
pub use listen::{Listener, accept_with, canonical, everywhere, listen};
pub use raft_core_base::disk::descriptors;
pub use raft_core_base::disk::threads;
pub use resolve::{lookup_problem, resolve};
pub use stream::Admitted;
#[cfg(unix)]
pub use system::local::{connect_local, listen_local};
