//! Idempotency keys, and what a commit gets whose key is known.
//!
//! Invariant: a key stands for one thing. A repeat of that thing gets the first answer. Anything else under the key is refused, so that it
//! cannot pass for done. No player gets an answer that was made for somebody else.

use std::collections::BTreeMap;
use std::fmt;

use rookery_protocol::PlayerId;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::commit::Receipt;
use crate::op::{self, Rejection};

/// The maximum length of an idempotency key that an author or a player chooses.
const KEY_BYTES_MAX: usize = 256;

/// The longest lifetime that a key of `once` may name. A player's receipts are charged by their lifetimes.
const LIFETIME_MS_MAX: u64 = 366 * 86_400_000;

/// The beginning of each key of `once`.
pub const ONCE: &str = "once/";

/// The error of a commit whose key stands for something else.
pub const REUSED: &str = "key_reused";

/// An idempotency key. Within a namespace, a commit with this key is applied only once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommitKey {
    pub key: String,
    /// How long the key is kept with its answer. The hash of a lasting key of `once` stays after that.
    pub keep_ms: u64,
    pub purpose: Purpose,
    /// Whether this is a key of `once` that names its lifetime, and is free again exactly after `keep_ms`.
    pub is_brief: bool,
    /// For a key of `once`, the player whose call it is.
    pub caller: Option<PlayerId>,
}

/// The digests of what a key stands for. Older releases have stored keys without them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Purpose {
    pub ops: Option<i64>,
    /// The digest of a [`Calling`].
    pub call: Option<i64>,
}

/// What is stored under a key that was used.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Used {
    pub receipt: Receipt,
    /// The player of the commit that used the key, until they are erased.
    pub player: Option<PlayerId>,
    pub purpose: Purpose,
}

/// Tells one call of a function from another. A repeated call may make other operations, since it reads what the first has written.
#[derive(Debug, Clone, Copy)]
pub struct Calling {
    player: Option<PlayerId>,
    digest: i64,
}

impl Calling {
    /// `function` names the module and its function, and `data` is the argument as JSON.
    pub fn new(function: &str, player: Option<PlayerId>, data: &str) -> Self {
        let name = player.map(|player| player.to_string()).unwrap_or_default();
        let digest = digest_of([function, &name, data]);
        Self { player, digest }
    }
}

impl CommitKey {
    /// A key that stands for whatever is first committed under it.
    pub fn new(key: String, keep_ms: u64) -> Self {
        Self {
            key,
            keep_ms,
            purpose: Purpose::default(),
            is_brief: false,
            caller: None,
        }
    }

    /// Builds an idempotency key from a caller's chosen `key`, valid within `scope`.
    ///
    /// # Errors
    /// The key is empty, too long, or has control characters.
    pub fn chosen(scope: impl fmt::Display, key: &str, keep_ms: u64) -> Result<Self, Rejection> {
        op::check_text("a key", key, 1..=KEY_BYTES_MAX)?;
        Ok(Self::new(format!("{scope}/{key}"), keep_ms))
    }

    /// Builds an idempotency key that is valid across the whole namespace, and for ever. Its answer is kept for `keep_ms`.
    ///
    /// # Errors
    /// As [`CommitKey::chosen`].
    pub fn once(key: &str, keep_ms: u64) -> Result<Self, Rejection> {
        Self::chosen(ONCE.trim_end_matches('/'), key, keep_ms)
    }

    /// Builds the key of `once` from a request's fields `once` and `once_ms`, if it has one.
    pub(crate) fn asked(
        (key, lifetime_ms): (Option<String>, Option<u64>),
        ops: &[&RawValue],
        keep_ms: u64,
    ) -> Result<Option<Self>, Rejection> {
        if lifetime_ms.is_some_and(|ms| key.is_none() || !(1..=LIFETIME_MS_MAX).contains(&ms)) {
            let message = "the lifetime of a key of once is from 1 ms to 366 days; without one the key lasts for ever";
            return Err(Rejection::invalid(message));
        }
        let Some(key) = key else { return Ok(None) };
        let key = Self::once(&key, lifetime_ms.unwrap_or(keep_ms))?.for_ops(ops)?;
        let is_brief = lifetime_ms.is_some();
        Ok(Some(Self { is_brief, ..key }))
    }

    /// Lets the key stand for these operations, whatever the order of their fields and without those that are `null`, so that SDKs agree.
    ///
    /// # Errors
    /// An operation is no object.
    pub fn for_ops(mut self, ops: &[&RawValue]) -> Result<Self, Rejection> {
        let ops = ops.iter().map(|op| op::read::<BTreeMap<String, &RawValue>>(op.get()));
        let ops: Vec<_> = ops.collect::<Result<_, _>>()?;
        self.purpose.ops = Some(digest_of(ops.iter().flat_map(|fields| {
            let given = fields.iter().filter(|(_, value)| value.get() != "null");
            given.flat_map(|(name, value)| [name, value.get()]).chain([""])
        })));
        Ok(self)
    }

    /// Lets the key stand for this call.
    #[must_use]
    pub fn for_call(mut self, calling: Calling) -> Self {
        (self.purpose.call, self.caller) = (Some(calling.digest), calling.player);
        self
    }

    /// Whether this is a key of `once`.
    pub fn is_once(&self) -> bool {
        self.key.starts_with(ONCE)
    }

    /// Returns the answer for a commit or a call with this key, which is known as `first`.
    ///
    /// # Errors
    /// [`REUSED`].
    pub fn repeat(&self, first: &Used) -> Result<Receipt, Rejection> {
        let same_ops = self.purpose.ops.zip(first.purpose.ops).map(|(a, b)| a == b);
        let same_call = self.purpose.call.zip(first.purpose.call).map(|(a, b)| a == b);
        let reused = |what: fmt::Arguments<'_>| {
            let message = format_args!("{what} (upgrade step \"keys\")");
            Err(Rejection::new(REUSED, message))
        };
        if !self.is_once() {
            return match (&first.receipt, same_ops, same_call) {
                // The scope is `match/ID/`.
                (_, Some(false), _) => reused(format_args!(
                    "the key {:?} was used before with other operations",
                    self.key.splitn(3, '/').last().unwrap_or_default()
                )),
                // A refusal or a failure is final whatever the data, and passes for nothing.
                (Receipt::Data(_), _, Some(false)) => {
                    reused(format_args!("the key of this call was used before with other data"))
                }
                (receipt, ..) => Ok(receipt.clone()),
            };
        }
        // A store's hook and the buyer's own call may bring the same receipt, which shows by their operations.
        let is_own = first.player == self.caller;
        if !is_own && self.caller.is_some() && (first.player.is_some() || same_ops.is_none()) {
            let who = first.player.map_or("the server", |_| "another player");
            return reused(format_args!(
                "the key of once was used by {who}: it counts for all players together, unless it contains the player's id"
            ));
        }
        if same_ops == Some(false) && same_call != Some(true) {
            return reused(format_args!("the key of once was used before with other operations"));
        }
        Ok(match &first.receipt {
            Receipt::Data(_) if !is_own => Receipt::Data("null".into()),
            receipt => receipt.clone(),
        })
    }
}

/// FNV-1a over texts. Digests are stored, so this must never change.
pub(crate) fn digest_of(texts: impl IntoIterator<Item = impl AsRef<str>>) -> i64 {
    let mut digest: u64 = 0xcbf2_9ce4_8422_2325;
    for text in texts {
        // JSON has no zero byte, so one ends each text.
        for byte in text.as_ref().bytes().chain([0]) {
            digest = (digest ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
        }
    }
    digest as i64
}
