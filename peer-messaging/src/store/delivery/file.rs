//! Offers of files, and the decisions of both sides about them. A decision travels as a control
//! message, so it survives restarts and keeps its order.
//!
//! Files that were accepted without asking our user count towards a quota. Deleting a file gives
//! nothing back, so a contact gains nothing by withdrawing one.

use prost::Message as _;
use telegraph_proto::peer::content::Kind;
use telegraph_proto::peer::file_status::Decision;
use telegraph_proto::peer::{FileOffer, FileStatus};

use crate::model::content::of_kind;
use crate::model::conversation::UpdateKind;
use crate::model::file::{FileAction, FileError, FileQuota, Transfer, TransferState};
use crate::model::message::{Message, MessageId};
use crate::store::delivery::outbox::Origin;
use crate::store::error::StoreError;
use crate::store::people::peer::Peer;
use crate::store::rows::record::{FileRow, id_of};
use crate::store::rows::table::{Order, Rows, Table, WritableRows, number};
use crate::store::rows::view::{View, decode_record};

/// Key in [`Table::Meta`] of the number of changes that have left a blob unused.
pub(crate) const DROPPED_BLOBS: &[u8] = b"blobs";

/// Key of the [`Ledger`] in [`Table::Meta`].
const FETCHED: &[u8] = b"fetched";
const DAY_MS: u64 = 86_400_000;
/// Size that a file counts for at least. It bounds the number of files, and of charges.
const MIN_BYTES: u64 = 256 << 10;

/// Offer in the history, with all that its transfer depends on.
#[derive(Clone)]
pub(crate) struct Offer {
    pub(crate) row: u64,
    pub(crate) id: MessageId,
    pub(crate) is_outgoing: bool,
    pub(crate) peer: Peer,
    pub(crate) description: FileOffer,
    pub(crate) file: FileRow,
}

impl Offer {
    pub(crate) fn is_stored(&self) -> bool {
        self.file.stored_unix_ms > 0
    }

    /// Returns the transfer as far as the store knows it.
    pub(crate) fn transfer(&self) -> Transfer {
        let (state, done_bytes) = match self.decided() {
            TransferState::Waiting if self.peer.is_held() => {
                (TransferState::Held, self.file.done_bytes)
            }
            TransferState::Complete => (TransferState::Complete, self.description.size_bytes),
            state => (state, self.file.done_bytes),
        };
        Transfer { state, done_bytes, is_stored: self.is_stored() }
    }

    /// Returns the state that follows from the two decisions.
    pub(crate) fn decided(&self) -> TransferState {
        let (ours, theirs) = (self.file.ours(), self.file.theirs());
        let recipient = if self.is_outgoing { theirs } else { ours };
        match (ours, theirs) {
            (Decision::Removed, _) => TransferState::Removed,
            _ if self.is_outgoing && !self.is_stored() => TransferState::Removed,
            _ if recipient == Decision::Complete || self.peer.state.is_self => {
                TransferState::Complete
            }
            (Decision::Corrupt, _) | (_, Decision::Corrupt) => TransferState::Corrupt,
            (_, Decision::Removed) if self.is_outgoing => TransferState::Declined,
            (_, Decision::Removed) => TransferState::Withdrawn,
            (Decision::Paused, _) => TransferState::Paused,
            _ if recipient == Decision::Undecided => TransferState::Offered,
            (_, Decision::Paused) => TransferState::PausedByPeer,
            _ => TransferState::Waiting,
        }
    }

    fn drop_blob(&mut self) {
        self.file =
            FileRow { ours: self.file.ours, theirs: self.file.theirs, ..FileRow::default() };
    }
}

impl<R: Rows> View<'_, R> {
    /// Returns the offer in a row, if there is one.
    pub(crate) fn offer(&self, row: u64) -> Result<Option<Offer>, StoreError> {
        let Some(record) = self.message_row(row)? else { return Ok(None) };
        let (envelope, content) = record.open()?;
        let Some(Kind::File(description)) = content.kind else { return Ok(None) };
        let (id, peer, file) =
            (id_of(&envelope)?, self.peer(record.peer)?, self.file_row(row)?.unwrap_or_default());
        Ok(Some(Offer { row, id, is_outgoing: record.is_outgoing, peer, description, file }))
    }

    /// Returns the offers whose download has to go on, oldest first.
    pub(crate) fn transfers(&self) -> Result<Vec<Offer>, StoreError> {
        let mut offers = Vec::new();
        for (key, _) in self.rows_from(Table::Transfers, 0, usize::MAX)? {
            offers.extend(self.offer(number(&key)?)?.filter(|it| !it.peer.is_held()));
        }
        Ok(offers)
    }

    /// Returns the newest `limit` offers below a row, without those of strangers, oldest first.
    pub(crate) fn files(&self, mut before: u64, limit: usize) -> Result<Vec<Message>, StoreError> {
        let mut found = Vec::new();
        while found.len() < limit
            && let Some((key, _)) = self
                .rows
                .scan(
                    Table::Files,
                    &[],
                    &before.saturating_sub(1).to_be_bytes(),
                    Order::Descending,
                    1,
                )?
                .pop()
        {
            before = number(&key)?;
            found.extend(self.message(before)?.filter(|it| !it.is_stranger));
        }
        found.reverse();
        Ok(found)
    }

    /// Returns the files that have a blob, with their rows.
    pub(crate) fn files_with_blobs(&self) -> Result<Vec<(u64, FileRow)>, StoreError> {
        let mut files = Vec::new();
        for (key, value) in self.rows_from(Table::Files, 0, usize::MAX)? {
            files.extend(
                Some((number(&key)?, decode_record::<FileRow>(&value)?))
                    .filter(|it| !it.1.key.is_empty()),
            );
        }
        Ok(files)
    }

    pub(in crate::store) fn file_row(&self, row: u64) -> Result<Option<FileRow>, StoreError> {
        self.record(Table::Files, &row.to_be_bytes())
    }
}

impl<C: WritableRows> View<'_, C> {
    /// Applies an action of our user. `new_key` is for the blob, if one is needed.
    pub(crate) fn act_on_file(
        &self,
        origin: Origin,
        row: u64,
        action: FileAction,
        new_key: &[u8],
    ) -> Result<Result<(), FileError>, StoreError> {
        use TransferState::{Complete, Offered, Paused, PausedByPeer, Waiting};
        let Some(mut offer) = self.offer(row)? else { return Ok(Err(FileError::NotAFile)) };
        let decision = match (action, offer.decided()) {
            (FileAction::Remove, _) => Decision::Removed,
            (FileAction::Pause, Waiting | Paused | PausedByPeer) => Decision::Paused,
            (FileAction::Pause, Offered) if offer.is_outgoing => Decision::Paused,
            (FileAction::Pause, _) => return Ok(Err(FileError::NotActive)),
            _ if offer.is_outgoing && !offer.is_stored() => return Ok(Err(FileError::NotStored)),
            _ if offer.is_outgoing => Decision::Active,
            (_, Complete) => return Ok(Ok(())),
            _ if !offer.peer.is_known || offer.peer.is_held() => {
                return Ok(Err(FileError::NotAContact));
            }
            _ => {
                // The sender's answer decides: a restored store may have missed a later decision.
                offer.file.set_theirs(Decision::Undecided);
                if offer.file.key.is_empty() {
                    offer.file.key = new_key.to_vec();
                }
                Decision::Active
            }
        };
        offer.peer.state.controls = 0;
        self.decide_file(origin, offer, decision).map(Ok)
    }

    /// Records a decision of this side, and sends it unless the recipient had the file already.
    pub(crate) fn decide_file(
        &self,
        origin: Origin,
        mut offer: Offer,
        decision: Decision,
    ) -> Result<(), StoreError> {
        // A restored store may have missed a pause, so its end is always sent.
        let is_news = (offer.file.ours() != decision || decision == Decision::Active)
            && offer.decided() != TransferState::Complete;
        if is_news && offer.peer.is_known && !offer.peer.state.is_superseded {
            let status = FileStatus {
                message_id: offer.id.to_vec(),
                is_own_message: offer.is_outgoing,
                decision: decision.into(),
            };
            self.enqueue(
                origin,
                &mut offer.peer,
                0,
                MessageId::generate(),
                &of_kind(Kind::FileStatus(status)),
            )?;
            self.put_peer(&offer.peer)?;
        }
        offer.file.set_ours(decision);
        match decision {
            Decision::Complete => offer.file.stored_unix_ms = origin.unix_ms,
            Decision::Removed | Decision::Corrupt => offer.drop_blob(),
            _ => {}
        }
        self.save_offer(&offer)
    }

    /// Records a decision of the other side.
    pub(crate) fn record_decision(&self, row: u64, decision: Decision) -> Result<(), StoreError> {
        let Some(mut offer) = self.offer(row)? else { return Ok(()) };
        offer.file.set_theirs(decision);
        if matches!(offer.decided(), TransferState::Withdrawn | TransferState::Corrupt)
            && !offer.is_outgoing
        {
            // Our user decides again, if the sender should take it back.
            offer.file.set_ours(Decision::Undecided);
            offer.drop_blob();
        }
        self.save_offer(&offer)
    }

    /// Gives an offer its complete blob, unless it has one.
    pub(crate) fn attach(
        &self,
        mut offer: Offer,
        key: &[u8],
        now_unix_ms: u64,
    ) -> Result<(), StoreError> {
        if offer.is_stored() {
            return Ok(());
        }
        (offer.file.key, offer.file.stored_unix_ms) = (key.to_vec(), now_unix_ms);
        offer.file.set_ours(if offer.is_outgoing { Decision::Active } else { Decision::Complete });
        self.save_offer(&offer)
    }

    /// Records the progress of the blob with this key. It is no entry of the journal.
    pub(crate) fn record_progress(
        &self,
        row: u64,
        key: &[u8],
        done_bytes: u64,
    ) -> Result<(), StoreError> {
        let Some(file) = self.file_row(row)?.filter(|it| it.key == key) else { return Ok(()) };
        self.set_file(row, Some(&FileRow { done_bytes, ..file }))
    }

    /// Replaces or removes the file of a row.
    pub(crate) fn set_file(&self, row: u64, new: Option<&FileRow>) -> Result<(), StoreError> {
        let (key, old) = (row.to_be_bytes(), self.file_row(row)?);
        if old
            .as_ref()
            .is_some_and(|old| !old.key.is_empty() && new.is_none_or(|new| new.key != old.key))
        {
            self.put_number(
                Table::Meta,
                DROPPED_BLOBS,
                self.number(Table::Meta, DROPPED_BLOBS)?.unwrap_or(0) + 1,
            )?;
        }
        match (old, new) {
            (_, Some(new)) => self.put_record(Table::Files, &key, new),
            (Some(_), None) => {
                self.rows.remove(Table::Files, &key).and(self.rows.remove(Table::Transfers, &key))
            }
            (None, None) => Ok(()),
        }
    }

    fn save_offer(&self, offer: &Offer) -> Result<(), StoreError> {
        if self.offer(offer.row)?.is_some_and(|old| old.transfer() != offer.transfer()) {
            self.journal_message(UpdateKind::File, &offer.peer, offer.row);
        }
        match offer.decided() {
            TransferState::Waiting if !offer.is_outgoing => {
                self.rows.put(Table::Transfers, &offer.row.to_be_bytes(), &[])?
            }
            _ => self.rows.remove(Table::Transfers, &offer.row.to_be_bytes())?,
        }
        self.set_file(offer.row, Some(&offer.file))
    }
}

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
