//! Speed of a file between two users, in turns with `scp` over loopback, and the delay that it
//! causes to their messages. `FILE_MIB` sets the size, and `ROUNDS` the number of turns.
//!
//! Our time runs from the plain file to the verified, synced copy, and includes the sender's own
//! sealed copy. `scp` neither hashes nor syncs. Without OpenSSH's server, it is left out.

use std::fs::{self, File};
use std::io::{self, Read};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use peer_messaging::file::FileAction;
use telegraph_benches::{Bound, Person, Summary, Town};
use telegraph_service::testing::{Child, free_port};
use tokio::time::sleep;

/// Folder in the build directory, which is on a real disk.
const DIRECTORY: &str = env!("CARGO_TARGET_TMPDIR");
const SSHD: &str = "/usr/sbin/sshd";
/// Pause between two messages: far shorter than people make it, for enough samples.
const CHAT_PAUSE: Duration = Duration::from_millis(20);

/// OpenSSH's server on loopback, which admits one temporary key.
struct Sshd {
    child: Child,
    port: u16,
    key: PathBuf,
}

#[tokio::main]
async fn main() -> Result<()> {
    let setting = |name, usual: u64| std::env::var(name).map_or(Ok(usual), |it| it.parse());
    let (mib, folder) = (setting("FILE_MIB", 1024)?, tempfile::tempdir_in(DIRECTORY)?);
    let (mut summary, source) =
        (Summary::new("files", Path::new(DIRECTORY)), folder.path().join("source"));
    io::copy(&mut File::open("/dev/urandom")?.take(mib << 20), &mut File::create(&source)?)?;
    let sshd = Path::new(SSHD).exists().then(|| Sshd::start(folder.path())).transpose()?;
    let town = Arc::new(Town::default());
    let alice = Box::pin(Person::online("alice", &town, folder.path())).await?;
    let bob = Box::pin(Person::online("bob", &town, folder.path())).await?;
    bob.messenger.accept("alice").await?;

    let [mut scp, mut ours, mut wire, mut shared, mut quiet, mut busy] = [const { Vec::new() }; 6];
    for _ in 0..setting("ROUNDS", 3)? {
        settle(&[&alice, &bob]).await?;
        scp.extend(sshd.as_ref().map(|sshd| sshd.copy(&source)).transpose()?);
        settle(&[]).await?;
        let (whole, accepted) = alice.transfer(&bob, &source).await?;
        ours.push(whole);
        wire.push(accepted);
        settle(&[&alice, &bob]).await?;
        let ((took, _), delays) =
            chat(&alice, &bob, Box::pin(alice.transfer(&bob, &source))).await?;
        shared.push(took);
        busy.extend(delays);
        quiet.extend(
            chat(&alice, &bob, async {
                sleep(took).await;
                Ok(())
            })
            .await?
            .1,
        );
    }
    let rows = [
        ("scp", &scp),
        ("a file", &ours),
        ("a file, from its acceptance", &wire),
        ("a file beside 50 messages a second", &shared),
    ];
    for (what, times) in rows.into_iter().filter(|it| !it.1.is_empty()) {
        summary.event(&format!("{mib} MiB: {what}"), mib, percentile(times, 50), None);
    }
    for (what, delays) in [("alone", &quiet), ("beside a file", &busy)] {
        for rank in [50, 99] {
            summary.event(
                &format!("p{rank} of {} messages {what}", delays.len()),
                1,
                percentile(delays, rank),
                None,
            );
        }
    }
    let ratio = |a, b, rank| percentile(a, rank).div_duration_f64(percentile(b, rank));
    if sshd.is_some() {
        summary.target(
            "speed of a file, of that of scp",
            ratio(&scp, &ours, 50),
            Bound::AtLeast(0.5),
        );
        summary.target("the same beside messages", ratio(&scp, &shared, 50), Bound::AtLeast(0.5));
    }
    summary.target(
        "p99 of a message beside a file, of that alone",
        ratio(&busy, &quiet, 99),
        Bound::AtMost(2.0),
    );
    Ok(summary.finish()?)
}

/// Sends messages as long as `work` takes. Returns its result, and the time of each to its receipt.
async fn chat<T>(
    from: &Person,
    to: &Person,
    work: impl Future<Output = Result<T>>,
) -> Result<(T, Vec<Duration>)> {
    let (mut delays, is_over) = (Vec::new(), std::cell::Cell::new(false));
    let talk = async {
        while !is_over.get() {
            let began = Instant::now();
            from.delivered(from.messenger.compose(&to.name, "how far is it?".into()).await?)
                .await?;
            delays.push(began.elapsed());
            sleep(CHAT_PAUSE).await;
        }
        Ok(())
    };
    let (result, ()) = tokio::try_join!(async { work.await.inspect(|_| is_over.set(true)) }, talk)?;
    Ok((result, delays))
}

/// Removes the files of the last turn, and lets the disk come to rest.
async fn settle(people: &[&Person]) -> Result<()> {
    for Person { messenger, .. } in people {
        for message in messenger.files(u64::MAX, 1).await? {
            messenger.act_on_file(message.number, FileAction::Remove).await?;
        }
    }
    for _ in 0..2 {
        sleep(Duration::from_secs(1)).await;
        rustix::fs::sync();
    }
    Ok(())
}

fn percentile(times: &[Duration], rank: usize) -> Duration {
    let mut sorted = times.to_vec();
    sorted.sort_unstable();
    sorted.get(sorted.len() * rank / 100).copied().unwrap_or_default()
}

impl Sshd {
    fn start(folder: &Path) -> Result<Self> {
        let (key, port) = (folder.join("key"), free_port());
        ensure!(
            Command::new("ssh-keygen")
                .args(["-q", "-t", "ed25519", "-N", "", "-f"])
                .arg(&key)
                .status()?
                .success()
        );
        // Only root needs this folder, and can create it.
        let _ = fs::create_dir_all("/run/sshd");
        let mut command = Command::new(SSHD);
        command.args([
            "-D",
            "-f",
            "/dev/null",
            "-oStrictModes=no",
            "-oPidFile=none",
            "-oAuthenticationMethods=publickey",
            "-oSubsystem=sftp internal-sftp",
        ]);
        command
            .arg(format!("-oListenAddress=127.0.0.1:{port}"))
            .arg(format!("-oAuthorizedKeysFile={}.pub", key.display()));
        let mut sshd = Self { child: Child(command.arg("-h").arg(&key).spawn()?), port, key };
        while TcpStream::connect(("127.0.0.1", port)).is_err() {
            ensure!(sshd.child.try_wait()?.is_none(), "sshd has ended");
            std::thread::sleep(CHAT_PAUSE);
        }
        Ok(sshd)
    }

    fn copy(&self, source: &Path) -> Result<Duration> {
        let (copy, began, mut scp) =
            (source.with_extension("copy"), Instant::now(), Command::new("scp"));
        scp.args([
            "-qB",
            "-oStrictHostKeyChecking=no",
            "-oUserKnownHostsFile=/dev/null",
            "-P",
            &self.port.to_string(),
            "-i",
        ]);
        ensure!(
            scp.arg(&self.key)
                .arg(source)
                .arg(format!("127.0.0.1:{}", copy.display()))
                .status()?
                .success()
        );
        let took = began.elapsed();
        Ok(fs::remove_file(copy).map(|()| took)?)
    }
}
