//! Methods of the messenger for keeping and discarding data: export, backup, retention and
//! compaction.

use std::io::Read;

use prost::Message as _;

use crate::delivery::wake::WakeReason;
use crate::messenger::Messenger;
use crate::messenger::error::MessengerError;
use crate::model::conversation::Retention;
use crate::model::file::FileError;
use crate::store::engine::blob::SealedFile;
use crate::store::error::StoreError;
use crate::store::export::{ExportPage, Imported, Merged, Records};

impl Messenger {
    /// Returns a page of an export: first for position 0, then for each [`ExportPage::next`].
    /// Requests, drafts and disappearing messages are left out.
    pub async fn export(&self, position: u64) -> Result<ExportPage, MessengerError> {
        Ok(self.inner.context.store.read(move |view| view.export(position)).await?)
    }

    /// Adds the contacts and messages of a page that are missing here, all or none. Pages have to
    /// be of this account, and in their order. Repeating one changes nothing.
    ///
    /// The messages get new numbers, and the places of their times. None is sent: an undelivered
    /// one fails with [`crate::message::IMPORTED_UNSENT`]. Messages that are here take deletions
    /// for both, and later edits, reactions and stages. Fails with [`MessengerError::NotAnExport`].
    ///
    /// The last page sends the edits, deletions and reactions that were undelivered.
    pub async fn import(&self, records: &[u8]) -> Result<Imported, MessengerError> {
        Ok(self.merge(records).await?.added)
    }

    /// Like [`Messenger::import`], and also reports on the messages that were here.
    pub async fn merge(&self, records: &[u8]) -> Result<Merged, MessengerError> {
        let records = Records::decode(records).map_err(|_| MessengerError::NotAnExport)?;
        let origin = self.inner.context.origin();
        let own = self.inner.context.identity.public_key;
        let former = self.inner.context.store.former_keys.clone();
        let import = self.inner.context.store.write(move |view| {
            let merged = view.import(&records)?;
            view.retire_own(origin.sender, &own, &former)?;
            Ok((merged, view.send_changes(origin, &records.unsent)?))
        });
        let (merged, recipients) = match import.await {
            Err(StoreError::Damaged(_)) => return Err(MessengerError::NotAnExport),
            outcome => outcome?,
        };
        for peer in recipients {
            self.inner.delivery.wake(peer, WakeReason::NewWork);
        }
        Ok(merged)
    }

    /// Gives an imported offer its file. Fails with [`FileError::Changed`] if that is another one.
    pub async fn import_file(&self, number: u64, file: SealedFile) -> Result<(), MessengerError> {
        let now = self.inner.context.unix_ms();
        let attach = self.inner.context.store.write(move |view| {
            let offer = view.offer(number)?.filter(|it| file.is_described_by(&it.description));
            offer.map(|offer| view.attach(offer, &file.key, now)).transpose()
        });
        Ok(attach.await?.ok_or(FileError::Changed)?)
    }

    /// Passes a copy of the store, as of one moment, to `write`: parts with their names and
    /// lengths, for [`crate::Restore`]. They are as secret as the store, and open with its key.
    /// Unfinished downloads are left out, and begin again.
    ///
    /// Blocks, so call it through [`tokio::task::spawn_blocking`]. Messages go on meanwhile.
    pub fn back_up<E: From<StoreError>>(
        &self,
        write: impl FnMut(&str, u64, &mut dyn Read) -> Result<(), E>,
    ) -> Result<(), E> {
        self.inner.context.store.back_up(write)
    }

    /// Returns the ages from which this device deletes.
    pub fn retention(&self) -> Result<Retention, MessengerError> {
        Ok(self.inner.context.store.read_now(|view| view.retention())?)
    }

    /// Sets these ages. Deletes what is older now, at every start, and once an hour.
    pub async fn set_retention(&self, new: Retention) -> Result<(), MessengerError> {
        let context = &self.inner.context;
        context.store.write(move |view| view.set_retention(new)).await?;
        context.confirm_clock().await;
        Ok(context.store.apply_retention(context.time().earliest()).await?)
    }

    /// Returns the size of a jump of the clock that the directory has not confirmed, in
    /// milliseconds, negative for one into the past. Such a jump deletes nothing, and only hides
    /// disappearing messages. Returns `None` if there is neither a retention nor a running timer.
    pub fn clock_jump_ms(&self) -> Option<i64> {
        let time = self.inner.context.time();
        self.inner
            .context
            .awaits_clock()
            .then(|| time.wall.wrapping_sub(time.believed).cast_signed())
    }

    /// Gives unused space back, and leaves no deleted content in the store's files: copies the rows
    /// into a new database, and overwrites the old one and the log. The journal keeps its newest
    /// 10,000 updates. Changes wait meanwhile.
    ///
    /// Fails with [`StoreError::Full`] without room for the copy.
    pub async fn compact(&self) -> Result<(), MessengerError> {
        Ok(self.inner.context.store.compact().await?)
    }
}
