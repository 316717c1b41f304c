//! Clients behind an HTTP proxy.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicUsize, Ordering};

use telegraph_relay::{Relay, RelayConfig, RelayKey};
use telegraph_service::relays::Relays;
use telegraph_service::testing::reserve;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};

use crate::harness::{Site, anywhere};
use crate::program::{code, json, person, registered};

/// Number of wrong passwords that the proxy has got.
static WRONG_PASSWORDS: AtomicUsize = AtomicUsize::new(0);

/// Starts a proxy that wants a password, and that alone knows where these hosts are.
async fn proxy(hosts: [(&'static str, SocketAddr); 2]) -> SocketAddr {
    let listener = TcpListener::bind(anywhere()).await.unwrap();
    let address = listener.local_addr().unwrap();
    let serve = move |mut near: TcpStream| async move {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            head.push(near.read_u8().await.ok()?.into());
        }
        // This is `me:p@ss`.
        if !head.contains("Basic bWU6cEBzcw==") {
            WRONG_PASSWORDS.fetch_add(head.matches("Basic ").count(), Ordering::SeqCst);
            return near.write_all(b"HTTP/1.1 407 Who is it\r\n\r\n").await.ok();
        }
        let host = hosts.iter().find(|it| head.starts_with(&format!("CONNECT {} ", it.0)))?;
        let mut far = TcpStream::connect(host.1).await.ok()?;
        near.write_all(b"HTTP/1.0 200 Connection established\r\n\r\n").await.ok()?;
        copy_bidirectional(&mut near, &mut far).await.ok().map(drop)
    };
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(serve(stream));
        }
    });
    address
}

#[tokio::test(flavor = "multi_thread")]
async fn managers_and_relay_are_reached_through_a_proxy_whose_password_is_never_shown() {
    let ((site, manager), key) = (Site::running().await, RelayKey::generate().unwrap());
    let relay = Relay::bind(RelayConfig::at(anywhere()), &key).unwrap();
    // Nothing listens at these addresses, so only the proxy leads anywhere.
    let closed = [(); 3].map(|()| reserve(Ipv4Addr::LOCALHOST, 0).unwrap());
    let [at_manager, at_relay, at_bob] =
        closed.each_ref().map(|it| &*it.local_addr().unwrap().to_string().leak());
    manager.set_relays(Relays::new(vec![at_relay.into()], key).unwrap());
    let proxy =
        proxy([(at_manager, site.configs[0].rest_listen), (at_relay, relay.local_addr())]).await;
    let [alice, bob] = ["alice", "bob"].map(|name| {
        let mut user = person(&site, name);
        user.manager = at_manager.into();
        std::fs::create_dir(&user.profile).unwrap();
        let setting = format!("proxy = 'http://me:p%40ss@{proxy}/'");
        std::fs::write(user.profile.join("config.toml"), setting).unwrap();
        user.register(name);
        user
    });
    let running = bob.run_with(&["--accept-all", "--advertise", at_bob]);
    alice.ok("send bob hello");
    assert_eq!(running.until("message")["text"], "hello");

    let refused =
        json(&alice.line(&format!("peers --proxy {proxy} --timeout 1")).output().unwrap());
    assert!(refused["message"].as_str().unwrap().contains("through the proxy"), "{refused}");
    let refused = json(&alice.line(&format!("peers --proxy me:old@{proxy}")).output().unwrap());
    assert!(refused["message"].as_str().unwrap().contains("password in --proxy"), "{refused}");
    // On a busy machine, further attempts can begin before the first is answered.
    assert!((1..=4).contains(&WRONG_PASSWORDS.load(Ordering::SeqCst)));
    assert_eq!(alice.error(&format!("peers --proxy socks5://{proxy}")), "error-proxy");
    for words in [&["config", "print"][..], &["--help"], &["--help", "--language=es"]] {
        let shown = String::from_utf8(alice.does(words).stdout).unwrap();
        assert!(shown.contains("proxy") && !shown.contains("p%40ss"), "{shown}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dead_proxy_variable_is_ignored_and_named_only_at_a_failure() {
    let (site, manager) = Site::running().await;
    let (alice, dead) = (registered(&site, "alice"), reserve(Ipv4Addr::LOCALHOST, 0).unwrap());
    let url = format!("http://{}", dead.local_addr().unwrap());
    let run = |line| alice.line(line).env("HTTPS_PROXY", &url).output().unwrap();
    let worked = run("peers");
    assert!(code(&worked) == 0 && worked.stderr.is_empty(), "{worked:?}");
    manager.halt().await;
    let failed = json(&run("peers --timeout 1"));
    assert!(failed["message"].as_str().unwrap().contains("HTTPS_PROXY is ignored"), "{failed}");
}
