//! The part of the client protocol that is about a player's own values.

use super::payload::{Payload, PayloadOut};

/// `storage.*`: a client's requests for the player's stored values. With `module`, they can only read what that module stores for them.
#[derive(Debug, Clone, PartialEq)]
pub enum StorageRequest {
    /// Reads one of the player's values.
    ///
    /// Answered by `storage.value`. Refused with `storage.not_found`, `module.not_found`, `module.unsigned`, `module.invalid`.
    Get {
        /// The collection: 1 to 64 of a-z, A-Z, 0-9, `-`, `_` and `.`.
        collection: String,
        /// The key: 1 to 128 bytes of text without control characters.
        key: String,
        /// A module's name, to read what that module stores for the player. Default: the player's own values.
        module: Option<String>,
    },
    /// Writes one of the player's values.
    ///
    /// Answered by `storage.stored`. Refused with `storage.conflict`, `storage.too_large`, `forbidden`.
    Put {
        /// The collection, as in `storage.get`.
        collection: String,
        /// The key, as in `storage.get`.
        key: String,
        /// The value: JSON of at most `limits.storage_value` bytes, whatever the codec of any module.
        value: Payload,
        /// Writes only if the value still has this version; `""` writes only if there is no value. Default: writes
        /// unconditionally.
        version: Option<String>,
        /// A module's values are read-only for players, so naming one is `forbidden`. Default: the player's own values.
        module: Option<String>,
    },
    /// Deletes one of the player's values.
    ///
    /// Answered by `storage.deleted`. Refused with `storage.not_found`, `storage.conflict`, `forbidden`.
    Delete {
        /// The collection, as in `storage.get`.
        collection: String,
        /// The key, as in `storage.get`.
        key: String,
        /// Deletes only if the value still has this version. Default: deletes unconditionally.
        version: Option<String>,
        /// Naming a module is `forbidden`, as in `storage.put`. Default: the player's own values.
        module: Option<String>,
    },
    /// Lists values of a collection in the order of their keys. An answer ends after 256 KiB of values.
    ///
    /// Answered by `storage.listed`. Refused with `module.not_found`, `module.unsigned`, `module.invalid`.
    List {
        /// The collection, as in `storage.get`.
        collection: String,
        /// Only keys with this prefix. Default: all.
        key: Option<String>,
        /// How many values, at most 1,000. Default: 100.
        limit: Option<u32>,
        /// The `cursor` of the previous page. Default: the first value.
        cursor: Option<String>,
        /// A module's name, as in `storage.get`. Default: the player's own values.
        module: Option<String>,
    },
}

/// The answers to a client's `storage.*` requests.
#[derive(Debug, Clone, PartialEq)]
pub enum StorageMessage {
    /// The value that was asked for.
    Value {
        /// The collection that the request named.
        collection: String,
        entry: StoredValue,
    },
    /// The value is written.
    Stored {
        /// The value's new version.
        version: String,
    },
    /// The value is gone.
    Deleted,
    /// The values that were asked for.
    Listed {
        /// The collection that the request named.
        collection: String,
        /// The values, in the order of their keys.
        values: Vec<StoredValue>,
        /// The cursor for the next page. Absent on the last page.
        cursor: Option<String>,
    },
}

/// One value.
#[derive(Debug, Clone, PartialEq)]
pub struct StoredValue {
    /// The value's key.
    pub key: String,
    /// The value. If a module with the codec `binary` stored it, it is base64 text in JSON and raw bytes in MessagePack.
    pub value: PayloadOut,
    /// The value's version, for `version` of `storage.put` and `storage.delete`.
    pub version: String,
}
