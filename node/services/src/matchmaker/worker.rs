//! The worker of one queue: while this node holds the queue's lease and there may be tickets, it reads
//! the pool of tickets, serves running matches, forms new ones, claims their tickets, and starts them.
//!
//! The lease only avoids double work. If two nodes formed matches at once, each ticket would still be claimed by one of them. A match that
//! was claimed and not started when this node dies is started by its owner, or by the node that takes it over.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use rookery_hosting::modules::Published;
use rookery_protocol::PlayerId;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_runtime::matches::part::Invitee;
use rookery_store::{Claim, Claimed, NewMatch, StoreError};
use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::backfill::Backfill;
use super::form::{Formed, Plan};
use super::pool::{Pool, Rated};
use super::{Matchmaker, Queue};

/// How often a queue's waiting tickets are read. Two compatible players wait half of this on average, and then for the match to start.
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// The most tickets that are read in one matchmaking pass. Further tickets wait until older ones are matched.
const POOL_MAX: u32 = 10_000;

/// The most new matches whose tickets one transaction claims. That many lock a SQLite file for about 10 ms, while other writers wait.
const CLAIMS_MAX: usize = 64;

/// The most matches of one queue that may be starting at once.
const STARTS_MAX: usize = 128;

/// How often expired tickets of the queue are swept.
const SWEEP_EVERY: Duration = Duration::from_secs(1);

/// How long after expiring the tickets of other queues are swept, so that those queues' own workers get to them first.
const OTHERS_LATE_MS: u64 = 60_000;

/// How long players get to reconnect after this node starts or a database outage ends. They have 30 s, as for their seats, and it takes up
/// to two presence reports until the database knows that they are back.
const BACK_WITHIN_MS: u64 = 40_000;

/// The longest pause after matches of the queue failed to start.
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// What the worker keeps between passes.
struct State {
    sweep_at: Instant,
    /// How many matches in a row failed to start because of their module.
    failed: Arc<AtomicU32>,
    starts: Arc<Semaphore>,
    rated: Rated,
    lacks_board: bool,
    lacks_seats: bool,
    backfill: Backfill,
}

impl Matchmaker {
    /// Forms the queue's matches while this node has its lease. Returns between two passes, once the queue is changed or removed.
    pub(super) async fn serve_queue(self: &Arc<Self>, queue: Arc<Queue>) {
        let mut state = State {
            sweep_at: Instant::now(),
            failed: Arc::default(),
            starts: Arc::new(Semaphore::new(STARTS_MAX)),
            rated: Rated::default(),
            lacks_board: false,
            lacks_seats: false,
            backfill: Backfill::default(),
        };
        let (mut away, mut settings) = (false, self.context.watch_game_settings());
        while self.is_current(&queue) {
            let began = Instant::now();
            let worked = self.pass(&queue, &mut state).await;
            if let Err(error) = &worked
                && !std::mem::replace(&mut away, true)
            {
                tracing::warn!(
                    queue = queue.name,
                    error = error as &dyn std::error::Error,
                    "the queue's matches wait for the store"
                );
            }
            away &= worked.is_err();
            // After a long pass over a large pool the worker pauses for as long, so that it leaves time for others on this node.
            let pause = pause_after(state.failed.load(Ordering::Relaxed));
            let is_idle = pause.is_zero() && !self.formers.is_awake();
            tokio::select! {
                () = self.formers.rest(LOOK_EVERY), if is_idle => {}
                () = tokio::time::sleep(LOOK_EVERY.max(began.elapsed()).max(pause)), if !is_idle => {}
                Ok(()) = settings.changed() => self.apply_settings(),
            }
        }
    }

    async fn pass(self: &Arc<Self>, queue: &Arc<Queue>, state: &mut State) -> Result<(), StoreError> {
        if !self.forms(queue) {
            queue.metrics.tickets.set(0);
            return Ok(());
        }
        if self.formers.take_sweep_of_all() {
            let swept = self
                .context
                .store()
                .sweep_tickets_after_pause(None, queue.reserve_ms, OTHERS_LATE_MS, self.paused_ms_ago())
                .await?;
            self.announce(&swept.iter().map(|(player, _)| *player).collect::<Vec<_>>());
            self.context.store().sweep_old_tickets().await?;
        }
        if !self.formers.is_awake() {
            queue.metrics.tickets.set(0);
            return Ok(());
        }
        if Instant::now() >= state.sweep_at {
            state.sweep_at = Instant::now() + SWEEP_EVERY;
            self.sweep(queue).await?;
        }
        self.form_now(queue, state).await
    }

    /// How long ago this node started or regained the database. `None` once players have had enough time to reconnect (`BACK_WITHIN_MS`).
    pub(crate) fn paused_ms_ago(&self) -> Option<u64> {
        Some(self.member.serving_for_ms()).filter(|for_ms| *for_ms < BACK_WITHIN_MS)
    }

    /// Expires the queue's tickets that have timed out, and returns tickets whose match was lost to waiting.
    pub(super) async fn sweep_due(&self, queue: &str) -> Result<(), StoreError> {
        let reserve_ms = self.context.config().queues.reserve.as_millis() as u64;
        let swept = self
            .context
            .store()
            .sweep_tickets_after_pause(Some(queue), reserve_ms, 0, self.paused_ms_ago())
            .await?;
        if !swept.is_empty() {
            tracing::debug!(queue, swept = swept.len(), "tickets expired or were given back");
            self.announce(&swept.iter().map(|(player, _)| *player).collect::<Vec<_>>());
        }
        Ok(())
    }

    async fn sweep(&self, queue: &Queue) -> Result<(), StoreError> {
        self.sweep_due(&queue.name).await?;
        let depths = self.context.store().queue_depths().await?;
        let depth = depths.iter().find(|depth| depth.queue == queue.name);
        queue.metrics.tickets.set(depth.map_or(0, |depth| depth.waiting as i64));
        Ok(())
    }

    async fn form_now(self: &Arc<Self>, queue: &Arc<Queue>, state: &mut State) -> Result<(), StoreError> {
        let mut rows = self
            .context
            .store()
            .ticket_pool(&queue.name, self.timing().seen_within_ms, POOL_MAX)
            .await?;
        self.end_oversized(queue, &mut rows).await?;
        if rows.is_empty() {
            return Ok(());
        }
        // The module is not published, or the store is away: the tickets wait for the next pass.
        let Ok(published) = self.matches.version_for_new(&queue.module).await else {
            return Ok(());
        };
        // The queue has grown with a version of its module that the nodes still compile, or a smaller version was published.
        let lacks_seats = (published.manifest.max_players as usize) < queue.rules.max_players;
        if lacks_seats && !state.lacks_seats {
            let message = "the queue's matches wait for a version of its module that takes as many players";
            tracing::warn!(queue = queue.name, max_players = queue.rules.max_players, "{message}");
        }
        state.lacks_seats = lacks_seats;
        if lacks_seats {
            return Ok(());
        }
        let lacks_board = !self.rate(queue, &mut rows, &mut state.rated).await?;
        if lacks_board && !state.lacks_board {
            let message = "the queue's matches wait for its leaderboard, which the module does not declare";
            tracing::warn!(queue = queue.name, board = queue.board, "{message}");
        }
        state.lacks_board = lacks_board;
        if lacks_board {
            return Ok(());
        }
        let regions: Vec<String> = self.member.regions().into_keys().collect();
        let openings = self.openings(queue, &regions, &mut state.backfill).await;
        let has_room = self.matches.check_room().is_ok();
        if !has_room && openings.is_empty() {
            return Ok(());
        }
        let Some((pool, Plan { filled, mut formed })) = self.plan(queue, rows, regions, openings).await? else {
            return Ok(());
        };
        if !has_room {
            formed.clear();
        }
        // The last match failed to start: try one only.
        if state.failed.load(Ordering::Relaxed) > 0 {
            formed.truncate(1);
        }
        // New matches do not wait for the answers of running ones.
        let mut backfill = std::mem::take(&mut state.backfill);
        let (sent, started) = tokio::join!(
            self.send_to_running(queue, &pool, &filled, &mut backfill),
            self.start_formed(queue, state, &published, &pool, &formed),
        );
        state.backfill = backfill;
        sent.and(started)
    }

    async fn start_formed(
        self: &Arc<Self>,
        queue: &Arc<Queue>,
        state: &State,
        published: &Published,
        pool: &Pool,
        formed: &[Formed],
    ) -> Result<(), StoreError> {
        for formed in formed.chunks(CLAIMS_MAX) {
            if !self.forms(queue) {
                return Ok(());
            }
            let claims: Vec<Claim> = formed
                .iter()
                .map(|formed| self.claim_of(queue, published, pool, formed))
                .collect();
            let claimed = self.context.store().claim_tickets(&queue.name, &claims).await?;
            for ((claim, claimed), formed) in claims.into_iter().zip(claimed).zip(formed) {
                if let Some(claimed) = claimed {
                    let region = self.member.region_of(&claim.game_match.owner.name);
                    let tickets = formed.members.iter().map(|(ticket, _)| *ticket);
                    queue.observe_round_trips(pool, tickets, region.as_deref());
                    self.start_match(queue, state, published, claim, claimed).await;
                }
            }
        }
        Ok(())
    }

    fn claim_of(&self, queue: &Queue, published: &Published, pool: &Pool, formed: &Formed) -> Claim {
        let members = || formed.members.iter().copied();
        let invited: Vec<Invitee> = members()
            .map(|(ticket, team)| pool.invitee(queue, ticket, team))
            .collect();
        let players = members().map(|(ticket, team)| pool.player(ticket, team));
        let (tickets, players) = players.map(|(id, player)| ((id, player.team), player)).unzip();
        let regions = pool.regions_for(members().map(|(ticket, _)| ticket));
        Claim {
            game_match: self.matches.with_home(NewMatch {
                owner: self.matches.place_in(&regions),
                ..self.matches.formed_row(published, &invited, queue.is_open)
            }),
            tickets,
            players,
        }
    }

    /// Starts and announces a match whose tickets are claimed. If a node dies meanwhile, the match's row shows what is left to do.
    async fn start_match(
        self: &Arc<Self>,
        queue: &Arc<Queue>,
        state: &State,
        published: &Published,
        claim: Claim,
        claimed: Claimed,
    ) {
        queue.observe_waits(&claimed.waited_ms);
        // The semaphore is closed only when the node stops.
        let Ok(permit) = Arc::clone(&state.starts).acquire_owned().await else {
            return;
        };
        let (matchmaker, queue, failed, published) = (
            Arc::clone(self),
            Arc::clone(queue),
            Arc::clone(&state.failed),
            published.clone(),
        );
        self.context.spawn(async move {
            let match_id = claim.game_match.id;
            let begun = matchmaker
                .matches
                .begin_new(published, claim.game_match, 1, claimed.created_at_ms)
                .await;
            drop(permit);
            let players: Vec<PlayerId> = claim.players.iter().map(|player| player.player).collect();
            match begun {
                Ok(_) => {
                    failed.store(0, Ordering::Relaxed);
                    matchmaker.announce(&players);
                }
                Err(refusal) => {
                    // Its row says that it failed, or that it has yet to start. The sweep or the owner continues from there.
                    if is_fault_of_module(&refusal) {
                        failed.fetch_add(1, Ordering::Relaxed);
                    }
                    tracing::warn!(queue = queue.name, target = %match_id, %refusal, "a match that was formed did not begin");
                }
            }
        });
    }
}

/// Whether a match's failure to start counts against its module. It does not if the database was slow or the match's node died: that hits
/// many matches at once, and does not predict the next start.
fn is_fault_of_module(refusal: &Refusal) -> bool {
    !matches!(refusal.code, ErrorCode::Unavailable | ErrorCode::MatchClosed)
}

/// The backoff after `failed` failed match starts in a row. Without it, a broken module would be tried a thousand times a second.
fn pause_after(failed: u32) -> Duration {
    match failed {
        0 => Duration::ZERO,
        failed => Duration::from_secs(1 << failed.min(6)).min(PAUSE_MAX),
    }
}
