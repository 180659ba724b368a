//! Saving a room to the store, as either the state that its `save` returns, or an image of its memory.
//!
//! A state is small and any version can load it, so it is preferred. Images take its place while `save` fails, returns nothing or is
//! slow, and one is added when the node stops. Pure as the room is, except that it reads the processor time of `save`; that decides no
//! event's outcome.

#![deny(clippy::disallowed_methods)]

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rookery_protocol::Digest;
use rookery_runtime::matches::event::{Event, TrapKind};
use rookery_runtime::matches::machine::{IncludeRing, LogLevel};
use rookery_runtime::wasm::{Image, thread_cpu_time};

use super::{Phase, Room, RoomEffect, SavedImage, SavedState};

/// A `save` that takes longer holds up its match for more than an image of some MiB does.
const SLOW_SAVE: Duration = Duration::from_millis(25);

/// A slow `save` that images do not replace gets at most this share of the match's time.
const TIME_PER_SAVE_TIME: u64 = 10;

/// Images replace a slow `save` only if their size allows one this often.
const IMAGES_FOR_SLOW_SAVE_EVERY_MS: u64 = 4_000;

/// When `save` is tried again after images have replaced it. Each try that fails is undone and logged, so the pause grows.
const RETRY_FIRST_MS: u64 = 60_000;
const RETRY_GROWTH: u64 = 4;
const RETRY_MAX_MS: u64 = 3_600_000;

/// A match whose last save took longer to reach the store counts as not being saved.
const LATE_MS: u64 = 10_000;

/// Of an error's text, for operators.
const WHY_CHARS_MAX: usize = 400;

/// What operators are told of a match that is to be saved.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SaveHealth {
    /// Why the store lacks its recent events.
    pub unsaved: Option<Arc<str>>,
    /// Why images are stored in place of its state.
    pub as_images: Option<Arc<str>>,
}

/// How a room is saved at present.
#[derive(Debug, Default)]
pub(super) struct SaveMode {
    health: SaveHealth,
    is_health_changed: bool,
    /// Set while images are stored.
    retry: Option<Retry>,
    began_ms: u64,
}

/// When `save` is called again.
#[derive(Debug, Clone, Copy)]
struct Retry {
    /// Any other version is asked at once.
    digest: Digest,
    at_ms: u64,
    pause_ms: u64,
}

impl SaveMode {
    fn set_unsaved(&mut self, why: Option<&str>) {
        if self.health.unsaved.as_deref() != why {
            (self.health.unsaved, self.is_health_changed) = (why.map(Arc::from), true);
        }
    }

    fn use_states(&mut self) {
        self.retry = None;
        self.is_health_changed |= self.health.as_images.take().is_some();
    }

    fn use_images(&mut self, now_ms: u64, digest: Digest, why: &str) {
        let before = self.retry.filter(|retry| retry.digest == digest);
        let pause_ms = before.map_or(RETRY_FIRST_MS, |retry| RETRY_MAX_MS.min(retry.pause_ms * RETRY_GROWTH));
        self.retry = Some(Retry {
            digest,
            at_ms: now_ms + pause_ms,
            pause_ms,
        });
        (self.health.as_images, self.is_health_changed) = (Some(why.into()), true);
    }
}

impl Room {
    /// Whether the match is being saved, and how.
    pub fn save_health(&self) -> SaveHealth {
        self.save_mode
            .as_ref()
            .map(|mode| mode.health.clone())
            .unwrap_or_default()
    }

    /// Whether [`Room::save_health`] has changed since the last call.
    pub fn take_save_health_changed(&mut self) -> bool {
        let mode = self.save_mode.as_mut();
        mode.is_some_and(|mode| std::mem::take(&mut mode.is_health_changed))
    }

    /// When the next timer of a match without ticks is due.
    pub fn quiet_until_unix_ms(&self) -> Option<u64> {
        self.game.part().quiet_until_unix_ms()
    }

    /// The current save has ended.
    pub fn saved(&mut self, written: bool) {
        if let Some(saving) = &mut self.saving {
            saving.ended(written);
            self.repeats.save_ended(written);
        }
    }

    /// The database has lost writes, so the match is saved again although nothing may have happened in it.
    pub fn doubt_saves(&mut self) {
        if let Some(saving) = &mut self.saving {
            saving.doubt();
        }
    }

    /// Notes for operators how the current save has ended.
    pub fn note_saved(&mut self, now_ms: u64, written: bool) {
        let Some(mode) = &mut self.save_mode else { return };
        let is_late = now_ms > mode.began_ms + LATE_MS;
        mode.set_unsaved(match (written, is_late) {
            (false, _) => Some("the database did not take its last save"),
            (true, true) => Some("its last save waited more than 10 s for the database or for `matches.image_rate`"),
            (true, false) => None,
        });
    }

    /// Saves the match before its node stops, if it has changed since the last save.
    pub fn save_last(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        let event_no = self.game.part().event_no();
        if self.phase == Phase::Running && self.saving.as_ref().is_some_and(|saving| saving.lacks(event_no)) {
            self.save_now(now_ms, out);
        }
    }

    /// Stores an image before the node stops, unless the last save was one. It also holds what `save` leaves out.
    pub fn save_last_image(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        let has_one = self.save_mode.as_ref().is_some_and(|mode| mode.retry.is_some());
        if self.saving.is_some()
            && !has_one
            && let Some(image) = self.take_image()
        {
            self.store_image(now_ms, image, out);
        }
    }

    pub(super) fn save_now(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        let digest = self.game.part().start().digest;
        let retry = self.mode().retry;
        // A state would not hold the rest of `start`.
        if (self.is_starting() || retry.is_some_and(|retry| retry.digest == digest && now_ms < retry.at_ms))
            && let Some(image) = self.take_image()
        {
            return self.store_image(now_ms, image, out);
        }
        let (state, took) = self.call_save(now_ms, out);
        let why = match &state {
            Err(why) => format!("its `save` fails: {why}"),
            Ok(state) if state.is_empty() => "its `save` returns nothing".to_owned(),
            Ok(_) if took > SLOW_SAVE => format!("its `save` takes {} ms", took.as_millis()),
            Ok(state) => {
                self.mode().use_states();
                return self.store_state(now_ms, state.clone(), took, out);
            }
        };
        let has_state = state.as_ref().is_ok_and(|state| !state.is_empty());
        let image = self.take_image();
        let image = image.filter(|image| !has_state || self.pause_ms(image) <= IMAGES_FOR_SLOW_SAVE_EVERY_MS);
        match (image, state) {
            (Some(image), state) => {
                self.mode().use_images(now_ms, digest, &why);
                if let Ok(state) = state {
                    // For the record of the match, and for versions that read no images.
                    let (event, part) = (self.game.part().event_no(), self.game.encode_part(IncludeRing::No));
                    out.push(RoomEffect::SaveBeside(Box::new(SavedState { event, state, part })));
                }
                self.store_image(now_ms, image, out);
            }
            (None, Ok(state)) => {
                self.mode().use_states();
                self.store_state(now_ms, state, took, out);
            }
            (None, Err(_)) => {
                self.mode().use_states();
                self.mode()
                    .set_unsaved(Some(&format!("no image can be taken of it, and {why}")));
                if let Some(saving) = &mut self.saving {
                    saving.failed(now_ms);
                }
            }
        }
    }

    /// Returns the state or why there is none, and the processor time of the call.
    fn call_save(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) -> (Result<Bytes, String>, Duration) {
        let (before, cut_cost, began) = (out.len(), self.counts.cut_cost, thread_cpu_time());
        self.apply(now_ms, Event::Save, out);
        let took = thread_cpu_time().saturating_sub(began);
        if let Some(state) = self.applied.saved.take() {
            return (Ok(state), took);
        }
        let failure = self.applied.failure.as_ref();
        // A trap is how `save` refuses. That is rare by now, and must not send an honest match to the slow thread.
        if failure.is_some_and(|failure| failure.kind == TrapKind::Trap) {
            self.counts.cut_cost = cut_cost;
        }
        let logged = out[before..].iter().rev().find_map(|effect| match effect {
            RoomEffect::Log {
                level: LogLevel::Error,
                line,
            } => Some(line.clone()),
            _ => None,
        });
        let words = logged.or_else(|| failure.map(ToString::to_string));
        (Err(one_line(&words.unwrap_or_default())), took)
    }

    /// The image of a running match. It becomes the base of the match's history, with which it shares its pages.
    fn take_image(&mut self) -> Option<Image> {
        if self.phase != Phase::Running || self.match_end.is_some() || !self.game.is_running() {
            return None;
        }
        self.game.renew_base();
        self.game.history()?.image().cloned()
    }

    fn store_state(&mut self, now_ms: u64, state: Bytes, took: Duration, out: &mut Vec<RoomEffect>) {
        let slow_ms = if took > SLOW_SAVE { took.as_millis() as u64 } else { 0 };
        let (event, part) = self.begin_save(now_ms, slow_ms * TIME_PER_SAVE_TIME);
        out.push(RoomEffect::Save(Box::new(SavedState { event, state, part })));
    }

    fn store_image(&mut self, now_ms: u64, image: Image, out: &mut Vec<RoomEffect>) {
        let (event, part) = self.begin_save(now_ms, self.pause_ms(&image));
        out.push(RoomEffect::SaveImage(Box::new(SavedImage { event, image, part })));
    }

    /// Returns the last event and the host's part. The next save comes no sooner than after `pause_ms`.
    fn begin_save(&mut self, now_ms: u64, pause_ms: u64) -> (u64, Bytes) {
        let event = self.game.part().event_no();
        if let Some(saving) = &mut self.saving {
            saving.began(now_ms, event);
            saving.postpone(now_ms, pause_ms);
        }
        self.mode().began_ms = now_ms;
        self.repeats.save_began(self.game.part());
        (event, self.game.encode_part(IncludeRing::No))
    }

    /// How long this image uses up the match's share of the store.
    fn pause_ms(&self, image: &Image) -> u64 {
        image.bytes() as u64 * 1_000 / self.config.image_bytes_per_s.max(1)
    }

    fn mode(&mut self) -> &mut SaveMode {
        self.save_mode.get_or_insert_default()
    }
}

/// An error's text without its stack, whose lines are indented.
fn one_line(words: &str) -> String {
    let lines: Vec<&str> = words.lines().filter(|line| !line.starts_with(' ')).collect();
    let line = lines.join(" ");
    let shown = line.trim_start_matches("uncaught ").chars().take(WHY_CHARS_MAX);
    shown.map(|c| if c.is_control() { ' ' } else { c }).collect()
}
