//! Sequences a zone's database writes, and holds back the outputs that must wait for them. docs/internals/worlds.md has the design.
//!
//! Pure. Invariants: one write is in flight at a time, and it is retried unchanged until the database has it. Nothing leaves a consistent
//! zone before the database has the event that caused it. No receipt or transfer leaves any zone before the database has the places of the
//! players who have arrived (the rows that say which zone holds them). Database requests keep their order, and so does mail.

#![deny(clippy::disallowed_methods)]

mod journal;
mod places;

use std::collections::VecDeque;
use std::sync::Arc;

use rookery_protocol::PlayerId;
use rookery_runtime::matches::effect::Effect;
use rookery_runtime::matches::machine::Match;
use rookery_store::op;

use self::journal::Journal;
pub(super) use self::places::{Claimed, Places, Waiter, waits_for_writes};
use super::config::RoomConfig;
use super::effect::{LogWrite, MatchEnd, RoomEffect};
use super::mail::receipt_for;

/// The initial backoff before a zone's failed write is retried. It is short because the first failure is often only a change of epoch.
const RETRY_FIRST_MS: u64 = 10;
const RETRY_MAX_MS: u64 = 500;

/// The limit on outputs that wait for a zone's write. Beyond it, those that will be resent anyway are dropped.
const HELD_MAX: usize = 1_024;

#[derive(Debug)]
struct UnderWay {
    write: Arc<LogWrite>,
    since_ms: u64,
    failures: u32,
    retry_at_ms: Option<u64>,
}

/// A zone's sequence of database writes, and the outputs that wait for them. Only zones have one.
#[derive(Debug, Default)]
pub(super) struct WriteLog {
    pub(super) places: Places,
    journal: Journal,
    under_way: Option<UnderWay>,
    /// How many writes were begun.
    begun: u64,
    /// Effects that are held back, each with the number of the database write that it waits for.
    held: VecDeque<(u64, RoomEffect)>,
    /// When the last write began.
    began_ms: u64,
    has_written_receipts: bool,
    /// Whether the next write starts at once, instead of waiting for the save interval.
    is_hurried: bool,
    /// Whether the match's end is being written to its row, after which the database accepts no more writes from the zone.
    is_closed: bool,
}

impl WriteLog {
    /// How many of the zone's writes the database has confirmed.
    fn confirmed(&self) -> u64 {
        self.begun - u64::from(self.under_way.is_some())
    }

    /// Records the time that an event took, as an estimate of how long a restore would need to replay it.
    pub(super) fn played(&mut self, took: std::time::Duration) {
        self.journal.played(took);
    }

    /// Removes from a step's `effects` those that must wait for a database write. Prepends earlier ones whose write is now confirmed.
    pub(super) fn hold(&mut self, game: &mut Match, effects: &mut Vec<RoomEffect>) {
        self.journal.bound(game);
        if effects.is_empty() && self.held.front().is_none_or(|(number, _)| *number > self.confirmed()) {
            return;
        }
        let (confirmed, caused) = (self.confirmed(), std::mem::take(effects));
        while let Some((_, effect)) = self.held.pop_front_if(|(number, _)| *number <= confirmed) {
            effects.push(effect);
        }
        for effect in caused {
            match self.awaited_by(game, &effect).filter(|number| *number > confirmed) {
                Some(_) if self.held.len() >= HELD_MAX && is_repeated(&effect) => {}
                Some(number) => self.held.push_back((number, effect)),
                None => effects.push(effect),
            }
        }
        self.is_closed |= effects.iter().any(|effect| matches!(effect, RoomEffect::Over(_)));
    }

    /// The number of the write that an effect waits for.
    fn awaited_by(&self, game: &Match, effect: &RoomEffect) -> Option<u64> {
        let (part, behind) = (game.part(), self.held.back().map_or(0, |(number, _)| *number));
        let for_event = || self.begun + u64::from(self.journal.lacks_events(game));
        let for_places = || match self.places.has_unwritten_arrivals() {
            true => self.begun + 1,
            false if self.places.is_writing_arrivals() => self.begun,
            false => 0,
        };
        let for_both = || for_places().max(if part.is_consistent() { for_event() } else { 0 });
        let own = match effect {
            _ if self.is_closed => return None,
            RoomEffect::Mail(message) if message.number == 0 => return None,
            RoomEffect::Mail(_) | RoomEffect::Receipt { .. } | RoomEffect::Arrived { .. } => for_both(),
            RoomEffect::Over(_) => for_both().max(self.begun + u64::from(!self.has_written_receipts)),
            _ if !part.is_consistent() => return None,
            RoomEffect::Perform {
                effect: Effect::ContentRead { .. },
                ..
            } => return None,
            RoomEffect::Perform { effect, .. } if is_read(effect) => {
                let mut requests = self.held.iter().rev();
                let before = requests.find(|(_, held)| matches!(held, RoomEffect::Perform { .. }));
                before.map(|(number, _)| *number)?
            }
            RoomEffect::Perform { .. } | RoomEffect::Forget { .. } => for_event(),
            _ => return None,
        };
        Some(own.max(behind))
    }

    /// Makes the next write start at once, also if it is a retry that is backing off.
    pub(super) fn hurry(&mut self) {
        self.is_hurried = true;
        if let Some(under_way) = &mut self.under_way {
            under_way.retry_at_ms = under_way.retry_at_ms.and(Some(0));
        }
    }

    /// When [`WriteLog::take_write`] will next return a write, unless an event comes first.
    pub(super) fn due_ms(&self, game: &Match, config: &RoomConfig) -> Option<u64> {
        if self.is_closed {
            return None;
        }
        if let Some(under_way) = &self.under_way {
            return under_way.retry_at_ms;
        }
        let (part, has_events) = (game.part(), self.journal.lacks_events(game));
        let is_awaited = self.held.back().is_some_and(|(number, _)| *number > self.begun);
        let is_urgent = is_awaited || self.places.is_urgent(part) || self.journal.lacks_base(game);
        let has_any = has_events || self.places.has_changes(part);
        match is_urgent || self.is_hurried && has_any {
            true => Some(0),
            false => has_any.then(|| self.began_ms + config.save_every_ms.unwrap_or_default()),
        }
    }

    /// Takes the zone's next database write if it is due, whether new or a retry.
    pub(super) fn take_write(
        &mut self,
        now_ms: u64,
        game: &mut Match,
        config: &RoomConfig,
        end: Option<&MatchEnd>,
        seats_held_until_ms: Option<u64>,
    ) -> Option<Arc<LogWrite>> {
        self.due_ms(game, config).filter(|due_ms| *due_ms <= now_ms)?;
        if let Some(under_way) = &mut self.under_way {
            under_way.retry_at_ms = None;
            return Some(Arc::clone(&under_way.write));
        }
        let journal = self.journal.cut(now_ms, game, config, end, seats_held_until_ms);
        let part = game.part();
        let receipts = (end.is_some() && !self.has_written_receipts).then(|| {
            self.has_written_receipts = true;
            let receipt = |sender| receipt_for(part, sender, true, config.epoch);
            part.senders().map(receipt).collect()
        });
        let write = Arc::new(LogWrite {
            world: config.kin.world.clone().unwrap_or_default(),
            journal,
            places: self.places.cut(part),
            receipts,
        });
        (self.begun, self.began_ms, self.is_hurried) = (self.begun + 1, now_ms, false);
        self.under_way = Some(UnderWay {
            write: Arc::clone(&write),
            since_ms: now_ms,
            failures: 0,
            retry_at_ms: None,
        });
        Some(write)
    }

    /// Handles the database's answer to a write. `lost` has the players that the zone failed to claim; `None` means retry the write.
    pub(super) fn written(&mut self, now_ms: u64, lost: Option<&[PlayerId]>) {
        match (lost, &mut self.under_way) {
            (Some(lost), Some(under_way)) => {
                self.places.written(now_ms, &under_way.write.places, lost);
                self.under_way = None;
            }
            (None, Some(under_way)) => {
                under_way.retry_at_ms = Some(now_ms + RETRY_MAX_MS.min(RETRY_FIRST_MS << under_way.failures.min(8)));
                under_way.failures += 1;
            }
            (_, None) => {}
        }
    }

    /// Whether the zone has events that the database has not confirmed.
    pub(super) fn lacks_events(&self, game: &Match) -> bool {
        let is_writing = (self.under_way.as_ref()).is_some_and(|under_way| under_way.write.journal.is_some());
        is_writing || self.journal.lacks_events(game)
    }

    /// When the write in flight began, if there is one.
    pub(super) fn unconfirmed_since_ms(&self) -> Option<u64> {
        self.under_way.as_ref().map(|under_way| under_way.since_ms)
    }

    /// Whether nothing waits for the database, and its rows of which players this zone holds are up to date.
    pub(super) fn is_settled(&self, part: &rookery_runtime::matches::part::HostPart) -> bool {
        self.under_way.is_none() && self.held.is_empty() && self.places.is_settled(part)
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
        RoomEffect::Mail(_) | RoomEffect::Receipt { .. } | RoomEffect::Arrived { .. } | RoomEffect::Forget { .. }
    )
}
