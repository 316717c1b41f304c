//! Settings, logs and accounts of one manager, and what is generated from the command line.

use std::io::{BufRead as _, BufReader};
use std::os::unix::net::UnixDatagram;
use std::process::Stdio;

use serde_json::{Value, json};
use telegraph_service::testing::Child;

use super::{Development, STEP_TIMEOUT, output, program, text};

#[test]
fn config_print_names_each_value_and_its_source() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("manager.toml");
    let written =
        "lease = \"20s\"\nname = \"file\"\nbcrypt-cost = 5\ndiscovery-hosts = [\"a\", \"b\"]";
    std::fs::write(&file, written).unwrap();
    let mut command = program(&["config", "print", "--json", "--lease", "40s"]);
    command.env("TELEGRAPH_CONFIG", &file).env("TELEGRAPH_LEASE", "30s");
    let printed = command.env("TELEGRAPH_NAME", "variable").output().unwrap();
    let all: Value = serde_json::from_slice(&printed.stdout).unwrap();
    for (key, value, source) in [
        ("lease", json!("40s"), "flag"),
        ("name", json!("variable"), "environment"),
        ("bcrypt-cost", json!("5"), "file"),
        ("discovery-hosts", json!("a,b"), "file"),
        ("session-lifetime", json!("30d"), "default"),
        ("backup-dir", Value::Null, "default"),
    ] {
        assert_eq!(all[key], json!({ "value": value, "source": source }), "{key}");
    }
    assert_eq!(printed.status.code(), Some(2));
    assert!(text(&printed.stderr).contains("--bootstrap-expect is missing"), "{printed:?}");
}

#[test]
fn reference_man_pages_and_completions_know_the_settings() {
    let reference = text(&output(&["config", "reference"]).stdout);
    let is_current = reference == include_str!("../../../../../docs/server/settings.md");
    assert!(
        is_current,
        "write docs/server/settings.md anew with `telegraph-manager config reference`"
    );
    let directory = tempfile::tempdir().unwrap();
    assert!(output(&["man", directory.path().to_str().unwrap()]).status.success());
    let page = std::fs::read_to_string(directory.path().join("telegraph-manager-serve.1"));
    assert!(page.unwrap().contains(r"\-\-operations\-listen"));
    assert!(directory.path().join("telegraph-manager-account-disable.1").is_file());
    for shell in ["bash", "zsh", "fish"] {
        assert!(text(&output(&["completions", shell]).stdout).contains("operations-listen"));
    }
}

#[test]
fn the_log_level_changes_while_the_manager_runs_and_every_act_is_recorded() {
    let mut development = Development::start(&[]);
    let logs = BufReader::new(development.child.stderr.take().unwrap());
    let logs = std::thread::spawn(|| logs.lines().map_while(Result::ok).collect::<Vec<_>>());
    development.wait_until_ready();
    let data = development.data.clone();
    let run = |arguments: &[&str]| {
        let ended = program(arguments).arg("--data-dir").arg(&data).output().unwrap();
        (ended.status.code().unwrap(), text(&ended.stdout) + &text(&ended.stderr))
    };
    let finer = "warn,telegraph_manager=debug";
    assert_eq!(run(&["log-level", finer]), (0, format!("{finer}\n")));
    assert_eq!(run(&["log-level", "debgu"]).0, 1);
    assert_eq!(run(&["log-level"]), (0, format!("{finer}\n")));
    development.wait_until_ready();
    assert_eq!(run(&["account", "delete", "alice"]).0, 2, "it has to be confirmed");
    assert_eq!(run(&["account", "delete", "alice", "--yes"]).0, 1);
    let (_, code) = run(&["account", "invite"]);
    run(&["account", "invite", "--valid-for", "1h"]);
    assert_eq!(run(&["account", "revoke-invitation", code.trim()]).0, 0);
    let open: Value = serde_json::from_str(&run(&["account", "invitations", "--json"]).1).unwrap();
    assert_eq!(run(&["account", "revoke-invitation", open["id"].as_str().unwrap()]).0, 0);
    assert_eq!(run(&["account", "invitations"]).1.lines().count(), 1, "only the head is left");
    assert!(run(&["account", "list"]).1.starts_with("USERNAME"));
    assert!(run(&["compact"]).1.starts_with("compacted the account database"));
    run(&["transfer"]);
    let audit = std::fs::read_to_string(data.join("audit.log")).unwrap();
    let acts = audit.lines().step_by(2).map(|line| serde_json::from_str::<Value>(line).unwrap());
    let acts: Vec<_> = acts.map(|line| line["act"].as_str().unwrap().to_owned()).collect();
    let expected = "log-level, log-level, account delete, account invite, account invite, \
                    account revoke-invitation, account revoke-invitation, compact, transfer";
    assert_eq!(acts.join(", "), expected);

    assert_eq!(development.stop("TERM"), Some(0));
    let logs = logs.join().unwrap();
    let first = |part: &str| logs.iter().position(|line| line.contains(part)).unwrap();
    assert!(first("serving") < first("log-level") && first("log-level") < first("answered"));
}

#[test]
fn systemd_is_notified_when_the_manager_is_ready() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("notify");
    let systemd = UnixDatagram::bind(&path).unwrap();
    systemd.set_read_timeout(Some(STEP_TIMEOUT)).unwrap();
    let data = directory.path().join("data");
    let mut command = program(&["serve", "--dev", "--rest-listen", "127.0.0.1:0", "--data-dir"]);
    command.arg(&data).env("NOTIFY_SOCKET", &path).stdout(Stdio::null()).stderr(Stdio::null());
    let [manager, ca, fingerprint] = Default::default();
    let child = Child(command.spawn().unwrap());
    let mut development = Development { child, manager, ca, fingerprint, data };
    let wait_for = |state: &str| loop {
        let mut message = [0; 256];
        systemd.recv(&mut message).unwrap();
        if message.starts_with(state.as_bytes()) {
            break;
        }
    };
    wait_for("READY=1");
    let mut health = program(&["health", "--timeout", "5m", "--data-dir"]);
    assert!(health.arg(&development.data).output().unwrap().status.success());
    assert_eq!(development.stop("TERM"), Some(0));
    wait_for("STOPPING=1");
}

#[cfg(feature = "otlp")]
mod otlp {
    use std::sync::mpsc::{Sender, channel};

    use opentelemetry_proto::tonic::collector::metrics::v1 as metrics;
    use opentelemetry_proto::tonic::collector::trace::v1 as trace;
    use tonic::transport::server::{Server, TcpIncoming};
    use tonic::{Request, Response, Status};

    use super::*;

    /// Collector that passes on what it receives, as text.
    struct Collector(Sender<String>);

    macro_rules! collects {
        ($service:path, $request:ty, $response:ty) => {
            #[tonic::async_trait]
            impl $service for Collector {
                async fn export(
                    &self,
                    it: Request<$request>,
                ) -> Result<Response<$response>, Status> {
                    let _ = self.0.send(format!("{:?}", it.get_ref()));
                    Ok(Response::new(Default::default()))
                }
            }
        };
    }
    collects!(
        metrics::metrics_service_server::MetricsService,
        metrics::ExportMetricsServiceRequest,
        metrics::ExportMetricsServiceResponse
    );
    collects!(
        trace::trace_service_server::TraceService,
        trace::ExportTraceServiceRequest,
        trace::ExportTraceServiceResponse
    );

    #[test]
    fn status_reports_a_collector_that_does_not_answer() {
        let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let endpoint = format!("http://{}", silent.local_addr().unwrap());
        let development = Development::start(&["--otlp-endpoint", &endpoint]);
        telegraph_test_support::eventually("the report", || {
            let status = program(&["status", "--data-dir"]).arg(&development.data).output();
            text(&status.unwrap().stdout).contains("failed to export metrics").then_some(())
        });
        development.wait_until_ready();
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_collector_receives_metrics_and_the_spans_of_requests() {
        let incoming = TcpIncoming::bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let endpoint = format!("http://{}", incoming.local_addr().unwrap());
        let (sender, received) = channel();
        let server = Server::builder()
            .add_service(trace::trace_service_server::TraceServiceServer::new(Collector(
                sender.clone(),
            )))
            .add_service(metrics::metrics_service_server::MetricsServiceServer::new(Collector(
                sender,
            )));
        tokio::spawn(server.serve_with_incoming(incoming));
        let development = Development::start(&["--otlp-endpoint", &endpoint]);
        development.wait_until_ready();
        let mut missing = vec!["name: \"raft_wal_sync_seconds\"", "name: \"request\""];
        while !missing.is_empty() {
            let export = received.recv_timeout(STEP_TIMEOUT).unwrap();
            assert!(export.contains("service.instance.id"), "{export}");
            missing.retain(|part| !export.contains(part));
        }
    }
}
