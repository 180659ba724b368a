//! Routes lossy mail between matches. It goes at once to the match that recently had the target's name, not waiting for the database.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use bytes::Bytes;
use rookery_protocol::MatchId;

/// How long a resolved match name is cached before it is looked up again.
const KNOWN_FOR_MS: u64 = 2_000;

/// The most target names that one match caches. The whole cache is cleared when it sends to more.
const NAMES_MAX: usize = 256;

/// The largest lossy message that is kept while its target's name is looked up.
const KEPT_BYTES_MAX: usize = 16 << 10;

#[derive(Debug)]
struct Name {
    to: Option<MatchId>,
    asked_ms: u64,
    /// The newest message to this name, kept while the name is not resolved to a match.
    kept: Option<Bytes>,
}

/// A cache of the names to which a match has sent lossy mail, and the matches that have them.
#[derive(Debug, Default)]
pub(super) struct Lossy(BTreeMap<String, Name>);

impl Lossy {
    /// Returns the match to which mail for this name goes now, and whether the name is to be looked up.
    pub(super) fn route(&mut self, now_ms: u64, name: &str, data: &Bytes) -> (Option<MatchId>, bool) {
        let is_new = !self.0.contains_key(name);
        if is_new && self.0.len() >= NAMES_MAX {
            self.0.clear();
        }
        let known = self.0.entry(name.to_owned()).or_insert(Name {
            to: None,
            asked_ms: now_ms,
            kept: None,
        });
        let is_old = now_ms >= known.asked_ms + KNOWN_FOR_MS;
        if is_old {
            known.asked_ms = now_ms;
        }
        known.kept = (known.to.is_none() && data.len() <= KEPT_BYTES_MAX).then(|| data.clone());
        (known.to, is_new || is_old)
    }

    /// Takes the result of a look-up. Returns the mail that has waited for it.
    pub(super) fn found(&mut self, name: &str, to: Option<MatchId>) -> Option<(MatchId, Bytes)> {
        let known = self.0.get_mut(name)?;
        known.to = to;
        to.zip(known.kept.take())
    }
}
