//! Limits the storage that one player's receipts (idempotency keys with their stored answers) take. It keeps one accounting row per player,
//! and never counts the receipts.
//!
//! Long answers form a ring buffer: the newest are kept, and older ones are reduced to their key and whether the call took effect. Keys are
//! never dropped early, or a retry would be applied twice. Instead they are limited by a leaky bucket, in which a key weighs its size in
//! bytes times its retention time.
//!
//! A commit is charged before its outcome is known, so a stale or refused commit is charged too.

use std::collections::{BTreeMap, BTreeSet};

use rookery_protocol::PlayerId;
use rookery_rules::commit::{Commit, ReceiptLimit};

use super::keys::{Keys, Name};
use crate::StoreError;
use crate::sql::{Arg, Sql, Transaction};
use crate::tombstones::Excluded;

/// The maximum size of a short stored answer. Longer answers go into the player's ring buffer, from which newer ones evict them.
const SHORT_BYTES_MAX: u64 = 256;

/// The overhead in bytes that is charged for a receipt's row, in addition to its key and answer.
const ROW_BYTES: u64 = 64;

/// The part of a player's receipt storage limit that is for long answers, in sixteenths. `STEADY_PART` is for keys used at a steady rate,
/// and `BURST_PART` for keys used in a burst.
const ANSWERS_PART: u64 = 4;
const STEADY_PART: u64 = 9;
const BURST_PART: u64 = 3;

/// Charges new receipts to players' leaky buckets. The input rows are sorted, each `[player, debt, bytes of long answers]`. Returns the
/// players whose debt was at most $2; the others are not charged. A clock jump in either direction counts as elapsed time.
const CHARGE: Sql = Sql {
    sqlite: "insert into receipt_accounts as a (player, debt_ms, at, answer_bytes)
             select r.value ->> 0, r.value ->> 1, (select now_ms from clock), r.value ->> 2 from json_each($1) as r where true
             on conflict (player) do update
             set debt_ms = max(0, a.debt_ms - abs(excluded.at - a.at)) + excluded.debt_ms, at = excluded.at,
                 answer_bytes = a.answer_bytes + excluded.answer_bytes
             where a.debt_ms - abs(excluded.at - a.at) <= $2
             returning player, answer_bytes",
    postgres: "insert into receipt_accounts as a (player, debt_ms, at, answer_bytes)
               select r.v ->> 0, (r.v ->> 1)::bigint, (select now_ms from clock), (r.v ->> 2)::bigint
               from jsonb_array_elements($1::jsonb) with ordinality as r (v, no) order by no
               on conflict (player) do update
               set debt_ms = greatest(0, a.debt_ms - abs(excluded.at - a.at)) + excluded.debt_ms, at = excluded.at,
                   answer_bytes = a.answer_bytes + excluded.answer_bytes
               where a.debt_ms - abs(excluded.at - a.at) <= $2
               returning player, answer_bytes",
};

/// Records the position of long answers in their player's ring buffer. Each input row is `[namespace, key, position]`. The rows already
/// exist, but an upsert is sure to find them by the index.
const PLACE: Sql = Sql {
    sqlite: "insert into commit_keys (namespace, key, answer, expires_at, answer_end)
             select r.value ->> 0, r.value ->> 1, '', 0, r.value ->> 2 from json_each($1) as r where true
             on conflict (namespace, key) do update set answer_end = excluded.answer_end",
    postgres: "insert into commit_keys (namespace, key, answer, expires_at, answer_end)
               select r.v ->> 0, r.v ->> 1, '', 0, (r.v ->> 2)::bigint from jsonb_array_elements($1::jsonb) as r (v)
               on conflict (namespace, key) do update set answer_end = excluded.answer_end",
};

macro_rules! forget {
    ($rows:literal) => {
        concat!(
            r#"update commit_keys set answer_end = null, answer = case when substr(answer, 1, 10) = '{"refused"'
                   then '{"refused":"the reason is no longer kept"}' else '{"data":"null"}' end where "#,
            $rows
        )
    };
}

/// Evicts the long answers of player $1 up to position $2 of their ring buffer. One answer of maximum size can evict up to 1,024 others.
const FORGET: Sql = Sql {
    sqlite: forget!(
        "(namespace, key) in (
             select namespace, key from commit_keys where player = $1 and answer_end <= $2 order by answer_end limit 2048)"
    ),
    postgres: forget!(
        "ctid = any (array(
             select ctid from commit_keys where player = $1 and answer_end <= $2 order by answer_end limit 2048
             for update skip locked))"
    ),
};

/// The players who have reached their receipt storage limit, so that their new commits are refused for now.
#[derive(Default)]
pub(super) struct Full(BTreeSet<PlayerId>);

impl Full {
    pub(super) fn refuses(&self, commit: &Commit) -> bool {
        commit.receipt_limit.is_some() && commit.player.is_some_and(|player| self.0.contains(&player))
    }
}

/// What a transaction adds to the receipts of one player.
#[derive(Default)]
struct Added {
    debt_ms: u64,
    /// The idempotency keys that have long answers, each with the answer's size in bytes.
    long: BTreeMap<Name, u64>,
}

/// Charges the new idempotency keys of commits to their players' storage limits, and evicts the old answers that the new ones displace.
/// Returns the players who are over their limit.
pub(super) async fn charge(
    transaction: &mut Transaction,
    commits: &[&Commit],
    keys: &Keys,
    erased: &Excluded,
) -> Result<Full, StoreError> {
    // All commits of a node have the same limit.
    let Some(ReceiptLimit { bytes, keep_ms }) = commits.iter().find_map(|commit| commit.receipt_limit) else {
        return Ok(Full::default());
    };
    let (sixteenth, mut all) = ((bytes / 16).max(1), BTreeMap::<PlayerId, Added>::new());
    let mut charged = BTreeSet::new();
    for commit in commits.iter().filter(|commit| commit.receipt_limit.is_some()) {
        let Some(player) = commit.player.filter(|player| !erased.has_player(*player)) else {
            continue;
        };
        let added = all.entry(player).or_default();
        for (name, key) in commit.key_names().zip(&commit.keys) {
            let Some(answer) = keys.answer_len(&name).filter(|_| charged.insert(name.clone())) else {
                continue;
            };
            let (answer, mut weight) = (answer as u64, ROW_BYTES + key.key.len() as u64);
            if answer > SHORT_BYTES_MAX {
                added.long.insert(name, answer);
            } else {
                weight += answer;
            }
            added.debt_ms += weight.saturating_mul(key.keep_ms) / (sixteenth * STEADY_PART);
        }
    }
    if all.is_empty() {
        return Ok(Full::default());
    }
    let rows = all
        .iter()
        .map(|(player, added)| (player, added.debt_ms, added.long.values().sum::<u64>()));
    let args = vec![Arg::list(rows), (keep_ms * BURST_PART / STEADY_PART).into()];
    let (mut placed, mut displaced) = (Vec::new(), Vec::new());
    for row in transaction.rows(&CHARGE, args).await? {
        let (player, mut end): (PlayerId, u64) = (row.parse("player")?, row.unsigned("answer_bytes")?);
        let long = all.remove(&player).unwrap_or_default().long;
        let oldest = end.checked_sub(sixteenth * ANSWERS_PART).filter(|_| !long.is_empty());
        displaced.extend(oldest.map(|oldest| vec![player.to_string().into(), oldest.into()]));
        for ((namespace, key), bytes) in long {
            placed.push((namespace, key, end));
            end -= bytes;
        }
    }
    for args in displaced {
        transaction.change(&FORGET, args).await?;
    }
    if !placed.is_empty() {
        transaction.change(&PLACE, vec![Arg::list(placed)]).await?;
    }
    Ok(Full(all.into_keys().collect()))
}
