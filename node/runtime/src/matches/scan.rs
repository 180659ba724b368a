//! Encodes the paging cursor of `storage.scan`. The cursor is embedded in the existing arguments and results of match.wit, so that a module
//! which uses it loads on every node.

use bytes::Bytes;

use super::event::Entry;
use crate::wasm::Manifest;

/// The most values that one scan returns, whatever its limit.
pub const SCAN_MAX: u32 = 1_000;

/// Separates the prefix from the cursor in a scan's `prefix` argument. No stored key can contain U+0000.
const SEPARATOR: &str = "\0>";

/// The key of the extra entry that ends a scan's result when more values remain. That entry's `version` holds the cursor.
const MORE: &str = "\0";

/// Splits the `prefix` of a scan into the prefix itself and the key after which it continues.
pub fn split(prefix: &str) -> (&str, Option<&str>) {
    match prefix.split_once(SEPARATOR) {
        Some((prefix, after)) => (prefix, Some(after)),
        None => (prefix, None),
    }
}

/// Truncates a scan's result to `limit` entries. If there were more, appends an entry that holds the cursor for the next page.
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

/// Removes the cursor entry from a scan's result unless the module opts in to cursors, because it would mistake the entry for a value.
/// Returns whether an entry was removed.
pub fn withhold_cursor(entries: &mut Vec<Entry>, manifest: &Manifest) -> bool {
    let knows = |(key, value): &(String, String)| key == "scan" && value == "cursor";
    !manifest.extra.iter().any(knows) && entries.pop_if(|last| last.key == MORE).is_some()
}
