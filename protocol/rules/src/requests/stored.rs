//! The requests that read values, shared content and counters.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use rookery_protocol::client::JsonText;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

use super::{Read, json_of};
use crate::commit::{Seen, SeenContent};
use crate::counters::{SeenCounter, check_counter};
use crate::lists::{Part, SeenList, Span};
use crate::op::{self, ReadPlayer, Rejection};
use crate::values::{ValueKey, ValueRow};

/// The default and the maximum number of values in one scan. A scan ends early once it exceeds `SCAN_BYTES_MAX`.
const SCAN_LEN: u32 = 100;
const SCAN_LEN_MAX: u32 = 1_000;
const SCAN_BYTES_MAX: usize = 1 << 20;

/// The most counters of one owner that are listed.
pub const COUNTERS_MAX: u32 = 1_000;

/// The request `scan`.
#[derive(Debug)]
pub struct ScanQuery {
    /// The collection and the key prefix to scan.
    pub prefix: ValueKey,
    /// The key after which the page begins.
    pub cursor: Option<String>,
    pub limit: u32,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct AskedValue {
    #[serde(rename = "op")]
    _op: IgnoredAny,
    owner: Option<String>,
    collection: String,
    key: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct AskedScan {
    #[serde(rename = "op")]
    _op: IgnoredAny,
    owner: Option<String>,
    collection: String,
    prefix: Option<String>,
    limit: Option<u32>,
    cursor: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct AskedCounter {
    #[serde(rename = "op")]
    _op: IgnoredAny,
    owner: Option<String>,
    name: Option<String>,
}

#[derive(Serialize)]
struct Entry {
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<JsonText>,
    #[serde(skip_serializing_if = "Option::is_none")]
    base64: Option<String>,
    version: String,
}

#[derive(Serialize)]
struct Page {
    entries: Vec<Entry>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cursor: Option<String>,
}

impl Entry {
    fn new(key: Option<String>, bytes: &[u8], version: String) -> Self {
        let value = JsonText::from_bytes(bytes);
        let base64 = value.is_none().then(|| BASE64_STANDARD.encode(bytes));
        Self {
            key,
            value,
            base64,
            version,
        }
    }
}

pub(super) fn read_get(namespace: &str, json: &str, players: ReadPlayer) -> Result<ValueKey, Rejection> {
    let asked: AskedValue = op::read(json)?;
    ValueKey::read(namespace, asked.owner.as_deref(), asked.collection, asked.key, players)
}

/// Builds the JSON answer to a `get` request, and records the value's version in `seen`.
pub fn value(row: Option<ValueRow>, key: ValueKey, seen: &mut Vec<Seen>) -> String {
    let version = row.as_ref().map(|row| row.version.clone());
    seen.push(Seen::Value { key, version });
    json_of(&row.map(|row| Entry::new(None, &row.value, row.version)))
}

impl ScanQuery {
    pub(super) fn read(namespace: &str, json: &str, players: ReadPlayer) -> Result<Self, Rejection> {
        let asked: AskedScan = op::read(json)?;
        let start = asked.prefix.unwrap_or_default();
        Ok(Self {
            prefix: ValueKey::read(namespace, asked.owner.as_deref(), asked.collection, start, players)?,
            cursor: asked.cursor,
            limit: asked.limit.unwrap_or(SCAN_LEN).clamp(1, SCAN_LEN_MAX),
        })
    }

    /// Builds one page of the scan as JSON. `rows` holds the values after the cursor, and must exceed the limit if more pages remain.
    pub fn answer(&self, rows: impl IntoIterator<Item = ValueRow>, seen: &mut Vec<Seen>) -> String {
        let (mut entries, mut cursor, mut bytes) = (Vec::<Entry>::new(), None, 0);
        for ValueRow { key, value, version } in rows {
            if entries.len() == self.limit as usize || bytes > SCAN_BYTES_MAX {
                cursor = entries.last().and_then(|last| last.key.clone());
                break;
            }
            bytes += value.len();
            entries.push(Entry::new(Some(key.clone()), &value, version.clone()));
            let (prefix, version) = (self.prefix.clone(), Some(version));
            let key = ValueKey { key, ..prefix };
            seen.push(Seen::Value { key, version });
        }
        let span = Span {
            after: self.cursor.clone().unwrap_or_default(),
            through: cursor.clone(),
        };
        let keys = Vec::from_iter(entries.iter().filter_map(|entry| entry.key.as_ref()));
        seen.push(Seen::List(SeenList::new(
            Part::Values(self.prefix.clone(), span),
            &keys,
        )));
        json_of(&Page { entries, cursor })
    }
}

pub(super) fn read_content(json: &str) -> Result<Read, Rejection> {
    let AskedValue { collection, key, .. } = op::read(json)?;
    Ok(Read::Content { collection, key })
}

/// Builds the JSON answer to a `content` request from the item's value and version, and records that version in `seen`.
pub fn content(item: Option<(Bytes, String)>, collection: String, key: String, seen: &mut Vec<Seen>) -> String {
    let version = item.as_ref().map(|(_, version)| version.clone());
    seen.push(Seen::Content(SeenContent {
        collection,
        key,
        version,
    }));
    json_of(&item.map(|(value, version)| Entry::new(None, &value, version)))
}

pub(super) fn read_counter(json: &str) -> Result<Read, Rejection> {
    let asked: AskedCounter = op::read(json)?;
    let (owner, name) = (asked.owner.unwrap_or_default(), asked.name.unwrap_or_default());
    check_counter(Some(&owner), Some(&name))?;
    Ok(Read::Counter { owner, name })
}

/// Builds the JSON answer to a `counter` request, and records the counter's value in `seen`.
pub fn counter(value: i64, owner: String, name: String, seen: &mut Vec<Seen>) -> String {
    seen.push(Seen::Counter(SeenCounter { owner, name, value }));
    value.to_string()
}

pub(super) fn read_counters(json: &str) -> Result<Read, Rejection> {
    let owner = op::read::<AskedCounter>(json)?.owner.unwrap_or_default();
    check_counter(Some(&owner), None)?;
    Ok(Read::Counters { owner })
}

/// Builds the JSON answer to a `counters` request. Fails if the owner has more than [`COUNTERS_MAX`] counters.
pub fn counters(
    counters: &BTreeMap<String, i64>,
    has_more: bool,
    owner: &str,
    seen: &mut Vec<Seen>,
) -> Result<String, Rejection> {
    if has_more {
        let message = format!("the owner has more than {COUNTERS_MAX} counters: read them by name");
        return Err(Rejection::new("too_large", message));
    }
    seen.extend(counters.iter().map(|(name, value)| {
        let (owner, name, value) = (owner.to_owned(), name.clone(), *value);
        Seen::Counter(SeenCounter { owner, name, value })
    }));
    let names = Vec::from_iter(counters.keys());
    seen.push(Seen::List(SeenList::new(Part::Counters(owner.to_owned()), &names)));
    Ok(json_of(counters))
}
