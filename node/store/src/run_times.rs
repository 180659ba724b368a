//! Until when each life of a node has run its matches. A match in which nothing happens is not saved again, so this is how its next owner
//! learns how far its timers had come: with one row for the node, however many such matches it has.

use rookery_boxed::boxed;
use rookery_database::gate::Counting;
use rookery_protocol::{MatchId, NodeLife};

use super::sql::{Sql, args};
use super::{Store, StoreError};

const WRITE: Sql = Sql::both(
    "insert into run_times (life, ran_until) values ($1, $2) on conflict (life) do update set ran_until = excluded.ran_until",
);

const READ: Sql = Sql::both(
    "select ran_until from run_times where life = (
         select life from (
             select epoch, life from saves where match_id = $1 union all select epoch, life from images where match_id = $1
         ) as written order by epoch desc limit 1
     )",
);

/// By count and not by age, since a cluster may be stopped for any time.
const SWEEP: Sql = Sql::both(
    "delete from run_times where ran_until < (select ran_until from run_times order by ran_until desc limit 1 offset 999)",
);

#[boxed]
impl Store {
    /// Notes that this life runs its matches at this time of its own clock.
    pub async fn note_run_time(&self, life: &NodeLife, unix_ms: u64) -> Result<(), StoreError> {
        let args = args![format!("{}/{}", life.name, life.generation), unix_ms];
        let writing = Box::pin(self.inner.database.write_alone(&WRITE, args, Counting::Uncounted));
        self.timed("run_time", self.deadline(), writing).await.map(drop)
    }

    /// The last time that the life has noted which saved this match last.
    pub async fn ran_until(&self, id: MatchId) -> Result<Option<u64>, StoreError> {
        let rows = self.read("run_time", &READ, args![id.to_string()]).await?;
        rows.first().map(|row| row.unsigned("ran_until")).transpose()
    }

    /// Deletes the times of all but the last 1,000 lives.
    pub async fn sweep_run_times(&self) -> Result<(), StoreError> {
        let writing = Box::pin(self.inner.database.write_alone(&SWEEP, args![], Counting::Uncounted));
        self.timed("sweep", self.deadline(), writing).await.map(drop)
    }
}
