//! The cursor of `storage.scan`. It travels in the arguments and answers that match.wit has, so that a module which
//! uses it loads on every node.

use bytes::Bytes;

use super::event::Entry;
use crate::wasm::Manifest;

/// The most values that one scan returns, whatever its limit.
pub const SCAN_MAX: u32 = 1_000;

/// Stands between the prefix and the cursor. No key can be written with U+0000.
const SEPARATOR: &str = "\0>";

/// The key of the entry that follows the values when more remain. Its `version` is the cursor.
const MORE: &str = "\0";

/// Splits the `prefix` of a scan into the prefix itself and the key after which it continues.
pub fn split(prefix: &str) -> (&str, Option<&str>) {
    match prefix.split_once(SEPARATOR) {
        Some((prefix, after)) => (prefix, Some(after)),
        None => (prefix, None),
    }
}

/// Cuts values off at the limit, and adds the entry with the cursor if any were beyond it.
pub fn page(mut entries: Vec<Entry>, limit: u32) -> Vec<Entry> {
    if entries.len() > limit as usize {
        entries.truncate(limit as usize);
        let more = entries.last().map(|last| Entry {
            key: MORE.into(),
            data: Bytes::new(),
            version: last.key.clone(),
        });
        entries.extend(more);
    }
    entries
}

/// Removes the cursor from the answer for a module that would take it for a value. Returns whether it did.
pub fn withhold_cursor(entries: &mut Vec<Entry>, manifest: &Manifest) -> bool {
    let knows = |(key, value): &(String, String)| key == "scan" && value == "cursor";
    !manifest.extra.iter().any(knows) && entries.pop_if(|last| last.key == MORE).is_some()
}
