//! Stores what zones write: the journal of a consistent zone, [places](super::places) (which zone holds each player), and the final
//! receipts of an ended zone. See docs/internals/worlds.md.
//!
//! A write is refused unless the zone is live under the write's epoch, and is safe to retry. An abandoned attempt cannot commit after its
//! retry, because it commits only while it holds the locks that the retry needs. For that reason these writes are never relayed through
//! another node.

use std::collections::BTreeSet;

use bytes::Bytes;
use rookery_boxed::boxed;
use rookery_database::gate::Counting;
use rookery_protocol::{MatchId, PlayerId};

use super::places::{self, PlaceChanges};
use super::sql::{Arg, Sql, Transaction, args};
use super::{Store, StoreError, transact};

/// A piece of a zone's journal. If `after` is 0, it is the base snapshot that the journal builds on. Otherwise it holds the records of the
/// events that follow event `after`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JournalPiece {
    pub after: u64,
    pub last: u64,
    pub bytes: Bytes,
}

/// What a zone writes to the database in one transaction: a journal piece, changes to which players it holds, or its final receipts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ZoneWrite {
    pub id: MatchId,
    pub epoch: u64,
    pub world: String,
    pub piece: Option<JournalPiece>,
    pub places: PlaceChanges,
    pub receipts: Option<Bytes>,
}

const FENCE: Sql = Sql {
    sqlite: "select id from matches where id = $1 and epoch = $2 and +ended_at is null",
    postgres: "select id from matches where id = $1 and epoch = $2 and ended_at is null for share",
};

/// Appends pieces to zones' journals, with each match's row locked. Each input row is `[match, epoch, after, last, offset of its bytes in
/// $2, their length]`.
const APPEND: Sql = Sql {
    sqlite: "insert into journals (match_id, after_event, last_event, bytes)
             select m.id, r.value ->> 2, r.value ->> 3, substr($2, r.value ->> 4, r.value ->> 5)
             from json_each($1) as r cross join matches m on m.id = r.value ->> 0
             where m.epoch = r.value ->> 1 and +m.ended_at is null
             on conflict (match_id, after_event) do update set last_event = excluded.last_event, bytes = excluded.bytes
             returning match_id",
    postgres: "insert into journals (match_id, after_event, last_event, bytes)
               select m.id, (r.v ->> 2)::bigint, (r.v ->> 3)::bigint, substr($2, (r.v ->> 4)::int, (r.v ->> 5)::int)
               from (select v from jsonb_array_elements($1::jsonb) as a (v) order by v ->> 0) as r,
                   lateral (select id, epoch, ended_at from matches where id = r.v ->> 0 for share) as m
               where m.epoch = (r.v ->> 1)::bigint and m.ended_at is null
               on conflict (match_id, after_event) do update set last_event = excluded.last_event, bytes = excluded.bytes
               returning match_id",
};

const DROP_RECORDS: Sql = Sql::both("delete from journals where match_id = $1 and after_event > 0");

const READ_BASE: Sql = Sql::both("select last_event from journals where match_id = $1 and after_event = 0");

const READ: Sql =
    Sql::both("select after_event, last_event, bytes from journals where match_id = $1 order by after_event");

const OVER: Sql = Sql::both(
    "select j.match_id from journals j join matches m on m.id = j.match_id where j.after_event = 0 and m.ended_at is not null limit 1",
);

const DROP: Sql = Sql::both("delete from journals where match_id = $1");

const WRITE_RECEIPTS: Sql = Sql::both(
    "insert into last_receipts (match_id, receipts) values ($1, $2) on conflict (match_id) do update set receipts = excluded.receipts",
);

const READ_RECEIPTS: Sql = Sql::both("select receipts from last_receipts where match_id = $1");

impl ZoneWrite {
    fn has_base(&self) -> bool {
        self.piece.as_ref().is_some_and(|piece| piece.after == 0)
    }
}

#[boxed]
impl Store {
    /// Applies a zone's write in one transaction. Returns the players whose place (the row that says which zone holds them) the zone did
    /// not get, or `None` if the write is refused.
    pub async fn write_zone(&self, write: &ZoneWrite) -> Result<Option<Vec<PlayerId>>, StoreError> {
        let work = async |transaction: &mut Transaction| {
            let id = write.id.to_string();
            if transaction
                .row(&FENCE, args![id.as_str(), write.epoch])
                .await?
                .is_none()
            {
                return Ok(None);
            }
            if write.has_base() {
                transaction.large_rows(&APPEND, pieces_of([write])).await?;
                transaction.large_rows(&DROP_RECORDS, args![id.as_str()]).await?;
            } else if write.piece.is_some() {
                transaction.rows(&APPEND, pieces_of([write])).await?;
            }
            if let Some(receipts) = &write.receipts {
                transaction
                    .change(&WRITE_RECEIPTS, args![id, receipts.to_vec()])
                    .await?;
            }
            let lost = places::change(transaction, (write.id, &write.world), &write.places).await?;
            Ok(Some(lost))
        };
        match write.has_base() {
            true => {
                self.large("write_zone", Box::pin(transact(&self.inner.database, work)))
                    .await
            }
            false => self.write("write_zone", work).await,
        }
    }

    /// Applies writes that only append records, in one statement. Returns the zones whose writes were taken.
    pub async fn append_journals(&self, writes: &[ZoneWrite]) -> Result<BTreeSet<MatchId>, StoreError> {
        let writing = (self.inner.database).write_alone(&APPEND, pieces_of(writes), Counting::Counted);
        let rows = self.timed("write_zone", self.deadline(), Box::pin(writing)).await?;
        rows.iter().map(|row| row.parse("match_id")).collect()
    }

    /// Returns a zone's journal: the base snapshot, and the records that continue it without a gap. Empty if the zone has no journal.
    pub async fn read_journal(&self, id: MatchId) -> Result<Vec<JournalPiece>, StoreError> {
        // Other zones must not wait for a turn among the large transfers.
        if self
            .read("read_journal", &READ_BASE, args![id.to_string()])
            .await?
            .is_empty()
        {
            return Ok(Vec::new());
        }
        let work = Box::pin(self.inner.database.large_rows(&READ, args![id.to_string()]));
        let mut pieces: Vec<JournalPiece> = Vec::new();
        for row in self.large("read_journal", work).await? {
            let (after, last) = (row.unsigned("after_event")?, row.unsigned("last_event")?);
            // Others are late repeats from before the base, or follow writes that the database has lost.
            if after == pieces.last().map_or(0, |before| before.last) {
                let bytes = row.get::<Vec<u8>>("bytes")?.into();
                pieces.push(JournalPiece { after, last, bytes });
            }
        }
        Ok(pieces)
    }

    /// Reads the encoded final receipts of an ended zone, if it has written them.
    pub async fn read_last_receipts(&self, id: MatchId) -> Result<Option<Bytes>, StoreError> {
        let rows = self.read("read_journal", &READ_RECEIPTS, args![id.to_string()]).await?;
        let receipts = rows.first().map(|row| row.get::<Vec<u8>>("receipts"));
        Ok(receipts.transpose()?.map(Bytes::from))
    }

    /// Deletes the journal of one zone that has ended. Returns whether there was one.
    pub async fn sweep_journal(&self) -> Result<bool, StoreError> {
        let rows = self.read("sweep", &OVER, args![]).await?;
        let Some(row) = rows.first() else { return Ok(false) };
        let id: String = row.get("match_id")?;
        let work = transact(&self.inner.database, async |transaction| {
            transaction.large_rows(&DROP, args![id.as_str()]).await
        });
        self.large("sweep", Box::pin(work)).await.map(|_| true)
    }
}

/// The arguments of [`APPEND`].
fn pieces_of<'a>(writes: impl IntoIterator<Item = &'a ZoneWrite>) -> Vec<Arg> {
    let mut bytes = Vec::new();
    let rows = Arg::list(writes.into_iter().filter_map(|write| {
        let (piece, begin) = (write.piece.as_ref()?, bytes.len() + 1);
        bytes.extend_from_slice(&piece.bytes);
        Some((write.id, write.epoch, piece.after, piece.last, begin, piece.bytes.len()))
    }));
    args![rows, bytes]
}
