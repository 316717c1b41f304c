//! Real proxies in front of the remote web UI.

use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::process::Command;

use telegraph_service::testing::{Process, text};
use telegraph_system_tests::remote::Host;
use telegraph_system_tests::site::Site;
use telegraph_test_support::comes_true;

fn launch(host: &Host, port: u16, command: &[&str]) -> Process {
    let mut proxy = Process::unattended("env", command, host.site.system.log("proxy"));
    proxy.start();
    assert!(comes_true(|| {
        proxy.assert_running();
        TcpStream::connect((Ipv4Addr::LOCALHOST, port)).is_ok()
    }));
    proxy
}

/// Makes `tls.pem` and `tls.key`, and returns their folder.
fn certificate(site: &Site) -> &str {
    let request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
        -addext basicConstraints=CA:FALSE \
        -subj /CN=localhost -addext subjectAltName=DNS:localhost -keyout tls.key -out tls.pem";
    let made = Command::new("openssl").args(request.split(' ')).current_dir(&site.root).output();
    assert!(made.unwrap().status.success());
    text(site.root.path())
}

pub(crate) fn caddy(host: &Host, port: u16) -> Process {
    caddy_for(host, &[(port, host.address)])
}

/// Starts Caddy with ports and the addresses behind them. It writes each request to its log.
pub(crate) fn caddy_for(host: &Host, routes: &[(u16, SocketAddr)]) -> Process {
    let root = certificate(host.site);
    let mut settings = "{\n admin off\n auto_https off\n}\n".to_owned();
    for (port, address) in routes {
        settings += &format!(
            "https://localhost:{port} {{\n bind 127.0.0.1\n log
            tls {root}/tls.pem {root}/tls.key\n reverse_proxy {address}\n}}\n"
        );
    }
    let (port, _) = routes[0];
    let file = host.site.file("Caddyfile", settings.as_bytes());
    launch(
        host,
        port,
        &[&format!("HOME={root}"), "caddy", "run", "--adapter=caddyfile", "--config", text(&file)],
    )
}

/// Starts nginx with the settings of the manual, but with another limit for a body.
pub(crate) fn nginx(host: &Host, port: u16, limit: &str) -> Process {
    let (root, manual) =
        (certificate(host.site), include_str!("../../../../docs/messenger/remote-web-ui.md"));
    let location = manual.split("```").find_map(|it| it.strip_prefix("nginx")).unwrap();
    let location =
        location.replace("127.0.0.1:8200", &host.address.to_string()).replace("257m", limit);
    let folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
    let folders = folders.map(|it| format!("{it}_temp_path {root}/{it};")).concat();
    let settings = format!(
        "daemon off; master_process off; pid {root}/pid; error_log stderr; events {{}}
        http {{ access_log off; {folders} server {{ listen 127.0.0.1:{port} ssl;
        ssl_certificate tls.pem; ssl_certificate_key tls.key; {location} }} }}"
    );
    launch(host, port, &["nginx", "-c", text(&host.site.file("nginx.conf", settings.as_bytes()))])
}
