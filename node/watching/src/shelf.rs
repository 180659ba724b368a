//! Caches the recordings that players replay through this node. They are read only from the database, so no viewer causes work for a
//! running match.
//!
//! Invariant: a returned recording was checked against the database at most a second ago, so a player's erasure ends its replays.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rookery_base::share::{Payer, Places, Sizes};
use rookery_hosting::modules::unavailable;
use rookery_hosting::recordings::reading::{Stored, read_stored};
use rookery_hosting::recordings::whole::WholeRecording;
use rookery_protocol::MatchId;
use rookery_protocol::client::PlayerInfo;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::audience::Roster;
use rookery_session::hub::Hub;
use rookery_store::MatchRow;

use crate::{Replays, gate, link};

pub(crate) const GATE: &str = "replay";

const FRESH_FOR: Duration = Duration::from_secs(1);
const OPENED_EVERY: Duration = Duration::from_millis(2);
const KEPT_FOR: Duration = Duration::from_secs(120);
const BYTES_MAX: usize = 256 << 20;

/// The CPU time per byte that is charged to a player's quota for decoding a recording, which runs on other threads.
const DECODING_NS_PER_BYTE: u64 = 10;

/// A match and its recording, as the store had them.
pub(crate) struct Recorded {
    pub(crate) row: MatchRow,
    pub(crate) whole: Arc<WholeRecording>,
    pub(crate) cast: Vec<PlayerInfo>,
    /// The watching delay that also applies to replays of this match. 0 once the match is over.
    pub(crate) delay_ms: u64,
    /// The roster after the recording's last event, computed on first use.
    roster: Arc<tokio::sync::Mutex<Option<Roster>>>,
    stored: Stored,
    read: Instant,
    /// A match time, and an instant at which the match had reached at least that time if it never paused. The current match time is
    /// estimated from this pair.
    clock: (u64, Instant),
    /// The latest match time that viewers could be shown before the newest events were read. The replayable range never ends earlier.
    shown_ms: Option<u64>,
}

pub(crate) struct Shelf {
    slots: Mutex<HashMap<MatchId, Slot>>,
    /// Limits how many recordings that are not cached yet are loaded at once.
    loading: Places,
}

struct Slot {
    /// The cached recording. It is locked while the database is read, so all viewers of the match wait for that one read.
    recorded: Arc<tokio::sync::Mutex<Option<Arc<Recorded>>>>,
    used: Instant,
    bytes: usize,
    /// The match's watching delay, by which the recording stays cached longer. For a match without new events, only the cached recording's
    /// clock shows that the delay has passed.
    delay: Duration,
}

impl Recorded {
    /// The first and the last match time that may be shown now.
    pub(crate) fn times(&self) -> Result<(u64, u64), Refusal> {
        let (first_ms, last_ms) = self.whole.times();
        let now_ms = self.clock.0 + self.clock.1.elapsed().as_millis() as u64;
        match now_ms.checked_sub(self.delay_ms).max(self.shown_ms) {
            Some(end_ms) if end_ms >= first_ms => Ok((first_ms, end_ms.min(last_ms))),
            _ => {
                let refusal = Refusal::new(ErrorCode::Unavailable, "the match is younger than its delay");
                Err(refusal.with("retry_ms", (first_ms + self.delay_ms).saturating_sub(now_ms)))
            }
        }
    }

    pub(crate) async fn roster(&self, replays: &Replays) -> Result<Roster, Refusal> {
        let mut known = self.roster.lock().await;
        let Some(roster) = known.clone() else {
            return Ok(known.insert(replays.roster(&self.row, &self.whole).await?).clone());
        };
        // All who have waited for the recording go to the gate next. If they went at once, players' sockets would wait.
        tokio::time::sleep(OPENED_EVERY).await;
        Ok(roster)
    }

    /// Whether events are missing that will never come.
    pub(crate) fn is_partial(&self) -> bool {
        let has_stopped = self.stored.recorded.is_some_and(|recorded| recorded.stopped.is_some());
        has_stopped
            || self
                .whole
                .gaps()
                .iter()
                .any(|gap| gap.next.is_some() || !self.row.status.is_live())
    }

    async fn read(hub: &Hub, match_id: MatchId, before: Option<&Self>) -> Result<Self, Refusal> {
        let row = hub.context().store().read_match(match_id).await;
        let row = row.map_err(|error| unavailable(&error))?.ok_or_else(link::not_found)?;
        let newest_ms = gate::newest_delay_ms(hub, &row, GATE).await?;
        let mut delay_ms = 0;
        if row.status.is_live() {
            let version = format!("{}@{}", row.module, row.digest);
            delay_ms = newest_ms.max(
                hub.matches()
                    .modules()
                    .resolve(&version)
                    .await?
                    .manifest
                    .watch_delay_ms(),
            );
        }
        let known = before.map(|before| before.stored.clone());
        let (whole, stored) = read_stored(hub.matches(), &row, known.unwrap_or_default()).await?;
        let (read, (_, last_ms)) = (Instant::now(), whole.times());
        // Another owner may have taken events back.
        let last_epoch = |whole: &WholeRecording| whole.chapters().last().map(|chapter| chapter.epoch());
        let before = before.filter(|before| last_epoch(&before.whole) == last_epoch(&whole));
        let unchanged = before.filter(|before| before.whole.span() == whole.span());
        Ok(Self {
            row,
            cast: whole.cast(),
            whole: Arc::new(whole),
            delay_ms,
            roster: unchanged.map(|before| Arc::clone(&before.roster)).unwrap_or_default(),
            stored,
            read,
            clock: unchanged.map_or((last_ms, read), |before| before.clock),
            shown_ms: before.and_then(|before| Some(before.times().ok()?.1)),
        })
    }
}

impl Shelf {
    pub(crate) fn new() -> Self {
        Self {
            slots: Mutex::default(),
            loading: Places::new(Sizes::shared(2, 1)),
        }
    }

    /// Returns a match's recording, from the cache if that is fresh. If the match's `row` is given, the result is at least as new.
    pub(crate) async fn get(
        self: &Arc<Self>,
        hub: &Hub,
        match_id: MatchId,
        row: Option<&MatchRow>,
    ) -> Result<Arc<Recorded>, Refusal> {
        let mut slot = self.slot(hub, match_id).lock_owned().await;
        let is_fresh =
            |known: &&Arc<Recorded>| known.read.elapsed() < FRESH_FOR && row.is_none_or(|row| *row == known.row);
        if let Some(fresh) = slot.as_ref().filter(is_fresh) {
            return Ok(Arc::clone(fresh));
        }
        let loading = match *slot {
            Some(_) => None,
            None => Some(self.loading.take().await),
        };
        let read = Recorded::read(hub, match_id, slot.as_deref()).await;
        slot.take_if(|_| {
            read.as_ref()
                .is_err_and(|refusal| refusal.code == ErrorCode::MatchNotFound)
        });
        let recorded = Arc::clone(slot.insert(Arc::new(read?)));
        let bytes = recorded.whole.bytes();
        if loading.is_some() {
            Payer::current().charge(Duration::from_nanos(bytes as u64 * DECODING_NS_PER_BYTE));
        }
        self.make_room(match_id, bytes, Duration::from_millis(recorded.delay_ms));
        Ok(recorded)
    }

    fn slot(self: &Arc<Self>, hub: &Hub, match_id: MatchId) -> Arc<tokio::sync::Mutex<Option<Arc<Recorded>>>> {
        let (mut slots, used) = (self.slots.lock(), Instant::now());
        if slots.is_empty() {
            hub.context().spawn(Arc::clone(self).sweep());
        }
        let (recorded, bytes, delay) = Default::default();
        let slot = slots.entry(match_id).or_insert(Slot {
            recorded,
            used,
            bytes,
            delay,
        });
        slot.used = used;
        Arc::clone(&slot.recorded)
    }

    /// Records the size and delay of a match's cached recording, and evicts the least recently used others while the cache is too big.
    fn make_room(&self, match_id: MatchId, bytes: usize, delay: Duration) {
        let mut slots = self.slots.lock();
        slots
            .entry(match_id)
            .and_modify(|slot| (slot.bytes, slot.delay) = (bytes, delay));
        while slots.len() > 1 && slots.values().map(|slot| slot.bytes).sum::<usize>() > BYTES_MAX {
            let oldest = slots.iter().map(|(id, slot)| (*id == match_id, slot.used, *id)).min();
            slots.remove(&oldest.expect("there are two").2);
        }
    }

    /// Periodically evicts recordings that have not been used for a while. Returns once the cache is empty.
    async fn sweep(self: Arc<Self>) {
        loop {
            tokio::time::sleep(KEPT_FOR / 4).await;
            let mut slots = self.slots.lock();
            slots.retain(|_, slot| slot.used.elapsed() < KEPT_FOR + slot.delay);
            if slots.is_empty() {
                return;
            }
        }
    }
}
