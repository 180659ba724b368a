//! Durable values: their keys, the operations `put` and `delete`, and the conditions of a write. The values of commits are those of
//! `storage` in match.wit.

use bytes::Bytes;
use rookery_protocol::PlayerId;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Value, json};

use crate::draft::Draft;
use crate::op::{self, ReadPlayer, Rejection};

/// The maximum length of a collection's name and of a key, in bytes. PostgreSQL's index allows about 2,700 bytes for all columns together.
const NAME_BYTES_MAX: usize = 512;

/// The key of a value.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ValueKey {
    /// The namespace of the module that stores the value. `None` for a player's own values.
    pub module: Option<String>,
    /// The player whom the value belongs to. `None` for a module's own values.
    pub owner: Option<PlayerId>,
    pub collection: String,
    pub key: String,
}

/// A stored value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ValueRow {
    pub key: String,
    pub value: Bytes,
    pub version: String,
}

/// The precondition of a conditional write: which version the value must currently have.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Expect {
    Anything,
    Absent,
    Version(String),
}

/// A match's write of one value.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ValueChange {
    pub key: ValueKey,
    /// The new value. `None` deletes the value.
    pub value: Option<Bytes>,
    pub expect: Expect,
}

/// The outcome of a write.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum WriteOutcome {
    Stored {
        version: String,
    },
    Deleted,
    /// The condition was not met. Nothing was written.
    Conflict,
    /// There was nothing to delete.
    NotFound,
    /// The player has as many values as allowed. Nothing was written.
    TooMany {
        owned: u64,
    },
}

/// The primary key of a value's row: module, owner, collection and key.
pub type Columns = [String; 4];

/// The in-memory state of a value whose row is locked, including the changes made so far.
#[derive(Debug, Clone, Default)]
pub struct Locked {
    /// The value's current version. `None` if the value does not exist.
    pub version: Option<String>,
    /// The new bytes to write. `None` if the database row already holds this version's value.
    pub written: Option<Bytes>,
}

impl Locked {
    /// Applies `change` to the value if its version precondition holds.
    pub fn change(&mut self, change: &ValueChange, new_version: impl FnOnce() -> String) -> WriteOutcome {
        let is_expected = match &change.expect {
            Expect::Anything => true,
            Expect::Absent => self.version.is_none(),
            Expect::Version(version) => self.version.as_ref() == Some(version),
        };
        if !is_expected {
            return WriteOutcome::Conflict;
        }
        self.written = change.value.clone();
        if self.written.is_some() {
            let version = self.version.insert(new_version()).clone();
            return WriteOutcome::Stored { version };
        }
        match self.version.take() {
            Some(_) => WriteOutcome::Deleted,
            None => WriteOutcome::NotFound,
        }
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Asked<'a> {
    #[serde(rename = "op")]
    _op: IgnoredAny,
    owner: Option<String>,
    collection: String,
    key: String,
    /// The value to write. A JSON `null` counts as a value, not as an absent field.
    #[serde(borrow, default, deserialize_with = "present")]
    value: Option<&'a RawValue>,
    version: Option<String>,
}

fn present<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Option<&'de RawValue>, D::Error> {
    Deserialize::deserialize(from).map(Some)
}

pub(crate) fn read_put(namespace: &str, json: &str, players: ReadPlayer) -> Result<ValueChange, Rejection> {
    let change = Some(read(namespace, json, players)?).filter(|change| change.value.is_some());
    change.ok_or_else(|| Rejection::invalid("missing field `value`"))
}

pub(crate) fn read_delete(namespace: &str, json: &str, players: ReadPlayer) -> Result<ValueChange, Rejection> {
    let change = Some(read(namespace, json, players)?).filter(|change| change.value.is_none());
    change.ok_or_else(|| Rejection::invalid("unknown field `value`"))
}

fn read(namespace: &str, json: &str, players: ReadPlayer) -> Result<ValueChange, Rejection> {
    let asked: Asked = op::read(json)?;
    op::check_text("a key", &asked.key, 1..=NAME_BYTES_MAX)?;
    Ok(ValueChange {
        key: ValueKey::read(namespace, asked.owner.as_deref(), asked.collection, asked.key, players)?,
        value: asked.value.map(|value| Bytes::from(value.get().to_owned())),
        expect: Expect::of(asked.version),
    })
}

impl Expect {
    /// Builds a write's precondition from its expected version. `None` accepts anything, and an empty string only a missing value.
    pub fn of(version: Option<String>) -> Self {
        match version {
            None => Self::Anything,
            Some(version) if version.is_empty() => Self::Absent,
            Some(version) => Self::Version(version),
        }
    }
}

impl ValueKey {
    /// Validates and builds the key, or key prefix, from a module's request.
    ///
    /// # Errors
    /// `invalid`.
    pub fn checked(namespace: &str, owner: Option<&str>, collection: String, key: String) -> Result<Self, Rejection> {
        Self::read(namespace, owner, collection, key, &mut op::player)
    }

    pub(crate) fn read(
        namespace: &str,
        owner: Option<&str>,
        collection: String,
        key: String,
        players: ReadPlayer,
    ) -> Result<Self, Rejection> {
        op::check_text("a collection", &collection, 1..=NAME_BYTES_MAX)?;
        op::check_text("a key", &key, 0..=NAME_BYTES_MAX)?;
        Ok(Self {
            module: Some(namespace.to_owned()),
            owner: owner.map(|owner| players("the owner of a value", owner)).transpose()?,
            collection,
            key,
        })
    }

    /// The value of the column `owner`.
    pub fn owner_text(&self) -> String {
        self.owner.map(|owner| owner.to_string()).unwrap_or_default()
    }

    /// The key of the value's row.
    pub fn columns(&self) -> Columns {
        let module = self.module.clone().unwrap_or_default();
        [module, self.owner_text(), self.collection.clone(), self.key.clone()]
    }
}

impl Draft<Columns, Locked> {
    /// Returns the current version of the value under `key`, or `None` if it does not exist.
    pub(crate) fn version(&self, key: &ValueKey) -> Option<&str> {
        self.rows().get(&key.columns())?.version.as_deref()
    }

    pub(crate) fn change(&mut self, change: &ValueChange, new_version: impl FnOnce() -> String) -> WriteOutcome {
        let columns = change.key.columns();
        let mut locked = self.rows().get(&columns).cloned().unwrap_or_default();
        let outcome = locked.change(change, new_version);
        self.set(columns, locked);
        outcome
    }

    pub(crate) fn apply(
        &mut self,
        change: &ValueChange,
        new_version: impl FnOnce() -> String,
    ) -> Result<Value, Rejection> {
        match self.change(change, new_version) {
            WriteOutcome::Stored { version } => Ok(json!({ "version": version })),
            WriteOutcome::Deleted | WriteOutcome::NotFound => Ok(json!({})),
            WriteOutcome::Conflict | WriteOutcome::TooMany { .. } => {
                let ValueKey { collection, key, .. } = &change.key;
                let message = format!("{collection}/{key} has another version");
                Err(Rejection::new("conflict", message))
            }
        }
    }
}
