//! Records until when each node process was running its matches. An idle match is not saved again, so this is how its next owner learns how
//! far its timers had advanced. It takes one row per node process, however many idle matches that has.

use rookery_boxed::boxed;
use rookery_database::gate::Counting;
use rookery_protocol::{MatchId, NodeLife};

use super::sql::{Sql, args};
use super::{Store, StoreError};

const WRITE: Sql = Sql::both(
    "insert into run_times (life, ran_until) values ($1, $2) on conflict (life) do update set ran_until = excluded.ran_until",
);

/// A journal is newer than whatever else is stored of its match, and all its pieces are from one process.
const READ: Sql = Sql::both(
    "select ran_until from run_times where life = coalesce(
         (select life from journals where match_id = $1 and after_event = 0),
         (select life from (
             select epoch, life from saves where match_id = $1 union all select epoch, life from images where match_id = $1
         ) as written order by epoch desc limit 1)
     )",
);

/// Deletes all but the newest 1,000 rows of `run_times`. It goes by count, not age, since a cluster may be stopped for any time.
const SWEEP: Sql = Sql::both(
    "delete from run_times where ran_until < (select ran_until from run_times order by ran_until desc limit 1 offset 999)",
);

#[boxed]
impl Store {
    /// Records that this node process is still running its matches at `unix_ms`, by its own clock.
    pub async fn note_run_time(&self, life: &NodeLife, unix_ms: u64) -> Result<(), StoreError> {
        let args = args![format!("{}/{}", life.name, life.generation), unix_ms];
        let writing = Box::pin(self.inner.database.write_alone(&WRITE, args, Counting::Uncounted));
        self.timed("run_time", self.deadline(), writing).await.map(drop)
    }

    /// Returns the last time at which the node process that last saved this match was known to be running.
    pub async fn ran_until(&self, id: MatchId) -> Result<Option<u64>, StoreError> {
        let rows = self.read("run_time", &READ, args![id.to_string()]).await?;
        rows.first().map(|row| row.unsigned("ran_until")).transpose()
    }

    /// Deletes the recorded run times of all but the last 1,000 node processes.
    pub async fn sweep_run_times(&self) -> Result<(), StoreError> {
        let writing = Box::pin(self.inner.database.write_alone(&SWEEP, args![], Counting::Uncounted));
        self.timed("sweep", self.deadline(), writing).await.map(drop)
    }
}
