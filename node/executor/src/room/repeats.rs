//! Which effects of a match can still be repeated, so that the store may forget the others.
//!
//! Pure. Whoever continues a match repeats the outbox of the state that it continues from: the room's own, the backup's, or
//! the one in the store. The first of an outbox only rises. The backup's is covered because [`RoomEffect::Forget`] waits for
//! the backup like the effects of its event. The store's is known only once this room has been saved.

#![deny(clippy::disallowed_methods)]

use rookery_runtime::matches::effect::EffectId;
use rookery_runtime::matches::part::HostPart;

use super::{Room, RoomEffect};

/// How often a match that writes has its older effects forgotten. The store keeps about this much of its writes, plus
/// those since its last save.
pub(super) const FORGET_EVERY_MS: u64 = 5_000;

#[derive(Debug)]
pub(super) struct Repeats {
    due_ms: u64,
    /// The first effect that the save in progress would repeat, and that the save in the store would.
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
}

impl Room {
    /// Has the effects forgotten that nobody can repeat, if that is due.
    pub(super) fn forget_effects(&mut self, out: &mut Vec<RoomEffect>) {
        let part = self.game.part();
        if part.now_ms() < self.repeats.due_ms {
            return;
        }
        let before = match (&self.saving, self.repeats.saved) {
            (None, _) => first_open(part),
            (Some(_), Some(saved)) => saved,
            (Some(_), None) => return,
        };
        self.repeats.due_ms = part.now_ms() + FORGET_EVERY_MS;
        out.push(RoomEffect::Forget { before });
    }
}

/// The first effect that a match in this state may still ask the store for.
fn first_open(part: &HostPart) -> EffectId {
    let next = EffectId {
        incarnation: part.start().incarnation,
        event: part.event_no() + 1,
        index: 0,
    };
    let open = part.outbox().iter().find(|(_, effect)| !effect.is_mail());
    open.map_or(next, |(id, _)| *id)
}
