//! Tests with many strangers who connect while known people communicate.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::task::JoinSet;

use crate::tests::harness::{Person, TIMEOUT, TestDirectory, only_alice_online};

/// Number of connections that each stranger opens before alice sends a message. Together they
/// exceed the places for callers without a proven key.
const CROWD: usize = 100;
/// Maximum number of connections that a stranger holds open. Other tests need file descriptors,
/// too.
const HELD: usize = 150;

/// Connects from the given address of this machine.
async fn connect(from: [u8; 4], to: SocketAddr) -> std::io::Result<TcpStream> {
    let socket = TcpSocket::new_v4()?;
    socket.bind((from, 0).into())?;
    socket.connect(to).await
}

/// Opens connections repeatedly without sending anything.
async fn hold_connections(from: [u8; 4], at: SocketAddr, mut held: VecDeque<TcpStream>) {
    loop {
        held.extend(connect(from, at).await);
        if held.len() > HELD {
            held.pop_front();
        }
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

#[tokio::test]
async fn a_message_of_somebody_known_arrives_while_strangers_crowd_at_the_door() {
    let (alice, mut bob) = only_alice_online().await;
    // The silent connections must not end because of the timeout.
    bob.config.handshake_timeout = 100 * TIMEOUT;
    bob.start().await;
    bob.deliver(&alice, "we know each other").await;
    let address = bob.messenger().local_addr();
    let mut strangers = JoinSet::new();
    for last in 2..4 {
        let from = [127, 0, 0, last];
        let mut held = VecDeque::new();
        for _ in 0..CROWD {
            held.push_back(connect(from, address).await.unwrap());
        }
        strangers.spawn(hold_connections(from, address, held));
    }
    alice.deliver(&bob, "through the crowd").await;
    assert!(strangers.try_join_next().is_none(), "they are still there");
}

#[tokio::test]
async fn a_stranger_at_an_address_where_nobody_answers_delays_no_message_to_others() {
    let directory = TestDirectory::new();
    let alice = Person::online(&directory, "alice").await;
    let (mut bob, mut mallory) =
        (Person::new(&directory, "bob"), Person::new(&directory, "mallory"));
    bob.config.concurrent_recipients = 1;
    bob.config.connect_timeout = 100 * TIMEOUT;
    bob.start().await;
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    mallory.start_quietly().await;
    mallory.publish_address(silent.local_addr().unwrap());
    mallory.deliver(&bob, "read this").await;
    // Bob now tries to notify mallory, who is accepted without asking.
    let _held = silent.accept().await.unwrap();
    bob.deliver(&alice, "hello").await;
}
