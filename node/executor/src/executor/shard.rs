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

/// Commands that wait for one thread. A full inbox refuses: a client's input is resent, a request is answered `unavailable`.
const INBOX_MAX: usize = 65_536;

/// Inputs that wait without waking their thread. One more wakes it: they are taken before ticks, and must not delay those.
pub(super) const STEPS_MAX: usize = 128;

/// A live match, as the rest of this node reads it without asking its thread.
#[derive(Debug, Clone)]
pub struct Listing {
    pub tenure: Tenure,
    pub module: String,
    /// None for private and unlisted matches.
    pub listed: Option<ListedMatch>,
    /// For its own players; none of a zone.
    pub label: Option<Vec<(String, String)>>,
    /// Its seats outlive their players' sessions.
    pub keeps_seats: bool,
    pub digest: Digest,
    pub quick: bool,
    pub is_zone: bool,
    /// Held under the node's lease.
    pub leased: bool,
    /// Saved in the store, from where another node can continue it.
    pub is_saved: bool,
    pub saves: SaveHealth,
    /// Its module can be captured, so another node can have a copy of it.
    pub is_capturable: bool,
    /// The backup that its row names.
    pub backup: Option<NodeLife>,
    /// It should have a backup, and has none that answers.
    pub lacks_backup: bool,
    /// The region in which it was created, if this node is in another.
    pub far_home: Option<std::sync::Arc<str>>,
    /// See [`Room::backfill_seats`](crate::room::Room::backfill_seats).
    pub backfill_seats: Option<u32>,
}

/// The shared part of one thread.
#[derive(Default)]
pub(super) struct Shard {
    pub(super) inbox: Mutex<Vec<Command>>,
    /// Set by the thread before it sleeps, so that only the first command has to wake it.
    pub(super) asleep: AtomicBool,
    /// The matches with inputs that wait for a tick, for which the thread wakes by itself; see `worker/steps.rs`.
    pub(super) waiting: RwLock<IdMap<Waiting>>,
    /// None before the thread runs, and while a slow one does not.
    pub(super) thread: Mutex<Option<Thread>>,
    /// When the sleeping thread wakes by itself, on the worker's clock.
    pub(super) sleeps_until_us: AtomicU64,
    /// Notified in place of unparking the thread directly; see `worker/worker_cell.rs`.
    pub(super) wake_up: Notify,
    /// Of the matches whose home this thread is, also while they are on the slow one.
    listings: Mutex<BTreeMap<MatchId, Listing>>,
    /// Matches that are over, and whose end is not written yet, with their epochs. One is added here before it leaves `listings`.
    ending: Mutex<BTreeMap<MatchId, u64>>,
    /// Matches owned, private ones included; counted as `listings` are.
    pub(super) owned: AtomicU64,
    pub(super) stop: AtomicBool,
}

impl Shard {
    /// Queues a command; false if the inbox is full.
    pub(super) fn push(&self, command: Command) -> bool {
        self.push_waking_at(0, command)
    }

    /// Queues a command, and wakes the thread if so many were there before it.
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

    /// Makes the thread end, and the task that wakes it.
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

/// The shared parts of all threads.
pub(super) struct Threads {
    /// The ordinary ones. Each match has one of them for its home, and all that concerns the match goes through the home's inbox.
    homes: Vec<Arc<Shard>>,
    /// So many of them are the game's. Those of mods follow.
    game_homes: usize,
    /// The slow ones, for matches whose calls take long; see `worker/away.rs`.
    pub(super) slow: Vec<Arc<Shard>>,
    pub(super) slow_places: Mutex<SlowPlaces>,
    /// Locked only when a match ends, and when a player comes back after that.
    pub(super) last_views: Mutex<LastViews>,
    /// Locked only when a seat is taken or freed, and when a player looks for theirs.
    pub(super) seats: Mutex<SeatIndex>,
    /// A thread that had no match has got one.
    pub(super) first_match: Notify,
    /// The node stops, so a match is suspended as soon as it is released.
    pub(super) is_suspended: AtomicBool,
    /// The node drains, so a match holds its seats as soon as it is released.
    pub(super) holds_seats: AtomicBool,
    /// Locked only when a call took long, and when a match is created.
    throttle: Mutex<Throttle>,
}

impl Threads {
    /// This many ordinary threads, one at least, those of mods, and the slow ones.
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

    /// The number of the match's home, which is also the number of its lane.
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
