//! Tracks which effects of a match can still be repeated, so that the database may drop its deduplication records of the others.
//!
//! Pure. A node that continues a match repeats the outbox of the state that it continues from: the room's own, the backup's, or the one in
//! the database. The first effect id in an outbox only rises. The backup's outbox is covered because `RoomEffect::Forget` waits for the
//! backup, like the effects of its event. The outbox in the database is known only once this room has been saved.

#![deny(clippy::disallowed_methods)]

use rookery_runtime::matches::effect::EffectId;
use rookery_runtime::matches::part::HostPart;

/// How often the database drops the deduplication records of a writing match's older effects. It keeps about this much time's worth, plus
/// those since the match's last save.
pub(in crate::room) const FORGET_EVERY_MS: u64 = 5_000;

#[derive(Debug)]
pub(super) struct Repeats {
    due_ms: u64,
    /// The first effect that a restore from the save in progress would repeat. `saved` is the same for the save in the database.
    saving: Option<EffectId>,
    saved: Option<EffectId>,
}

impl Repeats {
    pub(super) fn new(now_ms: u64) -> Self {
        Self {
            due_ms: now_ms + FORGET_EVERY_MS,
            saving: None,
            saved: None,
        }
    }

    pub(super) fn save_began(&mut self, part: &HostPart) {
        self.saving.get_or_insert(first_open(part));
    }

    pub(super) fn save_ended(&mut self, written: bool) {
        self.saved = self.saving.take().filter(|_| written).or(self.saved);
    }

    /// If a clean-up is due, returns the id before which no effect can be repeated any more.
    pub(super) fn take_forgettable(&mut self, part: &HostPart, is_saved: bool) -> Option<EffectId> {
        if part.now_ms() < self.due_ms {
            return None;
        }
        let before = if is_saved { self.saved? } else { first_open(part) };
        self.due_ms = part.now_ms() + FORGET_EVERY_MS;
        Some(before)
    }
}

/// The first effect that a match in this state may still ask the store for.
pub(in crate::room) fn first_open(part: &HostPart) -> EffectId {
    let next = EffectId {
        incarnation: part.start().incarnation,
        event: part.event_no() + 1,
        index: 0,
    };
    let open = part.outbox().iter().find(|(_, effect)| !effect.is_mail());
    open.map_or(next, |(id, _)| *id)
}
