//! Records when players were last seen, and erases guests (players with only device credentials) who have been absent too long.

use rookery_boxed::boxed;
use rookery_protocol::PlayerId;

use super::erasure::{ErasureCause, bury};
use crate::claims::LOCK_PLAYER;
use crate::sql::{Arg, Sql, args};
use crate::{Store, StoreError};

/// How many players one scan for absent guests covers. It scans by id because `seen_at` has no index, which keeps writing it cheap.
const LOOKED_AT_ONCE: u32 = 1_000;

const SEE: Sql = Sql {
    sqlite: "update players set seen_at = (select now_ms from clock) where id in (select value from json_each($1))",
    postgres: "update players set seen_at = (select now_ms from clock) where ctid = any (array(
                   select ctid from players where id = any (array(select jsonb_array_elements_text($1::jsonb)))
                   for no key update skip locked))",
};

/// Expands to the SQL condition that player `p` is a guest who has been absent for $2 ms. It also checks refresh tokens, because earlier
/// Rookery releases wrote no `seen_at`. Time spent banned does not count as absence.
macro_rules! is_expired {
    () => {
        "p.created_at < c.since and coalesce(p.seen_at, (select at from seen_since)) < c.since
         and (select count(*) from credentials where player = p.id and kind <> 'device') = 0
         and (select count(*) from refresh_tokens where player = p.id and rotated_at >= c.since) = 0
         and (select count(*) from sanctions
              where player = p.id and kind = 'ban' and (until is null or until >= c.since or changed_at >= c.since)) = 0"
    };
}

const LOOK: Sql = Sql::both(concat!(
    "select p.id, cast(case when ",
    is_expired!(),
    " then 1 else 0 end as bigint) as is_expired
     from (select * from players where id > $1 order by id limit $3) as p, (select now_ms - $2 as since from clock) as c order by p.id"
));

const STILL: Sql = Sql::both(concat!(
    "select p.id from players p, (select now_ms - $2 as since from clock) as c where p.id = $1 and ",
    is_expired!()
));

#[boxed]
impl Store {
    /// Records that these players have a session now, by updating their last-seen time.
    #[near]
    pub async fn see_players(&self, players: &[PlayerId]) -> Result<(), StoreError> {
        self.write("see_players", async |transaction| {
            transaction.change(&SEE, vec![Arg::list(players)]).await.map(|_| ())
        })
        .await
    }

    /// Scans a batch of players with ids after `after`. Returns the guests absent for `away_ms`, and the id after which to continue.
    pub async fn absent_guests(
        &self,
        after: Option<PlayerId>,
        away_ms: u64,
    ) -> Result<(Vec<PlayerId>, Option<PlayerId>), StoreError> {
        let after = after.map(|after| after.to_string()).unwrap_or_default();
        let rows = self.read("sweep", &LOOK, args![after, away_ms, LOOKED_AT_ONCE]).await?;
        let mut guests = Vec::new();
        for row in &rows {
            if row.get::<i64>("is_expired")? == 1 {
                guests.push(row.parse("id")?);
            }
        }
        let last = rows.last().filter(|_| rows.len() == LOOKED_AT_ONCE as usize);
        Ok((guests, last.map(|last| last.parse("id")).transpose()?))
    }

    /// Starts erasing a guest, if they are still absent for `away_ms`. Returns whether the erasure was started.
    #[near]
    pub async fn expire_guest(&self, player: PlayerId, away_ms: u64) -> Result<bool, StoreError> {
        self.write_by_age("sweep", async |transaction| {
            transaction.rows(&LOCK_PLAYER, args![player.to_string()]).await?;
            match transaction.row(&STILL, args![player.to_string(), away_ms]).await? {
                Some(_) => bury(transaction, player, ErasureCause::Expiry).await,
                None => Ok(false),
            }
        })
        .await
    }
}
