//! Saves a room to the database, as either the state that the guest's `save` returns, or an image (a snapshot of guest memory).
//!
//! A state is small and any module version can load it, so it is preferred. Images are used instead while `save` fails, returns nothing or
//! is slow, and one is added when the node stops. Pure: the room calls `save`, and this part decides when, and what is stored.

#![deny(clippy::disallowed_methods)]

pub(super) mod repeats;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rookery_ownership::save_schedule::SaveSchedule;
use rookery_protocol::Digest;
use rookery_runtime::matches::machine::{Failure, IncludeRing, LogLevel, Match};
use rookery_runtime::matches::part::HostPart;
use rookery_runtime::wasm::Image;

use self::repeats::Repeats;
use super::config::RoomConfig;
use super::effect::{RoomEffect, SavedImage, SavedState};

/// The duration above which a guest's `save` counts as slow. It then blocks its match for longer than a memory snapshot of a few MiB does.
const SLOW_SAVE: Duration = Duration::from_millis(25);

/// A slow `save` that memory snapshots do not replace is followed by a pause this many times as long, to limit its share of match time.
const TIME_PER_SAVE_TIME: u64 = 10;

/// Memory snapshots replace a slow `save` only if they are small enough for the rate limit to allow one at this interval.
const IMAGES_FOR_SLOW_SAVE_EVERY_MS: u64 = 4_000;

/// The first delay before `save` is retried after memory snapshots replaced it. It grows, because each failed try is undone and logged.
const RETRY_FIRST_MS: u64 = 60_000;
const RETRY_GROWTH: u64 = 4;
const RETRY_MAX_MS: u64 = 3_600_000;

/// If a match's last save took longer than this to reach the database, the match is reported as unsaved.
const LATE_MS: u64 = 10_000;

/// The most characters of a `save` error that are shown to operators.
const WHY_CHARS_MAX: usize = 400;

/// The health of a match's saves, as shown to operators.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SaveHealth {
    /// Why the database lacks the match's recent events. `None` if saving works.
    pub unsaved: Option<Arc<str>>,
    /// Why memory snapshots are stored instead of the state from the guest's `save`, if they are.
    pub as_images: Option<Arc<str>>,
    /// A description of something in the match that has been waiting for long, such as mail or a zone's write.
    pub waiting: Option<Arc<str>>,
}

/// How a room is saved at present.
#[derive(Debug, Default)]
struct SaveMode {
    health: SaveHealth,
    is_health_changed: bool,
    /// When to try the guest's `save` again. Set only while memory snapshots are stored instead.
    retry: Option<Retry>,
    began_ms: u64,
    /// Until when the match's seats are held, which each save notes for the next owner.
    seats_held_until_ms: Option<u64>,
}

/// When the guest's `save` is tried again, after memory snapshots have replaced it.
#[derive(Debug, Clone, Copy)]
struct Retry {
    /// The module version whose `save` was replaced by snapshots. The `save` of any other version is tried at once.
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

/// The part of a room that schedules its saves and decides what is stored.
#[derive(Debug)]
pub(super) struct Saving {
    /// When the match is saved. `None` if it never is.
    schedule: Option<SaveSchedule>,
    /// How the match is currently saved. `None` until the first save or hold of seats.
    mode: Option<Box<SaveMode>>,
    repeats: Repeats,
}

/// The result of a call of `save`.
pub(super) struct SaveCall {
    /// The state, or why there is none.
    pub(super) state: Result<Bytes, String>,
    /// The CPU time that the `save` call took.
    pub(super) took: Duration,
}

impl Saving {
    /// Creates the save state for a match whose events up to `saved_event` are already in the database.
    pub(super) fn new(part: &HostPart, config: &RoomConfig, saved_event: u64) -> Self {
        Self {
            schedule: (config.save_every_ms).map(|every_ms| SaveSchedule::new(every_ms, saved_event)),
            mode: None,
            repeats: Repeats::new(part.now_ms()),
        }
    }

    /// When the match is to be saved; none if it never is.
    pub(super) fn schedule(&self) -> Option<&SaveSchedule> {
        self.schedule.as_ref()
    }

    /// The save schedule while the match runs. `None` if it is never saved, or is a consistent zone, which writes a journal instead.
    pub(super) fn running_schedule(&self, part: &HostPart) -> Option<&SaveSchedule> {
        self.schedule().filter(|_| !part.is_consistent())
    }

    pub(super) fn health(&self) -> SaveHealth {
        self.mode.as_ref().map(|mode| mode.health.clone()).unwrap_or_default()
    }

    pub(super) fn take_health_changed(&mut self) -> bool {
        (self.mode.as_mut()).is_some_and(|mode| std::mem::take(&mut mode.is_health_changed))
    }

    /// Whether snapshots of guest memory are stored instead of the states that `save` returns.
    pub(super) fn uses_images(&self) -> bool {
        self.mode.as_ref().is_some_and(|mode| mode.retry.is_some())
    }

    /// Whether the guest's `save` should be skipped for now, because memory snapshots have replaced it.
    pub(super) fn skips_call(&self, now_ms: u64, part: &HostPart) -> bool {
        let retry = self.mode.as_ref().and_then(|mode| mode.retry);
        retry.is_some_and(|retry| retry.digest == part.start().digest && now_ms < retry.at_ms)
    }

    /// Stores the state that `save` returned, or a memory snapshot instead. A snapshot is taken only if the room `is_running`.
    pub(super) fn store(
        &mut self,
        now_ms: u64,
        game: &mut Match,
        config: &RoomConfig,
        is_running: bool,
        SaveCall { state, took }: SaveCall,
        out: &mut Vec<RoomEffect>,
    ) {
        let why = match &state {
            Err(why) => format!("its `save` fails: {why}"),
            Ok(state) if state.is_empty() => "its `save` returns nothing".to_owned(),
            Ok(_) if took > SLOW_SAVE => format!("its `save` takes {} ms", took.as_millis()),
            Ok(state) => return self.store_state(now_ms, game, state.clone(), took, out),
        };
        let has_state = state.as_ref().is_ok_and(|state| !state.is_empty());
        let image = is_running.then(|| take_image(game)).flatten();
        let image = image.filter(|image| !has_state || pause_ms(image, config) <= IMAGES_FOR_SLOW_SAVE_EVERY_MS);
        match (image, state) {
            (Some(image), state) => {
                self.mode().use_images(now_ms, game.part().start().digest, &why);
                if let Ok(state) = state {
                    // For the record of the match, and for versions that read no images.
                    out.push(RoomEffect::SaveBeside(self.saved_state(game, state)));
                }
                self.store_image(now_ms, game, config, image, out);
            }
            (None, Ok(state)) => self.store_state(now_ms, game, state, took, out),
            (None, Err(_)) => {
                self.mode().use_states();
                self.mode()
                    .set_unsaved(Some(&format!("no image can be taken of it, and {why}")));
                if let Some(schedule) = &mut self.schedule {
                    schedule.failed(now_ms);
                }
            }
        }
    }

    fn store_state(&mut self, now_ms: u64, game: &mut Match, state: Bytes, took: Duration, out: &mut Vec<RoomEffect>) {
        let slow_ms = if took > SLOW_SAVE { took.as_millis() as u64 } else { 0 };
        self.mode().use_states();
        self.begin(now_ms, game.part(), slow_ms * TIME_PER_SAVE_TIME);
        out.push(RoomEffect::Save(self.saved_state(game, state)));
    }

    pub(super) fn store_image(
        &mut self,
        now_ms: u64,
        game: &mut Match,
        config: &RoomConfig,
        image: Image,
        out: &mut Vec<RoomEffect>,
    ) {
        self.begin(now_ms, game.part(), pause_ms(&image, config));
        let (event, part) = (game.part().event_no(), self.encode_part(game));
        out.push(RoomEffect::SaveImage(Box::new(SavedImage { event, image, part })));
    }

    /// Stores the state of a match that has ended, so that its result can be looked up.
    pub(super) fn store_final(&mut self, now_ms: u64, game: &mut Match, state: Bytes, out: &mut Vec<RoomEffect>) {
        if let Some(schedule) = &mut self.schedule {
            schedule.began(now_ms, game.part().event_no());
            out.push(RoomEffect::Save(self.saved_state(game, state)));
        }
    }

    /// Begins a save. The next one comes no sooner than after `pause_ms`.
    fn begin(&mut self, now_ms: u64, part: &HostPart, pause_ms: u64) {
        if let Some(schedule) = &mut self.schedule {
            schedule.began(now_ms, part.event_no());
            schedule.postpone(now_ms, pause_ms);
        }
        self.mode().began_ms = now_ms;
        self.repeats.save_began(part);
    }

    /// Postpones the next save until at least `at_ms`.
    pub(super) fn postpone_until(&mut self, at_ms: u64) {
        if let Some(schedule) = &mut self.schedule {
            schedule.postpone_until(at_ms);
        }
    }

    pub(super) fn hurry(&mut self) {
        if let Some(schedule) = &mut self.schedule {
            schedule.hurry();
        }
    }

    /// Records that the current save has finished. `written` is whether the database accepted it.
    pub(super) fn ended(&mut self, written: bool) {
        if let Some(schedule) = &mut self.schedule {
            schedule.ended(written);
            self.repeats.save_ended(written);
        }
    }

    /// Updates the save health that operators see, from the result of the current save.
    pub(super) fn note_health(&mut self, now_ms: u64, written: bool) {
        let Some(mode) = &mut self.mode else { return };
        let is_late = now_ms > mode.began_ms + LATE_MS;
        mode.set_unsaved(match (written, is_late) {
            (false, _) => Some("the database did not take its last save"),
            (true, true) => Some("its last save waited more than 10 s for the database or for `matches.image_rate`"),
            (true, false) => None,
        });
    }

    /// Forces another save, even if nothing has happened in the match, because the last one may be lost.
    pub(super) fn doubt(&mut self) {
        if let Some(schedule) = &mut self.schedule {
            schedule.doubt();
        }
    }

    /// If it is time, tells the database to drop its deduplication records of effects that can no longer be repeated.
    pub(super) fn forget_effects(&mut self, part: &HostPart, out: &mut Vec<RoomEffect>) {
        let before = self
            .repeats
            .take_forgettable(part, self.schedule.is_some() && !part.is_consistent());
        out.extend(before.map(|before| RoomEffect::Forget { before }));
    }

    pub(super) fn note_seat_hold(&mut self, until_ms: u64) {
        if self.schedule.is_some() {
            self.mode().seats_held_until_ms = Some(until_ms);
        }
    }

    fn saved_state(&self, game: &mut Match, state: Bytes) -> Box<SavedState> {
        let (event, part) = (game.part().event_no(), self.encode_part(game));
        Box::new(SavedState { event, state, part })
    }

    fn encode_part(&self, game: &mut Match) -> Bytes {
        let held_until_ms = self.mode.as_ref().and_then(|mode| mode.seats_held_until_ms);
        let held_until_ms = held_until_ms.filter(|until_ms| *until_ms > game.part().now_ms());
        game.encode_part_with_hold(IncludeRing::No, held_until_ms)
    }

    fn mode(&mut self) -> &mut SaveMode {
        self.mode.get_or_insert_default()
    }
}

/// Snapshots the guest's memory, unless the match is over. The snapshot also becomes the base of the match's history, sharing its pages.
pub(super) fn take_image(game: &mut Match) -> Option<Image> {
    if !game.is_running() {
        return None;
    }
    game.renew_base();
    game.history()?.image().cloned()
}

/// How long the next save must wait after this memory snapshot, to stay within the match's rate limit for database writes.
fn pause_ms(image: &Image, config: &RoomConfig) -> u64 {
    image.bytes() as u64 * 1_000 / config.image_bytes_per_s.max(1)
}

/// Why a `save` with these effects has returned no state: the last error that it logged, or else its failure.
pub(super) fn why_unsaved(effects: &[RoomEffect], failure: Option<&Failure>) -> String {
    let logged = effects.iter().rev().find_map(|effect| match effect {
        RoomEffect::Log {
            level: LogLevel::Error,
            line,
        } => Some(line.clone()),
        _ => None,
    });
    let words = logged.or_else(|| failure.map(ToString::to_string));
    one_line(&words.unwrap_or_default())
}

/// An error's text without its stack, whose lines are indented.
fn one_line(words: &str) -> String {
    let lines: Vec<&str> = words.lines().filter(|line| !line.starts_with(' ')).collect();
    let line = lines.join(" ");
    let shown = line.trim_start_matches("uncaught ").chars().take(WHY_CHARS_MAX);
    shown.map(|c| if c.is_control() { ' ' } else { c }).collect()
}
