//! Whether a match tells the rows of its synced state apart. A node of 0.2.0 knows them by their keys alone, and would replay other steps
//! and other results of `past`. Likewise, whether it takes the short forms of `put`, `past` and inputs, which a node of 0.3.0 lacks.
//!
//! Pure, as the room is. Invariant: no call runs with either while a node that lacks it gets the records. Each switch is an event, so a
//! replay switches where the match did.

#![deny(clippy::disallowed_methods)]

use rookery_runtime::matches::event::{Amendment, Event};

use super::{Room, RoomEffect};

impl Room {
    /// Switches before this event, if such a node has got or lost a copy, or was the last owner.
    #[inline]
    pub(super) fn settle_rows(&mut self, now_ms: u64, next: &Event, out: &mut Vec<RoomEffect>) {
        let (part, wanted) = (self.game.part(), (!self.has_copy_before_0_3, !self.has_copy_before_0_4));
        let uses_them = || part.state().is_some() || self.game.module().inputs().is_some();
        if (part.tells_rows_apart(), part.takes_short_forms()) == wanted || !uses_them() {
            return;
        }
        // None of these has rows before it, or syncs.
        if !self.game.is_running() || matches!(next, Event::Start | Event::Load { .. } | Event::Save) {
            return;
        }
        let amendment = Amendment {
            tells_rows_apart: Some(wanted.0),
            takes_short_forms: Some(wanted.1),
            ..Amendment::default()
        };
        (self.game).apply(now_ms, Event::Amend(Box::new(amendment)), &mut self.applied);
        self.handle_results(now_ms, None, out);
    }
}
