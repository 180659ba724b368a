//! Saved states of matches, one row for each: the state in which a match has ended or woken, or the latest one of a match whose memory
//! cannot be captured.
//!
//! Older epochs are refused, so that an owner that was replaced cannot overwrite the new owner's state with an outdated one.

use std::collections::BTreeSet;

use bytes::Bytes;
use rookery_boxed::boxed;
use rookery_database::gate::Counting;
use rookery_protocol::MatchId;
use serde::{Deserialize, Serialize};

use super::sql::{Arg, Sql, args};
use super::{Store, StoreError};

/// A state to be saved.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Save {
    pub id: MatchId,
    /// The epoch under which the writer owns the match.
    pub epoch: u64,
    pub incarnation: u64,
    /// The number of the last event that the state includes.
    pub event: u64,
    /// The version of the module that saved it.
    pub saved_by: String,
    /// The state of the match logic.
    pub state: Bytes,
    /// The host's own state of the match, encoded.
    pub part: Bytes,
}

/// A saved state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Saved {
    pub epoch: u64,
    pub incarnation: u64,
    pub event: u64,
    pub saved_by: String,
    pub state: Bytes,
    pub part: Bytes,
    pub saved_at_ms: u64,
}

/// Writes saved states, with each match's row locked. Each input row is `[id, epoch, incarnation, event, saved by, offset of its state in
/// $2, the state's length, the length of the host part that follows it]`.
pub(super) const WRITE: Sql = Sql {
    sqlite: "insert into saves (match_id, epoch, incarnation, event, saved_by, state, part, saved_at, life)
             select m.id, r.value ->> 1, r.value ->> 2, r.value ->> 3, r.value ->> 4, substr($2, r.value ->> 5, r.value ->> 6),
                 substr($2, (r.value ->> 5) + (r.value ->> 6), r.value ->> 7), (select now_ms from clock),
                 m.owner || '/' || m.owner_generation
             from json_each($1) as r join matches m on m.id = r.value ->> 0
             where m.epoch = r.value ->> 1
             on conflict (match_id) do update set
                 epoch = excluded.epoch, incarnation = excluded.incarnation, event = excluded.event, life = excluded.life,
                 saved_by = excluded.saved_by, state = excluded.state, part = excluded.part, saved_at = excluded.saved_at
             where excluded.epoch > saves.epoch or (excluded.epoch = saves.epoch and excluded.event >= saves.event)
             returning match_id",
    postgres: "insert into saves (match_id, epoch, incarnation, event, saved_by, state, part, saved_at, life)
               select m.id, (r.v ->> 1)::bigint, (r.v ->> 2)::bigint, (r.v ->> 3)::bigint, r.v ->> 4,
                   substr($2, (r.v ->> 5)::int, (r.v ->> 6)::int), substr($2, (r.v ->> 5)::int + (r.v ->> 6)::int, (r.v ->> 7)::int),
                   (select now_ms from clock), m.owner || '/' || m.owner_generation
               from (select v from jsonb_array_elements($1::jsonb) as a (v) order by v ->> 0) as r,
                   lateral (select id, epoch, owner, owner_generation from matches where id = r.v ->> 0 for share) as m
               where m.epoch = (r.v ->> 1)::bigint
               on conflict (match_id) do update set
                   epoch = excluded.epoch, incarnation = excluded.incarnation, event = excluded.event, life = excluded.life,
                   saved_by = excluded.saved_by, state = excluded.state, part = excluded.part, saved_at = excluded.saved_at
               where excluded.epoch > saves.epoch or (excluded.epoch = saves.epoch and excluded.event >= saves.event)
               returning match_id",
};

const READ: Sql =
    Sql::both("select epoch, incarnation, event, saved_by, state, part, saved_at from saves where match_id = $1");

#[boxed]
impl Store {
    /// Saves these states all at once, and returns the matches that were refused, because they belong to another
    /// epoch or have a newer saved state.
    #[near]
    pub async fn save_matches(&self, saves: &[Save]) -> Result<BTreeSet<MatchId>, StoreError> {
        let writing = Box::pin(
            self.inner
                .database
                .write_alone(&WRITE, arguments(saves), Counting::Counted),
        );
        let rows = self.timed("save_matches", self.deadline(), writing).await?;
        let written = rows.iter().map(|row| row.parse("match_id"));
        let written: BTreeSet<MatchId> = written.collect::<Result<_, _>>()?;
        Ok(saves
            .iter()
            .map(|save| save.id)
            .filter(|id| !written.contains(id))
            .collect())
    }

    /// The newest saved state of a match.
    pub async fn read_save(&self, id: MatchId) -> Result<Option<Saved>, StoreError> {
        let rows = self.read("read_save", &READ, args![id.to_string()]).await?;
        let Some(row) = rows.first() else { return Ok(None) };
        Ok(Some(Saved {
            epoch: row.unsigned("epoch")?,
            incarnation: row.unsigned("incarnation")?,
            event: row.unsigned("event")?,
            saved_by: row.get("saved_by")?,
            state: row.get::<Vec<u8>>("state")?.into(),
            part: row.get::<Vec<u8>>("part")?.into(),
            saved_at_ms: row.unsigned("saved_at")?,
        }))
    }
}

/// The arguments of [`WRITE`].
pub(super) fn arguments(saves: &[Save]) -> Vec<Arg> {
    // To SQLite a part of an empty blob is null.
    let mut bytes = vec![0];
    let rows = Arg::list(saves.iter().map(|save| {
        let (begin, state, part) = (bytes.len() + 1, &save.state, &save.part);
        bytes.extend_from_slice(state);
        bytes.extend_from_slice(part);
        (
            save.id,
            save.epoch,
            save.incarnation,
            save.event,
            &save.saved_by,
            begin,
            state.len(),
            part.len(),
        )
    }));
    args![rows, bytes]
}
