//! `certs`: changes the certificate files, and says where they have to go.

use crate::certs::Files;
use crate::certs::rotation::RotationStep;
use crate::cli::output::line;

const MOUNTS: &str = "A container that mounts single files sees the new ones after a restart.";

/// Says who needs each of the files of `certs init`.
pub fn print_recipients(files: &Files) {
    let noun = files.program.noun;
    line(&format!("{}  for {noun}s and clients", files.ca.display()));
    line(&format!("{}  the CA's private key: keep it off the {noun}s", files.ca_key.display()));
    line(&format!("{}  for {noun}s", files.cert.display()));
    line(&format!("{}  for {noun}s, and nobody else", files.key.display()));
}

pub fn renew(files: &Files, hosts: &[String]) -> anyhow::Result<()> {
    files.renew(hosts)?;
    for file in [&files.cert, &files.key] {
        line(&format!("{}  for {}s, new", file.display(), files.program.noun));
    }
    line(MOUNTS);
    Ok(())
}

/// Issues the certificate of a remote client.
pub fn client(files: &Files, name: &str) -> anyhow::Result<()> {
    let [cert, key] = files.issue_client(name)?;
    line(&format!("{}  for {name}, with {}", cert.display(), files.ca.display()));
    line(&format!("{}  for {name}, and nobody else", key.display()));
    Ok(())
}

/// Takes the next step of a rotation. `for_clients` tells how clients get a changed `ca.pem`.
pub fn rotate(files: &Files, for_clients: &str) -> anyhow::Result<()> {
    let noun = files.program.noun;
    let [ca, cert, key] = [&files.ca, &files.cert, &files.key].map(|path| path.display());
    line(&match files.rotate()? {
        RotationStep::Announced => format!(
            "Step 1 of 3: copy {ca} to all {noun}s, which reload it within seconds. {for_clients} \
             Run this again once every {noun} has loaded it, and the clients have it too."
        ),
        RotationStep::Switched => format!(
            "Step 2 of 3: every {noun} must have loaded step 1 ({ca}) before you go on, or it will \
             refuse the others. This command cannot check that. Then copy {cert} and {key} to all \
             {noun}s, and run this again, which leaves only the new CA in {ca}."
        ),
        RotationStep::Completed => format!(
            "Step 3 of 3: every {noun} must have loaded step 2 ({cert} and {key}) before you go \
             on, or the others will refuse it. Then copy {ca} to all {noun}s. {for_clients} The \
             old CA is gone, and another call would begin the next rotation."
        ),
    });
    line(MOUNTS);
    Ok(())
}
