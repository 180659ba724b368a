//! Keeps late writes from recreating an erased player's data. Every transaction that stores player data first checks which of the players
//! have a tombstone, and skips those.
//!
//! Invariant: after [`Store::outwait_writers`], no transaction that has missed an earlier tombstone is still running. SQLite has one writer
//! at a time. On PostgreSQL the check locks the table in a mode that blocks nobody, before its snapshot is taken, and the erasure waits for
//! the transactions that hold that lock.

use std::collections::BTreeSet;
use std::time::Duration;

use super::sql::{Arg, Database, Row, Sql, Transaction, args};
use super::{Store, StoreError};

/// The length of a player's id.
pub(super) const ID_LEN: usize = 26;

const LOOK_EVERY: Duration = Duration::from_millis(10);

const ERASED: Sql = Sql {
    sqlite: "select e.player as id from json_each($1) as r cross join erased_players e on e.player = r.value",
    postgres: "select e.player as id from jsonb_array_elements_text($1::jsonb) as r (v), lateral (
                   select player from erased_players where player = r.v for key share) as e",
};

/// Selects the given players who are erased, banned or muted.
const SILENCED: Sql = Sql {
    sqlite: "select r.value as id from json_each($1) as r
             where exists (select 1 from erased_players where player = r.value) or exists (
                 select 1 from sanctions where player = r.value and (until is null or until > (select now_ms from clock)))",
    postgres: "select r.v as id from jsonb_array_elements_text($1::jsonb) as r (v)
               where (select player from erased_players where player = r.v for key share) is not null or (
                   select count(*) from sanctions
                   where player = r.v and (until is null or until > (select now_ms from clock))) > 0",
};

const WRITERS: Sql = Sql {
    sqlite: "select 1",
    postgres: "select virtualtransaction as id from pg_locks
               where locktype = 'relation' and relation = 'erased_players'::regclass and mode = 'RowShareLock'
                   and database = (select oid from pg_database where datname = current_database())",
};

/// The players whose writes a transaction must skip, such as erased players.
#[derive(Debug, Default)]
pub(crate) struct Excluded(BTreeSet<String>);

impl Excluded {
    /// Finds the erased players among these owners of data. No statement runs if none of the owners is a player id.
    pub(crate) async fn erased(transaction: &mut Transaction, owners: Vec<String>) -> Result<Self, StoreError> {
        Self::read(transaction, &ERASED, owners).await
    }

    /// Finds those of these players who may not chat.
    pub(crate) async fn silenced(transaction: &mut Transaction, players: Vec<String>) -> Result<Self, StoreError> {
        Self::read(transaction, &SILENCED, players).await
    }

    pub(crate) fn has(&self, owner: &str) -> bool {
        self.0.contains(owner)
    }

    pub(crate) fn has_player(&self, player: rookery_protocol::PlayerId) -> bool {
        !self.0.is_empty() && self.has(&player.to_string())
    }

    pub(crate) fn all(&self) -> &BTreeSet<String> {
        &self.0
    }

    async fn read(transaction: &mut Transaction, sql: &Sql, owners: Vec<String>) -> Result<Self, StoreError> {
        let players: BTreeSet<String> = owners.into_iter().filter(|owner| owner.len() == ID_LEN).collect();
        if players.is_empty() {
            return Ok(Self::default());
        }
        texts(&transaction.rows(sql, vec![Arg::list(players)]).await?).map(Self)
    }
}

impl Store {
    /// Waits until all transactions have ended that might have missed a tombstone that is committed by now.
    pub(super) async fn outwait_writers(&self) -> Result<(), StoreError> {
        if matches!(*self.inner.database, Database::Sqlite { .. }) {
            return Ok(());
        }
        let running = || async { texts(&self.read("erase_player", &WRITERS, args![]).await?) };
        let (mut earlier, until) = (running().await?, tokio::time::Instant::now() + self.deadline());
        while !earlier.is_empty() {
            if tokio::time::Instant::now() > until {
                return Err(StoreError::Busy);
            }
            tokio::time::sleep(LOOK_EVERY).await;
            earlier = &earlier & &running().await?;
        }
        Ok(())
    }
}

fn texts(rows: &[Row]) -> Result<BTreeSet<String>, StoreError> {
    rows.iter().map(|row| row.get("id")).collect()
}
