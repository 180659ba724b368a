//! Values in commits. They are the values of `storage` in match.wit, and are locked and written as those of effects are.

use bytes::Bytes;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::draft::Draft;
use super::op;
use super::{Commit, Op, Rejection, Seen};
use crate::StoreError;
use crate::effects::values::{Columns, Locked, lock, write};
use crate::sql::Transaction;
use crate::tombstones::Excluded;
use crate::values::{Expect, ValueChange, ValueKey, WriteOutcome};

/// The longest collection, and the longest key. PostgreSQL's index takes some 2,700 bytes for all columns together.
const NAME_BYTES_MAX: usize = 512;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Asked<'a> {
    #[serde(rename = "op")]
    _op: IgnoredAny,
    owner: Option<String>,
    collection: String,
    key: String,
    /// `null` is a value too.
    #[serde(borrow, default, deserialize_with = "present")]
    value: Option<&'a RawValue>,
    version: Option<String>,
}

fn present<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Option<&'de RawValue>, D::Error> {
    Deserialize::deserialize(from).map(Some)
}

pub(super) fn read_put(namespace: &str, json: &str) -> Result<ValueChange, Rejection> {
    let change = Some(read(namespace, json)?).filter(|change| change.value.is_some());
    change.ok_or_else(|| Rejection::invalid("missing field `value`"))
}

pub(super) fn read_delete(namespace: &str, json: &str) -> Result<ValueChange, Rejection> {
    let change = Some(read(namespace, json)?).filter(|change| change.value.is_none());
    change.ok_or_else(|| Rejection::invalid("unknown field `value`"))
}

fn read(namespace: &str, json: &str) -> Result<ValueChange, Rejection> {
    let asked: Asked = op::read(json)?;
    op::check_text("a key", &asked.key, 1..=NAME_BYTES_MAX)?;
    Ok(ValueChange {
        key: ValueKey::checked(namespace, asked.owner.as_deref(), asked.collection, asked.key)?,
        value: asked.value.map(|value| Bytes::from(value.get().to_owned())),
        expect: match asked.version {
            None => Expect::Anything,
            Some(version) if version.is_empty() => Expect::Absent,
            Some(version) => Expect::Version(version),
        },
    })
}

impl ValueKey {
    /// The key, or the prefix of keys, that a module's request names.
    ///
    /// # Errors
    /// `invalid`.
    pub fn checked(namespace: &str, owner: Option<&str>, collection: String, key: String) -> Result<Self, Rejection> {
        op::check_text("a collection", &collection, 1..=NAME_BYTES_MAX)?;
        op::check_text("a key", &key, 0..=NAME_BYTES_MAX)?;
        Ok(Self {
            module: Some(namespace.to_owned()),
            owner: owner
                .map(|owner| op::player("the owner of a value", owner))
                .transpose()?,
            collection,
            key,
        })
    }
}

/// The locked values of a transaction.
pub(super) struct Values(Draft<Columns, Locked>);

impl Values {
    pub(super) async fn lock(transaction: &mut Transaction, commits: &[&Commit]) -> Result<Self, StoreError> {
        let mut keys = Vec::new();
        for commit in commits {
            for op in &commit.ops {
                if let Op::Value(change) = op {
                    keys.push(change.key.columns());
                }
            }
            for seen in &commit.seen {
                if let Seen::Value { key, .. } = seen {
                    keys.push(key.columns());
                }
            }
        }
        Ok(Self(lock(transaction, keys).await?.into()))
    }

    /// None if the value is absent.
    pub(super) fn version(&self, key: &ValueKey) -> Option<&str> {
        self.0.rows()[&key.columns()].version.as_deref()
    }

    pub(super) fn apply(&mut self, change: &ValueChange) -> Result<Value, Rejection> {
        let columns = change.key.columns();
        let mut locked = self.0.rows()[&columns].clone();
        let result = match locked.change(change) {
            WriteOutcome::Stored { version } => json!({ "version": version }),
            WriteOutcome::Deleted | WriteOutcome::NotFound => json!({}),
            WriteOutcome::Conflict | WriteOutcome::TooMany { .. } => {
                let ValueKey { collection, key, .. } = &change.key;
                return Err(Rejection::new(
                    "conflict",
                    format_args!("{collection}/{key} has another version"),
                ));
            }
        };
        self.0.set(columns, locked);
        Ok(result)
    }

    pub(super) fn keep(&mut self) {
        self.0.keep();
    }

    pub(super) fn undo(&mut self) {
        self.0.undo();
    }

    pub(super) async fn write(self, transaction: &mut Transaction, erased: &Excluded) -> Result<(), StoreError> {
        write(transaction, self.0.rows(), erased).await
    }
}
