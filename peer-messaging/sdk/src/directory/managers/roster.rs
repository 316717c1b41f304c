//! The cluster's description, and the authorities and the roster that come with it.

use std::sync::{Arc, MutexGuard};

use raft_core_base::disk::text;
use telegraph_proto::rest;
use telegraph_proto::roster::{Roster, fingerprints};

use crate::directory::managers::endpoint::Endpoint;
use crate::directory::managers::error::ManagerError;
use crate::directory::managers::{ManagerClient, State};
use crate::trust::Trust;

/// Reply to `GET /cluster`.
#[derive(serde::Deserialize)]
pub(crate) struct Described {
    #[serde(flatten)]
    pub(crate) cluster: rest::Cluster,
    /// `open`, `invite` or `closed`.
    pub(crate) registration: String,
    pub(crate) key_log: bool,
    published: bool,
    roster: rest::Base64,
}

impl ManagerClient {
    pub(crate) fn is_registration_open(&self) -> bool {
        self.state().is_registration_open
    }

    /// `GET /cluster`. Keeps the description.
    pub(crate) async fn describe(&self) -> Result<Described, ManagerError> {
        let described: Described = self.call(Self::read_call(&["cluster"])).await?;
        let cluster = &described.cluster;
        self.offer_roster(
            &described.roster.0,
            &hex::decode(&cluster.cluster_id).unwrap_or_default(),
        );
        self.adopt_authorities(&cluster.authorities);
        self.state().cluster = Some(cluster.clone());
        self.state().is_registration_open = described.registration == "open";
        self.state().published =
            if described.published { cluster.managers.clone() } else { Vec::new() };
        self.expect_voters(cluster.voters);
        self.add_endpoints(&cluster.managers);
        Ok(described)
    }

    /// Returns the addresses that the operator has chosen for clients, as last described.
    pub(crate) fn published(&self) -> Vec<String> {
        self.state().published.clone()
    }

    /// Returns the newest roster that a trusted authority has signed.
    pub fn roster(&self) -> Option<Arc<Roster>> {
        self.state().roster.clone()
    }

    /// Accepts only rosters of this cluster from now on. One authority may serve several.
    pub(crate) fn expect_cluster(&self, cluster_id: [u8; 16]) {
        self.state().cluster_id = Some(cluster_id);
    }

    /// Asks all managers until this client has a roster that is good enough. Returns if it has.
    pub(crate) async fn find_roster(
        &self,
        cluster_id: &[u8],
        is_enough: impl Fn(&Roster) -> bool,
    ) -> Result<bool, ManagerError> {
        self.cluster().await?;
        let mut answers = self.ask_each::<Described>(Self::read_call(&["cluster"]));
        while !self.roster().is_some_and(|it| is_enough(&it)) {
            let Some((_, described)) = answers.next().await else { return Ok(false) };
            if Roster::verify(&described.roster.0).is_ok_and(|it| is_enough(&it)) {
                self.offer_roster(&described.roster.0, cluster_id);
            }
        }
        Ok(true)
    }

    /// Takes a newer roster of a trusted authority, and trusts the authorities in it.
    pub(crate) fn offer_roster(&self, encoded: &[u8], cluster_id: &[u8]) {
        if self.roster().is_some_and(|held| held.as_bytes() == encoded) {
            return;
        }
        let Ok(roster) = Roster::verify(encoded) else { return };
        let (mut state, new) = (self.state(), roster.body());
        let is_next = state
            .roster
            .as_deref()
            .map(Roster::body)
            .is_none_or(|held| held.cluster_id == new.cluster_id && held.version < new.version);
        let is_own =
            new.cluster_id == cluster_id && state.cluster_id.is_none_or(|it| it == cluster_id);
        if !(is_next && is_own && state.trust.has_signed(&roster)) {
            return;
        }
        // The user may have given a new authority that the first roster is yet to name.
        let given = match (&state.roster, &state.first_trust) {
            (None, Trust::Authority(pem)) => text::pem(pem),
            _ => Vec::new(),
        };
        let (given, named) = (String::from_utf8_lossy(&given), fingerprints(&new.authorities));
        let others = given.split_inclusive("-----END CERTIFICATE-----");
        let others: String = others
            .filter(|it| !fingerprints(it).is_subset(&named))
            .flat_map(|it| [it, "\n"])
            .collect();
        let pem = format!("{}\n{others}{}", new.authorities.trim_end(), roster.to_pem());
        state.roster = Some(Arc::new(roster));

        self.set_trust(state, &pem);
    }

    /// Without a roster, trusts the authorities that a trusted manager names instead of those so
    /// far, if they have one in common.
    fn adopt_authorities(&self, pem: &str) {
        let (named, mut state) = (Trust::Authority(pem.into()), self.state());
        if state.roster.is_some()
            || state.trust == named
            || !state.trust.overlaps(pem.as_bytes())
            || !matches!((named.roster(), named.client_config()), (Ok(None), Ok(_)))
        {
            return;
        }
        let mut seen = state.trust.fingerprints();
        seen.retain(|it| !state.new_authorities.contains(it));
        state.new_authorities = named.fingerprints();
        state.new_authorities.retain(|it| !seen.contains(it));
        self.set_trust(state, pem);
    }

    /// Saves new trust. If its authorities differ, all connections are made anew.
    fn set_trust(&self, mut state: MutexGuard<'_, State>, pem: &str) {
        let trust = Trust::Authority(pem.into());
        let Ok(tls) = trust.client_config() else { return };
        if trust.fingerprints() != state.trust.fingerprints() {
            let renewed = |known: &Arc<Endpoint>| {
                Endpoint::new(&known.address, &tls, self.distance()).map(Arc::new)
            };
            state.endpoints = state.endpoints.iter().filter_map(renewed).collect();
        }
        (state.trust, state.tls) = (trust, tls);
        drop(state);
        (self.inner.keep_authority)(pem.as_bytes());
    }
}
