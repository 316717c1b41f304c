//! The addresses that clients are told, and the operator's invitation links.

use prost::Message as _;
use raft_core::membership::Member;
use telegraph_proto::invitation::{Fields, MAX_ENTRIES, frame};
use telegraph_proto::roster::fingerprints;

use crate::api::Api;
use crate::api::error::ApiError;

impl Api {
    /// Returns the addresses that the operator has published, or else those of the voters.
    pub(crate) fn addresses_for_clients(&self, voters: &[Member]) -> Vec<String> {
        match self.client_addresses.is_empty() {
            true => voters.iter().map(|it| it.service_address.clone()).collect(),
            false => self.client_addresses.clone(),
        }
    }

    /// Returns a link to this cluster with an invitation code.
    pub(crate) fn link(&self, code: &str) -> Result<String, ApiError> {
        let (voters, authorities) = (self.node.status().voters, self.authorities());
        let roster = self.roster()?.filter(|it| it.is_signed_by(&authorities));
        let trusted = fingerprints(&authorities).into_iter().flat_map(hex::decode);
        let fields = Fields {
            cluster_id: self.node.lineage_id().as_bytes().into(),
            managers: self.addresses_for_clients(&voters).into_iter().take(MAX_ENTRIES).collect(),
            fingerprints: trusted.take(MAX_ENTRIES).collect(),
            voters: voters.len() as u32,
            code: Some(code.into()),
            roster_version: roster.map_or(0, |it| it.body().version),
            ..Fields::default()
        };
        Ok(frame(&fields.encode_to_vec()))
    }
}
