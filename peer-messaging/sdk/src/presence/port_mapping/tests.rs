//! Tests with mock routers, each at a loopback address of its own.

use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex, MutexGuard};

use axum::routing::{get, post};
use tokio::net::{TcpListener, UdpSocket};

use super::*;

const DEVICE: &str = "<root><device><serviceList><service>\
    <serviceType>urn:schemas-upnp-org:service:WANIPConnection:1</serviceType>\
    <SCPDURL>/actions</SCPDURL><controlURL>/control</controlURL>\
    </service></serviceList></device></root>";

/// Settings and memory of a router.
struct Model {
    /// Protocol that it speaks. It ignores PCP and NAT-PMP otherwise, and refuses UPnP.
    speaks: &'static str,
    outside: Ipv4Addr,
    seconds: u32,
    /// Nonce of the mapping, if there is one. It is empty in other protocols than PCP.
    mapping: Option<Vec<u8>>,
    requests: usize,
}

impl Model {
    fn datagram(&mut self, asked: &[u8]) -> Option<Vec<u8>> {
        self.requests += 1;
        let lifetime = |wanted: &[u8]| if wanted == [0; 4] { 0 } else { self.seconds };
        Some(match (self.speaks, asked) {
            ("PCP", [2, 1, ..]) => {
                let (seconds, nonce) = (lifetime(&asked[4..8]), &asked[24..36]);
                let is_owner = self.mapping.as_ref().is_none_or(|held| held == nonce);
                if is_owner {
                    self.mapping = (seconds > 0).then(|| nonce.to_vec());
                }
                let head = [2, 0x81, 0, if is_owner { 0 } else { 2 }];
                let outside = self.outside.to_ipv6_mapped().octets();
                [&head[..], &seconds.to_be_bytes(), &[0; 16], &asked[24..44], &outside].concat()
            }
            ("NAT-PMP", [0, 0]) => [[0, 128, 0, 0], [0; 4], self.outside.octets()].concat(),
            ("NAT-PMP", [0, 2, ..]) => {
                let seconds = lifetime(&asked[8..12]);
                self.mapping = (seconds > 0).then(Vec::new);
                [&[0, 130, 0, 0, 0, 0, 0, 0], &asked[4..8], &seconds.to_be_bytes()].concat()
            }
            _ => return None,
        })
    }

    /// Answers by UPnP, with permanent mappings only.
    fn soap(&mut self, asked: &str) -> String {
        let fault = |code: u16| {
            format!("<errorCode>{code}</errorCode><errorDescription>no</errorDescription>")
        };
        let (path, content) = if self.speaks != "UPnP" {
            ("Fault/detail/UPnPError", fault(606))
        } else if asked.contains("GetExternalIPAddress") {
            ("GetExternalIPAddressResponse/NewExternalIPAddress", self.outside.to_string())
        } else if asked.contains("DeletePortMapping") {
            self.mapping = None;
            ("DeletePortMappingResponse", String::new())
        } else if asked.contains("<NewLeaseDuration>0<") {
            self.mapping = Some(Vec::new());
            ("AddPortMappingResponse", String::new())
        } else {
            ("Fault/detail/UPnPError", fault(725))
        };
        xml(&format!("Envelope/Body/{path}"), content)
    }
}

fn xml(path: &str, content: String) -> String {
    path.rsplit('/').fold(content, |inner, name| format!("<{name}>{inner}</{name}>"))
}

fn action(name: &str, argument: &str) -> String {
    let argument = format!("<name>{argument}</name><direction>in</direction>");
    xml("action", xml("name", name.into()) + &xml("argumentList/argument", argument))
}

struct Router {
    model: Arc<Mutex<Model>>,
    route: Route,
    search_at: SocketAddr,
}

impl Router {
    async fn speaking(speaks: &'static str) -> Self {
        let [a, b, c, _] = getrandom::u32().unwrap().to_be_bytes();
        let (ip, outside) = (Ipv4Addr::new(127, a % 200 + 1, b, c), [203, 0, 113, 1].into());
        let model = Model { speaks, outside, seconds: 120, mapping: None, requests: 0 };
        let model = Arc::new(Mutex::new(model));
        let (socket, shared) = (UdpSocket::bind((ip, 5351)).await.unwrap(), model.clone());
        tokio::spawn(async move {
            let mut asked = [0; 1100];
            while let Ok((length, from)) = socket.recv_from(&mut asked).await {
                let Some(answer) = shared.lock().unwrap().datagram(&asked[..length]) else {
                    continue;
                };
                socket.send_to(&answer, from).await.unwrap();
            }
        });
        let (http, shared) = (TcpListener::bind((ip, 0)).await.unwrap(), model.clone());
        let found = format!("HTTP/1.1 200 OK\r\nLOCATION: http://{}/", http.local_addr().unwrap());
        let actions = action("AddPortMapping", "NewLeaseDuration")
            + &action("DeletePortMapping", "NewExternalPort");
        let control = move |asked: String| std::future::ready(shared.lock().unwrap().soap(&asked));
        let routes = axum::Router::new()
            .route("/", get(DEVICE))
            .route("/actions", get(xml("scpd/actionList", actions)))
            .route("/control", post(control));
        tokio::spawn(async { axum::serve(http, routes).await });
        let search = UdpSocket::bind((ip, 0)).await.unwrap();
        let search_at = search.local_addr().unwrap();
        tokio::spawn(async move {
            while let Ok((_, from)) = search.recv_from(&mut [0; 1100]).await {
                // As late as the search allows.
                sleep(Duration::from_secs(if speaks == "UPnP" { 3 } else { 0 })).await;
                search.send_to(found.as_bytes(), from).await.unwrap();
            }
        });
        Self { model, route: (ip, (ip, 7000).into()), search_at }
    }

    fn model(&self) -> MutexGuard<'_, Model> {
        self.model.lock().unwrap()
    }

    fn keeper(&self, secret: &str) -> Keeper {
        let mut routers = Routers::new(secret.as_bytes());
        routers.search_at = self.search_at;
        Keeper::new(routers, watch::channel(PortMapping::Searching).0)
    }

    /// Returns the state at `second`, and whether a datagram was sent for it.
    async fn at(&self, second: u64, keeper: &mut Keeper) -> (PortMapping, bool) {
        let before = self.model().requests;
        keeper.step(Some(self.route), second * 1000).await;
        (keeper.state.borrow().clone(), self.model().requests > before)
    }
}

fn mapped(protocol: &str) -> PortMapping {
    PortMapping::Mapped { address: ([203, 0, 113, 1], 7000).into(), protocol: protocol.into() }
}

#[tokio::test]
async fn a_mapping_outlasts_a_lost_route_and_a_kill_and_a_refusal_names_each_protocol() {
    let router = Router::speaking("PCP").await;
    let mut keeper = router.keeper("alice");
    assert_eq!(router.at(0, &mut keeper).await, (mapped("PCP"), true));
    keeper.step(None, 2000).await;
    assert!(matches!(*keeper.state.borrow(), PortMapping::Failed { .. }));
    assert_eq!(router.at(7, &mut keeper).await, (mapped("PCP"), true));
    assert_eq!(router.at(8, &mut router.keeper("alice")).await, (mapped("PCP"), true));
    let refused = format!("{:?}", router.at(9, &mut router.keeper("bob")).await);
    assert!(refused.contains("Not authorized; NAT-PMP: ") && refused.contains("UPnP"), "{refused}");
}

#[tokio::test]
async fn a_private_outside_address_is_no_way_in() {
    let router = Router::speaking("PCP").await;
    for outside in [[100, 64, 0, 9], [192, 168, 0, 2], [10, 0, 0, 2], [192, 0, 0, 2]] {
        router.model().outside = outside.into();
        let (state, _) = router.at(0, &mut router.keeper("alice")).await;
        let PortMapping::Failed { private_address, .. } = state else { panic!("{state:?}") };
        assert_eq!((private_address, &router.model().mapping), (Some(outside.into()), &None));
    }
}

#[tokio::test]
async fn renewals_follow_the_granted_lifetime_and_an_unanswered_one_withdraws_nothing() {
    let router = Router::speaking("PCP").await;
    let mut keeper = router.keeper("alice");
    router.model().seconds = 40;
    for (second, speaks, is_asked) in [
        (0, "PCP", true),
        (19, "PCP", false),
        (20, "nothing", true),
        (29, "PCP", false),
        (30, "PCP", true),
        (49, "PCP", false),
    ] {
        router.model().speaks = speaks;
        assert_eq!(router.at(second, &mut keeper).await, (mapped("PCP"), is_asked), "{second}");
    }
    // At the end of the lifetime, the address is withdrawn before the router has answered.
    router.model().speaks = "nothing";
    timeout(Duration::ZERO, router.at(70, &mut keeper)).await.unwrap_err();
    assert_eq!(*keeper.state.borrow(), PortMapping::Searching);
}

#[tokio::test]
async fn routers_that_ignore_pcp_answer_late_or_map_only_permanently_are_used() {
    let maps = async |protocol| {
        let router = Router::speaking(protocol).await;
        let mut keeper = router.keeper("alice");
        for second in [0, 60] {
            router.model().mapping = None;
            assert_eq!(router.at(second, &mut keeper).await.0, mapped(protocol));
            assert!(router.model().mapping.is_some());
        }
        keeper.release().await;
        assert_eq!(router.model().mapping, None);
    };
    tokio::join!(maps("NAT-PMP"), maps("UPnP"));
}
