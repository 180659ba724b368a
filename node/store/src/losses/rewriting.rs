//! Rewrites the match rows that the database has lost. First come the owners and epochs, while all nodes hold their other
//! statements back. Players, names and ends follow as ordinary writes.
//!
//! Invariant: a row only moves forward. Every node that owns or backs up a match offers the last row that it has seen, and the highest
//! epoch wins. So whatever an epoch had fenced off before the loss is fenced off after it.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use rookery_base::clock::boot_ms;
use rookery_boxed::boxed;
use rookery_database::gate::inspecting;
use rookery_protocol::{MatchId, PlayerId};
use serde_json::json;

use super::held::{Held, HeldEnd, HeldMatch};
use crate::sql::{Arg, Sql};
use crate::{Cas, ClaimError, Committed, MatchRow, Store, StoreError, relay};

const ROWS_AT_ONCE: usize = 1_000;
const PLAYERS_AT_ONCE: usize = 5_000;
const ENDS_AT_ONCE: usize = 128;

/// The maximum number of attempts to reclaim a match's name after lost writes. If the name is taken, the holder's node may be about to
/// rewrite its release of the name, or the holder's end.
const CLAIMS_MAX: u32 = 6;
const CLAIM_EVERY: Duration = Duration::from_secs(1);

/// A predicate that tells whether this node has a match in any form, such as running or as a backup.
pub(crate) type Has<'a> = &'a (dyn Fn(MatchId) -> bool + Sync);

/// Takes names away from older matches, so that rewritten matches can have them. An older match with the same name must have ended, even if
/// the database has lost that. Each input row is `[name, id, time of creation]`.
const FREE_NAMES: Sql = Sql {
    sqlite: "select 1",
    postgres: "update matches set name = null where id = any (array(
                   select m.id from jsonb_array_elements($1::jsonb) as r (v), lateral (
                       select id, created_at from matches where name = v ->> 0 and ended_at is null limit 1) as m
                   where m.id <> v ->> 1 and m.created_at <= (v ->> 2)::bigint))",
};

/// Rewrites lost match rows. Each input row has the values of the first 19 columns. An existing row is updated only under the condition of
/// [`HeldMatch::is_ahead_of`], or if a module upgrade was lost.
const REWRITE: Sql = Sql {
    sqlite: "select 1",
    postgres: "insert into matches as m (id, kind, name, module, digest, durability, params, seed, limits, invited, creator, private,
                   owner, owner_generation, backup, backup_generation, epoch, incarnation, created_at, started_at, status)
               select v ->> 0, v ->> 1,
                   case when (select 1 from matches where name = v ->> 2 and ended_at is null) is null then v ->> 2 end,
                   v ->> 3, v ->> 4, v ->> 5, decode(v ->> 6, 'hex'), (v ->> 7)::bigint, v ->> 8, v ->> 9, v ->> 10,
                   (v ->> 11)::boolean, v ->> 12, (v ->> 13)::bigint, v ->> 14, (v ->> 15)::bigint, (v ->> 16)::bigint,
                   (v ->> 17)::bigint, (v ->> 18)::bigint, (v ->> 18)::bigint, 'running'
               from jsonb_array_elements($1::jsonb) as r (v) order by 1
               on conflict (id) do update set digest = excluded.digest, owner = excluded.owner,
                   owner_generation = excluded.owner_generation, backup = excluded.backup,
                   backup_generation = excluded.backup_generation, epoch = excluded.epoch, incarnation = excluded.incarnation,
                   status = 'running', started_at = coalesce(m.started_at, excluded.started_at)
               where m.ended_at is null and m.incarnation <= excluded.incarnation and (m.epoch < excluded.epoch
                   or (m.epoch, m.owner, m.backup) is not distinct from (excluded.epoch, excluded.owner, excluded.backup)
                       and (m.status = 'starting' or m.owner = $2))",
};

/// Rewrites lost rows of `match_players`. Each input row is `[match, player]`. It takes no lock against player erasures, because those scan
/// the tables a second time.
const RESEAT: Sql = Sql {
    sqlite: "select 1",
    postgres: "insert into match_players (match_id, player)
               select m.id, r.v ->> 1 from jsonb_array_elements($1::jsonb) as r (v),
                   lateral (select id from matches where id = r.v ->> 0 offset 0) as m
               where (select 1 from erased_players where player = r.v ->> 1) is null
               order by 1, 2 on conflict do nothing",
};

#[boxed]
impl Store {
    /// Remembers the row of a match that this node owns or backs up, so that it can be rewritten after lost writes. Does nothing if a row
    /// of that epoch or a later one is remembered. The database must have confirmed that the match is running.
    pub fn hold(&self, row: &MatchRow) {
        self.with_held(|held| {
            if held.epoch_of(row.id) < Some(row.configuration.epoch) {
                held.hold(row.clone());
            }
        });
    }

    /// Returns the given matches whose remembered row is missing or older than the given epoch.
    pub fn held_before(&self, epochs: &BTreeMap<MatchId, u64>) -> Vec<MatchId> {
        let earlier = |held: &mut Held| {
            epochs
                .keys()
                .copied()
                .filter(|id| held.epoch_of(*id) < Some(epochs[id]))
                .collect()
        };
        self.with_held(earlier).unwrap_or_default()
    }

    /// Checks whether the `stored` row of a match that runs here is behind the remembered one. If so, it requests a repair, and returns
    /// true if the row will be rewritten.
    pub fn mends(&self, id: MatchId, stored: Option<&MatchRow>) -> bool {
        let is_ahead = self.with_held(|held| held.live.get(&id).is_some_and(|held| held.is_ahead_of(stored)));
        is_ahead == Some(true) && self.suspect_loss()
    }

    /// Reports suspected lost writes, which holds statements back until the database has been inspected and the match rows compared.
    /// Returns false if no task is set up to do that.
    pub fn suspect_loss(&self) -> bool {
        let gate = self.gate().filter(|gate| gate.is_enrolled());
        gate.inspect(|gate| gate.doubt()).is_some()
    }

    /// Whether the end of this match was lost, and waits to be written again.
    pub fn is_ending_again(&self, id: MatchId) -> bool {
        self.with_held(|held| held.lost_ends.contains_key(&id)) == Some(true)
    }

    /// Forgets old match ends, and the rows of matches that were absent from this node in several calls in a row.
    pub fn forget_held(&self, has: Has<'_>) {
        let ids = self.with_held(|held| Vec::from_iter(held.live.keys().copied()));
        let absent = ids.into_iter().flatten().filter(|id| !has(*id)).collect();
        self.with_held(|held| {
            held.miss(&absent);
            held.forget_ends(boot_ms());
        });
    }

    /// Returns the remembered rows that the database lacks, and notes the ends that it lacks.
    pub async fn lost_rows(&self, has: Has<'_>) -> Result<Vec<MatchRow>, StoreError> {
        let local = &self.enrolled()?.life;
        let ends = self.with_held(|held| held.valid_ends(boot_ms()));
        let (live, ends) = (self.held_matches(has), ends.unwrap_or_default());
        let ended = ends.iter().map(|end| (&end.of, Some(end)));
        let all = Vec::from_iter(live.iter().map(|held| (held, None)).chain(ended));
        let mut lost = BTreeMap::new();
        for some in all.chunks(ROWS_AT_ONCE) {
            let ids = Vec::from_iter(some.iter().map(|(held, _)| held.row.id));
            let rows = inspecting(self.read_matches(&ids)).await?;
            for (held, end) in some {
                let (row, stored) = (&held.row, rows.get(&held.row.id));
                let same = stored.filter(|it| it.status.is_live() && it.configuration == row.configuration);
                if held.is_ahead_of(stored) || (end.is_some() && same.is_some() && !self.is_ending_again(row.id)) {
                    lost.insert(row.id, row.clone());
                    self.with_held(|held| held.lost_ends.extend(end.map(|end| (row.id, Arc::clone(end)))));
                } else if row.configuration.owner == *local
                    && same.is_some_and(|it| held.earlier_digests.contains(&it.digest))
                {
                    lost.insert(row.id, row.clone());
                }
            }
        }
        Ok(lost.into_values().collect())
    }

    /// Writes these rows as those of running matches.
    pub async fn rewrite_rows(&self, mut rows: Vec<MatchRow>) -> Result<(), StoreError> {
        let (local, mut names) = (self.enrolled()?.life.name.as_str(), BTreeSet::new());
        rows.sort_by_key(|row| Reverse(row.created_at_ms));
        for row in &mut rows {
            row.name.take_if(|name| !names.insert(name.clone()));
        }
        for some in rows.chunks(ROWS_AT_ONCE) {
            let named = Vec::from_iter(
                some.iter()
                    .filter_map(|row| Some((row.name.as_ref()?, row.id, row.created_at_ms))),
            );
            if !named.is_empty() {
                self.mend_with(&FREE_NAMES, vec![Arg::list(named)]).await?;
            }
            self.mend_with(&REWRITE, vec![Arg::list(some.iter().map(values)), local.into()])
                .await?;
        }
        Ok(())
    }

    /// Rewrites the player lists of this node's matches while other statements are still held back. One of those may end a match, and its
    /// webhook lists the players.
    pub async fn rewrite_players(&self, has: Has<'_>) -> Result<(), StoreError> {
        for some in seats(self.held_matches(has).iter()).chunks(PLAYERS_AT_ONCE) {
            self.mend_with(&RESEAT, vec![Arg::list(some)]).await?;
        }
        Ok(())
    }

    /// Rewrites the players and claimed names of this node's matches, and the match ends that the database has lost. Safe to retry.
    pub async fn rewrite_rest(&self, has: Has<'_>) -> Result<(), StoreError> {
        let ends = self.with_held(|held| Vec::from_iter(held.lost_ends.values().cloned()));
        let (live, ends) = (self.held_matches(has), ends.unwrap_or_default());
        // The live ones too, because only this marks the matches of erased players.
        let seated = seats(live.iter().chain(ends.iter().map(|end| &end.of)));
        for some in seated.chunks(ROWS_AT_ONCE) {
            self.note_players(some).await?;
        }
        for some in ends.chunks(ENDS_AT_ONCE) {
            let writing = Vec::from_iter(some.iter().map(|end| self.end_again(end)));
            futures_util::future::try_join_all(writing).await?;
        }
        self.rewrite_names(&live).await
    }

    pub(crate) fn with_held<T>(&self, work: impl FnOnce(&mut Held) -> T) -> Option<T> {
        Some(work(&mut self.inner.enrolled.get()?.held.lock()))
    }

    /// Rewrites the name claims and releases of live matches. A match's own name is claimed too, because its row lacks the name if another
    /// node rewrote an older match's row at the same time.
    async fn rewrite_names(&self, live: &[HeldMatch]) -> Result<(), StoreError> {
        let mut wanted = Vec::new();
        for held in live {
            let (id, epoch) = (held.row.id, held.row.configuration.epoch);
            for name in &held.released {
                if self.still_holds(id, |held| held.released.contains(name)) {
                    _ = self.write_release(name, id, epoch).await?;
                }
            }
            wanted.extend(held.row.name.iter().chain(&held.names).map(|name| (name, id, epoch)));
        }
        for claims in 1..=CLAIMS_MAX {
            for (name, id, epoch) in std::mem::take(&mut wanted) {
                if !self.still_holds(id, |held| {
                    held.names.contains(name) || held.row.name.as_ref() == Some(name)
                }) {
                    continue;
                }
                match self.write_claim(name, id, epoch).await {
                    Ok(()) | Err(ClaimError::Fenced) => {}
                    Err(ClaimError::Store(error)) => return Err(error),
                    Err(ClaimError::Taken { .. }) if claims < CLAIMS_MAX => wanted.push((name, id, epoch)),
                    Err(error) => tracing::warn!(target = %id, name, %error, "a match has lost one of its names"),
                }
            }
            if !wanted.is_empty() {
                tokio::time::sleep(CLAIM_EVERY).await;
            }
        }
        Ok(())
    }

    /// Whether `fact` is still true of a remembered match. The match keeps running during the rewrite, and may claim and release names.
    fn still_holds(&self, id: MatchId, fact: impl FnOnce(&HeldMatch) -> bool) -> bool {
        self.with_held(|held| held.live.get(&id).is_some_and(|held| fact(held))) == Some(true)
    }

    async fn end_again(&self, end: &HeldEnd) -> Result<(), StoreError> {
        let target = end.of.row.id;
        match self.submit_commits(relay::decode(&end.write)?).await {
            Err(error) if !error.is_lasting() => return Err(error),
            Ok((Some(Cas::Done), commits)) if commits.iter().any(|one| matches!(one, Committed::Refused(_))) => {
                tracing::error!(%target, "the end of a match is written again, but one of its last commits is refused");
            }
            Ok((Some(Cas::Done), _)) => tracing::info!(%target, "the end of a match is written again"),
            Ok(_) | Err(_) => tracing::error!(%target, "the end of a match was lost, and cannot be written again"),
        }
        self.with_held(|held| held.lost_ends.remove(&target));
        Ok(())
    }

    fn held_matches(&self, has: Has<'_>) -> Vec<HeldMatch> {
        let all = self.with_held(|held| Vec::from_iter(held.live.values().map(|held| (**held).clone())));
        all.into_iter().flatten().filter(|held| has(held.row.id)).collect()
    }
}

fn seats<'a>(matches: impl Iterator<Item = &'a HeldMatch>) -> Vec<(MatchId, PlayerId)> {
    Vec::from_iter(matches.flat_map(|held| held.players.iter().map(|player| (held.row.id, *player))))
}

fn values(row: &MatchRow) -> serde_json::Value {
    let (owner, backup) = (&row.configuration.owner, row.configuration.backup.as_ref());
    json!([
        row.id,
        row.kind,
        row.name,
        row.module,
        row.digest,
        row.durability,
        hex::encode(&row.params),
        row.seed as i64,
        row.limits,
        row.invited,
        row.creator,
        row.private,
        owner.name,
        owner.generation,
        backup.map(|backup| &backup.name),
        backup.map(|backup| backup.generation),
        row.configuration.epoch,
        row.incarnation,
        row.created_at_ms
    ])
}
