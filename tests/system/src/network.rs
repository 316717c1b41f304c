//! Network of one drill: hosts at two switches that a cable connects, and a name server.

use std::net::{Ipv4Addr, UdpSocket};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::process::Command;
use std::sync::{Arc, Mutex, PoisonError};
use std::{env, fs, thread};

/// Number of the last host.
pub const HOSTS: u8 = 10;

/// Name that leads to all hosts.
pub const NAME: &str = "identity-manager";

/// Addresses of the network. Most belong to no host, and those of the hosts are the last ones.
pub const RANGE: &str = "10.9.0.0/22";

/// Address of the name server and of clients, at the first switch.
const OUTSIDE: Ipv4Addr = Ipv4Addr::new(10, 9, 3, 254);

/// Variable by which a test knows that it runs in a network of its own.
const INSIDE: &str = "TELEGRAPH_DRILL";

/// Runs a test again in a network namespace, and returns false; returns true to the test there. One
/// test runs at a time, because each needs the whole machine.
pub fn isolated(test: &str) -> bool {
    static TURN: Mutex<()> = Mutex::new(());
    if env::var_os(INSIDE).is_some() {
        return true;
    }
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    // The root of a user namespace cannot mount loop devices.
    let is_root = fs::metadata("/proc/self").is_ok_and(|process| process.uid() == 0);
    // With a wrong name, no test would run there, and this one would pass.
    assert_eq!(thread::current().name().filter(|name| *name != "main").unwrap_or(test), test);
    let drill = Command::new("unshare")
        .args((!is_root).then_some("--map-root-user"))
        .args(["--net", "--mount"])
        .arg(env::current_exe().expect("this test has a path"))
        .args([test, "--exact", "--ignored", "--nocapture"])
        .env(INSIDE, "1")
        .status();
    assert!(drill.expect("unshare runs").success(), "the drill failed");
    false
}

/// Returns the address of a host, by its number.
pub fn address(host: u8) -> Ipv4Addr {
    Ipv4Addr::new(10, 9, 3, host)
}

/// Host without a cable. The name `host-N` leads to its address first, then to that of host N.
const DEAD: u8 = 3;

pub struct Network {
    /// Hosts to which the name leads; `None` if the name server does not answer.
    named: Arc<Mutex<Option<Vec<Ipv4Addr>>>>,
}

impl Network {
    /// Creates the hosts, with addresses of both kinds: 1 to 3 and 6 to 8 at the first switch, the
    /// others at the second.
    pub fn new(directory: &Path) -> Self {
        run("mount -t tmpfs tmpfs /run");
        run("ip link set lo up");
        for switch in ["first", "second"] {
            run(&format!("ip link add {switch} type bridge"));
            run(&format!("ip link set {switch} up"));
        }
        run("ip link add cable type veth peer name cable-end");
        run("ip link set cable master first up");
        run("ip link set cable-end master second up");
        run(&format!("ip addr add {OUTSIDE}/22 dev first"));
        run("ip addr add fd09::fe/64 dev first nodad");
        for host in 1..=HOSTS {
            let switch = if matches!(host, 4 | 5 | 9 | 10) { "second" } else { "first" };
            run(&format!("ip netns add host-{host}"));
            run(&format!("ip link add plug-{host} type veth peer name eth0 netns host-{host}"));
            run(&format!("ip link set plug-{host} master {switch} up"));
            run(&format!("ip -n host-{host} link set lo up"));
            run(&format!("ip -n host-{host} addr add {}/22 dev eth0", address(host)));
            run(&format!("ip -n host-{host} addr add fd09::{host}/64 dev eth0 nodad"));
            run(&format!("ip -n host-{host} link set eth0 up"));
        }
        let settings = directory.join("resolv.conf");
        let text = format!("nameserver {OUTSIDE}\noptions timeout:1 attempts:1\n");
        fs::write(&settings, text).expect("the file is written");
        run(&format!("mount --bind {} /etc/resolv.conf", settings.display()));
        let named = Arc::new(Mutex::new(Some((1..=HOSTS).map(address).collect())));
        let socket = UdpSocket::bind((OUTSIDE, 53)).expect("the port is free");
        let answers = Arc::clone(&named);
        thread::spawn(move || answer(&socket, &answers));
        Self { named }
    }

    /// Pulls the cable between the switches.
    pub fn cut(&self) {
        run("ip link set cable down");
    }

    pub fn heal(&self) {
        run("ip link set cable up");
    }

    /// Keeps a host from reaching some others. Clients still reach all of them.
    pub fn separate(&self, host: u8, others: &[u8]) {
        for other in others {
            run(&format!("ip -n host-{host} route add blackhole {}", address(*other)));
        }
    }

    /// Undoes [`Network::separate`].
    pub fn join(&self, host: u8, others: &[u8]) {
        for other in others {
            run(&format!("ip -n host-{host} route delete blackhole {}", address(*other)));
        }
    }

    /// Unplugs the host to which the names of single hosts lead first.
    pub fn unplug_dead(&self) {
        run(&format!("ip -n host-{DEAD} link set eth0 down"));
    }

    /// Lets the name server answer nothing any more.
    pub fn silence_names(&self) {
        *self.named.lock().expect("no panic") = None;
    }
}

/// Answers questions for addresses (RFC 1035 §4).
fn answer(socket: &UdpSocket, named: &Mutex<Option<Vec<Ipv4Addr>>>) {
    let mut packet = [0; 512];
    while let Ok((length, from)) = socket.recv_from(&mut packet) {
        let Some(hosts) = named.lock().expect("no panic").clone() else { continue };
        // Header of 12 bytes, name up to its empty label, type and class.
        let Some(end) = packet[12..length].iter().position(|byte| *byte == 0) else { continue };
        let question = &packet[12..12 + end + 5];
        let is_for_ipv4 = question[end + 1..end + 3] == [0, 1];
        // The first label, after its length.
        let single = question.get(1..7).and_then(|label| label.strip_prefix(b"host-"));
        let hosts = match single {
            _ if !is_for_ipv4 => Vec::new(),
            Some([digit]) => vec![address(DEAD), address(digit - b'0')],
            _ => hosts,
        };
        let count = u8::try_from(hosts.len()).expect("few hosts");
        let mut reply = vec![packet[0], packet[1], 0x81, 0x80, 0, 1, 0, count, 0, 0, 0, 0];
        reply.extend(question);
        for host in hosts {
            // The name of the question, IPv4, Internet, valid for 0 s, four bytes.
            reply.extend([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4]);
            reply.extend(host.octets());
        }
        let _ = socket.send_to(&reply, from);
    }
}

/// Runs a command whose words have single spaces between them. It must succeed.
pub fn run(command: &str) {
    let mut words = command.split(' ');
    let status = Command::new(words.next().unwrap_or_default()).args(words).status();
    assert!(status.is_ok_and(|status| status.success()), "{command}");
}
