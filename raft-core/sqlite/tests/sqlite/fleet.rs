//! Three members of a `Database`, each in a process of its own, which runs the test that starts it.

use std::env;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use raft_core::Node;
use raft_core::membership::Member;
use raft_core_sqlite::{Database, Service};
use telegraph_test_support::{Process, free_address, this_test_program};

/// Returns the commands that start the members. Each keeps its data in one of the directories.
pub(crate) fn commands(test: &str, directories: [PathBuf; 3]) -> [(Command, SocketAddr); 3] {
    let addresses = [(); 3].map(|()| free_address());
    std::array::from_fn(|nth| {
        let mut command = this_test_program();
        command.args(["--include-ignored", "--nocapture", "--exact", test]);
        command.env("FLEET_MEMBER", nth.to_string());
        command.env("FLEET_ADDRESSES", addresses.map(|it| it.to_string()).join(" "));
        command.env("FLEET_DIRECTORY", &directories[nth]);
        (command, addresses[nth])
    })
}

pub(crate) fn start(command: Command, logs: &Path, nth: usize) -> Process {
    Process::piped(command, Some(logs.join(format!("{nth}.log"))))
}

/// Returns the number of this member, if this process is one.
pub(crate) fn own_number() -> Option<usize> {
    env::var("FLEET_MEMBER").ok().map(|it| it.parse().unwrap())
}

/// Starts this process's member.
pub(crate) async fn join(service: Service) -> Database {
    tracing_subscriber::fmt().with_writer(std::io::stderr).with_ansi(false).init();
    // The test's runner has left its line open.
    println!();

    let nth = own_number().unwrap();
    let directory = PathBuf::from(env::var_os("FLEET_DIRECTORY").unwrap());
    let addresses = env::var("FLEET_ADDRESSES").unwrap();
    let addresses = Vec::from_iter(addresses.split(' '));
    let builder = Node::builder(nth as u64 + 1)
        .members((1..).zip(&addresses).map(|(id, address)| Member::new(id, *address)))
        .data_dir(directory.join("raft"))
        .allow_plaintext()
        .configure(|config| config.listen = addresses[nth].parse().unwrap());

    let db = Box::pin(service.start_node(builder, directory.join("db"))).await.unwrap();
    let forming = db.node().clone();
    tokio::spawn(async move { forming.bootstrap().await });
    db
}
