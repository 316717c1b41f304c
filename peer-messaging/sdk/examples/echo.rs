//! A bot that answers each text with the same text, once, however often it is killed.
#![allow(clippy::print_stderr, reason = "it reports to its operator")]

use telegraph_sdk::{Client, ClientError, MessageKind, Options, Password, Reply, Trust};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let [_, name, manager, fingerprint, profile, password] = &*Vec::from_iter(std::env::args())
    else {
        return Err("usage: echo NAME MANAGER FINGERPRINT PROFILE PASSWORD_FILE".into());
    };
    let (managers, trust) = (vec![manager.clone()], Some(Trust::parse_fingerprint(fingerprint)?));
    let options = Options { managers, trust, accept_all: true, ..Options::new(profile) };
    let (client, password) = (Client::open(options)?, Password::from_file(password.as_ref())?);
    match client.unlock(&password).await {
        Err(ClientError::NoAccount | ClientError::Unconfirmed(_)) => {
            let enrolled = client.register(&name.parse()?, &password).await?;
            eprintln!("recovery code: {}", *enrolled.recovery_code);
        }
        unlocked => unlocked?,
    }
    if !client.whoami_confirmed().await?.logged_in {
        client.login(None, &password).await?;
    }
    client.go_online("0.0.0.0:0".parse()?, None).await?;
    let mut inbox = client.inbox().await?;
    while let Some(message) = inbox.next().await? {
        if message.kind == MessageKind::Text
            && let Reply::Refused(why) = client.reply_once(&message, &message.text).await?
        {
            eprintln!("no reply to {} before the next start: {why}", message.with);
        } else {
            client.mark_shown([message.number]).await?;
        }
    }
    Ok(())
}
