//! Members and clients that know each other by names, while the first name server is silent.

use std::net::{Ipv4Addr, UdpSocket};
use std::time::Duration;
use std::{env, fs, thread};

use raft_core::Node;
use raft_core::membership::Assembly;
use raft_core_client::{Client, ClientConfig};
use raft_core_net::discovery::{Discovery, DnsAlias};
use telegraph_test_support::{assert_one_passes, text, this_test_program, wrapped};

use crate::real_member::Echo;
use crate::tls::credentials;

/// Variable that is set within the namespaces.
const INSIDE: &str = "TEST_HAS_OWN_NAME_SERVERS";
const PATIENCE: Duration = Duration::from_secs(90);

#[tokio::test]
#[ignore = "needs ip and namespaces: .ci/run root-tests"]
async fn a_cluster_forms_and_is_found_behind_a_silent_name_server() {
    if env::var_os(INSIDE).is_some() {
        return Box::pin(form_and_find()).await;
    }
    let settings = tempfile::NamedTempFile::new().unwrap();
    fs::write(&settings, "nameserver 127.0.0.2\nnameserver 127.0.0.3\n").unwrap();
    // An empty file leaves out local resolvers, which the namespaces do not contain.
    let script = r#"ip link set lo up && mount --bind "$0" /etc/resolv.conf &&
        mount --bind /dev/null /etc/nsswitch.conf && exec "$@""#;
    let mut inside = this_test_program();
    inside.args(["--ignored", "names::"]).env(INSIDE, "1").env("RES_OPTIONS", "timeout:2");
    let unshare = ["unshare", "--map-root-user", "--net", "--mount"];
    let shell = ["sh", "-c", script, text(settings.path())];
    assert_one_passes(wrapped(&[unshare, shell].concat(), &inside));
}

async fn form_and_find() {
    let _silent = UdpSocket::bind("127.0.0.2:53").unwrap();
    let second = UdpSocket::bind("127.0.0.3:53").unwrap();
    thread::spawn(move || serve_names(&second));
    let (directory, tls) = (tempfile::tempdir().unwrap(), credentials());
    let alias = |name: &str| Discovery {
        dns: Some(DnsAlias { name: name.into(), port: 7000 }),
        ..Discovery::default()
    };
    let mut nodes = Vec::new();
    for number in 1..=3 {
        let builder = Node::assemble(Assembly {
            name: format!("m{number}"),
            address: format!("m{number}.test:7000"),
            discovery: alias("m123.test"),
            bootstrap_expect: 3,
            ..Assembly::default()
        });
        let builder = builder.listen((Ipv4Addr::new(127, 0, 1, number), 7000)).tls(tls.clone());
        let builder = builder.data_dir(directory.path().join(number.to_string()));
        nodes.push(builder.start_on_disk(Echo::default()).await.unwrap());
    }
    assert_eq!(alias("find12.test").find().await.len(), 2);
    for discovery in [alias("client123.test"), Discovery::fixed(["client2.test:7000"])] {
        let config = ClientConfig { discovery, tls: Some(tls.clone()), ..ClientConfig::default() };
        let early = Client::connect(config.clone(), Duration::from_millis(50)).await.unwrap_err();
        assert!(early.to_string().contains("the lookup of client"), "{early}");
        let client = Client::connect(config, PATIENCE).await.unwrap();
        assert_eq!(client.propose_once("key", "found", PATIENCE).await.unwrap().reply, "found");
    }
}

/// Answers with 127.0.1.N for each digit N in a name (RFC 1035, section 4.1).
fn serve_names(socket: &UdpSocket) {
    let mut asked = [0; 512];
    while let Ok((_, from)) = socket.recv_from(&mut asked) {
        let name = asked[12..].split(|byte| *byte == 0).next().unwrap();
        let question = &asked[12..12 + name.len() + 5];
        let wants_v4 = question.ends_with(&[0, 1, 0, 1]);
        let hosts: Vec<_> = name.iter().filter(|it| wants_v4 && it.is_ascii_digit()).collect();
        let head = [0x81, 0x80, 0, 1, 0, hosts.len() as u8, 0, 0, 0, 0];
        let mut reply = [&asked[..2], &head, question].concat();
        for host in hosts {
            reply.extend([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4, 127, 0, 1, host - b'0']);
        }
        socket.send_to(&reply, from).unwrap();
    }
}
