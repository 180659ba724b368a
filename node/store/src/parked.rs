//! Stores parked matches: the images (memory snapshots) that a node leaves behind when it stops, for any node to resume.
//!
//! Parking and resuming each change the match's owner by one compare-and-swap. Invariant: an image is valid only while its match's row has
//! the epoch that parking gave it. So it is resumed at most once, and never after the match has had another owner.

use std::collections::BTreeSet;

use bytes::Bytes;
use rookery_boxed::boxed;
use rookery_protocol::MatchId;
use serde::{Deserialize, Serialize};

use super::matches::row::PARKED_GENERATION;
use super::matches::{Configuration, MatchRow, columns, match_row};
use super::sql::{Arg, Row, Sql, args};
use super::{Store, StoreError, pairs, transact};

/// A match to be parked.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Parking {
    pub id: MatchId,
    /// The match's owner, backup and epoch at the time its snapshot was taken.
    pub from: Configuration,
    pub players: u32,
    pub image: Bytes,
}

/// The metadata of a parked match's snapshot, without the snapshot itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ParkedEntry {
    pub id: MatchId,
    pub epoch: u64,
    pub players: u64,
    pub region: Option<String>,
    pub bytes: u64,
    /// Whether the snapshot can still be resumed. False once the match has been resumed or has ended.
    pub is_current: bool,
}

/// A parked match with its image.
#[derive(Debug, Clone, PartialEq)]
pub struct ParkedImage {
    pub row: MatchRow,
    /// How long the match has been parked, by the database's clock.
    pub age_ms: u64,
    pub image: Bytes,
}

macro_rules! replacing {
    () => {
        " on conflict (match_id) do update set epoch = excluded.epoch, parked_at = excluded.parked_at, players = excluded.players,
              region = excluded.region, bytes = excluded.bytes, image = excluded.image
          where excluded.epoch >= parked.epoch returning match_id"
    };
}

/// Stores the snapshots of parked matches. Each input row is `[id, epoch, players, offset of its snapshot in $2, its length]`.
const WRITE: Sql = Sql {
    sqlite: concat!(
        "insert into parked (match_id, epoch, parked_at, players, region, bytes, image)
         select m.id, m.epoch, (select now_ms from clock), r.value ->> 2, $3, r.value ->> 4, substr($2, r.value ->> 3, r.value ->> 4)
         from json_each($1) as r cross join matches m on m.id = r.value ->> 0
         where m.epoch = r.value ->> 1 and m.owner_generation = 0",
        replacing!()
    ),
    postgres: concat!(
        "insert into parked (match_id, epoch, parked_at, players, region, bytes, image)
         select m.id, m.epoch, (select now_ms from clock), (r.v ->> 2)::bigint, $3, (r.v ->> 4)::bigint,
             substr($2, (r.v ->> 3)::int, (r.v ->> 4)::int)
         from jsonb_array_elements($1::jsonb) as r (v),
             lateral (select id, epoch, owner_generation from matches where id = r.v ->> 0 offset 0) as m
         where m.epoch = (r.v ->> 1)::bigint and m.owner_generation = 0",
        replacing!()
    ),
};

const LIST: Sql = Sql::both(
    "select match_id, epoch, players, region, bytes,
         (select case when m.ended_at is null then m.epoch end from matches m where m.id = p.match_id) as live_epoch
     from parked p where match_id > $1 order by match_id limit $2",
);

macro_rules! read {
    ($from:literal) => {
        concat!(
            "select ",
            columns!(),
            ", (select now_ms from clock) - p.parked_at as age, p.image from ",
            $from,
            " where m.epoch = p.epoch and m.status = 'running'"
        )
    };
}

const READ: Sql = Sql {
    sqlite: read!("json_each($1) as r cross join parked p on p.match_id = r.value cross join matches m on m.id = r.value"),
    postgres: read!(
        "jsonb_array_elements_text($1::jsonb) as r (id), lateral (select * from parked where match_id = r.id offset 0) as p,
             lateral (select * from matches where id = r.id offset 0) as m"
    ),
};

/// Deletes snapshots of parked matches. Each input row is `[id, epoch]`. The epoch is checked as a match may have been parked again.
const DISCARD: Sql = Sql {
    sqlite: "delete from parked where rowid in (
                 select p.rowid from json_each($1) as r cross join parked p on p.match_id = r.value ->> 0 where p.epoch = r.value ->> 1)",
    postgres: "delete from parked where match_id = any (array(
                   select p.match_id from jsonb_array_elements($1::jsonb) as r (v), lateral (
                       select match_id from parked where match_id = r.v ->> 0 and epoch = (r.v ->> 1)::bigint for update skip locked) as p))",
};

#[boxed]
impl Store {
    /// Parks matches in one transaction, each only if its owner, backup and epoch equal `from`. Returns those parked. Safe to retry.
    #[near]
    pub async fn park_matches(
        &self,
        parkings: &[Parking],
        region: Option<String>,
    ) -> Result<BTreeSet<MatchId>, StoreError> {
        let swap = |Parking { id, from, .. }: &Parking| {
            pairs::giving_up(*id, from, from.owner.name.as_str(), PARKED_GENERATION)
        };
        let swaps = Arg::list(parkings.iter().map(swap));
        let mut bytes: Vec<u8> = Vec::new();
        let rows = Arg::list(parkings.iter().map(
            |Parking {
                 id,
                 from,
                 players,
                 image,
             }| {
                let begin = bytes.len() + 1;
                bytes.extend_from_slice(image);
                (id, from.epoch + 1, players, begin, image.len())
            },
        ));
        let args = args![rows, bytes, region.as_deref()];
        let work = transact(&self.inner.database, async |transaction| {
            transaction.rows(&pairs::SWAP, vec![swaps]).await?;
            transaction.large_rows(&WRITE, args).await
        });
        let rows = self.large("park_matches", Box::pin(work)).await?;
        rows.iter().map(|row| row.parse("match_id")).collect()
    }

    /// Lists the metadata of parked matches' snapshots, ordered by match id and beginning after `after`.
    pub async fn list_parked(&self, after: Option<MatchId>, limit: u32) -> Result<Vec<ParkedEntry>, StoreError> {
        let after = after.map(|id| id.to_string()).unwrap_or_default();
        let entry = |row: &Row| {
            let epoch = row.unsigned("epoch")?;
            Ok(ParkedEntry {
                id: row.parse("match_id")?,
                epoch,
                players: row.unsigned("players")?,
                region: row.get("region")?,
                bytes: row.unsigned("bytes")?,
                is_current: row.unsigned_opt("live_epoch")? == Some(epoch),
            })
        };
        self.read("list_matches", &LIST, args![after, limit])
            .await?
            .iter()
            .map(entry)
            .collect()
    }

    /// Reads those of these matches that are parked. [`Store::swap_and_read`] then decides who resumes them.
    pub async fn read_parked(&self, ids: &[MatchId]) -> Result<Vec<ParkedImage>, StoreError> {
        let work = Box::pin(self.inner.database.large_rows(&READ, vec![Arg::list(ids)]));
        let parked = |row: &Row| {
            Ok(ParkedImage {
                row: match_row(row)?,
                age_ms: row.get::<i64>("age")?.max(0) as u64,
                image: row.get::<Vec<u8>>("image")?.into(),
            })
        };
        self.large("read_image", work).await?.iter().map(parked).collect()
    }

    /// Deletes outdated snapshots of parked matches, each identified by its match and epoch.
    #[near]
    pub async fn discard_parked(&self, images: &[(MatchId, u64)]) -> Result<(), StoreError> {
        let work = transact(&self.inner.database, async |transaction| {
            transaction.large_rows(&DISCARD, vec![Arg::list(images)]).await
        });
        self.large("sweep", Box::pin(work)).await.map(drop)
    }
}
