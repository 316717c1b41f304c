//! A program outside of the cluster that changes the replicated state. For the sake of the example,
//! the three members run in the same process and the certificates are generated.
//! Run it in a clone of the repository:
//!
//! ```text
//! cargo run -p raft-core-client --example stock
//! ```

#![allow(clippy::print_stdout, reason = "it shows what it does")]

use std::error::Error;
use std::time::Duration;

use raft_core_client::discovery::Discovery;
use raft_core_client::{Client, ClientConfig, Tls, TypedClient};

use commands::{Command, Reply};

const TIMEOUT: Duration = Duration::from_secs(30);

/// Types that both sides share. In a real service they form a crate that depends on serde alone.
mod commands {
    use serde::{Deserialize, Serialize};

    #[derive(Debug, Serialize, Deserialize)]
    pub(crate) enum Command {
        Add { item: String, count: u64 },
        Take { item: String, count: u64 },
    }

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    pub(crate) enum Reply {
        Left(u64),
        TooFew { available: u64 },
    }
}

/// The service: links `raft-core` and runs as three members.
mod service {
    use std::collections::BTreeMap;
    use std::error::Error;
    use std::net::TcpListener;
    use std::path::Path;

    use raft_core::membership::Member;
    use raft_core::{Context, Node, StateMachine, Tls, TypedNode};
    use serde::{Deserialize, Serialize};

    use super::commands::{Command, Reply};

    #[derive(Clone, Default, Serialize, Deserialize)]
    pub(crate) struct Stock {
        items: BTreeMap<String, u64>,
    }

    impl StateMachine for Stock {
        type Command = Command;
        type Reply = Reply;

        fn apply(&mut self, command: Command, _: &Context) -> Reply {
            let (Command::Add { item, .. } | Command::Take { item, .. }) = &command;
            let left = self.items.entry(item.clone()).or_default();
            *left = match command {
                Command::Add { count, .. } => left.saturating_add(count),
                Command::Take { count, .. } if count <= *left => *left - count,
                Command::Take { .. } => return Reply::TooFew { available: *left },
            };
            Reply::Left(*left)
        }
    }

    pub(crate) async fn start(
        directory: &Path,
        tls: &Tls,
    ) -> Result<Vec<TypedNode<Stock>>, Box<dyn Error>> {
        let sockets: Vec<TcpListener> =
            (0..3).map(|_| TcpListener::bind("127.0.0.1:0")).collect::<Result<_, _>>()?;
        let mut members = Vec::new();
        for (id, socket) in (1..).zip(&sockets) {
            members.push(Member::new(id, socket.local_addr()?.to_string()));
        }
        let mut nodes = Vec::new();
        for (member, socket) in members.iter().zip(sockets) {
            let builder = Node::builder(member.id).members(members.clone()).listener(socket);
            let data_dir = directory.join(format!("node-{}", member.id));
            nodes.push(builder.data_dir(data_dir).tls(tls.clone()).start().await?);
        }
        for node in &nodes {
            node.bootstrap().await?;
        }
        Ok(nodes)
    }
}

#[tokio::main]
pub(crate) async fn main() -> Result<(), Box<dyn Error>> {
    let directory = tempfile::tempdir()?;
    let (member_tls, client_tls) = credentials()?;
    let members = service::start(directory.path(), &member_tls).await?;
    let addresses = members.iter().map(|member| member.node().local_addr().to_string());

    // From here on, the code is that of a remote program.
    let discovery = Discovery::fixed(addresses);
    let config = ClientConfig { discovery, tls: Some(client_tls), ..ClientConfig::default() };
    let client = Client::connect(config, TIMEOUT).await?;
    let stock = TypedClient::<Command, Reply>::new(client, |_| 1);

    let item = || "apples".to_owned();
    let added = stock.propose(&Command::Add { item: item(), count: 5 }, TIMEOUT).await?;
    println!("added at {}: {:?}", added.position, added.value);
    let refused = stock.propose(&Command::Take { item: item(), count: 9 }, TIMEOUT).await?;
    println!("taking nine: {:?}", refused.value);

    // The order is sent three times and carried out once.
    let take = Command::Take { item: item(), count: 2 };
    for _ in 0..3 {
        let taken = stock.propose_once("order 17", &take, TIMEOUT).await?;
        println!("order 17 at {}: {:?}", taken.position, taken.value);
        assert_eq!(taken.value, Reply::Left(3));
    }
    assert_eq!((added.value, refused.value), (Reply::Left(5), Reply::TooFew { available: 5 }));

    for member in members {
        member.shutdown().await?;
    }
    Ok(())
}

/// Creates an authority, a certificate for the members, and one for the client. Only the first has
/// the members' name. The guide "Forming a cluster" of `raft-core` shows the same with openssl.
fn credentials() -> Result<(Tls, Tls), Box<dyn Error>> {
    use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};

    let server_name = "stock.internal";
    let mut authority = CertificateParams::new(Vec::new())?;
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let authority_key = KeyPair::generate()?;
    let ca_pem = authority.self_signed(&authority_key)?.pem().into_bytes();
    let issuer = Issuer::new(authority, authority_key);

    let issue = |name: &str| -> Result<Tls, rcgen::Error> {
        let key = KeyPair::generate()?;
        let certificate = CertificateParams::new([name.to_owned()])?.signed_by(&key, &issuer)?;
        Ok(Tls {
            ca_pem: ca_pem.clone(),
            cert_pem: certificate.pem().into_bytes(),
            key_pem: key.serialize_pem().into_bytes(),
            server_name: server_name.to_owned(),
            files: None,
        })
    };
    Ok((issue(server_name)?, issue("till.internal")?))
}
