//! Stores the recordings of failed or lost matches. Each is kept as long as its match's row, even if the match's node is gone.

use bytes::Bytes;
use rookery_boxed::boxed;
use rookery_protocol::MatchId;

use super::sql::{Sql, args};
use super::{Store, StoreError, transact};

const KEEP: Sql = Sql::both(
    "insert into recordings (match_id, bytes, recording)
     select id, $2, $3 from matches
     where id = $1 and (select count(*) < $5 and coalesce(sum(bytes), 0) + $2 <= $4 from recordings)
     on conflict (match_id) do update set bytes = excluded.bytes, recording = excluded.recording
     returning match_id",
);

const READ: Sql = Sql::both("select recording from recordings where match_id = $1");

/// The maximum number of stored recordings of failed matches. It is limited because their sizes are summed on each insert.
const KEPT_MAX: u64 = 10_000;

#[boxed]
impl Store {
    /// Keeps the recording of a match. False if the match has no row, or if all recordings together would have more than `total_bytes_max`.
    #[near]
    pub async fn keep_recording(
        &self,
        id: MatchId,
        recording: &[u8],
        total_bytes_max: u64,
    ) -> Result<bool, StoreError> {
        let args = args![
            id.to_string(),
            recording.len() as u64,
            recording.to_vec(),
            total_bytes_max,
            KEPT_MAX
        ];
        let work = transact(&self.inner.database, async |transaction| {
            transaction.large_rows(&KEEP, args).await
        });
        Ok(!self.large("keep_recording", Box::pin(work)).await?.is_empty())
    }

    pub async fn read_recording(&self, id: MatchId) -> Result<Option<Bytes>, StoreError> {
        let work = Box::pin(self.inner.database.large_rows(&READ, args![id.to_string()]));
        let rows = self.large("read_recording", work).await?;
        rows.first()
            .map(|row| row.get::<Vec<u8>>("recording").map(Bytes::from))
            .transpose()
    }
}
