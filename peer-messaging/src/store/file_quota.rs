//! Account of the files that were accepted without asking our user. Deleting a file gives nothing
//! back, so a contact gains nothing by withdrawing one.

use prost::Message as _;
use telegraph_proto::peer::file_status::Decision;

use crate::model::file::FileQuota;
use crate::store::error::StoreError;
use crate::store::file::Offer;
use crate::store::outbox::Origin;
use crate::store::table::{Rows, Table, WritableRows};
use crate::store::view::{View, decode_record};

/// Key of the [`Ledger`] in [`Table::Meta`].
const FETCHED: &[u8] = b"fetched";
const DAY_MS: u64 = 86_400_000;
/// Size that a file counts for at least. It bounds the number of files, and of charges.
const MIN_BYTES: u64 = 256 << 10;

#[derive(Clone, PartialEq, prost::Message)]
struct Ledger {
    #[prost(message, repeated, tag = "1")]
    charges: Vec<Charge>,
}

/// Bytes accepted from one peer on one day, counted from 1970 on this device's clock.
#[derive(Clone, PartialEq, prost::Message)]
struct Charge {
    #[prost(uint64, tag = "1")]
    peer: u64,
    #[prost(uint64, tag = "2")]
    day: u64,
    #[prost(uint64, tag = "3")]
    bytes: u64,
}

fn cost(offer: &Offer) -> u64 {
    offer.description.size_bytes.max(MIN_BYTES)
}

impl<R: Rows> View<'_, R> {
    /// Returns the offer in a row if it is a contact's, undecided, and covered by the quota.
    pub(crate) fn offer_within(
        &self,
        row: u64,
        quota: FileQuota,
        now_unix_ms: u64,
    ) -> Result<Option<Offer>, StoreError> {
        let is_open = |it: &Offer| {
            !it.is_outgoing
                && it.peer.is_known
                && !it.peer.is_held()
                && [it.file.ours(), it.file.theirs()] == [Decision::Undecided; 2]
        };
        let Some(offer) = self.offer(row)?.filter(is_open) else { return Ok(None) };
        let peers = self.with_predecessors(&offer.peer)?;
        let charges = self.ledger(quota, now_unix_ms)?.charges;
        let own = charges.iter().filter(|it| peers.contains(&it.peer)).map(|it| it.bytes);
        let fits = |used: u64, limit: u64| used.saturating_add(cost(&offer)) <= limit;
        // An export does not say which files our user has declined.
        let is_covered = row > self.last_imported()?
            && fits(own.sum(), quota.contact_bytes)
            && fits(charges.iter().map(|it| it.bytes).sum(), quota.total_bytes)
            && fits(self.awaited_bytes(offer.peer.number, quota)?, quota.contact_bytes);
        Ok(is_covered.then_some(offer))
    }

    /// Returns the size of the small files that a peer has yet to send. Otherwise it could save up
    /// the acceptances of many periods.
    fn awaited_bytes(&self, peer: u64, quota: FileQuota) -> Result<u64, StoreError> {
        let transfers = self.transfers()?;
        let sizes = transfers.iter().filter(|it| it.peer.number == peer).map(cost);
        Ok(sizes.filter(|it| *it <= quota.contact_bytes).sum())
    }

    /// Returns the charges of the period. Those of a clock that was far ahead lapse, too.
    fn ledger(&self, quota: FileQuota, now_unix_ms: u64) -> Result<Ledger, StoreError> {
        let mut ledger = match self.rows.get(Table::Meta, FETCHED)? {
            Some(sealed) => decode_record(&self.sealer.open(Table::Meta, FETCHED, &sealed)?)?,
            None => Ledger::default(),
        };
        ledger.charges.retain(|it| it.day.abs_diff(now_unix_ms / DAY_MS) < quota.days);
        Ok(ledger)
    }
}

impl<C: WritableRows> View<'_, C> {
    /// Accepts and charges what [`View::offer_within`] returns. `key` is for the blob.
    pub(crate) fn accept_within(
        &self,
        origin: Origin,
        row: u64,
        quota: FileQuota,
        key: &[u8],
    ) -> Result<bool, StoreError> {
        let Some(mut offer) = self.offer_within(row, quota, origin.unix_ms)? else {
            return Ok(false);
        };
        let (peer, day, bytes) = (offer.peer.number, origin.unix_ms / DAY_MS, cost(&offer));
        let mut ledger = self.ledger(quota, origin.unix_ms)?;
        match ledger.charges.iter_mut().find(|it| (it.peer, it.day) == (peer, day)) {
            Some(charge) => charge.bytes += bytes,
            None => ledger.charges.push(Charge { peer, day, bytes }),
        }
        let sealed = self.sealer.seal(Table::Meta, FETCHED, &ledger.encode_to_vec())?;
        self.rows.put(Table::Meta, FETCHED, &sealed)?;
        offer.file.key = key.to_vec();
        self.decide_file(origin, offer, Decision::Active).map(|()| true)
    }
}
