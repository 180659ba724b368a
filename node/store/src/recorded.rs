//! Stores recordings of whole matches: one row for each recorded match, and the recording's pieces as opaque bytes. `append` writes them,
//! and `removal` deletes them. The last moments of failed matches are in `recordings`.
//!
//! A recording is deleted in two steps. It is first marked void, after which it is neither read nor continued. Its pieces are then deleted
//! in small transactions.

mod append;
pub(crate) mod keeping;
mod marks;
pub(crate) mod removal;

use std::collections::BTreeMap;

use bytes::Bytes;
use rookery_boxed::boxed;
use rookery_protocol::{Digest, MatchId};

pub use self::append::{Appended, NewPiece, RecordingLimits};
use super::personal::marks::in_list;
use super::sql::{Arg, Row, Sql, args};
use super::{Store, StoreError};

const PIECES_AT_ONCE: u32 = 500;

/// The configured limit that made a recording stop.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordingBound {
    Size,
    Total,
}

impl RecordingBound {
    pub fn key(self) -> &'static str {
        match self {
            Self::Size => "matches.recording_size",
            Self::Total => "matches.recordings_total",
        }
    }
}

/// The stored metadata of the recording of a whole match.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordedMatch {
    /// The epoch of the recording's first piece. A recording that is deleted and started again has a different one.
    pub epoch: u64,
    /// The number of the recording's last piece, counted from 1.
    pub pieces: u64,
    pub bytes: u64,
    pub stopped: Option<RecordingBound>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredPiece {
    pub number: u64,
    pub epoch: u64,
    pub piece: Bytes,
}

/// Reads recordings' metadata. A match marked for an erased player counts as unrecorded, even if its recording still exists.
const READ: Sql = in_list!(
    "select match_id, epoch, pieces, bytes, stopped from recorded_matches r where match_id",
    "and written_at <> 0 and (select 1 from erased_matches e where e.match_id = r.match_id) is null"
);

const READ_PIECES: Sql = Sql::both(
    "select number, epoch, piece from recording_pieces where match_id = $1 and number > $2 order by number limit $3",
);

const IS_ERASED: Sql = Sql::both("select match_id from erased_matches where match_id = $1");

const USES_MODULE: Sql = Sql::both("select digest from recording_pieces where digest = $1 order by digest limit 1");

#[boxed]
impl Store {
    /// Returns the metadata of the given matches that have a recording of the whole match.
    pub async fn recorded_matches(&self, ids: &[MatchId]) -> Result<BTreeMap<MatchId, RecordedMatch>, StoreError> {
        if ids.is_empty() {
            return Ok(BTreeMap::new());
        }
        let rows = self.read("read_recording", &READ, vec![Arg::list(ids)]).await?;
        let entry = |row: &Row| Ok((row.parse("match_id")?, recorded_match(row)?));
        rows.iter().map(entry).collect()
    }

    /// Reads up to `count` pieces of a recording after this number, in the order in which they were written. One may come twice, if a write
    /// was repeated.
    pub async fn read_recording_page(
        &self,
        id: MatchId,
        after: u64,
        count: u64,
    ) -> Result<Vec<StoredPiece>, StoreError> {
        let args = args![id.to_string(), after, count.clamp(1, PIECES_AT_ONCE.into())];
        let work = Box::pin(self.inner.database.large_rows(&READ_PIECES, args));
        let piece = |row: &Row| {
            Ok(StoredPiece {
                number: row.unsigned("number")?,
                epoch: row.unsigned("epoch")?,
                piece: row.get::<Vec<u8>>("piece")?.into(),
            })
        };
        self.large("read_recording", work).await?.iter().map(piece).collect()
    }

    /// Whether an erasure has deleted or prevented the whole recording of this match, which may still run.
    pub async fn is_recording_erased(&self, id: MatchId) -> Result<bool, StoreError> {
        let rows = self.read("read_recording", &IS_ERASED, args![id.to_string()]);
        Ok(!rows.await?.is_empty())
    }

    /// Whether a whole recording needs this version of a module to be replayed.
    pub async fn is_module_recorded(&self, digest: &Digest) -> Result<bool, StoreError> {
        let rows = self.read("read_recording", &USES_MODULE, args![digest.to_string()]);
        Ok(!rows.await?.is_empty())
    }
}

fn recorded_match(row: &Row) -> Result<RecordedMatch, StoreError> {
    let stopped: Option<String> = row.get("stopped")?;
    let mut bounds = [RecordingBound::Size, RecordingBound::Total].into_iter();
    Ok(RecordedMatch {
        epoch: row.unsigned("epoch")?,
        pieces: row.unsigned("pieces")?,
        bytes: row.unsigned("bytes")?,
        stopped: bounds.find(|bound| stopped.as_deref() == Some(bound.key())),
    })
}
