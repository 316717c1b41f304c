//! Places of the messages in the history: stored, searched by time, and given to imported ones.

use std::ops::Range;

use crate::model::order::HistoryOrder;
use crate::store::error::StoreError;
use crate::store::rows::record::MessageRow;
use crate::store::rows::table::{Order, Rows, Table, WritableRows, first, number, pair, second};
use crate::store::rows::view::{View, decode_record};

/// Key of the runs of the [`HistoryOrder`] in [`Table::Meta`].
const ORDER: &[u8] = b"order";
/// Time by which a message may be older than the one before it, and still follow it. Clocks are
/// read before the turn to write, and are adjusted.
const DISORDER_MS: u64 = 2000;

/// Order that is being given further messages, by rising rows.
pub(crate) struct Placement {
    pub(crate) order: HistoryOrder,
    /// Row and time of the message before the next one, if it was just placed.
    pub(crate) previous: Option<(u64, u64)>,
}

impl<R: Rows> View<'_, R> {
    pub(crate) fn order(&self) -> Result<HistoryOrder, StoreError> {
        let run = |bytes| {
            Some(first(bytes)?..second(bytes)?)
                .filter(|it| !it.is_empty())
                .ok_or(StoreError::Damaged("the saved order of messages is invalid"))
        };
        let bytes = self.rows.get(Table::Meta, ORDER)?.unwrap_or_default();
        Ok(HistoryOrder { runs: bytes.chunks(16).map(run).collect::<Result<_, _>>()? })
    }

    /// Returns the first `limit` messages in these runs of rows.
    pub(crate) fn records_in(
        &self,
        runs: Vec<Range<u64>>,
        limit: usize,
    ) -> Result<Vec<(u64, MessageRow)>, StoreError> {
        let mut found = Vec::new();
        for run in runs {
            let (first, last) = (run.start.to_be_bytes(), (run.end - 1).to_be_bytes());
            let more = limit - found.len();
            for (key, it) in
                self.rows.scan(Table::Messages, &first, &last, Order::Ascending, more)?
            {
                found.push((number(&key)?, decode_record(&it)?));
            }
        }
        Ok(found)
    }

    /// Returns the first place of a message that was added at this time or later. Only the clocks
    /// of our user's devices count, so a sender cannot disturb the order.
    pub(crate) fn first_place_since(&self, unix_ms: u64) -> Result<u64, StoreError> {
        self.bisect(&self.order()?, self.next_row()?, unix_ms)
    }

    /// Gives the newest row the place of its time.
    pub(crate) fn place(
        &self,
        placement: &mut Placement,
        row: u64,
        unix_ms: u64,
    ) -> Result<(), StoreError> {
        let Placement { order, previous } = placement;
        if let Some((before, its_ms)) = previous.replace((row, unix_ms))
            && its_ms <= unix_ms.saturating_add(DISORDER_MS)
            && let place = order.place(before) + 1
            && self.first_at(order, place..row)?.is_none_or(|(_, next_ms)| next_ms > unix_ms)
        {
            // The rows of removed messages move along, so that they split no run.
            order.insert(before + 1..row + 1, place);
        } else {
            let place = self.bisect(order, row, unix_ms.saturating_add(1))?;
            order.insert(row..row + 1, place);
        }
        Ok(())
    }

    fn bisect(&self, order: &HistoryOrder, end: u64, unix_ms: u64) -> Result<u64, StoreError> {
        let (mut low, mut high) = (1, end);
        while low < high {
            let middle = u64::midpoint(low, high);
            match self.first_at(order, middle..high)? {
                Some((place, added_ms)) if added_ms < unix_ms => low = place.max(middle) + 1,
                _ => high = middle,
            }
        }
        Ok(low)
    }

    /// Returns place and time of the first message among these places.
    fn first_at(
        &self,
        order: &HistoryOrder,
        places: Range<u64>,
    ) -> Result<Option<(u64, u64)>, StoreError> {
        let found = self.records_in(order.numbers(places), 1)?.pop();
        found.map(|(row, record)| Ok((order.place(row), record.added_unix_ms()?))).transpose()
    }
}

impl<C: WritableRows> View<'_, C> {
    pub(crate) fn put_order(&self, order: &HistoryOrder) -> Result<(), StoreError> {
        let bytes: Vec<u8> = order.runs.iter().flat_map(|it| pair(it.start, it.end)).collect();
        self.rows.put(Table::Meta, ORDER, &bytes)
    }

    /// Places the messages that an older program has imported, once.
    pub(crate) fn place_former_imports(&self) -> Result<(), StoreError> {
        let last = self.last_imported()?;
        if last == 0 || self.rows.get(Table::Meta, ORDER)?.is_some() {
            return Ok(());
        }
        let (mut placement, mut from) = (Placement { order: self.order()?, previous: None }, 1);
        while let Some((row, unix_ms)) =
            self.first_at(&placement.order, from..last.saturating_add(1))?
        {
            self.place(&mut placement, row, unix_ms)?;
            from = row + 1;
        }
        self.put_order(&placement.order)
    }
}
