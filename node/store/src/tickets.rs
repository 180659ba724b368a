//! Tickets of the matchmaker: rows of players that wait in a queue and then are matched, expire or are withdrawn.
//!
//! The row is also the notification: players learn from it that they were matched or that their ticket expired, even if nodes die in
//! between. The database's clock decides how long a ticket has waited and whether its player is connected.
//!
//! Matching tickets is in `tickets/claims.rs` and `tickets/backfill.rs`, expiring them in `tickets/sweep.rs`.

mod backfill;
mod claims;
mod parties;
mod sweep;

use std::collections::{BTreeMap, BTreeSet};

use rookery_boxed::boxed;
use rookery_protocol::{MatchId, PartyId, PlayerId, TicketId};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::grouped::{Key, Kind, Rank};
use super::matches::MatchStatus;
use super::sql::{Row, Sql, Transaction, args};
use super::tombstones::Excluded;
use super::{Store, StoreError};

pub use self::backfill::BackfillClaim;
pub use self::claims::{Claim, Claimed, PoolRow};
pub use self::sweep::SweepOutcome;

/// Players who want to join a queue together: all of them or none.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct NewTickets {
    pub queue: String,
    pub party: Option<PartyId>,
    /// The tickets' matchmaking properties, as a JSON object in text form. Like `query`, it is the same for the whole party.
    pub properties: String,
    pub query: String,
    /// The players' region information for matchmaking, as JSON. `None` in a cluster without regions.
    pub regions: Option<String>,
    pub players: Vec<NewTicket>,
    /// How many tickets may wait in the queue.
    pub waiting_max: u64,
    pub expires_ms: u64,
}

/// One player's ticket.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct NewTicket {
    pub id: TicketId,
    pub player: PlayerId,
    pub name: String,
}

/// The outcome of [`NewTickets`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum QueueOutcome {
    Joined,
    /// This player already has a ticket in the queue. Nothing was written.
    AlreadyWaiting {
        player: PlayerId,
        ticket: TicketId,
    },
    /// The queue is full, or a player is erased. Nothing was written.
    Full,
}

/// The state of a ticket.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TicketStatus {
    Waiting,
    Matched {
        match_id: MatchId,
        team: u32,
        players: Vec<FormedPlayer>,
        /// The status of the match. None if its row is deleted.
        status: Option<MatchStatus>,
    },
    Expired,
}

/// A player of a match that was formed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormedPlayer {
    pub player: PlayerId,
    pub name: String,
    pub team: u32,
}

/// A ticket's row.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TicketRow {
    pub id: TicketId,
    pub queue: String,
    pub player: PlayerId,
    pub standing: TicketStatus,
    pub waited_ms: u64,
    /// How long tickets of this queue waited recently.
    pub estimate_ms: Option<u64>,
}

/// How many tickets wait in a queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DepthRow {
    pub queue: String,
    pub waiting: u64,
    /// How long the queue's oldest ticket has waited.
    pub oldest_ms: u64,
}

const DEPTHS: Sql = Sql::both(
    "select queue, count(*) as waiting, (select now_ms from clock) - min(created_at) as oldest
     from tickets where state = 'waiting' group by queue order by queue",
);

/// Inserts matchmaking tickets. Each input row is `[id, queue, player, name, party, party size, properties, query, expires in ms,
/// regions]`. A player who queues alone counts as seen now. For a party member, the last-seen time that the party has recorded is used.
const INSERT: Sql = Sql {
    sqlite: "insert into tickets (id, queue, player, name, party, party_size, properties, query, state, created_at, seen_at,
                 expires_at, regions)
             select r.value ->> 0, r.value ->> 1, r.value ->> 2, r.value ->> 3, r.value ->> 4, r.value ->> 5, r.value ->> 6,
                 r.value ->> 7, 'waiting', c.now_ms,
                 case when r.value ->> 4 is null then c.now_ms
                     else coalesce((select p.seen_at from party_members p where p.player = r.value ->> 2), c.now_ms) end,
                 c.now_ms + (r.value ->> 8), r.value ->> 9
             from json_each($1) as r, clock as c where true
             on conflict do nothing returning id",
    postgres: "insert into tickets (id, queue, player, name, party, party_size, properties, query, state, created_at, seen_at,
                   expires_at, regions)
               select r.v ->> 0, r.v ->> 1, r.v ->> 2, r.v ->> 3, r.v ->> 4, (r.v ->> 5)::bigint, r.v ->> 6, r.v ->> 7,
                   'waiting', c.now_ms,
                   case when r.v ->> 4 is null then c.now_ms
                       else coalesce((select p.seen_at from party_members p where p.player = r.v ->> 2), c.now_ms) end,
                   c.now_ms + (r.v ->> 8)::bigint, r.v ->> 9
               from jsonb_array_elements($1::jsonb) as r (v), clock as c
               on conflict do nothing returning id",
};

/// Finds the waiting or matched tickets that players already have in a queue. Each input row is `[queue, player]`.
const HOLDERS: Sql = Sql {
    sqlite: "select t.id, t.queue, t.player from json_each($1) as r join tickets t
                 on t.queue = r.value ->> 0 and t.player = r.value ->> 1 where t.state in ('waiting', 'matched')",
    postgres: "select t.id, t.queue, t.player from jsonb_array_elements($1::jsonb) as r (v) join tickets t
                   on t.queue = r.v ->> 0 and t.player = r.v ->> 1 where t.state in ('waiting', 'matched')",
};

const DELETE: Sql = Sql {
    sqlite: "delete from tickets where id in (select value from json_each($1)) returning id",
    postgres: "delete from tickets where id in (
                   select id from tickets where id in (select v from jsonb_array_elements_text($1::jsonb) as a (v))
                   order by id for update)
               returning id",
};

/// Deletes expired tickets whose players were notified.
const FORGET: Sql = Sql {
    sqlite: "delete from tickets where state = 'expired' and id in (select value from json_each($1)) returning id",
    postgres: "delete from tickets where id in (
                   select id from tickets where state = 'expired'
                       and id in (select v from jsonb_array_elements_text($1::jsonb) as a (v))
                   order by id for update)
               returning id",
};

macro_rules! ticket {
    ($from:literal) => {
        concat!(
            "select t.id, t.queue, t.player, t.state, t.match_id, t.team, coalesce(t.matched_at, c.now_ms) - t.created_at as waited,
                 m.status, w.wait_ms, case when t.backfill_match = t.match_id then t.backfill_players else f.players end as players
             from ",
            $from,
            " left join matches m on m.id = t.match_id left join formed_matches f on f.match_id = t.match_id
             left join queue_waits w on w.queue = t.queue "
        )
    };
}

const OF_PLAYERS: Sql = Sql {
    sqlite: concat!(
        ticket!("clock as c, json_each($1) as r join tickets t on t.player = r.value"),
        "order by t.player, t.id"
    ),
    postgres: concat!(
        ticket!("clock as c, jsonb_array_elements_text($1::jsonb) as r (player) join tickets t on t.player = r.player"),
        "order by t.player, t.id"
    ),
};

const OF_ID: Sql = Sql::both(concat!(
    ticket!("clock as c, tickets t"),
    "where t.id = $1 and t.player = $2"
));

/// Selects a ticket that is being withdrawn, and the still waiting tickets of its party, which leave with it. `|| ''` keeps PostgreSQL from
/// scanning the whole queue.
const LEAVING: Sql = Sql {
    sqlite: "select o.id, o.player, o.match_id from tickets t
             join tickets o on o.id = t.id or (o.party = t.party and o.queue = t.queue and o.state = 'waiting'
                                               and t.state = 'waiting')
             where t.id = $1 and t.player = $2 order by o.id",
    postgres: "select o.id, o.player, o.match_id from tickets t
               join tickets o on o.id = t.id or (o.party = t.party and o.queue || '' = t.queue and o.state = 'waiting'
                                                 and t.state = 'waiting')
               where t.id = $1 and t.player = $2 order by o.id for update of o",
};

const LEAVING_OF_PARTY: Sql = Sql {
    sqlite: "select id, player, state from tickets where party = $1 and state = 'waiting' order by id",
    postgres: "select id, player, state from tickets where party = $1 and state = 'waiting' order by id for update",
};

/// Marks tickets as expired. A party member who leaves a queue gets the response, and the others are told that their tickets expired.
const EXPIRE: Sql = Sql {
    sqlite: "update tickets set state = 'expired', match_id = null, team = null
             where id in (select value from json_each($1)) and state <> 'expired' returning id",
    postgres: "update tickets set state = 'expired', match_id = null, team = null
               where id in (select v from jsonb_array_elements_text($1::jsonb) as a (v)) and state <> 'expired' returning id",
};

/// The longest gap in seeing a player that still counts towards their ticket's expiry. During a longer gap the ticket could not be matched,
/// so its expiry is shifted by the gap. This also keeps a ticket from expiring because the database's clock jumped forward or back.
/// (`seen_at` is 0 after the player left.)
const UNSEEN_MS: u64 = 15_000;

/// Expands to the start of the statement that records tickets' players as connected now. That statement skips rows that another transaction
/// is changing, until the next time.
macro_rules! seen {
    () => {
        "update tickets set seen_at = (select now_ms from clock),
             expires_at = expires_at + case
                 when seen_at = 0 or (select now_ms from clock) - seen_at between 0 and $2 then 0
                 else (select now_ms from clock) - seen_at end,
             created_at = case when created_at > (select now_ms from clock) then (select now_ms from clock) else created_at end
         where "
    };
}

const SEEN: Sql = Sql {
    sqlite: concat!(
        seen!(),
        "state = 'waiting' and player in (select value from json_each($1)) returning id"
    ),
    postgres: concat!(
        seen!(),
        "id in (select id from tickets where state = 'waiting'
                    and player in (select v from jsonb_array_elements_text($1::jsonb) as a (v))
                for update skip locked)
         returning id"
    ),
};

/// Marks the waiting tickets of players who have left, by setting `seen_at` to 0 as if they had not been seen for a long time. Claims that
/// were decided earlier check this too.
const GONE: Sql = Sql {
    sqlite: "update tickets set seen_at = 0
             where state = 'waiting' and player in (select value from json_each($1)) returning id",
    postgres: "update tickets set seen_at = 0 where id in (
                   select id from tickets where state = 'waiting'
                       and player in (select v from jsonb_array_elements_text($1::jsonb) as a (v))
                   order by id for update)
               returning id",
};

/// Marks players who have left as absent in their party. They keep their membership for as long as other absent members do.
const GONE_FROM_PARTY: Sql = Sql {
    sqlite: "update party_members set seen_at = (select now_ms from clock) - $2
             where player in (select value from json_each($1)) and seen_at > (select now_ms from clock) - $2 returning player",
    postgres: "update party_members set seen_at = (select now_ms from clock) - $2 where player in (
                   select player from party_members
                   where player in (select v from jsonb_array_elements_text($1::jsonb) as a (v))
                       and seen_at > (select now_ms from clock) - $2
                   order by player for update)
               returning player",
};

const ABSENT: Sql = Sql::both(
    "select player from party_members where party = $1 and seen_at <= (select now_ms from clock) - $2 order by number",
);

/// Deletes the tickets of players who have joined their match. Each input row is `[player, match]`. A ticket may already be waiting again,
/// if it was sent to a running match that ended as its player arrived.
const JOINED: Sql = Sql {
    sqlite: "delete from tickets where state <> 'expired' and (player, coalesce(match_id, backfill_match)) in (
                 select value ->> 0, value ->> 1 from json_each($1)) returning id",
    postgres: "delete from tickets where id in (
                   select id from tickets where state <> 'expired' and (player, coalesce(match_id, backfill_match)) in (
                       select v ->> 0, v ->> 1 from jsonb_array_elements($1::jsonb) as r (v))
                   order by id for update)
               returning id",
};

const GROUPED_JOIN: Kind<Box<NewTickets>, QueueOutcome> = Kind {
    operation: "join_queue",
    rank: Rank::Tickets,
    key: |new| Some(Key::Ticket(new.players.first().map(|first| first.id))),
    apply: |transaction, writes, _| Box::pin(insert(transaction, writes)),
};

#[boxed]
impl Store {
    /// Adds players to a queue.
    #[near]
    pub async fn join_queue(&self, new: NewTickets) -> Result<QueueOutcome, StoreError> {
        self.submit(&GROUPED_JOIN, Box::new(new)).await
    }

    /// Withdraws a player's ticket. If it was waiting, those of its party expire, too. Returns the players concerned,
    /// this one first, and the match that was formed with the ticket. None if the player has no such ticket.
    #[near]
    pub async fn leave_queue(
        &self,
        ticket: TicketId,
        player: PlayerId,
    ) -> Result<Option<(Vec<PlayerId>, Option<MatchId>)>, StoreError> {
        self.write("leave_queue", async |transaction| {
            let rows = transaction
                .rows(&LEAVING, args![ticket.to_string(), player.to_string()])
                .await?;
            if rows.is_empty() {
                return Ok(None);
            }
            let (mut others, mut players, mut matched) = (Vec::new(), vec![player], None);
            for row in &rows {
                let id: TicketId = row.parse("id")?;
                if id == ticket {
                    matched = row.parse_opt("match_id")?;
                } else {
                    others.push(id);
                    players.push(row.parse("player")?);
                }
            }
            transaction.rows(&DELETE, args![json!([ticket]).to_string()]).await?;
            if !others.is_empty() {
                transaction.rows(&EXPIRE, args![json!(others).to_string()]).await?;
            }
            Ok(Some((players, matched)))
        })
        .await
    }

    /// The tickets of these players, including expired ones of which they were not notified yet, ordered by player.
    #[near]
    pub async fn tickets_of(&self, players: &[PlayerId]) -> Result<Vec<TicketRow>, StoreError> {
        let rows = self
            .read("read_tickets", &OF_PLAYERS, args![json!(players).to_string()])
            .await?;
        rows.iter().map(ticket_row).collect()
    }

    /// A player's ticket.
    pub async fn read_ticket(&self, ticket: TicketId, player: PlayerId) -> Result<Option<TicketRow>, StoreError> {
        let args = args![ticket.to_string(), player.to_string()];
        let rows = self.read("read_tickets", &OF_ID, args).await?;
        rows.first().map(ticket_row).transpose()
    }

    /// Records that these players are connected now, so that their tickets may be matched.
    #[near]
    pub async fn see_tickets(&self, players: &[PlayerId]) -> Result<(), StoreError> {
        let args = args![json!(players).to_string(), UNSEEN_MS];
        self.write("see_tickets", async |transaction| {
            transaction.rows(&SEEN, args).await.map(|_| ())
        })
        .await
    }

    /// Records that these players have closed their sessions: until they are seen again, their tickets are not matched,
    /// and they are absent from their parties.
    #[near]
    pub async fn miss_players(&self, players: &[PlayerId], seen_within_ms: u64) -> Result<(), StoreError> {
        let players = json!(players).to_string();
        self.write("see_tickets", async |transaction| {
            transaction.rows(&GONE, args![players.as_str()]).await?;
            let args = args![players.as_str(), seen_within_ms];
            transaction.rows(&GONE_FROM_PARTY, args).await.map(|_| ())
        })
        .await
    }

    /// Members of a party who were not connected within this time, in the order in which they joined.
    pub async fn absent_members(&self, party: PartyId, seen_within_ms: u64) -> Result<Vec<PlayerId>, StoreError> {
        let args = args![party.to_string(), seen_within_ms];
        let rows = self.read("read_parties", &ABSENT, args).await?;
        rows.iter().map(|row| row.parse("player")).collect()
    }

    /// Deletes the tickets of players who have joined the matches that were formed for them.
    #[near]
    pub async fn use_tickets(&self, joined: &[(PlayerId, MatchId)]) -> Result<(), StoreError> {
        let args = args![json!(joined).to_string()];
        self.write("use_tickets", async |transaction| {
            transaction.rows(&JOINED, args).await.map(|_| ())
        })
        .await
    }

    /// Deletes expired tickets whose players were notified.
    #[near]
    pub async fn forget_tickets(&self, notified: &[TicketId]) -> Result<(), StoreError> {
        let args = args![json!(notified).to_string()];
        self.write("use_tickets", async |transaction| {
            transaction.rows(&FORGET, args).await.map(|_| ())
        })
        .await
    }

    /// How many tickets wait in each queue. Empty queues are left out.
    pub async fn queue_depths(&self) -> Result<Vec<DepthRow>, StoreError> {
        let rows = self.read("read_pool", &DEPTHS, args![]).await?;
        let depths = rows.iter().map(|row| {
            Ok(DepthRow {
                queue: row.get("queue")?,
                waiting: row.unsigned("waiting")?,
                oldest_ms: row.get::<i64>("oldest")?.max(0) as u64,
            })
        });
        depths.collect()
    }
}

/// Withdraws all waiting tickets of a party. Their players are notified that they expired.
pub(super) async fn leave_with_party(
    transaction: &mut Transaction,
    party: PartyId,
) -> Result<Vec<PlayerId>, StoreError> {
    let rows = transaction.rows(&LEAVING_OF_PARTY, args![party.to_string()]).await?;
    let ids: Vec<TicketId> = rows.iter().map(|row| row.parse("id")).collect::<Result<_, _>>()?;
    if !ids.is_empty() {
        transaction.rows(&EXPIRE, args![json!(ids).to_string()]).await?;
    }
    rows.iter().map(|row| row.parse("player")).collect()
}

/// Applies a batch of requests to join matchmaking queues, and returns the outcome of each.
pub(super) async fn insert(
    transaction: &mut Transaction,
    new: &[Box<NewTickets>],
) -> Result<Vec<QueueOutcome>, StoreError> {
    let mut waiting: BTreeMap<String, u64> = BTreeMap::new();
    for row in transaction.rows(&DEPTHS, args![]).await? {
        waiting.insert(row.get("queue")?, row.unsigned("waiting")?);
    }
    let players = new.iter().flat_map(|new| &new.players);
    let players = players.map(|ticket| ticket.player.to_string()).collect();
    let erased = Excluded::erased(transaction, players).await?;
    let changed = parties::lock_changed(transaction, new).await?;
    let mut rows = Vec::new();
    let mut admitted = Vec::new();
    for new in new {
        let waiting = waiting.entry(new.queue.clone()).or_default();
        let size = new.players.len() as u64;
        let is_late = new.players.iter().any(|ticket| erased.has_player(ticket.player));
        let fits = *waiting + size <= new.waiting_max && !is_late;
        admitted.push(fits);
        if fits {
            *waiting += size;
            rows.extend(new.players.iter().map(|ticket| {
                json!([
                    ticket.id,
                    new.queue,
                    ticket.player,
                    ticket.name,
                    new.party,
                    size,
                    new.properties,
                    new.query,
                    new.expires_ms,
                    new.regions
                ])
            }));
        }
    }
    let mut written: BTreeSet<TicketId> = BTreeSet::new();
    for row in transaction.rows(&INSERT, args![json!(rows).to_string()]).await? {
        written.insert(row.parse("id")?);
    }
    let missing = |new: &NewTickets| -> Vec<PlayerId> {
        let mut players = new.players.iter().filter(|ticket| !written.contains(&ticket.id));
        players.by_ref().map(|ticket| ticket.player).collect()
    };
    let (mut undone, mut asked) = (Vec::new(), Vec::new());
    for (new, _) in new.iter().zip(&admitted).filter(|(_, admitted)| **admitted) {
        let missing = missing(new);
        if !missing.is_empty() {
            asked.extend(missing.iter().map(|player| json!([new.queue, player])));
            let half = new
                .players
                .iter()
                .map(|ticket| ticket.id)
                .filter(|id| written.contains(id));
            undone.extend(half);
        }
    }
    let mut holders: BTreeMap<(String, PlayerId), TicketId> = BTreeMap::new();
    if !asked.is_empty() {
        for row in transaction.rows(&HOLDERS, args![json!(asked).to_string()]).await? {
            holders.insert((row.get("queue")?, row.parse("player")?), row.parse("id")?);
        }
    }
    if !undone.is_empty() {
        transaction.rows(&DELETE, args![json!(undone).to_string()]).await?;
    }
    if !changed.is_empty() {
        transaction.rows(&EXPIRE, args![json!(changed).to_string()]).await?;
    }
    let outcomes = new.iter().zip(admitted).map(|(new, admitted)| {
        if !admitted {
            return Ok(QueueOutcome::Full);
        }
        let Some(player) = missing(new).first().copied() else {
            return Ok(QueueOutcome::Joined);
        };
        // The conflicting ticket was there within this transaction.
        let ticket = holders.get(&(new.queue.clone(), player)).copied();
        let ticket = ticket.ok_or(StoreError::Damaged { column: "tickets.id" })?;
        Ok(QueueOutcome::AlreadyWaiting { player, ticket })
    });
    outcomes.collect()
}

fn ticket_row(row: &Row) -> Result<TicketRow, StoreError> {
    let standing = match row.get::<String>("state")?.as_str() {
        "waiting" => TicketStatus::Waiting,
        "matched" => {
            let players = row.get::<Option<String>>("players")?.unwrap_or_else(|| "[]".into());
            TicketStatus::Matched {
                match_id: row.parse("match_id")?,
                team: row.unsigned("team")? as u32,
                players: serde_json::from_str(&players).map_err(|_| StoreError::Damaged { column: "players" })?,
                status: row.parse_opt("status")?,
            }
        }
        "expired" => TicketStatus::Expired,
        _ => {
            return Err(StoreError::Damaged {
                column: "tickets.state",
            });
        }
    };
    Ok(TicketRow {
        id: row.parse("id")?,
        queue: row.get("queue")?,
        player: row.parse("player")?,
        standing,
        waited_ms: row.get::<i64>("waited")?.max(0) as u64,
        estimate_ms: row.get::<Option<i64>>("wait_ms")?.map(|wait_ms| wait_ms.max(0) as u64),
    })
}
