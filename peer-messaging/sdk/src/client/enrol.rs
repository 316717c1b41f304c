//! Registration, login, and the account's keys.

mod opening;
mod returning;

use std::sync::Arc;

use futures_util::future::BoxFuture;
use peer_messaging::{AccountKey, Derived, RecoveryCode};
use telegraph_proto::account::Username;
use telegraph_proto::rest::{Base64, LoginRequest, Secret};
use zeroize::Zeroizing;

use crate::account::password::Password;
use crate::account::{Account, AccountParts};
use crate::client::derived_keys::{derive_from, derive_keys, keys_for_vault};
use crate::client::presence::disconnect;
use crate::client::registration::registration;
use crate::client::{Client, State};
use crate::directory::managers::error::ManagerError;
use crate::log_target::LOG;

use crate::error::ClientError;
use crate::profile::PASSWORD_CHANGE;
use crate::profile::settings::parse_cluster_id;
use crate::profile::vault::{Key, Vault, VaultError};

/// Maximum length of a device's name in the managers' list, in bytes.
const MAX_DEVICE_NAME: usize = 64;

/// Result of a registration or a recovery, to be printed once.
#[derive(Debug)]
pub struct Enrolled {
    /// Code that opens the account's key if the password is forgotten. The managers do not have it.
    pub recovery_code: Zeroizing<String>,
    /// Whether a recovery has replaced the account's key.
    pub is_key_replaced: bool,
}

impl Client {
    /// Registers an account. If the reply is lost, another call with the same name and password
    /// finishes the same registration.
    ///
    /// Fails with [`ClientError::ProfileTaken`] if the profile has an account, with
    /// [`ManagerError::NameTaken`] if the name is taken, and with the errors of requests to
    /// managers.
    pub async fn register(
        &self,
        username: &Username,
        password: &Password,
    ) -> Result<Enrolled, ClientError> {
        self.register_invited(username, password, None).await
    }

    /// Works like [`Client::register`], with a code from the managers' operator if there is one.
    pub async fn register_invited(
        &self,
        username: &Username,
        password: &Password,
        invitation: Option<Secret>,
    ) -> Result<Enrolled, ClientError> {
        self.register_invited_boxed(username, password, invitation).await
    }

    fn register_invited_boxed<'a>(
        &'a self,
        username: &'a Username,
        password: &'a Password,
        invitation: Option<Secret>,
    ) -> BoxFuture<'a, Result<Enrolled, ClientError>> {
        Box::pin(async move {
            password.check_new()?;
            let mut state = self.state().await;
            let unconfirmed_vault = self.unconfirmed_vault(&state, username)?;
            let cluster_id = self.cluster_id(&mut state).await?;
            let derived = keys_for_vault(unconfirmed_vault.as_ref(), password, username).await?;
            let (account, code) = match unconfirmed_vault {
                Some(vault) => self.resume(&state, cluster_id, username, &derived, vault)?,
                None => {
                    let key = self.generate_key(&self.managers().cluster().await?)?;
                    self.prepare(&state, cluster_id, username, &derived, key)?
                }
            };
            // Everything is on disk before the first byte is sent, so that a lost reply does not
            // lose a key.
            account.save()?;
            state.settings.username = Some(username.clone());
            self.save_settings(&mut state)?;
            match self.managers().register(&registration(&account, &derived, invitation)?).await {
                Ok(()) => {}
                Err(
                    error @ (ManagerError::NameTaken(_)
                    | ManagerError::Refused { .. }
                    | ManagerError::StaleSequence(_)),
                ) => {
                    self.profile().forget_account()?;
                    state.settings.username = None;
                    return Err(error.into());
                }
                Err(error) => return Err(error.into()),
            }
            self.profile().record_agreement(&self.managers().cluster().await?);
            let enrolled = Enrolled { recovery_code: code, is_key_replaced: false };
            if state.keeps_code {
                self.seal_code(&account.key, &enrolled)?;
            }
            // This drops the vault's copy of the code, so nothing that can fail may follow.
            account.confirm()?;
            self.hold(&mut state, account);
            Ok(enrolled)
        })
    }

    /// Opens a session. The sessions of other devices end. In a new profile, this restores the
    /// account's key from the copy that the managers keep, sealed under the password. A client that
    /// is online goes offline first.
    ///
    /// Fails with [`ManagerError::WrongCredentials`] for a wrong name or password, and with
    /// [`ClientError::ProfileTaken`] if the profile belongs to another account.
    pub async fn login(
        &self,
        username: Option<&Username>,
        password: &Password,
    ) -> Result<(), ClientError> {
        self.login_boxed(username, password).await
    }

    fn login_boxed<'a>(
        &'a self,
        username: Option<&'a Username>,
        password: &'a Password,
    ) -> BoxFuture<'a, Result<(), ClientError>> {
        Box::pin(async move {
            let mut state = self.state().await;
            let username = profile_username(&state, username)?;
            disconnect(&mut state).await?;
            let cluster_id = self.cluster_id(&mut state).await?;
            let mut derived = derive_keys(password, &username).await?;
            let mut request = LoginRequest {
                username: username.to_string(),
                password: Secret(derived.auth.to_string()),
                device_id: state.settings.device_id.to_string(),
                device_name: device_name(&self.options().device_name),
                ip: None,
                port: None,
                address_statement: None,
            };
            let vault = self.profile().vault()?;
            let is_own =
                vault.as_ref().is_some_and(|it| it.open_by_password(&derived.store_key).is_ok());
            let mut reply = self.managers().login_with_handovers(&request).await;
            let mut renewed = None;
            let mut forms = password.earlier_forms();
            while let Err(ManagerError::WrongCredentials(_)) = &reply
                && let Some(form) = forms.next()
            {
                let earlier = derive_from(&form, &username).await?;
                request.password = Secret(earlier.auth.to_string());
                reply = self.managers().login_with_handovers(&request).await;
                renewed.get_or_insert(std::mem::replace(&mut derived, earlier));
            }
            let opened = reply.map_err(ClientError::from).and_then(|(reply, chain)| {
                let account =
                    self.open_after_login(&state, cluster_id, &username, &derived, &reply, &chain);
                Ok((account?, reply))
            });
            let (account, reply) = match opened {
                Ok(opened) => opened,
                Err(error) => return Err(self.explain_refusal(error, is_own).await),
            };
            account.raise_sequence(reply.account.sequence);
            account.confirm()?;
            account.set_token(self.managers(), Some(reply.token))?;
            self.profile().remove(PASSWORD_CHANGE)?;
            state.settings.username = Some(username);
            self.save_settings(&mut state)?;
            let account = self.hold(&mut state, account);
            self.agree_after_login(vault.as_ref(), &reply.account).await;
            if let Some(renewed) = renewed
                && let Err(error) = self.replace_password(&account, &derived, &renewed).await
            {
                tracing::debug!(
                    target: LOG, %error,
                    "failed to normalize the password; it is unchanged"
                );
            }
            Ok(())
        })
    }

    /// Opens the account's key and messages. It needs no manager, and asks one briefly only after
    /// an interrupted [`Client::change_password`]. Fails with
    /// [`ClientError::WrongPassword`], with [`ClientError::NoAccount`] in a profile without an
    /// account, and with [`ClientError::Unconfirmed`] while the registration is not finished.
    pub async fn unlock(&self, password: &Password) -> Result<(), ClientError> {
        self.unlock_boxed(password).await
    }

    fn unlock_boxed<'a>(
        &'a self,
        password: &'a Password,
    ) -> BoxFuture<'a, Result<(), ClientError>> {
        Box::pin(async move {
            let mut state = self.state().await;
            if state.account.is_some() {
                return Ok(());
            }
            let username = state.settings.username.clone().ok_or(ClientError::NoAccount)?;
            let mut vault = self.profile().vault()?.ok_or(ClientError::NoAccount)?;
            let cluster_id = state.settings.cluster_id.ok_or(ClientError::NoAccount)?;
            if vault.is_unconfirmed() {
                return Err(ClientError::Unconfirmed(username.to_string()));
            }
            self.settle_vault(&mut vault, &username, password).await?;
            let derived = keys_for_vault(Some(&vault), password, &username).await?;
            let account = self.open_vault(&state, cluster_id, &username, &derived, vault)?;
            self.managers().set_token(account.token()?);
            self.hold(&mut state, account);
            Ok(())
        })
    }

    /// Makes an unlocked account that of this client.
    fn hold(&self, state: &mut State, account: Account) -> Arc<Account> {
        let account = Arc::new(account);
        self.managers().set_owner(Arc::<Account>::downgrade(&account));
        state.account.insert(account).clone()
    }

    /// Returns the vault of an unconfirmed registration of `username`, if there is one.
    fn unconfirmed_vault(
        &self,
        state: &State,
        username: &Username,
    ) -> Result<Option<Vault>, ClientError> {
        let Some(vault) = self.profile().vault()? else { return Ok(None) };
        match &state.settings.username {
            Some(name) if name == username && vault.is_unconfirmed() => Ok(Some(vault)),
            Some(name) => Err(ClientError::ProfileTaken(name.to_string())),
            // A crash between the writes of the two files. Nothing was sent to the managers yet.
            None if vault.is_unconfirmed() => Ok(None),
            None => Err(ClientError::ProfileTaken("somebody".into())),
        }
    }

    /// Seals a new key under the password and under a recovery code.
    fn prepare(
        &self,
        state: &State,
        cluster_id: [u8; 16],
        username: &Username,
        derived: &Derived,
        key: AccountKey,
    ) -> Result<(Account, Zeroizing<String>), ClientError> {
        let code = RecoveryCode::generate()?;
        let by_password = Base64(key.seal_by_password(&derived.seal_key)?);
        let by_code = Base64(key.seal_by_recovery_code(&code)?);
        let local = key.local_key();
        let (mut vault, data_key) =
            Vault::create(&derived.store_key, &local, by_password, by_code)?;
        let text = Zeroizing::new(code.to_string());
        vault.set_unconfirmed(&data_key, &text)?;
        let account = self.account(state, cluster_id, username, derived, key, (vault, data_key));
        Ok((account, text))
    }

    /// Returns the key of a registration whose reply was lost.
    fn resume(
        &self,
        state: &State,
        cluster_id: [u8; 16],
        username: &Username,
        derived: &Derived,
        vault: Vault,
    ) -> Result<(Account, Zeroizing<String>), ClientError> {
        let data_key = vault.open_by_password(&derived.store_key).map_err(wrong_password)?;
        let code = vault.unconfirmed_code(&data_key)?.unwrap_or_default();
        let account = self.open_vault(state, cluster_id, username, derived, vault)?;
        Ok((account, code))
    }

    fn open_vault(
        &self,
        state: &State,
        cluster_id: [u8; 16],
        username: &Username,
        derived: &Derived,
        vault: Vault,
    ) -> Result<Account, ClientError> {
        let data_key = vault.open_by_password(&derived.store_key).map_err(wrong_password)?;
        let key = AccountKey::open_by_password(&vault.sealed_by_password.0, &derived.seal_key)?;
        Ok(self.account(state, cluster_id, username, derived, key, (vault, data_key)))
    }

    fn account(
        &self,
        state: &State,
        cluster_id: [u8; 16],
        username: &Username,
        derived: &Derived,
        key: AccountKey,
        (vault, data_key): (Vault, Key),
    ) -> Account {
        let username = username.clone();
        let device_id = state.settings.device_id;
        let (auth, device_name) =
            (derived.auth.to_string().into(), device_name(&self.options().device_name));
        let parts = AccountParts {
            username,
            device_id,
            cluster_id,
            key,
            data_key,
            vault,
            auth,
            device_name,
        };
        Account::new(parts, self.profile().clone())
    }

    /// Returns the id of the managers' cluster. It must be the profile's, once the profile has one.
    pub(super) async fn cluster_id(&self, state: &mut State) -> Result<[u8; 16], ClientError> {
        let cluster = self.managers().cluster().await?;
        let found = parse_cluster_id(&cluster.cluster_id)
            .map_err(|e| ManagerError::Malformed(e.to_string()))?;
        let signed =
            self.managers().roster().and_then(|it| it.body().cluster_id[..].try_into().ok());
        match signed.filter(|it| *it != found).or(state.settings.cluster_id) {
            Some(expected) if expected != found => Err(ManagerError::WrongCluster {
                expected: hex::encode(expected),
                found: hex::encode(found),
            }
            .into()),
            _ => {
                state.settings.cluster_id = Some(found);
                self.managers().expect_cluster(found);
                Ok(found)
            }
        }
    }

    /// Saves the settings that this client uses, and the authority that it was given.
    fn save_settings(&self, state: &mut State) -> Result<(), ClientError> {
        state.settings.voters = self.managers().voters();
        match self.managers().authorities() {
            Some(pem) => {
                self.profile().save_authority(&pem, self.inner.options.trust.as_ref())?;
            }
            None => self.profile().forget_authority()?,
        }
        Ok(self.profile().save_settings(&state.settings)?)
    }
}

pub(super) fn profile_username(
    state: &State,
    given: Option<&Username>,
) -> Result<Username, ClientError> {
    match (&state.settings.username, given) {
        (Some(name), Some(given)) if name != given => {
            Err(ClientError::ProfileTaken(name.to_string()))
        }
        (Some(name), _) => Ok(name.clone()),
        (None, Some(given)) => Ok(given.clone()),
        (None, None) => Err(ClientError::NoAccount),
    }
}

/// Returns the name of a device for the list of sessions: printable, and not too long.
fn device_name(wished: &str) -> String {
    let mut name: String = wished.chars().filter(|c| !c.is_control()).collect();
    while name.len() > MAX_DEVICE_NAME {
        name.pop();
    }
    name
}

fn wrong_password(error: VaultError) -> ClientError {
    match error {
        VaultError::WrongKey => ClientError::WrongPassword,
        other => other.into(),
    }
}
