//! Leaf: accounts, as the rules see them.

use std::net::SocketAddr;

use prost::Message as _;
use telegraph_proto::account::{AccountId, DeviceId, PublicKey, Username};
use telegraph_proto::identity::{AddressBody, SealedKeys, SignedStatement};

use crate::model::password_hash::PasswordHash;

/// Maximum number of addresses of an account: two address families on a few interfaces.
pub const MAX_ADDRESSES: usize = 8;
/// Maximum size of a sealed key, in bytes. A sealed 32-byte key takes less than 200 bytes.
pub(crate) const MAX_SEALED_KEY: usize = 1024;
/// Maximum number of devices of an account. A new one replaces the one added first.
pub(crate) const MAX_DEVICES: usize = 16;
/// Maximum length of a device name, in bytes.
pub const MAX_DEVICE_NAME: usize = 64;

/// A user's account.
///
/// - `account_id` is the hash of `public_key`, and `register` binds it to `username`.
/// - `sequence` is not less than that of any stored statement.
/// - `active_device_id`, if any, is one of `devices`, and all live sessions belong to that device.
/// - `presence_version` rises with every change of presence, and with every action of the user that
///   proves their presence. This invalidates earlier decisions of a leader.
#[derive(Debug, Clone, PartialEq)]
pub struct Account {
    /// Hash of the public key.
    pub account_id: AccountId,
    /// Unique name of the account.
    pub username: Username,
    /// Key that verifies the account's statements.
    pub public_key: PublicKey,
    /// Statement that binds the username to the key.
    pub register: SignedStatement,
    /// Latest address statement; `None` if no address is known.
    pub address: Option<SignedStatement>,
    /// bcrypt hash of the password.
    pub password_hash: PasswordHash,
    /// Version of the password, starting at 1 and incremented by every change.
    pub credential_version: u64,
    /// The account's secret key, sealed under the password and under the recovery code.
    pub sealed_keys: SealedKeys,
    /// Highest sequence number of an accepted statement. The next one must be greater.
    pub sequence: u64,
    /// Known devices, in the order in which they were added; at most 16.
    pub devices: Vec<Device>,
    /// Device that is logged in; `None` if there is none.
    pub active_device_id: Option<DeviceId>,
    /// Whether the account is online.
    pub presence: Presence,
    /// Version of the presence, incremented by every change.
    pub presence_version: u64,
    /// Time of the user's last sign of life, in milliseconds since 1970; 0 if there was none.
    pub last_seen_unix_ms: u64,
    /// Log time of the registration, in milliseconds since 1970.
    pub created_unix_ms: u64,
    /// Whether an operator has forbidden logins. Such an account has no live session.
    pub is_disabled: bool,
}

impl Account {
    /// Returns `true` if the account is online.
    pub fn is_online(&self) -> bool {
        self.presence == Presence::Online
    }

    /// Addresses of the account, in the order to try them; empty if it is not reachable.
    pub fn addresses(&self) -> Vec<SocketAddr> {
        let Some(statement) = &self.address else { return Vec::new() };
        // The format was checked before the statement was accepted. If it is malformed
        // nevertheless, the account has no address.
        let body = AddressBody::decode(statement.body.as_slice()).unwrap_or_default();
        body.addresses.iter().filter_map(|address| address.parse().ok()).collect()
    }

    /// Returns the device that has registered the key, if no other one has logged in with it.
    /// A deletion erases the list of devices, so a revived account has no such device.
    pub fn sole_device(&self) -> Option<DeviceId> {
        match &self.devices[..] {
            [only] if only.added_unix_ms == self.created_unix_ms => Some(only.device_id),
            _ => None,
        }
    }

    /// Removes an address that belongs to another device: the active device would never see the
    /// messages sent there.
    pub(crate) fn drop_address_of_other_device(&mut self, device: DeviceId) {
        let leads_to = self.address.as_ref().map(|statement| {
            AddressBody::decode(statement.body.as_slice()).unwrap_or_default().device_id
        });
        if leads_to.is_some_and(|leads_to| leads_to != device.as_bytes()) {
            self.address = None;
        }
    }

    /// Records an action of the user: the account is online, and earlier decisions about its
    /// presence are void.
    pub(crate) fn set_online(&mut self, now_unix_ms: u64) {
        self.presence = Presence::Online;
        self.presence_version = self.presence_version.saturating_add(1);
        self.record_last_seen(now_unix_ms);
    }

    /// Sets the account offline. Earlier decisions about its presence are void.
    pub(crate) fn set_offline(&mut self) {
        self.presence = Presence::Offline;
        self.presence_version = self.presence_version.saturating_add(1);
    }

    /// Records a sign of life of the user at that time.
    pub(crate) fn record_last_seen(&mut self, at_unix_ms: u64) {
        self.last_seen_unix_ms = self.last_seen_unix_ms.max(at_unix_ms);
    }

    /// Adds a device, or renames it. At the limit, the oldest inactive device is removed.
    pub(crate) fn add_device(&mut self, device_id: DeviceId, name: &str, now_unix_ms: u64) {
        if let Some(known) = self.devices.iter_mut().find(|known| known.device_id == device_id) {
            name.clone_into(&mut known.name);
            return;
        }
        if self.devices.len() >= MAX_DEVICES {
            let active = self.active_device_id;
            let spare = self.devices.iter().position(|known| Some(known.device_id) != active);
            if let Some(spare) = spare {
                self.devices.remove(spare);
            }
        }
        self.devices.push(Device { device_id, name: name.to_owned(), added_unix_ms: now_unix_ms });
        assert!(self.devices.len() <= MAX_DEVICES, "devices of an account are bounded");
    }
}

/// A device of an account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Device {
    /// Identifier, generated with the device's profile.
    pub device_id: DeviceId,
    /// Name that the user gave the device; at most 64 bytes without control characters, may be
    /// empty.
    pub name: String,
    /// Log time of the first login, in milliseconds since 1970.
    pub added_unix_ms: u64,
}

/// Presence of an account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Presence {
    /// No heartbeat within the lease, or logged out.
    Offline,
    /// A heartbeat arrived within the lease.
    Online,
}

/// Remains of a deleted account, which keep its username reserved.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Tombstone {
    pub(crate) account_id: AccountId,
    pub(crate) username: Username,
    /// In log time, milliseconds since 1970; never 0.
    pub(crate) deleted_unix_ms: u64,
    /// Whether the name has passed to another key.
    pub(crate) is_replaced: bool,
}

/// Record of an account id: an account, or the tombstone of a deleted one.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum AccountRecord {
    Account(Box<Account>),
    Tombstone(Tombstone),
}

/// Returns `true` if `name` is acceptable as a device name.
pub(crate) fn is_device_name(name: &str) -> bool {
    name.len() <= MAX_DEVICE_NAME && !name.chars().any(char::is_control)
}
