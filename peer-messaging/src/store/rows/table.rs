//! Tables of the store, and operations on their rows.

use crate::store::error::StoreError;

/// Tables of the store. Keys contain fixed texts, internal numbers and keyed hashes, but never
/// names of people. Values are encrypted unless stated otherwise. The names and the order of the
/// tables are part of the disk format, and names are never reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Table {
    /// Maps fixed texts to values: `check`, `owner` and `profile`; and to numbers (unencrypted):
    /// `format`, `generation`, `revision`, `blobs` (changes that left one unused), `keep-messages`
    /// and `keep-files` (seconds), `restored`, `journal` (last dropped cursor), `contents` (version
    /// last interpreted), `removed`, `imported` and `indexed` (highest rows). `order` has runs of
    /// rows (unencrypted), and keys that begin with `changes` are for messages that are not here.
    /// Those that begin with `queued` are the index of [`crate::store::delivery::outbox`].
    /// `deleting` belongs to [`crate::store::cleanup::deletion`] (unencrypted), and `fetched` to
    /// [`crate::store::delivery::file`]. Keys that begin with `clock` belong to
    /// [`crate::store::cleanup::time`] (unencrypted).
    Meta,
    /// Maps a peer number to a [`crate::store::rows::record::PeerRow`].
    Peers,
    /// Maps the hash of an account id to a peer number (unencrypted).
    Accounts,
    /// Maps the hash of a username to the number of the peer pinned to it (unencrypted).
    Names,
    /// Maps a row number to a [`crate::store::rows::record::MessageRow`]. Row numbers rise in order
    /// of arrival.
    Messages,
    /// Peer and row number of each message, without a value. Lists the messages of one person.
    Conversations,
    /// Maps the hash of a message id, followed by the peer number of its author (0 for ours), to a
    /// row number (unencrypted; 0 for a control message). Entries outlive their messages, so that a
    /// repeated delivery brings none back.
    Ids,
    /// Maps peer number and sequence number to a [`crate::store::rows::record::OutboxRow`], for
    /// outgoing envelopes without a final answer.
    Outbox,
    /// Peer and row number of each incoming message that was not shown, without a value.
    Unread,
    /// Maps peer number and hash of a device id to a [`crate::store::rows::record::DeviceRow`].
    Devices,
    /// Maps peer and row number to a read receipt that was not sent yet.
    Due,
    /// Maps a peer number to two counts (unencrypted): outgoing messages without a final answer,
    /// and incoming messages that were not shown. Number 0 has the total of all outgoing messages;
    /// its second count is no longer used.
    Counts,
    /// Maps a peer number to two counts (unencrypted): the messages that a stranger left, and their
    /// bytes. The hash of a network has the total of all strangers who first wrote from there.
    /// Number 0 has the total of all strangers.
    Strangers,
    /// Maps a peer number to an unsent text.
    Drafts,
    /// Time and row number of each message whose timer runs, without a value.
    Expiries,
    /// Row number of each message of a newer program, without a value.
    Unknown,
    /// Maps the last cursor of a commit to a [`crate::store::rows::record::JournalRow`].
    Journal,
    /// Maps the first row of a segment of the search index to its size in bytes (unencrypted).
    Segments,
    /// Maps segment, bucket and chunk to a part of the search index.
    Postings,
    /// Maps the row number of an offer to a [`crate::store::rows::record::FileRow`].
    Files,
    /// Row number of each accepted offer whose download is neither paused nor over, without a
    /// value.
    Transfers,
}

impl Table {
    /// All tables, used to create them.
    pub(crate) const ALL: [Self; 21] = [
        Self::Meta,
        Self::Peers,
        Self::Accounts,
        Self::Names,
        Self::Messages,
        Self::Conversations,
        Self::Ids,
        Self::Outbox,
        Self::Unread,
        Self::Devices,
        Self::Due,
        Self::Counts,
        Self::Strangers,
        Self::Drafts,
        Self::Expiries,
        Self::Unknown,
        Self::Journal,
        Self::Segments,
        Self::Postings,
        Self::Files,
        Self::Transfers,
    ];

    /// Names of the tables that only format 1 had.
    pub(crate) const RETIRED: [&str; 4] = ["ids", "outbox", "delivered", "due"];

    /// Returns `true` if the database encrypts each value. [`Table::Meta`] and [`Table::Postings`]
    /// are given encrypted values.
    pub(crate) fn is_sealed(self) -> bool {
        matches!(
            self,
            Self::Peers
                | Self::Messages
                | Self::Outbox
                | Self::Devices
                | Self::Due
                | Self::Drafts
                | Self::Journal
                | Self::Files
        )
    }

    /// Returns the name on disk.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Meta => "meta",
            Self::Peers => "peers",
            Self::Accounts => "accounts",
            Self::Names => "names",
            Self::Messages => "messages",
            Self::Conversations => "conversations",
            Self::Ids => "message-ids",
            Self::Outbox => "envelopes",
            Self::Unread => "unread",
            Self::Devices => "devices",
            Self::Due => "receipts",
            Self::Counts => "tallies",
            Self::Strangers => "strangers",
            Self::Drafts => "drafts",
            Self::Expiries => "expiries",
            Self::Unknown => "unknown",
            Self::Journal => "journal",
            Self::Segments => "segments",
            Self::Postings => "postings",
            Self::Files => "files",
            Self::Transfers => "transfers",
        }
    }
}

/// Order in which rows are scanned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Order {
    Ascending,
    Descending,
}

/// Key with its value.
pub(crate) type Row = (Vec<u8>, Vec<u8>);

/// Read access to rows.
pub(crate) trait Rows {
    /// Returns the value stored under `key`.
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError>;

    /// Returns at most `limit` rows with keys from `first` to `last`, both included.
    fn scan(
        &self,
        table: Table,
        first: &[u8],
        last: &[u8],
        order: Order,
        limit: usize,
    ) -> Result<Vec<Row>, StoreError>;
}

/// Write access to rows. All changes of one group become durable together or not at all.
pub(crate) trait WritableRows: Rows {
    /// Stores a value. Replaces an existing one.
    fn put(&self, table: Table, key: &[u8], value: &[u8]) -> Result<(), StoreError>;

    /// Removes a row if it exists.
    fn remove(&self, table: Table, key: &[u8]) -> Result<(), StoreError>;
}

impl<R: Rows> Rows for &R {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        (**self).get(table, key)
    }

    fn scan(
        &self,
        table: Table,
        first: &[u8],
        last: &[u8],
        order: Order,
        limit: usize,
    ) -> Result<Vec<Row>, StoreError> {
        (**self).scan(table, first, last, order, limit)
    }
}

impl<C: WritableRows> WritableRows for &C {
    fn put(&self, table: Table, key: &[u8], value: &[u8]) -> Result<(), StoreError> {
        (**self).put(table, key, value)
    }

    fn remove(&self, table: Table, key: &[u8]) -> Result<(), StoreError> {
        (**self).remove(table, key)
    }
}

/// Returns a key made of two numbers. It sorts by the first number, then by the second.
pub(crate) fn pair(first: u64, second: u64) -> [u8; 16] {
    let mut key = [0; 16];
    key[..8].copy_from_slice(&first.to_be_bytes());
    key[8..].copy_from_slice(&second.to_be_bytes());
    key
}

/// Returns the number in eight bytes of a key or value. Fails if the length is not eight.
pub(crate) fn number(bytes: &[u8]) -> Result<u64, StoreError> {
    let bytes = bytes
        .try_into()
        .map_err(|_| StoreError::Damaged("a stored number has the wrong length"))?;
    Ok(u64::from_be_bytes(bytes))
}

/// Returns the second number of a [`pair`].
pub(crate) fn second(key: &[u8]) -> Result<u64, StoreError> {
    number(key.get(8..).unwrap_or_default())
}

/// Returns the first number of a [`pair`].
pub(crate) fn first(key: &[u8]) -> Result<u64, StoreError> {
    number(key.get(..8).unwrap_or_default())
}
