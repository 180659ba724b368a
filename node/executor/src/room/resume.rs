//! A match that continues from a saved state: on another node, or under another version of its module.
//!
//! Pure, as the room is.

#![deny(clippy::disallowed_methods)]

use bytes::Bytes;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::HandedStream;

use super::blame::Blame;
use super::gateways::STREAMS_MAX;
use super::{HandedRoom, MatchEnd, Phase, Resumption, Room, RoomEffect, empty_after_ms, head_of, tick_ms_of};
use crate::stream::Stream;
use crate::trial::Portable;
use rookery_runtime::matches::effect::{Effect, EffectId};
use rookery_runtime::matches::event::{Event, Topic};
use rookery_runtime::matches::machine::{IncludeRing, NotUpgraded, Saved};
use rookery_runtime::wasm::Module;

/// After a match has resumed elsewhere, a seat that no gateway reclaims within this time counts as away. A gateway
/// reclaims its seats as soon as it has found the match, which it looks for four times a second.
pub(super) const RECLAIMED_WITHIN_MS: u64 = 10_000;

impl Room {
    /// Resumes from a saved state, in place of [`Room::start`].
    ///
    /// # Errors
    /// The match logic does not resume from this state. The room cannot be used then; nothing was sent.
    pub fn load(
        &mut self,
        now_ms: u64,
        why: Resumption,
        saved_by: String,
        state: Bytes,
        out: &mut Vec<RoomEffect>,
    ) -> Result<(), Refusal> {
        self.resumption = Some(why);
        self.apply(now_ms, Event::Load { saved_by, state }, out);
        if let Some(reason) = self.applied.refused.take() {
            let message = "the module does not go on from what was saved";
            return Err(Refusal::new(ErrorCode::MatchRefused, message).with("reason", reason));
        }
        if let Some(MatchEnd::Failed { reason }) = &self.match_end {
            let message = "the module failed to go on from what was saved";
            return Err(Refusal::new(ErrorCode::ModuleInvalid, message).with("reason", reason.as_str()));
        }
        Ok(())
    }

    /// Resumes a match that was made of its stored image, in place of [`Room::start`].
    pub fn resume_from_image(&mut self) {
        self.resumption = Some(Resumption::Restored);
    }

    /// Takes over the streams of the previous owner.
    pub fn take_streams(&mut self, streams: Vec<HandedStream>) {
        self.streams = streams.into_iter().take(STREAMS_MAX).map(Stream::handed).collect();
    }

    /// The complete state for the next owner, as of now. From then on, the match must neither send nor take events
    /// here. None if the match is over, or if its `save` failed: then it stays.
    pub fn hand_over(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) -> Option<HandedRoom> {
        if self.phase != Phase::Running {
            return None;
        }
        self.apply(now_ms, Event::Save, out);
        let state = self.applied.saved.take()?;
        Some(HandedRoom {
            state,
            part: self.game.encode_part(IncludeRing::Yes),
            streams: self.streams.iter().map(Stream::hand_over).collect(),
        })
    }

    /// Puts another version of the module under the match, at this event boundary. The output of the new version is
    /// sent like any other.
    ///
    /// # Errors
    /// Why the match keeps its version, for the author of the new one.
    pub fn upgrade(&mut self, now_ms: u64, module: &Module, out: &mut Vec<RoomEffect>) -> Result<(), String> {
        let (before, old) = (self.save_for(now_ms, module, out)?, self.game.module().clone());
        self.switch(now_ms, module, before.saved.clone())?;
        self.begin_watch(old, before);
        self.handle_results(now_ms, None, out);
        self.run_follow_ups(now_ms, out);
        Ok(())
    }

    /// Saves the match for another version of its module.
    ///
    /// # Errors
    /// Why the match keeps its version.
    pub fn save_for(&mut self, now_ms: u64, module: &Module, out: &mut Vec<RoomEffect>) -> Result<Portable, String> {
        if self.phase != Phase::Running || self.match_end.is_some() {
            return Err(NotUpgraded::Over.to_string());
        }
        self.game.may_upgrade(module).map_err(|why| why.to_string())?;
        self.apply(now_ms, Event::Save, out);
        let Some(state) = self.applied.saved.take() else {
            let failure = self.applied.failure.take();
            let why = failure
                .map(|failure| format!("{failure}{}", failure.frames()))
                .unwrap_or_default();
            return Err(format!("the match could not be saved: {why}"));
        };
        let by = self.config.version.to_string();
        Ok(Portable {
            saved: Saved { by, state },
            part: self.game.encode_part(IncludeRing::No),
        })
    }

    /// Has another version load this state. The caller handles the results of that event.
    pub(super) fn switch(&mut self, now_ms: u64, module: &Module, saved: Saved) -> Result<(), String> {
        if let Err(why) = self.game.upgrade(now_ms, module, saved, &mut self.applied) {
            std::mem::take(&mut self.applied);
            return Err(why.to_string());
        }
        self.config.version = module.manifest().version.as_str().into();
        self.is_changed = true;
        let (start, was_synced) = (self.game.part().start(), self.head.synced);
        self.head = head_of(&self.game, &self.config);
        (self.empty_after_ms, self.holds_mark) = (empty_after_ms(&self.game, &self.config), None);
        (self.grace_ms, self.tick_ms) = (u64::from(start.grace_ms), tick_ms_of(start));
        if self.head.synced != was_synced {
            self.streams.iter_mut().for_each(Stream::renew_head);
        }
        self.blame = Blame::default();
        self.follow_pace();
        self.follow_audience();
        Ok(())
    }

    /// The match stays on this node, under this epoch.
    pub fn set_epoch(&mut self, epoch: u64) {
        if std::mem::replace(&mut self.config.epoch, epoch) != epoch {
            // A gateway that learnt the new epoch before this room did has dropped frames of the old one.
            self.streams.iter_mut().for_each(Stream::check);
        }
    }

    /// Continues what was in progress when the state was saved: follow-ups, requests without an answer, and the seats,
    /// which their gateways reclaim. If a request was performed before, it gets the same answer as then, since it keeps
    /// its id.
    pub(super) fn resume_play(&mut self, now_ms: u64, why: Resumption, out: &mut Vec<RoomEffect>) {
        let part = self.game.part();
        let pending: Vec<Event> = part.pending().cloned().collect();
        let asked: Vec<(EffectId, Effect)> = part.outbox().iter().map(|(id, effect)| (*id, effect.clone())).collect();
        self.follow_ups = pending.into();
        for (id, effect) in asked {
            self.dispatch(id, effect, out);
        }
        self.reclaim_by_ms = Some(now_ms + RECLAIMED_WITHIN_MS);
        let Some(reason) = why.reason() else { return };
        // Gateways that subscribed to the previous owner get from us what they have not confirmed.
        for index in 0..self.streams.len() {
            let last = self.streams[index].sent();
            self.catch_up(now_ms, index, last, out);
        }
        self.run_follow_ups(now_ms, out);
        let reason = reason.into();
        self.apply(
            now_ms,
            Event::Signal {
                topic: Topic::MatchResumed { reason },
            },
            out,
        );
        self.run_follow_ups(now_ms, out);
    }
}
