//! Records: ended matches, by the players who took part. The rows are those of `matches`. The players are in a table of
//! their own, which is written within seconds after they are seated, and for the last ones before the match ends.
//!
//! Records are deleted with their match's row, `matches.records_for` after its end.

use std::collections::BTreeMap;

use rookery_boxed::boxed;
use rookery_protocol::{MatchId, PlayerId};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::matches::{MatchRow, columns, match_row};
use super::personal::marks::mark;
use super::sql::{Arg, Row, Sql, args};
use super::tombstones::Excluded;
use super::{Store, StoreError};

/// The most players that are returned with one match record. Further players still find the match in their own list of records.
pub(crate) const RECORD_PLAYERS_MAX: u32 = 256;

/// An ended match and its players.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RecordRow {
    pub row: MatchRow,
    /// The match's players, ordered by id. At most [`RECORD_PLAYERS_MAX`] are listed.
    pub players: Vec<PlayerId>,
}

/// Which records to list, the newest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordQuery {
    pub player: Option<PlayerId>,
    pub module: Option<String>,
    /// The end time and id of the last record on the previous page.
    pub before: Option<(u64, MatchId)>,
    pub limit: u32,
}

/// Records which players had a seat in which match, and skips matches that have already been deleted. Each input row is `[match, player]`.
const NOTE_PLAYERS: Sql = Sql {
    sqlite: "insert into match_players (match_id, player)
             select m.id, r.value ->> 1 from jsonb_each($1) as r join matches m on m.id = r.value ->> 0 where true
             on conflict do nothing",
    postgres: "insert into match_players (match_id, player)
               select m.id, r.v ->> 1 from jsonb_array_elements($1::jsonb) as r (v),
                   lateral (select id from matches where id = r.v ->> 0 offset 0) as m
               order by m.id, r.v ->> 1
               on conflict do nothing",
};

/// Builds a statement that lists at most $3 ended matches, newest first, that come before end time $1 and id $2.
macro_rules! list {
    ($filter:literal) => {
        Sql::both(concat!(
            "select ",
            columns!(),
            " from matches m where m.ended_at <= $1 and (m.ended_at < $1 or m.id < $2)",
            $filter,
            " order by m.ended_at desc, m.id desc limit $3"
        ))
    };
}

const LIST: Sql = list!("");
const LIST_OF_MODULE: Sql = list!(" and m.module = $4");

const LIST_OF_PLAYER: Sql = Sql::both(concat!(
    "select ",
    columns!(),
    " from match_players p join matches m on m.id = p.match_id
      where p.player = $5 and m.ended_at is not null and ($4 is null or m.module = $4)
          and (m.ended_at < $1 or (m.ended_at = $1 and m.id < $2))
      order by m.ended_at desc, m.id desc limit $3"
));

/// Lists ended matches that have a recording, ordered by id, newest first.
const LIST_RECORDED: Sql = Sql::both(concat!(
    "select ",
    columns!(),
    " from recorded_matches r cross join matches m
      where m.id = r.match_id and r.match_id < $1 and r.written_at <> 0 and m.ended_at is not null and ($3 is null or m.module = $3)
          and ($4 is null or (select 1 from match_players p where p.match_id = m.id and p.player = $4) is not null)
      order by r.match_id desc limit $2"
));

/// Selects the first $2 players of each match. The limit is needed because a zone may have had a hundred thousand.
const PLAYERS: Sql = Sql {
    sqlite: "select p.match_id, p.player from json_each($1) as r cross join match_players p on p.match_id = r.value
                 and p.player in (select player from match_players where match_id = r.value order by player limit $2)
             order by p.match_id, p.player",
    postgres: "select p.match_id, p.player from jsonb_array_elements_text($1::jsonb) as r (id), lateral (
                   select match_id, player from match_players where match_id = r.id order by player limit $2) as p
               order by p.match_id, p.player",
};

const HAS_PLAYED: Sql = Sql::both("select player from match_players where match_id = $1 and player = $2");

#[boxed]
impl Store {
    /// Whether a player had a seat in a match, not counting spectators. False once the record is deleted.
    pub async fn has_played(&self, match_id: MatchId, player: PlayerId) -> Result<bool, StoreError> {
        let args = args![match_id.to_string(), player.to_string()];
        Ok(!self.read("list_records", &HAS_PLAYED, args).await?.is_empty())
    }

    /// Records which players were seated in which match. Safe to retry.
    pub async fn note_players(&self, seated: &[(MatchId, PlayerId)]) -> Result<(), StoreError> {
        for (id, player) in seated {
            self.with_held(|held| held.live.get_mut(id).map(|held| held.seat(*player)));
        }
        self.write_players(seated).await
    }

    #[near]
    async fn write_players(&self, seated: &[(MatchId, PlayerId)]) -> Result<(), StoreError> {
        let players = seated.iter().map(|(_, player)| player.to_string()).collect();
        self.write("note_players", async |transaction| {
            let erased = Excluded::erased(transaction, players).await?;
            let (mut noted, mut marked) = (Vec::new(), Vec::new());
            for &(match_id, player) in seated {
                match erased.has_player(player) {
                    true => marked.push(match_id.to_string()),
                    false => noted.push((match_id, player)),
                }
            }
            mark(transaction, &marked).await?;
            transaction
                .rows(&NOTE_PLAYERS, vec![Arg::list(noted)])
                .await
                .map(|_| ())
        })
        .await
    }

    /// Ended matches, the newest first.
    #[near]
    pub async fn list_records(&self, query: &RecordQuery) -> Result<Vec<RecordRow>, StoreError> {
        let (ended_at, id) = match &query.before {
            Some((ended_at, id)) => (*ended_at, id.to_string()),
            None => (i64::MAX as u64, String::new()),
        };
        let (sql, filters) = match (query.module.as_deref(), query.player) {
            (None, None) => (&LIST, args![]),
            (Some(module), None) => (&LIST_OF_MODULE, args![module]),
            (module, Some(player)) => (&LIST_OF_PLAYER, args![module, player.to_string()]),
        };
        let args = [args![ended_at, id, query.limit], filters].concat();
        let rows = self.read("list_records", sql, args).await?;
        self.with_players(&rows).await
    }

    /// Ended matches that have a whole recording, the last created first.
    pub async fn list_recorded(&self, query: &RecordQuery) -> Result<Vec<RecordRow>, StoreError> {
        let before = query.before.map_or(MatchId::from_u128(u128::MAX), |(_, id)| id);
        let player = query.player.map(|player| player.to_string());
        let args = args![before.to_string(), query.limit, query.module.as_deref(), player];
        self.with_players(&self.read("list_records", &LIST_RECORDED, args).await?)
            .await
    }

    async fn with_players(&self, rows: &[Row]) -> Result<Vec<RecordRow>, StoreError> {
        let rows: Vec<MatchRow> = rows.iter().map(match_row).collect::<Result<_, _>>()?;
        let ids: Vec<MatchId> = rows.iter().map(|row| row.id).collect();
        let mut players = self.players_of(&ids).await?;
        let record = |row: MatchRow| RecordRow {
            players: players.remove(&row.id).unwrap_or_default(),
            row,
        };
        Ok(rows.into_iter().map(record).collect())
    }

    /// The players of these matches.
    pub async fn players_of(&self, ids: &[MatchId]) -> Result<BTreeMap<MatchId, Vec<PlayerId>>, StoreError> {
        let mut players: BTreeMap<MatchId, Vec<PlayerId>> = BTreeMap::new();
        if ids.is_empty() {
            return Ok(players);
        }
        let args = args![json!(ids).to_string(), RECORD_PLAYERS_MAX];
        for row in self.read("list_records", &PLAYERS, args).await? {
            players
                .entry(row.parse("match_id")?)
                .or_default()
                .push(row.parse("player")?);
        }
        Ok(players)
    }
}
