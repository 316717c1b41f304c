//! Contacts and messages in a form that another store of the same account merges with its own.

pub(super) mod unsent;

use prost::Message as _;
use telegraph_proto::account::{AccountId, DeviceId, Username};
use telegraph_proto::peer::content::Kind;
use telegraph_proto::peer::file_status::Decision;

use crate::model::content;
use crate::model::message::{IMPORTED_UNSENT, Message};
use crate::store::delivery::file::Offer;
use crate::store::error::StoreError;
use crate::store::export::unsent::UnsentChange;
use crate::store::history::message::{CHUNK, OWN};
use crate::store::history::placement::Placement;
use crate::store::people::peer::Peer;
use crate::store::rows::record::{
    ConversationRow, DeviceRow, FileRow, MessageRow, PeerRow, content_of, decode, id_of,
};
use crate::store::rows::table::{Rows, Table, WritableRows};
use crate::store::rows::view::View;

/// Key of the highest imported row in [`Table::Meta`].
const IMPORTED: &[u8] = b"imported";

/// Part of an export.
#[derive(Default)]
pub struct ExportPage {
    /// Input for [`crate::Messenger::import`], not encrypted.
    pub records: Vec<u8>,
    /// The same messages as users see them.
    pub messages: Vec<Message>,
    /// Number of disappearing messages, which are left out.
    pub disappearing: u64,
    /// Position of the next page, if there is one.
    pub next: Option<u64>,
}

/// Result of the import of one page.
#[derive(Debug, Default)]
pub struct Imported {
    /// Number of messages that were missing here.
    pub messages: u64,
    /// Offers whose files are missing here: each number in the export, with the one in this store.
    pub files: Vec<(u64, u64)>,
    /// Contacts that have another key here than in the export. One that is in use here stays; any
    /// other has to be accepted.
    pub other_keys: Vec<Username>,
}

/// Result of the import of one page, with its effect on the messages that were here.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Merged {
    /// Additions.
    pub added: Imported,
    /// Number of messages that took an edit, a deletion, a reaction or a stage from the export.
    pub changed: u64,
    /// Number of messages that keep another text or reaction than the export has.
    pub kept: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Records {
    #[prost(message, repeated, tag = "1")]
    contacts: Vec<PeerRow>,
    #[prost(message, repeated, tag = "2")]
    messages: Vec<MessageRecord>,
    /// Display name of our user, with the contacts. Older exports have only the one sent to each.
    #[prost(string, optional, tag = "3")]
    display_name: Option<String>,
    /// On the last page, after the messages that they concern.
    #[prost(message, repeated, tag = "4")]
    pub(crate) unsent: Vec<UnsentChange>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct MessageRecord {
    #[prost(uint64, tag = "1")]
    number: u64,
    /// Account of the other user.
    #[prost(bytes = "vec", tag = "2")]
    with: Vec<u8>,
    #[prost(message, required, tag = "3")]
    row: MessageRow,
    /// Position of the sender's device, so that its next message shows no gap.
    #[prost(message, optional, tag = "4")]
    device: Option<DeviceRow>,
    /// Decision of the other user about the file.
    #[prost(int32, tag = "5")]
    their_decision: i32,
}

impl<R: Rows> View<'_, R> {
    /// Returns the contacts for position 0, and otherwise messages from that place on.
    pub(crate) fn export(&self, from: u64) -> Result<ExportPage, StoreError> {
        let (mut page, mut records) = (ExportPage::default(), Records::default());
        if from == 0 {
            let mut peers = self.newest_peers(usize::MAX, |it| {
                it.is_known || it.is_blocked || it.state.is_verified
            })?;
            peers.sort_by_key(|it| (it.state.is_superseded, it.number));
            records.contacts = peers.iter().map(Peer::to_row).collect();
            records.display_name = Some(self.display_name()?);
            return Ok(ExportPage { records: records.encode_to_vec(), next: Some(1), ..page });
        }
        let order = self.order()?;
        for (number, row) in self.records_in(order.numbers(from..u64::MAX), CHUNK)? {
            let (peer, envelope) = (self.peer(row.peer)?, decode(&row.envelope)?);
            page.next = Some(order.place(number) + 1);
            if row.expires_unix_ms > 0 || content_of(&envelope)?.expires_after_seconds > 0 {
                page.disappearing += 1;
            } else if peer.is_known {
                let device = match DeviceId::from_slice(&envelope.from_device_id) {
                    Ok(id) if !row.is_outgoing => {
                        self.record(Table::Devices, &self.device_key(peer.number, &id))?
                    }
                    _ => None,
                };
                let (with, their_decision) = (
                    peer.account_id().as_bytes().to_vec(),
                    self.offer(number)?.map_or(0, |it| it.file.theirs),
                );
                records.messages.push(MessageRecord { number, with, row, device, their_decision });
                page.messages.extend(self.message(number)?);
            }
        }
        if page.next.is_none() {
            records.unsent = self.unsent_changes()?;
        }
        Ok(ExportPage { records: records.encode_to_vec(), ..page })
    }

    pub(crate) fn last_imported(&self) -> Result<u64, StoreError> {
        Ok(self.number(Table::Meta, IMPORTED)?.unwrap_or(0))
    }
}

impl<C: WritableRows> View<'_, C> {
    /// Adds what is missing or later. Fails with [`StoreError::Damaged`] if a record is invalid.
    pub(crate) fn import(&self, records: &Records) -> Result<Merged, StoreError> {
        let mut result = Merged::default();
        let mut placement = Placement { order: self.order()?, previous: None };
        let sent = records
            .contacts
            .iter()
            .map(|it| &it.state.sent_display_name)
            .rfind(|it| !it.is_empty());
        if let Some(name) = records.display_name.as_ref().or(sent)
            && content::check_label(name).is_ok()
        {
            self.adopt_display_name(name)?;
        }
        for contact in &records.contacts {
            result
                .added
                .other_keys
                .extend(self.import_contact(Peer::from_row(0, contact.clone())?)?);
        }
        for record in &records.messages {
            let row = self.import_message(record, &mut placement, &mut result)?;
            // A file that was withdrawn must not be fetched after all.
            let is_withdrawn = |it: &Offer| it.is_outgoing && it.file.ours() == Decision::Removed;
            if self.offer(row)?.is_some_and(|it| !it.is_stored() && !is_withdrawn(&it)) {
                result.added.files.push((record.number, row));
            }
        }
        self.put_order(&placement.order).map(|()| result)
    }

    /// Adds a contact. Returns its name if that has another key here.
    fn import_contact(&self, old: Peer) -> Result<Option<Username>, StoreError> {
        let mut peer = self.peer_with_key(&old.public_key()?)?;
        let here = peer.state.clone();
        if !peer.is_known && !peer.is_blocked {
            peer.state = ConversationRow {
                is_superseded: peer.state.is_superseded,
                is_verified: peer.state.is_verified,
                has_outbox_index: peer.state.has_outbox_index,
                ..old.state.clone()
            };
            peer.is_blocked = old.is_blocked;
            peer.new_public_key = peer.new_public_key.or(old.new_public_key);
        }
        peer.state.is_retired = here.is_retired || old.state.is_retired;
        merge_state(&mut peer.state, here, &old.state);
        if old.is_known {
            self.make_known(&mut peer)?;
        }
        peer.state.is_verified |= old.state.is_verified;
        let mut other_key = None;
        if let Some(name) =
            old.username.filter(|name| peer.username.as_ref().is_none_or(|it| it == name))
        {
            match self.peer_named(&name)? {
                None => self.set_username(&mut peer, &name)?,
                // A key that was only looked up is a new one, which our user has to accept.
                Some(mut current)
                    if current.number != peer.number
                        && !current.is_known
                        && !current.is_blocked
                        && !current.state.is_verified
                        && !old.state.is_superseded =>
                {
                    (current.username, peer.new_public_key) = (None, Some(current.public_key()?));
                    self.put_peer(&current)?;
                    self.set_username(&mut peer, &name)?;
                    other_key = Some(name);
                }
                Some(current) if !self.with_predecessors(&current)?.contains(&peer.number) => {
                    let mut oldest = self
                        .peer(self.with_predecessors(&current)?.pop().unwrap_or(current.number))?;
                    (peer.username, peer.state.is_superseded) = (Some(name.clone()), true);
                    oldest.predecessor = peer.number;
                    self.put_peer(&oldest)?;
                    other_key = (!old.state.is_superseded).then_some(name);
                }
                Some(_) => {}
            }
        }
        self.journal_conversation(&peer);
        self.put_peer(&peer).map(|()| other_key)
    }

    /// Adds or merges a message, and sends nothing for it. Returns its row.
    fn import_message(
        &self,
        old: &MessageRecord,
        placement: &mut Placement,
        result: &mut Merged,
    ) -> Result<u64, StoreError> {
        let invalid = || StoreError::Damaged("an imported message is invalid");
        let mut peer = self
            .peer_of(&AccountId::from_slice(&old.with).map_err(|_| invalid())?)?
            .ok_or_else(invalid)?;
        let mut record = MessageRow { peer: peer.number, expires_unix_ms: 0, ..old.row.clone() };
        let envelope = decode(&record.envelope)?;
        let id_key =
            self.id_key(if record.is_outgoing { OWN } else { peer.number }, id_of(&envelope)?);
        let content = match record.is_deleted {
            true => Some(content_of(&envelope)?),
            false => content::parse(&envelope.content).map_err(|_| invalid())?,
        };
        record.is_unknown = content.as_ref().is_none_or(content::is_control);
        if let Some(row) = self.number(Table::Ids, &id_key)?
            && let here = self.message_row(row)?
            && (row == 0 || here.is_some())
        {
            if let Some(here) = here {
                let (is_changed, differs) = self.merge_message(row, &here, &record)?;
                result.changed += u64::from(is_changed);
                result.kept += u64::from(differs);
            }
            return Ok(row);
        }
        self.apply_kept(&mut record)?;
        // The exporting device may have shown it since, or sent it.
        record.is_showing = true;
        if record.is_pending() {
            IMPORTED_UNSENT.clone_into(&mut record.failed);
        }
        let row = self.next_row()?;
        self.place(placement, row, record.added_unix_ms()?)?;
        result.added.messages += 1;
        if !record.is_deleted && content.is_some_and(|it| matches!(it.kind, Some(Kind::File(_)))) {
            self.set_file(
                row,
                Some(&FileRow { theirs: old.their_decision, ..FileRow::default() }),
            )?;
        }
        if let (Some(device), Ok(id)) =
            (&old.device, DeviceId::from_slice(&envelope.from_device_id))
            && self.owner()?.starts_with(&envelope.to_account_id)
            && let key = self.device_key(peer.number, &id)
            && self
                .record::<DeviceRow>(Table::Devices, &key)?
                .is_none_or(|it| it.received_up_to < device.received_up_to)
        {
            self.put_record(Table::Devices, &key, device)?;
        }
        // The peer is not saved, so an archived conversation stays so.
        peer.state.is_archived = false;
        self.add_message(&mut peer, row, &record)?;
        self.put_number(Table::Ids, &id_key, row)?;
        self.put_number(Table::Meta, IMPORTED, row).map(|()| row)
    }
}

/// Completes the state of a conversation. The later timer holds, and names that are here stay.
fn merge_state(state: &mut ConversationRow, here: ConversationRow, exported: &ConversationRow) {
    (state.timer_revision, state.timer_seconds) = (here.timer_revision, here.timer_seconds)
        .max((exported.timer_revision, exported.timer_seconds));
    let either = |here: String, other: &str| if here.is_empty() { other.to_owned() } else { here };
    state.nickname = either(here.nickname, &exported.nickname);
    state.display_name = either(here.display_name, &exported.display_name);
    if !here.shown_account.is_empty() {
        state.shown_account = here.shown_account;
    }
}

impl std::fmt::Debug for ExportPage {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ExportPage").field("next", &self.next).finish_non_exhaustive()
    }
}
