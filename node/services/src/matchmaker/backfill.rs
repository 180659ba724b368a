//! Sends waiting players to running matches (backfill). It runs on the node that forms a queue's matches: it asks for vacancies, has seats
//! reserved, and claims the tickets.
//!
//! Seats are reserved first, so that a player who is notified of a match has a seat there, and a refusal leaves the tickets as they were.
//! If this node dies in between, the next pass on any node finds the seats and claims their tickets.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use rookery_protocol::peer::backfill::{Reservation, Vacancy};
use rookery_protocol::peer::{PeerAnswer, PeerRequest};
use rookery_protocol::{MatchId, NodeName, PlayerId};
use rookery_store::{BackfillClaim, StoreError};
use tokio::time::Instant;

use super::form::{Filled, Opening};
use super::pool::Pool;
use super::vacancies::RESERVED_WITHIN;
use super::{Matchmaker, Queue, seat};

/// How long a matchmaking pass waits for a node to list its matches with free seats.
const LISTED_WITHIN: Duration = Duration::from_millis(700);

/// The most seats that are filled in one running match in one matchmaking pass. Each costs a call of its match logic.
const SEATS_MAX: u32 = 64;

/// The most running matches whose backfill tickets are claimed in one transaction.
const MATCHES_MAX: usize = 64;

/// How long a running match is skipped after it has refused some tickets, so that they find another match.
const PASSED_OVER_FOR: Duration = Duration::from_secs(1);

/// The state of backfill that a queue's worker keeps between its passes.
#[derive(Default)]
pub(super) struct Backfill {
    /// A paging cursor for each node: the last match in its latest list of vacancies.
    listed_to: BTreeMap<NodeName, MatchId>,
    /// The owner node of each running match considered in this pass.
    owners: BTreeMap<MatchId, NodeName>,
    passed_over: BTreeMap<MatchId, Instant>,
}

impl Matchmaker {
    /// The running matches that ask for players of this queue, the oldest first.
    pub(super) async fn openings(&self, queue: &Queue, regions: &[String], state: &mut Backfill) -> Vec<Opening> {
        let nodes = self.announced.lock().nodes_of(&queue.module);
        let asked = nodes.iter().map(async |node| {
            let (module, after) = (queue.module.clone(), state.listed_to.get(node).copied());
            let request = PeerRequest::Vacancies { module, after };
            self.peers.ask(node, &request, LISTED_WITHIN).await
        });
        let answers = join_all(asked.collect::<Vec<_>>()).await;
        state.listed_to.clear();
        state.owners.clear();
        state.passed_over.retain(|_, since| since.elapsed() < PASSED_OVER_FOR);
        let mut openings = BTreeMap::new();
        for (node, answer) in nodes.into_iter().zip(answers) {
            let Ok(PeerAnswer::Vacancies(vacancies)) = answer else {
                self.announced.lock().forget(&node);
                continue;
            };
            state
                .listed_to
                .extend(vacancies.last().map(|last| (node.clone(), last.target)));
            let region = self.member.region_of(&node);
            let region = regions.iter().position(|name| Some(name) == region.as_ref());
            for mut vacancy in vacancies.into_iter().filter(|vacancy| is_for(queue, vacancy)) {
                let is_passed_over = state.passed_over.contains_key(&vacancy.target);
                vacancy.seats = if is_passed_over {
                    0
                } else {
                    vacancy.seats.min(SEATS_MAX)
                };
                state.owners.insert(vacancy.target, node.clone());
                openings.insert(vacancy.target, Opening { vacancy, region });
            }
        }
        openings.into_values().collect()
    }

    /// Sends tickets to running matches.
    pub(super) async fn send_to_running(
        &self,
        queue: &Queue,
        pool: &Pool,
        filled: &[Filled],
        state: &mut Backfill,
    ) -> Result<(), StoreError> {
        for filled in filled.chunks(MATCHES_MAX) {
            let asked: Vec<_> = filled
                .iter()
                .map(|filled| self.reserve(queue, pool, filled, state))
                .collect();
            let mut claims = Vec::new();
            for (filled, is_reserved) in filled.iter().zip(join_all(asked).await) {
                let opening = &pool.openings[filled.opening];
                let match_id = opening.vacancy.target;
                if !is_reserved {
                    queue.metrics.backfills_failed.inc();
                    state.passed_over.insert(match_id, Instant::now());
                    continue;
                }
                for (tickets, team) in &filled.groups {
                    let region = opening.region.map(|region| pool.regions[region].as_str());
                    queue.observe_round_trips(pool, tickets.iter().copied(), region);
                    let tickets = tickets.iter().map(|ticket| pool.player(*ticket, *team)).collect();
                    claims.push(BackfillClaim { match_id, tickets });
                }
            }
            if !claims.is_empty() {
                self.claim_backfill(queue, &claims).await?;
            }
        }
        Ok(())
    }

    async fn reserve(&self, queue: &Queue, pool: &Pool, filled: &Filled, state: &Backfill) -> bool {
        let vacancy = &pool.openings[filled.opening].vacancy;
        let mut invited = Vec::new();
        for (tickets, team) in &filled.groups {
            invited.extend(tickets.iter().map(|ticket| pool.invitee(queue, *ticket, *team)));
        }
        let request = PeerRequest::Reserve(Reservation {
            target: vacancy.target,
            invited,
            beside: vacancy.players().collect(),
        });
        let Some(owner) = state.owners.get(&vacancy.target) else {
            return false;
        };
        let answer = self.peers.ask(owner, &request, RESERVED_WITHIN).await;
        matches!(answer, Ok(PeerAnswer::Done))
    }

    /// Claims tickets whose seats are reserved, and frees the seats of those that no longer wait.
    async fn claim_backfill(&self, queue: &Queue, claims: &[BackfillClaim]) -> Result<(), StoreError> {
        let claimed = self.context.store().claim_backfill(&queue.name, claims).await?;
        let mut sent: Vec<PlayerId> = Vec::new();
        for (claim, waits) in claims.iter().zip(claimed) {
            let players = claim.tickets.iter().map(|(_, player)| player.player);
            let Some(waits) = waits else {
                for player in players {
                    let (context, peers) = (Arc::clone(&self.context), self.peers.clone());
                    self.context.spawn(seat::free(context, peers, claim.match_id, player));
                }
                continue;
            };
            sent.extend(players);
            queue.metrics.backfilled.inc_by(waits.len() as u64);
            queue.observe_waits(&waits);
        }
        self.announce(&sent);
        Ok(())
    }
}

/// Whether a running match with free seats takes players from this queue. A match to which no queue is known to have sent anybody takes
/// players from every queue of its module.
fn is_for(queue: &Queue, vacancy: &Vacancy) -> bool {
    let ticket = vacancy.first.as_ref().and_then(|first| first.ticket.as_ref());
    ticket.is_none_or(|ticket| ticket.queue == queue.name)
}
