//! Keys derived from a password, also for accounts that are older than [`Password::prepared`].

use peer_messaging::{Derived, derive};
use telegraph_proto::account::Username;
use zeroize::Zeroizing;

use crate::account::password::Password;
use crate::error::ClientError;
use crate::profile::vault::Vault;

/// Returns the keys of a password that open `vault`.
pub(crate) async fn keys_for_vault(
    vault: Option<&Vault>,
    password: &Password,
    username: &Username,
) -> Result<Derived, ClientError> {
    let prepared = derive_keys(password, username).await?;
    if let Some(vault) = vault
        && vault.open_by_password(&prepared.store_key).is_err()
    {
        for form in password.earlier_forms() {
            let earlier = derive_from(&form, username).await?;
            if vault.open_by_password(&earlier.store_key).is_ok() {
                return Ok(earlier);
            }
        }
    }
    Ok(prepared)
}

/// Returns the three keys of a password.
pub(crate) async fn derive_keys(
    password: &Password,
    username: &Username,
) -> Result<Derived, ClientError> {
    derive_from(password.prepared(), username).await
}

/// Derives the keys off the async threads, as this takes tens of milliseconds and 19 MiB.
pub(crate) async fn derive_from(text: &str, username: &Username) -> Result<Derived, ClientError> {
    let (text, username) = (Zeroizing::new(text.to_owned()), username.clone());
    let derived = tokio::task::spawn_blocking(move || derive(&text, &username)).await;
    derived.map_err(|_| ClientError::Stopped)
}

#[cfg(test)]
mod tests {
    use telegraph_proto::account::Username;
    use telegraph_service::testing::Cluster;

    use crate::account::password::Password;
    use crate::client::Client;
    use crate::error::ClientError;
    use crate::options::Options;

    fn open(cluster: &Cluster, profile: &str) -> Client {
        let options = Options {
            managers: cluster.addresses(),
            trust: Some(crate::trust::Trust::Authority(cluster.ca_pem().to_vec())),
            timeout: std::time::Duration::from_secs(300),
            ..Options::new(cluster.directory().join(profile))
        };
        Client::open(options).unwrap()
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn an_account_made_with_a_byte_order_mark_opens_with_its_file_and_then_without_it() {
        let cluster = Cluster::start(1).await.unwrap();
        let client = |profile| open(&cluster, profile);
        let mark = Username::parse("mark").unwrap();
        let marked = Password::legacy("\u{feff}correct horse");
        client("home").register(&mark, &marked).await.unwrap();
        client("laptop").login(Some(&mark), &marked).await.unwrap();

        let file = cluster.directory().join("password");
        std::fs::write(&file, "\u{feff}correct horse\r\n").unwrap();
        let saved = Password::from_file(&file).unwrap();
        client("home").unlock(&saved).await.unwrap();
        client("home").login(None, &saved).await.unwrap();

        // The login has renewed the account. The laptop's vault is still sealed with the mark.
        for profile in ["home", "laptop"] {
            client(profile).unlock(&saved).await.unwrap();
            client(profile).login(None, &saved).await.unwrap();
            client(profile).unlock(&saved).await.unwrap();
        }
        let typed = Password::new("correct horse").unwrap();
        client("home").unlock(&typed).await.unwrap();
        client("new").login(Some(&mark), &typed).await.unwrap();
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn an_account_of_old_opens_as_it_was_typed_and_after_a_login_from_every_keyboard() {
        let cluster = Cluster::start(1).await.unwrap();
        let client = |profile| open(&cluster, profile);
        let nina = Username::parse("nina").unwrap();
        let (decomposed, composed) = ("contrasen\u{303}a-larga", "contrase\u{f1}a-larga");
        let typed = Password::new(decomposed).unwrap();
        client("home").register(&nina, &Password::legacy(decomposed)).await.unwrap();
        client("home").unlock(&typed).await.unwrap();
        let other = client("home").unlock(&Password::new(composed).unwrap()).await;
        assert!(matches!(other, Err(ClientError::WrongPassword)), "{other:?}");
        client("home").login(None, &typed).await.unwrap();
        for (keyboard, password) in [("one", decomposed), ("two", composed)] {
            let password = Password::new(password).unwrap();
            client("home").unlock(&password).await.unwrap();
            client(keyboard).login(Some(&nina), &password).await.unwrap();
        }
        // The managers and the profile now accept only the composed form.
        client("three").login(Some(&nina), &Password::legacy(composed)).await.unwrap();
        let old = client("four").login(Some(&nina), &Password::legacy(decomposed)).await;
        assert_eq!(old.unwrap_err().exit_code(), 6);
    }
}
