//! The requests that read values, shared content and counters.

use std::sync::Arc;

use base64::prelude::{BASE64_STANDARD, Engine};
use rookery_cluster::context::NodeContext;
use rookery_protocol::client::JsonText;
use rookery_store::{Rejection, Scan, Seen, SeenCounter, Store, ValueKey, ValueRow, check_counter, op};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

use super::gather::Gather;
use super::{Fault, json_of};
use crate::Backend;

/// The values of one scan: when it sets no limit, and at most. It ends earlier once it has so many bytes.
const SCAN_LEN: u32 = 100;
const SCAN_LEN_MAX: u32 = 1_000;
const SCAN_BYTES_MAX: usize = 1 << 20;

/// The most counters of one owner that are listed.
pub(crate) const COUNTERS_MAX: u32 = 1_000;

/// The reads that are frequent enough to share statements.
pub(crate) struct Reads {
    values: Gather<ValueKey, Option<ValueRow>>,
    counters: Gather<[String; 3], i64>,
}

impl Reads {
    pub(crate) fn start(context: &Arc<NodeContext>) -> Self {
        Self {
            values: Gather::start(context, |store: Store, keys: Vec<ValueKey>| async move {
                store.read_values(&Vec::from_iter(&keys)).await
            }),
            counters: Gather::start(context, |store: Store, names: Vec<[String; 3]>| async move {
                store.counter_values(&names).await
            }),
        }
    }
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

impl Backend {
    pub(super) async fn get(&self, namespace: &str, json: &str, seen: &mut Vec<Seen>) -> Result<String, Fault> {
        let asked: AskedValue = op::read(json)?;
        let key = ValueKey::checked(namespace, asked.owner.as_deref(), asked.collection, asked.key)?;
        let row = self.reads.values.read(key.clone()).await?;
        let version = row.as_ref().map(|row| row.version.clone());
        seen.push(Seen::Value { key, version });
        Ok(json_of(&row.map(|row| Entry::new(None, &row.value, row.version))))
    }

    pub(super) async fn scan(&self, namespace: &str, json: &str, seen: &mut Vec<Seen>) -> Result<String, Fault> {
        let asked: AskedScan = op::read(json)?;
        let start = asked.prefix.unwrap_or_default();
        let prefix = ValueKey::checked(namespace, asked.owner.as_deref(), asked.collection, start)?;
        let limit = asked.limit.unwrap_or(SCAN_LEN).clamp(1, SCAN_LEN_MAX);
        let scan = Scan {
            module: Some(namespace),
            owner: prefix.owner,
            collection: &prefix.collection,
            prefix: &prefix.key,
            after: asked.cursor.as_deref(),
            // One more shows whether more remain.
            limit: limit + 1,
        };
        let (mut entries, mut cursor, mut bytes) = (Vec::<Entry>::new(), None, 0);
        for ValueRow { key, value, version } in self.context.store().scan_values(&scan).await? {
            if entries.len() == limit as usize || bytes > SCAN_BYTES_MAX {
                cursor = entries.last().and_then(|last| last.key.clone());
                break;
            }
            bytes += value.len();
            entries.push(Entry::new(Some(key.clone()), &value, version.clone()));
            let (key, version) = (ValueKey { key, ..prefix.clone() }, Some(version));
            seen.push(Seen::Value { key, version });
        }
        Ok(json_of(&Page { entries, cursor }))
    }

    pub(super) fn content(&self, json: &str) -> Result<String, Fault> {
        let asked: AskedValue = op::read(json)?;
        let item = (self.content)(&asked.collection, &asked.key);
        let item = item.map_err(|refusal| Rejection::new("unavailable", refusal.message))?;
        Ok(json_of(
            &item.map(|(value, version)| Entry::new(None, &value, version.to_string())),
        ))
    }

    pub(super) async fn counter(&self, namespace: &str, json: &str, seen: &mut Vec<Seen>) -> Result<String, Fault> {
        let asked: AskedCounter = op::read(json)?;
        let (owner, name) = (asked.owner.unwrap_or_default(), asked.name.unwrap_or_default());
        check_counter(Some(&owner), Some(&name))?;
        let value = self
            .reads
            .counters
            .read([namespace.to_owned(), owner.clone(), name.clone()])
            .await?;
        seen.push(Seen::Counter(SeenCounter { owner, name, value }));
        Ok(value.to_string())
    }

    pub(super) async fn counters(&self, namespace: &str, json: &str, seen: &mut Vec<Seen>) -> Result<String, Fault> {
        let owner = op::read::<AskedCounter>(json)?.owner.unwrap_or_default();
        check_counter(Some(&owner), None)?;
        let (counters, more) = self
            .context
            .store()
            .read_counters((namespace, &owner), "", COUNTERS_MAX)
            .await?;
        if more.is_some() {
            let message = format!("the owner has more than {COUNTERS_MAX} counters: read them by name");
            return Err(Rejection::new("too_large", message).into());
        }
        seen.extend(counters.iter().map(|(name, value)| {
            let (owner, name, value) = (owner.clone(), name.clone(), *value);
            Seen::Counter(SeenCounter { owner, name, value })
        }));
        Ok(json_of(&counters))
    }
}
