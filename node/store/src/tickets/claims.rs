//! Matching tickets: the pool of tickets that may be matched, and claiming them together with the match that they form.
//!
//! Claiming tickets and creating their match is one transaction. If a ticket is gone by then, only its own match is not created.

use std::collections::{BTreeMap, BTreeSet};

use rookery_boxed::boxed;
use rookery_protocol::{MatchId, PartyId, PlayerId, TicketId};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::FormedPlayer;
use super::parties::Elsewhere;
use crate::matches::{self, NewMatch};
use crate::sql::{Sql, Transaction, args};
use crate::{CreateMatchError, Store, StoreError};

/// A ticket that may be matched now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PoolRow {
    pub id: TicketId,
    pub player: PlayerId,
    pub name: String,
    pub party: Option<PartyId>,
    pub party_size: u32,
    pub properties: String,
    pub query: String,
    pub regions: Option<String>,
    pub waited_ms: u64,
}

/// Tickets to claim, and the match to create for them.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Claim {
    pub game_match: NewMatch,
    /// Each ticket with its team.
    pub tickets: Vec<(TicketId, u32)>,
    pub players: Vec<FormedPlayer>,
}

/// A match that was created with status `starting`, and how long its tickets had waited.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claimed {
    pub created_at_ms: u64,
    pub waited_ms: Vec<u64>,
}

/// The smoothing factor of a queue's wait estimate, a moving average. The latest matches get a weight of 1 divided by this number.
const ESTIMATE_WEIGHT: u32 = 4;

const POOL: Sql = Sql::both(
    "select t.id, t.player, t.name, t.party, t.party_size, t.properties, t.query, t.regions, c.now_ms - t.created_at as waited
     from clock as c, tickets t
     where t.queue = $1 and t.state = 'waiting' and t.seen_at > c.now_ms - $2 and t.expires_at > c.now_ms
     order by t.created_at, t.id limit $3",
);

const STILL_WAITING: Sql = Sql {
    sqlite: "select t.id from json_each($1) as r join tickets t on t.id = r.value
             where t.state = 'waiting' and t.seen_at > 0",
    postgres: "select id from tickets where id in (select v from jsonb_array_elements_text($1::jsonb) as a (v))
                   and state = 'waiting' and seen_at > 0 order by id for update",
};

/// Marks tickets as matched with a new match. Each input row is `[ticket, match, team]`.
const MATCH: Sql = Sql {
    sqlite:
        "update tickets set state = 'matched', match_id = r.value ->> 1, team = r.value ->> 2, backfill_match = null,
                 matched_at = (select now_ms from clock)
             from json_each($1) as r where tickets.id = r.value ->> 0 and tickets.state = 'waiting'
             returning match_id, matched_at - created_at as waited",
    postgres:
        "update tickets set state = 'matched', match_id = r.v ->> 1, team = (r.v ->> 2)::bigint, backfill_match = null,
                   matched_at = (select now_ms from clock)
               from jsonb_array_elements($1::jsonb) as r (v) where tickets.id = r.v ->> 0 and tickets.state = 'waiting'
               returning match_id, matched_at - created_at as waited",
};

/// Records the players of newly formed matches. Each input row is `[match, players]`.
const INSERT_FORMED: Sql = Sql {
    sqlite: "insert into formed_matches (match_id, players, formed_at)
             select r.value ->> 0, r.value ->> 1, (select now_ms from clock) from json_each($1) as r where true
             on conflict do nothing returning match_id",
    postgres: "insert into formed_matches (match_id, players, formed_at)
               select r.v ->> 0, r.v ->> 1, (select now_ms from clock) from jsonb_array_elements($1::jsonb) as r (v)
               on conflict do nothing returning match_id",
};

const NOTE_WAIT: Sql = Sql::both(
    "insert into queue_waits (queue, wait_ms) values ($1, $2)
     on conflict (queue) do update set
         wait_ms = queue_waits.wait_ms + (excluded.wait_ms - queue_waits.wait_ms) / $3
     returning queue",
);

#[boxed]
impl Store {
    /// The tickets of a queue whose players were connected within this time, the oldest first.
    pub async fn ticket_pool(&self, queue: &str, seen_within_ms: u64, limit: u32) -> Result<Vec<PoolRow>, StoreError> {
        let rows = self
            .read("read_pool", &POOL, args![queue, seen_within_ms, limit])
            .await?;
        let pool = rows.iter().map(|row| {
            Ok(PoolRow {
                id: row.parse("id")?,
                player: row.parse("player")?,
                name: row.get("name")?,
                party: row.parse_opt("party")?,
                party_size: row.unsigned("party_size")? as u32,
                properties: row.get("properties")?,
                query: row.get("query")?,
                regions: row.get("regions")?,
                waited_ms: row.get::<i64>("waited")?.max(0) as u64,
            })
        });
        pool.collect()
    }

    /// Claims tickets and creates their matches in one transaction. If a ticket of a match no longer waits, that match
    /// is not created; the others are.
    #[near]
    pub async fn claim_tickets(&self, queue: &str, claims: &[Claim]) -> Result<Vec<Option<Claimed>>, StoreError> {
        self.write("claim_tickets", async |transaction| {
            claim(transaction, queue, claims).await
        })
        .await
    }
}

async fn claim(
    transaction: &mut Transaction,
    queue: &str,
    claims: &[Claim],
) -> Result<Vec<Option<Claimed>>, StoreError> {
    let wanted: Vec<TicketId> = claims
        .iter()
        .flat_map(|claim| claim.tickets.iter().map(|(id, _)| *id))
        .collect();
    let elsewhere = Elsewhere::lock(transaction, queue, &wanted).await?;
    let mut waiting: BTreeSet<TicketId> = BTreeSet::new();
    for row in transaction
        .rows(&STILL_WAITING, args![json!(wanted).to_string()])
        .await?
    {
        waiting.insert(row.parse("id")?);
    }
    let whole: Vec<&Claim> = claims
        .iter()
        .filter(|claim| claim.tickets.iter().all(|(id, _)| waiting.contains(id)))
        .collect();
    let mut claimed: BTreeMap<MatchId, Claimed> = BTreeMap::new();
    if !whole.is_empty() {
        let new: Vec<Box<NewMatch>> = whole.iter().map(|claim| Box::new(claim.game_match.clone())).collect();
        for created in matches::insert(transaction, &new).await? {
            // The match has a new id and no name, so it can only fail because of the store.
            let created = created.map_err(|error| match error {
                CreateMatchError::Store(error) => error,
                _ => StoreError::Busy,
            })?;
            let (created_at_ms, waited_ms) = (created.created_at_ms, Vec::new());
            claimed.insert(
                created.id,
                Claimed {
                    created_at_ms,
                    waited_ms,
                },
            );
        }
        let marks: Vec<_> = whole
            .iter()
            .flat_map(|claim| {
                let match_id = claim.game_match.id;
                claim.tickets.iter().map(move |(id, team)| json!([id, match_id, team]))
            })
            .collect();
        let marked = transaction.rows(&MATCH, args![json!(marks).to_string()]).await?;
        if marked.len() != marks.len() {
            // Cannot happen, since the tickets are locked. But a match must not be created without its players.
            return Err(StoreError::Busy);
        }
        for row in &marked {
            if let Some(claimed) = claimed.get_mut(&row.parse("match_id")?) {
                claimed.waited_ms.push(row.get::<i64>("waited")?.max(0) as u64);
            }
        }
        let taken: BTreeSet<TicketId> = whole
            .iter()
            .flat_map(|claim| &claim.tickets)
            .map(|(id, _)| *id)
            .collect();
        elsewhere.expire(transaction, |id| taken.contains(&id)).await?;
        let formed: Vec<_> = whole
            .iter()
            .map(|claim| {
                let players = serde_json::to_string(&claim.players).expect("names and numbers");
                json!([claim.game_match.id, players])
            })
            .collect();
        transaction
            .rows(&INSERT_FORMED, args![json!(formed).to_string()])
            .await?;
        let waits: Vec<u64> = claimed
            .values()
            .flat_map(|claimed| claimed.waited_ms.iter().copied())
            .collect();
        note_waits(transaction, queue, &waits).await?;
    }
    Ok(claims
        .iter()
        .map(|claim| claimed.remove(&claim.game_match.id))
        .collect())
}

/// Updates the queue's estimated waiting time, a moving average, with these waiting times.
pub(super) async fn note_waits(transaction: &mut Transaction, queue: &str, waits: &[u64]) -> Result<(), StoreError> {
    let mean = waits.iter().sum::<u64>() / waits.len().max(1) as u64;
    let noted = transaction.rows(&NOTE_WAIT, args![queue, mean, ESTIMATE_WEIGHT]);
    noted.await.map(|_| ())
}
