//! Manages a mod's stored data other than its versions: records which players have joined it, measures the data, and erases it.

use rookery_boxed::boxed;
use rookery_protocol::PlayerId;
use serde::{Deserialize, Serialize};

use super::{BOARDS, ModState, read_mod};
use crate::personal::marks::in_list;
use crate::recorded::removal::VOID;
use crate::sql::{Arg, Sql, args};
use crate::tombstones::Excluded;
use crate::{Store, StoreError};

/// The size of a mod's data.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ModBytes {
    pub stored: u64,
    pub recorded: u64,
}

/// Measures a mod's data. Each row is charged 128 bytes for its other columns and indexes, and a match's record is charged 512.
const MEASURE: Sql = Sql::both(
    "select cast(
         (select coalesce(sum(128 + length(collection) + length(key) + length(value)), 0) from storage where module = $1)
         + (select count(*) * 256 from counters where namespace = $1)
         + (select coalesce(sum(128 + coalesce(length(reason), 0)), 0) from ledger where namespace = $1)
         + (select coalesce(sum(256 + coalesce(length(data), 0)), 0) from board_scores where namespace = $1)
         + (select coalesce(sum(128 + length(key) + length(answer)), 0) from commit_keys where namespace = $1)
         + (select coalesce(sum((select sum(128 + length(n.name)) from names n where n.match_id = m.id)), 0)
                + coalesce(sum((select sum(128 + length(j.bytes)) from journals j where j.match_id = m.id)), 0)
            from modules v join matches m on m.digest = v.digest and m.ended_at is null where v.name = $1)
         + (select coalesce(sum(512 + length(params) + coalesce(length(outcome), 0)), 0) from matches
            where module = $1 and ended_at is not null) as bigint) as stored,
         cast((select coalesce(sum((select bytes from recorded_matches r where r.match_id = m.id and r.written_at <> 0)), 0)
               from matches m where m.module = $1 and m.ended_at is not null) as bigint) as recorded",
);

/// Records that players have joined mods. Each input row is `[module, player]`.
const JOIN: Sql = Sql {
    sqlite: "insert into mod_players (module, player) select value ->> 0, value ->> 1 from json_each($1) where true on conflict do nothing",
    postgres:
        "insert into mod_players (module, player) select v ->> 0, v ->> 1 from jsonb_array_elements($1::jsonb) as r (v)
               order by 1, 2 on conflict do nothing",
};

const JOINED: Sql = Sql {
    sqlite: "select p.player from json_each($2) as r cross join mod_players p on p.module = $1 and p.player = r.value",
    postgres: "select p.player from jsonb_array_elements_text($2::jsonb) as r (v), lateral (
                   select player from mod_players where module = $1 and player = r.v offset 0) as p",
};

const RECORDS: Sql =
    Sql::both("select id from matches where module = $1 and ended_at is not null order by ended_at limit 100");
const DELETE_RECORDS: Sql = in_list!("delete from matches where id");

macro_rules! delete {
    ($table:literal by $key:literal where $which:literal) => {
        Sql {
            sqlite: concat!(
                "delete from ",
                $table,
                " where (",
                $key,
                ") in (select ",
                $key,
                " from ",
                $table,
                " where ",
                $which,
                " order by ",
                $key,
                " limit 500)"
            ),
            postgres: concat!(
                "delete from ",
                $table,
                " where ctid = any (array(select ctid from ",
                $table,
                " where ",
                $which,
                " order by ",
                $key,
                " limit 500))"
            ),
        }
    };
}

const ERASE: [Sql; 6] = [
    delete!("storage" by "module, owner, collection, key" where "module = $1"),
    delete!("ledger" by "namespace, owner, name, number" where "namespace = $1"),
    delete!("counters" by "namespace, owner, name" where "namespace = $1"),
    delete!("commit_keys" by "namespace, key" where "namespace = $1"),
    delete!("notifications" by "module, player, number" where "module = $1 and module like '%.%'"),
    delete!("mod_players" by "module, player" where "module = $1"),
];

#[boxed]
impl Store {
    /// Returns the total size of a mod's rows. The mod's quota bounds the number of rows to add up.
    pub async fn measure_mod(&self, name: &str) -> Result<ModBytes, StoreError> {
        let row = super::one(self.read("read_mods", &MEASURE, args![name]).await?.pop())?;
        Ok(ModBytes {
            stored: row.unsigned("stored")?,
            recorded: row.unsigned("recorded")?,
        })
    }

    /// Notes that players have joined mods, unless they are erased.
    #[near]
    pub async fn join_mods(&self, joined: &[(String, PlayerId)]) -> Result<(), StoreError> {
        self.write("write_mods", async |transaction| {
            let erased = Excluded::erased(
                transaction,
                joined.iter().map(|(_, player)| player.to_string()).collect(),
            )
            .await?;
            let rows = Arg::list(joined.iter().filter(|(_, player)| !erased.has_player(*player)));
            transaction.change(&JOIN, vec![rows]).await.map(drop)
        })
        .await
    }

    /// Returns the given players who have joined the mod `name`.
    #[near]
    pub async fn joined_among(&self, name: &str, players: &[PlayerId]) -> Result<Vec<PlayerId>, StoreError> {
        let rows = self.read("read_mods", &JOINED, args![name, Arg::list(players)]).await?;
        rows.iter().map(|row| row.parse("player")).collect()
    }

    /// Deletes some data of a mod that is removed. Returns whether more may be left.
    pub async fn erase_mod_data(&self, name: &str) -> Result<bool, StoreError> {
        match self.erase_mod_rows(name).await? {
            None => return Ok(false),
            Some(0) => {}
            Some(_) => return Ok(true),
        }
        let Some(row) = self.read("read_mods", &BOARDS, args![name]).await?.pop() else {
            return Ok(false);
        };
        if let Some(board) = self.find_board(name, &row.get::<String>("board")?).await?
            && !self.clear_board(&board).await?.more
        {
            self.forget_board(name, &board.name).await?;
        }
        Ok(true)
    }

    /// Deletes a batch of a removed mod's rows, and returns how many. `None` if the mod has been published again.
    #[near]
    pub(crate) async fn erase_mod_rows(&self, name: &str) -> Result<Option<u64>, StoreError> {
        self.write("write_mods", async |transaction| {
            if read_mod(transaction, name)
                .await?
                .is_none_or(|row| row.state == ModState::Live)
            {
                return Ok(None);
            }
            for sql in &ERASE {
                let deleted = transaction.change(sql, args![name]).await?;
                if deleted > 0 {
                    return Ok(Some(deleted));
                }
            }
            let records = Arg::list(crate::matches::ids(&transaction.rows(&RECORDS, args![name]).await?)?);
            transaction.change(&VOID, vec![records.clone()]).await?;
            transaction.change(&DELETE_RECORDS, vec![records]).await.map(Some)
        })
        .await
    }
}
