//! The room's part in an audience: it feeds the broadcast, and tells the match how many watch. Gateways decide who may. Pure.

#![deny(clippy::disallowed_methods)]

pub(super) mod state;

use rookery_protocol::NodeLife;
use rookery_protocol::peer::DownFrame;
use rookery_protocol::peer::audience::{Beat, Subscription};
use rookery_runtime::matches::event::{Event, Topic};

use super::{Room, RoomEffect};

const TOLD_EVERY_MS: u64 = 2_000;

impl Room {
    /// The room is new, or its match has another version.
    pub(super) fn follow_audience(&mut self) {
        let (module, part) = (self.game.module(), self.game.part());
        if module.has_watch_gate() || self.audience.is_some() {
            let audience = self.audience.get_or_insert_default();
            audience.broadcast.set_delay(module.manifest().watch_delay_ms());
            audience.told = (part.event_no() == 0).then_some(0);
            audience.quiet_until_ms = part.now_ms() + TOLD_EVERY_MS;
        }
    }

    pub(super) fn subscribe(&mut self, now_ms: u64, from: &NodeLife, asked: Subscription) {
        let broadcast = &mut self.audience.get_or_insert_default().broadcast;
        // The newest version's gate also opens a match whose own version has none.
        broadcast.set_delay(self.game.module().manifest().watch_delay_ms());
        broadcast.subscribe(now_ms, from, asked, || self.game.part().scene());
    }

    pub(super) fn broadcast_event(&mut self) {
        if let Some(audience) = self.audience.as_mut().filter(|audience| audience.broadcast.is_on())
            && self.match_end.is_none()
            && let Some(beat) = self.game.part().beat(&self.applied)
        {
            audience.broadcast.note(beat, || self.game.part().scene());
        }
    }

    pub(super) fn flush_audience(&mut self, send: impl FnMut(&NodeLife, DownFrame)) {
        let Some(audience) = &mut self.audience else { return };
        let part = self.game.part();
        if let Some(end) = &self.match_end {
            audience.broadcast.finish(Beat::end(part.now_ms(), end.over()));
        }
        let roster = || part.roster(self.game.module().manifest().comes_back());
        (audience.broadcast).flush((part.start().match_id, self.config.epoch), roster, send);
    }

    pub(super) fn audience_due_ms(&self) -> Option<u64> {
        let audience = self.audience.as_ref()?;
        let telling_ms = self.untold_watchers().map(|_| audience.quiet_until_ms);
        telling_ms.into_iter().chain(audience.broadcast.next_wake_ms()).min()
    }

    pub(super) fn wake_audience(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        let untold = self.untold_watchers();
        let Some(audience) = &mut self.audience else { return };
        audience.broadcast.wake(now_ms);
        if let Some(watchers) = untold.filter(|_| now_ms >= audience.quiet_until_ms) {
            (audience.told, audience.quiet_until_ms) = (untold, now_ms + TOLD_EVERY_MS);
            let topic = Topic::Audience { watchers };
            self.external_event(now_ms, Event::Signal { topic }, out);
        }
    }

    fn untold_watchers(&self) -> Option<u32> {
        let audience = self.audience.as_ref()?;
        let listens = || self.game.module().has_watch_gate() && !self.has_copy_before_0_4;
        Some(audience.broadcast.watchers()).filter(|watchers| audience.told != Some(*watchers) && listens())
    }
}
