//! Stores the moments that matches have marked in their recordings. A mark may arrive before the recording's first piece.
//!
//! A mark is identified by its time and its text, so writing it again has no effect.

use rookery_boxed::boxed;
use rookery_protocol::MatchId;
use rookery_protocol::client::Mark;
use rookery_rules::recording::MARKS_MAX;

use crate::names::CLAIMANT;
use crate::sql::{Row, Sql, args};
use crate::{Fenced, Store, StoreError};

const OTHERS: Sql = Sql::both(
    "select count(*) as others, (select count(*) from erased_matches where match_id = $1) as erased
     from recording_marks where match_id = $1 and not (at = $2 and text = $3)",
);

const INSERT: Sql =
    Sql::both("insert into recording_marks (match_id, at, text) values ($1, $2, $3) on conflict do nothing");

const READ: Sql = Sql::both(
    "select at, text from recording_marks where match_id = $1
         and (select written_at from recorded_matches where match_id = $1) <> 0
         and (select 1 from erased_matches where match_id = $1) is null
     order by at, text",
);

pub(super) const DELETE: Sql = Sql::both("delete from recording_marks where match_id = $1");

#[boxed]
impl Store {
    /// Marks a moment of a live match under its epoch. Returns false if the match has too many marks.
    #[near]
    pub async fn add_recording_mark(
        &self,
        id: MatchId,
        epoch: u64,
        at_ms: u64,
        text: &str,
    ) -> Result<Result<bool, Fenced>, StoreError> {
        self.write("append_recordings", async |transaction| {
            if transaction
                .row(&CLAIMANT, args![id.to_string(), epoch])
                .await?
                .is_none()
            {
                return Ok(Err(Fenced));
            }
            let counts = transaction.row(&OTHERS, args![id.to_string(), at_ms, text]).await?;
            let counts = counts.ok_or(StoreError::Damaged { column: "others" })?;
            let fits = counts.unsigned("others")? < MARKS_MAX as u64;
            if fits && counts.unsigned("erased")? == 0 {
                transaction.change(&INSERT, args![id.to_string(), at_ms, text]).await?;
            }
            Ok(Ok(fits))
        })
        .await
    }

    /// The marks of a match's whole recording, the earliest first.
    #[near]
    pub async fn recording_marks(&self, id: MatchId) -> Result<Vec<Mark>, StoreError> {
        let rows = self.read("read_recording", &READ, args![id.to_string()]).await?;
        let mark = |row: &Row| {
            Ok(Mark {
                at: row.unsigned("at")?,
                text: row.get("text")?,
            })
        };
        rows.iter().map(mark).collect()
    }
}
