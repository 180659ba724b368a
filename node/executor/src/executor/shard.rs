//! The part of an executor thread that other threads share: its inbox, how it is woken, and the listings of its matches.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::Thread;
use std::time::Instant;

use parking_lot::{Mutex, MutexGuard, RwLock};
use rookery_cluster::directory::Tenure;
use rookery_protocol::client::ListedMatch;
use rookery_protocol::mods::is_marked;
use rookery_protocol::peer::{Up, UpBody};
use rookery_protocol::{Digest, MatchId, NodeLife};
use tokio::sync::Notify;

use super::command::{Command, RoomCommand, Step};
use super::id_map::IdMap;
use super::slow_places::SlowPlaces;
use super::waiting::Waiting;
use crate::last_views::LastViews;
use crate::room::SaveHealth;
use crate::seat_index::SeatIndex;
use crate::throttle::Throttle;

/// The most commands in a thread's inbox. A full one refuses more: a client's input is then resent, and a request gets `unavailable`.
const INBOX_MAX: usize = 65_536;

/// How many inputs may queue up for the next tick without waking their thread. One more wakes it, because queued inputs are handled before
/// ticks and must not delay them.
pub(super) const STEPS_MAX: usize = 128;

/// A live match, as the rest of this node reads it without asking its thread.
#[derive(Debug, Clone)]
pub struct Listing {
    pub tenure: Tenure,
    pub module: String,
    /// The match's entry in public match lists. `None` for private and unlisted matches.
    pub listed: Option<ListedMatch>,
    /// The match's label, as shown to its own players. `None` for a zone.
    pub label: Option<Vec<(String, String)>>,
    /// Whether the match's seats outlive their players' sessions.
    pub keeps_seats: bool,
    pub digest: Digest,
    pub quick: bool,
    pub is_zone: bool,
    /// Whether the match depends on this node's lease, and so pauses when the lease lapses.
    pub leased: bool,
    /// Whether the match is saved in the database, from which another node can continue it.
    pub is_saved: bool,
    pub saves: SaveHealth,
    /// Whether the guest's memory can be snapshotted, which another node needs to keep a replica of the match.
    pub is_capturable: bool,
    /// The backup node that the match's database row names.
    pub backup: Option<NodeLife>,
    /// Whether the match should have a backup but has none that responds.
    pub lacks_backup: bool,
    /// The region in which the match was created, if this node is in a different region.
    pub far_home: Option<std::sync::Arc<str>>,
    /// How many seats the match offers for backfill; see [`Room::backfill_seats`](crate::room::Room::backfill_seats).
    pub backfill_seats: Option<u32>,
}

/// The part of one executor thread's state that other threads can reach: its inbox, its wake-up signals and the listings of its matches.
#[derive(Default)]
pub(super) struct Shard {
    pub(super) inbox: Mutex<Vec<Command>>,
    /// Set by the thread before it sleeps, so that only the first command has to wake it.
    pub(super) asleep: AtomicBool,
    /// Which inputs of each match may wait for its next tick without waking the thread, which wakes then anyway; see `worker/steps.rs`.
    pub(super) waiting: RwLock<IdMap<Waiting>>,
    /// The handle of the worker's thread. `None` before the thread starts, and while a slow thread (started on demand) is not running.
    pub(super) thread: Mutex<Option<Thread>>,
    /// When the sleeping thread wakes by itself, on the worker's clock.
    pub(super) sleeps_until_us: AtomicU64,
    /// Notified in place of unparking the thread directly; see `worker/worker_cell.rs`.
    pub(super) wake_up: Notify,
    /// The listings of the matches whose home thread this is, including those that currently run on a slow thread.
    listings: Mutex<BTreeMap<MatchId, Listing>>,
    /// Ended matches whose end is not in the database yet, with their epochs. A match is added here before it leaves `listings`.
    ending: Mutex<BTreeMap<MatchId, u64>>,
    /// The number of matches whose home thread this is, including private ones and those that currently run on a slow thread.
    pub(super) owned: AtomicU64,
    pub(super) stop: AtomicBool,
}

impl Shard {
    /// Queues a command; false if the inbox is full.
    pub(super) fn push(&self, command: Command) -> bool {
        self.push_waking_at(0, command)
    }

    /// Queues a command, and wakes the thread if the inbox already held at least `wakes_at` commands. Returns false if the inbox is full.
    fn push_waking_at(&self, wakes_at: usize, command: Command) -> bool {
        let mut inbox = self.inbox.lock();
        let before = inbox.len();
        if before >= INBOX_MAX {
            return false;
        }
        inbox.push(command);
        drop(inbox);
        if before >= wakes_at {
            self.wake();
        }
        true
    }

    /// Queues a gateway's message; false if the inbox is full. An input that waits for a tick lets the thread sleep.
    pub(super) fn push_up(&self, from: NodeLife, up: Up, clock_start: Instant) -> bool {
        if let UpBody::Input { .. } | UpBody::FrameInput { .. } = &up.body {
            // Held until the step is queued. So a thread that takes the match out finds the step before it sleeps again.
            let waiting = self.waiting.read();
            if waiting.get(&up.target).is_some_and(|waiting| waiting.covers(&up.body)) {
                // With the time at which the thread gets to it, the node's own delays would count as the client's jitter.
                let arrived_us = clock_start.elapsed().as_micros() as u64;
                return self.push_waking_at(STEPS_MAX, Command::Step(Step { from, up, arrived_us }));
            }
        }
        self.push(Command::Room(up.target, RoomCommand::Up { from, up }))
    }

    /// Queues a command that must not be lost, even if the inbox is full. Only for commands that come once for each effect, link or
    /// node: their number is bounded by that.
    pub(super) fn push_always(&self, command: Command) {
        self.inbox.lock().push(command);
        self.wake();
    }

    fn wake(&self) {
        if self.asleep.swap(false, Ordering::AcqRel) {
            self.wake_up.notify_one();
        }
    }

    /// Stops the thread, and the tokio task that wakes it.
    pub(super) fn end(&self) {
        self.stop.store(true, Ordering::Release);
        self.wake_up.notify_one();
        self.unpark();
    }

    pub(super) fn unpark(&self) {
        if let Some(thread) = &*self.thread.lock() {
            thread.unpark();
        }
    }

    pub(super) fn listings(&self) -> MutexGuard<'_, BTreeMap<MatchId, Listing>> {
        self.listings.lock()
    }

    pub(super) fn ending(&self) -> MutexGuard<'_, BTreeMap<MatchId, u64>> {
        self.ending.lock()
    }
}

/// The state that all executor threads share: each thread's `Shard`, and the node-wide indexes.
pub(super) struct Threads {
    /// The shards of the ordinary threads. Each match has one as its fixed home, and all its commands go through that home's inbox.
    homes: Vec<Arc<Shard>>,
    /// How many of `homes` run the game's own matches. They come first, followed by the threads for mods.
    game_homes: usize,
    /// The shards of the slow threads, which run matches whose guest calls take long; see `worker/away.rs`.
    pub(super) slow: Vec<Arc<Shard>>,
    pub(super) slow_places: Mutex<SlowPlaces>,
    /// The final views of recently ended matches, for players who reconnect. Locked only when a match ends or a player returns after that.
    pub(super) last_views: Mutex<LastViews>,
    /// The index of seats by player. Locked only when a seat is taken or freed, and when a player looks for their seat.
    pub(super) seats: Mutex<SeatIndex>,
    /// Notified when a thread that had no match gets one.
    pub(super) first_match: Notify,
    /// Set when the node is stopping. From then on, a match is suspended as soon as it opens.
    pub(super) is_suspended: AtomicBool,
    /// Set when the node is draining. From then on, a match keeps absent players' seats as soon as it opens.
    pub(super) holds_seats: AtomicBool,
    /// Throttles modules whose guest calls take too long. Locked only after a long call, and when a match is created.
    throttle: Mutex<Throttle>,
}

impl Threads {
    /// Creates the shards for `homes` ordinary threads (at least one), `of_mods` threads for mods, and the slow threads.
    pub(super) fn new(homes: usize, of_mods: usize) -> Self {
        let slow_places = SlowPlaces::new(homes.max(1));
        Self {
            homes: (0..homes.max(1) + of_mods).map(|_| Arc::default()).collect(),
            game_homes: homes.max(1),
            slow: (0..slow_places.threads()).map(|_| Arc::default()).collect(),
            slow_places: Mutex::new(slow_places),
            last_views: Mutex::default(),
            seats: Mutex::default(),
            first_match: Notify::new(),
            is_suspended: AtomicBool::new(false),
            holds_seats: AtomicBool::new(false),
            throttle: Mutex::default(),
        }
    }

    pub(super) fn homes(&self) -> &[Arc<Shard>] {
        &self.homes
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Arc<Shard>> {
        self.homes.iter().chain(&self.slow)
    }

    /// The index of the match's home thread. It is also the index of the queue (lane) that takes the match's frames to this node's gateway.
    pub(super) fn home_number(&self, match_id: MatchId) -> usize {
        let (first, count) = match is_marked(match_id) && self.homes.len() > self.game_homes {
            true => (self.game_homes, self.homes.len() - self.game_homes),
            false => (0, self.game_homes),
        };
        // The random half of the id.
        first + (match_id.to_u128() as u64 % count as u64) as usize
    }

    pub(super) fn is_for_mods(&self, home: usize) -> bool {
        home >= self.game_homes
    }

    pub(super) fn home_of(&self, match_id: MatchId) -> &Arc<Shard> {
        &self.homes[self.home_number(match_id)]
    }

    pub(super) fn throttle(&self) -> MutexGuard<'_, Throttle> {
        self.throttle.lock()
    }
}
