//! Prepares the tickets of a queue for `form`, with what the store knows of their players: ratings and blocks.
//!
//! Ratings are read here and not when a ticket is taken, so that no ticket brings a client's number in, whichever node took it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use rookery_protocol::peer::backfill::{Invitee, InviteeTicket};
use rookery_protocol::{PlayerId, TicketId};
use rookery_store::{FormedPlayer, PoolRow, StoreError};
use tokio::time::Instant;

use super::form::{Blocks, Conditions, Opening, Plan, Waiting, plan};
use super::property::{self, Properties, Query};
use super::regions::{self, Position};
use super::{Matchmaker, Queue};

/// How long the rating of a waiting ticket is used before it is read again.
const RATED_FOR: Duration = Duration::from_secs(2);

/// The input of one matchmaking pass: the waiting tickets, and the running matches that ask for players.
pub(super) struct Pool {
    rows: Vec<PoolRow>,
    /// The regions that have a ready node.
    pub(super) regions: Vec<String>,
    pub(super) openings: Vec<Opening>,
    positions: Vec<Position>,
    waiting: Vec<Waiting>,
    conditions: Conditions,
}

/// A cache of waiting tickets' properties with their ratings added, and the time when it was last cleared.
#[derive(Default)]
pub(super) struct Rated {
    properties: BTreeMap<TicketId, String>,
    since: Option<Instant>,
}

impl Pool {
    fn new(queue: &Queue, rows: Vec<PoolRow>, regions: Vec<String>, openings: Vec<Opening>) -> Self {
        let waiting = rows.iter().map(|row| Waiting {
            ticket: row.id,
            party: row.party.map(|party| (party, row.party_size as usize)),
            waited_ms: row.waited_ms,
            properties: Properties::read_stored(&row.properties),
            // It was checked when the ticket was taken. One from another version that this one cannot read counts as empty.
            query: Query::read(&row.query).unwrap_or_default(),
        });
        let positions: Vec<Position> = rows.iter().map(|row| Position::read(row.regions.as_deref())).collect();
        let accepted = |(row, position): (&PoolRow, &Position)| position.accepted(&queue.rtt, row.waited_ms, &regions);
        Self {
            conditions: Conditions {
                players: rows.iter().map(|row| row.player).collect(),
                regions: rows.iter().zip(&positions).map(accepted).collect(),
                blocks: Blocks::default(),
            },
            waiting: waiting.collect(),
            positions,
            rows,
            regions,
            openings,
        }
    }

    fn planned(self, queue: &Queue) -> (Self, Plan) {
        let plan = plan(&queue.rules, &self.waiting, &self.conditions, &self.openings);
        (self, plan)
    }

    /// Converts the ticket at this pool index into the invitation that its match receives.
    pub(super) fn invitee(&self, queue: &Queue, ticket: usize, team: u32) -> Invitee {
        let row = &self.rows[ticket];
        Invitee {
            player: row.player,
            team,
            party: row.party.map(|party| party.to_string()),
            properties: row.properties.clone(),
            ticket: Some(InviteeTicket {
                queue: queue.name.clone(),
                query: row.query.clone(),
            }),
        }
    }

    /// A ticket's id, and its player as `queue.matched` names them.
    pub(super) fn player(&self, ticket: usize, team: u32) -> (TicketId, FormedPlayer) {
        let row = &self.rows[ticket];
        let (player, name) = (row.player, row.name.clone());
        (row.id, FormedPlayer { player, name, team })
    }

    /// The regions for a match of these tickets, the best first.
    pub(super) fn regions_for(&self, tickets: impl Iterator<Item = usize>) -> Vec<&str> {
        let players = tickets.map(|ticket| (&self.positions[ticket], self.conditions.regions[ticket].as_slice()));
        regions::best_first(&self.regions, &players.collect::<Vec<_>>())
    }

    /// For each match in a plan, the players that it would get and the players that it already has.
    fn meetings(&self, plan: &Plan) -> Vec<(Vec<PlayerId>, Vec<PlayerId>)> {
        let formed = plan.formed.iter().map(|formed| {
            let players = formed.members.iter().map(|(ticket, _)| self.rows[*ticket].player);
            (players.collect(), Vec::new())
        });
        let filled = plan.filled.iter().map(|filled| {
            let tickets = filled.groups.iter().flat_map(|(tickets, _)| tickets);
            let players = tickets.map(|ticket| self.rows[*ticket].player);
            (
                players.collect(),
                self.openings[filled.opening].vacancy.players().collect(),
            )
        });
        formed.chain(filled).collect()
    }
}

impl Queue {
    pub(super) fn observe_waits(&self, waits_ms: &[u64]) {
        for waited_ms in waits_ms {
            self.metrics.wait_seconds.observe(*waited_ms as f64 / 1_000.0);
        }
    }

    /// Records, as a metric, the round-trip times that these tickets report for their match's region.
    pub(super) fn observe_round_trips(&self, pool: &Pool, tickets: impl Iterator<Item = usize>, region: Option<&str>) {
        for rtt_ms in tickets.filter_map(|ticket| pool.positions[ticket].rtt.get(region?)) {
            self.metrics.rtt_seconds.observe(f64::from(*rtt_ms) / 1_000.0);
        }
    }
}

impl Matchmaker {
    /// Computes which tickets go to which matches. `None` if the node stops meanwhile.
    ///
    /// Blocks between players are rare. So a first plan ignores them, and only the blocks among its players are read. If that plan violates
    /// one, the blocks of the whole pool are read and the plan is computed again.
    pub(super) async fn plan(
        &self,
        queue: &Arc<Queue>,
        rows: Vec<PoolRow>,
        regions: Vec<String>,
        openings: Vec<Opening>,
    ) -> Result<Option<(Pool, Plan)>, StoreError> {
        let (first, second) = (Arc::clone(queue), Arc::clone(queue));
        // Thousands of tickets take tens of milliseconds, which must not block the threads of sockets.
        let planned = tokio::task::spawn_blocking(move || Pool::new(&first, rows, regions, openings).planned(&first));
        let Ok((mut pool, plan)) = planned.await else {
            return Ok(None);
        };
        let meetings = pool.meetings(&plan);
        let meeting = meetings.iter().flat_map(|(new, present)| new.iter().chain(present));
        let blocks = self.blocks_among(meeting.copied().collect()).await?;
        let is_broken = meetings
            .iter()
            .any(|(new, present)| blocks.separate(new.iter().copied(), new.iter().chain(present).copied()));
        if !is_broken {
            return Ok(Some((pool, plan)));
        }
        let present = pool.openings.iter().flat_map(|opening| opening.vacancy.players());
        let all = pool.rows.iter().map(|row| row.player).chain(present).collect();
        pool.conditions.blocks = self.blocks_among(all).await?;
        Ok(tokio::task::spawn_blocking(move || pool.planned(&second)).await.ok())
    }

    async fn blocks_among(&self, players: BTreeSet<PlayerId>) -> Result<Blocks, StoreError> {
        if players.len() < 2 {
            return Ok(Blocks::default());
        }
        let players: Vec<PlayerId> = players.into_iter().collect();
        let pairs = self.context.store().blocks_among(&players).await?;
        Ok(pairs.into_iter().collect())
    }

    /// Adds each player's rating to their ticket's properties, if the queue has a leaderboard. False if that board does not exist.
    pub(super) async fn rate(
        &self,
        queue: &Queue,
        rows: &mut [PoolRow],
        rated: &mut Rated,
    ) -> Result<bool, StoreError> {
        if queue.board.is_none() {
            return Ok(true);
        }
        if rated.since.is_none_or(|since| since.elapsed() >= RATED_FOR) {
            rated.properties.clear();
            rated.since = Some(Instant::now());
        }
        let new: Vec<&PoolRow> = rows
            .iter()
            .filter(|row| !rated.properties.contains_key(&row.id))
            .collect();
        if !new.is_empty() {
            let stated: Vec<_> = new.iter().map(|row| (row.player, row.properties.as_str())).collect();
            let Some(properties) = self.with_ratings(queue, &stated).await? else {
                return Ok(false);
            };
            rated.properties.extend(new.iter().map(|row| row.id).zip(properties));
        }
        for row in rows {
            row.properties = rated.properties.get(&row.id).cloned().unwrap_or_default();
        }
        Ok(true)
    }

    /// Returns the players' properties, with their ratings added if the queue has a leaderboard. `None` if that board does not exist.
    pub(super) async fn with_ratings(
        &self,
        queue: &Queue,
        stated: &[(PlayerId, &str)],
    ) -> Result<Option<Vec<String>>, StoreError> {
        let (Some(board), Some(skill)) = (&queue.board, &queue.rules.skill) else {
            return Ok(Some(stated.iter().map(|(_, text)| (*text).to_owned()).collect()));
        };
        let namespace = &self.context.namespace(&queue.module);
        let owners: Vec<String> = stated.iter().map(|(player, _)| player.to_string()).collect();
        let found = self
            .context
            .store()
            .board_scores(namespace, board, "", 0, &owners)
            .await?;
        Ok(found.map(|found| {
            let scores = stated.iter().zip(found.scores);
            let rated =
                scores.map(|((_, text), score)| property::with_number(text, &skill.property, score.unwrap_or(0)));
            rated.collect()
        }))
    }
}
