//! Claims tickets for a match that runs already, and that has reserved their seats.
//!
//! The match's row is not checked: if the match is over by now, the sweep puts the tickets back into the queue.

use std::collections::BTreeMap;

use rookery_boxed::boxed;
use rookery_protocol::{MatchId, TicketId};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::FormedPlayer;
use super::claims::note_waits;
use super::parties::Elsewhere;
use crate::sql::{Sql, Transaction, args};
use crate::{Store, StoreError};

/// The ticket of one player, or those of a whole party, and the running match that they are sent to.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct BackfillClaim {
    pub match_id: MatchId,
    pub tickets: Vec<(TicketId, FormedPlayer)>,
}

/// Locks the given tickets that are still waiting with their player present, or are already matched.
const LOCK: Sql = Sql {
    sqlite: "select t.id, t.match_id from json_each($1) as r join tickets t on t.id = r.value
             where (t.state = 'waiting' and t.seen_at > 0) or t.state = 'matched'",
    postgres:
        "select id, match_id from tickets where id in (select v from jsonb_array_elements_text($1::jsonb) as a (v))
                   and ((state = 'waiting' and seen_at > 0) or state = 'matched') order by id for update",
};

/// Marks tickets as matched with a running match (backfill). Each input row is `[ticket, match, team, players]`.
const SEND: Sql = Sql {
    sqlite: "update tickets set state = 'matched', match_id = r.value ->> 1, team = r.value ->> 2,
                 matched_at = (select now_ms from clock), backfill_match = r.value ->> 1, backfill_players = r.value ->> 3,
                 backfill_incarnation = (select m.incarnation from matches m where m.id = r.value ->> 1),
                 backfill_played = (select count(*) from match_players p
                                    where p.match_id = r.value ->> 1 and p.player = tickets.player)
             from json_each($1) as r where tickets.id = r.value ->> 0 and tickets.state = 'waiting'
             returning id, matched_at - created_at as waited",
    postgres: "update tickets set state = 'matched', match_id = r.v ->> 1, team = (r.v ->> 2)::bigint,
                   matched_at = (select now_ms from clock), backfill_match = r.v ->> 1, backfill_players = r.v ->> 3,
                   backfill_incarnation = (select m.incarnation from matches m where m.id = r.v ->> 1),
                   backfill_played = (select count(*) from match_players p
                                      where p.match_id = r.v ->> 1 and p.player = tickets.player)
               from jsonb_array_elements($1::jsonb) as r (v) where tickets.id = r.v ->> 0 and tickets.state = 'waiting'
               returning id, matched_at - created_at as waited",
};

#[boxed]
impl Store {
    /// Marks tickets as matched with running matches, all or none for each claim. Returns for each claim how long its tickets waited, or
    /// `None` if one of them is no longer waiting. A retried claim succeeds, but returns no waiting times.
    #[near]
    pub async fn claim_backfill(
        &self,
        queue: &str,
        claims: &[BackfillClaim],
    ) -> Result<Vec<Option<Vec<u64>>>, StoreError> {
        self.write("claim_tickets", async |transaction| {
            claim(transaction, queue, claims).await
        })
        .await
    }
}

async fn claim(
    transaction: &mut Transaction,
    queue: &str,
    claims: &[BackfillClaim],
) -> Result<Vec<Option<Vec<u64>>>, StoreError> {
    let wanted: Vec<TicketId> = claims.iter().flat_map(BackfillClaim::ids).collect();
    let elsewhere = Elsewhere::lock(transaction, queue, &wanted).await?;
    let mut found: BTreeMap<TicketId, Option<MatchId>> = BTreeMap::new();
    for row in transaction.rows(&LOCK, args![json!(wanted).to_string()]).await? {
        found.insert(row.parse("id")?, row.parse_opt("match_id")?);
    }
    let is_whole = |claim: &&BackfillClaim| {
        let is_free = |matched: &Option<MatchId>| matched.is_none_or(|matched| matched == claim.match_id);
        claim.ids().all(|id| found.get(&id).is_some_and(is_free))
    };
    let mut together: BTreeMap<MatchId, Vec<&(TicketId, FormedPlayer)>> = BTreeMap::new();
    for claim in claims.iter().filter(is_whole) {
        together.entry(claim.match_id).or_default().extend(&claim.tickets);
    }
    let mut marks = Vec::new();
    for (match_id, tickets) in together {
        let players: Vec<&FormedPlayer> = tickets.iter().map(|(_, player)| player).collect();
        let players = json!(players).to_string();
        marks.extend(
            tickets
                .iter()
                .map(|(id, player)| json!([id, match_id, player.team, players])),
        );
    }
    let mut waits: BTreeMap<TicketId, u64> = BTreeMap::new();
    for row in transaction.rows(&SEND, args![json!(marks).to_string()]).await? {
        waits.insert(row.parse("id")?, row.get::<i64>("waited")?.max(0) as u64);
    }
    elsewhere.expire(transaction, |id| waits.contains_key(&id)).await?;
    if !waits.is_empty() {
        let all: Vec<u64> = waits.values().copied().collect();
        note_waits(transaction, queue, &all).await?;
    }
    let waits_of = |claim: &BackfillClaim| claim.ids().filter_map(|id| waits.get(&id).copied()).collect();
    Ok(claims
        .iter()
        .map(|claim| is_whole(&claim).then(|| waits_of(claim)))
        .collect())
}

impl BackfillClaim {
    fn ids(&self) -> impl Iterator<Item = TicketId> {
        self.tickets.iter().map(|(id, _)| *id)
    }
}
