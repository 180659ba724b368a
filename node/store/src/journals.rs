//! Stores the write logs of matches: their journals or saved states, and for zones also [places](super::places) (which zone holds each
//! player) and final receipts. See docs/internals/saving.md.
//!
//! A write is refused unless the match is live under the write's epoch, and is safe to retry. An abandoned attempt cannot commit after its
//! retry, because it commits only while it holds the locks that the retry needs. For that reason these writes are never relayed through
//! another node.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rookery_boxed::boxed;
use rookery_database::gate::Counting;
use rookery_protocol::{MatchId, PlayerId};

use super::personal::marks::in_list;
use super::places::{self, PlaceChanges};
use super::saves::{self, Save};
use super::sql::{Arg, Sql, Transaction, args};
use super::{Store, StoreError, transact};

/// A piece of a match's journal. If `after` is 0, it is the base snapshot that the journal builds on. Otherwise it holds the records of the
/// events that follow event `after`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JournalPiece {
    pub after: u64,
    pub last: u64,
    pub bytes: Bytes,
}

/// One write of a match's write log, applied atomically: a journal piece or a saved state and, of a zone, places and receipts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MatchWrite {
    pub id: MatchId,
    pub epoch: u64,
    pub piece: Option<JournalPiece>,
    /// The saved state of a match whose memory cannot be captured, in place of a piece.
    pub state: Option<Save>,
    pub world: String,
    pub places: PlaceChanges,
    pub receipts: Option<Bytes>,
}

/// A transaction that writes more than this has the long timeouts.
const LARGE_BYTES: usize = 2 << 20;

/// How many journals one sweep deletes. Most have less than a MiB.
const SWEPT_AT_ONCE: u32 = 64;

/// Locks the rows of the matches that are live under their writes' epochs, and returns them. Each input row is `[match, epoch]`.
const FENCE: Sql = Sql {
    sqlite: "select m.id, m.is_logged from json_each($1) as r cross join matches m on m.id = r.value ->> 0
             where m.epoch = r.value ->> 1 and +m.ended_at is null",
    postgres:
        "select m.id, m.is_logged from (select v from jsonb_array_elements($1::jsonb) as a (v) order by v ->> 0) as r,
                   lateral (select id, epoch, ended_at, is_logged from matches where id = r.v ->> 0 for share) as m
               where m.epoch = (r.v ->> 1)::bigint and m.ended_at is null",
};

const MARK_LOGGED: Sql = in_list!("update matches set is_logged = 1 where id", "and is_logged = 0");

/// Appends pieces to journals, with each match's row locked. Each input row is `[match, epoch, after, last, offset of its bytes in $2,
/// their length]`. A late repeat of a match's first piece leaves a newer base alone.
const APPEND: Sql = Sql {
    sqlite: "insert into journals (match_id, after_event, last_event, bytes, life)
             select m.id, r.value ->> 2, r.value ->> 3, substr($2, r.value ->> 4, r.value ->> 5), m.owner || '/' || m.owner_generation
             from json_each($1) as r cross join matches m on m.id = r.value ->> 0
             where m.epoch = r.value ->> 1 and +m.ended_at is null
             on conflict (match_id, after_event) do update set last_event = excluded.last_event, bytes = excluded.bytes
             where excluded.last_event >= journals.last_event
             returning match_id",
    postgres: "insert into journals (match_id, after_event, last_event, bytes, life)
               select m.id, (r.v ->> 2)::bigint, (r.v ->> 3)::bigint, substr($2, (r.v ->> 4)::int, (r.v ->> 5)::int),
                   m.owner || '/' || m.owner_generation
               from (select v from jsonb_array_elements($1::jsonb) as a (v) order by v ->> 0) as r,
                   lateral (select id, epoch, ended_at, owner, owner_generation from matches where id = r.v ->> 0 for share) as m
               where m.epoch = (r.v ->> 1)::bigint and m.ended_at is null
               on conflict (match_id, after_event) do update set last_event = excluded.last_event, bytes = excluded.bytes
               where excluded.last_event >= journals.last_event
               returning match_id",
};

pub(super) const DROP_JOURNALS: Sql = in_list!("delete from journals where match_id");
pub(super) const DROP_IMAGES: Sql = in_list!("delete from images where match_id");

/// Deletes the states that earlier owners have saved. That of the present one may be the state in which the match has ended.
const DROP_EARLIER_SAVES: Sql = in_list!(
    "delete from saves where match_id",
    "and epoch < (select epoch from matches where id = saves.match_id)"
);

const READ_BASE: Sql = Sql::both("select last_event from journals where match_id = $1 and after_event = 0");

const READ: Sql =
    Sql::both("select after_event, last_event, bytes from journals where match_id = $1 order by after_event");

const OVER: Sql = Sql::both(
    "select j.match_id from journals j join matches m on m.id = j.match_id where j.after_event = 0 and m.ended_at is not null limit $1",
);

const WRITE_RECEIPTS: Sql = Sql::both(
    "insert into last_receipts (match_id, receipts) values ($1, $2) on conflict (match_id) do update set receipts = excluded.receipts",
);

const READ_RECEIPTS: Sql = Sql::both("select receipts from last_receipts where match_id = $1");

impl MatchWrite {
    /// Whether the write replaces all that the database has of the match.
    pub fn is_base(&self) -> bool {
        self.state.is_some() || self.piece.as_ref().is_some_and(|piece| piece.after == 0)
    }

    pub fn bytes(&self) -> usize {
        let state = self.state.as_ref().map_or(0, |save| save.state.len() + save.part.len());
        state + self.piece.as_ref().map_or(0, |piece| piece.bytes.len())
    }
}

#[boxed]
impl Store {
    /// Applies writes in one transaction. Returns the matches whose writes were taken, each with the players whose place (the row that says
    /// which zone holds them) it did not get. At most one write may change places, which are locked in their own order.
    pub async fn write_logs(&self, writes: &[MatchWrite]) -> Result<BTreeMap<MatchId, Vec<PlayerId>>, StoreError> {
        let is_large = writes.iter().any(|write| write.bytes() > LARGE_BYTES);
        let work = async |transaction: &mut Transaction| apply(transaction, writes, is_large).await;
        match is_large {
            true => (self.large("write_log", Box::pin(transact(&self.inner.database, work)))).await,
            false => self.write("write_log", work).await,
        }
    }

    /// Applies writes that only add a piece and replace nothing, in one statement. Returns the matches whose writes were taken.
    pub async fn append_journals(&self, writes: &[MatchWrite]) -> Result<BTreeSet<MatchId>, StoreError> {
        let writing = (self.inner.database).write_alone(&APPEND, pieces_of(writes), Counting::Counted);
        let rows = self.timed("write_log", self.deadline(), Box::pin(writing)).await?;
        rows.iter().map(|row| row.parse("match_id")).collect()
    }

    /// Returns a match's journal: the base, and the records that continue it without a gap. Empty if the match has no journal.
    pub async fn read_journal(&self, id: MatchId) -> Result<Vec<JournalPiece>, StoreError> {
        // Other matches must not wait for a turn among the large transfers.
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

    /// Deletes the journals of some matches that have ended. Returns whether there were any.
    pub async fn sweep_journals(&self) -> Result<bool, StoreError> {
        let rows = self.read("sweep", &OVER, args![SWEPT_AT_ONCE]).await?;
        let ids: Vec<MatchId> = rows.iter().map(|row| row.parse("match_id")).collect::<Result<_, _>>()?;
        if ids.is_empty() {
            return Ok(false);
        }
        let work = transact(&self.inner.database, async |transaction| {
            transaction.large_rows(&DROP_JOURNALS, vec![Arg::list(&ids)]).await
        });
        self.large("sweep", Box::pin(work)).await.map(|_| true)
    }
}

#[boxed]
async fn apply(
    transaction: &mut Transaction,
    writes: &[MatchWrite],
    is_large: bool,
) -> Result<BTreeMap<MatchId, Vec<PlayerId>>, StoreError> {
    let epochs = Arg::list(writes.iter().map(|write| (write.id, write.epoch)));
    let mut is_logged = BTreeMap::new();
    for row in transaction.rows(&FENCE, vec![epochs]).await? {
        is_logged.insert(row.parse::<MatchId>("id")?, row.unsigned("is_logged")? != 0);
    }
    let writes = Vec::from_iter(writes.iter().filter(|write| is_logged.contains_key(&write.id)));
    let bases = Vec::from_iter(writes.iter().filter(|write| write.is_base()).map(|write| write.id));
    let states = Vec::from_iter(writes.iter().filter_map(|write| write.state.clone()));
    let mut statements = Vec::new();
    if bases.iter().any(|id| !is_logged[id]) {
        statements.push((&MARK_LOGGED, vec![Arg::list(&bases)]));
    }
    if !bases.is_empty() {
        statements
            .extend([&DROP_JOURNALS, &DROP_IMAGES, &DROP_EARLIER_SAVES].map(|sql| (sql, vec![Arg::list(&bases)])));
    }
    if writes.iter().any(|write| write.piece.is_some()) {
        statements.push((&APPEND, pieces_of(writes.iter().copied())));
    }
    if !states.is_empty() {
        statements.push((&saves::WRITE, saves::arguments(&states)));
    }
    for (sql, args) in statements {
        match is_large {
            true => transaction.large_rows(sql, args).await?,
            false => transaction.rows(sql, args).await?,
        };
    }
    let mut taken = BTreeMap::new();
    for write in writes {
        if let Some(receipts) = &write.receipts {
            let args = args![write.id.to_string(), receipts.to_vec()];
            transaction.change(&WRITE_RECEIPTS, args).await?;
        }
        let lost = places::change(transaction, (write.id, &write.world), &write.places).await?;
        taken.insert(write.id, lost);
    }
    Ok(taken)
}

/// The arguments of [`APPEND`].
fn pieces_of<'a>(writes: impl IntoIterator<Item = &'a MatchWrite>) -> Vec<Arg> {
    let mut bytes = Vec::new();
    let rows = Arg::list(writes.into_iter().filter_map(|write| {
        let (piece, begin) = (write.piece.as_ref()?, bytes.len() + 1);
        bytes.extend_from_slice(&piece.bytes);
        Some((write.id, write.epoch, piece.after, piece.last, begin, piece.bytes.len()))
    }));
    args![rows, bytes]
}
