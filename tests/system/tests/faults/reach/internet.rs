//! An internet in namespaces. That of the test is its backbone, with manager and relay. It
//! forwards between public addresses, and drops all else in silence.

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

use telegraph_service::testing::{PATIENCE, eventually, wait_until};
use telegraph_system_tests::network::run;

/// Address of the servers, in the range for test networks (RFC 2544).
pub(super) const SERVERS: Ipv4Addr = Ipv4Addr::new(198, 18, 0, 1);

/// Kind of a host's connection.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Access {
    Public,
    Masqueraded,
    RandomPorts,
    /// A public address at which calls are dropped.
    Firewall,
}

/// Namespace with a public address: a host, or a router.
#[derive(Clone, Copy)]
pub(super) struct Uplink(u8);

pub(super) fn create() {
    run("mount -t tmpfs tmpfs /run");
    run("ip link set lo up");
    run(&format!("ip addr add {SERVERS}/32 dev lo"));
    run("ip route add blackhole default");
    // The first namespace prepares their directory, which two must not do at once.
    run("ip netns add first");
    std::fs::write("/proc/sys/net/ipv4/ip_forward", "1").unwrap();
}

/// Creates a host, and returns its namespace. Behind a router, it is in the network `lan`.
pub(super) fn host(access: Access, lan: u8) -> String {
    match access {
        Access::Public => Uplink::new().name(),
        Access::Firewall => Uplink::new().drop_calls().name(),
        Access::Masqueraded => Uplink::router("masquerade", lan).host(lan, 20),
        Access::RandomPorts => Uplink::router("masquerade fully-random", lan).host(lan, 20),
    }
}

/// Gives a host the address `network.host`, in place of its present one.
pub(super) fn set_address(namespace: &str, network: &str, host: u8) {
    run(&format!("ip -n {namespace} -4 addr flush dev eth0"));
    run(&format!("ip -n {namespace} addr add {network}.{host}/24 dev eth0"));
    run(&format!("ip -n {namespace} link set eth0 up"));
    run(&format!("ip -n {namespace} route replace default via {network}.1"));
}

impl Uplink {
    pub(super) fn router(translation: &str, lan: u8) -> Self {
        let router = Self::new().drop_calls();
        router.run("ip link add lan up type bridge");
        router.run(&format!("ip addr add 192.168.{lan}.1/24 dev lan"));
        router.rule("nat", "postrouting", &format!("oifname eth0 {translation}"));
        let forward = ["sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward"];
        let status =
            Command::new("ip").args(["netns", "exec", &router.name()]).args(forward).status();
        assert!(status.unwrap().success());
        router
    }

    /// Creates a host behind this router, and returns its namespace.
    pub(super) fn host(self, lan: u8, number: u8) -> String {
        let name = format!("home-{}-{number}", self.0);
        run(&format!("ip netns add {name}"));
        run(&format!("ip -n {name} link set lo up"));
        self.run(&format!("ip link add plug-{number} type veth peer name eth0 netns {name}"));
        self.run(&format!("ip link set plug-{number} master lan up"));
        set_address(&name, &format!("192.168.{lan}"), number);
        name
    }

    /// Takes a public address anew; 2 is the first. A router forgets its mappings with the old one.
    pub(super) fn reconnect(self, host: u8) {
        set_address(&self.name(), &format!("198.18.{}", self.0), host);
    }

    /// Drops all that this router should forward, during `work`.
    pub(super) fn black_hole(self, work: impl FnOnce()) {
        self.rule("filter", "forward", "drop");
        work();
        self.run("nft delete table ip at_forward");
    }

    fn new() -> Self {
        static NEXT: AtomicU8 = AtomicU8::new(1);
        let uplink = Self(NEXT.fetch_add(1, Ordering::Relaxed));
        let name = uplink.name();
        run(&format!("ip netns add {name}"));
        run(&format!("ip link add {name} up type veth peer name eth0 netns {name}"));
        run(&format!("ip addr add 198.18.{}.1/24 dev {name}", uplink.0));
        uplink.run("ip link set lo up");
        uplink.reconnect(2);
        uplink
    }

    fn drop_calls(self) -> Self {
        self.rule("filter", "input", "iifname eth0 ct state new,invalid drop");
        self
    }

    fn rule(self, kind: &str, hook: &str, rule: &str) {
        let chain = format!("chain only {{ type {kind} hook {hook} priority 0 ; {rule} ; }}");
        self.run(&format!("nft table ip at_{hook} {{ {chain} ; }}"));
    }

    fn run(self, command: &str) {
        run(&format!("ip netns exec {} {command}", self.name()));
    }

    fn name(self) -> String {
        format!("site-{}", self.0)
    }
}

/// Connection from a host to the backbone, which shows whether a fault has an effect.
pub(super) struct Probe {
    echo: Child,
    stream: TcpStream,
}

impl Probe {
    /// Returns once the connection works.
    pub(super) fn open(namespace: &str) -> Self {
        let listener = TcpListener::bind((SERVERS, 0)).unwrap();
        listener.set_nonblocking(true).unwrap();
        let port = listener.local_addr().unwrap().port();
        let script = format!("exec cat <>/dev/tcp/{SERVERS}/{port} >&0");
        let words = ["netns", "exec", namespace, "bash", "-c", &script];
        let mut probe = Self {
            echo: Command::new("ip").args(words).stderr(Stdio::null()).spawn().unwrap(),
            stream: eventually("the probe calls", || listener.accept().ok()).0,
        };
        assert!(probe.echoes(PATIENCE), "the probe is silent without a fault");
        probe
    }

    pub(super) fn assert_cut(&mut self) {
        // Far longer than an echo takes on a busy machine.
        wait_until("the fault has an effect", PATIENCE, || !self.echoes(Duration::from_secs(2)));
    }

    fn echoes(&mut self, within: Duration) -> bool {
        self.stream.set_read_timeout(Some(within)).unwrap();
        self.stream.write_all(&[0]).and_then(|()| self.stream.read_exact(&mut [0])).is_ok()
    }
}

impl Drop for Probe {
    fn drop(&mut self) {
        let _ = (self.echo.kill(), self.echo.wait());
    }
}
