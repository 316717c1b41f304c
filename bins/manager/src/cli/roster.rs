//! `roster` and `upgrade`: the signed list of the managers' keys, and the beginning of the key log.

use std::io::{self, IsTerminal as _, Read as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use clap::{Args, Subcommand, ValueEnum};
use raft_core_base::disk::text;
use raft_core_ops::internal::cli::duration;
use raft_core_ops::internal::commands::certs::Directory;
use raft_core_ops::internal::commands::target::Target;
use serde_json::json;
use telegraph_proto::roster::{Roster, fingerprints};
use telegraph_service::internal::operator::roster;
use telegraph_service::internal::operator::roster::draft::{Draft, describe};
use telegraph_service::internal::operator::roster::signer::{self, Choices, Signer};

use crate::cli::certs::files_in;
use crate::print;

/// Pause of `--every` after a failure, and its shortest one.
const RETRY: Duration = Duration::from_secs(2);

/// Limit of the standard input, far above the largest roster.
const MAX_INPUT_BYTES: usize = 1 << 20;

#[derive(Debug, Subcommand)]
pub(crate) enum UpgradeCommand {
    /// Wait until the key log has all accounts. The leader adds those of older releases by itself.
    Finish {
        #[command(flatten)]
        socket: Target,
        /// Maximum time to wait. Once begun, the managers go on by themselves.
        #[arg(long, value_name = "TIME", default_value = "30m", value_parser = duration)]
        timeout: Duration,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum RosterCommand {
    /// Draft, sign and set a roster of the present voters, and print their keys.
    Renew(RenewArgs),
    /// Print the roster in force.
    Show(ManagerArgs),
    /// Print the voters' keys as one manager knows them, for `roster sign`.
    Draft(ManagerArgs),
    /// Sign a draft where the CA's key is, and print the roster for `roster set`.
    Sign {
        /// Drafts, each from another manager; `-` is the standard input.
        #[arg(value_name = "FILE", default_value = "-")]
        drafts: Vec<PathBuf>,
        #[command(flatten)]
        signing: SigningArgs,
    },
    /// Give all managers a signed roster. None of them restarts.
    Set {
        /// Output of `roster sign`; `-` is the standard input.
        #[arg(default_value = "-")]
        file: PathBuf,
        /// Take the roster even if it is dated in the future.
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        manager: ManagerArgs,
    },
}

#[derive(Debug, Args)]
pub(crate) struct ManagerArgs {
    #[command(flatten)]
    socket: Target,
    /// Maximum time to wait for each answer.
    #[arg(long, value_name = "TIME", default_value = "1m", value_parser = duration)]
    timeout: Duration,
}

#[derive(Debug, Args)]
pub(crate) struct RenewArgs {
    #[command(flatten)]
    manager: ManagerArgs,
    #[command(flatten)]
    signing: SigningArgs,
    /// Data directories of other voters, which must agree. Each vouches for its own key.
    #[arg(long, value_name = "DIR", num_args = 1..)]
    compare: Vec<PathBuf>,
    /// Keep trying for this time, while managers start and form their cluster.
    #[arg(long, value_name = "TIME", value_parser = duration)]
    wait: Option<Duration>,
    /// Keep running, and repeat at this interval; sooner after a failure.
    #[arg(long, value_name = "TIME", requires = "unattended", value_parser = duration)]
    every: Option<Duration>,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct SigningArgs {
    #[command(flatten)]
    files: Directory,
    /// Whether clients refuse a first contact that too few managers confirm, instead of warning
    /// [default: as in the last roster]
    #[arg(long, value_name = "STATE")]
    strict: Option<Switch>,
    /// Also write a copy of ca.pem with the roster, to be given to clients.
    #[arg(long, value_name = "FILE")]
    clients_ca: Option<PathBuf>,
    /// Sign although few keys of the last roster stay, as after a restore. Compare them first.
    #[arg(long)]
    force: bool,
    /// For scripts: sign other keys only with a draft from each voter, and keep a roster that is
    /// still right. An unfinished upgrade is no failure.
    #[arg(long, conflicts_with = "force")]
    unattended: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, ValueEnum)]
enum Switch {
    On,
    Off,
}

impl SigningArgs {
    fn signer(self) -> Result<Signer> {
        let mut choices = Choices::default();
        choices.is_strict = self.strict.map(|it| it == Switch::On);
        (choices.is_forced, choices.is_unattended) = (self.force, self.unattended);
        choices.clients_ca = self.clients_ca;
        Signer::open(&files_in(&self.files), choices)
    }
}

pub(crate) async fn upgrade(command: UpgradeCommand) -> Result<ExitCode> {
    let UpgradeCommand::Finish { socket, timeout, .. } = command;
    roster::finish_upgrade(&socket.data_dir(), timeout).await?;
    let done = "the upgrade is finished. Next, if there is no roster yet: `roster renew`";
    print::result(socket.json, &json!({ "finished": true }), done);
    Ok(ExitCode::SUCCESS)
}

pub(crate) async fn run(command: RosterCommand) -> Result<ExitCode> {
    match command {
        RosterCommand::Renew(args) => renew(args).await?,
        RosterCommand::Show(ManagerArgs { socket, timeout }) => {
            show(&roster::current(&socket.data_dir(), timeout).await?, socket.json);
        }
        RosterCommand::Draft(ManagerArgs { socket, timeout }) => {
            let draft = roster::draft(&socket.data_dir(), timeout).await?.to_string();
            print::result(socket.json, &json!({ "draft": draft }), &draft);
        }
        RosterCommand::Sign { drafts, signing } => {
            let signer = signing.signer()?;
            let drafts = drafts.iter().map(|path| input(path, str::parse::<Draft>));
            let roster = signer.sign(&drafts.collect::<Result<Vec<_>>>()?)?;
            signer.write_for_clients(&roster)?;
            print::warning(&format!("this is signed\n{}", describe(roster.body())));
            print::line(roster.to_pem().trim_end());
        }
        RosterCommand::Set { file, force, manager: ManagerArgs { socket, timeout } } => {
            let roster = input(&file, |pem| signer::parse(pem.as_bytes()))?;
            if !force {
                roster::check_date(&socket.data_dir(), &roster, timeout).await?;
            }
            roster::set(&socket.data_dir(), &roster, timeout).await?;
            let version = roster.body().version;
            let done = format!("the roster of version {version} is in force");
            print::result(socket.json, &json!({ "version": version }), &done);
        }
    }
    Ok(ExitCode::SUCCESS)
}

async fn renew(args: RenewArgs) -> Result<()> {
    let ManagerArgs { socket, timeout } = args.manager;
    let data_dirs = [vec![socket.data_dir()], args.compare].concat();
    let wait = args.wait.unwrap_or_default();
    // The authority is read each time, because a rotation replaces it.
    let once =
        async || roster::renew(&data_dirs, &args.signing.clone().signer()?, timeout, wait).await;
    if let Some(interval) = args.every {
        let mut last = None;
        loop {
            let outcome = once().await.map_err(|error| format!("{error:#}"));
            match &outcome {
                _ if last.as_ref() == Some(&outcome) => {}
                Ok(roster) => show(roster, socket.json),
                Err(why) => print::warning(why),
            }
            tokio::time::sleep(if outcome.is_ok() { interval.max(RETRY) } else { RETRY }).await;
            last = Some(outcome);
        }
    }
    show(&once().await?, socket.json);
    Ok(())
}

fn input<T>(path: &Path, parse: impl Fn(&str) -> Result<T>) -> Result<T> {
    if path != Path::new("-") {
        let at = || path.display().to_string();
        return parse(&text::read(path).with_context(at)?).with_context(at);
    }
    ensure!(
        !io::stdin().is_terminal(),
        "no draft or roster was given: name a file, or pipe it into this command"
    );
    let mut bytes = Vec::new();
    io::stdin().take(MAX_INPUT_BYTES as u64).read_to_end(&mut bytes)?;
    ensure!(
        bytes.len() < MAX_INPUT_BYTES,
        "the standard input is too long for a draft or a roster: check what is piped in"
    );
    parse(&text::decode(&bytes).context("standard input")?).context("standard input")
}

fn show(roster: &Roster, as_json: bool) {
    let (body, authorities) = (roster.body(), fingerprints(&roster.body().authorities));
    let managers = body.managers.iter();
    let managers =
        managers.map(|it| json!({ "name": it.name, "key": hex::encode(&it.public_key) }));
    let json = json!({
        "cluster_id": hex::encode(&body.cluster_id),
        "instance_id": hex::encode(&body.instance_id),
        "version": body.version,
        "strict": body.is_strict,
        "managers": Vec::from_iter(managers),
        "authorities": authorities,
        "signer": roster.signer(),
    });
    let mut text = describe(body);
    text.extend(authorities.iter().map(|it| format!("\nauthority {it}")));
    print::result(as_json, &json, &text);
}
