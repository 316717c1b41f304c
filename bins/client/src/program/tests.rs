//! Replays `tests/ten_days.txt`: the commands of two people go through the parser, the socket and
//! the output of `telegraph`, with a real manager. Only the clock is the test's.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use peer_messaging::Clock;
use telegraph_interface::commands::Response;
use telegraph_interface::commands::history::{Messages, Shown};
use telegraph_interface::socket::control::ControlServer;
use telegraph_interface::text::time::in_utc;
use telegraph_sdk::client::Client;
use telegraph_sdk::password::Password;
use telegraph_sdk::trust::Trust;
use telegraph_service::testing::Cluster;

use super::*;

const TIMEOUT: Duration = Duration::from_secs(300);
const DAY_MS: u64 = 86_400_000;

struct Story {
    /// Options of both people, with the folder of their profiles.
    options: Options,
    running: BTreeMap<String, (Client, ControlServer)>,
    dates: Vec<String>,
}

impl Story {
    /// Performs a line of the story. `expected` are the indented lines below it.
    async fn step(&mut self, line: &str, expected: &[&str]) {
        match line.split_once(' ').unwrap() {
            ("Day", _) => {
                let clock = &self.options.clock;
                clock
                    .advance(Duration::from_millis(DAY_MS - clock.unix_ms() % DAY_MS + DAY_MS / 2));
                self.dates.push(in_utc(clock.unix_ms())[..10].to_owned());
            }
            (name, how @ ("stops" | "crashes")) => {
                let (client, control) = self.running.remove(name).unwrap();
                control.shutdown().await;
                if how == "stops" {
                    client.go_offline().await.unwrap()
                } else {
                    client.halt().await
                }
            }
            (name, how) if how.starts_with("starts") => Box::pin(self.start(name, how)).await,
            (prompt, command) => {
                let ((name, mark), end) =
                    (prompt.split_at(prompt.len() - 1), Instant::now() + TIMEOUT);
                while let output = self.command(name, command).await
                    && !fits(&output, expected)
                {
                    assert!(mark == "?" && Instant::now() < end, "{line}\n{output}");
                    tokio::time::sleep(Duration::from_millis(20)).await;
                }
            }
        }
    }

    async fn start(&mut self, name: &str, how: &str) {
        let (profile, password) =
            (self.options.profile.join(name), Password::new("ten days").unwrap());
        let (hidden, read_receipts) = (how.contains("hidden"), !how.contains("without receipts"));
        let client = Client::open(Options {
            profile: profile.clone(),
            hidden,
            read_receipts,
            ..self.options.clone()
        })
        .unwrap();
        if !Profile::has_account(&profile) {
            client.register(&name.parse().unwrap(), &password).await.unwrap();
            client.login(None, &password).await.unwrap();
        }
        client.unlock(&password).await.unwrap();
        client.go_online(([127, 0, 0, 1], 0).into(), None).await.unwrap();
        let control = ControlServer::bind(client.clone(), &profile).unwrap();
        self.running.insert(name.to_owned(), (client, control));
    }

    async fn command(&self, name: &str, line: &str) -> String {
        let dated =
            |line: String, (date, day): (&String, u8)| line.replace(&format!("DAY{day}"), date);
        let line =
            self.dates.iter().zip(1..).fold(format!("telegraph --timeout 300 {line}"), dated);
        let Arguments { global, command } =
            Arguments::of_words(telegraph_interface::commands::typed_line::words(&line)).unwrap();
        let marks = matches!(&command, Command::Read(read) if !read.peek);
        let profile = self.options.profile.join(name);
        let ask = async |request| control::send_request(&profile, &request).await.unwrap().0;
        let response = match ask(request(&global, command).unwrap()).await {
            Ok(response) => response,
            Err(error) => return format!("{error}\nexit {}", error.exit_code),
        };
        if let Response::Messages(Messages { messages, .. }) = &response
            && marks
        {
            let numbers = messages.iter().map(|it| it.number).collect();
            ask(Shown { numbers }.into()).await.unwrap();
        }
        format!("{}\nexit {}", response.text(), response.exit_code())
    }
}

fn fits(output: &str, expected: &[&str]) -> bool {
    let output = output.split_whitespace().collect::<Vec<_>>().join(" ");
    let mut rest = output.as_str();
    let is_success = output.ends_with("exit 0") || expected.iter().any(|it| it.starts_with("exit"));
    is_success
        && expected.iter().all(|part| match part.strip_prefix("! ") {
            Some(absent) => !output.contains(absent),
            None => rest.split_once(part).map(|(_, after)| rest = after).is_some(),
        })
}

/// Returns all names and bytes below `path`, in lower case.
fn everything(path: &Path) -> String {
    let inside =
        std::fs::read_dir(path).into_iter().flatten().map(|it| everything(&it.unwrap().path()));
    let bytes = std::fs::read(path).unwrap_or_default();
    let own = format!("{:?}{}", path.file_name(), String::from_utf8_lossy(&bytes));
    inside.chain([own.to_ascii_lowercase()]).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn ten_days_of_two_people_go_as_written_and_leave_nothing_readable() {
    let cluster = Cluster::start(1).await.unwrap();
    let options = Options {
        managers: cluster.addresses(),
        trust: Some(Trust::Authority(cluster.ca_pem().to_vec())),
        timeout: TIMEOUT,
        max_retry: Duration::from_secs(1),
        clock: Clock::default(),
        ..Options::new(cluster.directory())
    };
    let mut story = Story { options, running: BTreeMap::new(), dates: Vec::new() };
    let lines = include_str!("../../tests/ten_days.txt").lines();
    let lines: Vec<&str> =
        lines.filter(|line| !line.is_empty() && !line.starts_with('#')).collect();
    for step in lines.chunk_by(|_, next| next.starts_with(' ')) {
        let expected: Vec<&str> = step[1..].iter().map(|line| line.trim()).collect();
        story.step(step[0], &expected).await;
    }
    assert_eq!(story.dates.len(), 10);

    // Texts, a draft, a nickname, a display name, and a word that was only searched for.
    let secrets = ["lighthouse", "sandwiches", "umbrella", "the captain", "quiroga", "zeppelin"];
    for (folder, present, contact) in [
        ("amalia", "amalia", Some("benito")),
        ("benito", "benito", Some("amalia")),
        ("manager-1", "amalia", None),
    ] {
        let files = everything(&cluster.directory().join(folder));
        assert!(
            files.matches(present).count() > usize::from(folder == present),
            "the search works"
        );
        for secret in secrets.into_iter().chain(contact) {
            assert!(!files.contains(secret), "{secret} is readable in {folder}");
        }
    }
}
