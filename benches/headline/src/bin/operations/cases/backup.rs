//! The operator's `backup` of a running node, plain and encrypted. All four sides end with a sync.

use std::fs::File;
use std::io::{self, BufReader};
use std::iter;
use std::path::Path;

use age::Recipient;
use anyhow::Result;
use raft_core_headline::output;

use crate::bench::{Bench, seconds};
use crate::figure::Figure;
use crate::orders::{self, BACKUP_API};
use crate::server::Server;

pub(super) fn measure(bench: &Bench) -> Result<Vec<Figure>> {
    let server = Server::imported(bench)?;
    let running = server.start("")?;
    let recipient = age::pq::Identity::generate().to_public();
    let backup = |flags: &str, file: &Path| {
        let mut command = server.command(&format!("backup {flags}"))?;
        seconds(|| output(command.arg(file)))
    };

    let input = orders::size(bench)?;
    let mut plain = Figure::new("`backup`, s", &input, BACKUP_API);
    let mut encrypted = Figure::new("encrypted `backup`, s", &input, "age on the plain one");
    for _ in bench.rounds() {
        let scratch = bench.scratch()?;
        let path = |name: &str| scratch.path().join(name);

        // The plain one comes first, because it would be refused beside an encrypted one.
        plain.add(backup("", &path("plain.backup"))?, orders::copy_seconds(bench)?);
        let ours = backup(&format!("--backup-recipients {recipient}"), &path("ours.backup.age"))?;
        let baseline = seconds(|| encrypt(&path("plain.backup"), &path("plain.age"), &recipient))?;
        encrypted.add(ours, baseline);
    }

    running.stop()?;
    Ok(vec![plain, encrypted])
}

fn encrypt(from: &Path, to: &Path, recipient: &dyn Recipient) -> Result<()> {
    let encryptor = age::Encryptor::with_recipients(iter::once(recipient))?;
    let mut encrypted = encryptor.wrap_output(File::create(to)?)?;
    io::copy(&mut BufReader::with_capacity(1 << 20, File::open(from)?), &mut encrypted)?;
    Ok(encrypted.finish()?.sync_all()?)
}
