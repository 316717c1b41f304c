//! Invitation links.
//!
//! [`Client::invite`] makes one. Its reader gets options from [`Invitation::locate`], opens a
//! client with them, calls [`Client::register_by_link`], logs in, and calls
//! [`Client::add_inviter`].

pub(crate) mod link;

use std::collections::HashSet;
use std::net::IpAddr;

use peer_messaging::MessengerError::{ForeignLink, LinkMismatch};
use peer_messaging::conversation::ContactStanding;
use peer_messaging::{ComposeError, Correspondent};
use raft_core_base::input::Host;
use raft_core_net::discovery::Discovery;
use telegraph_proto::account::Username;
use telegraph_proto::invitation::MAX_ENTRIES;
use telegraph_proto::rest::Secret;
use telegraph_proto::roster::Roster;

use crate::account::password::Password;
use crate::client::enrol::Enrolled;
use crate::client::invitation::link::is_address;
pub use crate::client::invitation::link::{ClusterLink, Invitation, NotAnInvitation};
use crate::client::registration::{bare_code, trial};
use crate::client::{Client, ClientInternals};
use crate::directory::managers::ManagerClient;
use crate::directory::managers::error::ManagerError;
use crate::error::ClientError;
use crate::options::{DEFAULT_PORT, Options, OptionsError};
use crate::profile::Profile;
use crate::trust::Trust;

/// Area from which an address can be reached, as far as its text shows.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Scope {
    Anywhere,
    Network,
    Machine,
}

impl Client {
    /// Returns a link to this user. `code` is from the managers' operator. `addresses` replace
    /// those that this client knows, unless there are none. Managers that are away only delay it.
    ///
    /// Fails for an invalid address, and with [`ManagerError::Refused`] if no newcomer could
    /// register: its kind is `code-needed`, `not-a-code`, `unknown-code` or `registration-closed`.
    pub async fn invite(
        &self,
        code: Option<Secret>,
        addresses: &[String],
    ) -> Result<Invitation, ClientError> {
        let inviter = self.link().await?;
        let code = code.map(bare_code).filter(|it| !it.0.is_empty());
        let policy = self.managers().describe().await.map(|it| it.registration).unwrap_or_default();
        check_code(code.as_ref(), &policy)?;
        if let Some(code) = code.clone().filter(|_| policy == "invite") {
            Box::pin(self.try_code(code)).await?;
        }

        let managers = self.addresses_for_others(addresses).await?;
        let fingerprints = self.managers().fingerprints().into_iter().take(MAX_ENTRIES);
        let fingerprints =
            fingerprints.filter_map(|it| raft_core_base::input::fingerprint(&it)).collect();
        let roster_version = self.managers().roster().map_or(0, |it| it.body().version);
        Ok(Invitation(ClusterLink {
            roster_version,
            cluster_id: inviter.cluster_id,
            inviter: Some(inviter),
            managers,
            fingerprints,
            voters: self.managers().voters(),
            code,
        }))
    }

    /// Returns `true` if anybody can register, as far as the managers have said. [`Client::invite`]
    /// asks them.
    #[must_use]
    pub fn is_registration_open(&self) -> bool {
        self.managers().is_registration_open()
    }

    /// Works like [`Client::register`], with the code of the link. If no account comes of it, the
    /// profile's files are as before. A used link gives [`ManagerError::Refused`] of the kind
    /// `invitation-needed`, and managers without the link's roster `roster-withheld`.
    pub async fn register_by_link(
        &self,
        username: &Username,
        password: &Password,
        invitation: &Invitation,
    ) -> Result<Enrolled, ClientError> {
        self.register_at(username, password, &invitation.0).await
    }

    /// Works like [`Client::register_by_link`], also with an operator's link.
    pub async fn register_at(
        &self,
        username: &Username,
        password: &Password,
        invitation: &ClusterLink,
    ) -> Result<Enrolled, ClientError> {
        let (profile, mut before) = (self.profile(), Vec::new());
        for name in ["profile.toml", "managers.json", profile.authority_name()?] {
            before.push((name, profile.read(name)?));
        }
        let is_new = !Profile::has_account(self.directory());
        if is_new {
            let settings = &mut self.state().await.settings;
            // A refused registration or a deleted account may have left another cluster's id.
            settings.cluster_id = Some(invitation.cluster_id);
            // Another network may need the addresses that have not answered here.
            let mut others = invitation.managers.clone();
            others.retain(|it| !settings.managers.contains(it));
            settings.managers.extend(others);
        }
        let outcome = match self.require_roster(invitation).await {
            Ok(()) => self.register_invited(username, password, invitation.code.clone()).await,
            Err(error) => Err(error),
        };
        if is_new && !Profile::has_account(self.directory()) {
            for (name, content) in before {
                content.map_or_else(|| profile.remove(name), |it| profile.write(name, &it))?;
            }
        }
        outcome
    }

    /// Makes the person of a link a contact. A link can claim any name, so a manager must name the
    /// same key: fails with [`LinkMismatch`] otherwise. Also fails with [`ForeignLink`], with
    /// [`ComposeError::Blocked`], and with the errors of requests to managers.
    pub async fn add_inviter(&self, invitation: &Invitation) -> Result<Correspondent, ClientError> {
        let (inviter, messenger) = (invitation.inviter().clone(), self.messenger().await?);
        if inviter.cluster_id != self.link().await?.cluster_id {
            return Err(ForeignLink.into());
        }
        let id = inviter.public_key.account_id().to_string();
        if messenger.conversation(&id).await.is_ok_and(|it| it.standing == ContactStanding::Blocked)
        {
            return Err(ComposeError::Blocked(inviter.username.to_string()).into());
        }
        self.require_roster(&invitation.0).await?;
        let needs_confirmation =
            self.managers().roster().is_some() && !messenger.is_known(&inviter.username);
        if self.managers().user(&inviter.username).await?.account_id != id
            || (needs_confirmation
                && messenger.recheck_key(&inviter.username).await?.to_string() != id)
        {
            return Err(LinkMismatch(inviter.username.to_string()).into());
        }
        Ok(messenger.add_contact(inviter).await?)
    }

    /// Fails if the managers say that a code is not open. The code is not used up.
    async fn try_code(&self, code: Secret) -> Result<(), ClientError> {
        // This comes first: if a restore had lost the account, the trial would take its name.
        if self.managers().account().await.is_err() {
            return Ok(());
        }

        let request = trial(self.state().await.account()?, code)?;
        match self.managers().register(&request).await {
            Err(ManagerError::Refused { kind, .. }) if kind == "invitation-needed" => {
                let detail = "the server does not know this code: it is mistyped, used or expired";
                Err(ClientError::refusal("unknown-code", detail))
            }
            // Otherwise a wrong code would pass once it has been tried often enough.
            Err(error @ ManagerError::TooMany { .. }) => Err(error.into()),
            _ => Ok(()),
        }
    }

    /// Fails unless some manager has the link's roster or a newer one, by one of its authorities.
    async fn require_roster(&self, link: &ClusterLink) -> Result<(), ClientError> {
        // An account that has a roster may have outlived the link's authorities.
        let is_own = Profile::has_account(self.directory()) && self.managers().roster().is_some();
        let is_enough = |it: &Roster| {
            it.body().version >= link.roster_version
                && (is_own
                    || link.fingerprints.iter().any(|given| hex::encode(given) == it.signer()))
        };
        if link.roster_version == 0
            || Box::pin(self.managers().find_roster(&link.cluster_id, is_enough)).await?
        {
            return Ok(());
        }
        let detail =
            "the server does not show the signed list of servers that the link names; try again \
             later, and tell the person who invited you"
                .into();
        Err(ManagerError::Refused { kind: "roster-withheld".into(), detail }.into())
    }

    /// Returns the addresses for a link: the given ones, or those that the operator has published,
    /// or else all known ones, those first that more people can reach.
    async fn addresses_for_others(&self, given: &[String]) -> Result<Vec<String>, OptionsError> {
        let complete =
            |it: &String| raft_core_base::input::address(it, DEFAULT_PORT).to_lowercase();
        let mut all: Vec<_> = given.iter().map(complete).collect();
        if let Some(wrong) = all.iter().find(|it| !is_address(it)) {
            let reason = format!("{wrong:?} is not HOST or HOST:PORT");
            return Err(OptionsError::Address { flag: "--address", reason });
        }
        let (settings, published) = (&self.state().await.settings, self.managers().published());
        if all.is_empty() && !published.is_empty() {
            // One manager's word must not hide the public managers that our user has named.
            let own = settings.dns.iter().chain(&settings.managers).map(complete);
            all.extend(own.filter(|it| scope(it) == Scope::Anywhere).chain(published));
        } else if all.is_empty() {
            let known = self.managers().addresses();
            all.extend(settings.dns.iter().chain(&known).chain(&settings.managers).map(complete));
            all.sort_by_key(|it| scope(it));
        }
        let mut seen = HashSet::new();
        all.retain(|it| is_address(it) && seen.insert(it.clone()));
        all.truncate(MAX_ENTRIES);
        if all.is_empty() { Err(OptionsError::NoManager) } else { Ok(all) }
    }
}

impl ClientInternals<'_> {
    /// Returns a list for `--manager`, and the fingerprints of the trusted authorities. A new
    /// profile needs the list and one fingerprint to recover the account. Asks no manager.
    pub async fn way_back(self) -> (String, Vec<String>) {
        let (settings, managers) = (&self.state().await.settings, self.managers());
        let given = settings.dns.iter().chain(&settings.managers).cloned();
        let all = given.chain(managers.published()).chain(managers.addresses());
        let mut all =
            Vec::from_iter(all.map(|it| raft_core_base::input::address(&it, DEFAULT_PORT)));
        let mut seen = HashSet::new();
        all.retain(|it| is_address(it) && seen.insert(it.to_lowercase()));
        // The new profile counts each address as a voter, and one manager may have several.
        all.truncate((managers.voters() as usize).clamp(1, MAX_ENTRIES));
        (all.join(","), managers.fingerprints())
    }
}

impl Invitation {
    /// See [`ClusterLink::locate`].
    pub async fn locate(&self, options: Options) -> Result<Options, ClientError> {
        self.0.locate(options).await
    }

    /// Returns `true` if no address looks as if it could be reached from the internet.
    #[doc(hidden)]
    pub fn is_local(&self) -> bool {
        self.managers().iter().all(|it| scope(it) != Scope::Anywhere)
    }
}

impl ClusterLink {
    /// Finds the link's managers, and adds them to what `options` leave open. Writes nothing. A
    /// profile with an account keeps its own managers and authority, and none is asked.
    ///
    /// Fails with [`ForeignLink`] if the account or the options belong to other managers, and with
    /// the errors of requests to managers.
    pub async fn locate(&self, options: Options) -> Result<Options, ClientError> {
        if Profile::has_account(&options.profile) {
            let own = Profile::settings_of(&options.profile).and_then(|it| it.cluster_id);
            let is_foreign = own.is_some_and(|it| it != self.cluster_id);
            return if is_foreign { Err(ForeignLink.into()) } else { Ok(options) };
        }
        let mut outcome = Err(OptionsError::NoTrust.into());
        for fingerprint in &self.fingerprints {
            let trust = options.trust.clone().unwrap_or(Trust::Fingerprint(*fingerprint));
            outcome = self.locate_with(trust, options.clone()).await;
            if outcome.is_ok() || options.trust.is_some() {
                break;
            }
        }
        match outcome {
            Err(ClientError::Managers(ManagerError::Untrusted { .. }))
                if options.trust.is_some() || !options.managers.is_empty() =>
            {
                Err(ForeignLink.into())
            }
            outcome => outcome,
        }
    }

    async fn locate_with(
        &self,
        trust: Trust,
        mut options: Options,
    ) -> Result<Options, ClientError> {
        let listed = if options.managers.is_empty() { &self.managers } else { &options.managers };
        let static_list = listed.iter().map(|it| raft_core_base::input::address(it, DEFAULT_PORT));
        let find = Discovery { static_list: static_list.collect(), ..Discovery::default() };
        let managers = ManagerClient::new(trust.clone(), find, options.timeout, |_| {});
        let managers = managers.map_err(OptionsError::from)?;
        let (found, expected) =
            (managers.cluster().await?.cluster_id, hex::encode(self.cluster_id));
        if found != expected {
            return Err(ManagerError::WrongCluster { expected, found }.into());
        }
        if options.managers.is_empty() {
            // The one that has answered is first. The length of the list counts as that of voters.
            options.managers = managers.addresses();
            options.managers.truncate(self.voters.max(1) as usize);
        }
        Ok(Options { trust: Some(trust), ..options })
    }
}

fn check_code(code: Option<&Secret>, policy: &str) -> Result<(), ManagerError> {
    let is_code = |it: &str| raft_core_base::input::hex_code(it).is_some();
    let (kind, detail) = match (policy, code) {
        ("closed", _) => {
            ("registration-closed", "the server takes no new accounts; ask its operator")
        }
        ("invite", None) => ("code-needed", "a newcomer needs a code from the operator"),
        (_, Some(code)) if !is_code(&code.0) => {
            ("not-a-code", "the invitation code must have 32 of 0-9 and a-f; copy it again")
        }
        _ => return Ok(()),
    };
    Err(ManagerError::Refused { kind: kind.into(), detail: detail.into() })
}

fn scope(address: &str) -> Scope {
    let name = Host::parse(address).map(|it| it.name).unwrap_or_default();
    let is_inner =
        [".local", ".lan", ".internal", ".home.arpa"].iter().any(|it| name.ends_with(it));
    match name.parse::<IpAddr>() {
        Ok(ip) if ip.is_loopback() || ip.is_unspecified() => Scope::Machine,
        Ok(IpAddr::V4(ip)) if ip.is_private() || ip.is_link_local() => Scope::Network,
        Ok(IpAddr::V6(ip)) if ip.is_unique_local() || ip.is_unicast_link_local() => Scope::Network,
        Err(_) if name == "localhost" => Scope::Machine,
        Err(_) if is_inner || !name.contains('.') => Scope::Network,
        _ => Scope::Anywhere,
    }
}

#[cfg(test)]
mod tests {
    use telegraph_service::testing::Cluster;

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_second_fingerprint_is_tried_and_a_name_with_another_key_is_refused() {
        let (cluster, password) =
            (Cluster::start(1).await.unwrap(), Password::new("long enough").unwrap());
        let options = |name| Options {
            timeout: std::time::Duration::from_secs(300),
            ..Options::new(cluster.directory().join(name))
        };
        let trust = Some(Trust::Authority(cluster.ca_pem().to_vec()));
        let alice = Options { managers: cluster.addresses(), trust, ..options("alice") };
        let alice = Client::open(alice).unwrap();
        alice.register(&"alice".parse().unwrap(), &password).await.unwrap();
        let mut link = alice.invite(None, &[]).await.unwrap();
        link.0.fingerprints.insert(0, [1; 32]);
        link.0.inviter.as_mut().unwrap().public_key =
            peer_messaging::AccountKey::generate().unwrap().public_key();

        let bob = Client::open(link.locate(options("bob")).await.unwrap()).unwrap();
        bob.register_by_link(&"bob".parse().unwrap(), &password, &link).await.unwrap();
        bob.login(None, &password).await.unwrap();
        let added = bob.add_inviter(&link).await;
        assert!(matches!(added, Err(ClientError::Messenger(LinkMismatch(_)))), "{added:?}");
        assert!(!bob.messenger().await.unwrap().is_known(&link.inviter().username));
    }
}
