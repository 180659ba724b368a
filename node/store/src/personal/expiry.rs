//! Notes when players were last seen, and erases the guests who have stayed away. A guest is a player with no credential but devices.

use rookery_boxed::boxed;
use rookery_protocol::PlayerId;

use super::erasure::{ErasureCause, bury};
use crate::claims::LOCK_PLAYER;
use crate::sql::{Arg, Sql, args};
use crate::{Store, StoreError};

/// The players that one look covers. `seen_at` has no index, so that writing it stays cheap.
const LOOKED_AT_ONCE: u32 = 1_000;

const SEE: Sql = Sql {
    sqlite: "update players set seen_at = (select now_ms from clock) where id in (select value from json_each($1))",
    postgres: "update players set seen_at = (select now_ms from clock) where ctid = any (array(
                   select ctid from players where id = any (array(select jsonb_array_elements_text($1::jsonb)))
                   for no key update skip locked))",
};

/// Whether the player `p` is a guest who has been away for $2 ms. Earlier versions wrote no `seen_at`, only refresh tokens. The
/// time of a ban does not count.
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
    /// Notes that these players have a session.
    #[near]
    pub async fn see_players(&self, players: &[PlayerId]) -> Result<(), StoreError> {
        self.write("see_players", async |transaction| {
            transaction.change(&SEE, vec![Arg::list(players)]).await.map(|_| ())
        })
        .await
    }

    /// Looks at some players after this one. Returns the guests among them who have been away for so long, and where to go on.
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

    /// Begins the erasure of a guest, if they still have been away for so long. Returns whether it has.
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
