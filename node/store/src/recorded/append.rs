//! Appends pieces to recordings of whole matches, for many matches in one transaction.
//!
//! Invariants: no piece is added that would take a recording, or the total of all recordings, over its limit. A recording that has stopped
//! or is void (marked for deletion) gets no more pieces.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rookery_boxed::boxed;
use rookery_protocol::{Digest, MatchId};
use serde::{Deserialize, Serialize};

use super::keeping::KEPT;
use super::removal::{add_to_total, evict};
use super::{RecordedMatch, RecordingBound, recorded_match};
use crate::personal::marks::in_list;
use crate::sql::{Arg, Sql, Transaction, args};
use crate::{Store, StoreError, transact};

/// The overhead in bytes charged for each piece's row. It counts against the size limits, so they also bound the number of rows.
const ROW_BYTES: u64 = 128;

/// The largest piece that is inserted hex-encoded in a batch. A larger piece gets its own statement, and is passed as raw bytes.
const LISTED_BYTES_MAX: usize = 32 << 10;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct NewPiece {
    pub match_id: MatchId,
    pub epoch: u64,
    /// The module's version, if this piece begins a chapter (a part of the recording that can be replayed without the parts before it).
    pub digest: Option<Digest>,
    pub piece: Bytes,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct RecordingLimits {
    pub match_bytes: u64,
    pub total_bytes: u64,
}

/// The result of appending pieces to recordings.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Appended {
    pub bytes: u64,
    /// The matches whose recordings accept no more pieces, because the recording has stopped, a player was erased, or the match is gone.
    pub closed: BTreeSet<MatchId>,
    /// How many recordings reached a size limit and stopped in this call.
    pub stopped: u64,
    /// How many recordings of ended matches were marked for deletion to free space.
    pub evicted: u64,
}

const READ: Sql = in_list!(
    "select m.id, r.epoch, r.pieces, r.bytes, r.stopped, r.written_at,
         (select count(*) from erased_matches e where e.match_id = m.id) as erased
     from matches m left join recorded_matches r on r.match_id = m.id where m.id"
);

/// Inserts or updates recordings' metadata. Each input row is `[match, epoch, pieces, bytes, stopped]`. A recording that an erasure has
/// marked void since it was read stays void.
const WRITE: Sql = Sql {
    sqlite: "insert into recorded_matches (match_id, epoch, pieces, bytes, stopped, written_at)
             select r.value ->> 0, r.value ->> 1, r.value ->> 2, r.value ->> 3, r.value ->> 4,
                 (select now_ms from clock) + coalesce((select kept_for + $2 from matches where id = r.value ->> 0), 0)
             from json_each($1) as r where true
             on conflict (match_id) do update set pieces = excluded.pieces, bytes = excluded.bytes, stopped = excluded.stopped,
                 written_at = case when recorded_matches.written_at = 0 then 0 else excluded.written_at end",
    postgres: "insert into recorded_matches (match_id, epoch, pieces, bytes, stopped, written_at)
               select r.v ->> 0, (r.v ->> 1)::bigint, (r.v ->> 2)::bigint, (r.v ->> 3)::bigint, r.v ->> 4,
                   (select now_ms from clock) + coalesce((select kept_for + $2 from matches where id = r.v ->> 0), 0)
               from jsonb_array_elements($1::jsonb) as r (v)
               on conflict (match_id) do update set pieces = excluded.pieces, bytes = excluded.bytes, stopped = excluded.stopped,
                   written_at = case when recorded_matches.written_at = 0 then 0 else excluded.written_at end",
};

/// Inserts a batch of small recording pieces. Each input row is `[match, number, epoch, digest, piece in hex]`.
const INSERT_LISTED: Sql = Sql {
    sqlite: "insert into recording_pieces (match_id, number, epoch, digest, piece)
             select r.value ->> 0, r.value ->> 1, r.value ->> 2, r.value ->> 3, unhex(r.value ->> 4)
             from json_each($1) as r where true on conflict do nothing",
    postgres: "insert into recording_pieces (match_id, number, epoch, digest, piece)
               select r.v ->> 0, (r.v ->> 1)::bigint, (r.v ->> 2)::bigint, r.v ->> 3, decode(r.v ->> 4, 'hex')
               from jsonb_array_elements($1::jsonb) as r (v) on conflict do nothing",
};

const INSERT: Sql = Sql::both(
    "insert into recording_pieces (match_id, number, epoch, digest, piece) values ($1, $2, $3, $4, $5) on conflict do nothing",
);

#[boxed]
impl Store {
    /// Appends pieces to recordings in the given order. If space is needed, recordings of ended matches are evicted: the oldest first, and
    /// last those that their match asked to keep.
    #[near]
    pub async fn append_recordings(
        &self,
        pieces: &[NewPiece],
        limits: RecordingLimits,
    ) -> Result<Appended, StoreError> {
        let work = transact(&self.inner.database, async |transaction| {
            append(transaction, pieces, limits).await
        });
        self.large("append_recordings", Box::pin(work)).await
    }
}

async fn append(
    transaction: &mut Transaction,
    pieces: &[NewPiece],
    limits: RecordingLimits,
) -> Result<Appended, StoreError> {
    // This locks the total, so the nodes take turns.
    let before = add_to_total(transaction, 0).await?;
    let ids: BTreeSet<MatchId> = pieces.iter().map(|piece| piece.match_id).collect();
    let mut open = open_recordings(transaction, &ids).await?;
    let (mut appended, mut total, mut may_evict) = (Appended::default(), before, true);
    let mut taken = Vec::new();
    for new in pieces {
        let Some(recorded) = open.get_mut(&new.match_id) else {
            continue;
        };
        let recorded = recorded.get_or_insert_with(|| {
            total += ROW_BYTES;
            RecordedMatch {
                epoch: new.epoch,
                pieces: 0,
                bytes: ROW_BYTES,
                stopped: None,
            }
        });
        if recorded.stopped.is_some() {
            continue;
        }
        let bytes = ROW_BYTES + new.piece.len() as u64;
        let fits = recorded.bytes + bytes <= limits.match_bytes;
        while fits && may_evict && total + bytes > limits.total_bytes {
            let (count, freed) = evict(transaction, total + bytes - limits.total_bytes, &ids).await?;
            (may_evict, total) = (count > 0, total.saturating_sub(freed));
            appended.evicted += count;
        }
        if !fits || total + bytes > limits.total_bytes {
            recorded.stopped = Some(if fits {
                RecordingBound::Total
            } else {
                RecordingBound::Size
            });
            appended.stopped += 1;
            continue;
        }
        (recorded.pieces, recorded.bytes, total) = (recorded.pieces + 1, recorded.bytes + bytes, total + bytes);
        appended.bytes += bytes;
        taken.push((recorded.pieces, new));
    }
    insert(transaction, &taken).await?;
    let written: BTreeMap<MatchId, RecordedMatch> = open.into_iter().filter_map(|(id, row)| Some((id, row?))).collect();
    let rows = written.iter().map(|(id, row)| {
        (
            id,
            row.epoch,
            row.pieces,
            row.bytes,
            row.stopped.map(RecordingBound::key),
        )
    });
    let rows = Arg::list(rows);
    transaction.change(&WRITE, vec![rows, KEPT.into()]).await?;
    add_to_total(transaction, total as i64 - before as i64).await?;
    appended.closed = ids;
    appended
        .closed
        .retain(|id| written.get(id).is_none_or(|row| row.stopped.is_some()));
    Ok(appended)
}

/// Returns the given matches whose recordings accept more pieces, each with its recording's metadata if it has any.
async fn open_recordings(
    transaction: &mut Transaction,
    ids: &BTreeSet<MatchId>,
) -> Result<BTreeMap<MatchId, Option<RecordedMatch>>, StoreError> {
    let (mut open, mut erased) = (BTreeMap::new(), Vec::new());
    for row in transaction.rows(&READ, vec![Arg::list(ids)]).await? {
        let (id, written_at) = (row.parse("id")?, row.unsigned_opt("written_at")?);
        let recorded = written_at.map(|_| recorded_match(&row)).transpose()?;
        if row.unsigned("erased")? > 0 {
            erased.push(id);
        } else if written_at != Some(0) && recorded.is_none_or(|recorded| recorded.stopped.is_none()) {
            open.insert(id, recorded);
        }
    }
    if !erased.is_empty() {
        transaction
            .change(&super::removal::VOID, vec![Arg::list(erased)])
            .await?;
    }
    Ok(open)
}

async fn insert(transaction: &mut Transaction, numbered: &[(u64, &NewPiece)]) -> Result<(), StoreError> {
    let mut listed = Vec::new();
    for &(number, new) in numbered {
        let (id, digest) = (new.match_id.to_string(), new.digest.map(|digest| digest.to_string()));
        if new.piece.len() <= LISTED_BYTES_MAX {
            listed.push((id, number, new.epoch, digest, hex::encode(&new.piece)));
        } else {
            let args = args![id, number, new.epoch, digest, new.piece.to_vec()];
            transaction.large_rows(&INSERT, args).await?;
        }
    }
    if !listed.is_empty() {
        transaction.change(&INSERT_LISTED, vec![Arg::list(listed)]).await?;
    }
    Ok(())
}
