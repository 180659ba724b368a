//! Tracks which effects of a match can still be repeated, so that the database may drop its deduplication records of the others.
//!
//! Pure. A node that continues a match repeats the outbox of the state that it continues from: the room's own, the backup's, or the one in
//! the database. The first effect id in an outbox only rises. The other two outboxes are covered because `RoomEffect::Forget` waits for the
//! backup and the write log, like the effects of its event.

#![deny(clippy::disallowed_methods)]

use rookery_runtime::matches::effect::EffectId;
use rookery_runtime::matches::part::HostPart;

/// How often the database drops the deduplication records of a writing match's older effects. It keeps about this much time's worth.
pub(super) const FORGET_EVERY_MS: u64 = 5_000;

#[derive(Debug)]
pub(super) struct Repeats {
    due_ms: u64,
}

impl Repeats {
    pub(super) fn new(now_ms: u64) -> Self {
        Self {
            due_ms: now_ms + FORGET_EVERY_MS,
        }
    }

    /// If a clean-up is due, returns the id before which no effect can be repeated any more.
    pub(super) fn take_forgettable(&mut self, part: &HostPart) -> Option<EffectId> {
        (part.now_ms() >= self.due_ms).then(|| {
            self.due_ms = part.now_ms() + FORGET_EVERY_MS;
            first_open(part)
        })
    }
}

/// The first effect that a match in this state may still ask the store for.
pub(super) fn first_open(part: &HostPart) -> EffectId {
    let next = EffectId {
        incarnation: part.start().incarnation,
        event: part.event_no() + 1,
        index: 0,
    };
    let open = part.outbox().iter().find(|(_, effect)| !effect.is_mail());
    open.map_or(next, |(id, _)| *id)
}
