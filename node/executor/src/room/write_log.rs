//! Sequences a saved match's database writes, and holds back the outputs that must wait for them. docs/internals/saving.md has the design.
//!
//! Pure. Invariants: one write is in flight at a time, and it is retried unchanged until the database has it. Nothing but frames, lossy
//! mail and reads leaves a match before the database has the event that caused it. No receipt or transfer leaves a zone before the database
//! has the places of the players who have arrived (the rows that say which zone holds them). Requests keep their order, and so does mail.

#![deny(clippy::disallowed_methods)]

mod journal;
mod places;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use rookery_protocol::PlayerId;
use rookery_runtime::matches::effect::Effect;
use rookery_runtime::matches::machine::Match;
use rookery_runtime::wasm::Durability;
use rookery_store::op;

use self::journal::{Cut, Journal};
pub(super) use self::places::{Claimed, Places, Waiter, waits_for_writes};
use super::config::RoomConfig;
use super::effect::{ImageNeed, JournalWrite, LogWrite, MatchEnd, RoomEffect, SavedState};
use super::lifecycle::is_commit;
use super::mail::receipt_for;

/// The initial backoff before a failed write is retried. It is short because the first failure is often only a change of epoch.
const RETRY_FIRST_MS: u64 = 10;
const RETRY_MAX_MS: u64 = 500;

/// The limit on outputs that wait for a write. Beyond it, those that will be resent anyway are dropped.
const HELD_MAX: usize = 1_024;

/// A `replicated` match that ticks and has a backup is saved at each multiple of this on its own clock, whichever node owns it. The rest of
/// two minutes is left for the write.
pub(super) const RARELY_MS: u64 = 110_000;

/// A write that was due this shortly before the match came to this node may not have been made.
const HANDED_ON_MS: u64 = 5_000;

/// A save that has failed this often, or is this late, is reported.
const FAILURES_REPORTED: u32 = 6;
const LATE_MS: u64 = 10_000;

/// A match's database writes as they see the rest of its room.
pub(super) struct Scene<'a> {
    pub(super) config: &'a RoomConfig,
    pub(super) end: Option<&'a MatchEnd>,
    pub(super) seats_held_until_ms: Option<u64>,
    /// `None` unless the match is a zone.
    pub(super) places: Option<&'a mut Places>,
}

#[derive(Debug)]
struct UnderWay {
    write: Arc<LogWrite>,
    since_ms: u64,
    failures: u32,
    retry_at_ms: Option<u64>,
}

/// How soon the next write is wanted, if the database lacks anything.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Haste {
    #[default]
    Periodic,
    /// As soon as `matches.image_rate` allows.
    Soon,
    AtOnce,
}

/// A saved match's sequence of database writes, and the outputs that wait for them.
#[derive(Debug, Default)]
pub(super) struct WriteLog {
    journal: Journal,
    under_way: Option<UnderWay>,
    /// How many writes were begun.
    begun: u64,
    /// Effects that are held back, each with the number of the database write that it waits for.
    held: VecDeque<(u64, RoomEffect)>,
    /// When the last write began, or else the room opened.
    began_ms: u64,
    haste: Haste,
    /// No write that is only periodic begins before this time.
    rests_until_ms: u64,
    /// Since when a write that is due has waited for `matches.image_rate`.
    delayed_since_ms: Option<u64>,
    has_backup: bool,
    /// Whether the last write was a state with nothing in it.
    is_stateless: bool,
    has_written_receipts: bool,
    /// Whether the match's end is being written to its row, after which the database accepts no more writes from it.
    is_closed: bool,
    /// Why saves are late, as operators were last told.
    unsaved: Option<&'static str>,
    is_unsaved_changed: bool,
}

impl WriteLog {
    /// Starts the schedule of writes. A match that the database does not know as logged is written at once.
    pub(super) fn open(&mut self, now_ms: u64, game: &Match, config: &RoomConfig) {
        self.began_ms = now_ms;
        self.journal.note_seated(game.part());
        if !config.is_logged {
            self.hurry();
        }
    }

    /// How many writes the database has confirmed.
    fn confirmed(&self) -> u64 {
        self.begun - u64::from(self.under_way.is_some())
    }

    /// Records the time that an event took, as an estimate of how long a restore would need to replay it, and who has come with it.
    pub(super) fn played(&mut self, took: Duration, joiner: Option<PlayerId>) {
        self.journal.played(took, joiner);
    }

    pub(super) fn set_backup(&mut self, has_backup: bool) {
        self.has_backup = has_backup;
    }

    /// Removes from a step's `effects` those that must wait for a database write. Prepends earlier ones whose write is now confirmed.
    pub(super) fn hold(&mut self, game: &mut Match, places: Option<&Places>, effects: &mut Vec<RoomEffect>) {
        if self.journal.tidy(game) {
            self.haste = self.haste.max(Haste::Soon);
        }
        if effects.is_empty() && self.held.front().is_none_or(|(number, _)| *number > self.confirmed()) {
            return;
        }
        let (confirmed, caused) = (self.confirmed(), std::mem::take(effects));
        while let Some((_, effect)) = self.held.pop_front_if(|(number, _)| *number <= confirmed) {
            effects.push(effect);
        }
        for effect in caused {
            match self
                .awaited_by(game, places, &effect)
                .filter(|number| *number > confirmed)
            {
                // The end deletes those records anyway, and needs no write of its own.
                Some(_) if !game.is_running() && matches!(effect, RoomEffect::Forget { .. }) => {}
                Some(_) if self.held.len() >= HELD_MAX && is_repeated(&effect) => {}
                Some(number) => self.held.push_back((number, effect)),
                None => effects.push(effect),
            }
        }
        self.is_closed |= effects.iter().any(|effect| matches!(effect, RoomEffect::Over(_)));
    }

    /// The number of the write that an effect waits for.
    fn awaited_by(&self, game: &Match, places: Option<&Places>, effect: &RoomEffect) -> Option<u64> {
        let behind = self.held.back().map_or(0, |(number, _)| *number);
        let for_event = || self.begun + u64::from(self.journal.lacks_events(game));
        let for_places = || match places {
            Some(places) if places.has_unwritten_arrivals() => self.begun + 1,
            Some(places) if places.is_writing_arrivals() => self.begun,
            Some(_) | None => 0,
        };
        let for_both = || for_places().max(for_event());
        let own = match effect {
            _ if self.is_closed => return None,
            RoomEffect::Mail(message) if message.number == 0 => return None,
            RoomEffect::Mail(_) | RoomEffect::Receipt { .. } | RoomEffect::Arrived { .. } => for_both(),
            RoomEffect::Over(_) if places.is_some() => {
                for_both().max(self.begun + u64::from(!self.has_written_receipts))
            }
            // The end and the last commits are one transaction, after which nothing is restored.
            RoomEffect::Over(_) => 0,
            RoomEffect::Perform { effect, .. } if places.is_none() && !game.is_running() && is_commit(effect) => 0,
            RoomEffect::Perform {
                effect: Effect::ContentRead { .. },
                ..
            } => return None,
            RoomEffect::Perform { effect, .. } if is_read(effect) => {
                let mut requests = self.held.iter().rev();
                let before = requests.find(|(_, held)| matches!(held, RoomEffect::Perform { .. }));
                before.map(|(number, _)| *number)?
            }
            RoomEffect::Perform { .. } | RoomEffect::Forget { .. } | RoomEffect::Reserved(_) => for_event(),
            _ => return None,
        };
        Some(own.max(behind))
    }

    /// Makes the next write start at once, also if it is a retry that is backing off.
    pub(super) fn hurry(&mut self) {
        self.haste = Haste::AtOnce;
        if let Some(under_way) = &mut self.under_way {
            under_way.retry_at_ms = under_way.retry_at_ms.and(Some(0));
        }
    }

    /// Puts off the next write until at least `at_ms`, unless something waits for it.
    pub(super) fn rest_until(&mut self, at_ms: u64) {
        self.rests_until_ms = self.rests_until_ms.max(at_ms);
    }

    /// Makes the next write a base, and makes it soon, because the database may have lost writes.
    pub(super) fn doubt(&mut self, game: &mut Match) {
        self.journal.outdate(game);
        self.haste = self.haste.max(Haste::Soon);
    }

    /// Makes the next write an image, unless a restore would replay nothing as it is.
    pub(super) fn replace_records(&mut self, game: &mut Match) {
        if self.journal.has_records(game) {
            self.journal.outdate(game);
        }
    }

    /// Makes sure that the database keeps no event of this player, once they have no seat.
    pub(super) fn erase(&mut self, player: PlayerId) {
        self.journal.erase(player);
    }

    /// Whether the next write is wanted at once.
    fn is_urgent(&self, game: &Match, places: Option<&Places>) -> bool {
        self.held.back().is_some_and(|(number, _)| *number > self.begun)
            || places.is_some_and(|places| places.is_urgent(game.part()))
            || self.haste == Haste::AtOnce && self.has_changes(game, places)
    }

    fn has_changes(&self, game: &Match, places: Option<&Places>) -> bool {
        self.journal.lacks_events(game) || places.is_some_and(|places| places.has_changes(game.part()))
    }

    fn is_rare(&self, game: &Match, config: &RoomConfig) -> bool {
        let start = game.part().start();
        self.has_backup && start.tick_hz > 0 && start.durability == Durability::Replicated && config.kin.world.is_none()
    }

    /// When [`WriteLog::take_write`] will next return a write, unless an event comes first.
    pub(super) fn due_ms(&self, game: &Match, config: &RoomConfig, places: Option<&Places>) -> Option<u64> {
        if self.is_closed {
            return None;
        }
        if let Some(under_way) = &self.under_way {
            return under_way.retry_at_ms;
        }
        if self.is_urgent(game, places) {
            return Some(0);
        }
        if !self.has_changes(game, places) || places.is_none() && !game.is_running() {
            return None;
        }
        let due_ms = match self.haste {
            Haste::Periodic if self.is_rare(game, config) => {
                let since_ms = self
                    .began_ms
                    .saturating_sub(if self.begun == 0 { HANDED_ON_MS } else { 0 });
                (since_ms / RARELY_MS + 1) * RARELY_MS
            }
            Haste::Periodic => self.began_ms + config.save_every_ms.unwrap_or_default(),
            Haste::Soon | Haste::AtOnce => 0,
        };
        Some(due_ms.max(self.rests_until_ms))
    }

    /// Whether the next write carries what the guest's `save` returns, because its memory cannot be captured.
    pub(super) fn needs_state(&self, game: &Match) -> bool {
        self.under_way.is_none() && game.history().is_none() && self.journal.lacks_events(game)
    }

    /// Takes the next database write, new or a retry, once it [is due](Self::due_ms). `image_turn` returns how long an image must wait
    /// for what it needs.
    pub(super) fn take_write(
        &mut self,
        now_ms: u64,
        game: &mut Match,
        Scene {
            config,
            end,
            seats_held_until_ms,
            places,
        }: Scene<'_>,
        state: Option<SavedState>,
        image_turn: &dyn Fn(ImageNeed) -> Duration,
    ) -> Option<Arc<LogWrite>> {
        if let Some(under_way) = &mut self.under_way {
            under_way.retry_at_ms = None;
            return Some(Arc::clone(&under_way.write));
        }
        let cut = Cut {
            now_ms,
            end,
            seats_held_until_ms,
            is_urgent: self.is_urgent(game, places.as_deref()),
            is_rare: self.is_rare(game, config),
            may_be_first: self.begun == 0 && config.is_logged,
            image_bytes_per_s: config.image_bytes_per_s,
            image_turn,
        };
        let journal = match self.journal.cut(game, &cut) {
            Ok(journal) => journal.or(state.map(Box::new).map(JournalWrite::State)),
            Err(turn_ms) => {
                self.delayed_since_ms.get_or_insert(now_ms);
                self.rest_until(turn_ms);
                return None;
            }
        };
        self.is_stateless = matches!(&journal, Some(JournalWrite::State(saved)) if saved.state.is_empty());
        let part = game.part();
        let receipts = (places.is_some() && end.is_some() && !self.has_written_receipts).then(|| {
            self.has_written_receipts = true;
            let receipt = |sender| receipt_for(part, sender, true, config.epoch);
            part.senders().map(receipt).collect()
        });
        let write = Arc::new(LogWrite {
            world: config.kin.world.clone().unwrap_or_default(),
            journal,
            places: places.map(|places| places.cut(part)).unwrap_or_default(),
            receipts,
        });
        (self.begun, self.began_ms, self.haste) = (self.begun + 1, now_ms, Haste::Periodic);
        self.under_way = Some(UnderWay {
            write: Arc::clone(&write),
            since_ms: self.delayed_since_ms.take().unwrap_or(now_ms),
            failures: 0,
            retry_at_ms: None,
        });
        Some(write)
    }

    /// Handles the database's answer to a write. `lost` has the players that a zone failed to claim; `None` means retry the write.
    pub(super) fn written(&mut self, now_ms: u64, places: Option<&mut Places>, lost: Option<&[PlayerId]>) {
        match (lost, &mut self.under_way) {
            (Some(lost), Some(under_way)) => {
                if let Some(places) = places {
                    places.written(now_ms, &under_way.write.places, lost);
                }
                self.under_way = None;
            }
            (None, Some(under_way)) => {
                under_way.retry_at_ms = Some(now_ms + RETRY_MAX_MS.min(RETRY_FIRST_MS << under_way.failures.min(8)));
                under_way.failures += 1;
            }
            (_, None) => {}
        }
        self.check_health(now_ms);
    }

    /// When the save that is under way or delayed counts as late, unless operators were told already.
    pub(super) fn late_at_ms(&self) -> Option<u64> {
        let since_ms = self.unconfirmed_since_ms().or(self.delayed_since_ms);
        Some(since_ms.filter(|_| self.unsaved.is_none() && !self.is_closed)? + LATE_MS)
    }

    /// Updates [`WriteLog::unsaved`].
    pub(super) fn check_health(&mut self, now_ms: u64) {
        let is_late = |since_ms: u64| now_ms >= since_ms + LATE_MS;
        let why = match &self.under_way {
            Some(under_way) if under_way.failures >= FAILURES_REPORTED => {
                Some("the database did not take its last save")
            }
            Some(under_way) if is_late(under_way.since_ms) => {
                Some("the database does not keep up: a save has waited over 10 s")
            }
            None if self.delayed_since_ms.is_some_and(is_late) => {
                Some("a save has waited over 10 s for `matches.image_rate` or for memory")
            }
            _ if self.is_stateless => Some("its module has no images, and its `save` returns nothing"),
            Some(_) | None => None,
        };
        self.is_unsaved_changed |= std::mem::replace(&mut self.unsaved, why) != why;
    }

    /// Why the database lacks the match's recent events. `None` if saving works.
    pub(super) fn unsaved(&self) -> Option<&'static str> {
        self.unsaved
    }

    pub(super) fn take_unsaved_changed(&mut self) -> bool {
        std::mem::take(&mut self.is_unsaved_changed)
    }

    /// Whether the match has events that the database has not confirmed, and would still take.
    pub(super) fn lacks_events(&self, game: &Match) -> bool {
        let is_writing = (self.under_way.as_ref()).is_some_and(|under_way| under_way.write.journal.is_some());
        !self.is_closed && (is_writing || self.journal.lacks_events(game))
    }

    /// Since when the write in flight has been due, if there is one.
    pub(super) fn unconfirmed_since_ms(&self) -> Option<u64> {
        self.under_way.as_ref().map(|under_way| under_way.since_ms)
    }

    /// Whether nothing waits for the database but events.
    pub(super) fn is_settled(&self) -> bool {
        self.held.is_empty() && (self.under_way.as_ref()).is_none_or(|under_way| under_way.write.has_only_events())
    }

    /// Whether any outputs are held back for a database write.
    pub(super) fn is_holding(&self) -> bool {
        !self.held.is_empty()
    }
}

/// Whether a request changes nothing outside the match.
fn is_read(effect: &Effect) -> bool {
    match effect {
        Effect::StorageRead { .. } | Effect::StorageScan { .. } | Effect::ContentRead { .. } => true,
        Effect::Backend { json, .. } => {
            op::op_of(json).is_ok_and(|op| !matches!(&*op, "commit" | "http" | "mark" | "keep_recording"))
        }
        Effect::Tell { .. }
        | Effect::Transfer { .. }
        | Effect::Say { .. }
        | Effect::Claim { .. }
        | Effect::Release { .. }
        | Effect::StorageWrite { .. } => false,
    }
}

/// Whether an effect comes again if it is dropped.
fn is_repeated(effect: &RoomEffect) -> bool {
    matches!(
        effect,
        RoomEffect::Mail(_)
            | RoomEffect::Receipt { .. }
            | RoomEffect::Arrived { .. }
            | RoomEffect::Forget { .. }
            | RoomEffect::Reserved(_)
    )
}
