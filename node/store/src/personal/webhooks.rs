//! Empties the payload of a queued `match.ended` webhook when an erasure empties its match's record. The webhook keeps its id, and states
//! that it was emptied.
//!
//! A match's webhooks are found by their ids, which begin with the match's id. A webhook may stay queued for longer than the record is
//! kept. The table `webhook_players` then records which players it concerns.

use rookery_protocol::{MatchId, PlayerId};
use serde::{Deserialize, Serialize};

use crate::StoreError;
use crate::sql::{Arg, Row, Sql, Transaction, args};
use crate::tombstones::Excluded;

/// Builds a statement that selects the webhooks (aliased as `j`) that meet a condition, for the matches (`r.value`) in the list $1. The id
/// range works as a prefix search, because `.` follows `-` in ASCII.
macro_rules! of_matches {
    ($columns:literal, $condition:literal) => {
        Sql {
            sqlite: concat!(
                "select ",
                $columns,
                " from json_each($1) as r cross join jobs j on j.id > r.value || '-' and j.id < r.value || '.'
                  where j.event = 'match.ended' and ",
                $condition
            ),
            postgres: concat!(
                "select ",
                $columns,
                " from jsonb_array_elements_text($1::jsonb) as r (value), lateral (
                      select id, data from jobs
                      where id > r.value || '-' and id < r.value || '.' and event = 'match.ended' and ",
                $condition,
                " for key share) as j"
            ),
        }
    };
}

const OF_MARKED: Sql = of_matches!(
    "j.id, j.data",
    "(select due_at from erased_matches where match_id = r.value) is not null"
);
const OF_ALL: Sql = of_matches!("j.id, r.value as match_id", "true");

const WRITE: Sql = Sql::both("update jobs set data = $2 where id = $1");

/// Records in `webhook_players` which players a queued webhook concerns: its match's players and creator. Each input row is `[match, job]`.
const NOTE_PLAYERS: Sql = Sql {
    sqlite: "insert into webhook_players (player, job)
             select p.player, r.value ->> 1 from json_each($1) as r cross join match_players p on p.match_id = r.value ->> 0
             union select m.creator, r.value ->> 1 from json_each($1) as r cross join matches m on m.id = r.value ->> 0
             where +m.creator is not null
             on conflict do nothing",
    postgres: "insert into webhook_players (player, job)
               select p.player, r.v ->> 1 from jsonb_array_elements($1::jsonb) as r (v), lateral (
                   select player from match_players where match_id = r.v ->> 0
                   union select creator from matches where id = r.v ->> 0) as p
               where p.player is not null
               on conflict do nothing",
};

const FORGET_PLAYER: Sql = Sql::both("delete from webhook_players where player = $1 and job = $2");

/// The `data` of an emptied webhook. A field that is not named here is dropped.
#[derive(Serialize, Deserialize)]
struct Emptied {
    #[serde(rename = "match")]
    id: String,
    module: String,
    #[serde(skip_deserializing)]
    name: (),
    status: String,
    #[serde(skip_deserializing)]
    result: (),
    #[serde(skip_deserializing)]
    reason: (),
    #[serde(skip_serializing_if = "Option::is_none")]
    commit_refused: Option<String>,
    players: Vec<String>,
    created_at: u64,
    ended_at: u64,
    #[serde(skip_deserializing)]
    erased: bool,
}

/// Empties the webhooks of those of these matches that an erasure has marked.
pub(crate) async fn empty_marked(transaction: &mut Transaction, matches: Arg) -> Result<(), StoreError> {
    for webhook in transaction.rows(&OF_MARKED, vec![matches]).await? {
        empty(transaction, &webhook).await?;
    }
    Ok(())
}

/// Prepares the queued webhooks of matches whose records are about to be deleted, so a later player erasure can find and empty them.
pub(crate) async fn outlive_records(transaction: &mut Transaction, matches: &[MatchId]) -> Result<(), StoreError> {
    let mut waiting: Vec<(String, String)> = Vec::new();
    for webhook in transaction.rows(&OF_ALL, vec![Arg::list(matches)]).await? {
        waiting.push((webhook.get("match_id")?, webhook.get("id")?));
    }
    if !waiting.is_empty() {
        empty_marked(transaction, Arg::list(matches)).await?;
        transaction.change(&NOTE_PLAYERS, vec![Arg::list(waiting)]).await?;
    }
    Ok(())
}

/// Empties a queued webhook that concerns an erased player, and whose match record has already been deleted.
pub(super) async fn empty_outlived(
    transaction: &mut Transaction,
    player: PlayerId,
    webhook: &Row,
) -> Result<(), StoreError> {
    empty(transaction, webhook).await?;
    let key = args![player.to_string(), webhook.get::<String>("id")?];
    transaction.change(&FORGET_PLAYER, key).await.map(drop)
}

async fn empty(transaction: &mut Transaction, webhook: &Row) -> Result<(), StoreError> {
    // A module may give a webhook of its own this type.
    let Ok(mut data) = serde_json::from_str::<Emptied>(&webhook.get::<String>("data")?) else {
        return Ok(());
    };
    let erased = Excluded::erased(transaction, data.players.clone()).await?;
    data.players.retain(|player| !erased.has(player));
    data.erased = true;
    let data = serde_json::to_string(&data).expect("plain values");
    let args = args![webhook.get::<String>("id")?, data];
    transaction.change(&WRITE, args).await.map(drop)
}
